package dev.cairn.fuse.admin;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.OfflineContents;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.calls.AttributeGuard;
import dev.cairn.fuse.calls.RemovalGuard;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.UndoSnapshots;
import org.jspecify.annotations.NullMarked;

/// The admin requests with which any user restores from a snapshot.
@NullMarked
final class AdminRestores {
    private AdminRestores() {}

    static void changeSnapshots(AdminCall call, AdminReply.Builder reply) {
        var change = call.asked.getChangeSnapshots();
        if (change.hasCreate() && !call.isOperator()) {
            // An ordinary user can have only the snapshots that expire.
            change = change.toBuilder().setCreate(change.getCreate().toBuilder().clearManual()).build();
        }
        if (!isOfOwnUndo(call, change)) {
            call.requireOperator();
        }
        reply.setSnapshotsChanged(call.request.calls.client.snapshots.change(change));
        call.request.calls.kernelCache.attributesChanged(SnapshotNodes.DIRECTORY_NODE);
    }

    private static boolean isOfOwnUndo(AdminCall call, ChangeSnapshots change) {
        var buffer = call.request.buffer;
        if (change.hasCreate()) {
            // Whoever cannot open the snapshots cannot restore, and needs none.
            return buffer.isAboutSnapshotsDirectory() && UndoSnapshots.permits(SnapshotKind.wantedBy(change.getCreate()), buffer.uid());
        }
        var name = change.getDelete().getName();
        return !change.getDelete().getForce() && UndoSnapshots.permits(SnapshotInfo.newBuilder().setName(name), buffer.uid())
                && call.request.calls.client.snapshots.list(GetSnapshots.newBuilder().setName(name)).getSnapshotsList().stream()
                        .allMatch(found -> UndoSnapshots.permits(found, buffer.uid()));
    }

    static void setGuard(AdminCall call, AdminReply.Builder reply) {
        var buffer = call.request.buffer;
        var guard = call.asked.getRestoreGuard().toBuilder().setUid(buffer.uid()).setPid(buffer.pid());
        if (guard.getOfAttributes()) {
            guard.setChecksum(call.read(OperationKind.GETATTR, tx -> AttributeGuard.checksum(tx, guard.getIno())));
        }
        if (!call.request.calls.handles.setGuard(buffer.argU64(FuseProtocol.IOCTL_HANDLE), guard.build())) {
            throw Errno.ENOTDIR.failure();
        }
    }

    static void findWriters(AdminCall call, AdminReply.Builder reply) {
        call.request.mayWait();
        reply.setWriters(RemovalGuard.writers(call.request.calls, call.ino()));
    }

    /// A file in a snapshot can be opened only for reading, so the request proves the right to its contents.
    static void restoreOffline(AdminCall call, AdminReply.Builder reply) {
        var buffer = call.request.buffer;
        if (!SnapshotNodes.isInSnapshot(buffer.node()) || buffer.isAboutSnapshotsDirectory()) {
            throw Errno.EINVAL.failure();
        }
        var calls = call.request.calls;
        var asked = call.asked.getRestoreOffline();
        int nr = calls.client.snapshots.tagged(SnapshotNodes.tag(buffer.node())).getNr();
        calls.handles.requireOfSnapshot(buffer.argU64(FuseProtocol.IOCTL_HANDLE), nr);
        var snapshot = calls.client.snapshots.open(nr);
        var saved = Attributes.get(snapshot, SnapshotNodes.ino(buffer.node()));
        var contents = OfflineContents.of(snapshot, saved);
        if (asked.hasEqualIno()) {
            var caller = call.credentials();
            call.apply(OperationKind.GETATTR, tx -> {
                var live = Attributes.get(tx, asked.getEqualIno());
                if (!caller.may(tx, live, Credentials.READ)
                        || !OfflineContents.areEqual(contents.notes(), saved, Xattrs.notes(tx, live), live)) {
                    throw Errno.ENODATA.failure();
                }
            });
        } else if (asked.hasIntoIno()) {
            call.apply(OperationKind.RESTORE, tx -> {
                if (!calls.handles.isOpenForWriting(asked.getIntoIno())) {
                    throw Errno.EBADF.failure();
                }
                contents.giveTo(tx, asked.getIntoIno(), buffer.uid(), Time.now());
            });
            calls.kernelCache.attributesChanged(asked.getIntoIno());
            // Until now only the snapshot has kept agents from deleting the copies.
            calls.client.snapshots.require(nr, false);
        }
    }
}
