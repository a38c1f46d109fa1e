package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import org.junit.jupiter.api.Test;

/// What a shared mount has just written stays in its kernel's cache, until another mount changes it.
class WrittenPagesTest extends OnTwoMounts {
    private static final int FILES = 200;
    private static final String OLD = "o".repeat(8192);
    private static final String NEW = "n".repeat(8192);

    @Test
    void new_files_are_read_from_the_cache_until_another_mount_overwrites_them() throws IOException {
        for (int nr = 0; nr < FILES; nr++) {
            Files.writeString(a.resolve("f" + nr), OLD);
            assertThat(Files.readString(a.resolve("f" + nr))).isEqualTo(OLD);
        }
        // The clock ticks during some of the writes, and during many on a busy machine.
        var reads = mounts.a.meters.find("cairn_fuse_requests").tag("opcode", "read");
        assertThat(reads.timers().stream().mapToLong(timer -> timer.count()).sum()).isLessThan(FILES * 3 / 4);

        for (int nr = 0; nr < FILES; nr++) {
            Files.writeString(b.resolve("f" + nr), NEW, StandardOpenOption.WRITE);
        }
        for (int nr = 0; nr < FILES; nr++) {
            assertThat(Files.readString(a.resolve("f" + nr))).isEqualTo(NEW);
        }
        assertThat(reads.timers().stream().mapToLong(timer -> timer.count()).sum()).isGreaterThanOrEqualTo(FILES - 1);
    }
}
