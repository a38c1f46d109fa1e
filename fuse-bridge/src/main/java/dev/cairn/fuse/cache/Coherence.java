package dev.cairn.fuse.cache;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.fuse.transport.KernelCache;
import dev.cairn.transaction.GroupFilter;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.LongPredicate;
import java.util.stream.LongStream;
import org.agrona.collections.LongArrayList;

/// Keeps what the kernel remembers true while other machines use the volume: what is cached under a lock is dropped before the lock
/// goes. See [dev.cairn.transaction.mount.MountListener], whose calls arrive here on the mount's thread. Names stay, and are
/// compared before their next use: see [CachedNames].
///
/// The kernel is told on threads of their own, since dropping pages waits for whoever reads them.
///
/// **Replies on their way.** What a reply says of an inode that the kernel knows does not count when the inode has been invalidated
/// since the request. An inode that it gets to know by the reply cannot be invalidated yet (ENOENT): it is tried again, until the
/// kernel knows the inode, or has forgotten it. The names of a listing count from when the kernel reads them: see [ListingReplies].
public final class Coherence {
    private static final long TRY_AGAIN_NANOS = 50_000;
    private static final Duration ARRIVES_WITHIN = Duration.ofSeconds(1), STILL_OPEN = Duration.ofMillis(250),
            LISTING_READ_WITHIN = Duration.ofMillis(50), TELL_LATE_EVERY = Duration.ofMillis(10);
    private static final Duration WRITTEN_BACK_WITHIN = Duration.ofSeconds(10),
            SIZE_TAKEN_WITHIN = Duration.ofMillis(100), PRUNE_EVERY = Duration.ofSeconds(1);
    /// 256 MiB in [KnownInodes], and some GiB in the kernel.
    private static final long KNOWN_INODES_MAX = 4_000_000;
    private static final int PRUNE_PARTS = 8;
    /// A name takes about 200 bytes, so these take a twentieth of the heap at most.
    private static final int CACHED_NAMES_MAX = (int) Math.min(1 << 17, Runtime.getRuntime().maxMemory() / 4096);

    public final CachedNames names = new CachedNames(CACHED_NAMES_MAX, System::nanoTime);
    public final Growth growth;
    public final MappedFiles mappedFiles;
    public final ListingReplies listingReplies = new ListingReplies();
    private final FileHandles handles;
    private int prunePart;
    private final KnownInodes known;
    private final KernelCache kernelCache;
    private final Reclaimer reclaimer;
    /// Unlinked inodes that the kernel may not forget by itself.
    private final Set<Long> watchedOrphans = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean watchesOrphans = new AtomicBoolean();
    /// The kernel had not got to the replies with these inodes when their locks went.
    private final Set<Long> lateInodes = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean tellsLate = new AtomicBoolean();
    /// Threads that wait for the kernel to read a reply.
    private final AtomicInteger awaitingReplies = new AtomicInteger();
    private final ExecutorService tellers = Threads.pool("cairn-fuse-drop");
    /// Ends of the lease of which [KnownInodes] has not heard yet.
    private final AtomicInteger lapses = new AtomicInteger();
    private boolean stopped;
    /// By file, the pages that requests have locked while they wait for its contents from an archive, perhaps for days.
    private final Map<Long, List<PageRange>> waitingPages = new HashMap<>();
    private final Set<PageDrop> pageDrops = new HashSet<>();

    public Coherence(KnownInodes known, FileHandles handles, KernelCache kernelCache, Reclaimer reclaimer, Growth growth) {
        this.growth = growth;
        this.handles = handles;
        mappedFiles = new MappedFiles(kernelCache::contentsChanged, task -> {
            if (!tell(task)) task.run();
        });
        this.known = known;
        this.kernelCache = kernelCache;
        this.reclaimer = reclaimer;
    }

    public void revoked(long first, long last, boolean keepsReading, Runnable then) {
        growth.revoked(first);
        if (keepsReading) known.shared(first, last);
        else names.revoked(first, last);
        var cached = keepsReading ? null : known.takeCached(first, last);
        var listingsRead = cached == null ? null : listingReplies.take(first, last);
        if (cached == null || cached.isEmpty() || !tell(() -> {
            if (!listingsRead.isDone()) awaitListings(listingsRead);
            told(cached.attributes, kernelCache::attributesChanged);
            new PageDrop(cached.pages, then).run();
        })) then.run();
    }

