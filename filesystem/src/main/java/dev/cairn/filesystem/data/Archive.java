package dev.cairn.filesystem.data;

import static dev.cairn.transaction.Errno.EFBIG;
import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.ENODATA;
import static dev.cairn.transaction.Errno.ENOSPC;
import static dev.cairn.transaction.Errno.ESTALE;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.CopyNote;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.Tags;
import dev.cairn.filesystem.UncheckedNote;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Restored;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// Files whose contents are elsewhere. An extent that is offline keeps the data_version that its contents had, and takes contents
/// of that version only: so a file may be written while parts of it are offline, and the rest can still be staged.
///
/// The end of a file lies in an offline block only as it did when that was released: what makes a file longer needs the block
/// with its end ([Attributes#extend]).
public final class Archive {
    /// Extents moved or released by one operation.
    private static final int EXTENTS_PER_STEP = 256;
    private static final long BLOCK = Sizes.BLOCK_BYTES;
    /// Parts are staged in any order, and between those of other files. Each 128 MiB of a file still get one place on the device.
    private static final Preallocation STAGED = new Preallocation(32_768, false);

    private static void checkRange(long offset, long length) {
        if (offset < 0 || length < 0 || offset % BLOCK != 0) throw EINVAL.failure();
        if (length > Sizes.FILE_BYTES_MAX - offset) throw EFBIG.failure();
    }

    /// Whole blocks, or up to the end of the file.
    private static boolean endsWell(Inode inode, long end) {
        return end % BLOCK == 0 || end >= inode.size;
    }

    /// @param done the block up to which a range is
    private static long bytes(long done, long offset, long length) {
        return Math.min(length, done * BLOCK - offset);
    }

    /// Frees blocks whose contents are in an archive. They are offline from then on: who needs them waits ([Offline]), and
    /// [#stage] brings them back. The file is what it was, its times and data_version too. What was allocated beforehand and not
    /// written becomes a hole.
    ///
    /// ESTALE when the file has changed since it had this `version`. Whole blocks, or up to the file's end. In the middle of
    /// extents ENOSPC when metadata is scarce.
    ///
    /// @param keepPreallocated what was allocated beforehand stays, so that its first write needs no space
    /// @return how many bytes of the range are done; less than `length`: call again for the rest
    public static long release(Tx tx, long ino, long version, long offset, long length, boolean keepPreallocated) {
        checkRange(offset, length);
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadRegular(tx, ino);
        if (!endsWell(inode, offset + length)) throw EINVAL.failure();
        if (version != inode.dataVersion) throw ESTALE.failure();
        // The caller may have counted its own writes instead of asking for the version.
        Inodes.publishVersion(tx, inode);
        if (inode.truncating()) {
            Attributes.step(tx, inode);
            return 0;
        }
        long from = offset / BLOCK, extentsBefore = inode.extents;
        // What was allocated behind the end goes with the file's last block.
        long end = offset + length >= inode.size ? Extents.BLOCKS_MAX : (offset + length) / BLOCK;
        var taken = Extents.take(tx, inode, from, end, EXTENTS_PER_STEP, keepPreallocated ? Mapping::online : Mapping::mapped);
        for (var part : taken.parts()) {
            tx.freeData(part.blocks());
            tx.blocksMoved(ino);
            Checksums.remove(tx, inode, part);
            if (part.online()) Extents.add(tx, inode, Mapping.offline(part.first(), part.count(), version));
        }
        // The archive has zeros there: it has what was read.
        if (inode.zeroFrom / BLOCK >= from && inode.zeroFrom / BLOCK < taken.done()) inode.zeroFrom = 0;
        // A step that ends within an extent splits it only until the next step.
        if (inode.extents > extentsBefore + (taken.done() < end ? 1 : 0) && tx.metadataScarce()) throw ENOSPC.failure();
        if (!taken.parts().isEmpty()) Inodes.store(tx, inode);
        return bytes(taken.done(), offset, length);
    }

