package dev.cairn.trees.restore;

import dev.cairn.filesystem.ContentsStamp;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.RestoreOffline;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.TakeBackBlocks;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotNodes;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.function.LongConsumer;
import org.jspecify.annotations.NullMarked;

/// Compares and copies the contents of regular files.
@NullMarked
final class FileContents {
    private static final long STEP_BYTES = 16 << 20;
    private static final int COMPARED_BYTES = 256 << 10;

    private FileContents() {}

    static AdminClient client(HeldFile file) {
        return request -> require(AdminIoctl.call(file.path(), request.build()));
    }

    static StatMoreReply statMore(HeldFile file) throws IOException {
        return client(file).stat(0);
    }

    static AdminReply require(AdminReply reply) throws IOException {
        if (reply.getErrno() != 0) {
            throw failure(reply.getErrno());
        }
        return reply;
    }

    static IOException failure(int errno) {
        return switch (Errno.of(errno)) {
            case ENOSYS -> throw new RestoreAborted("this machine's node is older than the command: run 'cairn restart DIR' first");
            case ENOLINK -> throw new RestoreAborted("a machine does not say which files it has open: 'cairn status' names it");
            default -> new IOException(HeldFile.reason(errno));
        };
    }

    /// Only what can be opened can be asked. The volume itself refuses the change of any other retained file.
    static boolean isRetained(HeldFile live) throws IOException {
        return (live.isDirectory() || live.status().type() == HeldFile.REGULAR) && Files.isReadable(live.path())
                && statMore(live).getRetained() != 0;
    }

    /// Whether [#referToTier] would succeed.
    static boolean staysOffline(HeldFile saved) throws IOException {
        return askOffline(saved, RestoreOffline.newBuilder());
    }

    private static boolean askOffline(HeldFile saved, RestoreOffline.Builder question) throws IOException {
        if (statMore(saved).getOfflineBlocks() == 0) {
            return false;
        }
        var reply = AdminIoctl.call(saved.path(), AdminRequest.newBuilder().setRestoreOffline(question).build());
        if (reply.getErrno() == Errno.ENODATA.number()) {
            return false;
        }
        require(reply);
        return true;
    }

    /// What the file counts for quotas.
    static long allocatedBytes(HeldFile file) throws IOException {
        var stat = statMore(file);
        return (stat.getOnlineBlocks() + stat.getOfflineBlocks()) * Sizes.BLOCK_BYTES;
    }

    static boolean isSameInode(HeldFile saved, HeldFile live) {
        return SnapshotNodes.ino(saved.status().ino()) == live.status().ino();
    }

    /// `punch-offline` moves no time, and shows only in the number of blocks.
    static boolean isUntouched(HeldFile saved, HeldFile live) {
        var then = saved.status();
        var now = live.status();
        return isSameInode(saved, live) && then.ctime().equals(now.ctime()) && then.mtime().equals(now.mtime())
                && then.bytes() == now.bytes() && then.sectors() == now.sectors();
    }

    /// What a comparison makes of bytes that it cannot read. A restore replaces a damaged file. An undo does so too, because damage is
    /// no later work.
    enum Unreadable { DIFFERS, IS_EQUAL }

    /// For two files of any one type. A symbolic link can be read only by its name.
    static boolean areEqual(HeldFile saved, Path savedName, HeldFile live, Path liveName, Unreadable unreadable) throws IOException {
        return switch (saved.status().type()) {
            case HeldFile.REGULAR -> areEqual(saved, live, unreadable);
            case HeldFile.SYMLINK -> isSameInode(saved, live) || Files.readSymbolicLink(savedName).equals(Files.readSymbolicLink(liveName));
            default -> saved.status().rdev() == live.status().rdev();
        };
    }

    static boolean areEqual(HeldFile saved, HeldFile live) throws IOException {
        return areEqual(saved, live, Unreadable.DIFFERS);
    }

    /// The data_version of an inode answers without a read, and so without a recall. Otherwise size and time prove nothing, but only
    /// files that agree in them are worth a comparison: an earlier restore has made those.
    private static boolean areEqual(HeldFile saved, HeldFile live, Unreadable unreadable) throws IOException {
        if (saved.status().bytes() != live.status().bytes() || !Files.isReadable(live.path())) {
            return false;
        }
        if (isSameInode(saved, live)) {
            return !ContentsStamp.of(statMore(live)).hasChangedSince(ContentsStamp.of(statMore(saved)));
        }
        return saved.status().mtime().equals(live.status().mtime())
                && (askOffline(saved, RestoreOffline.newBuilder().setEqualIno(live.status().ino()))
                        || haveSameBytes(saved, live, unreadable));
    }

