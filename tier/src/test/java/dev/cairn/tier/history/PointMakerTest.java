package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.PointProgress;
import dev.cairn.proto.PointState;
import dev.cairn.text.Json;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.agent.Schedule.Job;
import dev.cairn.tier.health.Backlog;
import dev.cairn.tier.health.MountedTier;
import dev.cairn.tier.health.TierFinding;
import dev.cairn.tier.reclaim.BucketSweep;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Single cases of restore points, which a [Year] meets too rarely or does not count.
class PointMakerTest {
    private static final Tier TIER = new Tier("cold", 255);
    private static final String LOCKED = "history { keep = 20 days, lock = compliance }";

    private Instant now = Instant.ofEpochSecond(1_800_000_000);
    private final FeedVolume volume = new FeedVolume(new Turns(), () -> now);
    private final ModelStore store = new ModelStore(() -> now);
    private final Moments moments = new Moments(volume, store);
    private String settings = "";
    private Runnable afterSnapshot = () -> volume.write("busy");
    private TierContext context;
    private Jobs agent;

    @BeforeEach
    void begin() throws IOException {
        volume.states.put(TIER, new ModelState(volume, new Turns()));
        volume.snapshotMade = snapshot -> {
            moments.remember(snapshot);
            afterSnapshot.run();
        };
        context = TierContext.of(volume, TIER, store, () -> now, new SplittableRandom(1));
        var policies = new HashMap<String, Policy>();
        agent = new Jobs(context, () -> policies.computeIfAbsent(settings,
                more -> Policy.parse("bucket.url = \"s3://model\", history.keep = 3 days\n" + more)), false, _ -> {});
        volume.mkdir("d");
        IntStream.range(0, 20).forEach(nr -> volume.write("d/" + nr));
    }

    private void run(Job... jobs) {
        for (var job : jobs) {
            assertDoesNotThrow(() -> agent.perform(new Schedule.Run(job, 0), _ -> {}));
        }
    }

    private void passDays(int days) {
        for (int day = 0; day < days; day++) {
            // A longer step would count as a jump of the clock.
            now = now.plus(Duration.ofHours(12));
            run(Job.UPKEEP);
            now = now.plus(Duration.ofHours(12));
            run(Job.DAMAGE, Job.UPKEEP, Job.COPY, Job.COPY, Job.COPY);
            volume.write("busy");
            run(Job.POINT, Job.COPY, Job.HISTORY);
        }
    }

    private void requirePoints(int count) throws IOException {
        assertThat(moments.complete()).hasSize(count);
        moments.requireRestorable(moments.complete());
        assertThat(volume.snapshots().getSnapshotsList()).isEmpty();
    }

    private PointState state() throws IOException {
        return new PointFile(context.state()).read();
    }

    private List<Integer> linesOfParts() throws IOException {
        var counts = new ArrayList<Integer>();
        context.points().readChain(state().getChain().getLastPart(), lines -> counts.addFirst(lines.size()));
        return counts;
    }

    private List<TierFinding> findings() throws IOException {
        return TierFinding.of(new Backlog(TIER).measure(new MountedTier(volume, context.state()), now.getEpochSecond()));
    }

    @Test
    void a_point_costs_what_has_changed_and_expires_with_the_history() throws IOException {
        passDays(8);
        requirePoints(3);
        assertThat(linesOfParts()).startsWith(23).endsWith(1, 1, 1, 1);
        settings = "history.point-every = never";
        passDays(5);
        requirePoints(0);
        assertThat(store.objects.keySet()).filteredOn(ObjectKeys::isPack).as("that of d, and four versions of busy").hasSize(5);
    }

    @Test
    void a_point_with_a_swapped_or_missing_part_is_refused() throws IOException {
        passDays(1);
        var older = state().getChain().getLastPart();
        passDays(1);
        var newer = state().getChain().getLastPart();
        var point = List.of(moments.complete().getLast());
        store.objects.put(newer, store.objects.get(older));
        assertThatThrownBy(() -> moments.requireRestorable(point)).hasMessageContainingAll(newer, "swapped");
        store.objects.remove(newer);
        assertThatThrownBy(() -> moments.requireRestorable(point)).hasMessageContainingAll(newer, "is missing");
    }

    @Test
    void no_volume_is_forgotten_while_a_restore_may_need_its_objects() throws IOException {
        context.state().create(TierDirectory.RESTORING);
        assertThatThrownBy(() -> new BucketSweep(context).forget("2", true)).hasMessageContaining("the restore is not complete");
    }

