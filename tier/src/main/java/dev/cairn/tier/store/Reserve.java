package dev.cairn.tier.store;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A file that keeps room for the catalogue in a directory store. No copy is deleted before the catalogue has heard of it, so a store
/// without a free block could never make room.
record Reserve(Path file) {
    private static final Logger LOG = LoggerFactory.getLogger(Reserve.class);
    private static final int STEP_BYTES = 128 << 10;
    private static final long BYTES_MAX = 64 << 20;
    /// That makes 4 MiB for each TiB.
    private static final long SHARE = 1 << 18;

    /// Takes what room there is. The write that follows reports a store that does not work.
    void fill() {
        long wanted = Math.clamp(file.getParent().toFile().getTotalSpace() / SHARE, 2 * STEP_BYTES, BYTES_MAX);
        if (file.toFile().length() >= wanted) {
            return;
        }
        try (var out = FileChannel.open(file, Set.of(CREATE, WRITE, NOFOLLOW_LINKS), DurableFiles.PRIVATE_FILE)) {
            var noise = new byte[STEP_BYTES];
            for (long at = out.size(); at < wanted; ) {
                // Zeros would take no room on a file system that compresses.
                ThreadLocalRandom.current().nextBytes(noise);
                at += out.write(ByteBuffer.wrap(noise), at);
            }
        } catch (IOException e) {
            LOG.debug("the reserve of a store stays short: {}", DurableFiles.reason(e));
        }
    }

    /// Frees the room for one object and no more, because another program may be filling the disk. Returns false if nothing was left.
    boolean free(long bytes) throws IOException {
        long left = file.toFile().length() - bytes - STEP_BYTES;
        if (left <= 0) {
            return Files.deleteIfExists(file);
        }
        try (var out = FileChannel.open(file, WRITE, NOFOLLOW_LINKS)) {
            out.truncate(left).force(true);
            return true;
        }
    }
}
