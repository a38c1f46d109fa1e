package dev.cairn.fuse.wire;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

final class CachePolicyTest {
    private static InitNegotiation kernel(int minor) {
        return new InitNegotiation(minor, 0, 0);
    }

    @Test
    void on_a_shared_volume_everything_ends_with_the_lease() {
        long end = System.nanoTime() + Duration.ofHours(1).toNanos();
        var shared = CachePolicy.shared(() -> end);
        assertThat(shared.attributeNanos()).isPositive().isLessThanOrEqualTo(Duration.ofHours(1).toNanos());
        assertThat(shared.changedAttributeNanos()).isZero();
        assertThat(CachePolicy.shared(() -> System.nanoTime() - 1).nameNanos()).isZero();
    }

    @Test
    void an_older_kernel_keeps_no_name_of_changes_that_an_exclusive_mount_may_have_lost() {
        var lapsed = CachePolicy.exclusive(() -> System.nanoTime() - 1);
        assertThat(lapsed.with(kernel(43)).nameNanos()).isZero();
        assertThat(lapsed.with(kernel(44)).nameNanos()).isPositive();
    }

    @Test
    void names_that_the_kernel_cannot_be_told_to_forget_are_not_remembered() {
        var shared = CachePolicy.shared(() -> System.nanoTime() + Duration.ofHours(1).toNanos());
        assertThat(shared.with(kernel(43)).nameNanos()).isZero();
        assertThat(shared.with(kernel(43)).attributeNanos()).isPositive();
        assertThat(shared.with(kernel(44)).nameNanos()).isPositive();
        assertThat(CachePolicy.exclusive().with(kernel(43)).nameNanos()).isPositive();
    }
}
