package dev.cairn.fuse.cache;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.transaction.SnapshotNodes;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.stream.LongStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Test;

final class KnownInodesTest {
    private final KnownInodes known = new KnownInodes(() -> 0);

    @Test
    void an_unlinked_inode_is_deleted_with_its_last_forget() {
        known.given(7, 0, false);
        known.given(7, 0, false);
        known.given(7, 0, false);
        assertThat(known.unlinked(7)).isFalse();
        assertThat(known.forget(7, 2)).isFalse();
        assertThat(known.forget(7, 1)).isTrue();
        assertThat(known.size()).isZero();
    }

    @Test
    void an_unlinked_inode_that_nobody_knows_is_deleted_at_once() {
        assertThat(known.unlinked(7)).isTrue();
    }

    @Test
    void an_inode_with_a_stale_name_is_abandoned_once_when_no_call_can_be_using_it() {
        var nowNanos = new long[1];
        var users = new InodeUsers(true, () -> nowNanos[0]);
        long[] inos = {7, 8, 9, 10, 2000};
        for (long ino : inos) known.given(ino, 0, false);
        known.takeCached(0, 1023);
        for (long ino : inos) if (ino != 10) known.unlinked(ino);
        users.touch(8);
        users.add(9, 1);
        assertThat(new InodeUsers(false, () -> 0).ifUnused(7, known::abandon)).as("where the kernel judges").isFalse();
        for (long unused : new long[] {7, 8, 9}) {
            nowNanos[0] += InodeUsers.PERIOD.toNanos();
            if (unused == 9) users.add(9, -1);
            assertThat(LongStream.of(inos).filter(ino -> users.ifUnused(ino, known::abandon))).containsExactly(unused);
            assertThat(known.forget(unused, 1)).as("deleted a second time").isFalse();
        }
    }

    @Test
    void a_linked_one_is_forgotten_and_stays() {
        known.given(7, 0, false);
        assertThat(known.unlinked(7)).isFalse();
        known.linked(7);
        assertThat(known.forget(7, 1)).isFalse();
    }

    @Test
    void what_is_left_at_the_end_is_told_once() {
        for (long ino = 1; ino < 3000; ino++) {
            known.given(ino, 0, false);
            if (ino % 3 == 0) known.unlinked(ino);
        }
        assertThat(known.drainUnlinked()).hasSize(999).contains(3, 2997);
        assertThat(known.drainUnlinked()).isEmpty();
        assertThat(known.size()).isZero();
    }

    @Test
    void a_listing_brings_the_attributes_that_the_kernel_may_have_lost() {
        var period = new int[1];
        var aging = new KnownInodes(() -> period[0]);
        for (long ino : new long[] {7, 8, 2000, 3000}) aging.given(ino, 0, false);
        aging.addReaders(7, 1);
        aging.pagesGiven(8);
        aging.takeCached(2000, 2000);
        assertThat(LongStream.of(7, 8, 9, 2000).filter(aging::isLikelyCached)).containsExactly(7L);

        aging.namesGiven(3000);
        aging.takeCached(3000, 3000);
        assertThat(aging.isLikelyCached(7)).as("after the lock of another directory has gone").isTrue();
        aging.given(7, 0, false);
        assertThat(aging.isLikelyCached(7) && aging.hasReaders(7) && !aging.hasReaders(8)).isTrue();
        period[0]++;
        assertThat(aging.isLikelyCached(7)).as("when the name has expired").isFalse();
    }

    @Test
    void what_is_cached_within_a_range_is_taken_once() {
        for (long ino = 1000; ino < 3000; ino++) known.given(ino, 0, false);
        known.pagesGiven(1024);
        known.namesGiven(1025);
        known.pagesGiven(7);        // unknown to the kernel
        var cached = known.takeCached(1024, 2047);
        assertThat(cached.pages.toLongArray()).containsExactly(1024);
        assertThat(cached.attributes.toLongArray()).hasSize(1023).contains(1025, 2047).doesNotContain(1024);
        known.attributesGiven(1030, 0);
        var again = known.takeCached(1024, 2047);
        assertThat(again.attributes.toLongArray()).containsExactly(1030);
        assertThat(again.pages.isEmpty()).isTrue();
        assertThat(known.forget(1030, 1)).as("what is cached is no lookup").isFalse();
        assertThat(known.known(1030)).isFalse();
        assertThat(known.takeCached(0, 1023).isEmpty()).isFalse();
    }

    @Test
    void an_orphan_is_private_only_if_it_was_created_here_and_its_lock_has_never_left() {
        long[] inos = {1024, 2048, 3072, 4096};
        for (long ino : inos) known.given(ino, 0, ino != 4096);
        assertThat(known.isPrivateOrphan(1024)).as("it still has a name").isFalse();
        known.shared(2048, 3071);
        known.takeCached(3072, 4095);
        for (long ino : inos) known.unlinked(ino);
        assertThat(LongStream.of(inos).filter(known::isPrivateOrphan)).containsExactly(1024L);
        known.allShared(_ -> {});
        assertThat(known.isPrivateOrphan(1024)).isFalse();
    }

    @Test
    void the_kernel_knows_the_root_without_having_been_told() {
        known.namesGiven(1);
        assertThat(known.takeCached(0, 1023).attributes.toLongArray()).containsExactly(1, SnapshotNodes.DIRECTORY_NODE);
    }

    /// Steps: 0 to 2 give, 3 forget one, 4 forget all, 5 unlink; on four inodes of two stripes.
    @Property
    void each_unlinked_inode_is_deleted_exactly_when_unknown(
            @ForAll @Size(max = 200) List<@IntRange(min = 0, max = 23) Integer> history) {
        var known = new KnownInodes(() -> 0);
        var counts = new HashMap<Long, Long>();
        var unlinked = new HashSet<Long>();
        for (int step : history) {
            long ino = 1 + step % 4 * 8L;
            long count = counts.getOrDefault(ino, 0L);
            switch (step / 4) {
                case 3, 4 -> {
                    long times = step / 4 == 3 ? Math.min(1, count) : count;
                    if (count == 0) continue;
                    counts.put(ino, count - times);
                    assertThat(known.forget(ino, times)).isEqualTo(count == times && unlinked.contains(ino));
                    if (count == times) unlinked.remove(ino);
                }
                case 5 -> {
                    assertThat(known.unlinked(ino)).isEqualTo(count == 0);
                    if (count > 0) unlinked.add(ino);
                }
                default -> {
                    counts.put(ino, count + 1);
                    known.given(ino, 0, false);
                }
            }
            assertThat(known.known(ino)).isEqualTo(counts.getOrDefault(ino, 0L) > 0);
        }
    }
}
