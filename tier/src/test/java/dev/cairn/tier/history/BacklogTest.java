package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.values.Flags;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.tier.Batches;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.health.Backlog;
import dev.cairn.tier.health.MountedTier;
import dev.cairn.tier.health.TierFinding;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Single cases on the real change feed, which a [Year] meets too rarely or does not count.
class BacklogTest {
    private static final Tier TIER = new Tier("cold", 255);

    private Instant now = Instant.ofEpochSecond(1_800_000_000);
    private final Turns turns = new Turns();
    private final FeedVolume volume = new FeedVolume(turns, () -> now);
    private final ModelStore store = new ModelStore(() -> now);
    private final Backlog node = new Backlog(TIER);
    private final SplittableRandom random = new SplittableRandom(1);
    private Jobs agent;

    private void start(String settings, boolean once) throws IOException {
        volume.states.computeIfAbsent(TIER, _ -> new ModelState(volume, turns));
        var policy = Policy.parse("bucket.url = \"s3://model\"\n" + settings);
        agent = new Jobs(TierContext.of(volume, TIER, store, () -> now, random), () -> policy, once, _ -> {});
        if (!once) {
            run(Schedule.Job.DAMAGE);
            return;
        }
        var schedule = new Schedule(1, true, 0);
        for (var due = schedule.due(0); !due.isEmpty(); due = schedule.due(0)) {
            agent.perform(due.getFirst(), event -> schedule.on(event, 0));
        }
    }

    private void run(Schedule.Job job) throws IOException {
        for (int i = 0; i < 4; i++) {
            agent.perform(new Schedule.Run(job, 0), _ -> {});
        }
    }

    private void copyAfter(int seconds) throws IOException {
        now = now.plusSeconds(seconds);
        run(Schedule.Job.COPY);
    }

    private List<TierFinding> findingsAfter(Duration time) throws IOException {
        now = now.plus(time);
        return TierFinding.of(node.measure(new MountedTier(volume, volume.state(TIER.name())), now.getEpochSecond()));
    }

    private long objects(String prefix) {
        return store.objects.keySet().stream().filter(key -> key.startsWith(prefix)).count();
    }

    @Test
    void a_file_that_is_saved_all_the_time_is_copied_once_an_hour() throws IOException {
        start("", false);
        for (int seconds = 0; seconds < 7500; seconds += 50) {
            volume.write("tmp");
            volume.rename("tmp", "report", 0);
            copyAfter(50);
        }
        assertThat(objects("packs/")).isEqualTo(2);
        assertThat(objects("catalogue/")).as("each copy, and that it has become older").isEqualTo(4);
    }

    @Test
    void a_deleted_folder_is_catalogued_once_even_if_it_fills_several_batches() throws IOException {
        start("", false);
        volume.mkdir("d");
        IntStream.range(0, Batches.ROWS + 200).forEach(nr -> volume.mkdir("d/" + nr));
        copyAfter(60);
        long before = objects("catalogue/");
        volume.remove("d");
        copyAfter(1);
        copyAfter(1);
        copyAfter(60);
        assertThat(objects("catalogue/") - before).isEqualTo(2);
        assertThat(store.catalogue.values()).filteredOn(line -> line.getMode() != 0).hasSize(1);
    }

    @Test
    void a_stopped_agent_shows_even_if_the_only_change_is_always_new() throws IOException {
        stopAgentUntilAlarm();
    }

