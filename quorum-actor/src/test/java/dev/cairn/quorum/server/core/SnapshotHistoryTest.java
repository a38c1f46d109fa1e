package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.HolderId;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.TestSeeds;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotHoldChange;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.UndoSnapshots;
import java.time.Duration;
import java.time.Instant;
import java.util.BitSet;
import java.util.List;
import java.util.TreeMap;
import java.util.function.Function;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The server's histories, with snapshots made and deleted at random. The model lists every block of every snapshot.
class SnapshotHistoryTest {
    private static final String MIRROR_BASE = SnapshotKind.mirrorBaseName("b", 1);

    private record Blocks(BitSet metadata, BitSet data) {}

    private final TreeMap<String, Blocks> model = new TreeMap<>();
    private final SnapshotLeases leases = new SnapshotLeases(Duration.ofSeconds(1), () -> true);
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
        var request = ServerRequest.newBuilder().setChangeSnapshots(change);
        var reply = volume.mounts.getFirst().ask(request);
        if (reply != null) return reply.getSnapshotsChanged();
        // A new server first gives up the mounts that crashed before it. The model does not know the moment of that snapshot.
        for (int ticks = 0; volume.again(request.build()) == null; ticks++) {
            assertThat(ticks).isLessThan(60);
            volume.tick(1);
        }
        if (change.hasDelete()) return volume.again(request.build()).getSnapshotsChanged();
        change(delete(change.getCreate().getName(), true));
        return change(change);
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
    @Tag("simulation")
    @Tag("slow")
    @Test
    void snapshots_hold_exactly_their_blocks_and_a_full_volume_keeps_merging() {
        int made = 0;
        int refused = 0;
        for (int seed : TestSeeds.chosenOr(0, Integer.getInteger("cairn.histories", 21) - 1).toArray()) {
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
        if (!TestSeeds.isChosen()) {
            assertThat(made).isGreaterThan(100);
            assertThat(refused).isPositive();
        }
    }

    @Test
    void ticks_free_a_large_snapshot_and_a_checkpoint_has_all_its_blocks_free() {
        int slice = SnapshotDesk.RECLAIMED_EXTENTS_PER_STEP;
        volume = new ScriptedMounts(1, ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V3).setDataBlocks(10L * slice).build());
        var pools = volume.state.pools();
        var writer = HolderId.job(1);
        pools.join(writer);
        pools.grant(writer, List.of(), List.of(new Extent(1, 8L * slice)));
        pools.useData(writer, new Extent(1, 8L * slice));
        pools.createSnapshot();
        for (long block = 1; block < 8L * slice; block += 2) pools.freeDataInto(writer, new Extent(block, 1));
        pools.giveBack(writer);

        pools.deleteSnapshot(0);
        assertThat(volume.state.report().getData().getSnapshots()).isEqualTo(3L * slice);
        volume.core.tick(volume.now);
        assertThat(volume.state.report().getData().getSnapshots()).isEqualTo(2L * slice);
        assertThat(ServerState.restore(volume.state.snapshot()).report().getData().getUsed()).isEqualTo(4L * slice + 1);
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

    private void schedule(int hourly, int daily, int monthly) {
        var schedule = SnapshotSchedule.newBuilder().setHourly(hourly).setDaily(daily).setMonthly(monthly);
        change(ChangeSnapshots.newBuilder().setSchedule(schedule));
    }

    /// Runs the schedule once, and returns the names of all snapshots.
    private List<String> tick(Instant time) {
        var desk = new SnapshotDesk(volume.state, () -> 0, leases,
                new SnapshotGuard(volume.state, new SnapshotHoldHandler(volume.state, leases::isDeleting, Duration.ofSeconds(1))));
        var draft = new DecisionDraft(volume.state);
        desk.expireLeases(draft, Duration.between(Instant.EPOCH, time).toNanos());
        if (desk.tick(draft, time.getEpochSecond())) desk.createScheduled(draft, "", time.getEpochSecond());
        volume.journal.addAll(draft.take().events());
        return volume.state.snapshots().all().map(SnapshotInfo::getName).toList();
    }

    private List<String> tick(String time) {
        return tick(Instant.parse(time + ":00Z"));
    }

    private void newVolume() {
        volume = new ScriptedMounts(1, ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V3).build());
    }

