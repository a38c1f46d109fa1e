package dev.cairn.block;

import java.lang.foreign.MemorySegment;
import java.util.concurrent.CompletableFuture;

/// One device as the rest of Cairn sees it: bytes at offsets, with a volatile cache in front. A write is acknowledged
/// early; [#flush] makes all earlier writes durable (the hardware's cache included). Through the gate of an owned disk, a flush
/// covers only its own user's writes for certain ([UnflushedRanges]). Safe for many threads at once;
/// every call may block on the disk, so call it from an I/O thread or a FUSE reader, never from a dispatcher.
///
/// Buffers are native memory owned by the caller; they may be reused when the call returns.
public interface BlockDevice extends AutoCloseable {
    /// For messages and logs: the path as the user gave it.
    String name();

    /// 65 536 for a metadata device, 4 096 for a data device.
    int blockBytes();

    /// How many blocks the volume uses of this device (label area included).
    long blocks();

    /// Fills the whole of `into` from `byteOffset`. @throws DeviceException when the device fails or is too short
    void read(long byteOffset, MemorySegment into) throws DeviceException;

    /// As [#read], but only if that needs no waiting for the disk (the page cache has it all).
    /// @return false when it would wait, or cannot tell; `into` is undefined then
    boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException;

    /// Whether calls go to another node, and so may wait for minutes.
    default boolean isRemote() {
        return false;
    }

    /// The round trip of the network to the device, without any queue. It is 0 for a local device, and while it is unknown.
    default long roundTripNanos() {
        return 0;
    }

    /// How many disks are behind this device, and can work at the same time. The call does no I/O.
    default int disks() {
        return 1;
    }

    /// How many of the [#disks] have lately served large reads. A mount reads from its own machine's disks where it can.
    default int disksBeingRead() {
        return 1;
    }

    /// As [#read], past this machine's page cache where that is possible. Whole blocks, into aligned memory.
    default void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        read(byteOffset, into);
    }

    /// Reads blocks that the caller can check, from a good copy of each.
    ///
    /// @throws UnreachableException when a block is bad in the copies that could be read, and may be good in another one
    default CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
        return read.fromOnlyCopy(this);
    }

    /// On a mount, has the scrubber examine the block, repair it or list it as damage. Does not wait.
    default void report(BadBlock block) {}

    /// Tells a bad block from a failed device: reads the label of each device that has the block at this offset.
    ///
    /// @param block aligned memory for one block
    default void probe(long byteOffset, MemorySegment block) throws DeviceException {
        readUncached(0, block);
    }

    void write(long byteOffset, MemorySegment from) throws DeviceException;

    /// How many blocks share each sector of the disks at this offset: k with parity, and otherwise 1. The call does no I/O.
    default int sectorBlocks(long byteOffset) {
        return 1;
    }

    /// Whether a [CheckedRead#speculative] read of the block at this offset would be carried out. The call does no I/O.
    default boolean acceptsSpeculativeRead(long byteOffset) throws DeviceException {
        return true;
    }

    /// Whether [#write] would now take a part of the block at this offset, or throw [PartialBlockException]. The call does no I/O.
    default boolean acceptsPartialWrite(long byteOffset) {
        return sectorBlocks(byteOffset) == 1;
    }

    /// As [#write], but the bytes may still be on their way when it returns, and a failure may be left to the next flush. Only for
    /// blocks that nobody else can get before that flush.
    default void writeBehind(long byteOffset, MemorySegment from) throws DeviceException {
        write(byteOffset, from);
    }

    /// As [#write], but the bytes never stay in the buffer of [#writeBehind], so a failure is always the caller's.
    default void writeThrough(long byteOffset, MemorySegment from) throws DeviceException {
        write(byteOffset, from);
    }

    /// As [#write], for bytes that a flush is expected to follow. The disks may flush them at once, which saves that flush a round trip.
    default void writeBeforeFlush(long byteOffset, MemorySegment from) throws DeviceException {
        write(byteOffset, from);
    }

    void flush() throws DeviceException;

    /// As [#flush], but writes outside these blocks may stay in the cache.
    default void flushRange(Extent blocks) throws DeviceException {
        flush();
    }

    /// Sends earlier writes from a cache of this machine to the device and waits for them, so that a later flush finds less to do.
    /// A hint: nothing is promised of them, and what fails is told by that flush, too.
    default void startWriteBack() throws DeviceException {}

    /// Gives the blocks' space back to the device (hole punch or discard). A hint: they read as anything afterwards.
    void discard(Extent blocks) throws DeviceException;

    /// What is best discarded at once: while a file is being punched nobody can write to it.
    default long discardBytesAtOnce() {
        return 1 << 20;
    }

    /// Carries out a call that the device's actor has admitted.
    default void serve(DeviceCall call) throws DeviceException {
        call.operation().applyTo(this);
    }

    /// As [#serve], without a thread that waits. Null if the device cannot do that now. The result is false if the call has to be
    /// repeated with [#serve].
    default CompletableFuture<Boolean> serveAsync(DeviceCall call) {
        return null;
    }

    @Override
    void close();
}
