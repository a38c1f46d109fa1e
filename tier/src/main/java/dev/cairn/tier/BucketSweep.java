package dev.cairn.tier;

import dev.cairn.linux.Libc;
import dev.cairn.proto.BatchLine;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// Looks through the bucket now and then for objects that no file refers to and no batch knows of: the volume has forgotten deleted files because
/// its metadata was low. They go into batches, and who works on one looks again before it deletes them.
///
/// Nothing goes while the bucket has other users ([BucketUsers]). Objects that are older than this tier go only after an operator has said
/// that a volume is gone.
record BucketSweep(MountedVolume volume, TierDirectory dir, Tier tier, ObjectStore store, Batches batches) {
    private static final Duration EVERY = Duration.ofDays(7), AGE_MIN = Duration.ofDays(1);
    private static final int OBJECTS_PER_BATCH = 1000;

    private BucketUsers users() throws IOException {
        return new BucketUsers(store, volume.id());
    }

    /// Asks the bucket, and keeps the answer for `cairn tier status`.
    boolean isShared() throws IOException {
        users().register();
        var others = List.copyOf(users().others().keySet());
        dir.sharedWith(others);
        return !others.isEmpty();
    }

    void round() throws IOException {
        if (isShared()) return;
        var looked = dir.path().resolve("looked-for-leftovers");
        // One agent does it. If it is killed, it is done the next time.
        if (Files.exists(looked) && Files.getLastModifiedTime(looked).toInstant().isAfter(Instant.now().minus(EVERY))) return;
        new StateFile(looked).create();
        Files.setLastModifiedTime(looked, FileTime.from(Instant.now()));
        look(Instant.now().minus(AGE_MIN));
    }

    void look(Instant storedBefore) throws IOException {
        // Numbers of batches begin with the seconds of that time.
        var born = Instant.ofEpochSecond(volume.look(Libc.stat(dir.path().resolve("place").toString()).stat().inode()).getCrtimeSec());
        if (isShared() || dir.isRestoring()) return;
        long firstBatch = users().forgotten().isEmpty() ? born.getEpochSecond() : 0;
        // Another tier of this volume may have been given the same prefix.
        var tiers = new LinkedHashMap<TierDirectory, Tier>(Map.of(dir, tier));
        for (var other : TierDirectory.all(volume.root)) if (!other.equals(dir)) tiers.put(other, other.identity());
        var found = new ArrayList<BatchLine>();
        for (var kind : Upload.KINDS) {
            var objects = new ArrayList<String>();
            store.list(kind, object -> {
                if (object.stored().isBefore(storedBefore) && Upload.isKey(object.key()) && Upload.batch(object.key()) >= firstBatch) objects.add(object.key());
            });
            for (var object : objects) {
                if (isUnused(object, tiers)) found.add(BatchLine.newBuilder().setLoose(object).build());
                if (found.size() < OBJECTS_PER_BATCH) continue;
                batches.add(found);
                found.clear();
            }
        }
        batches.add(found);
    }

    private boolean isUnused(String object, Map<TierDirectory, Tier> tiers) throws IOException {
        for (var one : tiers.entrySet())
            if (one.getKey().hasBatch(Upload.batch(object)) || volume.hasOrHad(one.getValue().reference(object))) return false;
        return true;
    }
}