    @Test
    void the_schedule_keeps_the_newest_of_each_kind_and_leaves_other_snapshots_alone() {
        newVolume();
        change(create("hourly-mine", 0));
        schedule(3, 2, 2);
        var end = Instant.parse("2027-01-02T01:30:00Z");
        for (var now = Instant.parse("2026-11-29T00:10:00Z"); now.isBefore(end); now = now.plusSeconds(1200)) tick(now);
        assertThat(tick(end)).containsExactlyInAnyOrder("hourly-mine", "monthly-2026-12-01T00", "monthly-2027-01-01T00",
                "daily-2027-01-01T00", "daily-2027-01-02T00", "hourly-2027-01-01T23", "hourly-2027-01-02T00", "hourly-2027-01-02T01");
        assertThat(tick("2030-01-01T00:00")).hasSize(8).contains("hourly-2027-01-02T01");
    }

    private List<String> lastingAfterDays(int days) {
        return SnapshotKind.lasting(volume.state.snapshots().list(), Duration.ofDays(days).toSeconds()).stream()
                .map(SnapshotInfo::getName).toList();
    }

    @Test
    void a_single_manual_snapshot_lasts_although_those_of_cairn_come_and_go() {
        newVolume();
        schedule(1, 0, 0);
        tick(Instant.EPOCH);
        for (var name : List.of("@restore-point.cold", MIRROR_BASE, "pulled-b-1", SnapshotKind.undoName(Instant.EPOCH, 1))) {
            change(create(name, 0));
            change(delete(name, false));
            change(create(name, 0));
        }
        change(create("audit", 0));
        assertThat(lastingAfterDays(1)).containsExactly("audit");
        assertThat(lastingAfterDays(36)).containsExactly(MIRROR_BASE, "pulled-b-1", "audit");
    }

    @Test
    void an_operators_snapshot_stays_whatever_its_name() {
        for (var name : List.of("@restore-point.cold", MIRROR_BASE, "pulled-b-1", SnapshotKind.undoName(Instant.EPOCH, 1))) {
            newVolume();
            var create = create(name, 0);
            create.getCreateBuilder().setManual(true);
            assertThat(UndoSnapshots.permits(change(create).getSnapshot(), 1)).isFalse();
            volume.restartServer();
            assertThat(lastingAfterDays(1)).containsExactly(name);
            assertThat(tick("1971-01-01T00:00")).containsExactly(name);
            assertThat(SnapshotKind.restorePointName("cold", volume.state.snapshots().all().toList())).isNotEqualTo(name);
        }
    }

    @Test
    void snapshots_that_only_an_operator_deletes_are_expected_to_stay() {
        var lasting = List.of(SnapshotKind.beforeResyncName("b", 1), "mirror-1", SnapshotKind.undoName(Instant.EPOCH, 0), "pulled-b-1");
        newVolume();
        lasting.forEach(name -> change(create(name, 0)));
        change(create("pulled-b-1-1", 0));
        change(ChangeSnapshots.newBuilder().setEndMirror("b"));
        volume.restartServer();
        assertThat(lastingAfterDays(1)).isEqualTo(lasting);
    }

    @Test
    void the_schedule_deletes_each_snapshot_at_the_predicted_time() {
        newVolume();
        schedule(3, 2, 2);
        var predicted = new TreeMap<String, Long>();
        for (var now = Instant.parse("2026-12-31T20:00:00Z"); now.isBefore(Instant.parse("2027-02-02T00:00:00Z"));
                now = now.plusSeconds(3600)) {
            long nowSeconds = now.getEpochSecond();
            var names = tick(now);
            var all = volume.state.snapshots().list();
            for (var info : all.getSnapshotsList()) {
                long goneBy = SnapshotKind.goneBySeconds(info, all, nowSeconds).orElseThrow();
                assertThat(predicted.computeIfAbsent(info.getName(), _ -> goneBy)).isEqualTo(goneBy);
            }
            predicted.values().removeIf(goneBy -> goneBy <= nowSeconds);
            assertThat(names).containsExactlyInAnyOrderElementsOf(predicted.keySet());
        }
    }

