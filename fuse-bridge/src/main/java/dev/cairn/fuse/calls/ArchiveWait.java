package dev.cairn.fuse.calls;

import dev.cairn.filesystem.values.Offline;
import dev.cairn.proto.AwaitContents;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Errno;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/// Waits, without locks, until an archive's agent has brought offline blocks back.
final class ArchiveWait {
    private static final int PROGRAM_POLL_SECONDS = 2;

    private ArchiveWait() {}

    /// Returns when the operation is to run again. Throws the archive's error, or EINTR after a signal.
    static void await(Request request, Offline blocks, boolean writes, Duration waited) {
        var calls = request.calls;
        var buffer = request.buffer;
        long waiter = buffer.unique();
        int pid = buffer.pid();
        if (calls.isInterrupted(waiter)) throw Errno.EINTR.failure();
        var program = Program.of(pid);
        var wait = ContentsWait.newBuilder().setRange(BlockRange.newBuilder().setIno(blocks.ino).setFirst(blocks.block).setCount(blocks.count))
                .setDataVersion(blocks.version).setWrite(writes).setPid(pid).setUid(buffer.uid())
                .setProgram(program.name()).setNice(program.nice()).setWaitedMillis(waited.toMillis());
        boolean locksPages = request.locksPages();
        if (locksPages) calls.coherence.pagesWait(blocks.ino);
        var answered = calls.ask(waiter, ServerRequest.newBuilder().setAwaitContents(AwaitContents.newBuilder().setWaiter(waiter).setWait(wait)));
        if (locksPages && !writes && !program.name().isEmpty()) endWithProgram(calls, waiter, pid, answered);
        var answer = answered.join();
        if (locksPages) calls.coherence.pagesWaitNoMore(blocks.ino);
        if (calls.isInterrupted(waiter)) throw Errno.EINTR.failure();
        // Without an answer the mount has ended or goes on as another one: the operation finds out.
        if (answer != null && answer.getContents().getErrno() != 0) throw Errno.of(answer.getContents().getErrno()).failure();
    }

    /// The kernel never interrupts its read-ahead, so that would outlive the reader. Failing it harms nobody: the next reader asks again.
    private static void endWithProgram(Calls calls, long waiter, int pid, CompletableFuture<?> answered) {
        CompletableFuture.delayedExecutor(PROGRAM_POLL_SECONDS, TimeUnit.SECONDS).execute(() -> {
            if (answered.isDone() || calls.isInterrupted(waiter)) return;
            if (Files.notExists(Path.of("/proc", Integer.toString(pid)))) calls.stopWaiting(waiter);
            else endWithProgram(calls, waiter, pid, answered);
        });
    }
}
