package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.IN_HEADER_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.IOCTL;
import static dev.cairn.fuse.wire.FuseProtocol.IO_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.IO_CACHE;
import static dev.cairn.fuse.wire.FuseProtocol.IO_FLAGS;
import static dev.cairn.fuse.wire.FuseProtocol.IO_LOCK_OWNER;
import static dev.cairn.fuse.wire.FuseProtocol.READ;
import static dev.cairn.fuse.wire.FuseProtocol.WRITE;
import static dev.cairn.fuse.wire.FuseProtocol.isOneWay;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.MountEndedException;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.prefetch.Prefetcher;
import dev.cairn.filesystem.values.KillPriv;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.cache.Growth;
import dev.cairn.fuse.cache.PageRange;
import dev.cairn.fuse.transport.ReplyLine;
import dev.cairn.fuse.transport.RequestHandler;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Capability;
import dev.cairn.linux.Libc;
import dev.cairn.proto.ContentsAnswer;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockHold;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One request of the kernel, from its bytes to its reply, and all that its [Call] can wait for. It belongs to one thread at a time, and
/// is used again for the next request.
///
///     reader:   read -> serve -+-> reply -> next read into the same buffer
///                              '-> WouldBlock -> next read into another buffer
///     waiter:                      serve again -> reply
///
/// Either may leave the reply to a third thread: see [#replyAfter].
public final class Request implements RequestHandler.Exchange, KillPriv, Prefetcher.Reader {
    private static final Logger log = LoggerFactory.getLogger(Request.class);
    private static final int ENDED_MOUNTS_MAX = 8;

    public final Calls calls;
    public final RequestBuffer buffer;
    final LossCheck lossCheck;
    /// Of a read. It keeps the file's lock until the reply is sent.
    public final DataPlan plan = new DataPlan();
    public final ProtectionRules protection = new ProtectionRules(this);
    final List<Weakenings.Weakening> weakenedByAttempt = new ArrayList<>();
    private final ReplyLine line;
    private final KillWatch.Watched watched;
    private final RequestOperation operation;

    GatewayProcesses.Caller caller = GatewayProcesses.Caller.OTHER;
    private long beganAt;
    private boolean onReader;
    /// A request that has left its reader may wait for long, and counts as a user of this inode meanwhile.
    private long awaitedIno;
    /// It has one of [Calls#waitingReaders].
    private boolean keepsReader;
    /// The backlog has heard that it waits.
    private boolean waits;
    private Call call;
    private int endedMounts;
    /// Not null: operations look at this snapshot instead of the live volume.
    private ReadTx snapshot;
    private WriteGate.Turn turn;
    /// Not null: the turn that [#yieldTurn] has given up.
    private WriteGate.Turn yieldedTurn;
    /// Not null: operations may use these locks although they are wanted back.
    LockHold lockHold;
    // What the call has left for the reply.
    private boolean privilegesTaken;
    private Errno error;
    /// -1: the reply has a body instead.
    private long payloadBytes;
    private long writtenBytes;
    private Growth.Notice growth;
    private CompletableFuture<Errno> awaited;
    /// Of a request whose arguments reach into the payload, which its call may overwrite.
    private ByteString original;

    Request(Calls calls, ReplyLine line) {
        this.calls = calls;
        this.line = line;
        buffer = new RequestBuffer(calls.settings.cache(), calls.known::mayHaveHolePages,
                ino -> calls.losses.hasHandleWithLostLock(ino) || calls.coherence.names.isSuspect(ino));
        lossCheck = new LossCheck(calls.losses, buffer);
        watched = calls.kills.watch(line);
        operation = new RequestOperation(this, watched);
    }

    @Override
    public RequestBuffer buffer() {
        return buffer;
    }

    @Override
    public boolean begin(long bytes) {
        beganAt = System.nanoTime();
        if (bytes < IN_HEADER_BYTES) {
            calls.metrics.malformed();
            log.warn("the kernel sent a request of {} bytes, which is less than its header", bytes);
            return true;
        }
        boolean whole = buffer.readHeader(bytes);
        calls.requestCame(!isOneWay(buffer.opcode()));
        // Dirty pages belong to the file, whichever process has them written back.
        watched.open(buffer.unique(), isWriteBack() || isOneWay(buffer.opcode()) ? 0 : buffer.pid());
        caller = calls.gateways.identify(buffer.pid(), beganAt);
        onReader = true;
        lossCheck.begin();
        privilegesTaken = false;
        payloadBytes = -1;
        writtenBytes = 0;
        endedMounts = 0;
        error = whole ? null : malformed(Errno.EIO);
        try {
            return serveAndAnswer();
        } catch (WouldBlock _) {
            return !handOver();
        }
    }