    @Test
    void a_script_may_replace_its_snapshot_in_either_order() {
        var turn = List.of(create("tuesday", 0), delete("monday", false));
        for (var order : List.of(turn, turn.reversed())) {
            newVolume();
            change(create("monday", 0));
            order.forEach(this::change);
            volume.restartServer();
            assertThat(lastingAfterDays(35)).isEmpty();
            assertThat(lastingAfterDays(36)).containsExactly("tuesday");
            change(create("retained", Long.MAX_VALUE));
            assertThat(lastingAfterDays(1)).containsExactly("retained");
        }
    }

    @Test
    void the_undo_snapshots_of_users_are_limited_and_expire_after_a_week() {
        newVolume();
        var ofRoot = change(create(SnapshotKind.undoName(Instant.EPOCH, 0), 0)).getSnapshot();
        for (int uid = 1; uid <= 9; uid++) {
            for (int made = 0; made <= 16; made++) {
                var name = SnapshotKind.undoName(Instant.ofEpochSecond(made), uid);
                assertThat(change(create(name, 0)).hasSnapshot()).as(name).isEqualTo(uid < 9 && made < 16);
                assertThat(UndoSnapshots.permits(SnapshotInfo.newBuilder().setName(name), 1)).isEqualTo(uid == 1);
                assertThat(UndoSnapshots.permits(SnapshotKind.wantedBy(create(name, Long.MAX_VALUE).getCreate()), uid)).isFalse();
            }
        }
        var then = Instant.ofEpochSecond(ofRoot.getCreatedSeconds());
        assertThat(tick(then.plus(Duration.ofDays(6)))).hasSize(129);
        assertThat(tick(then.plus(Duration.ofDays(8)))).containsExactly(ofRoot.getName());
    }

    @Test
    void names_of_the_previous_version_serve_their_periods_and_expire() {
        newVolume();
        schedule(0, 1, 1);
        var draft = new DecisionDraft(volume.state);
        for (var name : List.of("monthly-2026-12", "daily-2026-12-25"))
            draft.emit(ServerEvent.newBuilder().setSnapshotCreated(SnapshotInfo.newBuilder().setNr(volume.state.snapshots().lastNr() + 1)
                    .setName(name).setScheduled(true).setCreatedSeconds(Instant.parse("2026-12-25T09:00:00Z").getEpochSecond())));
        assertThat(tick("2026-12-25T23:59")).containsExactly("monthly-2026-12", "daily-2026-12-25");
        assertThat(tick("2026-12-26T00:00")).containsExactly("monthly-2026-12", "daily-2026-12-26T00");
        assertThat(tick("2027-01-01T00:00")).containsExactly("monthly-2027-01-01T00", "daily-2027-01-01T00");
    }

    @Test
    void a_deleted_scheduled_snapshot_stays_deleted_also_under_a_new_server() {
        newVolume();
        schedule(0, 3, 0);
        tick("2026-12-24T09:00");
        tick("2026-12-25T09:00");
        change(delete("daily-2026-12-25T00", false));
        change(delete("daily-2026-12-24T00", false));
        volume.restartServer();
        assertThat(tick("2026-12-25T10:00")).isEmpty();
        assertThat(tick("2026-12-26T00:00")).containsExactly("daily-2026-12-26T00");
        schedule(0, 0, 0);
        assertThat(tick("2026-12-26T00:01")).isEmpty();
        schedule(0, 3, 0);
        assertThat(tick("2026-12-26T00:02")).containsExactly("daily-2026-12-26T00");
    }

