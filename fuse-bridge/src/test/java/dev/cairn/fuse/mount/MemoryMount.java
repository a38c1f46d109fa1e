package dev.cairn.fuse.mount;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.filesystem.MemoryVolume;
import dev.cairn.linux.Libc;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.mount.Submitter;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/// A [MemoryVolume] with a coordinator that works as the real one does: on the submitter's thread when it is free,
/// otherwise on the thread that is inside. Can be told to lack things, so that operations end later and elsewhere.
final class MemoryMount implements Submitter, AutoCloseable {
    final AtomicInteger commits = new AtomicInteger();
    /// Every so many attempts one may find something missing, and is repeated by another thread; 0: never.
    volatile int lacksEvery;
    /// Reads pretend to wait for the disk.
    volatile boolean slowReads;
    volatile boolean failWrites, failReads, failCommits, bug;
    /// Writes wait for this.
    volatile CompletableFuture<Void> deviceAnswers = CompletableFuture.completedFuture(null);
    final AtomicInteger writesBegun = new AtomicInteger();
    volatile Instant lastWritten = Instant.MIN;

    private final Arena arena = Arena.ofShared();
    private final MemoryVolume volume;
    private final ConcurrentLinkedQueue<MountEvent> mailbox = new ConcurrentLinkedQueue<>();
    private final AtomicBoolean inside = new AtomicBoolean();
    private final ScheduledExecutorService fetcher = Executors.newSingleThreadScheduledExecutor();
    private int attempts;
    /// The first breach of the contract of a transaction. It fails the test at the end: on a reader thread it would hang the mount.
    private volatile AssertionError breach;

    MemoryMount(long bytes) {
        volume = new MemoryVolume(Libc.map(arena, bytes), 1);
        volume.device = new FaultyDevice(volume.device);
    }

    int blocksInUse() {
        return volume.blocksInUse();
    }

    int items() {
        return volume.itemCount();
    }

    void doing(Consumer<Tx> body) {
        volume.doing(body);
    }

    @Override
    public void submit(MountEvent command) {
        mailbox.add(command);
        while (!mailbox.isEmpty() && inside.compareAndSet(false, true)) {
            try {
                for (MountEvent next; (next = mailbox.poll()) != null; ) carryOut(next);
            } finally {
                inside.set(false);
            }
        }
    }

    private void carryOut(MountEvent command) {
        switch (command) {
            case Operation operation -> run(operation);
            case MountEvent.Commit commit -> {
                commits.incrementAndGet();
                volume.commit();
                var errno = failCommits ? Errno.EIO : null;
                if (lacksEvery == 0) commit.done().accept(errno);
                else fetcher.schedule(() -> commit.done().accept(errno), 1, TimeUnit.MILLISECONDS);
            }
            case MountEvent.FindUsers find -> find.then().accept(new long[0]);
            default -> throw new IllegalArgumentException(command.toString());
        }
    }

    private void run(Operation operation) {
        try {
            if (bug) throw new IllegalStateException("a bug, on purpose");
            if (volume.wantsCommit()) volume.commit();
            volume.attempt(lacksEvery > 0 && ++attempts % lacksEvery == 0 ? 250 : 0, tx -> {
                operation.run(tx);
                return null;
            });
        } catch (NotReady e) {
            if (operation.isNonBlocking()) operation.failed(Errno.EAGAIN);
            else fetcher.schedule(() -> submit(operation), 50, TimeUnit.MICROSECONDS);
            return;
        } catch (Errno.Failure e) {
            operation.failed(e.errno());
            return;
        } catch (RuntimeException | AssertionError e) {
            if (e instanceof AssertionError first && breach == null) breach = first;
            operation.failed(Errno.EIO);
            return;
        }
        operation.done();
    }

    @Override
    public void close() {
        fetcher.shutdownNow();
        arena.close();
        if (breach != null) throw breach;
    }

    private final class FaultyDevice extends ForwardingDevice {
        FaultyDevice(BlockDevice device) {
            super(device);
        }

        @Override
        public void read(long byteOffset, MemorySegment into) throws DeviceException {
            if (failReads) throw new DeviceException("memory: no read of " + into.byteSize() + " bytes, on purpose");
            super.read(byteOffset, into);
        }

        @Override
        public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
            return read.fromOnlyCopy(this);
        }

        @Override
        public boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
            if (slowReads) return false;
            read(byteOffset, into);
            return true;
        }

        @Override
        public void write(long byteOffset, MemorySegment from) throws DeviceException {
            if (failWrites) throw new DeviceException("memory: no write of " + from.byteSize() + " bytes, on purpose");
            writesBegun.incrementAndGet();
            deviceAnswers.join();
            super.write(byteOffset, from);
            lastWritten = Instant.now();
        }
    }
}
