package dev.cairn.fuse.calls;

import com.google.protobuf.ByteString;
import dev.cairn.fuse.cache.CacheSweep;
import dev.cairn.fuse.cache.PageRange;
import dev.cairn.fuse.transport.DeviceReaders;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.proto.SavedMount;
import dev.cairn.transaction.mount.Loss;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;

/// Brings the requests of a mount to rest for a restart, and lets them go on afterwards, in this program or in its successor.
///
/// The caller's thread takes the readers' place. It holds new requests back, but for those that running work waits for.
public final class RequestPause {
    /// Between these attempts the mount serves, which ends a wait that the pause itself has caused.
    private static final List<Duration> ATTEMPTS = List.of(Duration.ofSeconds(1), Duration.ofSeconds(4), Duration.ofSeconds(20));
    private static final Duration BETWEEN_ATTEMPTS = Duration.ofMillis(500);
    private static final Duration EARLY_DROP_WITHIN = Duration.ofSeconds(30);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(1);
    private static final Duration NAMES_LOOK_AGAIN = Duration.ofMillis(50);
    private static final Duration NOTICE_BLOCKED_AFTER = Duration.ofMillis(20);
    private static final Duration REPLIES_READ_WITHIN = Duration.ofSeconds(1);
    /// Further requests stay with the kernel.
    private static final long HELD_BYTES_MAX = Runtime.getRuntime().maxMemory() / 8;

    /// @param locked the pages that the kernel cannot drop before the reply; null: none
    /// @param passes running work needs it, or it has no reply
    private record Held(ByteString bytes, long ino, PageRange locked, boolean isWriteBack, boolean passes) {}

    private final Calls calls;
    private final DeviceReaders readers;
    private final CacheSweep sweep;
    private final Queue<Held> held = new ConcurrentLinkedQueue<>();
    /// Inodes that may have got pages since theirs were dropped.
    private final Set<Long> touched = new HashSet<>();
    private long heldBytes;
    private Set<Long> lateInodes = Set.of();
    /// Null until the running requests have ended for the first time.
    private CompletableFuture<Void> dropped;
    private volatile long progressNanos;
    private int takenPermits;

    public RequestPause(Calls calls, DeviceReaders readers) {
        this.calls = calls;
        this.readers = readers;
        sweep = new CacheSweep(calls.known, calls.coherence, calls.kernelCache);
    }

    private boolean isShared() {
        return calls.settings.cache().shared();
    }

    private static CompletableFuture<Void> inBackground(Runnable drop) {
        return CompletableFuture.runAsync(drop, Threads.each("cairn-fuse-sweep"));
    }

    /// Returns when no request runs, and the kernel caches nothing that another machine could change. After an exception, call [#end].
    public void begin() throws IOException {
        if (isShared()) {
            Threads.await(inBackground(sweep::dropPagesWhileServing), EARLY_DROP_WITHIN);
        }
        for (var patience : ATTEMPTS) {
            if (attempt(patience)) {
                return;
            }
            end();
            LockSupport.parkNanos(BETWEEN_ATTEMPTS.toNanos());
        }
        var blocked = calls.kernelCache.blocking.olderThan(ATTEMPTS.getLast());
        throw new IOException(blocked.isEmpty()
                ? "calls on %s have not ended within %d s; 'cairn status --state STATE' shows what they wait for"
                        .formatted(calls.settings.mount(), ATTEMPTS.getLast().toSeconds())
                : "a call keeps a page of inode %d locked; 'cairn data-waiting DIR' shows whether it waits for a tier"
                        .formatted(blocked.iterator().next()));
    }

    private boolean attempt(Duration patience) throws IOException {
        // The successor does not know which names the kernel has, so they expire first. Programs go on meanwhile.
        while (calls.coherence.names.suspend().isPositive()) {
            LockSupport.parkNanos(NAMES_LOOK_AGAIN.toNanos());
        }
        if (!readers.pause(patience)) {
            return false;
        }
        // Without a permit no request waits for a device on this thread.
        takenPermits = calls.waitingReaders.drainPermits();
        calls.kills.setPaused(true);
        calls.longWaits.freeze();
        dropped = null;
        progressNanos = System.nanoTime();
        do {
            if (System.nanoTime() - progressNanos > patience.toNanos()) {
                return false;
            }
            LockSupport.parkNanos(LOOK_AGAIN.toNanos());
            read(true);
            serveWhatBlocksNotices();
        } while (!(isQuiet() && arePagesDropped() && calls.kernelCache.blocking.close()));
        if (isShared()) {
            dropAttributes();
        }
        return true;
    }

    private void read(boolean mayReply) throws IOException {
        while (heldBytes < HELD_BYTES_MAX) {
            var next = readers.poll(buffer -> describe(buffer, mayReply));
            if (next == null) {
                return;
            }
            if (next.passes) {
                serve(next);
            } else {
                held.add(next);
                heldBytes += next.bytes.size();
            }
        }
    }

    private Held describe(RequestBuffer buffer, boolean mayReply) {
        boolean writes = buffer.opcode() == FuseProtocol.WRITE;
        int flags = writes || buffer.opcode() == FuseProtocol.READ ? buffer.argU32(FuseProtocol.IO_FLAGS) : FuseProtocol.IO_LOCK_OWNER;
        boolean isWriteBack = writes && (flags & FuseProtocol.IO_CACHE) != 0;
        var locked = isWriteBack || (flags & FuseProtocol.IO_LOCK_OWNER) != 0 ? null
                : PageRange.of(buffer.argU64(FuseProtocol.IO_OFFSET), buffer.argU32(FuseProtocol.IO_SIZE));
        boolean needed = calls.kernelSizes.isProbe(buffer.pid()) || (writes && calls.appends.continues(buffer.node(), buffer.pid()));
        return new Held(buffer.copy(), buffer.node(), locked, isWriteBack, FuseProtocol.isOneWay(buffer.opcode()) || (needed && mayReply));
    }

