package dev.cairn.fuse.admin;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.MessageLite;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.client.Snapshots;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Page;
import dev.cairn.fuse.calls.Privileges;
import dev.cairn.fuse.calls.Program;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.InodeIndex;
import dev.cairn.proto.MapExtentsReply;
import dev.cairn.proto.Note;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.WalkInodesReply;
import dev.cairn.proto.XattrPosition;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Tx;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Function;

/// Admin requests that one reading operation answers.
final class AdminQueries {
    /// A total is a kind, nine varints, tags and lengths.
    private static final int TOTALS_MAX = (AdminIoctl.MESSAGE_BYTES_MAX - 64) / 103;
    /// What agents note is much shorter, and one long value is not to hide all others.
    private static final int NOTE_BYTES_MAX = 1024;

    private AdminQueries() {}

    /// Each attempt fills a page of its own.
    private static <R> Page<R> list(AdminCall call, BiConsumer<ReadTx, Page<R>> fill) {
        return call.read(OperationKind.WALK_INODES, tx -> {
            var page = new Page<R>(AdminIoctl.MESSAGE_BYTES_MAX - 64);
            fill.accept(tx, page);
            return page;
        });
    }

    private static <R extends MessageLite> boolean add(Page<R> page, R row) {
        return page.add(row, row.getSerializedSize());
    }

    static void walkInodes(AdminCall call, AdminReply.Builder reply) {
        // The index has all inodes of the volume, so it is not for a container that was given one directory.
        if (call.request.buffer.node() != Inode.ROOT_INO && !call.isOperator())
            throw call.notPermitted("root, the node's user and those who name the volume's root directory");
        var walk = call.asked.getWalkInodes();
        if (walk.getIndex() != InodeIndex.META_SEQ && walk.getIndex() != InodeIndex.DATA_SEQ)
            throw new AdminCall.Refusal(Errno.EINVAL, "there is no such index");
        Page<WalkInodesReply.Row> page = list(call, (tx, rows) -> Indexes.walk(tx, walk.getIndex() == InodeIndex.DATA_SEQ,
                new Indexes.Change(walk.getFirstMajor(), walk.getFirstIno()),
                new Indexes.Change(walk.getLastMajor(), walk.getLastIno()),
                change -> add(rows, WalkInodesReply.Row.newBuilder().setMajor(change.seq()).setIno(change.ino()).build())));
        reply.getWalkInodesBuilder().addAllRows(page.rows()).setMore(page.more());
    }

    static void mapExtents(AdminCall call, AdminReply.Builder reply) {
        long first = call.asked.getMapExtents().getFirstBlock();
        if (call.asked.getMapExtents().getSnapshots() || call.asked.getMapExtents().getCopies()) call.request.mayWait();
        Page<MapExtentsReply.Row> page = list(call, (tx, rows) -> FileData.mapExtents(tx, call.ino(), first,
                (logical, place, count, unwritten, offline) -> {
                    var row = MapExtentsReply.Row.newBuilder().setLogical(logical).setCount(count).setUnwritten(unwritten);
                    return add(rows, (offline ? row.setOffline(true).setDataVersion(place) : row.setPhysical(place)).build());
                }));
        var rows = reply.getMapExtentsBuilder().setMore(page.more());
        var snapshot = call.asked.getMapExtents().getSnapshots() ? call.request.calls.client.snapshots.openNewest() : null;
        var shared = snapshot == null ? null : call.request.calls.client.snapshots.shared(snapshot, call.ino(),
                page.rows().stream().filter(row -> !row.getOffline()).map(AdminQueries::mapping).toList());
        for (var row : page.rows()) {
            if (snapshot == null || row.getOffline()) rows.addRows(row);
            else splitAtSnapshot(shared, row, rows);
        }
        if (call.asked.getMapExtents().getCopies()) {
            var whole = List.copyOf(rows.getRowsList());
            rows.clearRows();
            for (var row : whole) rows.addAllRows(call.request.calls.client.chunks().look(map -> withPlaces(map, row)));
        }
    }

    private static List<MapExtentsReply.Row> withPlaces(ChunkMap map, MapExtentsReply.Row row) {
        if (row.getOffline() || !map.hasOwnedDevices()) return List.of(row);
        return map.chunks(Role.DATA, new Extent(row.getPhysical(), row.getCount())).stream().map(chunk -> {
            var blocks = chunk.blocks();
            var part = row.toBuilder().setLogical(row.getLogical() + blocks.start() - row.getPhysical()).setPhysical(blocks.start())
                    .setCount(blocks.count());
            for (var copy : chunk.copies()) {
                var place = part.getPlacesBuilder().addCopiesBuilder().setDevice(copy.device())
                        .setNode(map.device(copy.device()).getNodeId())
                        .setByteOffset(copy.byteOffset(blocks.start())).setCurrent(map.isIn(copy) && !map.missesAny(copy, blocks));
                if (copy.isFragment()) place.getFragmentBuilder().setK(copy.k()).setIndex(copy.index());
            }
            return part.build();
        }).toList();
    }

