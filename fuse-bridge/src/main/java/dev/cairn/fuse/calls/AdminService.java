package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.filesystem.Digests;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.FileSystem;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ForgetNames;
import dev.cairn.proto.ForgetNamesReply;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.HiddenXattrsReply;
import dev.cairn.proto.InoPath;
import dev.cairn.proto.InoPathReply;
import dev.cairn.proto.InodeIndex;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.MapExtentsReply;
import dev.cairn.proto.Note;
import dev.cairn.proto.SearchXattrs;
import dev.cairn.proto.SearchXattrsReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SetLimits;
import dev.cairn.proto.SetProject;
import dev.cairn.proto.SetRetention;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.StatVolumeReply;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalsRead;
import dev.cairn.proto.WalkInodes;
import dev.cairn.proto.WalkInodesReply;
import dev.cairn.proto.WalkXattrIndex;
import dev.cairn.proto.WalkXattrIndexReply;
import dev.cairn.proto.XattrPosition;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;

/// The mount's side of [AdminIoctl]: each request is one attempt of a reading operation.
final class AdminService {
    private static final int ROWS_MAX = (AdminIoctl.MESSAGE_BYTES_MAX - 64) / AdminIoctl.WALK_ROW_BYTES_MAX;

    private static final int EXTENTS_MAX = (AdminIoctl.MESSAGE_BYTES_MAX - 64) / AdminIoctl.EXTENT_ROW_BYTES_MAX;

    private static final int TOTALS_MAX = (AdminIoctl.MESSAGE_BYTES_MAX - 64) / AdminIoctl.TOTAL_ROW_BYTES_MAX;

    /// Names are up to 255 bytes long.
    private static final int NAMES_MAX = (AdminIoctl.MESSAGE_BYTES_MAX - 64) / 260;
    /// What agents note is much shorter, and one long value is not to hide all others.
    private static final int NOTE_BYTES_MAX = 1024;

    private static final LongReplies LONG_REPLIES = new LongReplies();

    private AdminService() {}

    static void ioctl(RequestBuffer r, Calls calls, Tx tx) {
        answer(r, reply(request(r), r, calls, tx));
    }

    static AdminRequest request(RequestBuffer r) {
        r.need(IOCTL_BYTES);
        int command = r.argU32(IOCTL_COMMAND);
        int inBytes = r.argU32(IOCTL_IN_SIZE), outBytes = r.argU32(IOCTL_OUT_SIZE);
        if (inBytes < 4 || inBytes > AdminIoctl.BUFFER_BYTES || outBytes != AdminIoctl.BUFFER_BYTES)
            throw Errno.EINVAL.failure();
        var message = AdminIoctl.read(r.argument(IOCTL_BYTES, inBytes), 0, inBytes);
        if (message == null) throw Errno.EINVAL.failure();
        AdminRequest request;
        try {
            request = AdminRequest.parseFrom(message);
        } catch (InvalidProtocolBufferException e) {
            throw Errno.EPROTO.failure();
        }
        if (command != AdminIoctl.command(request)) throw Errno.EINVAL.failure();
        return request;
    }

    static void answer(RequestBuffer r, AdminReply reply) {
        r.body().asSlice(0, IOCTL_OUT_BYTES).fill((byte) 0);
        var fitting = reply.getSerializedSize() > AdminIoctl.MESSAGE_BYTES_MAX ? LONG_REPLIES.firstPart(reply) : reply;
        int bytes = AdminIoctl.write(fitting.toByteArray(), r.body(), IOCTL_OUT_BYTES);
        r.bodyIs(IOCTL_OUT_BYTES + bytes);
    }

