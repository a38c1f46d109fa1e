package dev.cairn.fuse.admin;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.OfflineContents;
import dev.cairn.filesystem.data.WholeBlocks;
import dev.cairn.filesystem.names.GuardedRemoval;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.calls.AttributeGuard;
import dev.cairn.fuse.calls.RemovalGuard;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.UndoSnapshots;
import dev.cairn.transaction.mount.Operation;
import java.util.ArrayList;
import java.util.List;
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
        if (change.hasRestoreHold()) {
            var signed = change.toBuilder();
            signed.getRestoreHoldBuilder().getHoldBuilder().setUid(call.request.buffer.uid()).setOfOperator(call.isOperator());
            change = signed.build();
        }
        // Whoever can open the snapshots can restore.
        if (!(change.hasRestoreHold() ? call.request.buffer.isAboutSnapshotsDirectory() : isOfOwnUndo(call, change))) {
            call.requireOperator();
        }
        var changed = call.request.protection.changeSnapshots(change).toBuilder();
        reply.setSnapshotsChanged(changed.hasSnapshot() ? changed.setSnapshot(asSeenByCaller(call, changed.getSnapshot())) : changed);
        call.request.calls.kernelCache.attributesChanged(SnapshotNodes.DIRECTORY_NODE);
    }

    static void getSnapshots(AdminCall call, AdminReply.Builder reply) {
        var list = call.request.calls.client.snapshots.list(call.asked.getGetSnapshots().toBuilder().clearManifest().clearDescribeBlocks());
        var shown = list.toBuilder();
        if (list.getSchedule().hasStoredGuard()) {
            // An older server shows the guard's stored form, which has the alarms' paths.
            shown.getScheduleBuilder().setStoredGuard(ByteString.EMPTY);
        }
        if (list.hasGuard() && !call.isOperator()) {
            shown.getGuardBuilder().getAlarmsBuilderList().forEach(alarm -> alarm.getChangedBuilder().clearPath());
        }
        reply.setSnapshots(shown.clearSnapshots()
                .addAllSnapshots(list.getSnapshotsList().stream().map(snapshot -> asSeenByCaller(call, snapshot)).toList()));
    }

    private static SnapshotInfo asSeenByCaller(AdminCall call, SnapshotInfo snapshot) {
        return snapshot.getRestoreHoldsCount() == 0 || call.isOperator() ? snapshot
                : RestoreHolds.asSeenBy(call.request.buffer.uid(), snapshot);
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
        reply.setWriters(RemovalGuard.writers(call.request.calls, call.ino(), call.asked.getFindWriters().getCountsReaders()));
    }

    /// No mount opens a removed donor, so the answer about its readers stays true.
    static void freeDonor(AdminCall call, AdminReply.Builder reply) {
        if (call.request.isInSnapshot()) {
            throw Errno.EINVAL.failure();
        }
        call.request.mayWait();
        var users = RemovalGuard.writers(call.request.calls, call.ino(), true);
        if (users.getInosCount() > 0 || !users.getKnowsReaders()) {
            throw Errno.ETXTBSY.failure();
        }
        for (long next = 0; next != Outcome.STEPS_DONE; ) {
            long from = next;
            next = call.run(OperationKind.DELETE_ORPHAN, tx -> GuardedRemoval.freeDonorStep(tx, call.ino(), from));
        }
    }

    /// A file in a snapshot can be opened only for reading, so the request proves the right to its contents.
    private static int snapshotNrOfFile(AdminCall call) {
        var buffer = call.request.buffer;
        if (!SnapshotNodes.isInSnapshot(buffer.node()) || buffer.isAboutSnapshotsDirectory()) {
            throw Errno.EINVAL.failure();
        }
        int nr = call.request.calls.client.snapshots.tagged(SnapshotNodes.tag(buffer.node())).getNr();
        call.request.calls.handles.requireOfSnapshot(buffer.argU64(FuseProtocol.IOCTL_HANDLE), nr);
        return nr;
    }

    /// The answer for a directory is empty, and only tells the caller that it may ask.
    static void surveyBlocks(AdminCall call, AdminReply.Builder reply) {
        if (!call.request.isInSnapshot()) {
            throw Errno.EINVAL.failure();
        }
        call.request.mayWait();
        var asked = call.asked.getSurveyBlocks();
        var client = call.request.calls.client;
        WholeBlocks page = call.read(OperationKind.GETATTR, tx -> Attributes.get(tx, call.ino()).isRegular()
                ? new SoundPages(client, tx, call.ino()).from(asked.getFirstBlock()) : new WholeBlocks(0, List.of(), 0));
        var survey = reply.getBlocksSurveyedBuilder().setNextBlock(page.nextBlock());
        var others = new ExtentSet();
        page.extents().forEach(extent -> others.include(extent.blocks()));
        for (var shared : sharedWithLiveFile(client, page, asked.getLiveIno())) {
            survey.addSharedBuilder().setStart(shared.first()).setCount(shared.count());
            others.exclude(shared.blocks());
        }
        if (asked.getAsksServer()) {
            var kept = client.snapshots.describe(others.toList()).map(states -> Extent.of(states.getKeptList())).orElse(List.of());
            kept.forEach(others::exclude);
            survey.setKeptBlocks(Extent.blocks(kept)).addAllInUse(Extent.messages(others.toList()));
        }
    }

    private static List<Mapping> sharedWithLiveFile(VolumeClient client, WholeBlocks page, long ino) {
        var extents = page.extents();
        var shared = new ArrayList<Mapping>();
        if (ino == 0 || extents.isEmpty()) {
            return shared;
        }
        long next = extents.getFirst().first();
        do {
            long first = next;
            WholeBlocks live = client.run("restore", Operation.Hold.READ, null, tx -> WholeBlocks.of(tx, ino, first));
            shared.addAll(page.sharedWith(live));
            next = live.nextBlock();
        } while (next != 0 && next < extents.getLast().end());
        return shared;
    }

    /// The page is read without a lease. The server grants a claim only while the snapshot exists, which proves the page right.
    static void takeBackBlocks(AdminCall call, AdminReply.Builder reply) {
        int nr = snapshotNrOfFile(call);
        var calls = call.request.calls;
        var buffer = call.request.buffer;
        var asked = call.asked.getTakeBackBlocks();
        call.request.mayWait();
        var page = new SoundPages(calls.client, calls.client.snapshots.open(nr), SnapshotNodes.ino(buffer.node()))
                .from(asked.getFirstBlock());
        long blocks = 0;
        List<Mapping> given;
        do {
            given = call.run(OperationKind.RESTORE, tx -> {
                if (!calls.handles.isOpenForWriting(asked.getIntoIno())) {
                    throw Errno.EBADF.failure();
                }
                return page.giveTo(tx, nr, asked.getIntoIno(), buffer.uid(), Time.now());
            });
            blocks += given.stream().mapToLong(Mapping::count).sum();
        } while (given.size() >= Tx.CLAIM_EXTENTS_MAX);
        if (blocks > 0) {
            calls.client.chunks().uncheckedBytes().addAndGet(blocks * Sizes.BLOCK_BYTES);
            call.request.dropPages(asked.getIntoIno(), 0, page.fileBytes());
        }
        reply.getBlocksTakenBackBuilder().setBlocks(blocks).setNextBlock(page.nextBlock());
    }

    static void restoreOffline(AdminCall call, AdminReply.Builder reply) {
        int nr = snapshotNrOfFile(call);
        var buffer = call.request.buffer;
        var calls = call.request.calls;
        var asked = call.asked.getRestoreOffline();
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
