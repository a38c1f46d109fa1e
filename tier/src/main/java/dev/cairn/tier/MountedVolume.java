package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.FullVolume;
import dev.cairn.fuse.admin.StagingFile;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.ForgetDeleted;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.InoPath;
import dev.cairn.proto.InodeIndex;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.Release;
import dev.cairn.proto.SearchXattrs;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.StatVolume;
import dev.cairn.proto.TakeWaits;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.WaitsTaken;
import dev.cairn.proto.WalkInodes;
import dev.cairn.proto.WalkInodesReply;
import dev.cairn.proto.WalkXattrIndex;
import dev.cairn.proto.WriteNotes;
import dev.cairn.proto.XattrPosition;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Total;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Predicate;

/// A volume as its mount offers it to any program: by files, [AdminIoctl] and [StagingFile].
public final class MountedVolume implements Volume {
    private static final int PATH_MAX = 4096;

    public final Path root;
    private final int fd;
    private final FullVolume full;
    final AdminClient client = this::get;
    /// 0 for the live volume.
    private final int snapshotNr;
    private volatile int format;

    private MountedVolume(Path root, int fd, int snapshotNr) {
        this.snapshotNr = snapshotNr;
        this.root = root;
        this.fd = fd;
        full = new FullVolume(root);
    }

