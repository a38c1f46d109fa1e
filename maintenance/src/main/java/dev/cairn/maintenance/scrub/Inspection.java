package dev.cairn.maintenance.scrub;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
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
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.proto.SoundBlocks;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Acts on what sweeps report. It reads a suspect again from all copies and under its file's lock, which heals a bad copy or proves
/// damage, and it keeps the results in the files. Safe for many threads.
final class Inspection {
    /// A MiB in so many extents is rewritten, if that leaves at most a quarter of them.
    static final int FRAGMENTED_EXTENTS = 16;
    private static final Logger LOG = LoggerFactory.getLogger(Inspection.class);
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    /// Beyond this the oldest files that are proven only in part are forgotten, and get no note.
    /// One disk may be terabytes of stripes ahead of another.
    private static final long PARTIAL_EXTENTS_MAX = Runtime.getRuntime().maxMemory() / 512;
    private static final int PARTIAL_FILES_MAX = 1 << 16;

    private record Version(long ino, long dataVersion) {}

    /// What the inspection of one suspect has come to.
    static final class Result {
        final ScrubProgress.Builder counts = ScrubProgress.newBuilder();
        /// Some block is bad in all copies that are in, and has another one.
        boolean undecided;
    }

    private final ScrubView live;
    private final Repair repair;
    private final Consumer<Damage> found;
    private final MemorySegment buffer = Arena.ofAuto().allocate(Window.PIECE_BYTES_MAX, BLOCK);
    private final DataPlan plan = new DataPlan();
    /// The sound blocks of files that span devices or windows. Guarded by itself.
    private final SequencedMap<Version, ExtentSet> partial = new LinkedHashMap<>();
    private long partialExtents;
    /// Another device may prove the last blocks of such a file later.
    private final Set<Version> wrongDigests = ConcurrentHashMap.newKeySet();

