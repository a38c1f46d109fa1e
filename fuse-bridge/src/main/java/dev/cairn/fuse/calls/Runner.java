package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.DataPlan;
import dev.cairn.filesystem.FileSystem;
import dev.cairn.filesystem.KillPriv;
import dev.cairn.filesystem.Offline;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.transport.ReplyLine;
import dev.cairn.fuse.transport.Server;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Libc;
import dev.cairn.transaction.Coordinator;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.NotReady;
import dev.cairn.transaction.Operation;
import dev.cairn.transaction.Tx;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Takes one request through the coordinator and through threads, from its bytes to its reply. What its operations are and what
/// comes after each is said by a [Call]; this class knows who goes on, and where. It belongs to one thread at a time, and is used
/// again and again.
///
///     reader:  read -> begin -> submit -+-> ended inside submit -> I/O, reply -> next read into the same buffer
///                                       +-> not yet: parked -> next read into another buffer
///     later, where the operation ends:  reply, or hand to an I/O thread -> I/O, reply -> back to its line
///
/// Who goes on is settled by one compare-and-set of [#state]: the submitter parks, or the operation's end comes first.
/// Whatever may block or copies much is never done on the coordinator's thread.
final class Runner extends Operation implements Server.Request, WriteGate.Writer, KillPriv {
    private static final Logger log = LoggerFactory.getLogger(Runner.class);

    /// What comes after a step: nothing, an operation, a commit of everything done so far, or the same question again on a thread
    /// that may wait. After AWAY the request is another's, and must not be touched.
    enum Next { ENDED, SUBMIT, COMMIT, ELSEWHERE, AWAY }

    /// How long the thread at hand may be kept: the coordinator's not at all, a reader for what the page cache does.
    enum On { COORDINATOR, READER, IO }

    private static final int RUNNING = 0, OPERATION_ENDED = 1, PARKED = 2;

    final Calls calls;
    final RequestBuffer buffer;
    final ReplyLine line;
    final DataPlan plan = new DataPlan();
    final PageReads.Slot pageRead;
    private final Call read, write, copy, allocate, seek, sync, locks, archiveCall, look, plain, snapshot, atOnce;
    private final AccessNote access = new AccessNote(this);
    private final ArchiveWait archive = new ArchiveWait(this);
    private final WriteGate.Place place = new WriteGate.Place(this);
    private final Coordinator.Commit commit = new Coordinator.Commit(this::operationEnded);
    private final Runnable goOn = this::goOnElsewhere;

    private final KillWatch.Request watched;
    private Call call;
    /// How the last operation ended.
    Errno error;
    private long beganAt;
    private final AtomicInteger state = new AtomicInteger(RUNNING);
    /// Counted as being away from its reader.
    private boolean away;
    /// Where [#goOn] takes up: true after an operation, false before one.
    private boolean afterOperation;
    private boolean committing, answered, inGate, privilegesTaken;
    /// To be sent before the answer; null: none.
    private Growth.Notice growth;
    private boolean sendingGrowth;

    Runner(Calls calls, ReplyLine line) {
        this.calls = calls;
        this.line = line;
        watched = calls.kills.newRequest(line);
        buffer = new RequestBuffer(calls.settings.cache(), calls.known::mayHaveHolePages);
        pageRead = calls.coherence.reads.newSlot();
        read = new ReadCall(this);
        write = new WriteCall(this);
        copy = new CopyCall(this);
        allocate = new AllocateCall(this);
        seek = new SeekCall(this);
        sync = new SyncCall(this);
        locks = new LockCall(this);
        archiveCall = new ArchiveCall(this);
        plain = new PlainCall(this);
        var looking = new LookCall(this);
        look = looking;
        snapshot = new SnapshotCall(this, plain, looking);
        atOnce = new AnsweredAtOnce(this);
    }

    @Override
    public RequestBuffer buffer() {
        return buffer;
    }

    // ---- on the reader's thread

