package dev.cairn.tier;

import dev.cairn.fuse.admin.FullVolume;
import dev.cairn.proto.AgentReport;
import dev.cairn.text.Reason;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/// An agent of one tier: it copies files to the store, frees their blocks when room is needed, and brings contents back that somebody waits for.
/// It uses the mount like any program, and there may be any number of them. Killed at any moment, nothing is lost or forgotten, so that is how it
/// ends.
public final class Agent {
    /// So often an agent looks whether something has changed, or room is needed.
    private static final Duration LOOK_EVERY = Duration.ofSeconds(2), TELL_EVERY = Duration.ofSeconds(10),
            EXPIRY_EVERY = Duration.ofMinutes(10), COPYING_WAITS = Duration.ofMinutes(1);

    /// On a full device an eighth is freed, up to this, whatever the policy says: mounts get their blocks in large shares.
    private static final long FULL_FREE_BYTES_MAX = 4L << 30;
    /// After failures the pause of a copying thread doubles, so many times.
    private static final int BACKOFFS_MAX = 3;

    /// @param copying threads that copy
    /// @param staging threads that bring contents back
    /// @param ahead   the most that is brought ahead of a sequential reader, in bytes
    public record Settings(int copying, int staging, long ahead) {
        public static final Settings DEFAULT = new Settings(4, 8, 1L << 30);
    }

    private interface Work {
        void run() throws IOException, InterruptedException;
    }

    private final TierDirectory dir;
    private final MountedVolume volume;
    private final Tier tier;
    private final AgentStatus status = new AgentStatus();
    private final Batches batches;
    private final Copier copier;
    private final Releaser releaser;
    private final Expiry expiry;
    private final BucketSweep sweep;
    private final Stager stager;
    private final Settings settings;
    private final CompletableFuture<Void> end = new CompletableFuture<>();
    private final AtomicInteger copying = new AtomicInteger();

    private final RoomOutlook outlook = new RoomOutlook();
    /// Batches that were as long as they can be: more changes wait behind them.
    private final AtomicInteger longBatches = new AtomicInteger();
    /// A permit ends the pause of a thread.
    private final Semaphore copyNow = new Semaphore(0), releaseNow = new Semaphore(0);

    private volatile long freeBytesMin;
    private volatile Policy policy;
    private FileTime policyRead = FileTime.fromMillis(0);

    public Agent(TierDirectory dir, ObjectStore store, Settings settings) throws IOException {
        this.dir = dir;
        this.settings = settings;
        policy = dir.policy();
        tier = dir.tier();
        dir.pin(tier);
        volume = MountedVolume.of(dir.path());
        batches = new Batches(volume, dir.path());
        copier = new Copier(volume, tier, store, batches, status);
        releaser = new Releaser(volume, dir.path(), tier, store, batches, status);
        expiry = new Expiry(volume, tier, batches);
        sweep = new BucketSweep(volume, dir, tier, store, batches);
        stager = new Stager(volume, dir.path(), tier, store, Math.toIntExact(settings.ahead / PartSums.PART_BYTES), this::hasRoom, status, this::report);
    }

    /// Until the mount or the tier is gone, which is an exception.
    ///
    /// @param once return when everything has been copied that the policy wants by now, and released
    public void run(boolean once) throws IOException, InterruptedException {
        start("tier-waits", stager::takeWaits);
        start("tier-tell", () -> {
            for (; ; Thread.sleep(TELL_EVERY)) stager.tell();
        });
        for (int i = 0; i < settings.staging; i++) {
            boolean ahead = i > 0;
            start("tier-stage-" + i, () -> stager.bringParts(ahead));
        }
        if (once) {
            expiry.round(policy().keepDeleted());
            sweep.isShared();
        } else {
            start("tier-release", () -> repeat(Task.RELEASING, LOOK_EVERY, releaseNow,
                    () -> releaser.round(policy().release(), outlook.isFull(System.nanoTime()) ? freeBytesMin : 0)));
            start("tier-expiry", () -> repeat(Task.EXPIRY, EXPIRY_EVERY, new Semaphore(0), () -> {
                expiry.round(policy().keepDeleted());
                sweep.round();
                KeptInodes.catchUp(volume, dir.path(), tier, policy().copy());
            }));
            start("tier-full", this::answerWhenFull);
        }
        var copiers = new CompletableFuture<?>[settings.copying];
        for (int i = 0; i < copiers.length; i++) {
            // They look in turn.
            var first = LOOK_EVERY.multipliedBy(i);
            copiers[i] = start("tier-copy-" + i, () -> {
                if (!once) Thread.sleep(first);
                copy(once);
            });
        }
        try {
            if (once) {
                CompletableFuture.anyOf(end, CompletableFuture.allOf(copiers)).get();
                while (releaser.round(policy().release(), 0)) {}
            } else {
                end.get();
            }
        } catch (ExecutionException e) {
            if (e.getCause() instanceof IOException io) throw io;
            throw new IllegalStateException(e.getCause());
        }
    }