    private void serve(Held request) {
        if (request.locked != null || !request.passes) {
            touched.add(request.ino);
        }
        readers.serve(request.bytes);
    }

    private void serveIf(Predicate<Held> due) {
        for (var each = held.iterator(); each.hasNext(); ) {
            var request = each.next();
            if (due.test(request)) {
                each.remove();
                heldBytes -= request.bytes.size();
                serve(request);
            }
        }
    }

    private void serveWhatBlocksNotices() {
        var notices = calls.kernelCache.blocking;
        boolean drops = !notices.olderThan(Duration.ZERO).isEmpty();
        var blocked = notices.olderThan(NOTICE_BLOCKED_AFTER);
        // The request that a notice waits for may still be with the kernel, which sends only so many in the background.
        boolean congested = !blocked.isEmpty() && (heldBytes >= HELD_BYTES_MAX || held.size() >= InitNegotiation.BACKGROUND_MAX)
                && isQuiet() && held.stream().noneMatch(request -> blocked.contains(request.ino));
        serveIf(request -> congested || (drops && request.isWriteBack) || blocked.contains(request.ino));
    }

    private boolean isQuiet() {
        return calls.longWaits.count() == calls.metrics.inFlight() && calls.appends.areFinished();
    }

    private boolean arePagesDropped() {
        if (!isShared()) {
            return calls.stalePages.isIdle();
        }
        if (dropped == null) {
            touched.clear();
            dropped = inBackground(() -> sweep.forEachWithPages(ino -> {
                dropPages(ino);
                progressNanos = System.nanoTime();
            }));
        } else if (dropped.isDone()) {
            dropped.join();
            if (touched.isEmpty()) {
                return true;
            }
            var again = List.copyOf(touched);
            touched.clear();
            dropped = inBackground(() -> again.forEach(this::dropPages));
        }
        return false;
    }

    private void dropPages(long ino) {
        sweep.dropPages(ino, held.stream().filter(request -> request.ino == ino && request.locked != null).map(Held::locked));
    }

    private void dropAttributes() throws IOException {
        lateInodes = sweep.dropAttributes();
        new Poll(REPLIES_READ_WITHIN, LOOK_AGAIN).until(() -> {
            read(false);
            lateInodes.removeIf(ino -> !calls.known.known(ino) || calls.kernelCache.attributesChanged(ino));
            return lateInodes.isEmpty();
        });
    }

    /// The mount serves on in this program.
    public void end() {
        if (isShared()) {
            calls.coherence.mappedFiles.allDropped();
        }
        calls.coherence.names.resume();
        calls.kernelCache.blocking.reopen();
        calls.longWaits.thaw();
        calls.kills.setPaused(false);
        serveIf(_ -> true);
        calls.waitingReaders.release(takenPermits);
        takenPermits = 0;
        readers.resume();
    }

    /// After [#begin]: commits, parks the mount, and adds all that a successor has to know.
    public void save(SavedMount.Builder saved) throws IOException {
        long lossesBefore = calls.losses.count();
        synchronized (calls.lockOwners) {
            calls.lockOwners.save(saved);
        }
        saved.addAllFileLocks(new MountParking(calls.client).park(saved.getLockUsesList()));
        calls.known.save(saved);
        calls.handles.save(saved);
        calls.listings.save(saved);
        calls.failedWriteBacks.save(saved);
        calls.gateways.save(saved);
        calls.losses.save(saved.getLossesBuilder());
        saved.addAllLateInodes(lateInodes).addAllInterrupted(calls.interrupted).addAllRequests(calls.longWaits.unanswered());
        held.forEach(request -> saved.addRequests(request.bytes));
        if (calls.losses.count() != lossesBefore) {
            throw new IOException("the mount has lost its server meanwhile; try again");
        }
    }

    /// In the successor, before the mount's listener knows these calls.
    public void restore(SavedMount saved) throws IOException {
        calls.known.restore(saved);
        calls.handles.restore(saved);
        calls.listings.restore(saved);
        calls.failedWriteBacks.restore(saved);
        calls.gateways.restore(saved);
        calls.losses.restore(saved.getLosses());
        calls.interrupted.addAll(saved.getInterruptedList());
        synchronized (calls.lockOwners) {
            saved.getLockUsesList().forEach(use -> calls.lockOwners.locks(use.getHandle(), use.getSpan()));
        }
    }

    /// In the successor, before its readers start.
    public void resume(SavedMount saved, CompletableFuture<?> cancelled) {
        if (!new MountParking(calls.client).reclaim(saved.getFileLocksList(), cancelled)) {
            calls.recordLoss(new Loss("the restart took too long", List.of(), saved.getFileLocksList()));
            calls.coherence.lost();
        }
        if (isShared()) {
            saved.getLateInodesList().forEach(calls.coherence::tellLate);
            sweep.catchUpWithSizes(calls.client, saved.getFilesList().stream().map(SavedMount.File::getIno));
            calls.coherence.mappedFiles.allDropped();
        }
        takenPermits = calls.waitingReaders.drainPermits();
        saved.getRequestsList().forEach(readers::serve);
        end();
    }
}
