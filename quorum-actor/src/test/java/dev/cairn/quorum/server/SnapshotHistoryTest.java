package dev.cairn.quorum.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.state.Runs;
import java.time.Instant;
import java.util.BitSet;
import java.util.List;
import java.util.TreeMap;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

/// The server's histories, with snapshots made and deleted at random. The model lists every block of every snapshot.
class SnapshotHistoryTest {
    private record Blocks(BitSet metadata, BitSet data) {}

    private final TreeMap<String, Blocks> model = new TreeMap<>();
    private ScriptedMounts volume = new ScriptedMounts(1);

    private static BitSet bits(List<Extent> extents) {
        var bits = new BitSet();
        extents.forEach(extent -> bits.set((int) extent.start(), (int) extent.end()));
        return bits;
    }

    private Blocks live() {
        return new Blocks(bits(volume.state.manifest().getRunsList().stream().flatMap(run -> Runs.liveBlocks(run).stream()).toList()),
                bits(volume.usedData.toList()));
    }

    private BitSet onlyInSnapshots(Function<Blocks, BitSet> device) {
        var held = new BitSet();
        model.values().forEach(blocks -> held.or(device.apply(blocks)));
        held.andNot(device.apply(live()));
        return held;
    }

    private SnapshotsChanged change(ChangeSnapshots.Builder change) {
        if (volume.mounts.isEmpty()) volume.register(9, 900);
        return volume.mounts.getFirst().ask(ServerRequest.newBuilder().setChangeSnapshots(change)).getSnapshotsChanged();
    }

    private static ChangeSnapshots.Builder create(String name, long retainedUntil) {
        return ChangeSnapshots.newBuilder().setCreate(ChangeSnapshots.Create.newBuilder().setName(name).setRetainedUntil(retainedUntil));
    }

    private static ChangeSnapshots.Builder delete(String name, boolean force) {
        return ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName(name).setForce(force));
    }

    private void deleteOne() {
        var name = List.copyOf(model.keySet()).get(volume.random.nextInt(model.size()));
        int metadata = onlyInSnapshots(Blocks::metadata).cardinality();
        int data = onlyInSnapshots(Blocks::data).cardinality();
        model.remove(name);
        var deleted = change(delete(name, false)).getSnapshot();
        assertThat(deleted.getUniqueMetadataBlocks()).isEqualTo(metadata - onlyInSnapshots(Blocks::metadata).cardinality());
        assertThat(deleted.getUniqueDataBlocks()).isEqualTo(data - onlyInSnapshots(Blocks::data).cardinality());
    }

    /// [ScriptedMounts] also checks that commits and merges always get their blocks, and that a replay gives the same state.
    @Test
    void snapshots_hold_exactly_their_blocks_and_a_full_volume_keeps_merging() {
        int made = 0;
        int refused = 0;
        for (int seed = 0; seed < Integer.getInteger("cairn.histories", 21); seed++) {
            volume = new ScriptedMounts(seed, ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V3).build());
            volume.filling = seed % 3 == 0;
            for (int step = 0; step < 800; step++) {
                ServerHistoryTest.step(volume, step, volume.random.nextInt(120));
                int dice = volume.random.nextInt(60);
                if (dice < 2) {
                    var why = change(create("s" + step, 0)).getRefused();
                    if (why.isEmpty()) {
                        model.put("s" + step, live());
                        made++;
                    } else {
                        assertThat(why).contains("more free metadata");
                        refused++;
                    }
                } else if (dice == 2 && !model.isEmpty()) deleteOne();
                var pools = volume.state.pools();
                assertThat(bits(pools.metadataSnapshots().kept().toList())).as("seed %d", seed)
                        .isEqualTo(onlyInSnapshots(Blocks::metadata));
                assertThat(bits(pools.dataSnapshots().kept().toList())).as("seed %d", seed).isEqualTo(onlyInSnapshots(Blocks::data));
            }
            while (!model.isEmpty()) deleteOne();
            volume.checkSpace();
            assertThat(volume.state.report().getData().getUsed()).isEqualTo(volume.usedData.blocks() + 1);
        }
        assertThat(made).isGreaterThan(100);
        assertThat(refused).isPositive();
    }

    @Test
    void a_volume_of_format_2_refuses_snapshots() {
        assertThat(change(create("a", 0)).getRefused()).contains("cairn upgrade");
        assertThat(volume.state.snapshot().hasVolumeSnapshots()).isFalse();
    }

    @Test
    void a_retained_snapshot_needs_force_and_with_compliance_its_date() {
        for (boolean compliance : List.of(false, true)) {
            volume = new ScriptedMounts(1, ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V3).setCompliance(compliance).build());
            assertThat(change(create("a", Long.MAX_VALUE)).getRefused()).isEmpty();
            assertThat(change(delete("a", false)).getRefused()).contains("retained");
            assertThat(change(delete("a", true)).hasSnapshot()).isEqualTo(!compliance);
        }
    }

    @Test
    void the_schedule_keeps_the_newest_of_each_kind_and_leaves_other_snapshots_alone() {
        volume = new ScriptedMounts(1, ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V3).build());
        change(create("hourly-mine", 0));
        change(ChangeSnapshots.newBuilder().setSchedule(SnapshotSchedule.newBuilder().setHourly(3).setDaily(2).setMonthly(2)));
        var desk = new SnapshotDesk(volume.state, () -> 0);
        var draft = new DecisionDraft(volume.state);
        long end = Instant.parse("2027-01-02T01:30:00Z").getEpochSecond();
        for (long now = Instant.parse("2026-11-29T00:10:00Z").getEpochSecond(); now <= end; now += 1200) desk.tick(draft, now);
        assertThat(volume.state.snapshots().all().map(SnapshotInfo::getName)).containsExactlyInAnyOrder("hourly-mine", "monthly-2026-12",
                "monthly-2027-01", "daily-2027-01-01", "daily-2027-01-02", "hourly-2027-01-01T23", "hourly-2027-01-02T00",
                "hourly-2027-01-02T01");

        desk.tick(draft, Instant.parse("2030-01-01T00:00:00Z").getEpochSecond());
        assertThat(volume.state.snapshots().all().map(SnapshotInfo::getName)).hasSize(8).contains("hourly-2027-01-02T01");
    }
}
