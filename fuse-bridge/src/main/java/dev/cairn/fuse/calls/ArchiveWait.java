package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Offline;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.proto.AwaitContents;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Coordinator;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Operation.Hold;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/// A request whose operation needs blocks that are offline: it waits without locks and without its turn at the file, and the
/// operation runs again.
///
///     [Offline] -> the server is asked -+-> look again: the operation runs -> …
///                                       '-> an error of the archive, or a signal: the request ends with it
final class ArchiveWait {
    private static final int PROGRAM_POLL_SECONDS = 2;

    private final Runner runner;
    /// What the last attempt has found offline; null: nothing.
    private Offline lacking;
    private boolean asked, wasAtGate, locksPages;
    private long sinceNanos;
    private ServerReply answer;

    ArchiveWait(Runner runner) {
        this.runner = runner;
    }

    void begin() {
        lacking = null;
        sinceNanos = 0;
    }

    void forgetAttempt() {
        lacking = null;
    }

    void lacks(Offline blocks) {
        lacking = blocks;
    }

    /// @return null: nothing was offline, or [Runner#error] says why it does not come
    Next after(On thread) {
        if (asked) return answered();
        if (lacking == null) return null;
        // `cairn stage` asks by ioctl, and that is no accident.
        if (runner.calls.settings.options().contains("norecall") && runner.buffer.opcode() != FuseProtocol.IOCTL) return ended(Errno.ENODATA);
        // The process is looked at.
        if (thread != On.IO) return Next.ELSEWHERE;
        var calls = runner.calls;
        long request = runner.buffer.unique();
        if (sinceNanos == 0) sinceNanos = System.nanoTime();
        calls.waiting.add(request);
        if (calls.isInterrupted(request)) return ended(Errno.EINTR);
        wasAtGate = runner.leaveGate();
        locksPages = runner.locksPages();
        if (locksPages) calls.coherence.pagesWait(lacking.ino);
        asked = true;
        var wait = ServerRequest.newBuilder().setAwaitContents(AwaitContents.newBuilder().setWaiter(request).setWait(described())).build();
        var answered = new AtomicBoolean();
        var who = wait.getAwaitContents().getWait();
        if (locksPages && !who.getWrite() && !who.getProgram().isEmpty()) endWithProgram(calls, request, who.getPid(), answered);
        return runner.awaiting(then -> calls.submitter.submit(new Coordinator.Ask(wait, reply -> {
            answered.set(true);
            answer = reply;
            then.run();
        })));
    }

    /// The kernel never interrupts its read-ahead, so that would outlive the reader. Failing it harms nobody: the next reader asks again.
    private static void endWithProgram(Calls calls, long request, int pid, AtomicBoolean answered) {
        CompletableFuture.delayedExecutor(PROGRAM_POLL_SECONDS, TimeUnit.SECONDS).execute(() -> {
            if (answered.get() || calls.isInterrupted(request)) return;
            if (Files.notExists(Path.of("/proc", Integer.toString(pid)))) calls.stopWaiting(request);
            else endWithProgram(calls, request, pid, answered);
        });
    }

    private ContentsWait described() {
        var buffer = runner.buffer;
        var program = Program.of(buffer.pid());
        return ContentsWait.newBuilder().setRange(BlockRange.newBuilder().setIno(lacking.ino).setFirst(lacking.block).setCount(lacking.count))
                .setDataVersion(lacking.version).setWrite(runner.hold() != Hold.READ).setPid(buffer.pid()).setUid(buffer.uid())
                .setProgram(program.name()).setNice(program.nice()).setWaitedMillis((System.nanoTime() - sinceNanos) / 1_000_000).build();
    }

    // Without an answer the mount has ended or goes on as another one: the operation finds out.
    private Next answered() {
        var calls = runner.calls;
        asked = false;
        if (locksPages) calls.coherence.pagesWaitNoMore(lacking.ino);
        if (calls.isInterrupted(runner.buffer.unique())) return ended(Errno.EINTR);
        int errno = answer == null ? 0 : answer.getContents().getErrno();
        if (errno != 0) return ended(Errno.of(errno));
        calls.waiting.remove(runner.buffer.unique());
        return !wasAtGate || runner.returnToGate() ? Next.SUBMIT : Next.AWAY;
    }

    private Next ended(Errno why) {
        runner.calls.waiting.remove(runner.buffer.unique());
        lacking = null;
        runner.error = why;
        return null;
    }
}
