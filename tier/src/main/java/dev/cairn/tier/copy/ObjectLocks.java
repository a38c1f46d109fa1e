package dev.cairn.tier.copy;

import dev.cairn.block.Formats;
import dev.cairn.text.Reason;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;

/// Locks the copies of retained files until the same date, where the store has Object Lock. Setting or extending a retention is a change
/// of the file, so a batch sees it.
public record ObjectLocks(TierContext context) {
    private static final String CAUGHT_UP = "retention-locked";
    private static final long YEAR_SECONDS = Duration.ofDays(365).toSeconds();
    /// A lock that ends before its retention is extended in its last years, by the yearly walk.
    private static final long RENEWED_SECONDS = 7 * YEAR_SECONDS;

    /// Gives the retained files to batches whose locks are missing or too short: they were copied by an older agent or before
    /// the store had Object Lock, or the store takes no later date. It walks all files, once a year.
    public void catchUp() throws IOException {
        var last = context.state().line(CAUGHT_UP);
        boolean isDue = !last.matches("[0-9]{1,18}") || Math.abs(context.nowSeconds() - Long.parseLong(last)) >= YEAR_SECONDS;
        if (!isDue || !context.store().hasObjectLock()) {
            return;
        }
        var queue = context.batches().new Queue();
        context.volume().files(0, 0, row -> {
            var file = context.volume().file(row.getIno());
            return file == null || !CopyRules.needsLock(context.tier(), file, context.nowSeconds())
                    || context.tier().lockedUntil(file) > context.nowSeconds() + RENEWED_SECONDS || queue.add(Batches.changed(file.ino()));
        });
        queue.flush();
        context.state().replace(CAUGHT_UP, Long.toString(context.nowSeconds()));
    }

    /// Gives the files to batches whose copies had a lock that could not be extended, and that has ended.
    public void renew() throws IOException {
        var queue = context.batches().new Queue();
        context.volume().having(context.tier().relock(), ino -> {
            var file = context.volume().file(ino);
            return file == null || context.tier().lockedUntil(file) >= context.nowSeconds()
                    || !CopyRules.needsLock(context.tier(), file, context.nowSeconds()) || queue.add(Batches.changed(ino));
        });
        queue.flush();
    }

    void lock(Batch batch, Collection<Long> inos) throws IOException {
        if (inos.isEmpty() || !context.store().hasObjectLock()) {
            return;
        }
        boolean compliance = context.volume().isCompliance();
        var lockedUntil = new HashMap<String, Long>();
        for (long ino : inos) {
            try {
                var file = context.volume().file(ino);
                if (file == null || !CopyRules.needsLock(context.tier(), file, context.nowSeconds())) {
                    continue;
                }
                // A file that still settles may change, and a lock cannot be taken back.
                if (!file.retained() || !lock(file, compliance, lockedUntil)) {
                    batch.later(ino);
                }
            } catch (IOException e) {
                if (e instanceof StoreException trouble && trouble.kind() == StoreException.Kind.UNREACHABLE) {
                    throw e;
                }
                context.status().fails(Task.UPLOADING, "the copy of a retained file is not locked: " + Reason.of(e));
                batch.putOff(ino, e);
            }
        }
    }

    /// Returns false if the file has another copy by now, or if only a batch can remember that its lock is too short.
    private boolean lock(TierFile file, boolean compliance, Map<String, Long> lockedUntil) throws IOException {
        long wantedSeconds = Math.min(file.retainedUntil(), ObjectStore.LOCK_DATE_MAX.getEpochSecond());
        long endSeconds = wantedSeconds;
        for (var key : context.tier().copy(file).keys()) {
            if (lockedUntil.getOrDefault(key, 0L) < wantedSeconds) {
                lockedUntil.put(key, context.store().retain(key, Instant.ofEpochSecond(wantedSeconds), compliance).getEpochSecond());
            }
            endSeconds = Math.min(endSeconds, lockedUntil.get(key));
        }
        boolean endsSoon = endSeconds < Math.min(wantedSeconds, context.nowSeconds() + 2 * YEAR_SECONDS);
        return context.volume().hasFormat(Formats.V4) ? context.volume().note(file.ino(), context.tier().locked(file, endSeconds, endsSoon))
                : !endsSoon;
    }
}
