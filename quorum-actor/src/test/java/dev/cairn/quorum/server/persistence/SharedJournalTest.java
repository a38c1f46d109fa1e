package dev.cairn.quorum.server.persistence;

import static dev.cairn.quorum.server.persistence.JournalledHistory.FSID;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Formats;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/// Commits that a shared device answers before the slots have them, and servers that overlap. The lease always seems to hold, as it does
/// for a machine whose clock has stood still.
class SharedJournalTest {
    /// Two copies, a flush, and the look at the writer's note.
    private static final int CALLS_OF_A_COMMIT = 4;

    private JournalledHistory history = new JournalledHistory(1, 512, 3, true, Formats.V4);

    private void commit() {
        history.commitInline(100);
        history.endBatch(false);
    }

    /// A server on another node, which has begun its term.
    private final class Server {
        final ServerState state;
        private final SharedJournal journal;
        /// Runs before each call at the metadata device.
        private Runnable pause = () -> {};

        Server(ServerState fromSlots) {
            var metadata = new DeviceLayer(history.metadata) {
                @Override
                protected void carryOut(DeviceOperation operation) throws DeviceException {
                    pause.run();
                    operation.applyTo(device);
                }
            };
            var node = new JournalDevices(role -> role == Role.METADATA ? metadata : history.data, () -> 3);
            journal = new SharedJournal(node, FSID, new TestLease());
            state = journal.recover(ServerState.restore(fromSlots.snapshot()), Formats.V4, true);
            var started = next(ServerEvent.newBuilder().setTermStarted(ServerEvent.TermStarted.newBuilder().setTerm(state.term() + 1)));
            var append = journal.append(state, List.of(started), false);
            assertThat(JournalledHistory.persist(append)).as("a term begins at the slots").isEqualTo(append.events());
        }

        private ServerEvent next(ServerEvent.Builder event) {
            var numbered = event.setNr(state.eventNr() + 1).build();
            state.apply(numbered);
            return numbered;
        }

        /// Returns whether the commits were answered without the slots, which would refuse a deposed server.
        boolean commit(int commits) {
            var events = new ArrayList<ServerEvent>();
            for (int i = 0; i < commits; i++) {
                history.commitInline(10);
                events.add(next(history.takeLastEvent().toBuilder()));
            }
            return journal.append(state, events, false).write().get().isEmpty();
        }
    }

    private ServerState ofSlots() {
        var state = new ServerState();
        history.replicated.forEach(state::apply);
        return state;
    }

    @Test
    void the_slots_get_every_event_in_order_by_the_next_tick() throws DeviceException {
        commit();
        assertThat(ofSlots().eventNr()).isLessThan(history.state.eventNr());
        for (int step = 1; step <= 40; step++) {
            if (step % 7 == 0) {
                history.commitRun();
                history.mergeAll();
            }
            history.commitInline(history.random.nextInt(100_000));
            history.endBatch(step % 10 == 0);
        }
        assertThat(history.replicated).extracting(ServerEvent::getNr)
                .isEqualTo(LongStream.rangeClosed(1, history.state.eventNr()).boxed().toList());
    }

    @Test
    void a_successor_has_what_only_the_device_had() {
        commit();
        assertThat(ofSlots().manifest()).isNotEqualTo(history.state.manifest());
        assertThat(new Server(ofSlots()).state.manifest()).isEqualTo(history.state.manifest());
    }

    @Test
    void a_commit_that_a_successor_overtakes_is_not_answered_and_never_hides_the_successors_own() throws DeviceException {
        for (int calls = 0; calls < CALLS_OF_A_COMMIT; calls++) {
            history = new JournalledHistory(1, 512, 3, true, Formats.V4);
            var deposed = new Server(ofSlots());
            var atSlots = ServerState.restore(deposed.state.snapshot());
            assertThat(deposed.commit(1)).isTrue();
            var answered = deposed.state.manifest().getRunsList();
            var successors = new ArrayList<Server>();
            int[] left = {calls};
            deposed.pause = () -> {
                if (left[0]-- == 0) {
                    successors.add(new Server(atSlots));
                }
            };
            assertThat(deposed.commit(5)).as("overtaken after %d calls", calls).isFalse();

            var successor = successors.getFirst();
            assertThat(successor.state.manifest().getRunsList()).containsAll(answered);
            assertThat(successor.commit(1)).isTrue();
            long written = history.metadata.recording().now();
            assertThat(deposed.commit(1)).isFalse();
            assertThat(history.metadata.recording().now()).as("the deposed server writes no more").isEqualTo(written);
            assertThat(RecordedState.read(history.metadata, history.data, FSID).snapshot()).isEqualTo(successor.state.snapshot());
        }
    }

    @Test
    void commits_go_through_the_slots_when_the_writers_note_is_damaged() throws DeviceException {
        history.metadata.corrupt(136 * 1024 + 16, 1);
        commit();
        commit();
        assertThat(ofSlots().snapshot()).isEqualTo(history.state.snapshot());
        assertThat(RecordedState.read(history.metadata, history.data, FSID).snapshot()).isEqualTo(history.state.snapshot());
    }

    @Test
    void an_idle_tick_brings_the_slots_up_to_date_once() {
        commit();
        history.endBatch(true);
        assertThat(ofSlots().snapshot()).isEqualTo(history.state.snapshot());
        int stored = history.replicated.size();
        history.endBatch(true);
        assertThat(history.replicated).hasSize(stored);
    }
}