    @Test
    void a_young_file_is_uploaded_once() throws IOException {
        afterSnapshot = () -> {};
        context.state().create(PointFile.REQUESTED);
        run(Job.POINT);
        now = now.plusSeconds(600);
        run(Job.COPY, Job.COPY, Job.COPY);
        requirePoints(1);
        assertThat(store.objects.keySet()).filteredOn(ObjectKeys::isPack).hasSize(1);
    }

    @Test
    void a_point_finds_contents_that_were_repacked() throws IOException {
        passDays(2);
        var pack = TIER.copy(volume.file(volume.find("d/0"))).object();
        IntStream.range(1, 20).forEach(nr -> volume.write("d/" + nr));
        passDays(6);
        assertThat(store.deleted).contains(pack);
        requirePoints(3);
    }

    @Test
    void a_deletion_that_the_feed_has_forgotten_is_in_the_next_point() throws IOException {
        passDays(1);
        volume.remove("d/3");
        volume.forgetRemovedNames();
        passDays(1);
        requirePoints(2);
    }

    @Test
    void a_directory_that_moves_into_the_selection_brings_its_contents() throws IOException {
        settings = "copy.except = [\"/d\"]";
        passDays(2);
        volume.rename("d", "kept", 0);
        afterSnapshot = () -> volume.remove("kept");
        context.state().create(PointFile.REQUESTED);
        run(Job.POINT);
        assertThat(moments.complete()).hasSize(3);
        moments.requireRestorable(List.of(moments.complete().getLast()));
    }

    @Test
    void a_full_volume_gets_its_room_and_the_missing_point_shows() throws IOException {
        afterSnapshot = () -> run(Job.RELEASE);
        volume.freePercent = 8;
        passDays(1);
        volume.freePercent = 4;
        passDays(2);
        assertThat(volume.file(volume.find("d/0")).hasOffline()).isTrue();
        assertThat(state().getTrouble()).contains("runs full");
        assertThat(findings()).isEmpty();
        passDays(1);
        assertThat(findings()).containsExactly(TierFinding.POINT_OVERDUE);
        volume.freePercent = 10;
        passDays(1);
        assertThat(findings()).isEmpty();
        requirePoints(1);
    }

    @Test
    void a_point_that_lacks_contents_does_not_count() throws IOException {
        store.refused = ObjectKeys.PACKS;
        passDays(2);
        assertThat(state().getTrouble()).contains("20 more files could not be copied");
        requirePoints(0);
        store.refused = "nothing";
        passDays(1);
        requirePoints(1);
    }

