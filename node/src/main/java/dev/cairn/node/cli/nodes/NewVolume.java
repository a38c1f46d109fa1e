package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.FormatRequest;
import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.VolumeFormat;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.cli.Size;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.OptionalLong;

/// Makes the volume of a state directory on two sparse files.
///
/// The files are formatted under other names; then data, metadata and configuration get theirs, in this order. So a
/// configuration means that all is there, a metadata file without configuration still is a whole volume and is never
/// formatted again, and anything less is rubbish of an interrupted attempt.
record NewVolume(Environment environment, StateDirectory state) {
    static final String LOOPBACK = "127.0.0.1";
    private static final int METADATA_COPIES = 2;
    private static final long GIB = 1L << 30, META_BYTES_MAX = 64 * GIB, META_BYTES_MIN = 256L << 20, DATA_BYTES_MIN = 256L << 20;

    void make(Size metaSize, Size dataSize, boolean compliance, Path mount) throws IOException {
        if (Files.exists(state.metaImage())) {
            if (!Files.exists(state.dataImage()))
                throw new CommandFailure(state.metaImage() + " is there but not " + state.dataImage() + ": restore it, or move the other file away to make a new volume");
            environment.err().printf("cairn up: %s has lost its configuration; writing a new one%n", state.metaImage());
        } else if (Files.exists(state.dataImage()) && !Files.exists(state.dir().resolve("meta.img.new"))) {
            throw new CommandFailure(state.dataImage() + " is there but not " + state.metaImage() + ": restore it, or move the other file away to make a new volume");
        } else {
            format(metaSize, dataSize, compliance);
        }
        state.configure(configuration(state, mount));
    }

    static NodeConfig configuration(StateDirectory state, Path mount) {
        return new NodeConfig(state.dir(), 0, new NodeConfig.Devices(state.metaImage(), state.dataImage()),
                List.of(new NodeConfig.Mount(mount, false, NodeConfig.ROOT)), NodeConfig.LogLevel.INFO);
    }

    /// The one sparse file of a cluster's machine, for metadata and data. That of an interrupted attempt is kept.
    Path disk(Size metaSize, Size dataSize) throws IOException {
        long bytes = dataSize == null ? Math.max(roundDown(state.dir().toFile().getUsableSpace() / 4 * 3), 2 * DATA_BYTES_MIN)
                : dataSize.bytes() + (metaSize == null ? 0 : metaSize.bytes());
        if (!Files.exists(state.diskImage())) sparse(state.diskImage(), bytes);
        try (var file = new RandomAccessFile(state.diskImage().toFile(), "rw")) {
            file.setLength(Math.max(bytes, file.length()));
        }
        return state.diskImage();
    }

    private void format(Size metaSize, Size dataSize, boolean compliance) throws IOException {
        // Files.getFileStore looks for the mount point, which a chroot may not have.
        long free = state.dir().toFile().getUsableSpace();
        long metaBytes = metaSize == null ? Math.clamp(roundDown(free / 8 / METADATA_COPIES), META_BYTES_MIN, META_BYTES_MAX) : metaSize.bytes();
        long dataBytes = dataSize == null ? Math.max(roundDown(free / 4 * 3), DATA_BYTES_MIN) : dataSize.bytes();
        var slot = new QuorumSlot(0, LOOPBACK, LoopbackPorts.of(environment).next());
        var meta = state.dir().resolve("meta.img.new");
        var data = state.dir().resolve("data.img.new");
        sparse(meta, METADATA_COPIES * (metaBytes - metaBytes % DeviceLabel.METADATA_BLOCK_BYTES));
        sparse(data, dataBytes);
        try {
            VolumeFormat.format(new FormatRequest(meta, data, OptionalLong.empty(), OptionalLong.empty(),
                    List.of(slot), 0, 0, 0, true, true, true, compliance, Formats.DEFAULT, METADATA_COPIES));
        } catch (IOException e) {
            Files.deleteIfExists(meta);
            Files.deleteIfExists(data);
            throw new CommandFailure(e.getMessage(), e);
        }
        Files.move(data, state.dataImage(), StandardCopyOption.ATOMIC_MOVE);
        Files.move(meta, state.metaImage(), StandardCopyOption.ATOMIC_MOVE);
        environment.err().printf("cairn up: made a volume in %s: %s for metadata, %s for data%n", state.dir(), Bytes.human(metaBytes), Bytes.human(dataBytes));
    }

    private static void sparse(Path file, long bytes) throws IOException {
        Files.deleteIfExists(file);
        Files.createFile(file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        try (var made = new RandomAccessFile(file.toFile(), "rw")) {
            made.setLength(bytes);
        } catch (IOException e) {
            throw new CommandFailure("cannot make " + file + " with " + Bytes.human(bytes) + " (" + e.getMessage() + "): choose a smaller size or another --state", e);
        }
    }

    private static long roundDown(long bytes) {
        return bytes < GIB ? bytes / (1 << 20) * (1 << 20) : bytes / GIB * GIB;
    }
}