    private static AdminReply reply(AdminRequest request, RequestBuffer r, Calls calls, Tx tx) {
        if (request.getProtocol() != AdminIoctl.PROTOCOL) return otherProtocol(request);
        try {
            return switch (request.getBodyCase()) {
                case WALK_INODES -> walk(request.getWalkInodes(), calls, tx);
                case GET_REPLY_PART -> LONG_REPLIES.part(request.getGetReplyPart().getTicket(), request.getGetReplyPart().getOffset());
                case INO_PATH -> path(request.getInoPath(), r, calls, tx);
                case STAT_MORE -> {
                    var notes = request.getStatMore().getNotes();
                    yield !notes.isEmpty() && !isOperator(r) ? rootOnly() : statMore(node(request, r), notes, request.getStatMore().getSha256(), r, calls, tx);
                }
                case STAT_VOLUME -> AdminReply.newBuilder().setStatVolume(StatVolumeReply.newBuilder()
                        .setFsid(calls.settings.fsid()).setRid(calls.settings.rid().getAsLong())
                        .setFormat(tx.format()).setCommittedSeq(tx.horizon()).setSpace(calls.fileSystem.statfs(tx, r.node()))).build();
                case MAP_EXTENTS -> extents(request.getMapExtents(), node(request, r), calls, tx);
                case GET_TOTALS -> totals(request.getGetTotals(), r, tx);
                case SET_PROJECT -> project(request.getSetProject(), r, calls, tx);
                case SET_RETENTION -> retention(request.getSetRetention(), r, calls, tx);
                case FORGET_NAMES -> !isOperator(r) ? rootOnly() : forget(request.getForgetNames(), calls, tx);
                case SET_LIMITS -> limits(request.getSetLimits(), r, tx);
                case SEARCH_XATTRS -> r.uid() != 0 ? rootOnly() : search(request.getSearchXattrs(), calls, tx);
                case WALK_XATTR_INDEX -> r.uid() != 0 ? rootOnly() : positions(request.getWalkXattrIndex(), calls, tx);
                case HIDDEN_XATTRS -> hidden(request.getHiddenXattrs().getSkip(), r, calls, tx);
                default -> refused(Errno.ENOSYS, "the mount does not know this request");
            };
        } catch (Errno.Failure e) {
            return refused(e.errno(), e.errno().name());
        }
    }

    static AdminReply otherProtocol(AdminRequest request) {
        return refused(Errno.EPROTO, "the mount speaks protocol %d, the request is of %d: cairn's versions differ"
                .formatted(AdminIoctl.PROTOCOL, request.getProtocol()));
    }

    /// The inode that is meant.
    static long node(AdminRequest request, RequestBuffer r) {
        if (request.getIno() == 0) return r.node();
        if (!isOperator(r)) throw Errno.EPERM.failure();
        return request.getIno();
    }

    /// Root, and who runs the node.
    static boolean isOperator(RequestBuffer r) {
        return r.uid() == 0 || r.uid() == Libc.effectiveUid();
    }

    static AdminReply refused(Errno errno, String why) {
        return AdminReply.newBuilder().setErrno(errno.number()).setWhy(why).build();
    }

    private static AdminReply walk(WalkInodes walk, Calls calls, Tx tx) {
        if (walk.getIndex() != InodeIndex.META_SEQ && walk.getIndex() != InodeIndex.DATA_SEQ)
            return refused(Errno.EINVAL, "there is no such index");
        var rows = WalkInodesReply.newBuilder();
        calls.fileSystem.walkInodes(tx, walk.getIndex() == InodeIndex.DATA_SEQ, new FileSystem.Change(walk.getFirstMajor(), walk.getFirstIno()),
                new FileSystem.Change(walk.getLastMajor(), walk.getLastIno()), change -> {
                    if (rows.getRowsCount() == ROWS_MAX) {
                        rows.setMore(true);
                        return false;
                    }
                    rows.addRows(WalkInodesReply.Row.newBuilder().setMajor(change.seq()).setIno(change.ino()));
                    return true;
                });
        return AdminReply.newBuilder().setWalkInodes(rows).build();
    }

    /// Paths lead through directories that the caller may not be able to search: for root alone. FUSE does not tell
    /// capabilities, so uid 0 stands for CAP_DAC_READ_SEARCH.
    private static AdminReply path(InoPath asked, RequestBuffer r, Calls calls, Tx tx) {
        if (r.uid() != 0) return refused(Errno.EPERM, "only root may ask for the paths of an inode");
        var path = calls.fileSystem.inoPath(tx, asked.getIno(), asked.getAfterDir(), asked.getAfterPos());
        var reply = InoPathReply.newBuilder();
        if (path != null && asked.getOnlyName()) {
            reply.setFound(true).setPath(ByteString.copyFrom(lastName(path.bytes()))).setDir(path.dir()).setPos(path.pos());
        } else if (path != null) {
            reply.setFound(true).setPath(ByteString.copyFrom(path.bytes())).setDir(path.dir()).setPos(path.pos());
        }
        return AdminReply.newBuilder().setInoPath(reply).build();
    }