    /// @param dir any directory of the mount
    public static MountedVolume of(Path dir) throws IOException {
        var root = rootOf(dir);
        int fd = Libc.open(root.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        if (fd < 0) throw new IOException("cannot open " + root + ": " + Libc.reason(-fd));
        return new MountedVolume(root, fd, 0);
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
    public AdminReply ask(long ino, AdminRequest.Builder request) throws IOException {
        while (true) {
            var reply = AdminIoctl.call(fd, root, request.setIno(ino).build());
            // The mount has begun anew.
            if (reply.getErrno() != Errno.EAGAIN.number()) return reply;
        }
    }

    /// As [#ask], for what the volume has no reason to refuse.
    public AdminReply get(AdminRequest.Builder request) throws IOException {
        var reply = ask(0, request);
        if (reply.getErrno() != 0) throw new IOException(root + ": " + reply.getWhy());
        return reply;
    }

    /// Returns false when the file is gone or has changed, and throws for every other refusal.
    static boolean succeeded(AdminReply reply, String failure, long ino) throws IOException {
        if (reply.getErrno() == Errno.ENOENT.number() || reply.getErrno() == Errno.ESTALE.number()) return false;
        if (reply.getErrno() != 0) throw new IOException(failure + " inode " + ino + ": " + reply.getWhy());
        return true;
    }

    @Override
    public String id() throws IOException {
        return Long.toHexString(client.statVolume().getFsid());
    }

    /// A volume's format only rises.
    @Override
    public boolean hasFormat(int wanted) throws IOException {
        if (format < wanted) format = client.statVolume().getFormat();
        return format >= wanted;
    }

    @Override
    public long commit() throws IOException {
        return client.statVolume().getCommittedSeq();
    }

    @Override
    public boolean isCompliance() throws IOException {
        return client.statVolume().getCompliance();
    }

    @Override
    public Space space() throws IOException {
        var asked = AdminRequest.newBuilder().setStatVolume(StatVolume.newBuilder().setWithoutSeq(true));
        return Space.of(get(asked).getStatVolume().getSpace());
    }

    @Override
    public List<Tier> tiers() throws IOException {
        var tiers = new ArrayList<Tier>();
        for (var dir : TierDirectory.all(root)) tiers.add(dir.identity());
        return tiers;
    }

    @Override
    public TierState state(String tier) {
        return new MountedState(this, TierDirectory.below(root).resolve(tier));
    }

    @Override
    public List<Extent> extents(long ino, long from, long to, boolean snapshots) throws IOException {
        var extents = new ArrayList<Extent>();
        for (long at = from; at < to; ) {
            var map = MapExtents.newBuilder().setFirstBlock(at / Sizes.BLOCK_BYTES).setSnapshots(snapshots);
            var reply = ask(ino, AdminRequest.newBuilder().setMapExtents(map));
            if (!succeeded(reply, "cannot list the extents of", ino)) return List.of();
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

    @Override
    public List<TotalCounts> quotas() throws IOException {
        var all = GetTotals.newBuilder().setLimited(true).setFirst(new Total(TotalCounts.Kind.USER, 0).message())
                .setLast(new Total(TotalCounts.Kind.XATTR, -1, -1, -1).message());
        return client.totals(all, TotalCounts::hasLimits).stream().map(total -> total.toBuilder().clearCounts().build()).toList();
    }

    /// Goes through all pages of a list. Returns whether the visitor ended the walk.
    private <T> boolean walk(AdminRequest.Builder first, Function<AdminReply, List<T>> rows, Visitor<T> visitor) throws IOException {
        return null != client.findPage(first, page -> {
            for (var row : rows.apply(page)) if (!visitor.visit(row)) return true;
            return false;
        });
    }

    /// Walks all regular files, oldest contents first, and returns the first for which `test` returns true, or null.
    TierFile findFile(Visitor<TierFile> test) throws IOException {
        var found = new AtomicReference<TierFile>();
        files(0, 0, row -> {
            var file = file(row.getIno());
            if (file != null && test.visit(file)) found.set(file);
            return found.get() == null;
        });
        return found.get();
    }

    /// With the notes of all tiers; null when the file is gone.
    public StatMoreReply stat(long ino) throws IOException {
        var reply = ask(ino, AdminRequest.newBuilder().setStatMore(StatMore.newBuilder().setNotes(ByteString.copyFromUtf8(Tier.NOTES))));
        return succeeded(reply, "cannot look at", ino) ? reply.getStatMore() : null;
    }

    @Override
    public TierFile file(long ino) throws IOException {
        var stat = stat(ino);
        return stat == null ? null : TierFile.of(stat);
    }

    @Override
    public Name name(long ino, boolean wholePath) throws IOException {
        var reply = ask(0, AdminRequest.newBuilder().setInoPath(InoPath.newBuilder().setIno(ino).setOnlyName(!wholePath)));
        var name = reply.getInoPath();
        return succeeded(reply, "cannot find the name of", ino) && name.getFound() ? new Name(name.getDir(), name.getPath()) : null;
    }

    @Override
    public long lookUp(long dir, ByteString name) throws IOException {
        int opened = open(dir, TreeCalls.O_PATH | Libc.O_CLOEXEC);
        if (opened < 0) return 0;
        try {
            var answer = TreeCalls.stat(ByteString.copyFromUtf8("/proc/self/fd/" + opened + "/").concat(name).toByteArray());
            if (answer.errno() == Libc.ENOENT || answer.errno() == Errno.ESTALE.number()) return 0;
            if (answer.errno() != 0) throw new IOException("cannot look into directory " + dir + ": " + Libc.reason(answer.errno()));
            var parent = Libc.stat(opened).stat();
            return parent != null && answer.stat().device() == parent.device() ? answer.stat().inode() : 0;
        } finally {
            Libc.close(opened);
        }
    }

    @Override
    public CatalogueInode describe(long ino, long seq, Tier tier) throws IOException {
        return new TreeReader(this, tier).read(ino, seq);
    }

    @Override
    public boolean note(long ino, WriteNotes notes) throws IOException {
        return notes.getNotesCount() == 0 || succeeded(ask(ino, AdminRequest.newBuilder().setWriteNotes(notes)), "cannot note the copy of", ino);
    }

    @Override
    public boolean release(TierFile file, Ranges.Range range) throws IOException {
        var release = Release.newBuilder().setOffset(range.from()).setLength(range.bytes()).setDataVersion(file.version()).setKeepPreallocated(true);
        return succeeded(ask(file.ino(), AdminRequest.newBuilder().setRelease(release)), "cannot release", file.ino());
    }

    /// Direct, because a writer that waits for room keeps pages locked, and read-ahead would recall offline blocks.
    @Override
    public Reader open(TierFile file) throws IOException {
        int opened = open(file.ino(), Libc.O_RDONLY | Libc.O_DIRECT | Libc.O_NOATIME | Libc.O_CLOEXEC);
        return opened < 0 ? null : new MountedFiles.Reader(this, file, opened);
    }

    @Override
    public Staging staging(Tier tier) throws IOException {
        return new MountedFiles.Staging(StagingFile.in(TierDirectory.below(root).resolve(tier.name())));
    }

    @Override
    public boolean recall(TierFile file) throws IOException {
        return MountedFiles.recall(this, file);
    }

    @Override
    public boolean having(String attribute, Visitor<Long> visitor) throws IOException {
        var search = SearchXattrs.newBuilder().setName(ByteString.copyFromUtf8(attribute));
        return walk(AdminRequest.newBuilder().setSearchXattrs(search), page -> page.getSearchXattrs().getInosList(), visitor);
    }

    @Override
    public boolean isInSnapshot(String attribute) throws IOException {
        return hasFormat(Formats.V3) && get(AdminRequest.newBuilder().setSearchSnapshots(ByteString.copyFromUtf8(attribute))).hasSnapshots();
    }

    @Override
    public SnapshotList snapshots() throws IOException {
        return hasFormat(Formats.V3) ? client.snapshots(GetSnapshots.newBuilder()) : SnapshotList.getDefaultInstance();
    }

    @Override
    public SnapshotInfo createSnapshot(String name) throws IOException {
        return client.changeSnapshots(ChangeSnapshots.newBuilder().setCreate(ChangeSnapshots.Create.newBuilder().setName(name))).getSnapshot();
    }

    @Override
    public void deleteTemporarySnapshots(Predicate<SnapshotInfo> test) throws IOException {
        for (var snapshot : snapshots().getSnapshotsList()) {
            if (!SnapshotKind.RESTORE_POINT.includes(snapshot) || !test.test(snapshot)) continue;
            // The server refuses only a snapshot that is gone already.
            var change = ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName(snapshot.getName()));
            get(AdminRequest.newBuilder().setChangeSnapshots(change));
        }
    }

    boolean isSnapshot() {
        return snapshotNr != 0;
    }

    @Override
    public Volume snapshot(SnapshotInfo snapshot) throws IOException {
        var dir = root.resolve(".snapshots").resolve(snapshot.getName());
        int opened = Libc.open(dir.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        // Inode numbers in snapshots begin at 2^44.
        if (opened >= 0 && Libc.stat(opened).stat().inode() >>> 44 != 0) return new MountedVolume(dir, opened, snapshot.getNr());
        if (opened >= 0) Libc.close(opened);
        if (snapshots().getSnapshotsList().stream().noneMatch(other -> other.getNr() == snapshot.getNr())) return null;
        throw new IOException("cannot open " + dir + ": if a file or directory of yours is called .snapshots, rename it");
    }

    @Override
    public boolean files(long afterSeq, long afterIno, Visitor<WalkInodesReply.Row> visitor) throws IOException {
        var files = WalkInodes.newBuilder().setIndex(InodeIndex.DATA_SEQ).setFirstMajor(afterSeq).setFirstIno(afterIno + 1).setLastMajor(-1).setLastIno(-1);
        return walk(AdminRequest.newBuilder().setWalkInodes(files), page -> page.getWalkInodes().getRowsList(), visitor);
    }

    /// It opens each directory by its number, so no rename or link leads it elsewhere.
    @Override
    public void filesBelow(long top, Visitor<ListChangesReply.Row> visitor) throws IOException {
        for (var dirs = new ArrayDeque<>(List.of(top)); !dirs.isEmpty(); ) {
            long dir = dirs.pop();
            var path = path(dir);
            int opened = path == null ? -1 : open(dir, TreeCalls.O_PATH | Libc.O_CLOEXEC);
            if (opened < 0) continue;
            var self = Libc.stat(opened).stat();
            try (var entries = self != null && self.isDirectory() ? Files.newDirectoryStream(Path.of("/proc/self/fd/" + opened)) : null) {
                for (var entry : entries == null ? List.<Path>of() : entries) {
                    var answer = TreeCalls.stat(FileNames.bytes(entry));
                    if (answer.errno() == Libc.ENOENT) continue;
                    if (answer.errno() != 0) throw new IOException("cannot look into " + path + ": " + Libc.reason(answer.errno()));
                    var found = answer.stat();
                    if (found.device() != self.device()) continue;
                    long ino = isSnapshot() ? SnapshotNodes.ino(found.inode()) : found.inode();
                    if (found.isDirectory()) dirs.push(ino);
                    var row = ListChangesReply.Row.newBuilder().setIno(ino).setDir(dir).setPath(ByteString.copyFromUtf8(path + "/" + entry.getFileName()));
                    if (found.isFile() && !visitor.visit(row.build())) return;
                }
            } catch (DirectoryIteratorException e) {
                throw e.getCause();
            } finally {
                Libc.close(opened);
            }
        }
    }

    @Override
    public void listed(Tier tier, XattrPosition after, Visitor<XattrPosition> visitor) throws IOException {
        var from = after.toBuilder().setMajor(tier.index()).setIno(after.getIno() + 1).build();
        var last = XattrPosition.newBuilder().setMajor(tier.index()).setMinor(-1).setIno(-1).build();
        walk(AdminRequest.newBuilder().setWalkXattrIndex(WalkXattrIndex.newBuilder().setFirst(from).setLast(last)),
                page -> page.getWalkXattrIndex().getRowsList(), visitor);
    }

    @Override
    public boolean deleted(long afterSeq, long afterIno, Visitor<ListDeletedReply.Row> visitor) throws IOException {
        return walk(AdminRequest.newBuilder().setListDeleted(ListDeleted.newBuilder().setSeq(afterSeq).setIno(afterIno)), page -> page.getListDeleted().getRowsList(), visitor);
    }

    @Override
    public void forgetDeleted(long ino, List<ByteString> notes) throws IOException {
        get(AdminRequest.newBuilder().setForgetDeleted(ForgetDeleted.newBuilder().setIno(ino).addAllNotes(notes)));
    }

    @Override
    public ListChangesReply changes(ListChanges question) throws IOException {
        return get(AdminRequest.newBuilder().setListChanges(question)).getListChanges();
    }

    @Override
    public WaitsTaken takeWaits(TakeWaits request) throws IOException {
        return get(AdminRequest.newBuilder().setTakeWaits(request)).getWaitsTaken();
    }

    @Override
    public void failWaits(FailWaits request) throws IOException {
        get(AdminRequest.newBuilder().setFailWaits(request));
    }

    @Override
    public boolean hasAgent(List<String> tiers) throws IOException {
        var listed = get(AdminRequest.newBuilder().setListWaits(ListWaits.newBuilder().setAfter(Long.MAX_VALUE))).getWaitsListed();
        return listed.getAgentsList().stream().anyMatch(agent -> tiers.contains(agent.getTier()));
    }

    @Override
    public void awaitFull(boolean roomComes) throws IOException {
        full.await(roomComes, true);
    }

    /// @return a descriptor; -1 when the file is gone
    public int open(long ino, int flags) throws IOException {
        int generation = SnapshotNodes.generation(snapshotNr);
        int file = Libc.openInode(fd, isSnapshot() ? SnapshotNodes.prefix(snapshotNr) | ino : ino, generation, flags);
        // The kernel refuses the handle while it caches the same node of a deleted snapshot. That must not pass for a deleted file.
        if (file == -Errno.ESTALE.number() && generation > 0 && stat(ino) != null)
            throw new IOException("cannot open inode " + ino + " in " + root + ": the next snapshot will do");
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