    /// Makes offline blocks holes. ESTALE when their contents had another `version`, EINVAL where blocks are on the device.
    ///
    /// The file keeps its data_version if only the caller's archive knows the contents. A sum or a tier's copy would go on describing
    /// the former ones, so a file that has either gets a new version. Its data_seq moves in both cases.
    ///
    /// @return as [#release]
    public static long punch(Tx tx, long ino, long version, long offset, long length) {
        checkRange(offset, length);
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadRegular(tx, ino);
        if (length % BLOCK != 0 && offset + length != inode.size) throw EINVAL.failure();
        Retention.requireChangeable(tx, inode);
        long extentsBefore = inode.extents;
        var taken = Extents.take(tx, inode, offset / BLOCK, Extents.blocks(offset + length), EXTENTS_PER_STEP, mapping -> {
            if (mapping.mapped()) throw EINVAL.failure();
            return isOffline(mapping, version);
        });
        if (inode.extents > extentsBefore && tx.metadataScarce()) throw ENOSPC.failure();
        boolean described = Digests.known(tx, inode) != null || CopyNote.newest(Xattrs.notes(tx, inode)) != null;
        if (taken.parts().isEmpty()) Inodes.store(tx, inode);
        else if (described) Inodes.storeContents(tx, inode);
        else Inodes.storeDataSeq(tx, inode);
        return bytes(taken.done(), offset, length);
    }

    private static boolean isOffline(Mapping mapping, long version) {
        if (mapping.offline() && mapping.place() != version) throw ESTALE.failure();
        return mapping.offline();
    }

    // ---- from one file to another

    /// Allocates a range at the end of `from` beside the blocks of `ino` that it will join by [#stage]. It may allocate less.
    public static void prepareStage(Tx tx, long from, long fromOffset, long ino, long offset, long length) {
        var move = new Move(tx, from, fromOffset, ino, offset, length);
        long at = offset / BLOCK, end = Extents.blocks(Math.min(offset + length, move.target.size));
        if (end <= at || move.source.truncating() || Extents.atOrAfter(tx, move.source, fromOffset / BLOCK) != null) return;
        Mapping before = null, after = Mapping.offline(Extents.blocks(move.target.size), 1, 0);
        var walk = new Extents.Walk(tx, move.target, Math.max(0, at - at % STAGED.blocks() - 1));
        for (Mapping mapping; move.room-- > 0 && (mapping = walk.next()) != null && mapping.first() < after.first(); ) {
            if (mapping.mapped() && mapping.end() <= at) before = mapping;
            else if (mapping.mapped() && mapping.first() >= end) after = mapping;
        }
        var wish = STAGED.of(end, before, at, end, after);
        var fresh = tx.reserveData(end - at, wish.goal(), wish.lead(), wish.room());
        tx.referData(fresh);
        Extents.add(tx, move.source, new Mapping(fromOffset / BLOCK, fresh.count(), fresh.start(), Extents.UNWRITTEN));
        Inodes.store(tx, move.source);
    }

    /// Fills offline blocks with what another file has there, which loses it: usually one without a name, which the contents were
    /// written to as to any file. What is not offline stays, so a file may be written while it is staged, and staged twice. Times,
    /// data_version and data_seq stay.
    ///
    /// ESTALE when blocks are offline whose contents had another `version`. Whole blocks, or up to the end of both files. The
    /// other file must not have been made longer by truncate(2) within the range: EINVAL.
    ///
    /// @return as [#release]
    public static long stage(Tx tx, long from, long fromOffset, long ino, long offset, long length, long version, Time now) {
        var move = new Move(tx, from, fromOffset, ino, offset, length);
        if (length > move.available && offset + move.available < move.target.size) throw EINVAL.failure();
        if (move.endsTruncation()) return 0;
        long at = offset / BLOCK, end = Extents.blocks(offset + length);
        // One extent after the other: each may take several of the source's.
        for (var walk = new Extents.Walk(tx, move.target, at); move.room > 0; walk = new Extents.Walk(tx, move.target, at)) {
            var offline = walk.next();
            while (offline != null && offline.first() < end && !isOffline(offline, version)) offline = walk.next();
            if (offline == null || offline.first() >= end) {
                at = end;
                break;
            }
            at = move.blocks(Math.max(at, offline.first()), Math.min(end, offline.end()));
        }
        if (move.room < EXTENTS_PER_STEP) {
            Inodes.store(tx, move.target);
            move.sourceChanged(now);
        }
        return bytes(at, offset, length);
    }

