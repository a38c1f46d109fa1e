package dev.cairn.tier.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.function.LongConsumer;
import org.junit.jupiter.api.Test;

class RoomOutlookTest {
    private static final long SECOND = 1_000_000_000;

    private final RoomOutlook outlook = new RoomOutlook();

    private long secondsUntilEnospc(LongConsumer eachSecond) {
        long second = 0;
        while (second < 10_000 && outlook.full(0, 0, second * SECOND)) eachSecond.accept(second++);
        return second;
    }

    @Test
    void writers_wait_for_a_long_upload_until_it_stalls() {
        assertThat(secondsUntilEnospc(second -> outlook.progress(1, Math.min(second, 3600) * SECOND))).isEqualTo(3720);
    }

    @Test
    void uploads_in_vain_keep_nobody_waiting_but_a_copy_gives_new_hope() {
        assertThat(secondsUntilEnospc(second -> {
            outlook.ended(second - 1);
            outlook.progress(second, second * SECOND);
        })).isEqualTo(11);
        assertThat(outlook.full(0, 1, 12 * SECOND)).isTrue();
    }
}
