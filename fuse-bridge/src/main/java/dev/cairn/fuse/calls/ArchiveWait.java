package dev.cairn.fuse.calls;

import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.cache.PageRange;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.proto.AwaitContents;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsAnswer;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Errno;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/// Waits, without locks, until an archive's agent has brought offline blocks back.
final class ArchiveWait {
    private static final int PROGRAM_POLL_SECONDS = 2;
    private static final int PAGE_READ_BLOCKS = InitNegotiation.READ_BYTES_MAX / Sizes.BLOCK_BYTES;

    private ArchiveWait() {}

    /// Returns when the operation is to run again. Throws the archive's error, or EINTR after a signal.
    static ContentsAnswer await(Request request, Offline blocks, int snapshotNr, boolean writes, Duration waited) {
        var calls = request.calls;
        var buffer = request.buffer;
        long waiter = buffer.unique();
        int pid = buffer.pid();
        boolean locksPages = request.blocksPageDrop(), readsPage = request.locksPages() && !writes;
        endIfInterrupted(request, readsPage);
        var program = Program.of(pid);
        // The kernel asks for one page, because its read-ahead has failed. An archive should not be read page by page.
        long count = readsPage ? Math.clamp(blocks.count + blocks.following, 1, Math.max(blocks.count, PAGE_READ_BLOCKS)) : blocks.count;
        var wait = ContentsWait.newBuilder().setRange(BlockRange.newBuilder().setIno(blocks.ino).setFirst(blocks.block).setCount(count))
                .setDataVersion(blocks.version).setWrite(writes).setPid(pid).setUid(buffer.uid())
                .setProgram(program.name()).setNice(program.nice()).setWaitedMillis(waited.toMillis());
        boolean mayBeBackground = buffer.opcode() == FuseProtocol.READ || buffer.opcode() == FuseProtocol.WRITE;
        if (mayBeBackground) calls.backgroundLimit.addWaiting(1);
        Runnable pagesWaitNoMore = readsPage ? request.exemptPages()
                : locksPages ? calls.coherence.pagesWait(buffer.node(), lockedPages(request)) : () -> {};
        var answered = calls.ask(waiter, ServerRequest.newBuilder().setAwaitContents(AwaitContents.newBuilder().setWaiter(waiter).setWait(wait)
                .setSnapshotNr(snapshotNr)));
        if (readsPage && !program.name().isEmpty()) endWithProgram(calls, waiter, pid, answered);
        var answer = request.awaitOthers(answered);
        pagesWaitNoMore.run();
        if (mayBeBackground) calls.backgroundLimit.addWaiting(-1);
        endIfInterrupted(request, readsPage);
        // Without an answer the mount has ended or goes on as another one: the operation finds out.
        if (answer != null && answer.getContents().getErrno() != 0) throw Errno.of(answer.getContents().getErrno()).failure();
        return answer == null ? ContentsAnswer.getDefaultInstance() : answer.getContents();
    }

    /// A truncation holds up the write-back of every page.
    private static PageRange lockedPages(Request request) {
        if (!request.locksPages()) return PageRange.ALL;
        return PageRange.of(request.buffer.argU64(FuseProtocol.IO_OFFSET), request.buffer.argU32(FuseProtocol.IO_SIZE));
    }

    /// Only a fatal signal ends the wait for a page, as on a disk: the kernel would turn EINTR into EIO or SIGBUS.
    private static void endIfInterrupted(Request request, boolean readsPage) {
        long waiter = request.buffer.unique();
        if (!request.calls.isInterrupted(waiter)) return;
        if (readsPage && !Program.isEnding(request.buffer.pid())) request.calls.ignoreSignal(waiter);
        if (request.calls.isInterrupted(waiter)) throw Errno.EINTR.failure();
    }

    /// The kernel never interrupts its read-ahead, so that would outlive the reader. Failing it harms nobody: the next reader asks again.
    private static void endWithProgram(Calls calls, long waiter, int pid, CompletableFuture<?> answered) {
        CompletableFuture.delayedExecutor(PROGRAM_POLL_SECONDS, TimeUnit.SECONDS).execute(() -> {
            if (answered.isDone() || calls.isInterrupted(waiter)) return;
            if (Program.isEnding(pid)) calls.stopWaiting(waiter);
            else endWithProgram(calls, waiter, pid, answered);
        });
    }
}
