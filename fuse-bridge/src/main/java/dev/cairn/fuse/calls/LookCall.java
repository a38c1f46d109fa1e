package dev.cairn.fuse.calls;

import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.Find;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListDeleted;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A long look at the volume, asked for by [AdminIoctl#LOOK]. An operation takes what is committed, and a thread that may wait looks at it:
/// that holds up nobody.
final class LookCall extends Call {
    private static final Logger log = LoggerFactory.getLogger(LookCall.class);
    /// What is beside the rows: of changes a place in two indexes, of a search the way down from directory to directory.
    private static final int CHANGES_BYTES_MAX = AdminIoctl.MESSAGE_BYTES_MAX - 200, FOUND_BYTES_MAX = 4500;
    /// Blocks that are in use again by now are looked for with a newer manifest.
    private static final int LOOKS_MAX = 10;

    private AdminRequest request;
    /// The directory that is meant.
    private long node;
    private Supplier<AdminReply> look;
    private int looks;

    LookCall(Runner runner) {
        super(runner);
    }

    @Override
    Next begin() {
        try {
            request = AdminService.request(buffer);
        } catch (Errno.Failure e) {
            return runner.answer(e.errno());
        }
        looks = 0;
        if (request.getProtocol() != AdminIoctl.PROTOCOL) return answer(AdminService.otherProtocol(request));
        // Paths lead through directories that others may not be able to search.
        if (!AdminService.isOperator(buffer) && !request.hasSumTree()) return answer(AdminService.refused(Errno.EPERM, "only root and the node's user may do this"));
        node = AdminService.node(request, buffer);
        return Next.SUBMIT;
    }

    /// Puts the answer of a snapshot into the buffer, on a thread that may wait.
    void answerFrom(Tx snapshot) {
        request = AdminService.request(buffer);
        if (request.getProtocol() != AdminIoctl.PROTOCOL) throw Errno.EPROTO.failure();
        if (!AdminService.isOperator(buffer) && !request.hasSumTree()) throw Errno.EPERM.failure();
        looks = 0;
        node = AdminService.node(request, buffer);
        attempt(snapshot);
        AdminService.answer(buffer, look.get());
    }

    private Next answer(AdminReply reply) {
        AdminService.answer(buffer, reply);
        return runner.answer(null);
    }

    @Override
    OperationKind kind() {
        return switch (request.getBodyCase()) {
            case FIND -> OperationKind.FIND;
            case LIST_DELETED -> OperationKind.LIST_DELETED;
            case SUM_TREE -> OperationKind.SUM_TREE;
            default -> OperationKind.LIST_CHANGES;
        };
    }

    @Override
    void attempt(Tx tx) {
        look = switch (kind()) {
            case FIND -> find(request.getFind(), tx);
            case LIST_DELETED -> deleted(request.getListDeleted(), tx);
            case SUM_TREE -> sum(tx);
            default -> changes(request.getListChanges(), tx);
        };
    }

    private Supplier<AdminReply> changes(ListChanges asked, Tx tx) {
        // Asking for the horizon makes all mounts commit: not on a volume where nothing happens.
        if (asked.getManifest() != 0 && asked.getManifest() == tx.committed().version())
            return () -> AdminReply.newBuilder().setListChanges(ListChangesReply.newBuilder().setNextSince(asked.getSince()).setNextFrom(asked.getFrom())
                    .setManifest(asked.getManifest())).build();
        long horizon = asked.hasAt() && looks == 0 ? 0 : tx.horizon();
        var items = tx.committed();
        return () -> AdminReply.newBuilder().setListChanges(calls.fileSystem.changes(items, asked, horizon, node, CHANGES_BYTES_MAX).toBuilder()
                .setManifest(items.version())).build();
    }

    private Supplier<AdminReply> find(Find asked, Tx tx) {
        // What was done before the search began is found.
        if (asked.getPlaceCount() == 0 || looks > 0) tx.horizon();
        var items = tx.committed();
        return () -> AdminReply.newBuilder().setFind(calls.fileSystem.find(items, asked, node, FOUND_BYTES_MAX)).build();
    }

    private Supplier<AdminReply> deleted(ListDeleted asked, Tx tx) {
        if (asked.getSeq() == 0 || looks > 0) tx.horizon();
        var items = tx.committed();
        return () -> AdminReply.newBuilder().setListDeleted(calls.fileSystem.deletedFiles(items, asked, node, CHANGES_BYTES_MAX)).build();
    }

    private Supplier<AdminReply> sum(Tx tx) {
        if (!AdminService.isOperator(buffer) && calls.fileSystem.getattr(tx, node).uid != buffer.uid())
            return () -> AdminService.refused(Errno.EPERM, "only root and the directory's owner may do this");
        // What was done before is counted.
        tx.horizon();
        var items = tx.committed();
        return () -> AdminReply.newBuilder().setSumTree(calls.fileSystem.treeUsage(items, node)).build();
    }

    @Override
    Next after(On thread) {
        if (runner.error != null) return runner.answer(runner.error);
        if (thread != On.IO) return Next.ELSEWHERE;
        try {
            return answer(look.get());
        } catch (Errno.Failure e) {
            return answer(AdminService.refused(e.errno(), e.errno().name()));
        } catch (CommittedItems.Unreadable e) {
            if (e.stale() && looks++ < LOOKS_MAX) return Next.SUBMIT;
            log.error("{} gets EIO: {}", kind(), e.getMessage());
            return runner.answer(Errno.EIO);
        }
    }
}
