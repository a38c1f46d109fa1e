package dev.cairn.node.scrub;

import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.ScrubNote;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.run.RunScrub;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import org.slf4j.LoggerFactory;

/// One pass over a volume: every block of every run, then every online block of every file. A step reads at most 1 MiB, and nothing is
/// locked or pinned between two steps. The snapshots follow, from the newest on, each with the blocks that the one before lacks.
final class Pass {
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    private static final int STEP_BYTES = 1 << 20;
    /// A step's data in so many extents is rewritten, if that leaves at most a quarter of them.
    private static final int FRAGMENTED_EXTENTS = 16;

    private final ScrubView live;
    /// What is being read, and what was read before it. Null until the first step there.
    private ScrubView mount;
    private ScrubView newer;
    private final Repair repair;
    private final Consumer<Damage> found;
    private final ScrubProgress.Builder progress;
    private final MemorySegment buffer = Arena.ofAuto().allocate(STEP_BYTES, BLOCK);
    private final DataPlan plan = new DataPlan();
    /// The file that is being read, as it was when the pass came to it; null between two files.
    private Inode file;
    /// Of the file's bytes up to the offset; null when this pass cannot compute it.
    private MessageDigest sha256;
    /// Whether this pass has read the file from its beginning with checksums throughout, and whether damage is left in it.
    private boolean proven;
    private boolean damaged;
    /// After a failed read the blocks up to this offset are read one by one.
    private long suspectEnd;
    /// How many inode numbers were last skipped because their metadata is damaged.
    private long skippedInos;

    Pass(ScrubView live, Repair repair, ScrubProgress from, Consumer<Damage> found) {
        this.live = live;
        this.repair = repair;
        this.found = found;
        progress = from.toBuilder();
    }

    ScrubProgress progress() {
        return progress.build();
    }

    /// Returns false when the pass is complete.
    boolean step() throws DeviceException {
        if (mount == null || mount.isOutdated()) {
            mount = live.inOrNull(progress.getSnapshot());
            newer = live.inOrNull(progress.getNewerSnapshot());
            file = null;
            if (mount == null) return nextSnapshot();
        } else if (progress.getHorizon() == 0) {
            begin();
        } else if (progress.getIno() == 0) {
            verifyMetadata();
        } else if (file == null) {
            return findFile() || nextSnapshot();
        } else {
            try {
                verifyData();
            } catch (Errno.Failure e) {
                if (e.errno() != Errno.ESTALE) {
                    mount.requireWorking();
                    report(mount, Damage.Kind.METADATA, file, "its metadata cannot be read (" + e.errno() + ")");
                }
                leaveFile();
            }
        }
        return true;
    }

    private int newestSnapshot(int nrMax) {
        return live.snapshotNrs().stream().filter(nr -> nr <= nrMax).max(Integer::compare).orElse(0);
    }

    private boolean nextSnapshot() {
        int next = newestSnapshot(progress.getSnapshot() == 0 ? progress.getLastSnapshot() : progress.getSnapshot() - 1);
        if (next == 0) return false;
        progress.setNewerSnapshot(progress.getSnapshot()).setSnapshot(next).setLastRun(Long.MAX_VALUE)
                .clearRun().clearRunBlock().clearIno().clearOffset();
        mount = null;
        skippedInos = 0;
        return true;
    }

    private boolean isLive() {
        return mount.snapshotNr == 0;
    }

    private boolean wasReadBefore() {
        try {
            return !isLive() && newer != null && newer.get(tx -> Scrubbing.shares(tx, plan));
        } catch (Errno.Failure deletedOrDamaged) {
            newer = null;
            return false;
        }
    }

    private void begin() {
        progress.setLastSnapshot(newestSnapshot(Integer.MAX_VALUE));
        long horizon = mount.get(ReadTx::horizon);
        var space = mount.get(ReadTx::space);
        progress.setLastRun(mount.get(ReadTx::committed).scrub().lastRun()).setHorizon(horizon)
                .setTotalBytes(space.getMetadata().getUsed() * RunScrub.BLOCK_BYTES + space.getData().getUsed() * BLOCK);
    }

    private CommittedItems newest() {
        return mount.get(tx -> {
            tx.horizon();
            return tx.committed();
        });
    }

