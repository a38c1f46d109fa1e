package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.tier.Batches;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.health.Backlog;
import dev.cairn.tier.health.MountedTier;
import dev.cairn.tier.health.TierFinding;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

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
        run(once ? Schedule.Job.COPY : Schedule.Job.DAMAGE);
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
        assertThat(objects("catalogue/")).isEqualTo(2);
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
        start("", false);
        volume.write("log");
        copyAfter(60);
        for (int minutes = 0; minutes <= 130; minutes += 10) {
            now = now.plusSeconds(600);
            volume.write("log");
            assertThat(findingsAfter(Duration.ZERO)).isEqualTo(minutes <= 120 ? List.of() : List.of(TierFinding.BEHIND));
        }
    }

    @Test
    void a_nightly_timer_raises_an_alarm_only_when_it_misses_a_run() throws IOException {
        start("", true);
        volume.write("file");
        assertThat(findingsAfter(Duration.ofHours(25))).isEmpty();
        assertThat(findingsAfter(Duration.ofHours(12))).containsExactly(TierFinding.BEHIND);
        start("", true);
        assertThat(findingsAfter(Duration.ofDays(9))).isEmpty();
    }

    @Test
    void locks_and_verification_run_out_on_an_idle_volume() throws IOException {
        start("verify.every = 30 days, history { keep = 30 days, lock = compliance }", false);
        copyAfter(60);
        run(Schedule.Job.HISTORY);
        run(Schedule.Job.VERIFY);
        assertThat(findingsAfter(Duration.ofDays(7))).isEmpty();
        assertThat(findingsAfter(Duration.ofDays(20))).containsExactly(TierFinding.LOCKS_EXPIRING);
        assertThat(findingsAfter(Duration.ofDays(34))).containsExactly(TierFinding.VERIFY_OVERDUE, TierFinding.LOCKS_EXPIRING);
    }
}
