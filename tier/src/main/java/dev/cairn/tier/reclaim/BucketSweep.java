package dev.cairn.tier.reclaim;

import dev.cairn.proto.BatchLine;
import dev.cairn.tier.Batches;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.store.ObjectKeys;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Queue;

/// Looks through the store for objects that no file refers to and no batch knows of. A deleted snapshot leaves some, and so do a
/// refused deletion and a volume that forgets deleted files because its metadata is low. They go into batches, which ask again before
/// they delete. The sweep judges each key as it is listed, so its memory does not depend on the size of the store.
///
/// Objects that are older than this tier go only after an operator has said that a volume is gone.
public record BucketSweep(TierContext context) {
    private static final Duration EVERY = Duration.ofDays(7);
    private static final Duration AGE_MIN = Duration.ofDays(1);
    private static final String LOOKED = "looked-for-leftovers";

    private BucketUsers users() throws IOException {
        return new BucketUsers(context.store(), context.volume().id());
    }

    /// Asks the store whether other volumes use it, and keeps the answer for `cairn tier status`.
    public boolean isShared() throws IOException {
        users().register(true);
        var others = String.join(" ", users().others().keySet());
        if (!others.equals(context.state().line(TierDirectory.SHARED))) {
            context.state().replace(TierDirectory.SHARED, others);
        }
        return !others.isEmpty();
    }

    /// One agent does it. If that one is killed, the sweep waits for the next week.
    public void lookIfDue() throws IOException {
        var looked = context.state().line(LOOKED);
        if (!looked.matches("[0-9]{1,18}") || Math.abs(context.nowSeconds() - Long.parseLong(looked)) >= EVERY.toSeconds()) {
            context.state().replace(LOOKED, Long.toString(context.nowSeconds()));
            look(context.clock().instant().minus(AGE_MIN));
        }
    }

    /// Records that another volume is gone. If it was the last one, the objects that only it needed expire after `history.keep`.
    public void forget(String volume, boolean force) throws IOException {
        checkForget(volume, force);
        users().forget(volume, force);
        look(Instant.MAX);
    }

    /// As [BucketUsers#checkForget].
    public boolean checkForget(String volume, boolean force) throws IOException {
        if (context.state().exists(TierDirectory.RESTORING)) {
            throw new IOException("the restore is not complete: run 'cairn tier restore " + context.tier().name() + " DIR' again first");
        }
        return users().checkForget(volume, force);
    }

    /// Objects of batches with lower numbers are not this tier's to delete.
    long firstOwnBatch() throws IOException {
        if (isShared() || context.state().exists(TierDirectory.RESTORING)) {
            return Long.MAX_VALUE;
        }
        return users().forgotten().isEmpty() ? context.batches().firstNumber() : 0;
    }

    public void look(Instant storedBefore) throws IOException {
        long firstBatch = firstOwnBatch();
        if (firstBatch == Long.MAX_VALUE) {
            return;
        }
        if (context.history().get().keeps()) {
            HistorySweep.request(context);
            return;
        }
        // Another tier of this volume may have been given the same prefix.
        var tiers = context.volume().tiers();
        var queue = context.batches().new Queue();
        try {
            for (var prefix : List.of(ObjectKeys.PACKS, ObjectKeys.FILES)) {
                context.store().list(prefix, object -> {
                    if (object.stored().isBefore(storedBefore) && ObjectKeys.isKey(object.key())
                            && ObjectKeys.batch(object.key()) >= firstBatch) {
                        queueIfUnused(object.key(), tiers, queue);
                    }
                });
            }
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
        queue.flush();
    }

    private void queueIfUnused(String object, List<Tier> tiers, Batches.Queue queue) {
        try {
            var deletion = new Deletion(List.of(object));
            for (var question = deletion.next(); question != null; question = deletion.next()) {
                deletion.answer(new Collector(context).needed(tiers, question, deletion.candidates()));
            }
            if (!deletion.candidates().isEmpty()) {
                queue.add(BatchLine.newBuilder().setLoose(object).build());
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