    @Test
    void without_room_for_a_new_snapshot_the_one_that_is_due_to_expire_makes_it() {
        newVolume();
        for (int n = 2; n < SnapshotDesk.SNAPSHOTS_MAX; n++) change(create("s" + n, 0));
        schedule(2, 0, 0);
        tick("2026-12-25T09:00");
        tick("2026-12-25T10:00");
        assertThat(tick("2026-12-25T11:00")).filteredOn(name -> name.startsWith("hourly"))
                .containsExactly("hourly-2026-12-25T10", "hourly-2026-12-25T11");
    }

    @Test
    void while_a_leased_snapshot_is_about_to_make_room_no_other_one_goes() {
        newVolume();
        for (int n = 3; n < SnapshotDesk.SNAPSHOTS_MAX; n++) change(create("s" + n, 0));
        schedule(3, 0, 0);
        for (int hour = 0; hour < 3; hour++) tick(Instant.EPOCH.plus(Duration.ofHours(hour)));
        var later = Duration.ofHours(9);
        leases.grant(volume.state.snapshots().named("hourly-1970-01-01T00").orElseThrow().getNr(), later.toNanos());
        assertThat(tick(Instant.EPOCH.plus(later))).endsWith("hourly-1970-01-01T00", "hourly-1970-01-01T01", "hourly-1970-01-01T02");
        assertThat(tick(Instant.EPOCH.plus(later).plusSeconds(2))).filteredOn(name -> name.startsWith("hourly"))
                .containsExactly("hourly-1970-01-01T01", "hourly-1970-01-01T02", "hourly-1970-01-01T09");
    }

    private long missingBlocks() {
        return volume.state.pools().metadataMissingForSnapshot(volume.state.mountCount());
    }

    /// The scripted server's clock stays at 0.
    @Test
    void the_only_snapshot_of_a_kind_expires_when_that_alone_makes_room_in_the_metadata() {
        newVolume();
        var mount = volume.register(1, 100);
        volume.filling = true;
        for (int step = 0; missingBlocks() < -40; step++) {
            assertThat(step).isLessThan(2000);
            volume.write(mount);
            volume.commit(mount, false);
        }
        schedule(1, 0, 0);
        assertThat(tick(Instant.EPOCH)).containsExactly("hourly-1970-01-01T00");
        for (int step = 0; missingBlocks() <= 0; step++) {
            assertThat(step).isLessThan(2000);
            volume.claim(mount);
            volume.finishJob(mount);
            volume.write(mount);
            volume.commit(mount, false);
        }
        assertThat(tick(Instant.EPOCH.plusSeconds(3600))).containsExactly("hourly-1970-01-01T01");
    }

    private SnapshotsChanged hold(String name, boolean held) {
        return change(ChangeSnapshots.newBuilder().setHold(SnapshotHoldChange.newBuilder().setName(name).setHeld(held)));
    }

    @Test
    void a_held_snapshot_outlasts_the_schedule_its_age_and_force_until_it_is_released() {
        newVolume();
        var ofUser = SnapshotKind.expiringUndoName(Instant.EPOCH, 1000);
        var hourly = "hourly-2027-01-01T00";
        change(create(ofUser, 0));
        hold(ofUser, true);
        schedule(1, 0, 0);
        tick("2027-01-01T00:10");
        assertThat(hold(hourly, true).getSnapshot().getHeld()).isTrue();
        assertThat(hold("other", true).getRefused()).contains("there is no snapshot");
        tick("2027-01-01T01:10");
        assertThat(tick("2027-02-01T00:10")).containsExactly(ofUser, hourly, "hourly-2027-02-01T00");
        assertThat(change(delete(hourly, true)).getRefused()).contains("cairn snapshot release " + hourly);
        assertThat(SnapshotKind.lasting(ServerState.restore(volume.state.snapshot()).snapshots().list(), 0)).hasSize(2);
        hold(hourly, false);
        hold(ofUser, false);
        assertThat(tick("2027-02-01T00:11")).containsExactly("hourly-2027-02-01T00");
    }
}
