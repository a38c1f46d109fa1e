package dev.cairn.maintenance.scrub;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.UncheckedNote;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.BlockCheck;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.ScrubReport.State;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.UncheckedBlocks;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Availability;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.ReadTx;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Checks the blocks that files have received unread, with a [Pass] over the files that have an [UncheckedNote]. One node of the volume
/// is chosen for that. The notes go only after a complete pass, so any other node can take over.
///
/// One thread makes the steps, which may wait. The other methods do not wait.
@NullMarked
final class BlockChecker {
    private static final int NOTES_PER_PAGE = 1024;
    private static final int COUNTED_MAX = 1 << 18;
    private static final Duration SNAPSHOTS_EVERY = Duration.ofSeconds(5);
    /// A count of millions of notes takes a while, and gets only a part of this thread's time.
    private static final int PAUSE_PER_COUNT_TIME = 20;
    private static final Duration FAILED_RETRY_AFTER = Duration.ofSeconds(10);
    /// A pass returns to a device that is back. Only a new pass learns that a dead one has been replaced.
    private static final Duration INCOMPLETE_RETRY_AFTER = Duration.ofHours(1);

    volatile boolean isChosen;
    private final DiskPass.Surroundings around;
    private final ScrubView live;
    private final Supplier<Inspection> inspections;
    /// Makes the damage that was found durable.
    private final Runnable save;
    /// Of the last look that has left nothing to do.
    private long cleanVersion = -1;
    private int cleanSnapshotNr;
    private long snapshotsNanos = System.nanoTime() - SNAPSHOTS_EVERY.toNanos();
    private long lookedVersion = -1;
    private long countedVersion = -1;
    private long nextCountNanos = System.nanoTime();
    private boolean trustsState;

    // Changed only under this object's monitor.
    private final BlockCheck.Builder state;
    private @Nullable Pass pass;
    private final CheckProgress progress = new CheckProgress(System.nanoTime());
    private long triedNanos = System.nanoTime();
    private boolean closed;

    BlockChecker(DiskPass.Surroundings around, Supplier<Inspection> inspections, BlockCheck saved, Runnable save) {
        this.around = around;
        this.inspections = inspections;
        this.save = save;
        live = around.live();
        state = saved.toBuilder();
    }

    synchronized BlockCheck state() {
        if (pass != null) {
            state.clearDisks().addAllDisks(pass.status().getDisksList());
        }
        return state.build();
    }

    /// Unless this node leads a pass, it knows only the bytes that its own mount has taken back.
    synchronized UncheckedBlocks unchecked() {
        if (!isChosen || state.getFiles() == 0) {
            return UncheckedBlocks.newBuilder().setBytes(live.chunks().uncheckedBytes().get()).build();
        }
        return UncheckedBlocks.newBuilder().setNode(around.node()).setFiles(state.getFiles()).setBytes(state.getBytes())
                .setDoneBytes(Math.min(progress.doneBytes(), state.getBytes())).setStalled(progress.isStalled(System.nanoTime())).build();
    }

    /// Returns the passes, whose threads end soon.
    synchronized List<DiskPass> close() {
        closed = true;
        return suspend();
    }

    private synchronized List<DiskPass> suspend() {
        var _ = state();
        var ending = pass == null ? List.<DiskPass>of() : pass.cancel();
        pass = null;
        progress.noteIdle(System.nanoTime());
        return ending;
    }

    /// Returns whether a pass is running.
    boolean step() {
        boolean isRunning = lead();
        var own = live.chunks().uncheckedBytes();
        long bytes = own.get();
        if (bytes > 0 && live.get(tx -> UncheckedNote.list(tx, 0, 1)).isEmpty()) {
            own.addAndGet(-bytes);
        }
        return isRunning;
    }

    private boolean lead() {
        if (!isChosen) {
            var _ = suspend();
            return false;
        }
        if (!trustsState && state().getSerializedSize() > 0
                && Math.max(state().getCheckedSeq(), state().getHorizon()) > live.get(ReadTx::horizon)) {
            // The volume has gone back to an older journal, and gives these seqs out again.
            update(BlockCheck.newBuilder());
        }
        trustsState = true;
        if (state().getHorizon() == 0) {
            look();
        }
        if (state().getHorizon() == 0) {
            return false;
        }
        var report = tend(live.map(map -> {
            var devices = new TreeMap<Integer, VolumeDevice>();
            map.devices().forEach(device -> devices.put(device.getNr(), device));
            return devices;
        }));
        if (Scrubber.isComplete(report)) {
            long checkedSeq = state().getHorizon();
            // The next look replaces the count, so the status has no gap between two passes.
            update(state().toBuilder().setCheckedSeq(checkedSeq).clearHorizon().clearDisks());
            save.run();
            look();
        } else if (report.getState() == State.FINISHED && (hasPassed(INCOMPLETE_RETRY_AFTER) || hasNewNotes())) {
            update(state().toBuilder().clearHorizon().clearDisks());
        } else {
            countAgain();
        }
        return report.getState() == State.RUNNING;
    }

    /// A pass may be long, or wait for a device. The status also has to show the files that have received blocks since it began.
    private void countAgain() {
        long beganNanos = System.nanoTime();
        long version = live.committed(false).committed().version();
        if (version == countedVersion || beganNanos - nextCountNanos < 0) {
            return;
        }
        var noted = BlockCheck.newBuilder();
        var _ = count(live, state().getCheckedSeq(), new HashSet<>(), noted);
        synchronized (this) {
            state.setFiles(Math.max(state.getFiles(), noted.getFiles())).setBytes(Math.max(state.getBytes(), noted.getBytes()));
        }
        countedVersion = version;
        nextCountNanos = beganNanos + PAUSE_PER_COUNT_TIME * (System.nanoTime() - beganNanos);
    }

