package dev.cairn.tier;

import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.Release;
import dev.cairn.text.Reason;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Frees the blocks of files that are in the store, the longest unused first: an index has them in this order, so it looks at no others.
/// Blocks that a snapshot has stay online: see [SnapshotHold].
final class Releaser {
    private static final Logger LOG = LoggerFactory.getLogger(Releaser.class);

    /// For files that have not been used for long.
    private static final Duration LOOK_EVERY = Duration.ofMinutes(1);
    /// Who writes to a full volume counts on an agent that is heard of in between.
    private static final Duration ROUND = Duration.ofSeconds(5);

    private final MountedVolume volume;
    private final Tier tier;
    private final ObjectStore store;
    private final Batches batches;
    private final Path lock;
    private final AgentStatus status;
    private final SnapshotHold hold = new SnapshotHold();
    private long lookedNanos;
    /// What could not be released.
    private final Set<Long> stay = new HashSet<>();

    Releaser(MountedVolume volume, Path dir, Tier tier, ObjectStore store, Batches batches, AgentStatus status) throws IOException {
        this.volume = volume;
        this.tier = tier;
        this.store = store;
        this.batches = batches;
        this.status = status;
        lock = dir.resolve("releasing");
        new StateFile(lock).create();
    }

    /// One agent does it at a time, so that no more is released than has to be.
    ///
    /// @param freeBytesMin what has to be free, even if the policy asks for less
    /// @return whether the time was too short for all of it
    synchronized boolean round(Policy.Releasing policy, long freeBytesMin) throws IOException {
        var space = Files.getFileStore(volume.root);
        // Not the usable space: that is 0 while metadata is full, which no release mends.
        long free = space.getUnallocatedSpace(), usedBefore = policy.usedBefore(System.currentTimeMillis() / 1000);
        long wanted = Math.max(policy.wanted(space.getTotalSpace(), free), freeBytesMin - free);
        if (wanted == 0) status.works(Task.FREEING);
        // To look at the index makes all mounts commit.
        boolean looked = lookedNanos != 0 && System.nanoTime() - lookedNanos < LOOK_EVERY.toNanos();
        if (wanted == 0 && (usedBefore < 0 || looked)) return false;
        lookedNanos = System.nanoTime();
        try (var ours = Flock.takeIfFree(lock)) {
            if (ours == null) return false;
            boolean more = release(wanted, usedBefore);
            if (more) lookedNanos = 0;
            // Blocks are free when their release is committed.
            int answer = Libc.fdatasync(ours.fd());
            if (answer < 0) throw new IOException("cannot commit what was released: " + Libc.reason(-answer));
            return more;
        }
    }

    private boolean release(long wanted, long usedBefore) throws IOException {
        var sizes = new HashMap<String, Long>();
        var released = new long[1];
        var more = new boolean[1];
        long began = System.nanoTime();
        var snapshots = volume.snapshots();
        boolean spareShared = SnapshotHold.keepsOnline(snapshots, wanted);
        volume.here(tier, hold.resumeAfter(snapshots, spareShared, began), row -> {
            long ino = row.getIno(), used = row.getMinor();
            if (released[0] >= wanted && used > usedBefore) return false;
            try {
                long fileBegan = System.nanoTime();
                var outcome = release(ino, used, spareShared, sizes);
                released[0] += outcome.freedBytes;
                if (outcome.heldBytes > 0) hold.passed(row, outcome.heldBytes, System.nanoTime() - fileBegan);
            } catch (StoreException e) {
                throw e;
            } catch (IOException e) {
                // One damaged file does not keep all others here; but nothing works when the mount is gone.
                volume.look(MountedVolume.ROOT);
                if (stay.add(ino)) LOG.warn("inode {} stays here: {}", ino, Reason.of(e));
            }
            more[0] = System.nanoTime() - began > ROUND.toNanos();
            return !more[0];
        });
        if (!more[0])
            hold.trouble(wanted - released[0]).ifPresentOrElse(what -> status.fails(Task.FREEING, what), () -> status.works(Task.FREEING));
        return more[0];
    }

    /// @param heldBytes stay online because a snapshot has them
    private record Outcome(long freedBytes, long heldBytes) {
        static final Outcome NOTHING = new Outcome(0, 0);
    }

    /// @param sizes of the objects that have been looked at
    private Outcome release(long ino, long usedThen, boolean spareShared, Map<String, Long> sizes) throws IOException {
        var file = volume.look(ino);
        if (file == null) return Outcome.NOTHING;
        var copy = tier.copy(file);
        // It will be copied again or staged, and have its place in the index then.
        if (copy == null || copy.version() != file.getDataVersion() || file.getOnlineBlocks() == 0 && file.getOfflineBlocks() > 0) {
            volume.note(file, tier.released(file), 0);
            return Outcome.NOTHING;
        }
        long used = Math.max(file.getCtimeSec(), file.getAtimeSec());
        if (used > usedThen) {
            volume.note(file, tier.online(file, used), 0);
            return Outcome.NOTHING;
        }
        var ranges = new Ranges();
        long held = 0;
        for (var extent : volume.extents(ino, 0, MountedVolume.wholeBlocks(file.getSize()), spareShared)) {
            if (extent.inSnapshot()) held += extent.to() - extent.from();
            else if (!extent.offline()) ranges.add(extent.from(), extent.to());
        }
        if (held > 0 && ranges.isEmpty()) return new Outcome(0, held);
        for (var key : copy.keys()) {
            if (!sizes.containsKey(key)) sizes.put(key, store.size(key));
            if (sizes.get(key) >= (key.equals(copy.object()) ? copy.offset() + copy.storedBytes() : 1)) continue;
            // The note stays until there is a new copy: offline blocks need it when somebody puts the object back.
            LOG.error("{} is missing in {}, or shorter than it was: inode {} keeps its blocks and is copied again", key, store, ino);
            batches.add(List.of(Batches.changed(ino).toBuilder().setLoose(copy.object()).setReplace(true).build()));
            volume.note(file, tier.unreadable(file), 0);
            volume.note(file, tier.released(file), 0);
            return Outcome.NOTHING;
        }
        long freed = 0;
        for (var range : ranges) {
            var reply = volume.ask(ino, AdminRequest.newBuilder().setRelease(Release.newBuilder().setOffset(range.from())
                    .setLength(range.bytes()).setDataVersion(file.getDataVersion()).setKeepPreallocated(true)));
            if (MountedVolume.isGone(reply)) return new Outcome(freed, 0);
            if (reply.getErrno() != 0) throw new IOException("cannot release inode " + ino + ": " + reply.getWhy());
            freed += range.bytes();
            status.releasedBytes.addAndGet(range.bytes());
        }
        // A file with blocks in a snapshot keeps its place in the index.
        if (held == 0) volume.note(file, tier.released(file), 0);
        status.releasedFiles.incrementAndGet();
        return new Outcome(freed, held);
    }
}