    private static Mapping mapping(MapExtentsReply.Row row) {
        return new Mapping(row.getLogical(), row.getCount(), row.getPhysical(), 0);
    }

    private static void splitAtSnapshot(ExtentSet inSnapshots, MapExtentsReply.Row row, MapExtentsReply.Builder into) {
        var live = mapping(row);
        long at = live.first();
        for (var blocks : inSnapshots.within(live.place(), live.blocks().end(), Integer.MAX_VALUE)) {
            var shared = live.partAt(blocks);
            if (at < shared.first()) into.addRows(part(row, live.slice(at, shared.first())));
            into.addRows(part(row, shared).setInSnapshot(true));
            at = shared.end();
        }
        if (at < live.end()) into.addRows(part(row, live.slice(at, live.end())));
    }

    private static MapExtentsReply.Row.Builder part(MapExtentsReply.Row row, Mapping blocks) {
        return row.toBuilder().setLogical(blocks.first()).setCount(blocks.count()).setPhysical(blocks.place());
    }

    static void searchXattrs(AdminCall call, AdminReply.Builder reply) {
        var search = call.asked.getSearchXattrs();
        Page<Long> page = list(call, (tx, rows) -> Indexes.search(tx, search.getName().toByteArray(), search.getFirstIno(),
                ino -> rows.add(ino, CodedOutputStream.computeUInt64SizeNoTag(ino))));
        reply.getSearchXattrsBuilder().addAllInos(page.rows()).setMore(page.more());
    }

    static void walkXattrIndex(AdminCall call, AdminReply.Builder reply) {
        var walk = call.asked.getWalkXattrIndex();
        Page<XattrPosition> page = list(call, (tx, rows) -> Indexes.positions(tx,
                position(walk.getFirst()), position(walk.getLast()),
                at -> add(rows, XattrPosition.newBuilder().setMajor(at.major()).setMinor(at.minor()).setIno(at.ino()).build())));
        reply.getWalkXattrIndexBuilder().addAllRows(page.rows()).setMore(page.more());
    }

    private static Indexes.Position position(XattrPosition at) {
        return new Indexes.Position(at.getMajor(), at.getMinor(), at.getIno());
    }

    static void hiddenXattrs(AdminCall call, AdminReply.Builder reply) {
        Page<ByteString> page = list(call, (tx, rows) -> {
            int skip = call.asked.getHiddenXattrs().getSkip();
            for (var name : hiddenNames(call, tx)) if (skip-- <= 0 && !rows.add(name, name.size())) break;
        });
        reply.getHiddenXattrsBuilder().addAllNames(page.rows()).setMore(page.more());
    }

    private static List<ByteString> hiddenNames(AdminCall call, ReadTx tx) {
        return Arrays.stream(new String(Xattrs.list(tx, call.ino(), true), StandardCharsets.ISO_8859_1).split("\0"))
                .filter(name -> !name.isEmpty()).map(name -> ByteString.copyFrom(name, StandardCharsets.ISO_8859_1)).toList();
    }

    static void inoPath(AdminCall call, AdminReply.Builder reply) {
        var asked = call.asked.getInoPath();
        var snapshot = snapshotOf(call, asked.getIno());
        long ino = snapshot.isPresent() ? SnapshotNodes.ino(asked.getIno()) : asked.getIno();
        Function<ReadTx, Indexes.Path> find = tx -> Indexes.path(tx, ino, asked.getAfterDir(), asked.getAfterPos());
        var path = snapshot.isPresent() ? find.apply(call.request.calls.client.snapshots.open(snapshot.get().getNr()))
                : call.read(OperationKind.INO_PATH, find);
        var found = reply.getInoPathBuilder();
        if (path == null) return;
        byte[] bytes = path.bytes();
        int from = asked.getOnlyName() ? bytes.length : 0;
        while (from > 0 && bytes[from - 1] != '/') from--;
        var above = snapshot.filter(_ -> !asked.getOnlyName()).map(info -> Snapshots.DIRECTORY + "/" + info.getName() + "/").orElse("");
        found.setFound(true).setPath(ByteString.copyFromUtf8(above).concat(ByteString.copyFrom(bytes, from, bytes.length - from)))
                .setDir(path.dir()).setPos(path.pos());
    }

    /// The snapshot that a st_ino belongs to; empty for a live file.
    private static Optional<SnapshotInfo> snapshotOf(AdminCall call, long stIno) {
        long bits = stIno - SnapshotNodes.ino(stIno);
        if (bits == 0) return Optional.empty();
        call.request.mayWait();
        return call.request.calls.client.snapshots.all().stream().filter(info -> SnapshotNodes.stInoBits(info) == bits).findFirst();
    }

