package dev.cairn.replication.io;

import dev.cairn.block.BadBlock;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Extent;
import dev.cairn.block.IoPriority;
import dev.cairn.block.WritesLostException;
import dev.cairn.replication.io.ChunkIo.Outcome;
import dev.cairn.replication.io.ChunkIo.Transfer;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// One address space of a volume, as a device. A write goes to every copy that is in and does not miss its blocks. After a flush each
/// earlier write is durable on a replica or k fragments, and [MountChunks#reports] names those that other copies lack.
public final class ChunkedDevice implements BlockDevice {
    /// Bounds the memory that an abandoned transfer keeps.
    static final int PIECE_BYTES_MAX = 1 << 20;

    private final ChunkIo io;
    private final Role space;
    private final ChunkReader reader;

    ChunkedDevice(ChunkIo io, Role space) {
        this.io = io;
        this.space = space;
        reader = new ChunkReader(io, space);
    }

    /// The blocks that these bytes touch.
    private static Extent blocks(Role space, long byteOffset, long bytes) throws DeviceException {
        if (byteOffset < 0 || byteOffset / space.blockBytes() >= ChunkMap.endMax(space)) {
            throw new DeviceException("the %s space has no byte %d".formatted(space.word(), byteOffset));
        }
        long first = byteOffset / space.blockBytes();
        return new Extent(first, Math.ceilDiv(byteOffset + bytes, space.blockBytes()) - first);
    }

    /// The blocks of the next piece of a call. Fragments allow k times as many.
    static Extent nextBlocks(MountChunks chunks, Role space, long byteOffset, long bytesLeft) throws DeviceException {
        long bytesMax = bytesLeft <= PIECE_BYTES_MAX ? bytesLeft : pieceBytesMax(chunks, space, byteOffset / space.blockBytes());
        return blocks(space, byteOffset, Math.min(bytesLeft, bytesMax));
    }

    static int pieceBytesMax(MountChunks chunks, Role space, long block) {
        return PIECE_BYTES_MAX * ks(chunks, space, block).min().orElse(1);
    }

    /// How many blocks share a sector with this one in some copy, itself included.
    static int sectorBlocks(MountChunks chunks, Role space, long block) {
        return ks(chunks, space, block).max().orElse(1);
    }

    private static IntStream ks(MountChunks chunks, Role space, long block) {
        var chunk = chunks.look(map -> map.hasParity() ? map.chunkAt(space, block) : null);
        return chunk == null ? IntStream.empty() : chunk.copies().stream().mapToInt(Copy::k);
    }

    /// Those of the remaining bytes that the route covers.
    static MemorySegment piece(Route route, long byteOffset, MemorySegment rest) {
        return rest.asSlice(0, Math.min(rest.byteSize(), route.blocks().end() * route.space().blockBytes() - byteOffset));
    }

    /// Whether another device could stand in for one that does not answer.
    static boolean hasAlternatives(List<Target> targets) {
        var first = targets.getFirst().device();
        return targets.stream().anyMatch(target -> target.device().getNr() != first.getNr());
    }

    /// The same for a call that a copy which is out or under repair could serve later.
    static boolean hasAlternatives(Route route) {
        return route.complete() ? hasAlternatives(route.targets()) : ChunkMap.isOwned(route.targets().getFirst().device());
    }

    static DeviceException noCopy(Route route) {
        return new DeviceException("block %d of the %s space has no copy".formatted(route.blocks().start(), route.space().word()));
    }

    /// Null when the devices are owned.
    private BlockDevice pairDevice() {
        var device = io.chunks().look(map -> map.hasOwnedDevices() ? null : map.device(ChunkMap.pairDevice(space)));
        return device == null ? null : io.open(device);
    }

    @Override
    public String name() {
        var pair = pairDevice();
        return pair != null ? pair.name() : "the " + space.word() + " space";
    }

    @Override
    public int blockBytes() {
        return space.blockBytes();
    }

    @Override
    public int sectorBlocks(long byteOffset) {
        return sectorBlocks(io.chunks(), space, byteOffset / space.blockBytes());
    }

    @Override
    public long blocks() {
        var pair = pairDevice();
        return pair != null ? pair.blocks() : io.chunks().look(map -> map.end(space));
    }

    /// {@inheritDoc} It is that of the copy which has answered a stream last, and so mostly that of the farthest one.
    @Override
    public long roundTripNanos() {
        return io.streamRoundTripNanos;
    }

    @Override
    public int disks() {
        return io.chunks().look(map -> map.hasOwnedDevices() ? map.devices().size() : 1);
    }

    @Override
    public int disksBeingRead() {
        return reader.disksOfStreams();
    }

    /// {@inheritDoc} Any owned device may be out, and a call then waits for it.
    @Override
    public boolean isRemote() {
        var pair = pairDevice();
        return pair == null || pair.isRemote();
    }

    @Override
    public boolean acceptsSpeculativeRead(long byteOffset) throws DeviceException {
        return reader.acceptsSpeculativeRead(byteOffset, blockBytes());
    }

