package dev.cairn.it;

import dev.cairn.it.OwnedCluster.Machine;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

/// A volume of a plain `up` takes a disk, grows with it, moves to another machine, and comes back from that machine's disk alone.
@Tag("slow")
class GrowingVolumeTest {
    private static final long DISK_BYTES = 256 << 20;
    private static final Duration LIMIT = Duration.ofMinutes(2);

    private static void hasFlag(Machine machine, String flag) {
        assertThat(TestVolume.shell("findmnt -no OPTIONS '%s'".formatted(machine.mount)).orFail().out()).contains(flag);
    }

    @Test
    void everyCommandWorksAtEveryStage() throws IOException {
        try (var cluster = new OwnedCluster()) {
            var a = cluster.machine("a");
            var b = cluster.machine("b");
            Scratch.refused(a.up("-o", "nonsense"), "unknown option");
            assertThat(a.state.dir()).doesNotExist();
            a.up("--meta-size", "32M", "--data-size", "128M", "--compliance", "-o", "noexec").orFail();
            var text = "archive".repeat(100_000);
            Files.writeString(a.mount.resolve("file"), text);
            Scratch.refused(a.up("-o", "exec"), "other options");

            var added = TestVolume.cairn(LIMIT, Map.of("CAIRN_HEAP", "384m " + TestVolume.QUICK_START), "device", "add",
                    a.disk("disk", DISK_BYTES), a.mount);
            assertThat(added.orFail().out()).contains("is device 2");
            hasFlag(a, "noexec");
            Scratch.refused(a.cairn("retire", a.mount), "only slot");

            var disk = b.disk("disk", DISK_BYTES);
            b.join(a.invite(), "--device", disk, "-o", "noatime").orFail();
            hasFlag(b, "noatime");
            b.up("--compliance").orFail();
            assertThat(a.cairn("retire", a.mount).orFail().out()).contains("Slot 0 is removed", "is retired");
            assertThat(a.state.nodeAlive()).isFalse();
            assertThat(a.state.log()).content().doesNotContain("slot 0 is out");
            a.destroy();

            assertThat(b.cairn("resize", b.mount).orFail().out()).contains("as before");
            TestVolume.shell("truncate -s 1G '%s'".formatted(disk)).orFail();
            assertThat(b.cairn("resize", b.mount).orFail().out()).contains("1G, before 256M");
            Scratch.await(LIMIT, "the new room", () -> b.mount.toFile().getUsableSpace() > 2 * DISK_BYTES);
            TestVolume.shell("cd '%s' && fallocate -l 400M large && cp file late && sync late".formatted(b.mount)).orFail();

            b.loseState();
            b.cairn("recover", "--state", b.state.dir(), disk).orFail();
            b.up().orFail();
            assertThat(Files.readString(b.mount.resolve("late")).equals(text)).isTrue();
            b.cairn("check", b.mount).orFail();
        }
    }
}