    private void verifyMetadata() {
        var runs = mount.get(ReadTx::committed).scrub();
        if (!isLive() && newer != null) runs = runs.without(newer.get(ReadTx::committed).scrub());
        for (int i = 0; i < STEP_BYTES / RunScrub.BLOCK_BYTES; i++) {
            var block = runs.verifyNext(progress.getRun(), progress.getRunBlock(), buffer);
            if (block == null || block.run() > progress.getLastRun()) {
                progress.setIno(Inode.ROOT_INO);
                return;
            }
            count(block.copies());
            // A damaged filter, index or summary costs no file, in a snapshot either. The mount has a live run rewritten.
            if (block.damage() != null && block.holdsItems()) {
                // A merge may have freed the block. It is damaged only if a later manifest still has it.
                runs = newest().scrub();
                if (has(runs, block)) report(mount, Damage.Kind.METADATA, null, block.damage());
                reportInSnapshots(Damage.Kind.METADATA, null, block.damage(), tx -> has(tx.committed().scrub(), block));
            }
            progress.setRun(block.run()).setRunBlock(block.ordinal() + 1).setDoneBytes(progress.getDoneBytes() + RunScrub.BLOCK_BYTES);
        }
    }

    private void count(Findings copies) {
        progress.setHealedBlocks(progress.getHealedBlocks() + copies.healedBlocks())
                .setAwayBlocks(progress.getAwayBlocks() + copies.awayBlocks());
    }

    private boolean has(RunScrub runs, RunScrub.Verified block) {
        var again = runs.verifyNext(block.run(), block.ordinal(), buffer);
        return again != null && again.run() == block.run() && again.ordinal() == block.ordinal();
    }

    private boolean findFile() {
        Inode next;
        try {
            next = nextInode();
        } catch (CommittedItems.Unreadable | Errno.Failure e) {
            mount.requireWorking();
            if (mount.isDeleted()) return false;
            if (skippedInos == 0) reportSkipped(progress.getIno(), e.getMessage());
            // Nothing tells where the damaged block's inodes end.
            skippedInos += 1 + skippedInos / 8;
            progress.setIno(progress.getIno() + skippedInos).setOffset(0);
            return progress.getIno() > 0;
        }
        skippedInos = 0;
        if (next == null) return false;
        if (next.ino != progress.getIno()) progress.setIno(next.ino).setOffset(0);
        file = next;
        suspectEnd = 0;
        proven = progress.getOffset() == 0;
        damaged = false;
        boolean whole = progress.getOffset() == 0 && Digests.isWorthReading(file.size, file.onlineBlocks, file.offlineBlocks);
        sha256 = whole && isLive() ? Digests.sha256() : null;
        if (file.onlineBlocks == 0 || file.createdSeq > progress.getHorizon()) leaveFile();
        return true;
    }

    private Inode nextInode() {
        LongConsumer skipped = ino -> reportSkipped(ino, "their metadata is lost");
        try {
            return Scrubbing.nextInode(mount.get(ReadTx::committed), progress.getIno(), skipped);
        } catch (CommittedItems.Unreadable e) {
            return Scrubbing.nextInode(newest().salvaging(), progress.getIno(), skipped);
        }
    }

    private void reportSkipped(long firstIno, String why) {
        report(mount, Damage.Kind.METADATA, null, "files from inode %d on were skipped: %s".formatted(firstIno, why));
    }

    private void leaveFile() {
        progress.setIno(file.ino + 1).setOffset(0);
        if (isLive()) progress.setTotalBytes(Math.max(0, progress.getTotalBytes() - file.unwrittenBlocks * BLOCK));
        file = null;
    }