    @Override
    public boolean begin(long bytes) {
        beganAt = System.nanoTime();
        if (bytes < IN_HEADER_BYTES) {
            calls.metrics.malformed();
            log.warn("the kernel sent a request of {} bytes, which is less than its header", bytes);
            return true;
        }
        boolean whole = buffer.readHeader(bytes);
        calls.requestCame(!FuseProtocol.isOneWay(buffer.opcode()));
        error = null;
        committing = answered = inGate = privilegesTaken = false;
        call = SnapshotCall.takes(buffer) ? snapshot : callOf(buffer.opcode());
        // Dirty pages belong to the file, whichever process has them written back.
        boolean writeBack = call == write && buffer.has(IO_BYTES) && (buffer.argU32(IO_FLAGS) & IO_CACHE) != 0;
        watched.open(buffer.unique(), writeBack || call == atOnce ? 0 : buffer.pid());
        access.begin(beganAt);
        archive.begin();
        var next = whole ? call.begin() : malformed();
        // Who waits at the gate has been handed over.
        if (next == Next.AWAY) return false;
        committing = next == Next.COMMIT;
        if (next != Next.ENDED && !goOn(On.READER)) return false;
        if (away) {
            away = false;
            calls.cameBack();
        }
        return true;
    }

    /// A lookup has not found `.snapshots` among the live files.
    Next lookUpSnapshots() {
        call = snapshot;
        return call.begin();
    }

    private Call callOf(int opcode) {
        return switch (opcode) {
            case READ -> read;
            case WRITE -> write;
            case COPY_FILE_RANGE, COPY_FILE_RANGE_64 -> copy;
            case FALLOCATE -> allocate;
            case LSEEK -> seek;
            case FSYNC, FSYNCDIR, SYNCFS -> sync;
            case OPEN -> calls.settings.negotiated().zeroMessageOpen() ? atOnce : plain;
            case FORGET, BATCH_FORGET, INTERRUPT, NOTIFY_REPLY, OPENDIR, RELEASEDIR, DESTROY -> atOnce;
            case IOCTL -> switch (buffer.has(IOCTL_BYTES) ? buffer.argU32(IOCTL_COMMAND) : 0) {
                case AdminIoctl.ARCHIVE -> archiveCall;
                case AdminIoctl.LOOK -> look;
                default -> plain;
            };
            case GETLK, SETLK, SETLKW, FLUSH, RELEASE -> locks;
            default -> plain;
        };
    }

    // ---- from step to step

    /// Runs operations, one after the other, until there is an answer.
    ///
    /// @return true when the request has ended; false when it is away
    private boolean goOn(On thread) {
        while (operate(thread)) {
            switch (after(thread)) {
                case ENDED -> {
                    return true;
                }
                case ELSEWHERE -> {
                    goOnElsewhere(true);
                    return false;
                }
                case AWAY -> {
                    return false;
                }
                case SUBMIT, COMMIT -> {}
            }
        }
        return false;
    }

    /// @return true when the operation has ended; false when it has not yet, and whoever ends it goes on
    private boolean operate(On thread) {
        state.set(RUNNING);
        try {
            calls.submitter.submit(committing ? commit : this);
        } catch (RuntimeException e) {
            unexpected(e);
            // Nobody else will end it, unless it got through before the exception: then that counts.
            if (state.compareAndSet(RUNNING, OPERATION_ENDED)) error = Errno.EIO;
        }
        // A commit waits for a disk whenever it does not end at once.
        if (state.get() == OPERATION_ENDED || thread == On.READER && !committing && endsSoon()) return true;
        handOver();
        return !state.compareAndSet(RUNNING, PARKED);
    }

    /// When another reader is inside the coordinator, it runs this operation too, within microseconds: going on here then
    /// saves two wake-ups, of whom the reply has to be handed to and of this thread.
    private boolean endsSoon() {
        long until = System.nanoTime() + calls.spinNanos;
        do {
            Thread.onSpinWait();
            if (state.get() == OPERATION_ENDED) return true;
        } while (System.nanoTime() - until < 0);
        return false;
    }

