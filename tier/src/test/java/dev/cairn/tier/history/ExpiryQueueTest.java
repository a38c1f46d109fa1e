package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.text.Json;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.agent.Schedule.Job;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// An agent's real jobs, day by day, on a tier whose last pass has reported a catalogue of 49 GiB.
class ExpiryQueueTest {
    private static final Tier TIER = new Tier("cold", 255);
    private static final Policy POLICY = Policy.parse("bucket.url = \"s3://model\", history.keep = 5 days, deleted.keep = 0");

    private Instant now = Instant.ofEpochSecond(1_800_000_000);
    private final Turns turns = new Turns();
    private final FeedVolume volume = new FeedVolume(turns, () -> now);
    private final ModelState state = new ModelState(volume, turns);
    private final ModelStore store = new ModelStore(() -> now);
    private final Moments moments = new Moments(volume, store);
    private final List<String> requests = new ArrayList<>();
    private Jobs agent;

    @BeforeEach
    void begin() throws IOException {
        volume.states.put(TIER, state);
        volume.snapshotMade = moments::remember;
        var counted = (ObjectStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {ObjectStore.class},
                (_, method, args) -> {
                    requests.add(method.getName() + " " + (args == null ? "" : args[0]));
                    try {
                        return method.invoke(store, args);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
        agent = new Jobs(TierContext.of(volume, TIER, counted, () -> now, new SplittableRandom(1)), () -> POLICY, false, _ -> {});
        days(2, "report");
        pretendCatalogueOf((1 << 20) + 1);
        days(1, "report");
        pretendCatalogueOf(49L << 30);
        requests.clear();
    }

    private void pretendCatalogueOf(long bytes) throws IOException {
        state.replace(TierDirectory.HISTORY, Json.sparse(HistorySweep.last(state).toBuilder().setCatalogueBytes(bytes)));
    }

    private void days(int count, String... written) throws IOException {
        for (int day = 0; day < count; day++) {
            List.of(written).forEach(volume::write);
            volume.commit();
            now = now.plus(Duration.ofDays(1));
            for (var job : List.of(Job.UPKEEP, Job.COPY, Job.COPY, Job.POINT, Job.COPY, Job.HISTORY)) {
                agent.perform(new Schedule.Run(job, 0), _ -> {});
            }
            assertThat(store.states.objectsSince(keptFrom().toEpochMilli()).keySet()).noneMatch(store.deleted::contains);
        }
    }

    private Instant keptFrom() {
        return now.minus(POLICY.history().keep());
    }

    private List<String> contents() {
        return store.objects.keySet().stream().filter(ObjectKeys::isKey).toList();
    }

    @Test
    void versions_and_points_expire_daily_without_a_reading_of_the_catalogue() throws IOException {
        volume.snapshotMade = snapshot -> {
            moments.remember(snapshot);
            volume.write("database");
        };
        days(35, "report", "database");
        assertThat(requests).hasSizeLessThan(35 * 60);
        assertThat(moments.complete()).hasSize(5);
        moments.requireRestorable(moments.complete());
        store.states.requireRestorable(store, keptFrom().toEpochMilli());
        volume.snapshotMade = moments::remember;
        List.of("report", "database").forEach(volume::remove);
        days(10);
        assertThat(contents()).isEmpty();
        assertThat(requests).noneMatch(request -> request.matches("read catalogue/.*|list (packs|files)/"));
    }

    @Test
    void an_object_waits_for_its_snapshot() throws IOException {
        var snapshot = volume.createSnapshot(SnapshotKind.restorePointName("other", List.of()));
        days(1, "report");
        days(8);
        assertThat(contents()).hasSize(2);
        volume.deleteTemporarySnapshots(other -> other.getNr() == snapshot.getNr());
        days(7);
        assertThat(contents()).hasSize(1);
    }

    @Test
    void another_volume_stops_the_deleting() throws IOException {
        new BucketUsers(store, "2").registerAsGuestOf(volume.id());
        days(8);
        assertThat(contents()).hasSize(3);
    }

    @Test
    void a_jump_of_the_clock_deletes_nothing() throws IOException {
        days(1);
        now = now.plus(Duration.ofDays(100));
        days(1);
        assertThat(contents()).hasSize(3);
    }

    @Test
    void a_full_pass_deletes_what_the_store_has_refused() throws IOException {
        store.mayDelete = false;
        days(8);
        store.mayDelete = true;
        days(22);
        assertThat(contents()).hasSize(1);
    }
}