    private void verifyData() throws DeviceException {
        long offset = progress.getOffset();
        var now = mount.get(tx -> Scrubbing.planNext(tx, file.ino, offset, offset < suspectEnd ? BLOCK : STEP_BYTES, plan));
        if (now.dataVersion != file.dataVersion || now.offlineBlocks > 0) sha256 = null;
        long holeBytes = Math.min(plan.offset(), file.size) - offset;
        if (sha256 != null && holeBytes > 0) {
            plan.release();
            var zeros = buffer.asSlice(0, Math.min(holeBytes, STEP_BYTES)).fill((byte) 0);
            sha256.update(zeros.asByteBuffer());
            progress.setOffset(offset + zeros.byteSize());
            return;
        }
        boolean shared = wasReadBefore();
        if (shared) {
            plan.release();
        } else if (mount.read(plan, buffer) == null) {
            if (sha256 != null) sha256.update(buffer.asSlice(0, plan.bytes()).asByteBuffer());
            count(plan.copies());
            if (isLive()) improve();
        } else if (mount.isDeleted()) {
            leaveFile();
            return;
        } else if (mount.isOutdated()) {
            return;
        } else if (plan.bytes() > BLOCK) {
            suspectEnd = plan.offset() + plan.bytes();
            return;
        } else {
            sha256 = null;
            var damage = repair.examine(file.ino, plan.offset());
            damaged |= damage.stream().anyMatch(one -> one.getSnapshot() == 0 && one.getRepairedFrom().isEmpty());
            damage.forEach(found);
        }
        progress.setOffset(plan.offset() + plan.bytes());
        if (!shared) progress.setDoneBytes(progress.getDoneBytes() + Math.ceilDiv(plan.bytes(), BLOCK) * BLOCK);
        // The pass does not follow a file that grows.
        if (plan.bytes() == 0 || progress.getOffset() >= file.size) {
            if (sha256 != null) compareDigest(sha256.digest());
            if (isLive()) progress.setFiles(progress.getFiles() + 1);
            if (isLive() && (proven || damaged)) recordResult();
            leaveFile();
        }
    }

    /// Keeps the result in the file, for `cairn audit`. Lost metadata where the note would lie is no damage of this file.
    private void recordResult() {
        try {
            if (mount.get(ReadTx::format) >= Formats.V4) {
                mount.tryChange(tx -> ScrubNote.record(tx, file.ino, file.dataVersion, !damaged, Time.now()));
            }
        } catch (Errno.Failure e) {
            mount.requireWorking();
            LoggerFactory.getLogger(Pass.class).warn("inode {}: cannot record the scrub's result ({})", file.ino, e.errno());
        }
    }

    /// Gives the blocks that were just read the checksums that they lack, and brings them together.
    private void improve() throws DeviceException {
        int bare = Scrubbing.blocksWithoutChecksum(plan);
        proven &= bare == 0;
        if (bare > 0 && mount.get(ReadTx::format) >= Formats.V3 && mount.tryChange(tx -> Scrubbing.addChecksums(tx, plan))) {
            progress.setChecksummedBlocks(progress.getChecksummedBlocks() + bare);
        } else {
            progress.setUnverifiedBlocks(progress.getUnverifiedBlocks() + bare);
        }
        // A snapshot would keep the old blocks, and the data would take twice the space.
        if (plan.segments() >= FRAGMENTED_EXTENTS && mount.get(ReadTx::space).getSnapshotCount() == 0
                && mount.rewrite(plan, buffer, plan.segments() / 4)) {
            progress.setDefragmentedBytes(progress.getDefragmentedBytes() + plan.bytes());
        }
    }

    private void compareDigest(byte[] computed) {
        byte[] known = mount.get(tx -> {
            var now = Attributes.get(tx, file.ino);
            return now.dataVersion == file.dataVersion ? Digests.known(tx, now) : null;
        });
        if (known == null) {
            mount.tryChange(tx -> Digests.record(tx, file.ino, file.dataVersion, computed));
        } else if (!MessageDigest.isEqual(known, computed)) {
            damaged = true;
            var hex = HexFormat.of();
            var what = "its SHA-256 is " + hex.formatHex(computed) + " instead of " + hex.formatHex(known);
            report(mount, Damage.Kind.SHA256, file, what);
            reportInSnapshots(Damage.Kind.SHA256, file, what,
                    tx -> Scrubbing.shares(tx, plan) && Attributes.get(tx, file.ino).dataVersion == file.dataVersion);
        }
    }

    /// @param of null: no file in particular
    private void report(ScrubView in, Damage.Kind kind, Inode of, String what) {
        var damage = in.damage(kind, of == null ? 0 : of.ino, what).setDataVersion(of == null ? 0 : of.dataVersion);
        if (!in.isDeleted()) found.accept(damage.build());
    }

    /// The pass reads shared blocks once, so it names here every snapshot that has the damaged ones.
    private void reportInSnapshots(Damage.Kind kind, Inode of, String what, Predicate<ReadTx> shares) {
        for (int nr : live.snapshotNrs()) {
            var view = live.inOrNull(nr);
            try {
                if (view != null && view.get(shares::test)) report(view, kind, of, what);
            } catch (Errno.Failure e) {
                report(view, Damage.Kind.METADATA, of, "its metadata cannot be read (" + e.errno() + ")");
            }
        }
    }
}