    /// What one of them cannot go on after ends the agent: whoever watches over it starts it anew.
    private CompletableFuture<Void> start(String name, Work work) {
        var done = new CompletableFuture<Void>();
        Thread.ofPlatform().name(name).daemon().start(() -> {
            try {
                work.run();
                done.complete(null);
            } catch (Throwable e) {
                end.completeExceptionally(e);
            }
        });
        return done;
    }

    // ---- copying

    private void copy(boolean once) throws IOException, InterruptedException {
        for (int failures = 0; ; ) {
            try {
                // Who reads what is offline goes first. What has come back or was released is looked at again, as all that changes.
                if (!once && !outlook.isFull(System.nanoTime())) stager.awaitQuiet(COPYING_WAITS);
                if (copyBatch()) continue;
                failures = 0;
                // What did not work is there still, until somebody has done it.
                if (!dir.hasBatches()) status.works(Task.COPYING);
                // Another thread may be about to leave some work.
                if (once && copying.get() == 0) return;
            } catch (IOException e) {
                status.fails(Task.COPYING, e);
                if (once || !dir.exists()) throw e;
                Thread.sleep(LOOK_EVERY.multipliedBy(1L << Math.min(failures++, BACKOFFS_MAX)));
            }
            pause(copyNow, once ? Duration.ofMillis(50) : LOOK_EVERY.multipliedBy(settings.copying));
        }
    }

    /// @return false when there is none
    private boolean copyBatch() throws IOException {
        var now = policy().copy();
        copying.incrementAndGet();
        try (var batch = batches.next(outlook.isFull(System.nanoTime()) ? Duration.ZERO : now.after(), now.fingerprint())) {
            if (batch == null) return false;
            try {
                outlook.progress(batch.nr, System.nanoTime());
                copier.work(batch, now, () -> outlook.progress(batch.nr, System.nanoTime()));
                if (batch.lines.size() >= Batches.ROWS) longBatches.incrementAndGet();
            } finally {
                outlook.ended(batch.nr);
            }
            status.works(Task.COPYING);
            return true;
        } finally {
            copying.decrementAndGet();
        }
    }

    // ---- releasing

    private static void pause(Semaphore wake, Duration most) throws InterruptedException {
        if (wake.tryAcquire(most.toMillis(), TimeUnit.MILLISECONDS)) wake.drainPermits();
    }

    private void repeat(Task task, Duration every, Semaphore wake, Work work) throws IOException, InterruptedException {
        for (; ; pause(wake, every))
            try {
                work.run();
                status.works(task);
            } catch (IOException e) {
                status.fails(task, e);
                if (!dir.exists()) throw e;
            }
    }

    /// Tells the server whether writers should wait. Other threads make the room, so a slow store never delays the answer.
    private void answerWhenFull() throws IOException {
        var full = new FullVolume(volume.root);
        var space = Files.getFileStore(volume.root);
        for (boolean comes = true; ; ) {
            full.await(comes, true);
            freeBytesMin = Math.min(space.getTotalSpace() / 8, FULL_FREE_BYTES_MAX);
            long free = space.getUnallocatedSpace();
            // An idle mount is short of blocks until it asks for more.
            comes = free >= freeBytesMin;
            if (comes) continue;
            comes = outlook.full(free, status.copiedFiles.get() + status.releasedBytes.get() + longBatches.get(), System.nanoTime());
            if (!comes) continue;
            copyNow.release();
            releaseNow.release();
        }
    }

    private boolean hasRoom() {
        try {
            var space = Files.getFileStore(volume.root);
            return policy.release().wanted(space.getTotalSpace(), space.getUsableSpace()) == 0;
        } catch (IOException e) {
            return false;
        }
    }

    // ---- policy and report

    /// As the file says it now. What is wrong with a new text is said, and the old one holds.
    private synchronized Policy policy() throws IOException {
        var changed = Files.getLastModifiedTime(dir.policyFile());
        if (changed.equals(policyRead)) return policy;
        try {
            var read = dir.policy();
            dir.requireIndex(read, tier);
            policy = read;
            // Only now: a chmod that makes a refused policy safe leaves its time as it is.
            policyRead = changed;
            status.works(Task.POLICY);
        } catch (IOException e) {
            status.fails(Task.POLICY, Reason.of(e) + "; the previous policy stays in force");
        }
        return policy;
    }

    private AgentReport report() {
        return AgentReport.newBuilder().setTier(tier.name()).setPid((int) ProcessHandle.current().pid()).setTrouble(status.trouble())
                .setCopiedFiles(status.copiedFiles.get()).setCopiedBytes(status.copiedBytes.get())
                .setReleasedFiles(status.releasedFiles.get()).setReleasedBytes(status.releasedBytes.get())
                .setStagedBytes(status.stagedBytes.get()).build();
    }
}
