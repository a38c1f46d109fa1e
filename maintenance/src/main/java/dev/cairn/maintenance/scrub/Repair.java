package dev.cairn.maintenance.scrub;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.CopyNote;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.TrustRules;
import dev.cairn.proto.Damage;
import dev.cairn.text.ConfigText;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.stage.CopyReader;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Confirms that a block of a file is damaged, in the live volume and in every snapshot, and repairs it from a tier. The damaged block
/// stays until verified bytes are in hand.
///
/// A block of a live file is restored in its place while there are snapshots, which serves all that share it. A block that only
/// snapshots have is never written: a deletion could give it to another file at any moment. Its readers get the tier's copy instead.
final class Repair {
    private static final Logger log = LoggerFactory.getLogger(Repair.class);
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    private static final int POLICY_BYTES_MAX = 1 << 20;

    private final ScrubView mount;
    private final LongFunction<List<Damage>> servedByTiers;
    private final CopyReader copies = new CopyReader();
    private final MemorySegment block = Arena.ofAuto().allocate(BLOCK, BLOCK);
    private final DataPlan plan = DataPlan.forExamination();

    /// @param servedByTiers the listed owners of a block in snapshots whose readers get it from a tier
    Repair(ScrubView mount, LongFunction<List<Damage>> servedByTiers) {
        this.mount = mount;
        this.servedByTiers = servedByTiers;
    }

    /// One entry for the live file and for each snapshot in which the block is on the device and is damaged.
    synchronized List<Damage> examine(long ino, long offset) {
        while (true) {
            long rid = mount.rid();
            var found = new ArrayList<Damage>();
            examine(mount, ino, offset, found);
            for (int nr : mount.snapshotNrs()) {
                var view = mount.inOrNull(nr);
                if (view != null) examine(view, ino, offset, found);
            }
            if (rid == mount.rid()) return found;
        }
    }

    private void examine(ScrubView view, long ino, long offset, List<Damage> found) {
        try {
            var inode = view.get(tx -> Scrubbing.planNext(tx, ino, offset, BLOCK, plan));
            var what = mount.read(plan, block);
            if (plan.offset() != offset) return;
            if (what == null) {
                // Readers get the page cache's copy, which may be the damaged one.
                inode = view.get(tx -> {
                    var now = Attributes.get(tx, ino);
                    FileData.planRead(tx, ino, offset, BLOCK, plan);
                    return now;
                });
                what = mount.read(plan, block);
            }
            if (what != null && BlockSalvage.ofFile(view, plan)) {
                examine(view, ino, offset, found);
                return;
            }
            if (what == null || view.isDeleted()) return;
            var damage = view.damage(Damage.Kind.DATA_BLOCK, ino, what).setOffset(offset).setDataVersion(inode.dataVersion)
                    .setBlock(Scrubbing.firstPlace(plan));
            if (isDamagedLive(found, inode)) damage.setNotRepairedBecause("the live file, which has the same contents, is not repaired");
            else repair(view, inode, damage);
            found.add(damage.build());
        } catch (Errno.Failure e) {
            if (e.errno() == Errno.ESTALE || e.errno() == Errno.ENODATA) return;
            if (view.snapshotNr == 0 || e.errno() != Errno.EIO) throw e;
            mount.requireWorking();
            if (!view.isDeleted()) found.add(view.damage(Damage.Kind.METADATA, ino, "its metadata cannot be read (EIO)").build());
        }
    }

    /// A reader of a snapshot turns to the live file first, as long as that is unchanged.
    private static boolean isDamagedLive(List<Damage> found, Inode inode) {
        return found.stream()
                .anyMatch(one -> one.getSnapshot() == 0 && one.getRepairedFrom().isEmpty() && one.getDataVersion() == inode.dataVersion);
    }

    /// Drops what was fetched from tiers, and their errors.
    synchronized void forgetCopies() {
        copies.clear();
    }

    /// A restored file has no copy in a tier yet, but the snapshot's file from which it has the block may have one.
    private void repair(ScrubView view, Inode inode, Damage.Builder damage) {
        var reasons = new ArrayList<String>();
        boolean live = view.snapshotNr == 0;
        var tier = repairFrom(view, new FileBlock(inode.ino, plan.offset()), live, reasons);
        for (var other : live ? servedByTiers.apply(damage.getBlock()) : List.<Damage>of()) {
            var snapshot = tier.isPresent() || other.getIno() == inode.ino ? null : mount.inOrNull(other.getSnapshot());
            try {
                if (snapshot != null) tier = repairFrom(snapshot, FileBlock.of(other), true, reasons);
            } catch (Errno.Failure e) {
                reasons.add("snapshot %s cannot be read (%s)".formatted(other.getSnapshotName(), e.errno()));
            }
        }
        var none = live ? "no tier has this version of the file" : "no tier had this version of the file when the snapshot was made";
        tier.ifPresentOrElse(damage::setRepairedFrom,
                () -> damage.setNotRepairedBecause(reasons.isEmpty() ? none : String.join("; ", reasons)));
    }