    /// A program that pauses between two parts of a listing cannot be told from a kernel that has not read the reply. So the wait is
    /// short.
    private void awaitListings(CompletableFuture<Void> read) {
        awaitingReplies.incrementAndGet();
        read.copy().completeOnTimeout(null, LISTING_READ_WITHIN.toMillis(), TimeUnit.MILLISECONDS).join();
        awaitingReplies.decrementAndGet();
    }

    /// Has the kernel drop names that another machine has changed. It does not wait.
    public void invalidate(List<CachedNames.Name> changed) {
        tell(() -> changed.forEach(name -> {
            if (names.isCurrent(name)) kernelCache.nameChanged(name.dir, name.bytes());
            name.invalidated.complete(null);
        }));
    }

    /// Whether a lock cannot go before the kernel has read some reply.
    public boolean awaitsReplies() {
        return awaitingReplies.get() > 0;
    }

    public void leaseOver() {
        growth.locksLost();
        lapses.incrementAndGet();
        names.allRevoked();
        tell(() -> {
            known.allShared(cached -> {
                told(cached.attributes, kernelCache::attributesChanged);
                // Not the pages: who has one locked may be waiting for the server. read(2) asks for attributes first, and drops them then.
                told(cached.pages, kernelCache::attributesChanged);
            });
            lapses.decrementAndGet();
        });
    }

    /// Whether no other machine can have this unlinked file open, so that nobody needs to be asked.
    public boolean isPrivateOrphan(long ino) {
        return lapses.get() == 0 && known.isPrivateOrphan(ino);
    }

    /// The mount has lost its locks and its uncommitted changes.
    public void lost() {
        leaseOver();
        // The mount goes on with other locks, so whoever has a page locked is served.
        tell(() -> known.allShared(cached -> told(cached.pages, this::dropPages)));
    }

    /// Another machine has made a file longer: see [Growth].
    public void grew(long ino, long size, Consumer<long[]> then) {
        Runnable answer = () -> then.accept(known.openInGroup(ino));
        if (size <= 0 || !known.hasReaders(ino) || !tell(() -> {
            known.grew(ino, size);
            // The kernel has the size before it waits for the last page. A write here may hold that page, and wait for the other writer.
            var stored = new CompletableFuture<Void>().completeOnTimeout(null, SIZE_TAKEN_WITHIN.toMillis(), TimeUnit.MILLISECONDS);
            stored.thenRun(answer);
            kernelCache.grew(ino, size);
            stored.complete(null);
        })) answer.run();
    }

    /// Has the kernel write back what mappings have stored in a range. Returns false when that takes too long.
    public boolean writeBack(long ino, long offset, long bytes) {
        var written = new CompletableFuture<Boolean>().completeOnTimeout(false, WRITTEN_BACK_WITHIN.toMillis(), TimeUnit.MILLISECONDS);
        return tell(() -> written.complete(kernelCache.contentsChanged(ino, offset, bytes))) && written.join();
    }

    /// Has the kernel write back what mappings have stored in these files. The result is empty unless that takes too long.
    public CompletableFuture<long[]> writeBackFiles(long[] inos) {
        var late = new CompletableFuture<long[]>();
        long[] mapped = Arrays.stream(inos).filter(handles::mayBeMappedForWriting).toArray();
        if (mapped.length == 0 || !tell(() -> {
            mappedFiles.writeBack(mapped);
            late.complete(new long[0]);
        })) late.complete(new long[0]);
        return late.completeOnTimeout(mapped, WRITTEN_BACK_WITHIN.toMillis(), TimeUnit.MILLISECONDS);
    }

    /// Has the kernel write back what all mappings have stored.
    public void writeBackMappings(Runnable then) {
        if (!tell(() -> {
            mappedFiles.writeBack(handles.mappableForWriting());
            then.run();
        })) then.run();
    }