    private Next after(On thread) {
        Next next;
        try {
            next = sendingGrowth ? answer(error) : archive.after(thread);
            if (next == null) next = access.after(thread);
            if (next == null) next = call.after(thread);
        } catch (RuntimeException | Error e) {
            unexpected(e);
            plan.release();
            growth = null;
            if (!answered) answer(Errno.EIO);
            next = Next.ENDED;
        }
        switch (next) {
            case ENDED -> leaveGate();
            case SUBMIT, COMMIT -> committing = next == Next.COMMIT;
            case ELSEWHERE, AWAY -> {}
        }
        return next;
    }

    /// The operation ended, on whatever thread.
    private void operationEnded(Errno with) {
        error = with;
        if (state.compareAndSet(RUNNING, OPERATION_ENDED)) return;       // inside submit, or while it returns
        switch (after(On.COORDINATOR)) {
            case ENDED -> release();
            case ELSEWHERE -> goOnElsewhere(true);
            // Not from here: this operation's end has not returned to the coordinator yet.
            case SUBMIT, COMMIT -> goOnElsewhere(false);
            case AWAY -> {}
        }
    }

    private void goOnElsewhere(boolean afterOperation) {
        this.afterOperation = afterOperation;
        handOver();
        calls.background.execute(goOn);
    }

    private void goOnElsewhere() {
        switch (afterOperation ? after(On.IO) : Next.SUBMIT) {
            case ENDED -> release();
            case SUBMIT, COMMIT -> {
                if (goOn(On.IO)) release();
            }
            case ELSEWHERE -> throw new IllegalStateException(name() + " waits for another thread on one that may wait");
            case AWAY -> {}
        }
    }

    /// Goes on with [Call#after], on an I/O thread, when `begin` has run what it is given.
    Next awaiting(Consumer<Runnable> begin) {
        afterOperation = true;
        handOver();
        begin.accept(() -> calls.background.execute(goOn));
        return Next.AWAY;
    }

    @Override
    public void handOver() {
        if (away) return;
        away = true;
        calls.wentAway();
    }

    /// The request has ended on another thread than its reader's.
    private void release() {
        boolean counted = away;
        away = false;
        line.ended(this);
        // Last: while it is counted, the connection is kept.
        if (counted) calls.cameBack();
    }

    // ---- at the gate of an inode

    /// @return false when other writes are in the way: this request goes on when its turn comes
    boolean enterGate(long ino, long offset, long bytes) {
        inGate = true;
        return calls.gate.enter(place, ino, offset, bytes);
    }

    /// As [#enterGate], for all of the inode.
    boolean enterGateAlone(long ino) {
        inGate = true;
        return calls.gate.enterAlone(place, ino);
    }

    boolean isAloneAtGate() {
        return place.alone();
    }

    /// Lets others go on.
    ///
    /// @return whether the request was there
    boolean leaveGate() {
        if (!inGate) return false;
        inGate = false;
        calls.gate.leave(place);
        return true;
    }

    /// As [#enterGate], where it was before.
    boolean returnToGate() {
        inGate = true;
        return calls.gate.enterAgain(place);
    }

    @Override
    public void resumeWrite() {
        goOnElsewhere(false);
    }

    // ---- the operation

    @Override
    public String name() {
        return FuseProtocol.name(buffer.opcode());
    }

    @Override
    public Hold hold() {
        return (access.isNoting() ? access.kind() : call.kind()).hold();
    }

    /// A write that was planned is finished, or given up, whatever else waits.
    @Override
    public DataPin pin() {
        if (access.isNoting()) return null;
        return switch (call.kind()) {
            case FINISH_WRITE, ABANDON_WRITE -> plan.pin();
            default -> null;
        };
    }

    /// What goes through the kernel's cache.
    @Override
    public boolean locksPages() {
        int opcode = buffer.opcode();
        return (opcode == READ || opcode == WRITE) && (buffer.argU32(IO_FLAGS) & IO_LOCK_OWNER) == 0;
    }

    @Override
    public boolean isCancelled() {
        // A write still gives its blocks back.
        return watched.isCancelled() && (access.isNoting() || call.kind() != OperationKind.ABANDON_WRITE);
    }

