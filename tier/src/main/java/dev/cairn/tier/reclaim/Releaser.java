package dev.cairn.tier.reclaim;

import dev.cairn.block.Formats;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.XattrPosition;
import dev.cairn.text.Reason;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Lookups;
import dev.cairn.tier.Policy;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.StoreException.Kind;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Frees the blocks of files that have a copy, the longest unused first. An index has them in this order, so it looks at no others.
/// One round runs at a time, also among agents, so that no more is released than has to be.
public final class Releaser {
    private static final Logger LOG = LoggerFactory.getLogger(Releaser.class);
    private static final String LOCK = "releasing";
    /// A look at the index makes all mounts commit, so without a need for room it is rare.
    private static final Duration LOOK_EVERY = Duration.ofMinutes(1);
    /// Writers on a full volume count on an agent that is heard of in between.
    private static final Duration ROUND = Duration.ofSeconds(5);

    private final TierContext context;
    private final Volume volume;
    private final Tier tier;
    private final SnapshotHold hold = new SnapshotHold();
    private long lookedMillis;
    private volatile String lastRefusal;

    public Releaser(TierContext context) throws IOException {
        this.context = context;
        volume = context.volume();
        tier = context.tier();
        context.state().create(LOCK);
    }

    /// Returns whether the time was too short for all of it.
    ///
    /// @param freeBytesMin what has to be free, even if the policy asks for less
    /// @param waits for the round of another agent, instead of leaving the work to that agent
    public boolean round(Policy.Releasing policy, long freeBytesMin, boolean waits) throws IOException {
        if (waits) {
            context.state().lock(LOCK, true).close();
        }
        var round = new Round(policy, ReleaseRules.wantedBytes(policy, volume.space(), freeBytesMin));
        if (round.wantedBytes == 0) {
            context.status().works(Task.FREEING);
            if (round.usedBefore < 0 || Math.abs(round.beganMillis - lookedMillis) < LOOK_EVERY.toMillis()) {
                return false;
            }
        }
        try (var lock = context.state().lock(LOCK, false)) {
            if (lock != null) {
                round.run(freeBytesMin);
                lookedMillis = round.more ? 0 : round.beganMillis;
            }
            return round.more || (waits && lock == null);
        }
    }

    /// Why the last file that was due and could not be released stayed online, in any round. Null if there was none.
    public String lastRefusal() {
        return lastRefusal;
    }

    private long nowNanos() {
        return TimeUnit.MILLISECONDS.toNanos(context.clock().millis());
    }

    private final class Round {
        final Policy.Releasing policy;
        final long wantedBytes;
        final long usedBefore;
        final long beganMillis = context.clock().millis();
        final Lookups lookups = new Lookups(context.store());
        SnapshotList snapshots;
        SnapshotRotation rotation;
        boolean hasRoom;
        long freedBytes;
        boolean more;
        String refusal;

        Round(Policy.Releasing policy, long wantedBytes) {
            this.policy = policy;
            this.wantedBytes = wantedBytes;
            usedBefore = policy.usedBefore(context.nowSeconds());
        }

        void run(long freeBytesMin) throws IOException {
            snapshots = volume.snapshots();
            hasRoom = ReleaseRules.hasRoom(policy, volume.space(), freeBytesMin);
            if (wantedBytes > 0 && snapshots.getSnapshotsList().stream().anyMatch(SnapshotKind.RESTORE_POINT::includes)) {
                if (hasRoom) {
                    return;
                }
                volume.deleteTemporarySnapshots(_ -> true);
                snapshots = volume.snapshots();
            }
            rotation = SnapshotRotation.read(context.state(), snapshots, volume.space(), context.nowSeconds());
            try {
                volume.listed(tier, hold.resumeAfter(snapshots, !rotation.releasesByAge(hasRoom), nowNanos()), this::visit);
            } finally {
                // Blocks are free when their release is committed.
                volume.commit();
                rotation.write(context.state());
            }
            if (refusal != null) {
                lastRefusal = refusal;
                context.status().fails(Task.FREEING, refusal);
            } else if (!more) {
                hold.trouble(missingBytes(), rotation.deferredBytes())
                        .ifPresentOrElse(what -> context.status().fails(Task.FREEING, what), () -> context.status().works(Task.FREEING));
            }
        }

        /// A nearly full volume cannot wait for snapshots to go, so it also releases younger files that no snapshot has.
        private long missingBytes() {
            return wantedBytes - freedBytes - (hasRoom ? rotation.deferredBytes() : 0);
        }