    static void replyPart(AdminCall call, AdminReply.Builder reply) {
        call.longReplies.part(call.asked.getGetReplyPart().getTicket(), call.asked.getGetReplyPart().getOffset(), reply);
    }

    static void statVolume(AdminCall call, AdminReply.Builder reply) {
        var settings = call.request.calls.settings;
        call.read(OperationKind.STATFS, tx -> reply.getStatVolumeBuilder().setFsid(settings.fsid()).setRid(settings.rid().getAsLong())
                .setGateway(settings.isGateway()).setFormat(tx.format()).setLossCount(call.request.calls.losses.count())
                .setCommittedSeq(call.asked.getStatVolume().getWithoutSeq() ? 0 : tx.horizon())
                .setSpace(Attributes.space(tx, call.ino())).setCompliance(tx instanceof Tx live && live.compliance()));
    }

    /// Root sees all counts, others their own and those of projects.
    static void totals(AdminCall call, AdminReply.Builder reply) {
        var caller = call.request.buffer;
        var groups = Privileges.isRoot(caller) ? null : Program.groups(caller.pid());
        var totals = call.run(OperationKind.STATFS, tx -> {
            // What was done before the question, on any machine, is counted then.
            tx.horizon();
            var asked = call.asked.getGetTotals().toBuilder().setMost(TOTALS_MAX);
            return tx.ask(ServerRequest.newBuilder().setGetTotals(asked)).getTotalsRead();
        });
        var read = reply.getTotalsReadBuilder();
        for (var total : totals.getTotalsList()) {
            boolean visible = groups == null || switch (total.getKind()) {
                case USER -> total.getId() == Integer.toUnsignedLong(caller.uid());
                case GROUP -> total.getId() == Integer.toUnsignedLong(caller.gid()) || groups.contains(total.getId());
                case PROJECT -> true;
                case XATTR, UNSPECIFIED, UNRECOGNIZED -> false;
            };
            read.addTotals(visible ? total : total.toBuilder().clearCounts().clearLimits().build());
        }
    }

    static void statMore(AdminCall call, AdminReply.Builder reply) {
        if (!call.asked.getStatMore().getNotes().isEmpty()) call.requireOperator();
        StatMoreReply stat = call.read(OperationKind.GETATTR, tx -> stat(call, tx));
        reply.setStatMore(stat);
    }

    private static StatMoreReply stat(AdminCall call, ReadTx tx) {
        var inode = Attributes.getWithVersion(tx, call.ino());
        // The caller may have read the lost contents, and the version would not show that.
        if (inode.isRegular() && call.asked.getIno() == 0 && call.request.hasUntoldLoss()) throw Errno.EIO.failure();
        var stat = StatMoreReply.newBuilder().setIno(inode.ino).setMetaSeq(inode.metaSeq)
                .setDataSeq(inode.dataSeq).setDataVersion(inode.dataVersion).setOnlineBlocks(inode.onlineBlocks)
                .setOfflineBlocks(inode.offlineBlocks).setCrtimeSec(inode.crtimeSec).setCrtimeNsec(inode.crtimeNsec)
                .setCtimeSec(inode.ctimeSec).setCtimeNsec(inode.ctimeNsec).setSize(inode.size).setProject(inode.project)
                .setAtimeSec(inode.atimeSec).setAtimeNsec(inode.atimeNsec).setMtimeSec(inode.mtimeSec).setMtimeNsec(inode.mtimeNsec)
                .setMode(inode.mode).setLinks(inode.nlink).setUid(inode.uid).setGid(inode.gid).setDevice(inode.rdev).setXattrs(inode.xattrs)
                .setRetainedUntil(inode.retainedUntil).setRetained(Retention.holds(tx, inode) ? 1 : 0);
        // The kernel does not say whether the descriptor is open for reading, and a digest tells something about the contents.
        byte[] digest = call.asked.getStatMore().getSha256()
                && (call.request.buffer.uid() == inode.uid || (inode.mode & 044) == 044 || call.isOperator())
                ? Digests.known(tx, inode) : null;
        if (digest != null) stat.setSha256(ByteString.copyFrom(digest));
        if (inode.isSymlink()) stat.setTarget(ByteString.copyFrom(Namespace.readlink(tx, inode.ino)));
        var prefix = call.asked.getStatMore().getNotes();
        if (!prefix.isEmpty() && inode.xattrs > 0)
            for (var name : hiddenNames(call, tx)) {
                if (!name.startsWith(prefix)) continue;
                byte[] value = Xattrs.get(tx, inode.ino, name.toByteArray());
                if (value.length <= NOTE_BYTES_MAX) stat.addNotes(Note.newBuilder().setName(name).setValue(ByteString.copyFrom(value)));
            }
        return stat.build();
    }
}
