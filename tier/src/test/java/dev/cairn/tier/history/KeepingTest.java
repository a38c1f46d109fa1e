package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.reclaim.BucketSweep;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.reclaim.KeepTimes;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Slips and wrong clocks against a file that gets a version each day.
class KeepingTest {
    private static final Tier TIER = new Tier("cold", 255);

    private Instant now = Instant.ofEpochSecond(1_800_000_000);
    private Duration agentError = Duration.ZERO;
    private Duration storeError = Duration.ZERO;
    private String policy = "history.keep = 10 days";
    private final ModelStore store = new ModelStore(() -> now.plus(storeError));
    private final ModelVolume volume = new ModelVolume(new Turns(), () -> now, null);
    private final List<String> objects = new ArrayList<>();

    KeepingTest() {
        volume.states.put(TIER, new ModelState(volume, new Turns()));
    }

    private TierContext agent() throws IOException {
        var context = TierContext.of(volume, TIER, store, () -> now.plus(agentError), new SplittableRandom(1));
        var parsed = Policy.parse("bucket.url = \"s3://model\"\n" + policy);
        var keep = new KeepTimes(context, () -> parsed);
        keep.refresh();
        return context.withHistory(keep::history);
    }

    private void days(int count) throws IOException {
        for (int day = 0; day < count; day++) {
            now = now.plus(Duration.ofDays(1));
            var context = agent();
            var contents = MemorySegment.ofArray(new byte[1]);
            objects.add("packs/2000000000." + objects.size());
            store.put(objects.getLast(), ObjectStore.Contents.of(contents));
            context.catalogue().write(List.of(CatalogueInode.newBuilder().setIno(2).setSeq(objects.size()).setMode(0100644)
                    .setCopy(new TierCopy(objects.size(), 1, objects.getLast(), 0, PartSums.of(contents)).toString()).build()));
            HistorySweep.request(context);
            new HistorySweep(context).runIfDue(true);
        }
    }

    private List<String> kept() {
        return objects.stream().filter(store.objects::containsKey).toList();
    }

    private List<String> announced() throws IOException {
        return KeepRules.announcements(new KeepFile(volume.state("cold")).read(), "cold");
    }

    private void requireYesterdayRestores() throws IOException {
        try (var tree = CatalogueTree.at(Catalogue.SCRATCH, now.minusSeconds(3600).toEpochMilli())
                .load(store.reader(), (_, _) -> {}, Catalogue.Unreadable.FAIL)) {
            assertThat(TierCopy.of(tree.inode(2)).object()).isEqualTo(objects.get(objects.size() - 2)).isIn(kept());
        }
    }

    @Test
    void a_shorter_time_is_announced_and_holds_after_a_week() throws IOException {
        days(3);
        policy = "history.keep = 0";
        days(7);
        assertThat(kept()).hasSize(10);
        assertThat(announced()).anyMatch(line -> line.startsWith("history.keep falls from 10 d"));
        days(1);
        assertThat(kept()).hasSize(1);
        assertThat(announced()).isEmpty();
    }

    @Test
    void a_line_that_is_commented_out_means_the_default() throws IOException {
        days(1);
        policy = "";
        days(9);
        assertThat(kept()).hasSize(10);
        assertThat(agent().history().get().keep()).hasDays(30);
    }

    @Test
    void locks_follow_a_corrected_time_at_once() throws IOException {
        policy = "history.keep = 50 years";
        days(1);
        policy = "history { keep = 50 days, lock = compliance }";
        days(1);
        assertThat(store.lockedUntil.values()).isNotEmpty().allMatch(until -> until.isBefore(now.plus(Duration.ofDays(76))));
    }

    /// With a directory on the agent's machine both clocks are one, so only the week protects.
    @ParameterizedTest
    @CsvSource({"365,0,9", "0,365,9", "-365,0,9", "0,-365,9", "365,365,5", "-365,-365,5"})
    void a_wrong_clock_expires_nothing_early_and_leaves_no_trace(int agentDays, int storeDays, int wrongDays) throws IOException {
        days(10 - wrongDays);
        agentError = Duration.ofDays(agentDays);
        storeError = Duration.ofDays(storeDays);
        days(wrongDays);
        agentError = Duration.ZERO;
        storeError = Duration.ZERO;
        days(1);
        assertThat(kept()).hasSize(11);
        days(12);
        assertThat(kept()).hasSize(11);
        assertThat(announced()).isEmpty();
        requireYesterdayRestores();
    }

    @Test
    void a_horizon_that_an_older_agent_has_put_into_the_future_ends_no_later_state() throws IOException {
        days(1);
        agent().catalogue().writeHorizon(now.plus(Duration.ofDays(335)).toEpochMilli());
        days(3);
        requireYesterdayRestores();
    }

    @Test
    void the_objects_of_a_forgotten_origin_stay_for_the_kept_time() throws IOException {
        store.put("packs/5.1", ObjectStore.Contents.of(new byte[1]));
        new BucketUsers(store, "a").register(true);
        new BucketUsers(store, "1").registerAsGuestOf("a");
        days(1);
        new BucketSweep(agent()).forget("a", false);
        days(10);
        assertThat(store.objects).containsKey("packs/5.1");
        days(1);
        assertThat(store.objects).doesNotContainKey("packs/5.1");
    }
}