    /// Whether this request proves that its thread has left getdents(2). The others can come during that call.
    private boolean blocksCallerOutsideListing() {
        return switch (buffer.opcode()) {
            case READ, WRITE, FuseProtocol.READDIRPLUS, FuseProtocol.RELEASE, FuseProtocol.RELEASEDIR -> false;
            default -> !isOneWay(buffer.opcode());
        };
    }

    private boolean handOver() {
        onReader = false;
        beginWait();
        if (call instanceof CopyCall || buffer.opcode() == IOCTL) original = buffer.copy();
        awaitedIno = buffer.kernelNode();
        calls.handles.users.add(awaitedIno, 1);
        if (blocksCallerOutsideListing()) calls.coherence.listingReplies.threadWaits(buffer.pid());
        try {
            calls.away(() -> {
                if (serveAndAnswer()) line.ended(this);
            });
            return true;
        } catch (OutOfMemoryError noThread) {
            log.error("{} gets ENOMEM: {}; raise the limit of the node's threads", name(), noThread.getMessage());
            error = Errno.ENOMEM;
            answer();
            return false;
        }
    }

    private void beginWait() {
        if (waits || isOneWay(buffer.opcode())) return;
        waits = true;
        if (buffer.opcode() == READ && buffer.has(IO_BYTES) && locksPages())
            calls.pendingReleases.readWaits(buffer.unique(), buffer.argU64(FuseProtocol.IO_HANDLE));
        calls.backlog().beginWait(buffer.unique());
        if (watched.isCancelled()) calls.backlog().endWait(buffer.unique());
    }

    /// @return false when another thread will answer
    private boolean serveAndAnswer() {
        if (error == null) error = serve();
        if (growth != null) {
            leaveGate();
            replyAfter(growth.send().thenApply(_ -> null));
        }
        if (awaited == null || awaited.isDone()) {
            answer();
            return true;
        }
        beginWait();
        calls.replying(awaited.thenRun(() -> {
            answer();
            line.ended(this);
        }));
        return false;
    }

    private Errno serve() {
        try {
            if (call == null) call = Dispatch.callOf(this);
            call.serve();
            return null;
        } catch (WouldBlock e) {
            throw e;
        } catch (Errno.Failure e) {
            return e.errno();
        } catch (RequestBuffer.Malformed _) {
            return malformed(Errno.EIO);
        } catch (CommittedItems.Unreadable e) {
            log.error("{} of inode {} gets EIO: {}", name(), buffer.node(), e.getMessage());
            return Errno.EIO;
        } catch (RuntimeException | Error e) {
            return unexpected(e);
        } finally {
            freeReader();
        }
    }

    private void answer() {
        if (error == null && awaited != null) error = awaited.join();
        if (error == Errno.EIO) lossCheck.failing();
        long changed = call == null ? 0 : call.changes();
        if (privilegesTaken && changed != 0) calls.kernelCache.attributesChanged(changed);
        if (waits) calls.backlog().endWait(buffer.unique());
        if (!isOneWay(buffer.opcode())) send();
        if (waits) calls.pendingReleases.forgetRead(buffer.unique());
        waits = false;
        if (!onReader) {
            calls.handles.users.touch(awaitedIno);
            calls.handles.users.add(awaitedIno, -1);
        }
        plan.release();
        leaveGate();
        // The kernel takes a killed write for failed, but some of its bytes may have arrived.
        if (watched.end() && changed != 0) calls.stalePages.dropLater(changed, 0, Sizes.FILE_BYTES_MAX);
        calls.metrics.ended(buffer.opcode(), System.nanoTime() - beganAt);
        call = null;
        snapshot = null;
        lockHold = null;
        growth = null;
        awaited = null;
        original = null;
    }

