package dev.cairn.it.stress;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ClusterDevice;
import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What the operator of a [ProductionSite] reads, from the death of a disk until its replacement.
@Tag("slow")
@Tag("cluster")
class DeadDiskTest {
    /// All disks are files on one machine, which also runs other tests.
    private static final long DISK_BYTES_PER_SECOND = 4 << 20;
    /// For the steps between the stages: the plan, settled versions of the map, and the reports of the nodes.
    private static final Duration REACTION = Duration.ofSeconds(30);

    @Test
    void the_operator_is_told_and_protection_returns_in_the_time_that_the_bytes_need() throws IOException {
        try (var site = ProductionSite.startWithClients()) {
            var machine = site.machines().getLast();
            machine.cairn("snapshot", "schedule", "--hourly", 1, "--daily", 7, machine.mount).orFail();
            // Without a limit, the whole rebuild could fall between two looks at the status.
            machine.cairn("copies", "--rate", 4 * DISK_BYTES_PER_SECOND, machine.mount).orFail();
            var dead = site.devices(machine).stream().max(Comparator.comparingLong(ClusterDevice::getUsedBytes)).orElseThrow();
            var device = "device " + dead.getNr();

            site.failDisk(dead);
            site.await("the notification", () -> assertThat(site.notifications())
                    .contains("problem: device-out", "problem: too-few-copies", device, "its rebuild begins in", "cairn device replace"));
            assertThat(shown(site.status(0))).contains("device-out", "too-few-copies", device, "no loss of a device or a machine");

            // The grace period ends, and the hourly snapshot makes way for the next one.
            site.advance(Duration.ofHours(1));
            // The dead disk's bytes are copied, and then all other disks are verified side by side.
            awaitProtection(site, REACTION.plusSeconds((dead.getUsedBytes() + site.diskBytes()) / DISK_BYTES_PER_SECOND));
            assertThat(shown(site.status(0))).contains("any one machine", "device-out").doesNotContain("too-few-copies", "compacti");

            machine.cairn("device", "replace", dead.getNr(), site.newDisk(machine, site.diskBytes()), machine.mount).orFail();
            site.assertFilesIn(site.mount());
            site.await("the all-clear", () -> assertThat(site.notifications()).contains("resolved: device-out", "resolved: too-few-copies")
                    .containsOnlyOnce("problem: device-out").doesNotContain("damaged", "repair-stalled", "tier-trouble"));
            assertThat(shown(site.status(0))).contains("any one machine").doesNotContain("device-out");
        }
    }

    private static void awaitProtection(ProductionSite site, Duration deadline) {
        long beganNanos = System.nanoTime();
        var progress = new LinkedHashSet<String>();
        site.await("full protection", () -> {
            site.status(0).lines().filter(line -> line.matches(" *(repair|protection|survives) .*")).forEach(progress::add);
            assertThat(site.copies()).matches(copies -> copies.getSurvivesMachines() == 1 && copies.getUnderprotectedBytes() == 0
                    && !copies.hasRepair() && copies.getUnverifiedDevicesCount() == 0, "copied and verified");
        });
        var taken = Duration.ofNanos(System.nanoTime() - beganNanos);
        System.out.printf("Full protection took %d of at most %d s.%n", taken.toSeconds(), deadline.toSeconds());
        assertThat(shown(String.join("\n", progress))).contains("complete in about");
        assertThat(taken).isLessThan(deadline);
    }

    private static String shown(String text) {
        System.out.println(text);
        return text;
    }
}