    /// Moves blocks to a hole of another file, which becomes so long at least. ENODATA when something is offline; EINVAL when it is no
    /// hole, for other than whole blocks (or up to the source's end and the end that the other file gets), and where one of the files ends
    /// within a block that the other one would have to go on after.
    ///
    /// @return as [#release]
    public static long move(Tx tx, long from, long fromOffset, long to, long toOffset, long length, Time now) {
        var move = new Move(tx, from, fromOffset, to, toOffset, length);
        Retention.requireChangeable(tx, move.target);
        if (length == 0 || fromOffset >= move.source.size) return length;
        if (move.source.offlineBlocks + move.target.offlineBlocks > 0) throw ENODATA.failure();
        long end = toOffset + length;
        boolean goesOn = end > move.target.size && move.target.size % BLOCK != 0;
        if (length > move.available || move.target.zeroFrom != 0 || goesOn) throw EINVAL.failure();
        if (move.endsTruncation()) return 0;
        var there = Extents.atOrAfter(tx, move.target, toOffset / BLOCK);
        if (there != null && there.first() < Extents.blocks(end)) throw EINVAL.failure();
        long done = bytes(move.blocks(toOffset / BLOCK, Extents.blocks(end)), toOffset, length);
        UncheckedNote.add(tx, move.target, move.received);
        move.target.size = Math.max(move.target.size, toOffset + done);
        move.target.touched(now);
        Inodes.storeContents(tx, move.target);
        move.sourceChanged(now);
        return done;
    }

    /// A range of one file that goes to another.
    private static final class Move {
        private final Tx tx;
        final Inode source, target;
        private final long shift;
        /// Bytes that the source has from the range's beginning on. What its last block holds behind them means nothing.
        final long available;
        /// Extents that may still be moved by this operation.
        int room = EXTENTS_PER_STEP;
        final List<Mapping> received = new ArrayList<>();

        Move(Tx tx, long from, long fromOffset, long to, long toOffset, long length) {
            checkRange(fromOffset, length);
            checkRange(toOffset, length);
            if (from == to) throw EINVAL.failure();
            Inodes.lockBoth(tx, from, to, LockMode.WRITE);
            this.tx = tx;
            source = Inodes.loadRegular(tx, from);
            target = Inodes.loadRegular(tx, to);
            Retention.requireChangeable(tx, source);
            shift = (toOffset - fromOffset) / BLOCK;
            long zeros = source.zeroFrom / BLOCK;
            // There the device holds something else than zeros.
            boolean hidden = source.zeroFrom != 0 && zeros >= fromOffset / BLOCK && zeros < Extents.blocks(fromOffset + length);
            if (hidden || !endsWell(source, fromOffset + length) || !endsWell(target, toOffset + length)) throw EINVAL.failure();
            available = source.size - fromOffset;
        }

        /// One step of it, if there is one: nothing else may be done before.
        boolean endsTruncation() {
            if (!source.truncating() && !target.truncating()) return false;
            Attributes.step(tx, source.truncating() ? source : target);
            return true;
        }

        /// Gives blocks of the target what the source has in their place, instead of what they have.
        ///
        /// @return the block up to which it is done
        long blocks(long first, long end) {
            var taken = Extents.take(tx, source, first - shift, end - shift, room, Mapping::mapped);
            long done = taken.done() + shift;
            Extents.take(tx, target, first, done, Integer.MAX_VALUE, Mapping::offline);
            for (var part : taken.parts()) {
                if (part.online() && Checksums.areKept(tx))
                    Checksums.put(tx, target, part.first() + shift, Checksums.get(tx, source.ino, part.first(), part.end()));
                Checksums.remove(tx, source, part);
                received.add(new Mapping(part.first() + shift, part.count(), part.place(), part.flags()));
                Extents.add(tx, target, received.getLast());
            }
            // The source may have had more bytes in the block that is the target's last one now.
            if (!Checksums.areKept(tx)) tx.cut(target.ino);
            room -= taken.items() + 1;
            return done;
        }

        void sourceChanged(Time now) {
            source.touched(now);
            Inodes.storeContents(tx, source);
        }
    }