    /// Returns the tier whose copy of the owner's file has the plan's block.
    ///
    /// @param writes the plan is of a live file, which gets the block
    private Optional<String> repairFrom(ScrubView view, FileBlock owner, boolean writes, List<String> reasons) {
        var inode = view.get(tx -> Attributes.get(tx, owner.ino()));
        for (var note : view.get(tx -> Scrubbing.copies(tx, inode))) {
            var tier = new String(note.name(), UTF_8).substring(TierCopy.attribute("").length());
            boolean current = CopyNote.of(note.value()).equals(new CopyNote(inode.dataVersion, inode.size))
                    && (owner.ino() != plan.ino() || inode.dataVersion == plan.dataVersion());
            if (!current && view.snapshotNr != 0) continue;
            try {
                var policy = policy(tier);
                fetch(policy, note, owner.offset(), block);
                if (!current) requireProof(policy, note);
                else if (Scrubbing.contradicts(plan, block)) throw new IOException("its copy does not match the block's checksum");
                if (writes && !restore() && !mount.replace(plan, block)) {
                    throw new IOException("the file has changed, or the volume is full or read-only");
                }
                return Optional.of(tier);
            } catch (IOException e) {
                reasons.add("tier " + tier + ": " + e.getMessage());
            }
        }
        return Optional.empty();
    }

    /// One block of a copy, with zeros behind the copy's end.
    private void fetch(String policy, Xattrs.Note note, long offset, MemorySegment into) throws IOException {
        long bytes = Math.min(BLOCK, CopyNote.of(note.value()).size() - offset);
        into.fill((byte) 0);
        if (bytes > 0) copies.read(policy, new String(note.value(), UTF_8), offset, into.asSlice(0, bytes));
    }

    /// Only the checksum says that a block of an older copy is still the file's. It says nothing about pages that end with their own
    /// CRC32C, since all of those have the same checksum: then the neighbouring block has other bytes and matches too.
    private void requireProof(String policy, Xattrs.Note note) throws IOException {
        if (!Scrubbing.proves(plan, block)) throw new IOException("its copy is older, and does not match the block's checksum");
        var neighbour = MemorySegment.ofArray(new byte[BLOCK]);
        fetch(policy, note, plan.offset() ^ BLOCK, neighbour);
        if (neighbour.mismatch(block) >= 0 && Scrubbing.proves(plan, neighbour)) {
            throw new IOException("its copy is older, and the checksum cannot tell this file's blocks apart");
        }
    }

    /// Writes the block in its place if snapshots may share it. False when it is not sound afterwards.
    private boolean restore() {
        if (mount.readOnly.getAsBoolean() || !Scrubbing.proves(plan, block) || mount.snapshotNrs().isEmpty()) return false;
        var again = DataPlan.forExamination();
        mount.get(tx -> Scrubbing.planNext(tx, plan.ino(), plan.offset(), BLOCK, again));
        try (var arena = Arena.ofConfined()) {
            if (!Scrubbing.isSameBlock(plan, again)) return false;
            DataIo.restore(again, block);
            return mount.read(again, arena.allocate(BLOCK, BLOCK)) == null;
        } catch (DeviceException e) {
            log.warn("inode {}: cannot restore the block at {} in its place: {}", plan.ino(), plan.offset(), e.getMessage());
            return false;
        } finally {
            again.release();
        }
    }

    private String policy(String tier) throws IOException {
        var read = new DataPlan();
        try (var arena = Arena.ofConfined()) {
            var text = arena.allocate(POLICY_BYTES_MAX, BLOCK);
            var file = Path.of(Namespace.TIERS_HOME, "tiers", tier, "policy.conf");
            var way = mount.get(tx -> {
                var inodes = new ArrayList<Inode>();
                for (var name : file) {
                    long dir = inodes.isEmpty() ? Inode.ROOT_INO : inodes.getLast().ino;
                    inodes.add(Namespace.lookup(tx, dir, name.toString().getBytes(UTF_8)));
                }
                FileData.planRead(tx, inodes.getLast().ino, 0, POLICY_BYTES_MAX, read);
                return inodes;
            });
            var damage = mount.read(read, text);
            if (damage != null) throw new IOException("cannot read its policy: " + damage);
            var rules = new TrustRules(file);
            for (int i = 0; i < way.size(); i++) {
                var inode = way.get(i);
                rules.step(file.subpath(0, i + 1), inode.uid, inode.gid, inode.mode, inode.xattrs > 0);
            }
            rules.requireEnd();
            return ConfigText.decode(text.asSlice(0, read.bytes()).toArray(ValueLayout.JAVA_BYTE));
        } catch (Errno.Failure e) {
            throw new IOException("cannot read its policy (" + e.errno() + ")", e);
        }
    }
}
