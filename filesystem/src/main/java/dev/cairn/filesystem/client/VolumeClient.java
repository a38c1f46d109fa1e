package dev.cairn.filesystem.client;

import dev.cairn.block.DeviceException;
import dev.cairn.block.PartialBlockException;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Tails;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.values.KillPriv;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Time;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Operation.Hold;
import dev.cairn.transaction.mount.Submitter;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Runs operations on a mount, reads and writes file data, commits, and opens snapshots. The bridge, the scrub, the conversion and the
/// node's orders all use it. It is safe for all threads; a dispatcher's thread may only call the methods that return a future.
///
/// An operation's `name` is what metrics and `cairn status` show. Its failure is an [Errno.Failure]; offline blocks give ENODATA.
public final class VolumeClient implements Submitter {
    private static final Logger LOG = LoggerFactory.getLogger(VolumeClient.class);

    /// How one round of a write has ended. Only DONE has changed the file's contents.
    public enum Written {
        DONE,
        /// The file had to be prepared first, or has changed since the plan.
        AGAIN,
        /// The plan has no bytes.
        NOTHING,
        /// See [WriteCaller#accepts] and [WriteCaller#keeps].
        DECLINED
    }

    public final Snapshots snapshots;
    public final Tails tails = new Tails();
    private final Submitter mount;

    public VolumeClient(Submitter mount) {
        this.mount = mount;
        snapshots = new Snapshots(this);
    }

    @Override
    public void submit(MountEvent event) {
        mount.submit(event);
    }

    @Override
    public boolean isReader() {
        return mount.isReader();
    }

    @Override
    public MountChunks chunks() {
        return mount.chunks();
    }

    /// Runs a prepared operation and waits for its end. Returns its error, or null.
    public Errno perform(AwaitedOperation operation) {
        mount.submit(operation);
        return operation.await();
    }

    /// Returns what the last attempt has returned. There is no deadline: a plan that ended after it would keep its pin, and no commit
    /// would pass again.
    ///
    /// @param pin see [dev.cairn.transaction.mount.Operation#pin]
    public <T> T run(String name, Hold hold, DataPin pin, Function<? super Tx, T> attempt) {
        return resultOf(begin(name, hold, pin, attempt));
    }

    /// Runs an operator's order, which pins nothing.
    ///
    /// @param what begins the error
    public void run(String name, Hold hold, Consumer<Tx> attempt, Duration within, Supplier<String> what) throws IOException {
        Deadline.await(start(name, hold, null, tx -> {
            attempt.accept(tx);
            return null;
        }), within, what);
    }

    /// Starts an operation without waiting. The future's dependents must not wait either.
    public <T> CompletableFuture<T> start(String name, Hold hold, DataPin pin, Function<? super Tx, T> attempt) {
        var operation = begin(name, hold, pin, attempt);
        return operation.whenEnded().thenApply(_ -> resultOf(operation));
    }

    private AwaitedOperation begin(String name, Hold hold, DataPin pin, Function<? super Tx, ?> attempt) {
        var operation = new AwaitedOperation();
        operation.prepare(name, hold, pin, attempt);
        mount.submit(operation);
        return operation;
    }

    @SuppressWarnings({"unchecked", "TypeParameterUnusedInFormals"}) // The result is that of the caller's own attempt.
    private static <T> T resultOf(AwaitedOperation operation) {
        requireSuccess(operation.await());
        return (T) operation.result();
    }

    /// Carries out a planned read into the start of `into`, and releases the plan.
    public void read(DataPlan plan, MemorySegment into) throws DeviceException {
        try {
            DataIo.read(plan, into);
        } finally {
            plan.release();
        }
    }

    /// One round of a write: plan, transfer, finish. After a failure the blocks go back, and the file is as it was.
    ///
    /// @param planner fills `plan`, which must be new: it may be in use a little longer than this call
    /// @param killPriv null: the file keeps suid and sgid
    public Written write(OperationKind kind, DataPlan plan, Function<Tx, Outcome> planner, KillPriv killPriv, WriteCaller caller)
            throws DeviceException {
        if (caller.run(kind, plan, planner) == Outcome.AGAIN) {
            return Written.AGAIN;
        }
        if (plan.bytes() == 0) {
            return Written.NOTHING;
        }
        Outcome finished = null;
        try {
            if (!caller.accepts(plan)) {
                return Written.DECLINED;
            }
            tails.recall(plan);
            DataIo.write(plan, caller.contents(plan));
            if (!caller.keeps(plan)) {
                return Written.DECLINED;
            }
            finished = caller.run(OperationKind.FINISH_WRITE, plan, tx -> Writes.finish(tx, plan, Time.now(), killPriv));
            if (finished != Outcome.DONE) {
                return Written.AGAIN;
            }
            tails.finished(plan);
            return Written.DONE;
        } catch (PartialBlockException _) {
            // Since the plan, the last block has left the buffer, or its chunk has got fragments.
            return Written.AGAIN;
        } finally {
            if (finished == null) {
                abandon(plan);
            } else {
                plan.release();
            }
        }
    }

    /// The caller does not wait for this, because it may be a reader of FUSE requests. Its later operations come after this one.
    private void abandon(DataPlan plan) {
        var _ = start("abandon_write", OperationKind.ABANDON_WRITE.hold(), plan.pin(), tx -> {
            Writes.abandon(tx, plan);
            return null;
        }).whenComplete((_, failure) -> {
            plan.release();
            if (failure != null) {
                LOG.error("inode {}: the blocks of a failed write stay in use until the mount ends: {}", plan.ino(),
                        failure.getCause().getMessage());
            }
        });
    }

    /// Commits all changes so far, without waiting. The result is null, or the error.
    public CompletableFuture<Errno> startCommit() {
        var committed = new CompletableFuture<Errno>();
        mount.submit(new MountEvent.Commit(committed::complete));
        return committed;
    }

    /// Returns when all changes so far are durable.
    public void commit() {
        requireSuccess(startCommit().join());
    }

    /// As [#commit()], for an operator's order.
    public void commit(Duration within, Supplier<String> what) throws IOException {
        Deadline.await(startCommit().thenAccept(VolumeClient::requireSuccess), within, what);
    }

    private static void requireSuccess(Errno error) {
        if (error != null) {
            throw error.failure();
        }
    }
}