    private void send() {
        boolean payload = error == null && payloadBytes >= 0;
        // Before the reply, after which the caller may be gone. No program waits for a release, and the kernel makes it as root.
        if (calls.activity.counter.isOn() && buffer.opcode() != FuseProtocol.RELEASE && buffer.opcode() != FuseProtocol.RELEASEDIR)
            calls.activity.counter.count(isWriteBack() ? 0 : buffer.pid(), buffer.uid(), payload ? payloadBytes : 0, writtenBytes);
        if (payload) buffer.finishPayload(payloadBytes);
        long result = payload ? line.sendPayload(buffer, payloadBytes) : line.send(buffer, buffer.finish(error));
        if (result >= 0) return;
        if (!ReplyLine.isGone(-result))
            log.error("the kernel refused the reply to {} of inode {}: {}", name(), buffer.node(), Libc.reason((int) -result));
        if (call != null) call.takeBack();
    }

    // ---- operations

    /// Runs an operation and returns what its last attempt has returned. It waits for offline blocks that the operation needs.
    public <T> T run(OperationKind kind, Function<Tx, T> attempt) {
        return run(kind, attempt, _ -> {});
    }

    /// @param done runs on the mount's thread while the operation still has its locks: it notes what the kernel will cache under them
    <T> T run(OperationKind kind, Function<? super Tx, T> attempt, Consumer<T> done) {
        if (snapshot != null) throw (kind.hold() == Hold.READ ? Errno.EOPNOTSUPP : Errno.EROFS).failure();
        return runLive(kind, null, attempt, done);
    }

    /// As [#run], for what a snapshot can answer too. `done` does not run there, because a snapshot has no locks and never changes.
    public <T> T read(OperationKind kind, Function<ReadTx, T> attempt, Consumer<T> done) {
        return snapshot != null ? attempt.apply(snapshot) : runLive(kind, null, attempt, done);
    }

    /// As [#run], also for a request about a snapshot.
    ///
    /// @param pin see [Operation#pin]
    <T> T runLive(OperationKind kind, DataPin pin, Function<? super Tx, T> attempt, Consumer<T> done) {
        while (true) {
            try {
                return operation.perform(kind, pin, onReader, attempt, done);
            } catch (Offline blocks) {
                awaitContents(blocks, kind, 0);
            } catch (Errno.Failure e) {
                var left = yieldedTurn;
                yieldedTurn = null;
                if (left == null || e.errno() != Errno.EAGAIN) throw e;
                enter(calls.gate.enterAgain(left));
            }
        }
    }

    /// @param snapshotNr see [dev.cairn.proto.AwaitContents#getSnapshotNr]
    ContentsAnswer awaitContents(Offline blocks, OperationKind kind, int snapshotNr) {
        // `cairn stage` asks by ioctl, and that is no accident.
        if (calls.settings.options().contains("norecall") && buffer.opcode() != IOCTL) throw Errno.ENODATA.failure();
        // Several pages are read-ahead, which no signal ends. After its failure the kernel asks for the page that a program needs.
        if (buffer.opcode() == READ && locksPages() && buffer.argU32(FuseProtocol.IO_SIZE) > Libc.pageBytes()) throw Errno.EAGAIN.failure();
        mayWait();
        // A program waits for this page, so its file is open.
        calls.pendingReleases.forgetRead(buffer.unique());
        var left = turn;
        leaveGate();
        var answer = ArchiveWait.await(this, blocks, snapshotNr, kind.hold() != Hold.READ, Duration.ofNanos(System.nanoTime() - beganAt));
        if (left != null) enter(calls.gate.enterAgain(left));
        return answer;
    }

    /// From now on [#read] looks at this snapshot, and [#run] fails.
    void lookAt(ReadTx view) {
        snapshot = view;
    }

    public boolean isInSnapshot() {
        return snapshot != null;
    }

    /// Returns when all changes of the mount are durable. Other writes of the file go on meanwhile.
    public void commit() {
        mayWait();
        leaveGate();
        calls.client.commit();
        lossCheck.requireChangesKept();
    }

    /// Whether an fsync has to report a loss. A gateway that has started since then need not hear of it: its clients send their
    /// bytes again, and would take the error for final.
    boolean failsFsync() {
        return caller.isGateway() ? calls.gateways.isFenced(caller) || lossCheck.isUntold() : lossCheck.failsFsync();
    }

    /// Whether the request's descriptor was open when changes of its file were lost, and has not heard of that.
    public boolean hasUntoldLoss() {
        return lossCheck.isUntold();
    }

