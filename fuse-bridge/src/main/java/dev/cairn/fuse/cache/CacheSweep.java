package dev.cairn.fuse.cache;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.fuse.transport.KernelCache;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongConsumer;
import java.util.stream.Stream;

/// Empties the kernel's caches for a restart, during which the mount has no locks. [KnownInodes] keeps its notes, so that a revoke at
/// the same time does all of its own work.
public record CacheSweep(KnownInodes known, Coherence coherence, KernelCache kernelCache) {
    private static final Duration SIZES_WITHIN = Duration.ofSeconds(1);

    /// Most pages go here, while programs still run.
    public void dropPagesWhileServing() {
        forEachWithPages(ino -> {
            if (coherence.waitingPages(ino).isEmpty()) {
                coherence.mappedFiles.dropWhileServing(ino, known::hasReaders);
            }
        });
    }

    public void forEachWithPages(LongConsumer each) {
        known.forEachCached(ino -> {
            if (known.mayHavePages(ino)) {
                each.accept(ino);
            }
        });
    }

    /// Leaves out the pages that requests have locked: the given ones, and those that wait for an archive.
    public void dropPages(long ino, Stream<PageRange> locked) {
        PageRange.ALL.dropExcept(Stream.concat(locked, coherence.waitingPages(ino).stream()).toList(), ino, kernelCache::contentsChanged);
    }

    /// Returns the inodes that the kernel has forgotten just now, or whose replies it has not read yet.
    public Set<Long> dropAttributes() {
        kernelCache.attributesChanged(SnapshotNodes.DIRECTORY_NODE);
        var late = new HashSet<Long>();
        known.forEachCached(ino -> {
            if (!kernelCache.attributesChanged(ino)) {
                late.add(ino);
            }
        });
        return late;
    }

    /// After the restart: nobody has told the kernel of open files that have grown meanwhile. See [Growth].
    public void catchUpWithSizes(VolumeClient client, Stream<Long> open) {
        var told = open.distinct().filter(known::hasReaders).map(ino -> {
            var taken = new CompletableFuture<long[]>();
            return client.start("restart", Operation.Hold.READ, null, tx -> Attributes.get(tx, ino).size).thenCompose(size -> {
                coherence.grew(ino, size > known.fileBytes(ino) ? size : 0, taken::complete);
                return taken;
            });
        });
        Threads.await(CompletableFuture.allOf(told.toArray(CompletableFuture<?>[]::new)), SIZES_WITHIN);
    }
}
