package dev.cairn.transaction;

import dev.cairn.block.BlockDevice;
import dev.cairn.proto.Manifest;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.run.BlockCache;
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
        private final boolean stale;

        private Unreadable(LoadResult result) {
            super(String.join("; ", result.damaged().isEmpty() ? result.stale() : result.damaged()));
            stale = result.damaged().isEmpty();
        }

        /// The block belongs to another run by now: the manifest is old, if there is a newer one.
        public boolean stale() {
            return stale;
        }
    }

    private final RunSet runs;
    private final BlockCache cache;
    private final Needs needs = new Needs();

    /// @param cacheBytes heap for decoded blocks
    public CommittedItems(Manifest manifest, BlockDevice metadata, long fsid, long cacheBytes) {
        this(RunSet.of(manifest), new BlockCache(metadata, fsid, cacheBytes, new SimpleMeterRegistry(), Tags.empty()));
    }

    public CommittedItems(RunSet runs, BlockCache cache) {
        this.runs = runs;
        this.cache = cache;
    }

    public RunScrub scrub() {
        return new RunScrub(runs, cache);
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
    public Cursor scan(Key first, Key last) {
        return new Walk(first, last);
    }

    private void fetch(Needs lacking) {
        var result = cache.loadHere(lacking);
        if (!result.complete()) throw new Unreadable(result);
    }

    private final class Walk implements Cursor {
        private final Key last;
        private final Needs lacking = new Needs();
        private Key from;
        private RunCursor cursor;
        private Key key;
        private byte[] value;

        public Walk(Key first, Key last) {
            from = first;
            this.last = last;
        }

        @Override
        public boolean next() {
            while (true) {
                lacking.begin();
                try {
                    if (cursor == null) cursor = runs.seek(from, last, cache, lacking);
                    while (cursor.next()) {
                        key = cursor.key();
                        value = cursor.value();
                        from = key.next();
                        lacking.clear();
                        if (value != null) return true;
                    }
                    return false;
                } catch (NotReady _) {
                    // A cursor that has thrown is of no use: another one goes on behind the last key.
                    fetch(lacking);
                    cursor = null;
                }
            }
        }

        @Override
        public Key key() {
            return key;
        }

        @Override
        public byte[] value() {
            return value;
        }
    }
}
