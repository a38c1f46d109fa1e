package dev.cairn.quorum.server;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Formats;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.state.ServerState;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Decides what one term of the server writes to the two devices of mkfs, and when.
///
/// | volume | the slots' files | the metadata device |
/// | --- | --- | --- |
/// | format 4, not shared | nothing | every batch, before it is answered |
/// | format 4, shared | every batch; commits with the next tick | every batch, before it is answered |
/// | older, not shared | every batch | the mark |
/// | older, shared | every batch | nothing; each slot has its own mark |
///
/// **Commits on a shared device** do not wait for the slots. A term writes the record and then reads the note of the journal's writer;
/// its successor writes that note and then reads the journal. So either the successor finds the record, or the term finds the successor
/// and leaves the decision to the slots, which refuse it. No clock takes part.
final class PairJournal implements TermJournal {
    private static final Logger LOG = LoggerFactory.getLogger(PairJournal.class);
    private static final long IDLE_TICKS = Duration.ofSeconds(2).dividedBy(ServerSettings.DEFAULT.tick());
    /// Blocks rot unseen while nobody reads them, so even an idle volume writes its journal anew.
    private static final long RENEW_TICKS = Duration.ofDays(1).dividedBy(ServerSettings.DEFAULT.tick());
    /// Bounds of what the slots lack, which has to fit into one of their entries together with the next batch.
    private static final int UNREPLICATED_EVENTS_MAX = 1024;
    private static final long UNREPLICATED_BYTES_MAX = 256 << 10;

    private interface Step<T> {
        T run() throws DeviceException;
    }

    private final JournalDevices node;
    private final JournalDevices.OfTerm devices;
    private final long fsid;
    private final boolean shared;
    private final AnswerLease lease;
    private final long writer = new SecureRandom().nextLong();
    /// The events that only the device has.
    private final List<ServerEvent> unreplicated = new ArrayList<>();
    private long unreplicatedBytes;
    /// Whether the device has named this term as its writer at every look.
    private boolean isWriter;
    /// Whether the device has the latest batch already.
    private boolean written;
    /// Null until it is needed, and once [#journal] has taken it.
    private LogScan scan;
    /// Null before format 4.
    private DeviceJournal journal;
    private boolean onDevicesOnly;
    private long ticks;
    private long idleTicks;
    private long markedEventNr;
    private boolean markFails;

    PairJournal(JournalDevices node, long fsid, AnswerLease lease) {
        this.node = node;
        this.fsid = fsid;
        this.lease = lease;
        devices = node.beginTerm(lease);
        shared = lease != AnswerLease.ALWAYS;
    }

    /// The state to begin with: the one from the slots' files, or a newer one from the device. On a shared device it skips event numbers:
    /// a deposed term may still write one record, which must never count as newer than this term's.
    ///
    /// @throws JournalException.Incomplete if the volume has come further than both
    @Override
    public ServerState newest(ServerState recovered, int labelledFormat, boolean born) {
        int format = Math.max(labelledFormat, shared ? recovered.format() : 0);
        onDevicesOnly = !shared && format >= Formats.V4 && born;
        var choice = new JournalChoice(fsid, devices.metadata().name(), format, shared, born);
        var state = attempt(() -> choice.complete(recovered, choice.needsDevices() ? scan() : LogScan.nothing()));
        return shared && state.initialized() && state.format() >= Formats.V4
                ? ServerState.restore(state.snapshot().toBuilder().setEventNr(state.eventNr() + UNREPLICATED_EVENTS_MAX).build()) : state;
    }

    private LogScan scan() throws DeviceException {
        if (scan == null) {
            if (shared) {
                JournalNotes.writeWriter(devices.metadata(), fsid, writer);
                isWriter = true;
            }
            scan = LogScan.of(devices.metadata(), devices.data(), fsid);
        }
        return scan;
    }

    @Override
    public boolean outlivesDirectMounts() {
        return onDevicesOnly && !node.hasServed();
    }

    @Override
    public boolean isOnDevicesOnly() {
        return onDevicesOnly;
    }

    @Override
    public void labelsFollowed(ServerState state) {
        node.noteServing();
        onDevicesOnly = !shared && state.format() >= Formats.V4;
        scan = null;
    }

    @Override
    public List<ServerEvent> prepare(ServerState state, List<ServerEvent> events, boolean tick) {
        written = false;
        if (state.format() < Formats.V4 || (events.isEmpty() && !tick)) {
            return events;
        }
        return attempt(() -> {
            if (journal == null) {
                journal = new DeviceJournal(devices.metadata(), devices.data(), scan(), state, shared);
            }
            if (tick && ++ticks % RENEW_TICKS == 0) {
                journal.renew();
            }
            idleTicks = events.isEmpty() ? idleTicks + 1 : 0;
            var batch = idleTicks == IDLE_TICKS ? journal.tidy(state) : journal.reserve(state, events);
            if (!batch.isEmpty()) {
                idleTicks = 0;
            }
            return batch;
        });
    }

    @Override
    public List<ServerEvent> forSlots(ServerState state, List<ServerEvent> batch, boolean tick) {
        if (onDevicesOnly || (batch.isEmpty() && !tick)) {
            return List.of();
        }
        unreplicated.addAll(batch);
        unreplicatedBytes += DeviceJournal.bytesOf(batch);
        if (!tick && deviceAnswers(batch)) {
            sync(state, batch);
            isWriter = JournalNotes.isWriter(devices.metadata(), fsid, writer);
            if (isWriter) {
                return List.of();
            }
            LOG.warn("the metadata device does not name this server as the journal's writer; commits wait for the slots in this term");
        }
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

    @Override
    public void write(ServerState state, List<ServerEvent> batch, boolean tick) {
        if (batch.isEmpty() && !tick) {
            return;
        }
        // The slots go on without a journal on the device while it has no room for one, and each batch looks again.
        if (!written && journal != null && !(shared && state.journalBlocks().isEmpty())) {
            sync(state, batch);
        }
        // Commits do not pay for the mark. It follows them at the next tick, or when their mount says farewell.
        if ((journal != null || !shared) && (tick || batch.stream().noneMatch(ServerEvent::hasLogRecorded))) {
            mark(journal == null ? state.eventNr() : journal.durableEventNr());
        }
    }

    private void sync(ServerState state, List<ServerEvent> batch) {
        written = true;
        journal.add(batch);
        long beganNanos = System.nanoTime();
        attempt(() -> {
            journal.sync(state);
            return null;
        });
        if (!batch.isEmpty()) {
            node.flushes.note(devices.metadata().name(), Duration.ofNanos(System.nanoTime() - beganNanos), System.nanoTime());
        }
    }

    // A mark that lags is safe, so the server goes on without it.
    private void mark(long eventNr) {
        if (eventNr == markedEventNr) {
            return;
        }
        try {
            JournalNotes.writeMark(devices.metadata(), fsid, eventNr);
            markedEventNr = eventNr;
            markFails = false;
        } catch (DeviceException e) {
            if (!markFails) {
                LOG.warn("the server cannot note the journal's progress: {}", e.getMessage());
            }
            markFails = true;
        }
    }

    private <T> T attempt(Step<T> step) {
        try {
            return step.run();
        } catch (DeviceException e) {
            node.noteFailure();
            throw new JournalException("the journal on the metadata device has failed: %s. The server tries again by itself"
                    .formatted(e.getMessage()), e);
        } catch (JournalException.Superseded | JournalException.Incomplete notTheDevicesFault) {
            throw notTheDevicesFault;
        } catch (JournalException e) {
            node.noteFailure();
            throw e;
        }
    }
}