    private static byte[] lastName(byte[] path) {
        int from = path.length;
        while (from > 0 && path[from - 1] != '/') from--;
        return Arrays.copyOfRange(path, from, path.length);
    }

    private static AdminReply extents(MapExtents asked, long node, Calls calls, Tx tx) {
        var rows = MapExtentsReply.newBuilder();
        calls.fileSystem.mapExtents(tx, node, asked.getFirstBlock(), (logical, place, count, unwritten, offline) -> {
            if (rows.getRowsCount() == EXTENTS_MAX) {
                rows.setMore(true);
                return false;
            }
            var row = rows.addRowsBuilder().setLogical(logical).setCount(count).setUnwritten(unwritten).setOffline(offline);
            if (offline) row.setDataVersion(place);
            else row.setPhysical(place);
            return true;
        });
        return AdminReply.newBuilder().setMapExtents(rows).build();
    }

    /// Root sees all counts, others their own and those of projects.
    private static AdminReply totals(GetTotals asked, RequestBuffer r, Tx tx) {
        var reply = TotalsRead.newBuilder();
        var groups = r.uid() == 0 ? null : Groups.ofProcess(r.pid());
        // What was done before the question, on any machine, is counted then.
        tx.horizon();
        for (var total : tx.ask(ServerRequest.newBuilder().setGetTotals(asked.toBuilder().setMost(TOTALS_MAX))).getTotalsRead().getTotalsList()) {
            boolean visible = groups == null || switch (total.getKind()) {
                case USER -> total.getId() == Integer.toUnsignedLong(r.uid());
                case GROUP -> total.getId() == Integer.toUnsignedLong(r.gid()) || groups.contains(total.getId());
                case PROJECT -> true;
                case XATTR, UNSPECIFIED, UNRECOGNIZED -> false;
            };
            reply.addTotals(visible ? total : total.toBuilder().clearCounts().clearLimits().build());
        }
        return AdminReply.newBuilder().setTotalsRead(reply).build();
    }

    private static AdminReply rootOnly() {
        return refused(Errno.EPERM, "only root may search the volume");
    }

    private static AdminReply search(SearchXattrs asked, Calls calls, Tx tx) {
        var found = SearchXattrsReply.newBuilder();
        calls.fileSystem.searchXattrs(tx, asked.getName().toByteArray(), asked.getFirstIno(), ino -> {
            if (found.getInosCount() == ROWS_MAX) {
                found.setMore(true);
                return false;
            }
            found.addInos(ino);
            return true;
        });
        return AdminReply.newBuilder().setSearchXattrs(found).build();
    }

    private static AdminReply positions(WalkXattrIndex asked, Calls calls, Tx tx) {
        var rows = WalkXattrIndexReply.newBuilder();
        calls.fileSystem.walkPositions(tx, position(asked.getFirst()), position(asked.getLast()), at -> {
            // An extent's row is three numbers as well.
            if (rows.getRowsCount() == EXTENTS_MAX) {
                rows.setMore(true);
                return false;
            }
            rows.addRows(XattrPosition.newBuilder().setMajor(at.major()).setMinor(at.minor()).setIno(at.ino()));
            return true;
        });
        return AdminReply.newBuilder().setWalkXattrIndex(rows).build();
    }

    private static FileSystem.Position position(XattrPosition at) {
        return new FileSystem.Position(at.getMajor(), at.getMinor(), at.getIno());
    }

    private static AdminReply hidden(int skip, RequestBuffer r, Calls calls, Tx tx) {
        var names = HiddenXattrsReply.newBuilder();
        for (var name : hiddenNames(r.node(), calls, tx)) {
            if (skip-- > 0) continue;
            if (names.getNamesCount() == NAMES_MAX) {
                names.setMore(true);
                break;
            }
            names.addNames(name);
        }
        return AdminReply.newBuilder().setHiddenXattrs(names).build();
    }

    private static List<ByteString> hiddenNames(long node, Calls calls, Tx tx) {
        return Arrays.stream(new String(calls.fileSystem.hiddenXattrs(tx, node), StandardCharsets.ISO_8859_1).split("\0"))
                .filter(name -> !name.isEmpty()).map(name -> ByteString.copyFrom(name, StandardCharsets.ISO_8859_1)).toList();
    }

