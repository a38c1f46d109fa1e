package dev.cairn.quorum.server.persistence;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Formats;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.state.ServerState;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The journal of slots that share the two devices. Their files get every batch, and commits with the next tick. Before format 4 the
/// devices get nothing, because each slot has its own mark.
///
/// **Commits** do not wait for the slots. A term writes the record and then reads the note of the journal's writer; its successor
/// writes that note and then reads the journal. So either the successor finds the record, or the term finds the successor and leaves
/// the decision to the slots, which refuse it. No clock takes part.
final class SharedJournal extends PairJournal {
    private static final Logger LOG = LoggerFactory.getLogger(SharedJournal.class);
    /// Bounds of what the slots lack, which has to fit into one of their entries together with the next batch.
    private static final int UNREPLICATED_EVENTS_MAX = 1024;
    private static final long UNREPLICATED_BYTES_MAX = 256 << 10;

    private final AnswerLease lease;
    private final long writer = new SecureRandom().nextLong();
    /// The events that only the device has.
    private final List<ServerEvent> unreplicated = new ArrayList<>();
    private long unreplicatedBytes;
    /// Whether the device has named this term as its writer at every look.
    private boolean isWriter;

    SharedJournal(JournalDevices node, long fsid, AnswerLease lease) {
        super(node, node.beginTerm(lease), fsid, true);
        this.lease = lease;
    }

    /// {@inheritDoc} It skips event numbers: a deposed term may still write one record, which must never count as newer than this term's.
    @Override
    public ServerState recover(ServerState recovered, int labelledFormat, boolean born) {
        var state = super.recover(recovered, Math.max(labelledFormat, recovered.format()), born);
        return state.initialized() && state.format() >= Formats.V4
                ? ServerState.restore(state.snapshot().toBuilder().setEventNr(state.eventNr() + UNREPLICATED_EVENTS_MAX).build()) : state;
    }

    @Override
    LogScan read() throws DeviceException {
        JournalNotes.writeWriter(devices.metadata(), fsid, writer);
        isWriter = true;
        return super.read();
    }

    @Override
    public Append append(ServerState state, List<ServerEvent> events, boolean tick) {
        var batch = withRoom(state, events, tick);
        // The plugin runs only for an event, and the slots have to catch up on an idle volume too.
        var persisted = tick && batch.isEmpty() && !unreplicated.isEmpty() ? List.of(NO_OP) : batch;
        unreplicated.addAll(persisted);
        unreplicatedBytes += DeviceJournal.bytesOf(batch);
        if (!tick && !batch.isEmpty() && deviceAnswers(batch)) {
            return new Append(batch, false, () -> commitOnDevice(state, batch), () -> mark(state, batch, false));
        }
        return new Append(persisted, true, this::takeUnreplicated, () -> {
            // The slots go on without a journal on the device while it has no room for one, and each batch looks again.
            if (!state.journalBlocks().isEmpty()) {
                sync(state, batch, tick);
            }
            if (journal != null) {
                mark(state, batch, tick);
            }
        });
    }

    private List<ServerEvent> commitOnDevice(ServerState state, List<ServerEvent> batch) {
        sync(state, batch, false);
        isWriter = JournalNotes.isWriter(devices.metadata(), fsid, writer);
        if (isWriter) {
            return List.of();
        }
        LOG.warn("the metadata device does not name this server as the journal's writer; commits wait for the slots in this term");
        return takeUnreplicated();
    }

    private List<ServerEvent> takeUnreplicated() {
        var events = List.copyOf(unreplicated);
        unreplicated.clear();
        unreplicatedBytes = 0;
        return events;
    }

    /// A new generation is left to the slots' order, because a successor begins its own in the same blocks.
    private boolean deviceAnswers(List<ServerEvent> batch) {
        return isWriter && journal != null && journal.canAppend(batch) && lease.held()
                && batch.stream().allMatch(event -> event.hasLogRecorded() || event.hasAnswered() || event.hasSpaceGranted())
                && unreplicated.size() <= UNREPLICATED_EVENTS_MAX && unreplicatedBytes <= UNREPLICATED_BYTES_MAX;
    }
}