    @Override
    public long discardBytesAtOnce() {
        var pair = pairDevice();
        return pair != null ? pair.discardBytesAtOnce() : Long.MAX_VALUE;
    }

    @Override
    public void read(long byteOffset, MemorySegment into) throws DeviceException {
        reader.read(byteOffset, into, false);
    }

    @Override
    public void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        reader.read(byteOffset, into, true);
    }

    public void readUncached(long byteOffset, MemorySegment into, IoPriority priority) throws DeviceException {
        reader.read(byteOffset, into, true, priority);
    }

    @Override
    public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
        return reader.readChecked(read);
    }

    @Override
    public void report(BadBlock block) {
        io.chunks().foundBad(block);
    }

    /// Reads the bytes of one replica or fragment past the caches. Blocks that it misses, or no longer has, read as zeros.
    /// Returns false while its device is out, or too many others are.
    public boolean readCopy(Copy copy, long firstBlock, MemorySegment into, IoPriority priority) throws DeviceException {
        return reader.readOneCopy(copy, firstBlock * space.blockBytes(), into, priority);
    }

    @Override
    public void probe(long byteOffset, MemorySegment block) throws DeviceException {
        reader.probe(byteOffset, block);
    }

    @Override
    public boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        return reader.readWithoutWaiting(byteOffset, into);
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        write(new DeviceOperation.Write(byteOffset, from));
    }

    @Override
    public void writeBeforeFlush(long byteOffset, MemorySegment from) throws DeviceException {
        write(new DeviceOperation.Write(byteOffset, from, true));
    }

    private void write(DeviceOperation.Write operation) throws DeviceException {
        try (var write = new ReplicatedWrite(io, io.thisThread(), space, operation, TransferMemory.NONE)) {
            io.await(write);
        }
    }

    @Override
    public void flush() throws DeviceException {
        var chunks = io.chunks();
        var flush = chunks.beginFlush(space);
        try {
            while (true) {
                var step = chunks.next(flush);
                if (chunks.hasLostWrites()) {
                    throw new WritesLostException("too many devices that had some unflushed writes have failed or restarted");
                }
                if (step.devices().isEmpty() && step.away().isEmpty()) {
                    return;
                }
                if (step.devices().isEmpty() || !flushDevices(flush, step)) {
                    io.pauseFor(step.devices().isEmpty() ? step.away() : List.of());
                }
            }
        } finally {
            io.endWait();
        }
    }

    /// Returns false when a device wants a newer map.
    private boolean flushDevices(MountChunks.Flush flush, MountChunks.FlushStep step) throws DeviceException {
        var devices = step.devices();
        boolean abandonable = devices.size() > 1 || (step.replaceable() && ChunkMap.isOwned(devices.getFirst()));
        var transfers = devices.stream().map(device -> new Transfer(device, new DeviceOperation.Flush())).toList();
        var outcomes = io.run(step.version(), transfers, abandonable);
        for (int i = 0; i < outcomes.size(); i++) {
            if (outcomes.get(i) instanceof Outcome.Failed(var why) && !ChunkMap.isOwned(devices.get(i))) {
                throw why;
            }
            if (outcomes.get(i) == Outcome.Plain.DONE || outcomes.get(i) instanceof Outcome.Failed) {
                io.chunks().flushed(flush, devices.get(i), outcomes.get(i) == Outcome.Plain.DONE);
            }
        }
        return !outcomes.contains(Outcome.Plain.STALE);
    }

    /// {@inheritDoc} A copy that is out or misses the blocks is left alone, and no discard is reported.
    @Override
    public void discard(Extent blocks) throws DeviceException {
        var chunks = io.chunks();
        for (long at = blocks.start(); at < blocks.end(); ) {
            var route = chunks.beginChange(space, new Extent(at, blocks.end() - at));
            if (route == null) {
                return;
            }
            boolean abandonable = !route.targets().isEmpty() && ChunkMap.isOwned(route.targets().getFirst().device());
            try {
                var transfers = route.targets().stream().flatMap(target -> discardAt(target, route.blocks())).toList();
                for (var outcome : io.run(route.version(), transfers, abandonable)) {
                    if (outcome instanceof Outcome.Failed(var why)) {
                        throw why;
                    }
                }
            } finally {
                chunks.endChange(route);
                io.endWait();
            }
            at = route.blocks().end();
        }
    }

    /// Rounds inwards, because the sectors at the ends may have fragments of other blocks.
    private Stream<Transfer> discardAt(Target target, Extent blocks) {
        int deviceBlockBytes = io.open(target.device()).blockBytes();
        long start = Math.ceilDiv(target.copy().byteOffset(blocks.start()), deviceBlockBytes);
        long end = target.copy().byteOffset(blocks.end()) / deviceBlockBytes;
        return end <= start ? Stream.of()
                : Stream.of(new Transfer(target.device(), new DeviceOperation.Discard(new Extent(start, end - start))));
    }

    @Override
    public void close() {}
}
