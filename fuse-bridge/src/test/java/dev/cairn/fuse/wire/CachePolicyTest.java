package dev.cairn.fuse.wire;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

final class CachePolicyTest {
    @Test
    void on_a_shared_volume_attributes_end_with_the_lease() {
        long end = System.nanoTime() + Duration.ofHours(1).toNanos();
        var shared = CachePolicy.shared(() -> end);
        assertThat(shared.attributeNanos()).isPositive().isLessThanOrEqualTo(Duration.ofHours(1).toNanos());
        assertThat(shared.changedAttributeNanos()).isZero();
        assertThat(CachePolicy.shared(() -> System.nanoTime() - 1).attributeNanos()).isZero();
    }

    @Test
    void an_older_kernel_keeps_no_name_of_changes_that_an_exclusive_mount_may_have_lost() {
        var lapsed = CachePolicy.exclusive(() -> System.nanoTime() - 1);
        assertThat(lapsed.with(new InitNegotiation(43, 0, 0)).nameNanos()).isZero();
        assertThat(lapsed.with(new InitNegotiation(44, 0, 0)).nameNanos()).isPositive();
    }
}
