package dev.cairn.tier;

import dev.cairn.linux.Libc;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.awaitility.Awaitility;

/// An agent whose tasks a test runs one step at a time. Only staging runs by itself, until the mount is gone.
public final class SteppedAgent implements AutoCloseable {
    private static final Policy.Copying ALL = new Policy.Copying(Duration.ZERO, List.of(), List.of(), 0, Long.MAX_VALUE, Set.of());

    public final TierDirectory dir;
    private final MountedVolume volume;
    private final Tier tier;
    private final ObjectStore store;
    private final AgentStatus status = new AgentStatus();
    private final List<Thread> threads = new ArrayList<>();
    private Instant now = Instant.now();

    /// Makes the tier if it is missing. Nothing connects to the bucket that its policy names.
    public SteppedAgent(Path mount, String name, ObjectStore store) throws IOException {
        this.store = store;
        dir = TierDirectory.of(mount, name);
        if (!dir.exists()) dir.make(Bucket.of("s3://memory", "http://127.0.0.1:0", "us-east-1", "", ""));
        tier = dir.tier();
        volume = MountedVolume.of(mount);
    }

    private interface Loop {
        void run() throws IOException, InterruptedException;
    }

    public SteppedAgent serveReaders() throws IOException {
        var report = AgentReport.newBuilder().setTier(tier.name()).build();
        var stager = new Stager(volume, dir.path(), tier, store, 8, () -> true, status, () -> report);
        stager.tell();
        for (var loop : List.<Loop>of(stager::takeWaits, () -> stager.bringParts(false), () -> stager.bringParts(true))) {
            threads.add(Thread.ofPlatform().daemon().start(() -> {
                try {
                    loop.run();
                } catch (IOException | InterruptedException ended) {
                    // With the mount.
                }
            }));
        }
        return this;
    }

    private Batches batches() throws IOException {
        return new Batches(volume, dir.path(), () -> now);
    }

    /// Works on one batch as a new process would, and returns whether there was one.
    public boolean copyBatch() throws IOException {
        var batches = batches();
        try (var batch = batches.next(Duration.ZERO, ALL.fingerprint())) {
            if (batch != null) new Copier(volume, tier, store, batches, status).work(batch, ALL, () -> {});
            return batch != null;
        }
    }

    /// Does all batches, with those that were postponed before.
    public void copy() throws IOException {
        now = now.plus(Duration.ofHours(1));
        for (int i = 0; i < 200; i++) if (!copyBatch()) return;
        throw new AssertionError("copying does not end");
    }

    public void release() throws IOException {
        // A file that was used since it was listed only moves in the list at first.
        for (int i = 0; i < 3; i++) {
            new Releaser(volume, dir.path(), tier, store, batches(), status).round(new Policy.Releasing(null, 0), Long.MAX_VALUE);
        }
    }

    /// One round of the releaser that wants so many bytes free.
    public void releaseUntilFree(long bytes) throws IOException {
        new Releaser(volume, dir.path(), tier, store, batches(), status).round(new Policy.Releasing(null, 0), bytes);
    }

    public String trouble() {
        return status.trouble();
    }

    public void expire() throws IOException {
        new Expiry(volume, tier, batches()).round(Duration.ofMinutes(-1));
    }

    public void findLeftovers() throws IOException {
        new BucketSweep(volume, dir, tier, store, batches()).look(Instant.MAX);
    }

    public String id() throws IOException {
        return volume.id();
    }

    public void restore(String origin, Path scratch) throws IOException {
        new BucketUsers(store, id()).registerAsGuestOf(origin);
        try (var tree = CatalogueTree.read(new Catalogue(store, origin), scratch, (_, _) -> {});
                var writer = new TreeWriter(dir, tree, _ -> {})) {
            writer.write();
        }
    }

    public StatMoreReply stat(String name) throws IOException {
        return volume.look(Libc.stat(volume.root.resolve(name).toString()).stat().inode());
    }

    public TierCopy copyOf(String name) throws IOException {
        return tier.copy(stat(name));
    }

    public int extents(String name) throws IOException {
        return volume.extents(stat(name).getIno(), 0, Long.MAX_VALUE).size();
    }

    public boolean knowsOfDamage() throws IOException {
        return volume.has(tier.damaged());
    }

    /// The staging threads end soon, and close their staging files.
    public void stopStaging() {
        threads.forEach(Thread::interrupt);
    }

    /// After the mount has ended.
    @Override
    public void close() {
        stopStaging();
        Awaitility.await().pollDelay(Duration.ZERO).atMost(Duration.ofMinutes(1)).until(() -> threads.stream().noneMatch(Thread::isAlive));
        volume.close();
    }
}
