package dev.cairn.fuse.admin;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.TreeUsage;
import dev.cairn.filesystem.data.FileDiff;
import dev.cairn.filesystem.diff.TreeDiff;
import dev.cairn.filesystem.feed.Changes;
import dev.cairn.filesystem.feed.Finding;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.filesystem.names.DeletedFiles;
import dev.cairn.fuse.calls.SnapshotAccess;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.DiffSnapshotsReply;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.run.Needs;
import java.util.ArrayList;
import java.util.Collections;
import java.util.function.Function;

/// Admin requests that read much. They read what is committed, on their own thread and without locks, so they hold up nobody.
final class AdminScans {
    /// Room for the rows. Beside them, changes have a place in two indexes, and a search its way down from directory to directory.
    private static final int CHANGES_BYTES_MAX = AdminIoctl.MESSAGE_BYTES_MAX - 200;
    private static final int FOUND_BYTES_MAX = 4500;
    /// A scan that meets a reused block begins again with a newer manifest. A block that fails again and again is damaged.
    private static final int RETRIES_MAX = 10;

    private record View(long horizon, CommittedItems items) {}

    private AdminScans() {}

    /// `complete`: all mounts commit first, so the view has everything that was done before the request.
    private static <T> T scan(AdminCall call, OperationKind kind, boolean complete, Function<View, T> reader) {
        var failures = new ArrayList<String>();
        for (int retries = 0; ; retries++) {
            boolean commits = complete || retries > 0;
            var view = call.read(kind, tx -> new View(commits ? tx.horizon() : 0, tx.committed()));
            boolean damaged = retries > 0 && Collections.frequency(failures, failures.getLast()) >= Needs.FAILURES_THAT_PROVE_DAMAGE;
            try {
                return reader.apply(damaged ? new View(view.horizon, view.items.salvaging()) : view);
            } catch (CommittedItems.Unreadable e) {
                if (retries == RETRIES_MAX) throw e;
                failures.add(e.getMessage());
            }
        }
    }

    static void changes(AdminCall call, AdminReply.Builder reply) {
        var asked = call.asked.getListChanges();
        var changes = reply.getListChangesBuilder();
        // Polling must not make all mounts of an idle volume commit.
        if (asked.getManifest() != 0 && asked.getManifest() == call.read(OperationKind.LIST_CHANGES, tx -> tx.committed().version())) {
            changes.setNextSince(asked.getSince()).setNextFrom(asked.getFrom()).setManifest(asked.getManifest());
            return;
        }
        scan(call, OperationKind.LIST_CHANGES, !asked.hasAt(), view -> changes
                .mergeFrom(Changes.list(view.items, asked, view.horizon, call.ino(), CHANGES_BYTES_MAX))
                .setManifest(view.items.version()));
    }

    static void find(AdminCall call, AdminReply.Builder reply) {
        var asked = call.asked.getFind();
        scan(call, OperationKind.FIND, asked.getPlaceCount() == 0,
                view -> reply.setFind(Finding.find(view.items, asked, call.ino(), FOUND_BYTES_MAX)));
    }

    static void deleted(AdminCall call, AdminReply.Builder reply) {
        var asked = call.asked.getListDeleted();
        scan(call, OperationKind.LIST_DELETED, asked.getSeq() == 0,
                view -> reply.setListDeleted(DeletedFiles.list(view.items, asked, call.ino(), CHANGES_BYTES_MAX)));
    }

    static void sumTree(AdminCall call, AdminReply.Builder reply) {
        int uid = call.request.buffer.uid();
        if (!call.isOperator() && uid != call.read(OperationKind.GETATTR, tx -> Attributes.get(tx, call.ino())).uid)
            throw call.notPermitted("root and the directory's owner");
        scan(call, OperationKind.SUM_TREE, true, view -> reply.setSumTree(TreeUsage.sum(view.items, call.ino())));
    }

    /// Paths begin at the volume's root. A caller who has opened `.snapshots` is not confined to a bind mount of some directory.
    static void diffSnapshots(AdminCall call, AdminReply.Builder reply) {
        var asked = call.asked.getDiffSnapshots();
        var caller = call.credentials();
        if (!call.request.buffer.isAboutSnapshotsDirectory()
                || !caller.mayByMode(call.run(OperationKind.GETATTR, SnapshotAccess::directory), Credentials.SEARCH))
            throw Errno.EACCES.failure();
        if (asked.getFromNr() == 0) throw Errno.EINVAL.failure();
        var snapshots = call.request.calls.client.snapshots;
        var from = snapshots.open(asked.getFromNr());
        Function<ReadTx, DiffSnapshotsReply> diff = to -> TreeDiff.page(from, to, asked, caller, FOUND_BYTES_MAX);
        reply.setDiffSnapshots(asked.getToNr() != 0 ? diff.apply(snapshots.open(asked.getToNr()))
                : scan(call, OperationKind.DIFF_SNAPSHOTS, asked.getFirstIno() == 0, view ->
                        diff.apply(new SnapshotTx(view.items, view.horizon, null, from.space(), from.volumeSeconds(), from.format()))));
        // Nothing pins a snapshot, and the blocks of a deleted one would look like damage.
        snapshots.require(asked.getFromNr(), false);
        if (asked.getToNr() != 0) snapshots.require(asked.getToNr(), false);
    }

    static void diffFile(AdminCall call, AdminReply.Builder reply) {
        var asked = call.asked.getDiffFile();
        if (!call.request.isInSnapshot() || asked.getFromNr() == 0) throw Errno.EINVAL.failure();
        call.request.mayWait();
        call.request.calls.client.snapshots.read(asked.getFromNr(), (from, _) -> call.read(OperationKind.DIFF_SNAPSHOTS,
                to -> reply.setDiffFile(FileDiff.page(from, to, call.ino(), asked.getFirstBlock()))));
    }

    /// Answers with the oldest snapshot in which a file has the `srch.` attribute.
    static void searchSnapshots(AdminCall call, AdminReply.Builder reply) {
        var snapshots = call.request.calls.client.snapshots;
        for (var snapshot : snapshots.all()) {
            try {
                var found = new boolean[1];
                snapshots.read(snapshot.getNr(), (view, _) -> Indexes.search(view, call.asked.getSearchSnapshots().toByteArray(), 0, _ -> {
                    found[0] = true;
                    return false;
                }));
                if (found[0]) reply.getSnapshotsBuilder().addSnapshots(snapshot);
            } catch (Errno.Failure e) {
                // ESTALE: the snapshot has just been deleted.
                if (e.errno() != Errno.ESTALE) throw e;
            }
            if (reply.hasSnapshots()) return;
        }
    }
}
