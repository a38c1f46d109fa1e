package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.FileSystem;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;

/// WRITE: the bytes -> the kernel drops stale pages, after direct ones -> a commit, where it has to be durable -> answer.
final class WriteCall extends Call {
    private enum Step { WRITE, DROP, COMMIT }

    private final Writing writing;
    private Step step;
    private long offset;
    /// Past the kernel's cache; durable before it is answered.
    private boolean direct, durable;

    WriteCall(Runner runner) {
        super(runner);
        writing = new Writing(runner);
    }

    @Override
    Next begin() {
        long size = buffer.has(IO_BYTES) ? Integer.toUnsignedLong(buffer.argU32(IO_SIZE)) : -1;
        if (size < 0 || size > InitNegotiation.IO_BYTES_MAX || !buffer.has(IO_BYTES + (int) size)) return runner.malformed();
        long ino = buffer.node();
        offset = buffer.argU64(IO_OFFSET);
        direct = (buffer.argU32(IO_FLAGS) & IO_LOCK_OWNER) != 0;
        // The kernel asks for an fsync itself after what goes through its cache. After a direct write it does not, when nobody
        // waits for that one or when several may be under way.
        durable = direct && (calls.durability.all() || (buffer.argU32(IO_OPEN_FLAGS) & O_DSYNC) != 0);
        if (size == 0) return answerWritten(0, null);
        if (calls.coherence.takeLost(ino)) return runner.answer(Errno.EIO);
        notePages();
        step = Step.WRITE;
        boolean killPriv = (buffer.argU32(IO_FLAGS) & WRITE_KILL_SUIDGID) != 0;
        if (appends()) {
            writing.beginAtEnd(ino, size, killPriv);
            return runner.enterGateAlone(ino) ? Next.SUBMIT : Next.AWAY;
        }
        writing.begin(ino, offset, size, killPriv);
        return runner.enterGate(ino, offset, size) ? Next.SUBMIT : Next.AWAY;
    }

    /// The kernel puts what is appended at the end that it knows of, which another machine may have moved.
    private boolean appends() {
        return calls.settings.cache().shared() && (buffer.argU32(IO_OPEN_FLAGS) & O_APPEND) != 0 && (buffer.argU32(IO_FLAGS) & IO_CACHE) == 0;
    }

    @Override
    OperationKind kind() {
        return writing.kind();
    }

    @Override
    void attempt(Tx tx) {
        writing.attempt(tx);
    }

    @Override
    void done() {
        notePages();
        long size = writing.grewTo();
        if (size == 0) return;
        // A log that is read elsewhere costs a message for each page, not for each line: page faults check whole pages.
        boolean samePage = Math.ceilDiv(size, FileSystem.BLOCK_BYTES) == Math.ceilDiv(runner.plan.fileBytes(), FileSystem.BLOCK_BYTES);
        if (samePage && appends()) calls.known.grew(buffer.node(), size);
        else runner.grew(buffer.node(), size);
    }

    /// As for [ReadCall].
    private void notePages() {
        if (!direct) calls.known.pagesGiven(buffer.node());
    }

    @Override
    long changes() {
        return buffer.node();
    }

    @Override
    Next after(On thread) {
        return switch (step) {
            case WRITE -> {
                var next = writing.after(thread);
                yield next != null ? next : written();
            }
            case DROP -> dropped();
            case COMMIT -> runner.answer(runner.error);
        };
    }

    // The kernel drops what it has cached when a direct write begins, and again when it ends, but not when nobody waits for
    // that: then somebody may have read the old contents, or attributes, in between.
    private Next written() {
        if (writing.written() == 0) return dropped();
        // What was appended elsewhere than the kernel believes: its pages are wrong in both places.
        boolean moved = writing.offset() != offset;
        long from = Math.min(writing.offset(), offset);
        if (moved) calls.stalePages.dropLater(buffer.node(), from, FileSystem.FILE_BYTES_MAX - from);
        else if (direct) {
            step = Step.DROP;
            if (calls.known.mayHavePages(buffer.node())) return dropPages(buffer.node(), offset, writing.written());
            calls.kernelCache.attributesChanged(buffer.node());
        }
        return dropped();
    }

    @Override
    Next dropped() {
        if (!durable || writing.written() == 0) return answerWritten(writing.written(), writing.failure());
        // Other writes of the file need not wait for the disk.
        runner.leaveGate();
        replyWritten(writing.written());
        step = Step.COMMIT;
        return Next.COMMIT;
    }
}
