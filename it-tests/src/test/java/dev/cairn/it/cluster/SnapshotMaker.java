package dev.cairn.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.Inode;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.mount.Operation;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongPredicate;

/// An operator who makes snapshots from any machine, by hand and by turning the schedule on and off. Each snapshot is checked at the
/// instant at which the journal takes it.
final class SnapshotMaker extends Cluster.Process {
    private static final long MILLI = 1_000_000;

    private final Cluster cluster;
    /// By name, when the snapshot was asked for.
    private final Map<String, Long> askedNanos = new HashMap<>();
    /// The requests that have no answer yet, with the processes that made them.
    private final Map<Object, Cluster.Process> waiting = new HashMap<>();
    private boolean scheduled;
    int checked;
    /// The numbers of the snapshots whose deletion is in the journal.
    final Set<Integer> deleted = new HashSet<>();
    /// How long a snapshot stays that was made by hand.
    Duration kept = Duration.ZERO;

    SnapshotMaker(Cluster cluster) {
        this.cluster = cluster;
        cluster.at(cluster.now + 500 * MILLI, this, this::work);
    }

    private void work() {
        if (cluster.calm) {
            return;
        }
        var machine = cluster.machines.get(cluster.random.nextInt(cluster.machines.size()));
        if (askedNanos.isEmpty() || cluster.random.nextBoolean()) {
            create(machine);
        } else {
            scheduled = !scheduled;
            ask(machine, ChangeSnapshots.newBuilder().setSchedule(SnapshotSchedule.newBuilder().setHourly(scheduled ? 1 : 0)), _ -> {});
        }
        cluster.at(cluster.now + cluster.random.nextLong(Duration.ofMillis(1500).toNanos()), this, this::work);
    }

    private void create(Machine machine) {
        var name = "s" + askedNanos.size();
        askedNanos.put(name, cluster.now);
        ask(machine, ChangeSnapshots.newBuilder().setCut(ChangeSnapshots.Create.newBuilder().setName(name)), changed -> {
            // A mount that was given up asks again as a new one, perhaps for a snapshot that has been made.
            assertThat(changed.getRefused()).matches("|.*(exists already|more free metadata).*");
            var delete = ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName(name));
            cluster.at(cluster.now + kept.toNanos(), this, () -> ask(machine, delete, _ -> {}));
        });
    }

    private void ask(Machine machine, ChangeSnapshots.Builder change, Consumer<SnapshotsChanged> then) {
        var answer = new SnapshotsChanged[1];
        waiting.put(change, machine.process);
        cluster.soon(machine.process, MILLI, () -> machine.call("snapshot", Operation.Hold.READ, tx -> {
            answer[0] = tx.ask(ServerRequest.newBuilder().setChangeSnapshots(change)).getSnapshotsChanged();
            return "";
        }, _ -> {
            waiting.remove(change);
            cluster.say("%x has asked for %s: %s".formatted(machine.rid, change.getBodyCase(), answer[0].getRefused()));
            // Outside the mount, which takes a failed check for its own bug.
            cluster.at(cluster.now, this, () -> then.accept(answer[0]));
        }, _ -> waiting.remove(change)));
    }

    /// A cut takes milliseconds, so the random faults seldom hit one. These are aimed.
    void mountWritesBack(Machine machine) {
        if (cluster.calm || !cluster.hasFaults || cluster.random.nextInt(12) > 0) {
            return;
        }
        cluster.soon(this, 20 * MILLI, () -> {
            cluster.say("a fault during a cut");
            switch (cluster.random.nextInt(4)) {
                case 0 -> cluster.startServer();
                case 1 -> machine.reconnect();
                default -> cluster.fault();
            }
        });
    }

    boolean idle() {
        return waiting.values().stream().allMatch(process -> process.dead);
    }

    void check(SnapshotInfo info, ServerState state, LongPredicate givenUp) {
        cluster.say("snapshot %s is made. %s".formatted(info.getName(), info.getCaveat()));
        boolean wentWithoutSilent = info.getCaveat().contains("was silent");
        assertThat(wentWithoutSilent && !info.getScheduled()).as("a snapshot by hand goes without a silent mount").isFalse();
        var expected = cluster.model.treeOfOneMoment(cluster::isCommitted, rid -> wentWithoutSilent || givenUp.test(rid),
                askedNanos.getOrDefault(info.getName(), 0L));
        checked++;
        // The same batch may have deleted it again, and the root may never have been committed.
        if (state.snapshots().named(info.getName()).filter(info::equals).isEmpty() || info.getFiles() == 0) {
            return;
        }
        var io = ChunkIo.of(state.chunks(), cluster.metadata, cluster.data);
        var items = new CommittedItems(state.snapshots().manifest(info.getNr()), io.device(Role.METADATA), Cluster.FSID, 1 << 20);
        var found = new TreeMap<String, String>();
        var snapshot = new SnapshotTx(items, info.getSeq(), io.device(Role.DATA), SpaceReport.getDefaultInstance(), 0, Formats.NEWEST);
        Machine.walk(snapshot, "", Inode.ROOT_INO, found);
        assertThat(found).as("snapshot %s", info.getName()).isEqualTo(expected);
    }
}