    Inspection(ScrubView live, Repair repair, Consumer<Damage> found) {
        this.live = live;
        this.repair = repair;
        this.found = found;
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
                report(view, Damage.Kind.METADATA, new Version(suspect.getIno(), 0), suspect.getUnreadable());
            } else if (suspect.getIno() == 0) {
                inspectRun(view, suspect, result);
            } else {
                inspectData(view, suspect, Window.PIECE_BYTES_MAX, result);
            }
        } catch (Errno.Failure e) {
            unreadable(view, suspect.getIno(), e);
        }
        return view.isOutdated() ? inspect(suspect) : result;
    }

    private void unreadable(ScrubView view, long ino, Errno.Failure why) {
        if (why.errno() != Errno.ESTALE) {
            live.requireWorking();
            report(view, Damage.Kind.METADATA, new Version(ino, 0), "its metadata cannot be read (" + why.errno() + ")");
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
        // A damaged filter, index or summary costs no file, in a snapshot either. The mount has a live run rewritten.
        if (block.damage() != null && block.holdsItems()) {
            result.undecided = hasCopyAway(Role.METADATA, runs.next(block.run(), block.ordinal()).address());
            // A merge may have freed the block. It is damaged only if a later manifest still has it.
            if (has(view.committed(true), suspect)) {
                report(view, Damage.Kind.METADATA, new Version(0, 0), block.damage());
            }
            reportInSnapshots(Damage.Kind.METADATA, new Version(0, 0), block.damage(), tx -> has(tx, suspect));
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
                proven = view.snapshotNr == 0 && improve(result.counts);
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
        result.undecided |= !left.isEmpty() && hasCopyAway(Role.DATA, Scrubbing.firstPlace(plan));
        var ofLive = left.stream().filter(one -> one.getSnapshot() == 0).findAny();
        ofLive.ifPresent(one -> note(new Version(one.getIno(), one.getDataVersion()), false));
        return ofLive.isEmpty();
    }

    /// Gives the blocks that were just read the checksums that they lack, and brings them together. Returns whether all had one.
    private boolean improve(ScrubProgress.Builder counts) throws DeviceException {
        int bare = Scrubbing.blocksWithoutChecksum(plan);
        if (bare > 0 && live.get(ReadTx::format) >= Formats.V3 && live.tryChange(tx -> Scrubbing.addChecksums(tx, plan))) {
            counts.setChecksummedBlocks(counts.getChecksummedBlocks() + bare);
        } else {
            counts.setUnverifiedBlocks(counts.getUnverifiedBlocks() + bare);
        }
        // A snapshot would keep the old blocks, and the data would take twice the space.
        if (plan.segments() >= FRAGMENTED_EXTENTS && live.get(ReadTx::space).getSnapshotCount() == 0
                && live.rewrite(plan, buffer, plan.segments() / 4)) {
            counts.setDefragmentedBytes(counts.getDefragmentedBytes() + plan.bytes());
        }
        return bare == 0;
    }

    /// A file gets its note when all its online blocks have been found sound, on whichever devices.
    void record(SoundBlocks sound) {
        var file = new Version(sound.getIno(), sound.getDataVersion());
        try {
            boolean matches = sound.getSha256().isEmpty() || compareDigest(file, sound.getSha256().toByteArray());
            if (!matches) {
                wrongDigests.add(file);
            }
            if (completes(file, sound) || !matches) {
                note(file, !wrongDigests.contains(file));
            }
        } catch (Errno.Failure e) {
            unreadable(live, file.ino, e);
        }
    }

    private boolean completes(Version file, SoundBlocks sound) {
        synchronized (partial) {
            var blocks = Objects.requireNonNullElseGet(partial.remove(file), ExtentSet::new);
            partialExtents -= blocks.extents();
            Extent.of(sound.getBlocksList()).forEach(blocks::include);
            boolean whole = blocks.blocks() >= sound.getOnlineBlocks();
            if (!whole && !blocks.isEmpty()) {
                partial.put(file, blocks);
                partialExtents += blocks.extents();
            }
            while (partialExtents > PARTIAL_EXTENTS_MAX || partial.size() > PARTIAL_FILES_MAX) {
                partialExtents -= partial.pollFirstEntry().getValue().extents();
            }
            return whole;
        }
    }

    /// For `cairn audit`. Lost metadata where the note would lie is no damage of this file.
    private void note(Version file, boolean sound) {
        try {
            if (live.get(ReadTx::format) >= Formats.V4) {
                live.tryChange(tx -> ScrubNote.record(tx, file.ino, file.dataVersion, sound, Time.now()));
            }
        } catch (Errno.Failure e) {
            live.requireWorking();
            LOG.warn("inode {}: cannot record the scrub's result ({})", file.ino, e.errno());
        }
    }

    private boolean compareDigest(Version file, byte[] computed) {
        byte[] known = live.get(tx -> {
            var now = Attributes.get(tx, file.ino);
            // The sweep has held no lock, so its digest counts only for a file that has kept its blocks.
            return now.dataVersion == file.dataVersion && now.offlineBlocks == 0 ? Digests.known(tx, now) : computed;
        });
        if (known == null) {
            live.tryChange(tx -> Digests.record(tx, file.ino, file.dataVersion, computed));
        } else if (!MessageDigest.isEqual(known, computed)) {
            var what = "its SHA-256 is " + HexFormat.of().formatHex(computed) + " instead of " + HexFormat.of().formatHex(known);
            report(live, Damage.Kind.SHA256, file, what);
            var first = live.get(tx -> Scrubbing.nextOnline(tx, Attributes.get(tx, file.ino), 0));
            reportInSnapshots(Damage.Kind.SHA256, file, what, tx -> first != null && Scrubbing.shares(tx, file.ino, 0, first)
                    && Attributes.get(tx, file.ino).dataVersion == file.dataVersion);
            return false;
        }
        return true;
    }

    private void report(ScrubView in, Damage.Kind kind, Version of, String what) {
        var damage = in.damage(kind, of.ino, what).setDataVersion(of.dataVersion);
        if (!in.isDeleted()) {
            found.accept(damage.build());
        }
    }

    /// A sweep reads shared blocks once, so this names every snapshot that has the damaged ones.
    private void reportInSnapshots(Damage.Kind kind, Version of, String what, Predicate<ReadTx> shares) {
        for (int nr : live.snapshotNrs()) {
            var view = live.inOrNull(nr);
            try {
                if (view != null && view.get(shares::test)) {
                    report(view, kind, of, what);
                }
            } catch (Errno.Failure e) {
                unreadable(view, of.ino, e);
            }
        }
    }
}