        private boolean visit(XattrPosition row) throws IOException {
            if (missingBytes() <= 0 && row.getMinor() > usedBefore) {
                return false;
            }
            long beganNanos = nowNanos();
            try {
                var file = volume.file(row.getIno());
                switch (file == null ? null : ReleaseRules.decide(tier, file, row.getMinor(), policy.copies())) {
                    case null -> { }
                    case UNLIST -> volume.note(file.ino(), tier.unlisted(file));
                    case RELIST -> volume.note(file.ino(), tier.listed(file, ReleaseRules.usedSeconds(file)));
                    case WAIT -> hold.waits(row, nowNanos() - beganNanos);
                    case RELEASE -> release(file, row, beganNanos);
                }
            } catch (IOException e) {
                // One file or object keeps no other file online. But nothing works without the store or the mount.
                volume.file(Volume.ROOT);
                if (e instanceof StoreException trouble && Set.of(Kind.UNREACHABLE, Kind.NO_BUCKET).contains(trouble.kind())) {
                    throw trouble;
                }
                refusal = "inode " + row.getIno() + " stays online: " + Reason.of(e);
                hold.passed(row, 0, nowNanos() - beganNanos);
            }
            more = context.clock().millis() - beganMillis > ROUND.toMillis();
            return !more;
        }

        private void release(TierFile file, XattrPosition row, long beganNanos) throws IOException {
            boolean byAge = row.getMinor() <= usedBefore && rotation.releasesByAge(hasRoom);
            boolean sharingMatters = snapshots.getSnapshotsCount() > 0 && (wantedBytes > 0 || !byAge);
            var extents = volume.extents(file.ino(), 0, Volume.wholeBlocks(file.size()), sharingMatters);
            long sharedBytes = ReleaseRules.heldBytes(extents);
            boolean mayDefer = sharedBytes > 0 && (byAge || rotation.releasesForRoom(wantedBytes - freedBytes));
            var holders = mayDefer ? HeldFiles.holders(volume, snapshots.getSnapshotsList(), file) : List.<SnapshotInfo>of();
            boolean defers = mayDefer && (byAge || rotation.goSoon(holders));
            var ranges = ReleaseRules.releasable(extents, defers);
            long heldBytes = defers ? 0 : sharedBytes;
            if (heldBytes == 0 || !ranges.isEmpty()) {
                requireSeparateStores(file);
                if (!tier.isStandIn(file) && !confirm(file)) {
                    return;
                }
                for (var range : ranges) {
                    if (!volume.release(file, range)) {
                        return;
                    }
                    freedBytes += range.bytes();
                    context.status().releasedBytes.addAndGet(range.bytes());
                }
                if (defers) {
                    freedBytes -= sharedBytes;
                    rotation.defer(holders, sharedBytes);
                }
                context.status().releasedFiles.incrementAndGet();
            }
            if (heldBytes == 0) {
                volume.note(file.ino(), tier.unlisted(file));
            } else {
                hold.passed(row, heldBytes, nowNanos() - beganNanos);
            }
        }

        /// No key is used twice. So a store that has the object of another tier is that tier's store, under whatever name.
        private void requireSeparateStores(TierFile file) throws IOException {
            var suppliers = file.suppliers(file.version());
            int stores = suppliers.size();
            for (var other : suppliers) {
                if (policy.copies() > 1 && !other.equals(tier.name()) && lookups.has(file.copy(other).object())
                        && --stores < policy.copies()) {
                    throw new IOException("tier %s has its copy in %s too, and release.copies wants %d stores: add a tier elsewhere"
                            .formatted(other, context.store(), policy.copies()));
                }
            }
        }

        /// The store checked the copy's MD5 when it took it. This asks whether the store still has it, or reads it back.
        private boolean confirm(TierFile file) throws IOException {
            var copy = tier.copy(file);
            var damage = lookups.confirm(copy);
            boolean reads = policy.readsBack();
            if (damage == null && reads) {
                damage = StoredCopy.readBack(context.store(), copy);
            }
            if (damage == null) {
                return !reads || !volume.hasFormat(Formats.V4)
                        || volume.note(file.ino(), tier.checked(file, Tier.Check.SOUND, context.nowSeconds()));
            }
            if (volume.note(file.ino(), tier.foundDamaged(file, damage))) {
                LOG.error("inode {} keeps its blocks and is copied again: {}", file.ino(), damage.why());
                context.batches().add(List.of(Batches.changed(file.ino())));
            }
            return false;
        }
    }
}