    // ---- waiting

    /// Returns only on a thread that may wait. Inside an attempt it undoes the attempt.
    public void mayWait() {
        if (onReader) throw new WouldBlock();
    }

    /// As [#mayWait], for a transfer of file data. It stays on a reader while another one is free, which saves a wake-up.
    @Override
    public void mayWaitForDevice() {
        if (onReader && !keepsReader) keepsReader = calls.waitingReaders.tryAcquire();
        if (!keepsReader) mayWait();
        beginWait();
    }

    /// Whether a failed read should be planned again, because the node has been evicted or cut off meanwhile. The new plan waits
    /// for the next mount, as the read would have if it had come a moment later.
    boolean readsAgainAfter(DeviceException failure) {
        if (!(failure instanceof MountEndedException) || calls.isEnding() || ++endedMounts > ENDED_MOUNTS_MAX) {
            return false;
        }
        plan.release();
        return true;
    }

    private void freeReader() {
        if (keepsReader) calls.waitingReaders.release();
        keepsReader = false;
    }

    @Override
    public boolean prefersNotToWait() {
        return onReader;
    }

    @Override
    public int thread() {
        return buffer.pid();
    }

    boolean isOnReader() {
        return onReader;
    }

    <T> T await(CompletableFuture<T> future) {
        if (!future.isDone()) mayWait();
        return future.join();
    }

    /// Waits for what other programs do, perhaps for days. After a restart the request begins again, so that must do no harm here.
    public <T> T awaitOthers(CompletableFuture<T> future) {
        if (future.isDone()) return future.join();
        mayWait();
        return calls.longWaits.await(this, future);
    }

    /// For a successor; empty if the request has been answered because its program was killed.
    Optional<ByteString> unanswered() {
        return watched.isCancelled() ? Optional.empty() : Optional.of(original != null ? original : buffer.copy());
    }

    /// Returns when the kernel has dropped its pages of the range, or is about to.
    public void dropPages(long ino, long from, long bytes) {
        mayWait();
        calls.kernelCache.attributesChanged(ino);
        if (calls.stalePages.mayWait()) {
            // The kernel may be waiting for a write of this file.
            leaveGate();
            var dropped = new CompletableFuture<Void>();
            calls.stalePages.dropAndThen(ino, from, bytes, () -> dropped.complete(null));
            dropped.join();
        } else calls.stalePages.dropLater(ino, from, bytes);
    }

    /// Waits for earlier writes of these bytes' blocks. The request keeps its turn when its call begins again, and until it is answered.
    void enterGate(long ino, long offset, long bytes) {
        enter(turn != null ? turn : calls.gate.enter(ino, offset, bytes));
    }

    /// As [#enterGate], for the whole file.
    public void enterGateAlone(long ino) {
        if (turn != null && !turn.isAlone()) leaveGate();
        enter(turn != null ? turn : calls.gate.enterAlone(ino));
    }

    private void enter(WriteGate.Turn taken) {
        turn = taken;
        await(taken.admitted);
    }

    /// Lets other writes of the same blocks go first while this request's operation is parked. The operation then has to fail with
    /// EAGAIN, and runs again when the request has a new turn.
    void yieldTurn() {
        if (turn != null) yieldedTurn = turn;
        leaveGate();
    }

    boolean hasYieldedTurn() {
        return yieldedTurn != null;
    }

    boolean isAloneAtGate() {
        return turn.isAlone();
    }

    void leaveGate() {
        if (turn != null) calls.gate.leave(turn);
        turn = null;
    }

    // ---- the reply

    /// For a call that has nothing left to do but wait. The thread that completes `last` sends the reply, with that error unless it is
    /// null. A thread that woke up only to reply would cost a tenth of an fsync's time.
    void replyAfter(CompletableFuture<Errno> last) {
        awaited = last;
    }

    /// Decides, within an attempt, whether the kernel may cache the reply's names although other machines can change them. If so, the
    /// operation's `done` has to note each of them in [dev.cairn.fuse.cache.CachedNames].
    boolean trackNames() {
        var cache = calls.settings.cache();
        boolean tracked = cache.shared() && cache.names() && snapshot == null && calls.coherence.names.admits(buffer.node());
        buffer.trackNames(tracked);
        return tracked;
    }

    void replyPayload(long bytes) {
        payloadBytes = bytes;
        calls.metrics.read(bytes);
    }

