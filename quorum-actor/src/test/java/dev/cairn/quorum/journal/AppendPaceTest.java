package dev.cairn.quorum.journal;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

class AppendPaceTest {
    private static final long LOOK_NANOS = AppendPace.LOOK_EVERY.toNanos();

    private final AppendPace pace = new AppendPace(0);

    @Test
    void whileTheOthersCommitEntriesTravelTogetherAfterATenthOfASecond() {
        assertThat(pace.begin(0, 0)).isTrue();
        assertThat(LongStream.rangeClosed(1, 5).mapToObj(n -> pace.look(4 * n, 4 * n - 1, n * LOOK_NANOS)))
                .containsExactly(true, true, true, true, false);
    }

    @Test
    void withoutTheOthersFewEntriesWaitAndForOneLookOnly() {
        int delayed = 0;
        for (long index = 1; index <= 1000; index++) {
            if (pace.begin(index, index * LOOK_NANOS)) {
                delayed++;
                assertThat(pace.look(index, index - 1, (index + 1) * LOOK_NANOS)).isFalse();
            }
        }
        assertThat(delayed).isBetween(1, 12);
    }
}
