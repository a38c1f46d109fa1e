package dev.cairn.transaction.client;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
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

    @ParameterizedTest
    @CsvSource({"1, 1", "1, 4", "4, 1", "4, 2"})
    void a_stripe_does_not_continue_the_one_that_ended_at_its_place_a_round_ago(int k, int streams) {
        var waits = new StripeWaits();
        var ends = new long[9];
        for (int stripe = 0; stripe < 10 * ends.length; stripe += streams) {
            // The first stripes are short, as those at the ends of files are.
            for (int mib = 0; mib < (stripe < ends.length ? 2 : 4 * k); mib++) {
                for (int stream = 0; stream < streams; stream++) {
                    int chunk = (stripe + stream) % ends.length;

                    assertThat(waits.begin(((long) chunk << 40) + ends[chunk], MIB, k)).as("stripe %d", stripe).isEqualTo(mib == 0);

                    ends[chunk] += MIB;
                }
            }
        }
    }
}
