package dev.cairn.fuse.calls;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.ScratchWrites;
import dev.cairn.filesystem.data.SharedBlocks;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.transaction.Errno;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The last resort of a write that got ENOSPC: one block by way of a scratch block. [ScratchWrites] has the reasons and the steps.
final class ScratchWrite {
    private static final Logger log = LoggerFactory.getLogger(ScratchWrite.class);

    private final Request request;
    private final Calls calls;
    private final long ino;

    ScratchWrite(Request request, long ino) {
        this.request = request;
        this.ino = ino;
        calls = request.calls;
    }

    /// Has `writing` go on at `offset`, for one block at most. ENOSPC unless that is an overwrite whose old contents no snapshot has.
    void write(Writing writing, long offset, long bytes) {
        write(writing, offset, bytes, false);
    }

    /// The same at the file's end: with parity, an append overwrites the last block.
    void append(Writing writing, long bytes) {
        write(writing, request.run(OperationKind.PLAN_WRITE, tx -> ScratchWrites.end(tx, ino)), bytes, true);
    }

    private void write(Writing writing, long offset, long bytes, boolean atEnd) {
        var block = request.run(OperationKind.PLAN_WRITE,
                tx -> tx.space().getSnapshotCount() == 0 ? null : ScratchWrites.onlineBlock(tx, ino, offset));
        if (block == null) throw Errno.ENOSPC.failure();
        request.mayWait();
        var shared = inSnapshot(block);
        if (shared != null ? shared.online() : isKeptOtherwise(block)) throw Errno.ENOSPC.failure();
        boolean parks = shared != null;
        try {
            writing.step((tx, plan) -> atEnd && ScratchWrites.end(tx, ino) != offset ? Outcome.AGAIN
                    : ScratchWrites.plan(tx, ino, offset, bytes, block, parks, plan));
            if (parks) returnTo(block);
        } finally {
            if (parks) abandon(block);
        }
    }

    /// The block as the newest snapshot has it, or null. If it is unwritten there, it is so in every older snapshot that has it.
    private Mapping inSnapshot(Mapping block) {
        var snapshot = calls.client.snapshots.openNewest();
        return snapshot == null ? null : SharedBlocks.of(snapshot, ino, block).stream().findFirst().orElse(null);
    }

    /// A snapshot may have the block in another file, from which a restore has taken it back.
    private boolean isKeptOtherwise(Mapping block) {
        var snapshot = calls.client.snapshots.openNewest();
        return snapshot != null && !calls.client.snapshots.shared(snapshot, ino, List.of(block)).isEmpty();
    }

    private void returnTo(Mapping block) {
        // Until this commit a crash or a new snapshot would bring back the old block's contents.
        calls.client.commit();
        var shared = inSnapshot(block);
        if (shared == null || shared.online()) return;
        var plan = new DataPlan();
        try {
            if (!request.run(OperationKind.PLAN_WRITE, tx -> ScratchWrites.planReturn(tx, ino, block, plan))) return;
            ScratchWrites.copyBack(plan, block);
            request.runLive(OperationKind.FINISH_WRITE, plan.pin(), tx -> {
                ScratchWrites.finishReturn(tx, plan, block);
                return null;
            }, _ -> {});
        } catch (DeviceException e) {
            throw calls.ioFailed(plan, "copied back to their preallocated block", e);
        } finally {
            plan.release();
        }
    }

    /// The request does not wait for this, because it may have been killed.
    private void abandon(Mapping block) {
        calls.client.start(request.name(), OperationKind.ABANDON_WRITE.hold(), null, tx -> {
            ScratchWrites.abandon(tx, ino, block);
            return null;
        }).whenComplete((_, failure) -> {
            if (failure != null) log.warn("inode {} may keep one unwritten block behind its end: {}", ino, failure.getCause().getMessage());
        });
    }
}
