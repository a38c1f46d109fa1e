package dev.cairn.transaction;

import dev.cairn.block.BlockDevice;
import dev.cairn.proto.Manifest;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.run.BlockCache;
import dev.cairn.transaction.run.KeySearch;
import dev.cairn.transaction.run.LoadResult;
import dev.cairn.transaction.run.Needs;
import dev.cairn.transaction.run.RunCursor;
import dev.cairn.transaction.run.RunScrub;
import dev.cairn.transaction.run.RunSet;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;

/// All items of one version of the manifest, read by a thread that may wait: for looking at a volume from outside, or at all of it
/// ([Tx#committed]). Used by one thread.
public final class CommittedItems implements Items {
    /// A block of the manifest cannot be had.
    public static final class Unreadable extends RuntimeException {
        private Unreadable(LoadResult result) {
            super(String.join("; ", result.damaged().isEmpty() ? result.stale() : result.damaged()));
        }
    }

    final RunSet runs;
    private final BlockCache cache;
    private final Needs needs = new Needs();
    private boolean salvages;
    private boolean hasMetDamage;

    /// @param cacheBytes heap for decoded blocks
    public CommittedItems(Manifest manifest, BlockDevice metadata, long fsid, long cacheBytes) {
        this(RunSet.of(manifest), new BlockCache(metadata, fsid, cacheBytes, new SimpleMeterRegistry(), Tags.empty()));
    }

    public CommittedItems(RunSet runs, BlockCache cache) {
        this.runs = runs;
        this.cache = cache;
    }

    /// The same items for a caller who knows that no block of this manifest has been freed. A block that cannot be read is damaged then,
    /// and costs only what it held. [Unreadable] is left for a device that fails as a whole.
    public CommittedItems salvaging() {
        var same = new CommittedItems(runs, cache);
        same.salvages = true;
        return same;
    }

    /// See [RunSet#notIn].
    CommittedItems notIn(CommittedItems other) {
        var part = new CommittedItems(runs.notIn(other.runs), cache);
        part.salvages = salvages;
        return part;
    }

    /// Whether a lookup or a scan has met a block that cannot be read. A block that was freed and reused looks the same.
    public boolean hasMetDamage() {
        return hasMetDamage;
    }

    public RunScrub scrub() {
        return new RunScrub(runs, cache);
    }

    /// @param other null, or items that the caller has dealt with: see [KeySearch#walk]
    public KeySearch.Walk search(KeySearch search, CommittedItems other) {
        return search.walk(runs, other == null ? null : other.runs, cache);
    }

    /// Of the manifest: while it is the same, nothing has been committed.
    public long version() {
        return runs.version();
    }

    @Override
    public byte[] get(Key key) {
        while (true) {
            needs.begin();
            try {
                var found = runs.get(key, cache, needs);
                if (found != null && found.lost()) {
                    hasMetDamage = true;
                    throw Errno.EIO.failure();
                }
                return found == null ? null : found.value();
            } catch (NotReady _) {
                fetch(needs);
            } finally {
                if (needs.isEmpty()) needs.clear();
            }
        }
    }

    /// The cursor never throws [NotReady].
    @Override
    public Walk scan(Key first, Key last) {
        return new Walk(first, last);
    }

    private void fetch(Needs lacking) {
        var result = cache.loadHere(lacking);
        hasMetDamage |= !result.complete();
        for (int i = 0; salvages && !result.complete() && i < Needs.FAILURES_THAT_PROVE_DAMAGE; i++) result = cache.loadHere(lacking);
        if (!result.complete()) throw new Unreadable(result);
    }

    /// A cursor that also shows what is left of lost items.
    public final class Walk implements Cursor {
        private final Key last;
        private final Needs lacking = new Needs();
        private Key from;
        private RunCursor cursor;
        private Key key;
        private byte[] value;
        private long seq;
        private boolean withLost, withDeletions, lost, gapBefore;

        private Walk(Key first, Key last) {
            from = first;
            this.last = last;
        }

        @Override
        public Walk withLost() {
            withLost = true;
            return this;
        }

        /// Makes this walk show deletions too, as items whose value is null: for whoever rewrites a run.
        public Walk withDeletions() {
            withDeletions = true;
            return this;
        }

        @Override
        public boolean next() {
            gapBefore = false;
            while (true) {
                lacking.begin();
                try {
                    if (cursor == null) cursor = runs.seek(from, last, cache, lacking);
                    while (step()) {
                        // A new cursor begins at the last key, not behind it, so that it sees a gap that follows this key.
                        if (key != null && cursor.compareKey(key) == 0) continue;
                        from = key = cursor.key();
                        lost = cursor.lost();
                        var former = lost ? cursor.former() : null;
                        value = lost ? former.value() : cursor.value();
                        seq = lost ? former.seq() : cursor.seq();
                        lacking.clear();
                        if (lost && !withLost) throw Errno.EIO.failure();
                        if (value != null || lost || withDeletions) return true;
                    }
                    return false;
                } catch (NotReady _) {
                    // A cursor that has thrown is of no use: another one goes on from the last key.
                    fetch(lacking);
                    cursor = null;
                }
            }
        }

        private boolean step() {
            boolean found = cursor.next();
            gapBefore |= cursor.gapBefore();
            hasMetDamage |= gapBefore || (found && cursor.lost());
            if (gapBefore && !withLost) throw Errno.EIO.failure();
            return found;
        }

        @Override
        public boolean lost() {
            return lost;
        }

        @Override
        public boolean gapBefore() {
            return gapBefore;
        }

        /// Of a lost item: the newest value that is left of it, which may be outdated, or null.
        public byte[] formerValue() {
            return value;
        }

        /// Of the transaction that wrote [#value] or [#formerValue].
        public long seq() {
            return seq;
        }

        @Override
        public Key key() {
            return key;
        }

        @Override
        public byte[] value() {
            if (lost) throw Errno.EIO.failure();
            return value;
        }
    }
}
