package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;

import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class ObjectLocksTest {
    private static final Tier TIER = new Tier("cold", 255);

    private Instant now = Instant.ofEpochSecond(1_800_000_000);

    @Test
    void a_copy_gets_its_own_lock_when_the_stricter_default_of_the_bucket_has_ended() throws IOException {
        var turns = new Turns();
        var volume = new ModelVolume(turns, () -> now, null);
        volume.states.put(TIER, new ModelState(volume, turns));
        var model = new ModelStore(() -> now);
        var defaultEnd = now.plus(Duration.ofDays(1));
        var store = (ObjectStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {ObjectStore.class},
                (_, method, args) -> method.getName().equals("retain") && now.isBefore(defaultEnd) ? defaultEnd
                        : method.invoke(model, args));
        var file = new ModelVolume.File(2);
        file.blocks.put(0, new ModelVolume.Block(7, 1, 0));
        file.sizeBlocks = 1;
        file.retainedUntil = now.plus(Duration.ofDays(900)).getEpochSecond();
        volume.files.put(file.ino, file);
        volume.changed(file, true);
        var policy = Policy.parse("bucket.url = \"s3://model\", copy.after = 0");
        var jobs = new Jobs(TierContext.of(volume, TIER, store, () -> now, new SplittableRandom(1)), () -> policy, false, _ -> {});

        for (long lockedUntil : new long[] {defaultEnd.getEpochSecond(), file.retainedUntil}) {
            for (var job : List.of(Schedule.Job.UPKEEP, Schedule.Job.COPY)) {
                turns.start(this, () -> assertThatNoException().isThrownBy(() -> jobs.perform(new Schedule.Run(job, 0), _ -> {})));
                while (!turns.runnable().isEmpty()) {
                    turns.run(turns.runnable().getFirst());
                }
            }
            assertThat(TIER.lockedUntil(file.seen())).isEqualTo(lockedUntil);
            now = defaultEnd.plusSeconds(1);
        }
        assertThat(model.isLocked(TIER.copy(file.seen()).object())).isTrue();
        assertThat(file.notes).doesNotContainKey(TIER.relock());
    }
}
