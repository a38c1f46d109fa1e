package dev.cairn.fuse.admin;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.calls.Call;
import dev.cairn.fuse.calls.Ioctls;
import dev.cairn.fuse.calls.Privileges;
import dev.cairn.fuse.calls.Program;
import dev.cairn.fuse.calls.Request;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;

/// The mount's side of [AdminIoctl]: reads the request, checks who asks, and runs its row of [AdminTable]. An error is part of the reply.
public final class AdminCall implements Call {
    /// Ends a request with an error and a reason for the user.
    static final class Refusal extends RuntimeException {
        private static final long serialVersionUID = 1;
        private final Errno errno;

        Refusal(Errno errno, String why) {
            super(why, null, false, false);
            this.errno = errno;
        }
    }

    final Request request;
    final AdminRequest asked;
    final LongReplies longReplies;
    private final AdminTable.Row row;
    private boolean durable;
    /// Null until the kernel has been asked.
    private Boolean operator;

    /// Makes the calls of one mount, which share its long replies.
    public static Function<Request, Call> ofOneMount(LongReplies longReplies) {
        return request -> new AdminCall(request, longReplies);
    }

    private AdminCall(Request request, LongReplies longReplies) {
        this.request = request;
        this.longReplies = longReplies;
        var buffer = request.buffer;
        int inBytes = buffer.argU32(FuseProtocol.IOCTL_IN_SIZE);
        if (inBytes < 4 || inBytes > AdminIoctl.BUFFER_BYTES || buffer.argU32(FuseProtocol.IOCTL_OUT_SIZE) != AdminIoctl.BUFFER_BYTES)
            throw Errno.EINVAL.failure();
        var message = AdminIoctl.read(buffer.argument(FuseProtocol.IOCTL_BYTES, inBytes), 0, inBytes);
        if (message == null) throw Errno.EINVAL.failure();
        try {
            asked = AdminRequest.parseFrom(message);
        } catch (InvalidProtocolBufferException _) {
            throw Errno.EPROTO.failure();
        }
        row = AdminTable.row(asked.getBodyCase());
        if (row.ioctl() != Ioctls.command(buffer)) throw Errno.EINVAL.failure();
    }

    @Override
    public void serve() {
        // Notes are one short operation, as a setxattr is. A commit after it would have the call begin again.
        if (row.ioctl() != Ioctls.QUESTION && (!asked.hasWriteNotes() || request.calls.durability.all())) request.mayWait();
        var reply = AdminReply.newBuilder();
        try {
            admit();
            row.handler().accept(this, reply);
            if (durable) commit();
        } catch (Refusal e) {
            reply.clear().setErrno(e.errno.number()).setWhy(e.getMessage());
        } catch (Errno.Failure e) {
            reply.clear().setErrno(e.errno().number()).setWhy(e.errno().name());
        }
        if (reply.build().getSerializedSize() > AdminIoctl.MESSAGE_BYTES_MAX) longReplies.keep(reply);
        var body = request.buffer.body();
        body.asSlice(0, FuseProtocol.IOCTL_OUT_BYTES).fill((byte) 0);
        int bytes = AdminIoctl.write(reply.build().toByteArray(), body, FuseProtocol.IOCTL_OUT_BYTES);
        request.buffer.bodyIs(FuseProtocol.IOCTL_OUT_BYTES + bytes);
    }

    private void admit() {
        if (asked.getProtocol() != AdminIoctl.PROTOCOL)
            throw new Refusal(Errno.EPROTO, "the mount speaks protocol %d, the request is of %d: cairn's versions differ"
                    .formatted(AdminIoctl.PROTOCOL, asked.getProtocol()));
        if (request.buffer.isAboutSnapshotsDirectory() && row.ioctl() != Ioctls.SNAPSHOTS && !asked.hasStatVolume()
                && !asked.hasGetReplyPart())
            throw new Refusal(Errno.EINVAL, "this directory only lists the snapshots; name one of them, or the mount");
        if (request.isInSnapshot() && row.ioctl() == Ioctls.ARCHIVE) throw new Refusal(Errno.EROFS, "a snapshot cannot be changed");
        if (row.who() == AdminTable.Who.ROOT && !Privileges.isRoot(request.buffer)) throw notPermitted("root");
        if (row.who() == AdminTable.Who.OPERATOR || asked.getIno() != 0) requireOperator();
        if (AdminTable.changes(asked.getBodyCase()) && isOnReadOnlyMount())
            throw new Refusal(Errno.EROFS, "the mount is read-only; use a writable one");
    }

    /// An agent and `cairn sum` send these for each file. Reading their mount table each time would cost more than the request itself.
    private boolean isOnReadOnlyMount() {
        var mounts = request.calls.readOnlyMounts;
        boolean frequent = switch (asked.getBodyCase()) {
            case TAKE_WAITS -> true;
            case WRITE_NOTES -> asked.getIno() != 0 || !asked.getWriteNotes().getSha256().isEmpty();
            case PREPARE_STAGE, MOVE_BLOCKS, RELEASE -> asked.getIno() != 0;
            default -> false;
        };
        return (!frequent || mounts.wasUsedBy(request)) && mounts.isUsedBy(request);
    }

    Refusal notPermitted(String allowed) {
        var why = "only " + allowed + " may do this";
        if (request.buffer.pid() == 0) why += ", and the node cannot see this process: run both in one pid namespace";
        else if (request.buffer.uid() == 0) why += ", and uid 0 counts only with CAP_SYS_ADMIN in the node's user namespace";
        else if (request.buffer.uid() == Libc.effectiveUid() && !isOperator()) why += ", and not from another user namespace";
        return new Refusal(Errno.EPERM, why);
    }

    private void commit() {
        try {
            request.commit();
        } catch (Errno.Failure e) {
            throw new Refusal(e.errno(), "it is done, but not durable");
        }
    }

    /// Root, and the user who runs the node.
    boolean isOperator() {
        if (operator == null) operator = Privileges.isOperator(request.buffer);
        return operator;
    }

    Credentials credentials() {
        if (isOperator()) return Credentials.ROOT;
        // A group can also take a right away, so unknown groups are not the same as none.
        if (request.buffer.pid() == 0) throw notPermitted("a caller whose groups are known");
        var gids = new HashSet<>(Set.of(request.buffer.gid()));
        Program.groups(request.buffer.pid()).forEach(gid -> gids.add(gid.intValue()));
        return new Credentials(false, request.buffer.uid(), gids);
    }

    void requireOperator() {
        if (!isOperator()) throw notPermitted("root and the node's user");
    }

    /// The inode that is meant.
    long ino() {
        return asked.getIno() != 0 ? asked.getIno() : request.buffer.node();
    }

    /// Looks at the live volume, or at the snapshot that the request is about.
    <T> T read(OperationKind kind, Function<ReadTx, T> attempt) {
        return request.read(kind, attempt, _ -> {});
    }

    <T> T run(OperationKind kind, Function<Tx, T> attempt) {
        durable |= kind.hold() != Operation.Hold.READ && request.calls.durability.all();
        return request.run(kind, attempt);
    }

    void apply(OperationKind kind, Consumer<Tx> attempt) {
        run(kind, tx -> {
            attempt.accept(tx);
            return null;
        });
    }

    /// The change is committed before it is answered, also where the mount has no `sync`.
    void makeDurable() {
        durable = true;
    }
}