    @Test
    void a_bad_part_is_refused_and_a_new_chain_begins() throws IOException {
        passDays(1);
        store.objects.get(state().getChain().getLastPart())[20] ^= 1;
        assertThatThrownBy(() -> requirePoints(1)).hasMessageContaining("cannot be read");
        settings = "verify.every = 30 days";
        run(Job.VERIFY, Job.VERIFY, Job.POINT);
        moments.requireRestorable(List.of(moments.complete().getLast()));
        store.objects.remove(state().getChain().getLastPart());
        passDays(4);
        requirePoints(3);
        assertThat(store.objects.keySet()).filteredOn(key -> key.contains("/parts/")).hasSize(4);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void a_bad_copy_that_only_the_newest_point_has_brings_a_new_point(boolean isMissing) throws IOException {
        passDays(2);
        var lines = new ArrayList<CatalogueInode>();
        context.points().readChain(state().getChain().getLastPart(), lines::addAll);
        long busy = volume.find("busy");
        var object = TierCopy.of(lines.stream().filter(line -> line.getIno() == busy).findFirst().orElseThrow()).object();
        store.objects.get(object)[0] ^= 1;
        store.objects.keySet().removeIf(key -> isMissing && key.equals(object));
        assertThatThrownBy(() -> requirePoints(2));
        settings = "verify.every = 30 days, verify.read = \"100%\"";
        run(Job.VERIFY, Job.VERIFY, Job.POINT);
        moments.requireRestorable(List.of(moments.complete().getLast()));
    }

    @Test
    void a_locked_history_locks_all_that_a_point_needs() throws IOException {
        settings = "history.lock = compliance";
        passDays(6);
        var newest = moments.complete().getLast();
        now = now.plus(Duration.ofDays(3));
        store.objects.keySet().removeIf(key -> !store.isLocked(key));
        moments.requireRestorable(List.of(newest));
    }

    @Test
    @Tag("slow")
    void an_interrupted_point_goes_on_from_a_new_snapshot() throws IOException {
        for (int nr = 0; nr < 10_200; nr++) {
            volume.mkdir("d/sub" + nr);
            volume.commit();
        }
        volume.write("last");
        long last = volume.find("last");
        volume.whileRead = ino -> volume.deleteTemporarySnapshots(_ -> ino == last);
        context.state().create(PointFile.REQUESTED);
        run(Job.POINT);
        requirePoints(0);
        volume.remove("d/sub1");
        volume.write("d/1");
        // This is what a killed agent leaves.
        volume.createSnapshot(SnapshotKind.restorePointName(TIER.name(), List.of()));
        new PointFile(context.state()).write(state().toBuilder().setUnderWay(true).build());
        run(Job.POINT);
        requirePoints(1);
        assertThat(linesOfParts()).hasSize(2).last().matches(lines -> lines < 300);
    }

    @Test
    void a_failed_day_is_passed_over_unless_it_has_all_that_is_wanted() throws IOException {
        passDays(2);
        var monday = context.points().markers().getLast();
        store.refused = ObjectKeys.PACKS;
        passDays(1);
        store.refused = "nothing";
        var tuesday = context.points().markers().getLast();
        assertThat(tuesday).isNotEqualTo(monday);
        assertThat(moments.given("/")).contains(monday);
        assertThat(moments.given("/busy")).contains(monday);
        assertThat(moments.given("/d")).contains(tuesday);
        store.objects.remove(state().getChain().getLastPart());
        assertThat(moments.given("/d")).contains(monday);
    }

    @Test
    void a_file_that_the_policy_drops_does_not_come_back_with_old_contents() throws IOException {
        passDays(2);
        settings = "copy.except = [\"/busy\"]";
        passDays(1);
        assertThat(moments.given("/")).isEmpty();
        assertThat(moments.given("/d")).contains(context.points().markers().getLast());
        assertThat(state().getTrouble()).isEmpty();
    }

    @Test
    void a_point_is_partial_for_as_long_as_it_has_a_file_that_the_policy_leaves_out() throws IOException {
        settings = "copy.except = [\"/d/1\"]";
        passDays(2);
        assertThat(moments.isNewestPartial()).isTrue();
        var older = state().toBuilder();
        older.getChainBuilder().clearMissingContents();
        new PointFile(context.state()).write(older.build());
        passDays(1);
        assertThat(moments.isNewestPartial()).as("in a chain that an earlier version began").isTrue();
        addOldPoint("");
        assertThat(moments.isNewestPartial()).as("a point of that version").isTrue();

        passDays(1);
        volume.remove("d/1");
        passDays(1);
        assertThat(moments.isNewestPartial()).isFalse();
        assertThat(moments.given("/")).isPresent();
        addOldPoint("");
        assertThat(moments.isNewestPartial()).as("a point of that version").isFalse();
    }

    /// Adds a point as version 0.6 made it when the file `busy` had not been copied.
    private RestorePoints.Marker addOldPoint(String flaw) throws IOException {
        now = now.plusSeconds(60);
        var snapshot = volume.createSnapshot("old");
        var line = volume.snapshot(snapshot).describe(volume.find("busy"), snapshot.getSeq(), TIER);
        volume.deleteSnapshot("old");
        var part = context.points().addPart(state().getChain().getLastPart(), List.of(line));
        var state = state().toBuilder();
        state.getChainBuilder().setLastPart(part).setFromSeq(volume.commit() + 1).clearMissingContents()
                .setCopying(Policy.parse("bucket.url = \"s3://model\"\n" + settings).copy().fingerprint());
        // With a caveat the marker has only the fields of that version.
        context.points().addMarker(state.getChain(), snapshot.toBuilder().setCaveat("unknown").build(), flaw);
        new PointFile(context.state()).write(state.build());
        return context.points().markers().getLast();
    }

    @Test
    void a_point_of_an_earlier_version_with_an_outdated_copy_is_not_complete() throws IOException {
        passDays(2);
        var sound = moments.complete().getLast();
        settings = "copy.except = [\"/busy\"]";
        var old = addOldPoint("");
        assertThat(moments.complete()).endsWith(sound);
        assertThat(moments.given("/")).contains(sound);
        assertThat(moments.given("/d")).contains(old);
        addOldPoint("the contents of busy could not be copied");
        assertThat(moments.given("/d")).as("that flaw may hide a caveat of the snapshot").contains(old);
        run(Job.POINT);
        assertThat(linesOfParts()).as("a new chain begins at once").hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void a_busy_file_is_protected_while_a_recent_point_has_it(boolean pointComesFirst) throws IOException {
        volume.write("busy");
        volume.whileRead = _ -> volume.write("busy");
        run(Job.DAMAGE);
        if (!pointComesFirst) {
            copyForHours(4);
            assertThat(findings()).containsExactly(TierFinding.UNPROTECTED);
        }
        context.state().create(PointFile.REQUESTED);
        run(Job.POINT);
        copyForHours(4);
        assertThat(findings()).isEmpty();
        requirePoints(1);
        copyForHours(48);
        assertThat(findings()).containsExactly(TierFinding.UNPROTECTED, TierFinding.POINT_OVERDUE);
    }

    @Test
    void a_point_protects_no_file_that_came_after_it() throws IOException {
        passDays(1);
        volume.write("new");
        volume.whileRead = _ -> volume.write("new");
        copyForHours(4);
        assertThat(findings()).containsExactly(TierFinding.UNPROTECTED);
    }

    private void copyForHours(int hours) {
        for (int half = 0; half < 2; half++) {
            now = now.plus(Duration.ofHours(hours).dividedBy(2));
            run(Job.COPY, Job.COPY, Job.COPY, Job.COPY);
        }
    }

    @Test
    void a_slow_point_shows_its_progress() throws IOException {
        var file = new PointFile(context.state());
        var seen = new ArrayList<PointProgress>();
        volume.whileRead = _ -> {
            now = now.plusSeconds(10);
            seen.add(assertDoesNotThrow(file::readProgress).orElseThrow());
        };
        context.state().create(PointFile.REQUESTED);
        run(Job.POINT);
        assertThat(seen).extracting(PointProgress::getUploadedBytes).isSorted().startsWith(0L, 2L).endsWith(38L);
        assertThat(seen.getLast()).extracting(PointProgress::getFiles, PointProgress::getLackingBytes).containsExactly(22L, 40L);
        assertThat(file.readProgress()).isEmpty();
    }

    private long lockedUntilSeconds() throws IOException {
        return HistorySweep.lockedUntilSeconds(context.state(), Policy.parse("bucket.url = \"s3://model\"\n" + settings).history());
    }

    /// The status must not promise the locks before a pass. After it, an intruder deletes all that can be deleted.
    private void requireNextPassLocksAllPoints() throws IOException {
        var all = moments.complete();
        assertThat(all).hasSize(2);
        assertThat(lockedUntilSeconds()).isZero();
        run(Job.HISTORY);
        assertThat(lockedUntilSeconds()).isGreaterThan(now.plus(Duration.ofDays(20)).getEpochSecond());
        now = all.getFirst().moment().plus(Duration.ofDays(20));
        store.objects.keySet().removeIf(key -> !store.isLocked(key));
        moments.requireRestorable(all);
    }

    @ParameterizedTest
    @ValueSource(strings = {"history.keep = 20 days", "history.lock = compliance", "history { keep = 20 days, lock = governance }"})
    void a_stricter_policy_locks_the_earlier_points(String before) throws IOException {
        settings = before;
        passDays(2);
        settings = LOCKED;
        requireNextPassLocksAllPoints();
    }

    @Test
    void points_that_an_earlier_version_has_left_unlocked_are_locked() throws IOException {
        settings = LOCKED;
        passDays(2);
        store.lockedUntil.keySet().removeIf(key -> key.startsWith("points/"));
        context.state().replace(TierDirectory.HISTORY, Json.sparse(HistorySweep.last(context.state()).toBuilder().clearPointsLocked()));
        requireNextPassLocksAllPoints();
    }

    @Test
    void a_point_whose_lock_was_refused_is_locked_later() throws IOException {
        settings = LOCKED;
        passDays(1);
        store.unlockable = "points/";
        context.state().create(PointFile.REQUESTED);
        run(Job.POINT);
        store.unlockable = "nothing";
        requireNextPassLocksAllPoints();
    }

    @Test
    void a_run_renews_expiring_locks_and_keeps_the_points() throws IOException {
        settings = LOCKED;
        passDays(2);
        now = Instant.ofEpochSecond(lockedUntilSeconds()).minus(Duration.ofDays(19));
        assertThat(findings()).contains(TierFinding.LOCKS_EXPIRING);
        run(Job.UPKEEP, Job.HISTORY);
        assertThat(findings()).doesNotContain(TierFinding.LOCKS_EXPIRING);
        requirePoints(2);
    }
}
