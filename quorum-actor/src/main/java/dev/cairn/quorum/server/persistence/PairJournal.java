package dev.cairn.quorum.server.persistence;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DiskStamp;
import dev.cairn.block.Formats;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The journal on the two devices of mkfs. From format 4 on the metadata device has every batch before it is answered.
abstract sealed class PairJournal implements TermJournal permits ExclusiveJournal, SharedJournal {
    private static final Logger LOG = LoggerFactory.getLogger(PairJournal.class);
    private static final long IDLE_TICKS = Duration.ofSeconds(2).dividedBy(ServerSettings.DEFAULT.tick());
    /// Blocks rot unseen while nobody reads them, so even an idle volume writes its journal anew.
    private static final long RENEW_TICKS = Duration.ofDays(1).dividedBy(ServerSettings.DEFAULT.tick());
    private static final long STAMP_TICKS = Duration.ofSeconds(5).dividedBy(ServerSettings.DEFAULT.tick());

    private interface Step<T> {
        T run() throws DeviceException;
    }

    final JournalDevices node;
    final JournalDevices.OfTerm devices;
    final long fsid;
    /// Null before format 4.
    DeviceJournal journal;
    private final boolean shared;
    /// Null until it is needed, and once [#journal] has taken it.
    private LogScan scan;
    private long ticks;
    private long idleTicks;
    private long markedEventNr;
    private boolean markFails;
    private boolean stampIsDue = true;
    private boolean hasUnstampedCommit;
    private long nextStampTick;

    PairJournal(JournalDevices node, JournalDevices.OfTerm devices, long fsid, boolean shared) {
        this.node = node;
        this.devices = devices;
        this.fsid = fsid;
        this.shared = shared;
    }

    @Override
    public ServerState recover(ServerState recovered, int format, boolean born) {
        var choice = new JournalChoice(fsid, devices.metadata().name(), format, shared, born);
        return stamps().admit(attempt(() -> choice.complete(recovered, choice.needsDevices() ? scan() : LogScan.nothing())));
    }

    private PairStamps stamps() {
        return new PairStamps(devices.metadata(), devices.data());
    }

    private LogScan scan() throws DeviceException {
        if (scan == null) {
            scan = read();
        }
        return scan;
    }

    LogScan read() throws DeviceException {
        return LogScan.of(devices.metadata(), devices.data(), fsid);
    }

    @Override
    public void labelsFollowed(ServerState state) {
        node.noteServing();
        scan = null;
    }

    /// The events, and perhaps one more that resizes the journal.
    final List<ServerEvent> withRoom(ServerState state, List<ServerEvent> events, boolean tick) {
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

    final void sync(ServerState state, List<ServerEvent> batch, boolean tick) {
        if (journal == null || (batch.isEmpty() && !tick)) {
            return;
        }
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

    /// Commits do not pay for the mark. It follows them at the next tick, or when their mount says farewell. A mark that lags is safe,
    /// so the server goes on without it.
    final void mark(ServerState state, List<ServerEvent> batch, boolean tick) {
        long eventNr = journal == null ? state.eventNr() : journal.durableEventNr();
        // The files of several slots can stand in for the metadata device's journal, so there each commit counts.
        hasUnstampedCommit |= batch.stream().map(ServerEvent::getLogRecorded)
                .anyMatch(log -> shared ? log.hasRun() : log.getDataAllocatedCount() > 0);
        if (tick && hasUnstampedCommit && !stampIsDue && ticks >= nextStampTick && node.stamping.compareAndSet(false, true)) {
            hasUnstampedCommit = false;
            nextStampTick = ticks + STAMP_TICKS;
            stampDataInBackground(PairStamps.stamp(state, eventNr));
        }
        stampIsDue |= state.writers().isEmpty() && batch.stream().anyMatch(ServerEvent::hasMountGone);
        if (eventNr == markedEventNr || (!tick && (batch.isEmpty() || batch.stream().anyMatch(ServerEvent::hasLogRecorded)))) {
            return;
        }
        try {
            JournalNotes.writeMark(devices.metadata(), fsid, eventNr);
            markedEventNr = eventNr;
            markFails = false;
            if (stampIsDue && journal != null && !node.stamping.get()) {
                stampIsDue = false;
                hasUnstampedCommit = false;
                stamps().write(state, eventNr);
            }
        } catch (DeviceException e) {
            if (!markFails) {
                LOG.warn("the server cannot note the journal's progress: {}", e.getMessage());
            }
            markFails = true;
        }
    }

    /// The server must not wait for the data device while mounts work.
    private void stampDataInBackground(DiskStamp stamp) {
        Threads.start("cairn-stamp", () -> {
            try {
                stamp.write(devices.data(), fsid);
            } catch (DeviceException | JournalException e) {
                LOG.warn("the server cannot stamp the data device: {}", e.getMessage());
            } finally {
                node.stamping.set(false);
            }
        });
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
