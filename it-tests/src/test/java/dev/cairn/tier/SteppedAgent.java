package dev.cairn.tier;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.Libc;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.TakeWaits;
import dev.cairn.proto.VerifyPass;
import dev.cairn.tier.agent.Actors;
import dev.cairn.tier.copy.Copier;
import dev.cairn.tier.copy.PointMaker;
import dev.cairn.tier.reclaim.BucketSweep;
import dev.cairn.tier.reclaim.Expiry;
import dev.cairn.tier.reclaim.Releaser;
import dev.cairn.tier.restore.Extraction;
import dev.cairn.tier.restore.TreeWriter;
import dev.cairn.tier.stage.Fetcher;
import dev.cairn.tier.stage.StageCore;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.verify.Verifier;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;

/// An agent whose tasks a test runs one step at a time. Only staging runs by itself, until the mount is gone.
public final class SteppedAgent implements AutoCloseable {
    private static final Policy.Copying ALL =
            new Policy.Copying(Duration.ZERO, Duration.ZERO, Duration.ZERO, List.of(), List.of(), 0, Long.MAX_VALUE, Set.of());

    private static final Policy.Releasing NEVER = new Policy.Releasing(null, 0, 1, false);

    public final TierDirectory dir;
    private final MountedVolume volume;
    private final Tier tier;
    private final ObjectStore store;
    private TierContext context;
    private final List<Actors> staging = new ArrayList<>();
    private volatile Duration ahead = Duration.ZERO;

    /// Makes the tier if it is missing. Nothing connects to the bucket that its policy names.
    public SteppedAgent(Path mount, String name, ObjectStore store) throws IOException {
        this.store = store;
        dir = TierDirectory.of(mount, name);
        if (!dir.exists()) dir.make(Bucket.of("s3://memory", "http://127.0.0.1:0", "us-east-1", "", ""));
        tier = dir.tier();
        volume = MountedVolume.of(mount);
        context = TierContext.of(volume, tier, store, InstantSource.system(), new SecureRandom());
    }

    /// Keeps former states as long as the tier's policy says, which restore points need.
    public SteppedAgent keepHistory() throws IOException {
        context = context.withHistory(dir.policy()::history);
        return this;
    }

    public SteppedAgent serveReaders() throws IOException {
        long agent = new SecureRandom().nextLong() | 1;
        volume.takeWaits(TakeWaits.newBuilder().setAgent(agent).setReport(context.status().report(tier, store)).build());
        var fetcher = new Fetcher(context, agent, () -> NEVER, () -> {});
        staging.add(new Actors());
        staging.getLast().spawn("stage", new StageCore(2, 8), fetcher);
        staging.getLast().failure().whenComplete((_, _) -> fetcher.close());
        return this;
    }

    /// Postponed work is due by a clock that is ahead.
    private Batches batches() throws IOException {
        return new Batches(volume, tier, () -> Instant.now().plus(ahead), new SecureRandom());
    }

    /// Works on one batch as a new process would, and returns whether there was one.
    public boolean copyBatch() throws IOException {
        var batches = batches();
        try (var batch = batches.next(ALL, true)) {
            if (batch != null) new Copier(context).work(batch, ALL, () -> {});
            return batch != null;
        }
    }

    /// Does all batches, with those that were postponed before.
    public void copy() throws IOException {
        ahead = ahead.plusHours(1);
        new Copier(context).queueDamaged();
        for (int i = 0; i < 200; i++) if (!copyBatch()) return;
        throw new AssertionError("copying does not end");
    }

    public void release() throws IOException {
        // A file that was used since it was listed only moves in the list at first.
        for (int i = 0; i < 3; i++) {
            new Releaser(context).round(NEVER, Long.MAX_VALUE, false);
        }
    }

    /// One round of the releaser that wants so many bytes free.
    public void releaseUntilFree(long bytes) throws IOException {
        new Releaser(context).round(NEVER, bytes, false);
    }

    public String trouble() {
        return context.status().report(tier, store).getTrouble();
    }

    public void expire() throws IOException {
        new Expiry(context).round(Duration.ofMinutes(-1));
    }

    public void findLeftovers() throws IOException {
        new BucketSweep(context).look(Instant.MAX);
    }

    /// Reads all copies, and returns the finished verification.
    public VerifyPass verify() throws IOException {
        var verifier = new Verifier(context);
        var pass = verifier.plan(100);
        while (pass.getFinishedSec() == 0) {
            pass = verifier.step(pass, new Verifier.Settings(Long.MAX_VALUE, false, Verifier::sleep, (_, _) -> {}));
        }
        return pass;
    }

    public void forget(String other, boolean force) throws IOException {
        new BucketSweep(context).forget(other, force);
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

    public void makePoint() throws IOException {
        context.state().create(PointFile.REQUESTED);
        assertThat(new PointMaker(context, new Copier(context), Verifier::sleep).runIfDue(dir.policy(), true)).as("due").isTrue();
        assertThat(new PointFile(context.state()).read().getTrouble()).isEmpty();
    }

    /// Extracts the newest restore point into a new directory below `scratch`.
    public Path extractPoint(Path scratch) throws IOException {
        var points = context.points();
        var newest = points.markers().stream().max(Comparator.comparingInt(RestorePoints.Marker::snapshotNr)).orElseThrow();
        try (var versions = CatalogueTree.ofVersions(scratch).load(new Catalogue(store, id()), (_, _) -> {}, Catalogue.Unreadable.FAIL);
                var tree = points.tree(newest, versions, scratch)) {
            return extract(tree, scratch);
        }
    }

    /// Extracts the newest copies into a new directory below `scratch`.
    public Path extract(Path scratch) throws IOException {
        try (var tree = CatalogueTree.read(new Catalogue(store, id()), scratch, (_, _) -> {})) {
            return extract(tree, scratch);
        }
    }

    private Path extract(CatalogueTree tree, Path scratch) throws IOException {
        var target = Files.createTempDirectory(scratch, "extracted");
        var findings = new ConcurrentLinkedQueue<String>();
        new Extraction(store, tree, target, new Extraction.Listener() {
            @Override
            public void found(Extraction.Finding finding, Path path, String why) {
                findings.add(finding + " " + path + ": " + why);
            }

            @Override
            public void progress(Extraction.Summary summary) {}
        }).run(List.of());
        assertThat(findings).isEmpty();
        return target;
    }

    public StatMoreReply stat(String name) throws IOException {
        return volume.stat(Libc.stat(volume.root.resolve(name).toString()).stat().inode());
    }

    public TierCopy copyOf(String name) throws IOException {
        return tier.copy(TierFile.of(stat(name)));
    }

    public int extents(String name) throws IOException {
        return volume.extents(stat(name).getIno(), 0, Long.MAX_VALUE, false).size();
    }

    public boolean knowsOfDamage() throws IOException {
        return volume.having(tier.damaged(), _ -> false);
    }

    /// The staging threads end soon, and close their staging files.
    public void stopStaging() {
        staging.forEach(Actors::close);
    }

    /// After the mount has ended.
    @Override
    public void close() {
        stopStaging();
        volume.close();
    }
}