    private synchronized boolean hasPassed(Duration time) {
        return System.nanoTime() - triedNanos > time.toNanos();
    }

    /// A pass that waits for a device must not hold up the check of later restores on the other devices.
    private boolean hasNewNotes() {
        var items = live.committed(false).committed();
        boolean hasChanged = items.version() != lookedVersion && hasPassed(FAILED_RETRY_AFTER);
        if (hasChanged) {
            lookedVersion = items.version();
        }
        return hasChanged && count(live, state().getHorizon(), new HashSet<>(), BlockCheck.newBuilder());
    }

    private synchronized void update(BlockCheck.Builder next) {
        if (pass != null) {
            var _ = pass.cancel();
        }
        pass = null;
        progress.beginPass();
        if (state.getFiles() == 0) {
            progress.noteIdle(System.nanoTime());
        }
        state.clear().mergeFrom(next.build());
    }

    private synchronized ScrubReport.Builder tend(Map<Integer, VolumeDevice> devices) {
        if (closed) {
            return ScrubReport.newBuilder();
        }
        if (pass == null) {
            var from = ScrubProgress.newBuilder().setIno(Inode.ROOT_INO).setHorizon(state.getHorizon())
                    .setReceivedAfterSeq(state.getCheckedSeq());
            pass = new Pass(around, inspections, ScrubReport.newBuilder().setState(State.RUNNING).setProgress(from)
                    .setStartedSec(Instant.now().getEpochSecond()).addAllDisks(state.getDisksList()).build());
        }
        if (pass.status().getState() == State.FAILED && hasPassed(FAILED_RETRY_AFTER)) {
            pass.resume(0);
        }
        pass.tend(devices, SpaceReport.getDefaultInstance());
        var report = pass.status();
        if (report.getState() == State.RUNNING) {
            triedNanos = System.nanoTime();
        }
        boolean hasDeviceOut = devices.values().stream().anyMatch(Availability::isOut);
        progress.noteDone(report.getProgress().getDoneBytes(), hasDeviceOut, System.nanoTime());
        return report;
    }

    /// Begins a pass if there are unchecked blocks, and removes the notes of those that have been checked.
    private void look() {
        var items = live.committed(false);
        long version = items.committed().version();
        boolean listsSnapshots = state().getFiles() > 0 || System.nanoTime() - snapshotsNanos >= SNAPSHOTS_EVERY.toNanos();
        if (items.format() < Formats.V4 || (version == cleanVersion && state().getFiles() == 0)) {
            return;
        }
        long checkedSeq = state().getCheckedSeq();
        var next = BlockCheck.newBuilder().setCheckedSeq(checkedSeq);
        var counted = new HashSet<Long>();
        boolean isDue = count(live, checkedSeq, counted, next);
        // A file may have been put into a snapshot and deleted since the last look.
        if (listsSnapshots) {
            for (int nr : live.snapshotNrs()) {
                var view = nr > cleanSnapshotNr ? live.inOrNull(nr) : null;
                isDue |= view != null && count(view, checkedSeq, counted, next);
                cleanSnapshotNr = isDue ? cleanSnapshotNr : Math.max(nr, cleanSnapshotNr);
            }
            snapshotsNanos = System.nanoTime();
        }
        update(next);
        boolean isRemoved = removeNotes(checkedSeq);
        if (isDue) {
            update(next.setHorizon(live.get(ReadTx::horizon)));
        } else if (listsSnapshots && isRemoved) {
            cleanVersion = version;
        }
    }

    /// Adds the files that have received blocks after this seq, and returns whether there are any.
    ///
    /// @param counted the inodes of the views before. Beyond its limit a file may count twice
    private boolean count(ScrubView view, long afterSeq, Set<Long> counted, BlockCheck.Builder into) {
        boolean any = false;
        for (var page = notes(view, 0); !page.isEmpty(); page = notes(view, page.lastKey() + 1)) {
            for (var noted : page.entrySet()) {
                boolean isDue = noted.getValue().seq() > afterSeq;
                any |= isDue;
                if (isDue && (counted.size() < COUNTED_MAX ? counted.add(noted.getKey()) : !counted.contains(noted.getKey()))) {
                    into.setFiles(into.getFiles() + 1).setBytes(into.getBytes() + noted.getValue().blocks() * Sizes.BLOCK_BYTES);
                }
            }
        }
        return any;
    }

    /// The next notes, by inode.
    private NavigableMap<Long, UncheckedNote> notes(ScrubView view, long fromIno) {
        try {
            return UncheckedNote.list(view.committed(false), fromIno, NOTES_PER_PAGE);
        } catch (CommittedItems.Unreadable perhapsMergedOrDeleted) {
            return view.isDeleted() ? new TreeMap<>()
                    : UncheckedNote.list(view.committed(true).committed().salvaging(), fromIno, NOTES_PER_PAGE);
        }
    }

    /// Returns false if it has been interrupted. A read-only mount leaves the notes, and goes by its `checked_seq`.
    private boolean removeNotes(long checkedSeq) {
        for (var page = notes(live, 0); !page.isEmpty() && isChosen; page = notes(live, page.lastKey() + 1)) {
            for (var noted : page.entrySet()) {
                if (noted.getValue().seq() <= checkedSeq && !live.tryTidy(tx -> UncheckedNote.remove(tx, noted.getKey(), checkedSeq))) {
                    return live.readOnly.getAsBoolean();
                }
            }
        }
        return isChosen;
    }
}