    private void stopAgentUntilAlarm() throws IOException {
        start("", false);
        volume.write("log");
        copyAfter(60);
        for (int minutes = 0; minutes <= 130; minutes += 10) {
            now = now.plusSeconds(600);
            volume.write("log");
            assertThat(findingsAfter(Duration.ZERO)).isEqualTo(minutes <= 120 ? List.of() : List.of(TierFinding.BEHIND));
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void an_agent_that_starts_during_an_outage_does_not_end_the_alarm(boolean isAway) throws IOException {
        stopAgentUntilAlarm();
        store.away = isAway;
        store.refused = "packs/";
        for (int restart = 0; restart < 3; restart++) {
            start("", false);
            copyAfter(1);
            assertThat(findingsAfter(Batches.AGAIN_AFTER)).containsExactly(TierFinding.BEHIND);
        }
        store.away = false;
        store.refused = "nothing";
        copyAfter(1);
        assertThat(findingsAfter(Duration.ZERO)).isEmpty();
    }

    @ParameterizedTest
    @EnumSource(names = {"COPY", "POINT"})
    void a_busy_file_is_unprotected_until_the_catalogue_has_its_copy(Schedule.Job uploader) throws IOException {
        start("history.keep = 3 days", false);
        volume.write("log");
        volume.whileRead = _ -> volume.write("log");
        copyAfter(60);
        copyAfter(7200);
        assertThat(findingsAfter(Batches.AGAIN_AFTER)).containsExactly(TierFinding.UNPROTECTED);
        volume.whileRead = _ -> {};
        store.refused = "catalogue/";
        volume.state(TIER.name()).create(PointFile.REQUESTED);
        run(uploader);
        assertThat(TIER.hasCurrentCopy(volume.file(volume.find("log")))).isTrue();
        assertThat(findingsAfter(Duration.ZERO)).containsExactly(TierFinding.UNPROTECTED);
        store.refused = "nothing";
        copyAfter(1);
        assertThat(onlyRestoredFile().getCopy()).isNotEmpty();
        assertThat(findingsAfter(Duration.ZERO)).isEmpty();
    }

    @Test
    void deferred_batches_are_merged_and_keep_their_files_and_their_age() throws IOException {
        start("", false);
        store.refused = "packs/";
        for (int nr = 0; nr < 30; nr++) {
            volume.write("file" + nr);
            copyAfter(60);
        }
        var state = volume.state(TIER.name());
        assertThat(state.list(Batches.DIR)).hasSizeLessThan(8);
        assertThat(node.measure(new MountedTier(volume, state), now.getEpochSecond()).getLagSeconds()).isBetween(29 * 60L, 30 * 60L);
        store.refused = "nothing";
        copyAfter(600);
        copyAfter(1);
        assertThat(store.catalogue.values()).filteredOn(line -> !line.getCopy().isEmpty()).hasSize(30);
        assertThat(state.list(Batches.DIR)).isEmpty();
    }

    @Test
    void retries_of_a_moved_directory_add_no_batches() throws IOException {
        start("copy.except = [\"*.tmp\"]", false);
        List.of("site", "new-site").forEach(volume::mkdir);
        volume.write("site/index");
        copyAfter(60);
        store.refused = "packs/";
        volume.write("new-site/index");
        volume.rename("new-site", "site", Flags.RENAME_EXCHANGE);
        for (int retry = 0; retry < 4; retry++) {
            copyAfter(600);
        }
        assertThat(volume.state(TIER.name()).list(Batches.DIR)).hasSize(2);
        store.refused = "nothing";
        copyWithoutLosing(List.of("site/index"));
    }

    @Test
    void a_nightly_timer_raises_an_alarm_only_when_it_misses_a_run() throws IOException {
        for (int night = 0; night < 8; night++) {
            assertThat(night == 0 ? List.of() : findingsAfter(Duration.ofDays(1))).isEmpty();
            start("", true);
            volume.write("file");
        }
        assertThat(findingsAfter(Duration.ofHours(25))).isEmpty();
        assertThat(findingsAfter(Duration.ofHours(12))).containsExactly(TierFinding.BEHIND);
        start("", true);
        assertThat(findingsAfter(Duration.ofDays(9))).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"7", "1 7 7 7 7 7 7 7 7 7 7 7", "1 1 1 1 3"})
    void a_rare_timer_with_its_own_limit_raises_no_alarm_until_it_stops(String pausesInDays) throws IOException {
        var pauses = pausesInDays.split(" ", -1);
        for (int run = 0; run < 12; run++) {
            start("copy.warn-after = 8 days, verify.every = 5 days, history { keep = 30 days, lock = compliance }", true);
            volume.write("file");
            assertThat(findingsAfter(Duration.ofDays(Long.parseLong(pauses[run % pauses.length])))).as("after run %d", run).isEmpty();
        }
        assertThat(findingsAfter(Duration.ofDays(8))).contains(TierFinding.BEHIND);
        assertThat(findingsAfter(Duration.ofDays(7))).contains(TierFinding.VERIFY_OVERDUE);
    }

    @Test
    void a_replaced_file_is_older_until_its_successor_has_a_copy() throws IOException {
        start("", false);
        volume.write("report");
        copyAfter(60);
        var first = onlyRestoredFile().getCopy();
        for (int saves = 0; saves < 3; saves++) {
            volume.write("tmp");
            volume.rename("tmp", "report", 0);
            copyAfter(20);
            assertThat(onlyRestoredFile().getOlderCopy()).isNotEmpty().isEqualTo(first);
        }
        copyAfter(60);
        assertThat(onlyRestoredFile().getCopy()).isNotEmpty().isNotEqualTo(first);
    }

    private CatalogueInode onlyRestoredFile() throws IOException {
        var files = new ArrayList<CatalogueInode>();
        try (var tree = CatalogueTree.read(store.reader(), Catalogue.SCRATCH, (_, _) -> {})) {
            tree.list(CatalogueTree.ROOT, (_, line) -> files.add(line));
        }
        assertThat(files).hasSize(1);
        return files.getFirst();
    }

    @Test
    @Tag("slow")
    void a_path_stays_if_its_replacement_is_far_ahead_in_the_feed() throws IOException {
        start("", false);
        volume.write("report");
        volume.link("report", "link");
        volume.mkdir("d");
        IntStream.range(0, 3 * Batches.ROWS + 300).forEach(nr -> volume.mkdir("d/" + nr));
        copyAfter(60);
        volume.remove("link");
        volume.commit();
        IntStream.range(0, 2 * Batches.ROWS + 200).forEach(nr -> volume.remove("d/" + nr));
        volume.commit();
        volume.write("tmp");
        volume.rename("tmp", "report", 0);
        volume.commit();
        volume.remove("d");
        copyWithoutLosing(List.of("report"));
    }

    @Test
    @Tag("slow")
    void a_large_directory_replaces_another_at_once() throws IOException {
        start("", false);
        var paths = IntStream.range(0, Batches.ROWS + 300).mapToObj(nr -> "site/sub/" + nr).toList();
        List.of("site", "site/sub").forEach(volume::mkdir);
        paths.forEach(volume::write);
        copyAfter(60);
        List.of("new-site", "new-site/sub").forEach(volume::mkdir);
        paths.stream().filter(path -> path.endsWith("0")).forEach(path -> volume.link(path, "new-" + path));
        paths.stream().filter(path -> !path.endsWith("0")).forEach(path -> volume.write("new-" + path));
        volume.rename("new-site", "site", Flags.RENAME_EXCHANGE);
        volume.remove("new-site");
        copyWithoutLosing(paths);
        assertThat(store.catalogue.values().stream().mapToInt(CatalogueInode::getNamesCount).sum()).isEqualTo(paths.size() + 2);
    }

    private void copyWithoutLosing(List<String> paths) throws IOException {
        store.catalogued = () -> assertThat(paths.stream().map(store.restored()).filter(line -> TierCopy.of(line) == null).count())
                .as("paths that a restore lacks").isZero();
        for (int round = 0; round < 4; round++) {
            copyAfter(600);
        }
        assertThat(paths.stream().map(store.restored()).map(CatalogueInode::getIno)).isEqualTo(paths.stream().map(volume::find).toList());
        assertThat(volume.state(TIER.name()).list(Batches.DIR)).isEmpty();
    }

    @Test
    void one_run_by_hand_does_not_hide_a_dead_agent_but_a_timer_can_replace_it() throws IOException {
        start("", false);
        start("", true);
        volume.write("file");
        assertThat(findingsAfter(Duration.ofHours(13))).containsExactly(TierFinding.BEHIND);
        start("", true);
        volume.write("file");
        assertThat(findingsAfter(Duration.ofHours(24))).isEmpty();
        start("", false);
        start("", true);
        volume.write("file");
        assertThat(findingsAfter(Duration.ofHours(24))).as("after an agent that ran for a moment").isEmpty();
    }

    @Test
    void a_stall_shows_within_two_days_after_a_first_run_and_after_outages() throws IOException {
        for (int outage = 0; outage < 3; outage++) {
            start("", true);
            volume.write("file");
            assertThat(findingsAfter(Duration.ofHours(35))).isEmpty();
            assertThat(findingsAfter(Duration.ofHours(2))).containsExactly(TierFinding.BEHIND);
            now = now.plus(Duration.ofDays(14));
            agent = new Jobs(TierContext.of(volume, TIER, store, () -> now, random), () -> Policy.parse("bucket.url = \"s3://model\""),
                    true, _ -> {});
            assertThat(findingsAfter(Duration.ZERO)).as("after a run that has only begun").containsExactly(TierFinding.BEHIND);
        }
    }

    @Test
    void locks_and_verification_run_out_on_an_idle_volume() throws IOException {
        start("verify.every = 30 days, history { keep = 30 days, lock = compliance, point-every = never }", false);
        copyAfter(60);
        run(Schedule.Job.HISTORY);
        run(Schedule.Job.VERIFY);
        assertThat(findingsAfter(Duration.ofDays(7))).isEmpty();
        assertThat(findingsAfter(Duration.ofDays(20))).containsExactly(TierFinding.LOCKS_EXPIRING);
        assertThat(findingsAfter(Duration.ofDays(34))).containsExactly(TierFinding.VERIFY_OVERDUE, TierFinding.LOCKS_EXPIRING);
    }
}
