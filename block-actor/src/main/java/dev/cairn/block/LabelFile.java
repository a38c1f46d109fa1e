package dev.cairn.block;

import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// One node's own copy of the label of a volume with owned devices. The file is a [LabelArea] and nothing else.
public final class LabelFile extends VolumeLabels implements AutoCloseable {
    private final LocalDevice file;

    private LabelFile(LocalDevice file, DeviceLabel label) {
        super(label);
        this.file = file;
    }

    /// Makes or replaces the file, whole or not at all. Only its owner can read it, because it has the secret.
    public static void create(Path path, DeviceLabel label) throws IOException {
        AtomicFile.store(path, fresh -> {
            // The file is not sparse, so that it can be changed on a full disk.
            Files.write(fresh, new byte[(int) LabelArea.BYTES]);
            try (var file = openFile(fresh)) {
                LabelArea.write(file, label);
            }
        });
    }

    /// Opens the file for this process alone.
    public static LabelFile open(Path path) throws DeviceException {
        var file = openFile(path);
        try {
            var label = LabelArea.read(file);
            LabelArea.repair(file, label);
            return new LabelFile(file, label);
        } catch (DeviceException | RuntimeException e) {
            file.close();
            throw e;
        }
    }

    private static LocalDevice openFile(Path path) throws DeviceException {
        return LocalDevice.open(path, LocalDevice.Mode.READ_WRITE, DeviceLabel.DATA_BLOCK_BYTES);
    }

    /// For the [SlotMark].
    public BlockDevice device() {
        return file;
    }

    @Override
    DeviceLabel load() {
        return label();
    }

    @Override
    void store(DeviceLabel next) throws DeviceException {
        LabelArea.write(file, next);
    }

    @Override
    public void close() {
        file.close();
    }
}
