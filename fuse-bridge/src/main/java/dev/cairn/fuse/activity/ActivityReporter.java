package dev.cairn.fuse.activity;

import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.linux.ProcFiles;
import dev.cairn.proto.AskActivity;
import dev.cairn.proto.LockUse;
import dev.cairn.proto.MountActivity;
import dev.cairn.transaction.ActivityLimits;
import dev.cairn.util.Threads;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.LongPredicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Answers the server's question who uses this mount. It reads /proc on a thread of its own, and drops questions that pile up.
@NullMarked
public final class ActivityReporter {
    private static final int QUEUED_MAX = 8;

    public final CallCounter counter = new CallCounter(ProcessTable::identify, System::nanoTime);
    public final KernelLocks kernelLocks;
    private final ProcessTable processes;
    private final LongPredicate isUsed;
    private final VolumeClient client;
    private final Executor thread = Threads.pool("cairn-activity", 1);
    private final Semaphore queue = new Semaphore(QUEUED_MAX);

    /// @param device of the mount, with the major number in its upper half
    /// @param isUsed whether the kernel knows an inode
    public ActivityReporter(long device, boolean kernelKeepsLocks, LongPredicate isUsed, VolumeClient client) {
        var numbers = (device >>> Integer.SIZE) + ":" + (int) device;
        kernelLocks = new KernelLocks(numbers, () -> kernelKeepsLocks ? ProcFiles.text(Path.of("/proc/locks")) : "");
        processes = new ProcessTable(numbers);
        this.isUsed = isUsed;
        this.client = client;
    }

    /// It does not block.
    public void answer(AskActivity ask, List<LockUse> locks, Consumer<MountActivity> then) {
        if (!queue.tryAcquire()) {
            return;
        }
        thread.execute(() -> {
            queue.release();
            var answer = MountActivity.newBuilder().setSurvey(ask.getSurvey());
            ask.getDeletedInosList().stream().filter(isUsed::test).forEach(answer::addHeldInos);
            if (ask.getCountMillis() > 0) {
                addDetails(answer, ask, locks);
            }
            then.accept(answer.build());
        });
    }

    private void addDetails(MountActivity.Builder answer, AskActivity ask, List<LockUse> locks) {
        answer.mergeFrom(counter.look(Duration.ofMillis(ask.getCountMillis())));
        // The asking node reads paths and deleted files from committed items. The mount itself reports a commit that fails.
        if (answer.getWindowMillis() == 0 && !client.isReader()) {
            var _ = client.startCommit();
        }
        ActivityLimits.setLocks(answer, locks.isEmpty() ? kernelLocks.read(System.nanoTime()) : locks, ask.getAwaitedInosList());
        answer.getLocksBuilderList().forEach(lock -> lock.mergeCaller(ProcessTable.identify(lock.getCaller().getPid())));
        // After `flock 9` in a script, the process that took the lock has ended, and the shell has its descriptor.
        var inherited = answer.getLocksBuilderList().stream().filter(lock -> !lock.getCaller().hasUid()).toList();
        var users = processes.users(Stream.concat(answer.getHeldInosList().stream(), inherited.stream().map(LockUse.Builder::getIno))
                .collect(Collectors.toSet()));
        for (var lock : inherited) {
            users.getOrDefault(lock.getIno(), List.of()).stream().filter(_ -> !lock.hasWaitedMillis()).findFirst()
                    .ifPresent(use -> lock.setCaller(use.getCaller()));
        }
        answer.getHeldInosList().stream().flatMap(ino -> users.getOrDefault(ino, List.of()).stream()).limit(ActivityLimits.ROWS_MAX)
                .forEach(answer::addDeleted);
        while (answer.getDeletedCount() > 0 && !ActivityLimits.admit(answer.build())) {
            answer.removeDeleted(answer.getDeletedCount() - 1);
        }
    }
}