    @Override
    public void run(Tx tx) {
        // A write may stop anywhere. Any other change is finished and answered, or the kernel's caches would miss it.
        boolean closed = call != write && call != copy && !access.isNoting() && hold() != Hold.READ && watched.close();
        if (isCancelled()) throw Errno.EINTR.failure();
        try {
            attempt(tx);
        } catch (NotReady | Errno.Failure undone) {
            if (closed) watched.reopen();
            throw undone;
        }
    }

    private void attempt(Tx tx) {
        call.forgetAttempt();
        archive.forgetAttempt();
        try {
            if (!access.attempt(tx)) call.attempt(tx);
        } catch (NotReady | Errno.Failure e) {
            throw e;
        } catch (Offline blocks) {
            archive.lacks(blocks);
            throw Errno.ENODATA.failure();
        } catch (RequestBuffer.Malformed e) {
            warnMalformed();
            throw Errno.EINVAL.failure();
        } catch (RuntimeException e) {
            unexpected(e);
            throw Errno.EIO.failure();
        }
    }

    @Override
    public void done() {
        call.done();
        operationEnded(null);
    }

    @Override
    public void failed(Errno errno) {
        if (errno == Errno.ENOSPC) calls.reclaimer.makeRoom();
        call.forgetAttempt();
        operationEnded(errno);
    }

    // ---- whose request it is

    /// The kernel does not tell of every request whether the caller may keep suid and sgid; root alone surely may.
    boolean byRoot() {
        return buffer.uid() == 0;
    }

    /// The kernel does not say all groups of a caller. Its process knows; when it has gone nobody waits for the answer.
    @Override
    public boolean isMember(int group) {
        return byRoot() || buffer.gid() == group || Groups.ofProcess(buffer.pid()).contains(Integer.toUnsignedLong(group));
    }

    @Override
    public boolean mayChangeMode(int owner) {
        return byRoot() || buffer.uid() == owner;
    }

    @Override
    public void tookAway() {
        privilegesTaken = true;
    }

    // ---- the end

    /// From [Call#done]: the file has at least this size now, and may have been shorter.
    void grew(long ino, long size) {
        if (calls.settings.cache().shared() && calls.known.grew(ino, size)) growth = calls.coherence.growth.notice(ino, size);
    }

    /// Answers: with an error, or with the body as it stands.
    Next answer(Errno with) {
        sendingGrowth = growth != null;
        if (sendingGrowth) {
            var notice = growth;
            growth = null;
            error = with;
            leaveGate();
            return awaiting(notice::send);
        }
        if (privilegesTaken && call.changes() != 0) calls.kernelCache.attributesChanged(call.changes());
        return sent(line.send(buffer, buffer.finish(with)));
    }

    /// The answer was sent, with this result.
    Next sent(long result) {
        answered = true;
        if (call == read) pageRead.end();
        if (result < 0) {
            // When nobody waits any more the connection was aborted or unmounted.
            if (!ReplyLine.isGone(-result))
                log.error("the reply to {} of inode {} was refused by the kernel: {}", name(), buffer.node(), Libc.reason((int) -result));
            call.takeBack();
        }
        return endWithoutReply();
    }

    Next endWithoutReply() {
        // The kernel takes it for failed, but some of its bytes may have arrived.
        if (watched.end() && (call == write || call == copy)) calls.stalePages.dropLater(call.changes(), 0, FileSystem.FILE_BYTES_MAX);
        calls.metrics.ended(buffer.opcode(), System.nanoTime() - beganAt);
        return Next.ENDED;
    }

    Next malformed() {
        warnMalformed();
        return FuseProtocol.isOneWay(buffer.opcode()) ? endWithoutReply() : answer(Errno.EIO);
    }

    private void warnMalformed() {
        calls.metrics.malformed();
        log.warn("malformed {} request for inode {}: {} bytes of arguments", name(), buffer.node(), buffer.argumentBytes());
    }

    void unexpected(Throwable e) {
        calls.metrics.unexpectedFailure();
        log.error("{} of inode {} failed unexpectedly, it is answered with EIO", name(), buffer.node(), e);
    }
}
