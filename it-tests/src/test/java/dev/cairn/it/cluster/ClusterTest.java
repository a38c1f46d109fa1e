package dev.cairn.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.TestSeeds;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.filesystem.names.DeletedFiles;
import dev.cairn.maintenance.repair.ServerAccount;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.transaction.CommittedItems;
import java.time.Duration;
import java.util.TreeMap;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Thousands of histories of a cluster; each call's answer is the one that some order of all calls gives, whatever fails.
/// `-Dcairn.seed=N` plays one of them, `-Dcairn.long` plays them for a night.
@Tag("background")
class ClusterTest {
    private static final int HISTORIES = Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 500_000 : 60);

    /// The quick set plays the first few histories of the next test.
    @Test
    void the_first_histories_are_explained() {
        TestSeeds.chosenOr(1, 10).forEach(seed -> play(seed, Omission.NONE, false));
    }

    @Tag("slow")
    @Tag("simulation")
    @Test
    void every_answer_is_explained_by_one_order_of_all_calls() {
        var asked = Long.getLong("cairn.seed");
        if (asked != null) play(asked, Omission.NONE, !TestSeeds.isSearch());
        else assertThat(LongStream.rangeClosed(1, HISTORIES).parallel().filter(seed -> play(seed, Omission.NONE, false)).count())
                .as("histories with a repair").isPositive();
    }

    @Tag("slow")
    @Test
    void an_inode_number_returns_unless_the_mounts_hear_of_losses() {
        assertThatThrownBy(() -> LongStream.rangeClosed(1, 500).forEach(seed -> play(seed, Omission.LOST_NUMBERS_ARE_SKIPPED, false)))
                .hasMessageContaining("names a second file");
    }

    /// Whatever was lost, repeated or given up: items, blocks and totals agree.
    private static void check(Cluster cluster) {
        var state = cluster.server.state;
        var items = new CommittedItems(state.manifest(), cluster.metadata, Cluster.FSID, 1 << 20);
        assertThat(VolumeCheck.run(items, new ServerAccount(state)).problems()).isEmpty();
        var listed = DeletedFiles.list(items, ListDeleted.getDefaultInstance(), Inode.ROOT_INO, Integer.MAX_VALUE);
        var deleted = cluster.model.deleted();
        deleted.removeIf(ino -> !Programs.hasCopy(ino));
        assertThat(listed.getRowsList().stream().map(ListDeletedReply.Row::getIno)).as("deleted files that can be brought back").containsExactlyInAnyOrderElementsOf(deleted);
    }

    /// Afterwards the check reads the first copy alone, which is the one that has missed writes.
    private static void awaitRepair(Cluster cluster) {
        for (int n = 0; n < 60 && !cluster.server.state.chunks().missing().isEmpty(); n++) cluster.run(Duration.ofSeconds(1));
        assertThat(cluster.server.state.chunks().missing()).as("what the first copy misses").isEmpty();
    }

    private static void staysThroughSilence(Cluster cluster) {
        cluster.follower.dead = true;
        cluster.run(Duration.ofSeconds(10));
        var machine = cluster.machines.getLast();
        long rid = machine.rid;
        machine.cutOff(Duration.ofMinutes(2).toNanos());
        cluster.run(Duration.ofSeconds(125));
        assertThat(machine.rid).as("the mount after a silence in which nobody needed it").isEqualTo(rid);
        assertThat(machine.idle()).isTrue();
    }

    /// Returns whether a copy was repaired.
    private static boolean play(long seed, Omission omission, boolean tells) {
        var cluster = new Cluster(seed, 2 + (int) (seed % 2));
        cluster.omission = omission;
        try {
            for (int n = 0; n < 10; n++) {
                cluster.run(Duration.ofMillis(cluster.random.nextInt(800)));
                if (cluster.hasFaults) cluster.fault();
            }
            cluster.heal();
            for (var machine : cluster.machines) {
                var seen = new TreeMap<String, String>();
                machine.tree(seen::putAll);
                for (int n = 0; n < 60 && seen.isEmpty(); n++) cluster.run(Duration.ofSeconds(1));
                assertThat(seen.keySet()).as("machine %d", machine.nr).isEqualTo(cluster.model.tree().keySet());
            }
            // The pass that it is in, and a whole one.
            for (int n = 0, passes = cluster.follower.passes; n < 200 && cluster.follower.passes < passes + 2; n++) cluster.run(Duration.ofSeconds(1));
            assertThat(cluster.follower.names).as("what the changes tell").isEqualTo(cluster.model.names());
            // What a machine was about to delete when it was given up is left to the next one that mounts.
            cluster.machines.getFirst().reapOrphans();
            for (int n = 0; n < 60 && !cluster.machines.getFirst().idle(); n++) cluster.run(Duration.ofSeconds(1));
            cluster.run(Duration.ofSeconds(10));
            cluster.server.state.verify();
            if (cluster.mirrored) awaitRepair(cluster);
            check(cluster);
            cluster.machines.forEach(Machine::checkShare);
            if (!cluster.hasFaults) assertThat(cluster.snapshots.checked).as("snapshots").isPositive();
            if (seed % 8 == 0) staysThroughSilence(cluster);
        } catch (AssertionError | RuntimeException e) {
            var last = cluster.log();
            throw new AssertionError("seed %d: %s\n%s".formatted(seed, e.getMessage(), String.join("\n", last.subList(Math.max(0, last.size() - (tells ? 60_000 : 80)), last.size()))), e);
        }
        if (tells) cluster.log().forEach(System.out::println);
        return cluster.journal.stream().anyMatch(event -> event.getChunkMapChanged().getClearedCount() > 0);
    }
}