    private static AdminReply project(SetProject set, RequestBuffer r, Calls calls, Tx tx) {
        if (r.uid() != 0) return refused(Errno.EPERM, "only root may change what counts for a project");
        calls.fileSystem.setProject(tx, inos(set.getInosList(), r), set.getProject());
        return AdminReply.getDefaultInstance();
    }

    private static long[] inos(List<Long> given, RequestBuffer r) {
        return given.isEmpty() ? new long[] {r.node()} : given.stream().mapToLong(Long::longValue).toArray();
    }

    private static AdminReply retention(SetRetention set, RequestBuffer r, Calls calls, Tx tx) {
        if (r.uid() != 0) return refused(Errno.EPERM, "only root may retain files");
        if (set.getUntil() < 0) return refused(Errno.EINVAL, "there is no such time");
        calls.fileSystem.setRetention(tx, inos(set.getInosList(), r), set.getUntil());
        return AdminReply.getDefaultInstance();
    }

    private static AdminReply forget(ForgetNames asked, Calls calls, Tx tx) {
        long through = asked.getThrough() == 0 ? tx.horizon() : asked.getThrough();
        return AdminReply.newBuilder().setForgetNames(ForgetNamesReply.newBuilder().setThrough(through)
                .setMore(calls.fileSystem.forgetNames(tx, through))).build();
    }

    private static AdminReply limits(SetLimits set, RequestBuffer r, Tx tx) {
        if (r.uid() != 0) return refused(Errno.EPERM, "only root may set limits");
        boolean ofXattrs = set.getTotal().getKind() == TotalCounts.Kind.XATTR;
        if (ofXattrs && tx.format() < Formats.V3) return refused(Errno.EINVAL, "limits of totl. sums need format 3; run 'cairn upgrade'");
        if (!ofXattrs && set.getTotal().getId() == 0) return refused(Errno.EINVAL, "root has no limits, and neither has what is of no project");
        tx.ask(ServerRequest.newBuilder().setSetLimits(set));
        return AdminReply.getDefaultInstance();
    }

    /// @param notes how the names of the hidden attributes begin that are wanted; empty: none
    private static AdminReply statMore(long node, ByteString notes, boolean sha256, RequestBuffer r, Calls calls, Tx tx) {
        var inode = calls.fileSystem.getattr(tx, node);
        var stat = StatMoreReply.newBuilder().setIno(inode.ino).setMetaSeq(inode.metaSeq)
                .setDataSeq(inode.dataSeq).setDataVersion(inode.dataVersion).setOnlineBlocks(inode.onlineBlocks)
                .setOfflineBlocks(inode.offlineBlocks).setCrtimeSec(inode.crtimeSec).setCrtimeNsec(inode.crtimeNsec)
                .setCtimeSec(inode.ctimeSec).setCtimeNsec(inode.ctimeNsec).setSize(inode.size).setProject(inode.project).setAtimeSec(inode.atimeSec)
                .setAtimeNsec(inode.atimeNsec).setMtimeSec(inode.mtimeSec).setMtimeNsec(inode.mtimeNsec).setMode(inode.mode).setLinks(inode.nlink)
                .setUid(inode.uid).setGid(inode.gid).setDevice(inode.rdev).setXattrs(inode.xattrs)
                .setRetainedUntil(inode.retainedUntil).setRetained(calls.fileSystem.isRetained(tx, inode) ? 1 : 0);
        // The kernel does not say whether the descriptor is open for reading, and a digest tells something about the contents.
        boolean mayRead = sha256 && (isOperator(r) || r.uid() == inode.uid || (inode.mode & 044) == 044);
        byte[] digest = mayRead ? Digests.known(tx, inode) : null;
        if (digest != null) stat.setSha256(ByteString.copyFrom(digest));
        if (inode.isSymlink()) stat.setTarget(ByteString.copyFrom(calls.fileSystem.readlink(tx, node)));
        if (!notes.isEmpty() && inode.xattrs > 0)
            for (var name : hiddenNames(node, calls, tx)) {
                if (!name.startsWith(notes)) continue;
                byte[] value = calls.fileSystem.getxattr(tx, node, name.toByteArray());
                if (value.length <= NOTE_BYTES_MAX) stat.addNotes(Note.newBuilder().setName(name).setValue(ByteString.copyFrom(value)));
            }
        return AdminReply.newBuilder().setStatMore(stat).build();
    }
}