    /// Keeps the number of inodes that the kernel knows bounded until the mount ends.
    public void keepPruning() {
        pruneAbove(KNOWN_INODES_MAX);
        later(PRUNE_EVERY, this::keepPruning);
    }

    /// Has the kernel forget a part of its unused inodes if it knows more than `most`.
    public void pruneAbove(long most) {
        if (!kernelCache.prunes() || known.size() <= most) return;
        prunePart = (prunePart + 1) % PRUNE_PARTS;
        known.forEachInPart(prunePart, PRUNE_PARTS, kernelCache::prune);
    }

    /// Another mount wants to delete these unlinked inodes. Returns those that this mount will delete instead, after their last use.
    public long[] inUse(long[] inos) {
        var used = Arrays.stream(inos).filter(ino -> !known.unlinked(ino) && !abandonIfUnused(ino)).toArray();
        for (long ino : used) unlinkedElsewhere(ino);
        return LongStream.concat(Arrays.stream(used), Arrays.stream(inos).filter(reclaimer::keeps)).distinct().toArray();
    }

    public boolean usesRootFiles() {
        return LongStream.range(Inode.ROOT_INO + 1, Inodes.GROUP).anyMatch(ino -> known.known(ino) || reclaimer.keeps(ino));
    }

    /// On another thread, because the kernel may know millions of inodes.
    public void findUsedGroups(Consumer<GroupFilter> then) {
        tell(() -> {
            var groups = new GroupFilter();
            reclaimer.forEachKept(groups::addInode);
            known.forEachInPart(0, 1, groups::addInode);
            then.accept(groups);
        });
    }

    /// The kernel knows an inode, but not that its last name has gone: it would keep it after the last close, for as long as there is
    /// memory. So it is told again and again to forget the inode. For a kernel that cannot be told, [InodeUsers] judges.
    public void unlinkedElsewhere(long ino) {
        if (watch(ino) && kernelCache.prunes()) tell(() -> kernelCache.prune(ino));
    }

    /// This kernel has removed the last name of an inode. It may still have an earlier name, which another machine has changed.
    public void unlinkedHere(Inode inode) {
        // The kernel has only one name for a directory. It opens a FIFO, socket or device without a request, and these have no blocks.
        if (!inode.isRegular() && !inode.isSymlink() && !kernelCache.prunes()) known.keepUntilForgotten(inode.ino);
        else if (known.mayHaveStaleName(inode.ino) && watch(inode.ino)) reclaimer.expectLateDeletion();
    }

    private boolean watch(long ino) {
        boolean added = watchedOrphans.add(ino);
        if (watchesOrphans.compareAndSet(false, true)) later(STILL_OPEN, this::releaseUnusedOrphans);
        return added;
    }

    private void releaseUnusedOrphans() {
        watchesOrphans.set(false);
        for (long ino : List.copyOf(watchedOrphans)) {
            watchedOrphans.remove(ino);
            if (abandonIfUnused(ino)) reclaimer.deleteSoon(ino, false);
            if (!known.isUnlinked(ino)) continue;
            if (kernelCache.prunes()) kernelCache.prune(ino);
            watch(ino);
        }
    }

    private boolean abandonIfUnused(long ino) {
        return handles.users.ifUnused(ino, known::abandon);
    }

    private void later(Duration time, Runnable what) {
        CompletableFuture.delayedExecutor(time.toMillis(), TimeUnit.MILLISECONDS).execute(() -> tell(what));
    }

    public void reapOrphans() {
        reclaimer.reapLeftOvers();
    }

    /// @return false when there is no kernel to tell any more
    private synchronized boolean tell(Runnable what) {
        if (stopped) return false;
        tellers.execute(what);
        return true;
    }

    private boolean dropPages(long ino) {
        return kernelCache.contentsChanged(ino, 0, 0);
    }

    /// Drops the pages of some files, one after the other, and then goes on with `then`.
    ///
    /// The kernel waits for who has a page locked. That one may wait for an agent that needs the very lock which is being given back. So
    /// such pages are left to a thread of their own. If one turns up during a drop, another thread begins that file again.
    private final class PageDrop implements Runnable {
        private final LongArrayList inos;
        private final Runnable then;
        // Guarded by waitingPages.
        private int next;
        /// It drops the pages of the file before `next`. Null while another thread takes over.
        private Thread dropper;

