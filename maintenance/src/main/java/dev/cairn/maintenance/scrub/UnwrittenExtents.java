package dev.cairn.maintenance.scrub;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.run.KeySearch;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Tells copy jobs which blocks `fallocate` has reserved and nobody has written. No item leads from a block to its file, so each job
/// pays for a short step of a walk over the runs. What the walk has found counts only after a look under the file's lock.
final class UnwrittenExtents {
    private static final Logger LOG = LoggerFactory.getLogger(UnwrittenExtents.class);
    private static final Duration STEP = Duration.ofMillis(10);
    private static final Duration WALK_AGAIN_AFTER = Duration.ofSeconds(10);
    /// A job then copies everything, because repair must not depend on locks and metadata.
    private static final Duration ANSWER_WITHIN = Duration.ofMillis(500);
    private static final int BLOCKS_MIN = 256;
    private static final int HINTS_MAX = 100_000;

    private record Hint(long ino, long firstInFile, Extent blocks) {}

    private final ScrubView live;
    private final KeySearch files = Scrubbing.filesWithUnwritten(BLOCKS_MIN);
    /// By first block. One search at a time uses this and the walk's fields.
    private final NavigableMap<Long, Hint> hints = new TreeMap<>();
    private long nextIno = Inode.ROOT_INO;
    private long walkAtNanos = System.nanoTime();
    private CompletableFuture<List<Extent>> search = CompletableFuture.completedFuture(List.of());

    UnwrittenExtents(ScrubView live) {
        this.live = live;
    }

    synchronized List<Extent> among(List<Extent> blocks) {
        if (!search.isDone()) {
            return List.of();
        }
        search = CompletableFuture.supplyAsync(() -> find(blocks), Threads.each("cairn-unwritten")).exceptionally(why -> {
            LOG.debug("a copy job does not learn which blocks are unwritten, and copies them all", why);
            return List.of();
        });
        Threads.await(search, ANSWER_WITHIN);
        return search.getNow(List.of());
    }

    List<Extent> find(List<Extent> wanted) {
        if (System.nanoTime() - walkAtNanos >= 0) {
            walk(live.committed(false));
        }
        var found = new ExtentSet();
        for (var blocks : wanted) {
            long from = Objects.requireNonNullElse(hints.floorKey(blocks.start()), 0L);
            hints.subMap(from, blocks.end()).values().removeIf(hint -> hint.blocks.end() > blocks.start() && !confirm(hint, found));
        }
        return wanted.stream().flatMap(blocks -> found.within(blocks.start(), blocks.end(), Integer.MAX_VALUE).stream()).toList();
    }

    private void walk(ReadTx items) {
        long untilNanos = System.nanoTime() + STEP.toNanos();
        var candidates = items.committed().search(files, null);
        do {
            var next = candidates.skip(Keys.inode(nextIno));
            var inode = next == null ? null : Scrubbing.nextInode(items, next.first(), _ -> {});
            if (inode == null) {
                nextIno = Inode.ROOT_INO;
                walkAtNanos = System.nanoTime() + WALK_AGAIN_AFTER.toNanos();
                return;
            }
            nextIno = inode.ino + 1;
            if (inode.unwrittenBlocks >= BLOCKS_MIN && !inode.deleted()) {
                FileData.mapExtents(items, inode.ino, 0, (first, place, count, unwritten, _) -> {
                    // The end of a file's range holds scratch blocks, which the last commit may still refer to.
                    if (unwritten && count >= BLOCKS_MIN && first + count < Extents.BLOCKS_MAX / 2) {
                        hints.subMap(place, place + count).clear();
                        hints.put(place, new Hint(inode.ino, first, new Extent(place, count)));
                    }
                    if (hints.size() > HINTS_MAX) {
                        hints.pollFirstEntry();
                    }
                    return true;
                });
            }
        } while (System.nanoTime() - untilNanos < 0);
    }

    /// Adds the extent that the file has at the hint's place now, if that is unwritten. Returns whether the hint is still exact.
    private boolean confirm(Hint hint, ExtentSet found) {
        try {
            var now = live.get(tx -> {
                var blocks = new ExtentSet();
                FileData.mapExtents(tx, hint.ino, hint.firstInFile, (first, place, count, unwritten, _) -> {
                    if (unwritten && first < hint.firstInFile + hint.blocks.count()) {
                        blocks.add(place, count);
                    }
                    return false;
                });
                return blocks;
            });
            now.toList().forEach(found::include);
            return now.contains(hint.blocks);
        } catch (Errno.Failure e) {
            LOG.debug("inode {} is gone or unreadable ({}), so its blocks are copied", hint.ino, e.errno());
            return false;
        }
    }
}
