package dev.cairn.tier.stage;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsWait;
import dev.cairn.tier.TierCopy;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class StageCoreTest {
    private static final long SECOND = Duration.ofSeconds(1).toNanos();

    private final StageCore core = new StageCore(2, 1);

    private List<StageCore.Effect> after(StageCore.Event event, long seconds) {
        core.on(event, seconds * SECOND);
        return core.due(seconds * SECOND);
    }

    private static ContentsWait waitFor(long ino) {
        return ContentsWait.newBuilder().setNr(ino).setDataVersion(1).setRange(BlockRange.newBuilder().setIno(ino).setCount(1)).build();
    }

    private List<StageCore.Fetch> fetches(StageCore.Event event) {
        return after(event, 0).stream().filter(StageCore.Fetch.class::isInstance).map(StageCore.Fetch.class::cast).toList();
    }

    @Test
    void a_reader_who_waits_for_a_pack_gets_another_attempt_when_that_has_ended() {
        List<StageCore.Fetch> rest = List.of();
        for (long ino = 1; ino <= 2; ino++) {
            var part = fetches(new StageCore.Taken(List.of(waitFor(ino)))).getFirst().part();
            rest = fetches(new StageCore.Fetched(part, StageCore.Outcome.STAGED, new TierCopy(1, 1, "packs/1.1", ino, "")));
        }
        var third = fetches(new StageCore.Taken(List.of(waitFor(3)))).getFirst();
        var waits = new StageCore.Fetched(third.part(), StageCore.Outcome.WITH_PACK, null);
        assertThat(fetches(waits)).isEmpty();
        assertThat(fetches(new StageCore.Fetched(rest.getFirst().part(), StageCore.Outcome.DONE, null))).containsExactly(third);
        assertThat(fetches(waits)).as("when the pack has ended first").containsExactly(third);
    }

    @Test
    void an_agent_without_the_key_or_the_mount_leaves_the_readers_to_others_until_it_has_it() {
        core.due(0);
        var fetch = (StageCore.Fetch) after(new StageCore.Taken(List.of(waitFor(7))), 0).getFirst();
        assertThat(after(new StageCore.Fetched(fetch.part(), StageCore.Outcome.SHUT_OUT, null), 0))
                .containsExactly(new StageCore.GiveBack(Set.of(7L), true));
        assertThat(after(new StageCore.Taken(List.of()), 2)).containsExactly(new StageCore.Probe());
        assertThat(after(new StageCore.Probed(false), 2)).isEmpty();
        assertThat(core.due(4 * SECOND)).containsExactly(new StageCore.Probe());
        assertThat(after(new StageCore.Probed(true), 4)).singleElement().isInstanceOf(StageCore.Take.class);
    }
}
