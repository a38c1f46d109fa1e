package dev.cairn.replication.io;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.IoPriority;
import dev.cairn.block.PartialBlockException;
import dev.cairn.replication.io.ChunkIo.Outcome;
import dev.cairn.replication.io.ChunkIo.Transfer;
import dev.cairn.replication.io.Route.Target;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;

/// One write to all copies of its blocks, piece by piece. One caller takes the steps, and closes the write after the last one.
final class ReplicatedWrite implements ChunkIo.Steps, AutoCloseable {
    private final ChunkIo io;
    private final MountChunks chunks;
    private final ChunkIo.Caller caller;
    private final Role space;
    private final DeviceOperation.Write write;
    private final TransferMemory memory;
    private long doneBytes;
    /// Of the piece that is under way; null between two pieces.
    private Route route;
    private Transfers transfers;
    private final List<TransferMemory> buffers = new ArrayList<>();
    private long pieceBytes;
    private boolean durable;
    /// A piece that too few copies have taken is tried again with another map, or at that time.
    private long refusedVersion = -1;
    private long retryAtNanos;

    /// @param write  if it is durable, the replicas flush it where that saves a round trip; the caller still has to flush
    /// @param memory has the write's bytes. With [TransferMemory#NONE] they are the caller's, and an abandonable transfer gets a copy
    ReplicatedWrite(ChunkIo io, ChunkIo.Caller caller, Role space, DeviceOperation.Write write, TransferMemory memory) {
        this.io = io;
        this.caller = caller;
        this.space = space;
        this.write = write;
        this.memory = memory;
        chunks = io.chunks();
    }

    @Override
    public long step() throws DeviceException {
        while (doneBytes < write.bytes()) {
            long nanos = route == null ? beginPiece() : DONE;
            nanos = nanos == DONE ? transfers.step() : nanos;
            if (nanos != DONE) {
                return nanos;
            }
            endPiece(transfers.outcomes());
        }
        return DONE;
    }

    private long beginPiece() throws DeviceException {
        long earlyNanos = refusedVersion >= 0 && refusedVersion == chunks.version() ? retryAtNanos - io.nowNanos() : 0;
        if (earlyNanos > 0) {
            return earlyNanos;
        }
        long byteOffset = write.byteOffset() + doneBytes;
        var rest = write.from().asSlice(doneBytes);
        route = chunks.beginChange(space, ChunkedDevice.nextBlocks(chunks, space, byteOffset, rest.byteSize()));
        if (route == null) {
            return io.noteWaitForMap(caller, List.of());
        }
        var piece = ChunkedDevice.piece(route, byteOffset, rest);
        pieceBytes = piece.byteSize();
        if (route.splitsFragments(pieceBytes)
                || (pieceBytes != route.bytes() && ChunkedDevice.sectorBlocks(chunks, space, route.blocks().start()) > 1)) {
            throw new PartialBlockException("the data blocks %s have fragments, and are only written whole".formatted(route.blocks()));
        }
        boolean abandonable = !route.targets().isEmpty() && ChunkedDevice.hasAlternatives(route);
        // The failed flush of an only copy has to be told from a failed write. Other writes need a flush, which covers this one.
        durable = write.durable() && pieceBytes == write.bytes() && abandonable && !chunks.hasUnflushed(space);
        var owner = memory;
        var all = new ArrayList<Transfer>(route.targets().size());
        for (var target : route.targets()) {
            var copy = target.copy();
            if (copy.isFragment()) {
                var fragments = newBuffer(pieceBytes / copy.k());
                ReedSolomon.encode(copy.k(), copy.index(), piece, fragments.segment());
                all.add(transfer(target, byteOffset, fragments.segment(), fragments));
                continue;
            }
            if (abandonable && owner.equals(TransferMemory.NONE)) {
                owner = newBuffer(pieceBytes);
                piece = owner.segment().copyFrom(piece);
            }
            all.add(transfer(target, byteOffset, piece, owner));
        }
        transfers = new Transfers(io, caller, route.version(), all, abandonable);
        return DONE;
    }

    private TransferMemory newBuffer(long bytes) {
        buffers.add(new TransferMemory(bytes));
        return buffers.getLast();
    }

    private Transfer transfer(Target target, long byteOffset, MemorySegment bytes, TransferMemory owner) {
        var priority = space == Role.METADATA ? IoPriority.INTERACTIVE : write.priority();
        var operation = new DeviceOperation.Write(target.copy().deviceOffset(byteOffset), bytes, durable, priority);
        return new Transfer(target.device(), operation, owner);
    }

    private void endPiece(List<Outcome> outcomes) throws DeviceException {
        var ended = route;
        var holders = new ArrayList<Target>(outcomes.size());
        // A copy that has refused the map gets the write under the next one. It would have to be repaired otherwise.
        for (int i = 0; i < outcomes.size() && !outcomes.contains(Outcome.Plain.STALE); i++) {
            if (outcomes.get(i) == Outcome.Plain.DONE) {
                holders.add(ended.targets().get(i));
            }
        }
        if (release(holders)) {
            doneBytes += pieceBytes;
            return;
        }
        var failures = outcomes.stream().filter(Outcome.Failed.class::isInstance).toList();
        if (failures.size() + holders.size() == outcomes.size() && !Target.areDecodable(holders)
                && (!failures.isEmpty() || ended.away().isEmpty())) {
            throw failures.isEmpty() ? ChunkedDevice.noCopy(ended) : ((Outcome.Failed) failures.getFirst()).why();
        }
        refusedVersion = ended.version();
        retryAtNanos = io.nowNanos()
                + io.noteWaitForMap(caller, outcomes.isEmpty() ? ended.away().stream().map(Target::device).toList() : List.of());
    }

    /// Returns whether the piece counts as written.
    private boolean release(List<Target> holders) {
        var ended = route;
        route = null;
        buffers.forEach(TransferMemory::close);
        buffers.clear();
        if (space == Role.DATA) {
            io.sequentialReads.written(ended.blocks().start() * space.blockBytes(), ended.bytes());
        }
        return chunks.endWrite(ended, holders, durable);
    }

    @Override
    public void close() {
        if (route != null) {
            release(List.of());
        }
        io.endWait(caller);
    }
}
