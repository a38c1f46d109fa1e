package dev.cairn.maintenance.scrub;

import dev.cairn.block.BadBlock;
import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.proto.SoundBlocks;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.function.Consumer;

/// Judges the suspects of sweeps. It reads a suspect again from all copies and under its file's lock, which heals a bad copy or proves
/// damage. The class is thread-safe.
final class Inspection {
    private static final int BLOCK = Sizes.BLOCK_BYTES;

    /// What the inspection of one suspect has come to.
    static final class Result {
        final ScrubProgress.Builder counts = ScrubProgress.newBuilder();
        /// Some block is bad in all copies that are in, and has another one.
        boolean undecided;
    }

    private final ScrubView live;
    private final Repair repair;
    private final Consumer<Damage> found;
    private final DamageReporter reporter;
    private final FileAudit audit;
    private final MemorySegment buffer = Arena.ofAuto().allocate(Window.PIECE_BYTES_MAX, BLOCK);
    private final DataPlan plan = DataPlan.forExamination();

    Inspection(ScrubView live, Repair repair, Consumer<Damage> found) {
        this.live = live;
        this.repair = repair;
        this.found = found;
        reporter = new DamageReporter(live, found);
        audit = new FileAudit(live, reporter);
    }

    /// One at a time, because the devices with copies of a damaged block all report it.
    synchronized Result inspect(ScrubSuspect suspect) throws DeviceException {
        var result = new Result();
        var view = live.inOrNull(suspect.getSnapshot());
        if (view == null) {
            return result;
        }
        try {
            if (!suspect.getUnreadable().isEmpty()) {
                reporter.report(view, Damage.Kind.METADATA, new FileVersion(suspect.getIno(), 0), suspect.getUnreadable());
            } else if (suspect.getIno() == 0) {
                inspectRun(view, suspect, result);
            } else {
                inspectData(view, suspect, Window.PIECE_BYTES_MAX, result);
            }
        } catch (Errno.Failure e) {
            reporter.unreadable(view, suspect.getIno(), e);
        }
        return view.isOutdated() ? inspect(suspect) : result;
    }

    /// Lists the snapshots that have this block, if it is damaged. The mount itself reports the live volume's metadata.
    void inspectInSnapshots(BadBlock.OfRun block) throws DeviceException {
        var suspect = ScrubSuspect.newBuilder().setRun(block.runId()).setRunBlock(block.ordinal()).build();
        for (int nr : live.snapshotNrs()) {
            var view = live.inOrNull(nr);
            if (view != null && has(view.committed(true), suspect)) {
                var _ = inspect(suspect.toBuilder().setSnapshot(nr).build());
                return;
            }
        }
    }

    private void inspectRun(ScrubView view, ScrubSuspect suspect, Result result) {
        var items = view.committed(true);
        if (!has(items, suspect)) {
            return;
        }
        var runs = items.committed().scrub();
        var block = runs.verifyNext(suspect.getRun(), suspect.getRunBlock(), buffer);
        count(block.copies(), result.counts);
        long address = runs.next(block.run(), block.ordinal()).address();
        if (block.damage() != null && BlockSalvage.ofRun(view, address, () -> has(view.committed(true), suspect))) {
            inspectRun(view, suspect, result);
            return;
        }
        // A damaged filter, index or summary costs no file, in a snapshot either. The mount has a live run rewritten.
        if (block.damage() != null && block.holdsItems()) {
            result.undecided = hasCopyAway(Role.METADATA, address) || BlockSalvage.isPossible(live, Role.METADATA, address);
            // A merge may have freed the block. It is damaged only if a later manifest still has it.
            if (has(view.committed(true), suspect)) {
                reporter.report(view, Damage.Kind.METADATA, new FileVersion(0, 0), block.damage());
            }
            reporter.reportInSnapshots(Damage.Kind.METADATA, new FileVersion(0, 0), block.damage(), tx -> has(tx, suspect));
        }
    }

    private static boolean has(ReadTx tx, ScrubSuspect suspect) {
        var block = tx.committed().scrub().next(suspect.getRun(), suspect.getRunBlock());
        return block != null && block.run() == suspect.getRun() && block.ordinal() == suspect.getRunBlock();
    }

    private boolean hasCopyAway(Role space, long block) {
        return !live.route(space, new Extent(block, 1)).away().isEmpty();
    }

    private static void count(Findings copies, ScrubProgress.Builder counts) {
        counts.setHealedBlocks(counts.getHealedBlocks() + copies.healedBlocks());
    }

    private void inspectData(ScrubView view, ScrubSuspect range, int stepBytes, Result result) throws DeviceException {
        long end = range.getOffset() + range.getBytes();
        for (long at = range.getOffset(); at < end && !view.isOutdated(); ) {
            long from = at;
            var inode = view.get(tx -> Scrubbing.planNext(tx, range.getIno(), from, (int) Math.min(stepBytes, end - from), plan));
            if (plan.bytes() == 0 || plan.offset() >= end) {
                plan.release();
                return;
            }
            var blocks = new Extent(plan.offset() / BLOCK, Math.ceilDiv(plan.bytes(), BLOCK));
            at = blocks.end() * BLOCK;
            boolean proven = false;
            if (view.read(plan, buffer) == null) {
                count(plan.copies(), result.counts);
                proven = view.snapshotNr == 0 && Backfill.apply(live, plan, buffer, result.counts);
            } else if (view.isDeleted()) {
                return;
            } else if (blocks.count() > 1) {
                inspectData(view, range.toBuilder().setOffset(plan.offset()).setBytes(at - plan.offset()).build(), BLOCK, result);
            } else {
                proven = repairBlock(inode, result) && view.snapshotNr == 0;
            }
            if (proven) {
                record(SoundBlocks.newBuilder().setIno(inode.ino).setDataVersion(inode.dataVersion).setOnlineBlocks(inode.onlineBlocks)
                        .addBlocks(blocks.toMessage()).build());
            }
        }
    }

    /// Returns whether the live file's block is sound afterwards.
    private boolean repairBlock(Inode inode, Result result) {
        var damage = repair.examine(inode.ino, plan.offset());
        damage.forEach(found);
        var left = damage.stream().filter(one -> one.getRepairedFrom().isEmpty()).toList();
        result.undecided |= !left.isEmpty() && (hasCopyAway(Role.DATA, Scrubbing.firstPlace(plan)) || BlockSalvage.isPossible(live, plan));
        var ofLive = left.stream().filter(one -> one.getSnapshot() == 0).findAny();
        ofLive.ifPresent(one -> audit.note(new FileVersion(one.getIno(), one.getDataVersion()), false));
        return ofLive.isEmpty();
    }

    /// Blocks that a sweep has found sound need no second read.
    void record(SoundBlocks sound) {
        audit.record(sound);
    }
}