    void replyWritten(long bytes) {
        buffer.replyNumber(bytes);
        writtenBytes = bytes;
        calls.metrics.written(bytes);
    }

    /// The kernel has refused the reply, so it does not know the inodes in it.
    void takeBackInodes() {
        for (int i = 0; i < buffer.given().size(); i++) {
            long ino = buffer.given().getLong(i);
            if (calls.known.forget(ino, 1)) calls.reclaimer.delete(ino);
        }
        buffer.given().clear();
    }

    /// From an operation's `done`: the file has at least this size now, and may have been shorter.
    void grew(long ino, long size) {
        if (calls.settings.cache().shared() && calls.known.grew(ino, size)) growth = calls.coherence.growth.notice(ino, size);
    }

    Errno malformed(Errno answer) {
        calls.metrics.malformed();
        log.warn("malformed {} request for inode {}: {} bytes of arguments", name(), buffer.node(), buffer.argumentBytes());
        return answer;
    }

    Errno unexpected(Throwable e) {
        calls.metrics.unexpectedFailure();
        log.error("{} of inode {} failed unexpectedly, it is answered with EIO", name(), buffer.node(), e);
        return Errno.EIO;
    }

    // ---- whose request it is

    String name() {
        return FuseProtocol.name(buffer.opcode());
    }

    /// Within an attempt that may lead to the file's loss: see [dev.cairn.fuse.activity.OldFileCounter].
    void watchIfOld(Tx tx, Inode file) {
        calls.oldFiles.counter.watch(tx.oldFileRule(), file, buffer.pid(), buffer.uid());
    }

    void countIfOld(long ino, long changedOffset) {
        calls.oldFiles.counter.changed(ino, changedOffset, isWriteBack() ? 0 : buffer.pid(), buffer.uid());
    }

    /// Whether it writes pages that a mapping has changed.
    boolean isWriteBack() {
        return buffer.opcode() == WRITE && buffer.has(IO_BYTES) && (buffer.argU32(IO_FLAGS) & IO_CACHE) != 0;
    }

    /// Whether it goes through the kernel's cache.
    boolean locksPages() {
        return (buffer.opcode() == READ || buffer.opcode() == WRITE) && (buffer.argU32(IO_FLAGS) & IO_LOCK_OWNER) == 0;
    }

    /// Lets a lock go without waiting for the empty pages that this READ has locked. Run the result before the request's next attempt:
    /// the pages must not be filled under a lock whose revocation has passed them over.
    Runnable exemptPages() {
        if (!locksPages()) return () -> {};
        long offset = buffer.argU64(FuseProtocol.IO_OFFSET), bytes = buffer.argU32(FuseProtocol.IO_SIZE);
        var ofSnapshots = calls.coherence.mappedFiles.readWaits(buffer.node(), offset, bytes);
        var ofLocks = calls.coherence.pagesWait(buffer.node(), PageRange.of(offset, bytes));
        return () -> {
            ofLocks.run();
            ofSnapshots.run();
        };
    }

    /// Whether the kernel cannot drop the file's pages before this is answered. It holds all write-backs back during a truncation.
    boolean blocksPageDrop() {
        return locksPages() || (buffer.opcode() == FuseProtocol.SETATTR && buffer.has(Integer.BYTES)
                && (buffer.argU32(FuseProtocol.SETATTR_VALID) & FuseProtocol.FATTR_SIZE) != 0
                && calls.handles.mayBeMappedForWriting(buffer.node()));
    }

    long beganNanos() {
        return beganAt;
    }

    /// Null if the caller may keep suid and sgid. The kernel does not say that of every request.
    KillPriv killPriv() {
        return Privileges.mayBeRootWith(buffer, Capability.FSETID) ? null : this;
    }

    /// The kernel does not say all groups of a caller. Its process knows; when it has gone nobody waits for the answer.
    @Override
    public boolean isMember(int group) {
        return buffer.gid() == group || killPriv() == null || Program.groups(buffer.pid()).contains(Integer.toUnsignedLong(group));
    }

    @Override
    public boolean mayChangeMode(int owner) {
        return buffer.uid() == owner || Privileges.mayBeRootWith(buffer, Capability.FOWNER);
    }

    @Override
    public void tookAway() {
        privilegesTaken = true;
    }
}
