package dev.cairn.transaction.client;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StripeWaitsTest {
    private static final long MIB = 1 << 20;
    private static final long MILLISECOND = 1_000_000;

    @ParameterizedTest
    @ValueSource(ints = {1, 4, 8})
    void a_growing_queue_at_a_disk_that_all_stripes_share_is_not_taken_for_their_own_time(int k) {
        var waits = new StripeWaits();
        long waitedNanos = 20 * MILLISECOND;
        for (int mib = 0; mib < 100 * 4 * k; mib++) {
            waitedNanos += mib < 50 * 4 * k ? 0 : 20 * MILLISECOND / k;

            waits.ended(waits.begin(mib * MIB, MIB, k), k, waitedNanos);

            assertThat(waits.stripeNanos()).as("after %d MiB", mib).isZero();
        }
    }
}
