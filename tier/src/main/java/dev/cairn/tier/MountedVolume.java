package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.Pages;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ForgetDeleted;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.InoPath;
import dev.cairn.proto.InodeIndex;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.Note;
import dev.cairn.proto.SearchXattrs;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.StatVolume;
import dev.cairn.proto.StatVolumeReply;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.WalkInodes;
import dev.cairn.proto.WalkXattrIndex;
import dev.cairn.proto.WriteNotes;
import dev.cairn.proto.XattrPosition;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Total;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/// A mounted volume as an agent uses it. Files are called by their inode numbers, whatever their names are meanwhile.
final class MountedVolume implements AutoCloseable {
    static final long ROOT = 1;
    private static final int PATH_MAX = 4096;

    final Path root;
    private final int fd;
    private volatile boolean format3;

    private MountedVolume(Path root, int fd) {
        this.root = root;
        this.fd = fd;
    }

    /// @param dir any directory of the mount
    static MountedVolume of(Path dir) throws IOException {
        var root = rootOf(dir);
        int fd = Libc.open(root.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        if (fd < 0) throw new IOException("cannot open " + root + ": " + Libc.reason(-fd));
        return new MountedVolume(root, fd);
    }

    static Path rootOf(Path dir) throws IOException {
        var table = MountTable.read();
        var resolvable = dir;
        while (FileNames.bytes(resolvable).length >= PATH_MAX) resolvable = resolvable.getParent();
        for (var at = resolvable.toRealPath(); at != null; at = at.getParent()) {
            if (!table.cairnAt(at)) continue;
            var shown = table.at(at).orElseThrow().root();
            if (shown.getNameCount() == 0) return at;
            var whole = table.sameFileSystem(at).stream().filter(mount -> mount.root().getNameCount() == 0).findFirst();
            throw new IOException("%s is a bind mount of the volume's directory %s, and tiers belong to the whole volume: use %s"
                    .formatted(at, shown, whole.map(mount -> mount.dir().toString()).orElse("a mount of its root")));
        }
        throw new IOException(dir + " is not on a mounted Cairn volume; 'cairn status' shows what is mounted");
    }

    /// What the volume refuses is in the reply.
    ///
    /// @param ino the file that is meant; 0: none
    AdminReply ask(long ino, AdminRequest.Builder request) throws IOException {
        while (true) {
            var reply = AdminIoctl.call(fd, root, request.setIno(ino).build());
            // The mount has begun anew, or a signal has come.
            if (reply.getErrno() != Errno.EAGAIN.number() && reply.getErrno() != Errno.EINTR.number()) return reply;
        }
    }

    /// As [#ask], for what the volume has no reason to refuse.
    AdminReply get(AdminRequest.Builder request) throws IOException {
        var reply = ask(0, request);
        if (reply.getErrno() != 0) throw new IOException(root + ": " + reply.getWhy());
        return reply;
    }

    /// The volume's name in a bucket.
    String id() throws IOException {
        return Long.toHexString(volume().getFsid());
    }

    StatVolumeReply volume() throws IOException {
        return get(AdminRequest.newBuilder().setStatVolume(StatVolume.getDefaultInstance())).getStatVolume();
    }

    /// Whether agents may write what those of format 2 cannot read. A volume's format only rises.
    boolean hasFormat3() throws IOException {
        if (!format3 && volume().getFormat() >= Formats.V3) format3 = true;
        return format3;
    }

    static long wholeBlocks(long bytes) {
        return Math.ceilDiv(bytes, Sizes.BLOCK_BYTES) * Sizes.BLOCK_BYTES;
    }

    /// Bytes of a file that have contents.
    ///
    /// @param version the data_version at which they were released, if they are offline
    /// @param inSnapshot false unless it was asked for
    record Extent(long from, long to, boolean offline, long version, boolean inSnapshot) {}

    /// The extents between two offsets, cut to fit. A file that is gone has none.
    List<Extent> extents(long ino, long from, long to) throws IOException {
        return extents(ino, from, to, false);
    }

    /// @param snapshots also find out which of them a snapshot has
    List<Extent> extents(long ino, long from, long to, boolean snapshots) throws IOException {
        var extents = new ArrayList<Extent>();
        for (long at = from; at < to; ) {
            var map = MapExtents.newBuilder().setFirstBlock(at / Sizes.BLOCK_BYTES).setSnapshots(snapshots);
            var reply = ask(ino, AdminRequest.newBuilder().setMapExtents(map));
            if (isGone(reply)) return List.of();
            if (reply.getErrno() != 0) throw new IOException("cannot list the extents of inode " + ino + ": " + reply.getWhy());
            for (var row : reply.getMapExtents().getRowsList()) {
                long start = Math.max(at, row.getLogical() * Sizes.BLOCK_BYTES);
                at = Math.min(to, (row.getLogical() + row.getCount()) * Sizes.BLOCK_BYTES);
                if (start < at && !row.getUnwritten())
                    extents.add(new Extent(start, at, row.getOffline(), row.getDataVersion(), row.getInSnapshot()));
            }
            if (!reply.getMapExtents().getMore()) break;
        }
        return extents;
    }

    /// The tier numbers under which files have totals.
    List<Integer> indexesWithCopies() throws IOException {
        var found = new ArrayList<Integer>();
        for (long from = 1; from <= TierDirectory.INDEX_MAX; ) {
            var totals = get(AdminRequest.newBuilder().setGetTotals(GetTotals.newBuilder().setFirst(new Total(TotalCounts.Kind.XATTR, from, 0, 0).message())
                    .setLast(new Total(TotalCounts.Kind.XATTR, TierDirectory.INDEX_MAX, 0, 0).message()))).getTotalsRead().getTotalsList();
            if (totals.isEmpty()) break;
            totals.forEach(total -> found.add((int) total.getId()));
            from = totals.getLast().getId() + 1;
        }
        return found;
    }

    interface RowTest<T> {
        boolean holds(T row) throws IOException;
    }

    /// Goes through all pages of a list, for as long as `goOn` holds.
    private <T> void walk(AdminRequest.Builder first, Function<AdminReply, List<T>> rows, RowTest<T> goOn) throws IOException {
        for (var request = first.build(); request != null; ) {
            var page = get(request.toBuilder());
            for (var row : rows.apply(page)) if (!goOn.holds(row)) return;
            request = Pages.next(request, page);
        }
    }

    /// Walks all regular files, oldest contents first, and returns the first that passes the test, or null.
    StatMoreReply findFile(RowTest<StatMoreReply> test) throws IOException {
        var found = new AtomicReference<StatMoreReply>();
        var files = WalkInodes.newBuilder().setIndex(InodeIndex.DATA_SEQ).setLastMajor(-1).setLastIno(-1);
        walk(AdminRequest.newBuilder().setWalkInodes(files), page -> page.getWalkInodes().getRowsList(), row -> {
            var file = look(row.getIno());
            if (file != null && test.holds(file)) found.set(file);
            return found.get() == null;
        });
        return found.get();
    }

    /// With the notes of all tiers; null when the file is gone.
    StatMoreReply look(long ino) throws IOException {
        var reply = ask(ino, AdminRequest.newBuilder().setStatMore(StatMore.newBuilder().setNotes(ByteString.copyFromUtf8(Tier.NOTES))));
        if (isGone(reply)) return null;
        if (reply.getErrno() != 0) throw new IOException("inode " + ino + ": " + reply.getWhy());
        return reply.getStatMore();
    }

    /// A path from the volume's root; null when the file has no name any more.
    String path(long ino) throws IOException {
        var found = get(AdminRequest.newBuilder().setInoPath(InoPath.newBuilder().setIno(ino))).getInoPath();
        return found.getFound() ? found.getPath().toStringUtf8() : null;
    }

    static boolean isGone(AdminReply reply) {
        return reply.getErrno() == Errno.ENOENT.number() || reply.getErrno() == Errno.ESTALE.number();
    }

    /// @return false when the file has other contents or another copy by now, or is gone
    boolean note(StatMoreReply file, List<Note> notes, long whileExists) throws IOException {
        if (notes.isEmpty()) return true;
        // Otherwise an agent that moves an old copy to a new pack could overwrite the note of a newer copy.
        var expected = notes.stream().map(Note::getName).filter(name -> name.toStringUtf8().startsWith(TierCopy.attribute("")))
                .map(name -> file.getNotesList().stream().filter(seen -> seen.getName().equals(name)).findFirst()
                        .orElse(Note.newBuilder().setName(name).build())).toList();
        var reply = ask(file.getIno(), AdminRequest.newBuilder().setWriteNotes(WriteNotes.newBuilder().setDataVersion(file.getDataVersion()).addAllNotes(notes)
                .addAllExpected(expected).setWhileExists(whileExists)));
        if (isGone(reply)) return false;
        if (reply.getErrno() != 0) throw new IOException("cannot note the copy of inode " + file.getIno() + ": " + reply.getWhy());
        return true;
    }

    interface InodeSink {
        void file(long ino) throws IOException;
    }

    /// Files that have an attribute of this name.
    void having(String attribute, InodeSink sink) throws IOException {
        var search = SearchXattrs.newBuilder().setName(ByteString.copyFromUtf8(attribute));
        walk(AdminRequest.newBuilder().setSearchXattrs(search), page -> page.getSearchXattrs().getInosList(), ino -> {
            sink.file(ino);
            return true;
        });
    }

    boolean has(String attribute) throws IOException {
        return get(AdminRequest.newBuilder().setSearchXattrs(SearchXattrs.newBuilder().setName(ByteString.copyFromUtf8(attribute)))).getSearchXattrs().getInosCount() > 0;
    }

    /// Whether a file has the attribute, now or in a snapshot. Snapshots come last: one that is made after the first answer lacks it, too.
    boolean hasOrHad(String attribute) throws IOException {
        return has(attribute) || hasFormat3()
                && get(AdminRequest.newBuilder().setSearchSnapshots(ByteString.copyFromUtf8(attribute))).hasSnapshots();
    }

    /// The schedule and the first page of the snapshots.
    SnapshotList snapshots() throws IOException {
        return hasFormat3() ? get(AdminRequest.newBuilder().setGetSnapshots(GetSnapshots.getDefaultInstance())).getSnapshots()
                : SnapshotList.getDefaultInstance();
    }

    /// Files that a tier has a copy of and whose blocks are here, the longest unused first. The minor number is the second of the last use.
    ///
    /// @param after the row behind which to begin
    void here(Tier tier, XattrPosition after, RowTest<XattrPosition> goOn) throws IOException {
        var from = after.toBuilder().setMajor(tier.index()).setIno(after.getIno() + 1).build();
        var last = XattrPosition.newBuilder().setMajor(tier.index()).setMinor(-1).setIno(-1).build();
        walk(AdminRequest.newBuilder().setWalkXattrIndex(WalkXattrIndex.newBuilder().setFirst(from).setLast(last)),
                page -> page.getWalkXattrIndex().getRowsList(), goOn);
    }

    /// Files that can be brought back, those first that were deleted first.
    void deleted(RowTest<ListDeletedReply.Row> goOn) throws IOException {
        walk(AdminRequest.newBuilder().setListDeleted(ListDeleted.getDefaultInstance()), page -> page.getListDeleted().getRowsList(), goOn);
    }

    /// Takes what a tier has noted away from a deleted file. With its last copy it is gone for good.
    void forgetDeleted(long ino, List<ByteString> notes) throws IOException {
        get(AdminRequest.newBuilder().setForgetDeleted(ForgetDeleted.newBuilder().setIno(ino).addAllNotes(notes)));
    }

    /// @return a descriptor; -1 when the file is gone
    int open(long ino, int flags) throws IOException {
        int file = Libc.openInode(fd, ino, flags);
        if (file == -Errno.ESTALE.number() || file == -Errno.ENOENT.number()) return -1;
        if (file < 0) throw new IOException("cannot open inode " + ino + ": " + Libc.reason(-file)
                + (file == -Libc.EPERM ? "; an agent needs CAP_DAC_READ_SEARCH, as root has it" : ""));
        return file;
    }

    @Override
    public void close() {
        Libc.close(fd);
    }
}
