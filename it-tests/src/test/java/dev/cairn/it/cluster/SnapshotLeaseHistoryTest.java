package dev.cairn.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.proto.SlotNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Programs read snapshots while those are deleted, servers change, machines stop and a slot is upgraded.
@Tag("slow")
@Tag("background")
class SnapshotLeaseHistoryTest {
    @Tag("simulation")
    @Test
    void a_reader_gets_the_bytes_of_its_snapshot_or_estale_and_no_reader_holds_up_a_deletion() {
        var all = new ArrayList<SnapshotReader>();
        TestSeeds.chosenOr(1, Boolean.getBoolean("cairn.long") ? 10_000 : 30).forEach(seed -> {
            all.addAll(play(seed, Omission.NONE));
            assertThat(isHarmed(all)).as("other bytes with seed %d", seed).isFalse();
        });
        if (!TestSeeds.isChosen()) {
            assertThat(all.stream().mapToInt(reader -> reader.reads - reader.requests).sum()).as("reads beyond requests").isPositive();
        }
    }

    @Test
    void each_rule_is_necessary() {
        for (var omission : EnumSet.complementOf(EnumSet.of(Omission.NONE, Omission.LOST_NUMBERS_ARE_SKIPPED))) {
            var seed = IntStream.rangeClosed(1, 200).filter(tried -> isHarmed(play(tried, omission))).findFirst();
            assertThat(seed).as("a history that needs %s", omission).isPresent();
            assertThat(isHarmed(play(seed.orElseThrow(), Omission.NONE))).as("that history with %s", omission).isFalse();
        }
    }

    private static boolean isHarmed(List<SnapshotReader> readers) {
        return readers.stream().anyMatch(reader -> reader.readsOfOtherBytes > 0);
    }

    private static List<SnapshotReader> play(int seed, Omission omission) {
        var cluster = new Cluster(seed, 2);
        cluster.omission = omission;
        cluster.snapshots.kept = Duration.ofSeconds(1);
        cluster.follower.dead = true;
        cluster.slots.addAll(List.of(slot(0, true), slot(1, seed % 2 == 0)));
        var readers = new ArrayList<SnapshotReader>();
        for (int step = 0; step < 12; step++) {
            readers.add(new SnapshotReader(cluster, cluster.machines.get(step % 2)));
            cluster.run(Duration.ofMillis(cluster.random.nextInt(2500)));
            // The files of the first step are enough, and the programs would take nearly all of the CPU time.
            cluster.machines.forEach(machine -> machine.stopping = true);
            if (step == 8) {
                cluster.slots.set(1, slot(1, true));
            }
            if (step == 8 || cluster.random.nextInt(3) == 0) {
                cluster.startServer();
            } else if (cluster.hasFaults && cluster.random.nextBoolean()) {
                cluster.fault();
            }
        }
        // This fails unless every deletion is answered, while the readers go on.
        cluster.heal();
        return readers;
    }

    private static SlotNode slot(int nr, boolean isUpgraded) {
        return SlotNode.newBuilder().setSlot(nr).setNodeId("slot" + nr).setHonoursSnapshotLeases(isUpgraded).build();
    }
}