        PageDrop(LongArrayList inos, Runnable then) {
            this.inos = inos;
            this.then = then;
        }

        @Override
        public void run() {
            boolean left = false;
            try {
                for (long ino, until = 0; !left && (ino = begin()) != 0; ) {
                    until = told(ino, this::drop, until);
                    left = !end();
                }
            } finally {
                if (!left) then.run();
            }
        }

        private long begin() {
            synchronized (waitingPages) {
                if (next == inos.size()) return 0;
                dropper = Thread.currentThread();
                pageDrops.add(this);
                return inos.getLong(next++);
            }
        }

        private boolean drop(long ino) {
            var locked = waitingPages(ino);
            if (locked.isEmpty()) return dropPages(ino);
            kernelCache.attributesChanged(ino);
            PageRange.ALL.dropExcept(locked, ino, kernelCache::contentsChanged);
            // The page of a waiting read is empty, and is filled under a later lock. A thread that waited for it would prevent a restart.
            if (!mappedFiles.waitingReads(ino).containsAll(locked)) tell(() -> dropPages(ino));
            return true;
        }

        /// Returns false if another thread has taken over.
        private boolean end() {
            synchronized (waitingPages) {
                return dropper == Thread.currentThread() && pageDrops.remove(this);
            }
        }

        private void leave(long ino) {
            if (inos.getLong(next - 1) != ino || !tell(this)) return;
            pageDrops.remove(this);
            dropper = null;
            next--;
        }
    }

    List<PageRange> waitingPages(long ino) {
        synchronized (waitingPages) {
            return List.copyOf(waitingPages.getOrDefault(ino, List.of()));
        }
    }

    /// A request keeps these pages from being dropped while it waits for the archive. Run the result when that has ended.
    public Runnable pagesWait(long ino, PageRange pages) {
        synchronized (waitingPages) {
            waitingPages.computeIfAbsent(ino, _ -> new ArrayList<>()).add(pages);
            List.copyOf(pageDrops).forEach(drop -> drop.leave(ino));
        }
        return () -> {
            synchronized (waitingPages) {
                waitingPages.get(ino).remove(pages);
                waitingPages.remove(ino, List.of());
            }
        };
    }

    private void told(LongArrayList inos, LongPredicate tell) {
        long until = 0;
        for (int i = 0; i < inos.size(); i++) until = told(inos.getLong(i), tell, until);
    }

    /// @param tell  false when the kernel does not know the inode
    /// @param until it is waited for that; 0: nobody has waited yet
    /// @return the same for the next one
    private long told(long ino, LongPredicate tell, long until) {
        while (!tell.test(ino) && known.known(ino)) {
            if (until == 0) until = System.nanoTime() + ARRIVES_WITHIN.toNanos();
            if (System.nanoTime() - until > 0) {
                tellLate(ino);
                break;
            }
            awaitingReplies.incrementAndGet();
            LockSupport.parkNanos(TRY_AGAIN_NANOS);
            awaitingReplies.decrementAndGet();
        }
        return until;
    }

    /// The kernel may read the rest of a listing only after a lookup that waits for a machine which needs this lock. So the lock
    /// goes, and the listing's attributes are dropped as soon as the kernel has them.
    public void tellLate(long ino) {
        lateInodes.add(ino);
        if (tellsLate.compareAndSet(false, true)) later(TELL_LATE_EVERY, this::tellLateInodes);
    }

    private void tellLateInodes() {
        tellsLate.set(false);
        for (long ino : List.copyOf(lateInodes)) {
            lateInodes.remove(ino);
            if (!kernelCache.attributesChanged(ino) && known.known(ino)) tellLate(ino);
        }
    }

    /// The mount has gone: there is nobody to tell.
    ///
    /// @return false when the kernel is still being told, and needs its descriptor
    public boolean stop(Duration timeout) throws InterruptedException {
        synchronized (this) {
            stopped = true;
        }
        tellers.shutdown();
        return tellers.awaitTermination(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }
}