    // ---- attributes

    /// Gives a file attributes that it had in an archive; a new one may get its size, with all contents offline.
    public static void restore(Tx tx, long ino, Restored attributes) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.load(tx, ino);
        if (attributes.retained() == null || attributes.retained() && !attributes.onlyRetains()) Retention.requireChangeable(tx, inode);
        if (attributes.retained() != null) {
            if (!inode.isRegular()) throw EINVAL.failure();
            Retention.set(tx, inode, attributes.retained() ? Retention.WITHOUT_END : 0);
        }
        boolean contents = attributes.dataVersion() != null || attributes.size() != null || attributes.offline();
        if (contents) restoreContents(tx, inode, attributes);
        if (attributes.ctime() != null) inode.ctimeExactly(attributes.ctime());
        if (attributes.crtime() != null) inode.crtime(attributes.crtime());
        if (attributes.project() != null) inode.project = attributes.project();
        if (contents) Inodes.storeDataSeq(tx, inode);
        else Inodes.store(tx, inode);
    }

    private static void restoreContents(Tx tx, Inode inode, Restored attributes) {
        long version = attributes.dataVersion() == null ? 0 : attributes.dataVersion(), size = attributes.size() == null ? 0 : attributes.size();
        // Without a version there is nothing that could be staged by it.
        boolean possible = inode.isRegular() && inode.dataVersion == 0 && inode.extents == 0 && size >= 0
                && (version > 0 || attributes.dataVersion() == null && size == 0) && (size > 0 || !attributes.offline());
        if (!possible) throw EINVAL.failure();
        if (size > Sizes.FILE_BYTES_MAX) throw EFBIG.failure();
        inode.dataVersion = version;
        inode.size = size;
        if (attributes.offline()) Extents.add(tx, inode, Mapping.offline(0, Extents.blocks(size), version));
    }

    /// Sets and removes hidden attributes of a file, all or none; EINVAL for others. ESTALE when its contents have another version than
    /// the notes are about, or the `expected` attributes have other values.
    ///
    /// @param whileExists another inode that has to be there, or ESTALE; 0: none
    public static void note(Tx tx, long ino, long version, long whileExists, List<Xattrs.Note> expected, List<Xattrs.Note> notes,
            Time now) {
        if (whileExists != 0 && whileExists < ino) tx.lockInode(whileExists, LockMode.READ);
        tx.lockInode(ino, LockMode.WRITE);
        if (whileExists != 0) {
            tx.lockInode(whileExists, LockMode.READ);
            var other = Inodes.loadOrNull(tx, whileExists);
            if (other == null || other.nlink == 0) throw ESTALE.failure();
        }
        if (Inodes.load(tx, ino).dataVersion != version) throw ESTALE.failure();
        for (var note : expected)
            if (!Arrays.equals(Xattrs.valueOrNull(tx, Inodes.load(tx, ino), note.name()), note.value())) throw ESTALE.failure();
        for (var note : notes) {
            var tags = Tags.of(note.name());
            if (tags == null || !tags.hidden()) throw EINVAL.failure();
            if (note.value() != null) Xattrs.set(tx, ino, note.name(), note.value(), 0, false, now);
            else if (Xattrs.valueOrNull(tx, Inodes.load(tx, ino), note.name()) != null) Xattrs.remove(tx, ino, note.name(), now);
        }
    }

    /// Ends with [Offline] when a part of the range is.
    public static void requireContents(Tx tx, long ino, long offset, long length) {
        if (offset < 0 || length < 0) throw EINVAL.failure();
        tx.lockInode(ino, LockMode.READ);
        var inode = Inodes.loadRegular(tx, ino);
        long end = Extents.blocks(length > inode.size - offset ? inode.size : offset + length);
        if (inode.offlineBlocks == 0) return;
        var walk = new Extents.Walk(tx, inode, offset / BLOCK);
        for (Mapping mapping; (mapping = walk.next()) != null && mapping.first() < end; ) {
            long first = Math.max(offset / BLOCK, mapping.first());
            if (mapping.offline()) throw mapping.absent(ino, first, Math.min(end, mapping.end()) - first, 0);
        }
    }

    private Archive() {}
}
