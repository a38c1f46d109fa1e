package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ScrubReport;
import dev.cairn.text.Json;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// One machine leads a scrub of the disks of two.
@Tag("slow")
@Tag("cluster")
class ClusterScrubTest {
    private static final Duration LIMIT = Duration.ofMinutes(3);
    private static final long DISK_BYTES = 256 << 20;

    private static ScrubReport status(Machine machine) throws IOException {
        return Json.read(machine.cairn("scrub", "status", "--json", machine.mount).out(), ScrubReport.newBuilder()).build();
    }

    private static ClusterCopies copies(Machine machine) throws IOException {
        return Json.read(machine.cairn("device", "list", "--json", machine.mount).orFail().out(), ClusterCopies.newBuilder()).build();
    }

    @Test
    void aScrubReturnsToASkippedDiskWhichItsOwnNodeReads() throws IOException {
        try (var cluster = new OwnedCluster()) {
            var a = cluster.machine("a");
            var b = cluster.machine("b");
            var disk = b.disk("disk", DISK_BYTES);
            b.join(a.found("--device", a.disk("disk", DISK_BYTES)), "--device", disk).orFail();
            cluster.machine("c").join(a.invite(), "--witness").orFail();
            a.awaitSurvivesOneMachine();
            var file = a.mount.resolve("file");
            TestVolume.shell("cd '%s'; echo >odd; echo >even".formatted(a.mount)).orFail();
            TestVolume.shell("yes | dd of='%s' bs=1M count=20 iflag=fullblock conv=fsync".formatted(file)).orFail();
            Scratch.await(LIMIT, "both copies, and the facts of both disks", () -> copies(a).getDevicesList().stream()
                    .allMatch(device -> device.getMissingBytes() == 0 && device.getDisk().getLatencyMicros() > 0));
            b.cairn("scrub", "schedule", "--days", "7", b.mount).orFail();
            assertThat(a.cairn("scrub", "schedule", a.mount).orFail().out()).contains("every 7 days");
            var ofB = copies(a).getDevicesList().getLast();
            var place = a.cairn("fiemap", file).orFail().out().replaceAll("(?s).*? " + ofB.getNr() + ":(\\d+).*", "$1");

            b.cairn("down", "--state", b.state.dir()).orFail();
            var skipped = a.cairn("scrub", "start", "--wait", a.mount);
            assertThat(skipped.code()).isEqualTo(1);
            assertThat(skipped.out()).startsWith("incomplete").doesNotContain("no damage");
            assertThat(status(a).getFinishedSec()).isZero();

            try (var image = new RandomAccessFile(disk.toFile(), "rwd")) {
                image.seek(Long.parseLong(place));
                image.write('n');
                b.up().orFail();
                Scratch.await(LIMIT, "the rest of the scrub", () -> Scrubber.isComplete(status(a)));
                assertThat(status(a).getProgress().getFiles()).isEqualTo(3);
                Scratch.await(LIMIT, "the healing", () -> {
                    image.seek(Long.parseLong(place));
                    return image.read() == 'y';
                });
            }
            a.cairn("scrub", "start", "--wait", a.mount).orFail();
            assertThat(status(a).getDisksList().getLast().getReader()).isEqualTo(ofB.getNode());
            assertThat(status(a).getDisksList()).allMatch(one -> one.getReadBytes() >= 19 << 20);
            assertThat(a.cairn("audit", file).orFail().out()).contains("last sound 2");
        }
    }
}