    /// The blocks that a restore has taken back need no reading, and neither do the holes that both files have.
    private static boolean haveSameBytes(HeldFile saved, HeldFile live, Unreadable unreadable) throws IOException {
        long size = saved.status().bytes();
        var shared = new SharedRanges(saved, live.status().ino());
        var savedExtents = new ExtentMap(client(saved), 0, size);
        var liveExtents = new ExtentMap(client(live), 0, size);
        try (var one = new RandomAccessFile(saved.path().toFile(), "r"); var other = new RandomAccessFile(live.path().toFile(), "r")) {
            for (long at = 0; at < size; ) {
                var stretch = shared.at(at);
                // The extents of a small file would take longer to ask for than its bytes.
                long holeEnd = stretch.isShared() || size <= COMPARED_BYTES ? at : commonHoleEnd(savedExtents, liveExtents, at);
                long end = stretch.isShared() ? stretch.end() : holeEnd > at ? holeEnd : Math.min(stretch.end(), at + COMPARED_BYTES);
                if (!stretch.isShared() && holeEnd == at && !isSameRange(one, other, at, end, unreadable)) {
                    return false;
                }
                at = end;
            }
            return other.length() == size;
        }
    }

    private static boolean isSameRange(RandomAccessFile one, RandomAccessFile other, long from, long end, Unreadable unreadable) {
        try {
            return Arrays.equals(read(one, from, end), read(other, from, end));
        } catch (IOException _) {
            // The step that replaces the file meets an error of its source again, and reports it.
            return unreadable == Unreadable.IS_EQUAL;
        }
    }

    /// Returns the offset itself unless both files have a hole there.
    private static long commonHoleEnd(ExtentMap one, ExtentMap other, long offset) throws IOException {
        var first = one.at(offset);
        var second = other.at(offset);
        return first.isHole() && second.isHole() ? Math.min(first.end(), second.end()) : offset;
    }

    /// Fails if the file's data from this offset on cannot be read.
    static void requireReadable(HeldFile saved, long offset) throws IOException {
        long size = saved.status().bytes();
        var extents = new ExtentMap(client(saved), 0, size);
        try (var file = new RandomAccessFile(saved.path().toFile(), "r")) {
            for (long at = offset; at < size; ) {
                var span = extents.at(at);
                long end = span.isHole() ? span.end() : Math.min(span.end(), at + COMPARED_BYTES);
                if (!span.isHole()) {
                    read(file, at, end);
                }
                at = end;
            }
        }
    }

    private static byte[] read(RandomAccessFile file, long from, long end) throws IOException {
        return Channels.newInputStream(file.getChannel().position(from)).readNBytes((int) (end - from));
    }

    /// Gives a new file the contents as references to a tier's copy. Returns false if they cannot stay offline.
    static boolean referToTier(HeldFile saved, HeldFile empty) throws IOException {
        return askOffline(saved, RestoreOffline.newBuilder().setIntoIno(empty.status().ino()));
    }

    /// Fills holes of a file of the same size with the whole blocks that only snapshots have. Returns their bytes.
    static long takeBack(HeldFile saved, HeldFile into, LongConsumer doneBytes) throws IOException {
        long bytes = 0;
        var order = TakeBackBlocks.newBuilder().setIntoIno(into.status().ino());
        do {
            var page = client(saved).ask(AdminRequest.newBuilder().setTakeBackBlocks(order)).getBlocksTakenBack();
            bytes += page.getBlocks() * Sizes.BLOCK_BYTES;
            doneBytes.accept(page.getBlocks() * Sizes.BLOCK_BYTES);
            order.setFirstBlock(page.getNextBlock());
        } while (order.getFirstBlock() != 0);
        return bytes;
    }

    /// Copies the data at whose offsets the new file has holes. The snapshot's holes stay holes.
    ///
    /// @param present the new file's extents
    /// @param spared is left out too
    static void copy(HeldFile saved, FileChannel to, ExtentMap present, SharedRanges spared, LongConsumer doneBytes) throws IOException {
        long size = saved.status().bytes();
        try (var from = FileChannel.open(saved.path())) {
            var extents = new ExtentMap(client(saved), 0, size);
            for (long at = 0; at < size; ) {
                var span = extents.at(at);
                var there = present.at(at);
                var stretch = spared.at(at);
                long end = Math.min(span.end(), Math.min(there.end(), stretch.end()));
                if (span.isHole() || !there.isHole() || stretch.isShared()) {
                    at = end;
                    continue;
                }
                // The new file's extents count whole blocks, so they are asked again only when this range is complete.
                while (at < end) {
                    long bytes = from.transferTo(at, Math.min(STEP_BYTES, end - at), to.position(at));
                    if (bytes <= 0) {
                        throw new IOException("the snapshot's file ends at byte " + at + " of " + size);
                    }
                    at += bytes;
                    doneBytes.accept(bytes);
                }
            }
        }
    }
}
