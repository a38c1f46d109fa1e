package dev.cairn.quorum.journal;

import static dev.cairn.quorum.journal.Journals.ID;
import static dev.cairn.quorum.journal.Journals.append;
import static dev.cairn.quorum.journal.Journals.snapshot;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.JournalClaim;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalReply.Outcome;
import dev.cairn.proto.JournalSaveSnapshot;
import org.junit.jupiter.api.Test;

class JournalStateTest {
    private final JournalState state = new JournalState();

    private static JournalEntry claim(long ended, long id) {
        return JournalEntry.newBuilder().setPersistenceId(ID)
                .setClaim(JournalClaim.newBuilder().setEndedEpoch(ended).setClaimId(id)).build();
    }

    private static JournalEntry carryOver(JournalState from, long id, int part, int parts) {
        var bytes = from.image().toByteString();
        return JournalEntry.newBuilder().setCarryOver(JournalSaveSnapshot.newBuilder().setTimestamp(id).setPart(part).setParts(parts)
                .setBytes(bytes.substring(bytes.size() * part / parts, bytes.size() * (part + 1) / parts))).build();
    }

    private Outcome apply(JournalEntry entry) {
        return state.apply(entry).getOutcome();
    }

    @Test
    void a_claim_that_comes_twice_or_late_ends_nobody() {
        assertThat(apply(claim(0, 77))).isEqualTo(Outcome.DONE);
        assertThat(apply(claim(0, 77))).as("its answer was lost").isEqualTo(Outcome.DONE);
        assertThat(state.epoch(ID)).isEqualTo(1);
        assertThat(apply(claim(0, 88))).as("another claim of the same epoch").isEqualTo(Outcome.STALE_EPOCH);
        assertThat(apply(claim(1, 88))).isEqualTo(Outcome.DONE);
        assertThat(apply(claim(0, 77))).as("late").isEqualTo(Outcome.STALE_EPOCH);
        assertThat(apply(append(2, 1, 1, 10))).isEqualTo(Outcome.DONE);
    }

    @Test
    void parts_of_a_snapshot_that_come_twice_change_nothing() {
        apply(claim(0, 1));
        apply(append(1, 1, 5, 10));
        for (int part : new int[] {0, 0, 1, 0, 1}) assertThat(apply(snapshot(4, part, 3, 100))).isEqualTo(Outcome.DONE);
        assertThat(state.events(ID, 1, 9)).hasSize(5);
        assertThat(apply(snapshot(4, 2, 3, 100))).isEqualTo(Outcome.DONE);
        var whole = state.image();
        assertThat(apply(snapshot(4, 2, 3, 100))).isEqualTo(Outcome.DONE);
        assertThat(apply(snapshot(3, 0, 1, 100))).as("older than the one that is there").isEqualTo(Outcome.DONE);
        assertThat(state.image()).isEqualTo(whole);
        assertThat(state.events(ID, 1, 9)).hasSize(1);
    }

    @Test
    void another_journal_is_taken_over_as_a_whole_and_once() {
        var alone = new JournalState();
        alone.apply(claim(0, 5));
        alone.apply(append(1, 1, 3, 1000));
        // A server of another slot has looked before, and found nothing.
        for (int i = 0; i < 4; i++) apply(claim(i, i + 9));
        assertThat(apply(carryOver(alone, 42, 0, 2))).isEqualTo(Outcome.DONE);
        assertThat(state.highestSequenceNr(ID)).isZero();
        assertThat(apply(carryOver(alone, 42, 1, 2))).isEqualTo(Outcome.DONE);
        assertThat(state.events(ID, 1, 9)).isEqualTo(alone.events(ID, 1, 9));
        assertThat(apply(append(4, 1, 1, 10))).as("by the one that found nothing").isEqualTo(Outcome.STALE_EPOCH);
        apply(claim(5, 1));
        assertThat(apply(append(6, 4, 1, 10))).isEqualTo(Outcome.DONE);
        assertThat(apply(carryOver(alone, 42, 0, 2))).as("after a crash").isEqualTo(Outcome.DONE);
        assertThat(apply(carryOver(alone, 43, 0, 2))).as("another one").isEqualTo(Outcome.CONFLICT);
        assertThat(state.highestSequenceNr(ID)).isEqualTo(4);
    }

    @Test
    void a_journal_that_has_events_is_not_replaced() {
        apply(claim(0, 1));
        apply(append(1, 1, 1, 10));
        assertThat(apply(carryOver(new JournalState(), 42, 0, 1))).isEqualTo(Outcome.CONFLICT);
    }

    @Test
    void its_image_is_all_of_it() {
        apply(claim(0, 1));
        apply(append(1, 1, 5, 10));
        apply(snapshot(2, 0, 1, 10));
        apply(snapshot(3, 0, 2, 10));
        var copy = new JournalState();
        copy.replaceBy(state.image());
        for (var entry : new JournalEntry[] {snapshot(3, 1, 2, 10), claim(0, 1), append(1, 6, 1, 10)})
            assertThat(copy.apply(entry)).isEqualTo(state.apply(entry));
        assertThat(copy.image()).isEqualTo(state.image());
    }

    @Test
    void a_recovery_notices_that_a_late_snapshot_has_replaced_its_events() {
        var journal = new JournalState();
        journal.apply(Journals.append(0, 1, 3, 10));
        assertThat(journal.replay(Journals.ID, 1, 3)).hasSize(3);
        journal.apply(Journals.snapshot(2, 0, 1, 10));
        assertThatThrownBy(() -> journal.replay(Journals.ID, 1, 3)).isInstanceOf(JournalException.Superseded.class);
        assertThat(journal.replay(Journals.ID, 3, 3)).hasSize(1);
    }
}
