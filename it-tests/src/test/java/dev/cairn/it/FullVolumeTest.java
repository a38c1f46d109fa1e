package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.FullVolume;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.Release;
import dev.cairn.proto.StatMore;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// The data device is full, and a deletion or an archive frees blocks.
@Timeout(240)
@Tag("slow")
class FullVolumeTest {
    private static final int FILES = 100;

    private static void release(Path file) throws IOException {
        var stat = AdminIoctl.call(file, AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance()).build()).getStatMore();
        var reply = AdminIoctl.call(file, AdminRequest.newBuilder().setRelease(Release.newBuilder().setLength(stat.getSize()).setDataVersion(stat.getDataVersion())).build());
        assertThat(reply.getErrno()).as(reply.getWhy()).isZero();
    }

    private static TestVolume.Ran write(TestVolume volume, String name, int mib) {
        return TestVolume.shell("dd if=/dev/zero of='%s/%s' bs=1M count=%d conv=fsync status=none".formatted(volume.mount, name, mib));
    }

    @Test
    void the_write_after_a_deletion_gets_the_blocks_of_the_deleted_file() throws Exception {
        try (var volume = TestVolume.create("256M", "160M")) {
            for (int round = 0; round < 5; round++) {
                assertThat(write(volume, "filler", 200).err()).contains("No space left on device");
                TestVolume.run(Duration.ofMinutes(1), Map.of(), "python3", "-c", """
                        import os, sys
                        os.chdir(sys.argv[1])
                        file, contents = open('new', 'ab', buffering=0), bytes(8 << 20)
                        os.unlink('filler')
                        assert file.write(contents) == len(contents)
                        """, volume.mount.toString()).orFail();
            }
        }
    }

    @Test
    void who_writes_waits_for_an_agent_and_not_for_a_dead_one() throws Exception {
        assumeTrue(Libc.effectiveUid() == 0, "an agent is root, or runs the node");
        try (var volume = TestVolume.create("256M", "160M")) {
            for (int i = 0; i < FILES; i++) write(volume, "old" + i, 1).orFail();
            assertThat(write(volume, "rest", 100).err()).as("nobody frees anything").contains("No space left on device");
            var released = new AtomicInteger();
            var agent = CompletableFuture.runAsync(() -> {
                var full = new FullVolume(volume.mount);
                try {
                    while (released.get() < FILES) {
                        full.await(true, false);
                        for (int i = 0; i < 5; i++) release(volume.mount.resolve("old" + released.getAndIncrement()));
                    }
                    // It is busy with something for ever.
                    full.await(true, false);
                } catch (IOException e) {
                    throw new AssertionError(e);
                }
            });
            // The mount hears of the agent within a second.
            Awaitility.await().atMost(Duration.ofSeconds(20)).until(() -> write(volume, "first", 1).code() == 0);
            write(volume, "new", 60).orFail();
            assertThat(released.get()).isBetween(55, FILES);
            var began = System.nanoTime();
            assertThat(write(volume, "too much", 200).err()).contains("No space left on device");
            assertThat(Duration.ofNanos(System.nanoTime() - began)).isBetween(Duration.ofSeconds(9), Duration.ofSeconds(60));
            assertThat(released.get()).isEqualTo(FILES);
            agent.get(30, TimeUnit.SECONDS);
        }
    }
}
