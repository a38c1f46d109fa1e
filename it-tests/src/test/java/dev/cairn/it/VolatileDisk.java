package dev.cairn.it;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/// A slow block device that loses its write cache when its power is cut: a loop device over `it-tests/bench/harddisk.c`.
///
/// @param pid of the model, whose power SIGUSR1 cuts
record VolatileDisk(Path device, long pid) {
    static final Path FUSE_HEADER = Path.of("/usr/include/fuse3/fuse.h");
    private static final Duration WITHIN = Duration.ofMinutes(1);

    /// Closing the scratch directory removes the disk.
    static VolatileDisk create(Scratch scratch, String name, long bytes, int megabytesPerSecond) throws IOException {
        var image = scratch.file(name + ".img", bytes);
        var disk = serve(scratch, image, name, Map.of("DISK_VOLATILE", "1", "DISK_MBPS", String.valueOf(megabytesPerSecond)));
        return new VolatileDisk(scratch.loop(disk), Scratch.processesNaming(image).findFirst().orElseThrow().pid());
    }

    /// Starts the model with these variables, and returns the file through which it serves the image.
    static Path serve(Scratch scratch, Path image, String name, Map<String, String> variables) throws IOException {
        var model = scratch.dir.resolve("harddisk").toString();
        if (!Files.exists(Path.of(model))) {
            var source = TestVolume.repositoryRoot().resolve("it-tests/bench/harddisk.c").toString();
            TestVolume.run(WITHIN, Map.of(), "gcc", "-std=gnu23", "-O2", "-I" + FUSE_HEADER.getParent(), "-o", model, source, "-lfuse3")
                    .orFail();
        }
        var mount = scratch.folder(name);
        TestVolume.run(WITHIN, variables, model, image.toString(), mount.toString()).orFail();
        return mount.resolve("disk");
    }

    /// The machine has lost its power too. So its page cache first drains into the disk that still ignores all writes.
    void restorePower() {
        TestVolume.shell("blockdev --flushbufs %s; kill -USR2 %d".formatted(device, pid)).orFail();
    }
}
