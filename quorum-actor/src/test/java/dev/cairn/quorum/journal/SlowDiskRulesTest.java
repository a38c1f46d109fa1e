package dev.cairn.quorum.journal;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Test;

class SlowDiskRulesTest {
    private static final long SECOND = 1_000_000_000;
    private static final RaftPeerId SELF = RaftPeerId.valueOf("self");
    private static final RaftPeerId LEADER = RaftPeerId.valueOf("leader");
    private static final RaftPeerId THIRD = RaftPeerId.valueOf("third");

    private static SlotCore.Holding log(long term, long index, boolean lost) {
        return new SlotCore.Holding(term, new LogPosition(2, index), lost);
    }

    @Test
    void a_poll_needs_a_majority_with_the_leader_in_which_nobody_knows_more_or_has_forgotten() {
        var mine = log(2, 10, false);
        var own = new ClaimPoll.OwnLog(mine, LEADER, Set.of(SELF, LEADER, THIRD));
        assertThat(own.isConfirmedBy(Map.of(SELF, mine, LEADER, log(2, 9, false)))).isTrue();
        assertThat(own.isConfirmedBy(Map.of(SELF, mine, THIRD, mine))).isFalse();
        assertThat(own.isConfirmedBy(Map.of(LEADER, mine, RaftPeerId.valueOf("removed"), mine))).isFalse();
        assertThat(List.of(log(2, 11, false), log(3, 10, false), log(2, 10, true), new SlotCore.Holding(2, LogPosition.NONE, false)))
                .noneMatch(answer -> own.isConfirmedBy(Map.of(SELF, mine, LEADER, answer)));
    }

    @Test
    void a_fast_slot_becomes_patient_at_its_third_election_in_a_row_until_a_leader_has_settled() {
        var patience = new ElectionPatience();
        patience.flushed(Duration.ofMillis(50), 0);
        for (long term = 7; term < 10; term++) {
            patience.observe(term, false, 0);
        }
        assertThat(patience.get()).isZero();
        patience.observe(10, false, 0);
        assertThat(patience.awaitsVotes(6 * SECOND)).isTrue();
        patience.observe(10, true, 60 * SECOND);
        assertThat(patience.get()).isZero();
    }

    @Test
    void a_slow_slot_waits_for_votes_but_not_for_a_dead_leader() {
        var patience = new ElectionPatience();
        patience.flushed(Duration.ofSeconds(3), 0);
        patience.observe(1, true, 0);
        assertThat(patience.awaitsVotes(0)).isFalse();
        patience.observe(2, false, 0);
        assertThat(patience.awaitsVotes(9 * SECOND)).isTrue();
    }

    @Test
    void a_disk_is_named_from_its_second_slow_flush_until_it_is_fast_or_idle() {
        var flushes = new SlowFlushes();
        flushes.note("/j", Duration.ofSeconds(3), 0);
        assertThat(flushes.trouble(0)).isEmpty();
        flushes.note("/j", Duration.ofSeconds(3), 0);
        assertThat(flushes.trouble(0)).contains("the disk of /j takes about 3 s for a flush of the journal");
        assertThat(flushes.trouble(61 * SECOND)).isEmpty();
        for (int i = 0; i < 3; i++) {
            flushes.note("/j", Duration.ZERO, 0);
        }
        assertThat(flushes.trouble(0)).isEmpty();
    }
}
