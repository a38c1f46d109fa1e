package dev.cairn.transaction.client;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.MountEndedException;
import java.lang.foreign.MemorySegment;
import java.util.concurrent.Phaser;

/// Until when a mount may use what its locks cover, for the threads that do its I/O. They look before every call: a process that was
/// stopped in the middle of its work finds out here, when it goes on, that others may have its blocks.
final class Lease {
    private final Runnable resumed;
    private final Phaser changes = new Phaser(1);
    private volatile long endNanos = System.nanoTime();
    private volatile boolean over;

    /// @param resumed runs when a lease that had run out is renewed, and at the end
    Lease(Runnable resumed) {
        this.resumed = resumed;
    }

    void until(long nanos) {
        long formerNanos = endNanos;
        if (nanos == formerNanos) return;
        endNanos = nanos;
        if (System.nanoTime() - formerNanos >= 0) wake();
    }

    /// It is not renewed any more.
    void end() {
        over = true;
        wake();
    }

    private synchronized void wake() {
        changes.arrive();
        resumed.run();
    }

    private boolean holds() {
        return !over && System.nanoTime() - endNanos < 0;
    }

    boolean admits() throws DeviceException {
        if (over) throw new DeviceException("the mount has ended, or was given up");
        return holds();
    }

    private void await() throws DeviceException {
        for (int seen = changes.getPhase(); !holds(); seen = changes.awaitAdvance(seen)) {
            if (over) throw new MountEndedException("its lease");
        }
    }

    /// The device for this mount alone. A write may have several transfers, so [ChunkIo] calls [#admits] before each.
    BlockDevice guard(BlockDevice device) {
        return new Guarded(device);
    }

    private final class Guarded extends DeviceLayer {
        Guarded(BlockDevice device) {
            super(device);
        }

        @Override
        protected void carryOut(DeviceOperation operation) throws DeviceException {
            if (operation instanceof DeviceOperation.Read) await();
            operation.applyTo(device);
        }

        @Override
        public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
            await();
            return device.readChecked(read);
        }

        @Override
        public void writeBeforeFlush(long byteOffset, MemorySegment from) throws DeviceException {
            device.writeBeforeFlush(byteOffset, from);
        }

        @Override
        public void probe(long byteOffset, MemorySegment block) throws DeviceException {
            device.probe(byteOffset, block);
        }

        @Override
        public boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
            return holds() && super.readWithoutWaiting(byteOffset, into);
        }
    }
}
