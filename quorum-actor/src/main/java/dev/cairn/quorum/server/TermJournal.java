package dev.cairn.quorum.server;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Formats;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Decides what one term of the server writes to the devices, and when.
///
/// | volume | the slots' files | the metadata device |
/// | --- | --- | --- |
/// | format 4, not shared | nothing | every batch, before it is answered |
/// | format 4, shared | every batch | afterwards the same batches; see [#mayWait] |
/// | older, not shared | every batch | the mark |
/// | older, shared | every batch | nothing; each slot has its own mark |
final class TermJournal {
    private static final Logger LOG = LoggerFactory.getLogger(TermJournal.class);
    private static final long IDLE_TICKS = Duration.ofSeconds(2).dividedBy(ServerSettings.DEFAULT.tick());
    /// Blocks rot unseen while nobody reads them, so even an idle volume writes its journal anew.
    private static final long RENEW_TICKS = Duration.ofDays(1).dividedBy(ServerSettings.DEFAULT.tick());

    private interface Step<T> {
        T run() throws DeviceException;
    }

    private final JournalDevices node;
    private final JournalDevices.OfTerm devices;
    private final long fsid;
    private final boolean shared;
    /// Null until it is needed, and once [#journal] has taken it.
    private LogScan scan;
    /// Null before format 4.
    private DeviceJournal journal;
    private boolean onDevicesOnly;
    private long ticks;
    private long idleTicks;
    private long markedEventNr;
    private boolean markFails;

    TermJournal(JournalDevices node, long fsid, AnswerLease lease) {
        this.node = node;
        this.fsid = fsid;
        devices = node.beginTerm(lease);
        shared = lease != AnswerLease.ALWAYS;
    }

    /// The state to begin with: the one from the slots' files, or a newer one from the device.
    ///
    /// @throws JournalException.Incomplete if the volume has come further than both
    ServerState newest(ServerState recovered, int labelledFormat, boolean born) {
        int format = Math.max(labelledFormat, shared ? recovered.format() : 0);
        onDevicesOnly = !shared && format >= Formats.V4 && born;
        var choice = new JournalChoice(fsid, devices.metadata().name(), format, shared, born);
        return attempt(() -> choice.complete(recovered, choice.needsDevices() ? scan() : LogScan.nothing()));
    }

    private LogScan scan() throws DeviceException {
        if (scan == null) {
            scan = LogScan.of(devices.metadata(), devices.data(), fsid);
        }
        return scan;
    }

    /// Whether the slots' files need not have the events.
    boolean isOnDevicesOnly() {
        return onDevicesOnly;
    }

    /// To be called when the labels have followed the state.
    void labelsFollowed(ServerState state) {
        onDevicesOnly = !shared && state.format() >= Formats.V4;
        scan = null;
    }

    /// The batch to persist: the events that the state has just applied, and perhaps one more that resizes the journal.
    List<ServerEvent> prepare(ServerState state, List<ServerEvent> events, boolean tick) {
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

    /// To be called when the slots have the batch, and before anybody hears of it.
    void write(ServerState state, List<ServerEvent> batch, boolean tick) {
        if (batch.isEmpty() && !tick) {
            return;
        }
        // The slots go on without a journal on the device while it has no room for one, and each batch looks again.
        if (journal != null && !(shared && state.journalBlocks().isEmpty())) {
            journal.add(batch);
            // The labels of an only slot name the added ones before it has been restarted to share its journal with them.
            boolean replicated = shared && node.hasSeveralSlots();
            if (tick || !replicated || !batch.stream().allMatch(TermJournal::mayWait)) {
                attempt(() -> {
                    journal.sync(state);
                    return null;
                });
            }
        }
        // Commits do not pay for the mark. It follows them at the next tick, or when their mount says farewell.
        if ((journal != null || !shared) && (tick || batch.stream().noneMatch(ServerEvent::hasLogRecorded))) {
            mark(journal == null ? state.eventNr() : journal.durableEventNr());
        }
    }

    /// Whether an event may reach the device with the next tick, when several slots have it. One that frees blocks may not: they would
    /// be discarded or written while the state on the device refers to them. Nor may one that gives out names, such as inode numbers.
    private static boolean mayWait(ServerEvent event) {
        return event.hasLogRecorded() ? event.getLogRecorded().getDataFreedCount() == 0 : event.hasAnswered() || event.hasSpaceGranted();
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
