package dev.cairn.chunks;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Extent;
import dev.cairn.chunks.ChunkIo.Outcome;
import dev.cairn.chunks.ChunkIo.Transfer;
import dev.cairn.chunks.Route.Target;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.VolumeDevice;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;

/// The I/O of one copy job: reads blocks from the other copies, writes them to the copy that misses them, and flushes that.
/// It does not verify them. It blocks its thread.
public final class CopyWorker {
    /// A job that yields works a fifth of the time.
    private static final int REST_TIMES = 4;
    private static final long REST_NANOS_MAX = 1_000_000_000;
    /// A job ends when so many reads have failed, or one has taken so long to fail. The server then turns to other places first.
    private static final int FAILED_READS_MAX = 256;
    private static final long SLOW_FAILURE_NANOS = 500_000_000;
    private static final MemorySegment ZEROS = MemorySegment.ofArray(new byte[ChunkedDevice.PIECE_BYTES_MAX]);

    /// A read that has begun before its piece's turn, so that the source works while the piece before it travels and is written.
    private record ReadAhead(Route route, Target source, TransferMemory memory, Transfers transfers) {}

    private final ChunkIo io;
    private final ChunkReader reader;
    private final CopyJob job;
    private final long term;
    private final Copy copy;
    private final VolumeDevice device;
    private final ArrayDeque<Extent> left = new ArrayDeque<>();
    private final List<Extent> copied = new ArrayList<>();
    private final CopyJobEnded.Builder ended = CopyJobEnded.newBuilder();
    private final Map<Extent, ReadAhead> ahead = new HashMap<>();
    private boolean stopping;

    private CopyWorker(ChunkIo io, CopyJob job, long term) {
        this.io = io;
        this.job = job;
        this.term = term;
        copy = Copy.of(job.getTarget().getCopy());
        reader = new ChunkReader(io, copy.space());
        device = io.chunks().look(map -> map.device(copy.device()));
        int blocksMax = ChunkedDevice.PIECE_BYTES_MAX / copy.space().blockBytes();
        int pieceBlocks = job.getPieceBlocks() > 0 ? Math.min(job.getPieceBlocks(), blocksMax) : blocksMax;
        var wanted = new ExtentSet(Extent.of(job.getTarget().getBlocksList()));
        Extent.of(job.getInShareList()).forEach(share -> copied.addAll(io.chunks().neverWritten(copy.space(), share)));
        copied.forEach(wanted::exclude);
        if (copy.space() == Role.DATA && wanted.blocks() >= pieceBlocks) {
            copied.addAll(io.chunks().unwrittenInFiles(wanted.toList()));
            copied.forEach(wanted::exclude);
        }
        wanted.toList().forEach(extent -> left.addAll(extent.pieces(pieceBlocks)));
    }

    /// @param term of the server that has given the job; the next one knows nothing of it
    /// @param rest waits for so many nanoseconds
    public static CopyJobEnded run(ChunkIo io, CopyJob job, long term, LongConsumer rest) {
        var worker = new CopyWorker(io, job, term);
        var ended = worker.ended.setId(job.getId());
        try {
            for (long beganNanos = io.nowNanos(); worker.copyPiece(); beganNanos = io.nowNanos()) {
                if (job.getYields()) {
                    rest.accept(Math.min(REST_NANOS_MAX, REST_TIMES * (io.nowNanos() - beganNanos)));
                }
            }
            if (!worker.copied.isEmpty() && worker.atTarget(io.chunks().version(), new DeviceOperation.Flush(), TransferMemory.NONE)) {
                ended.addAllCopied(Extent.messages(worker.copied));
            }
            return ended.build();
        } catch (DeviceException | RuntimeException e) {
            return ended.setTrouble(String.valueOf(e.getMessage())).build();
        } finally {
            worker.ahead.values().forEach(unused -> unused.memory.close());
            io.endWait();
        }
    }

    /// Returns false when the job ends.
    private boolean copyPiece() throws DeviceException {
        var blocks = left.poll();
        var route = blocks == null || stopping || device == null ? null : io.chunks().beginCopy(term, copy, device, blocks);
        if (route == null) {
            return false;
        }
        try (var memory = new TransferMemory(route.blocks().count() * copy.space().blockBytes())) {
            if (route.blocks().end() < blocks.end()) {
                left.addFirst(new Extent(route.blocks().end(), blocks.end() - route.blocks().end()));
            }
            if (ChunkMap.isOwned(device) && !job.getYields() && job.getPieceBlocks() == 0 && !left.isEmpty()) {
                readAhead(route.blocks());
                readAhead(left.getFirst());
            }
            if (read(route, memory.segment())) {
                if (!write(route, memory)) {
                    return false;
                }
                copied.add(route.blocks());
            }
            return true;
        } finally {
            io.chunks().endChange(route);
        }
    }

    /// Returns whether a source has given the blocks. It reads past the page cache, whose read-ahead would meet a bad sector again.
    private boolean read(Route route, MemorySegment into) throws DeviceException {
        String trouble = ended.getTrouble();
        for (var source : sources(route)) {
            long beganNanos = io.nowNanos();
            var outcome = read(route, source, into);
            if (!(outcome instanceof Outcome.Failed(var why))) {
                stopping |= outcome != Outcome.Plain.DONE;
                return outcome == Outcome.Plain.DONE;
            }
            trouble = why.getMessage();
            if (why.isOfMedium()) {
                ended.addUnreadable(ChunkMap.message(source.copy(), List.of(route.blocks())));
            }
            stopping |= !why.isOfMedium() || ended.getUnreadableCount() >= FAILED_READS_MAX
                    || io.nowNanos() - beganNanos > SLOW_FAILURE_NANOS;
        }
        ended.setTrouble(trouble);
        return false;
    }

    private Outcome read(Route route, Target source, MemorySegment into) throws DeviceException {
        var begun = ahead.remove(route.blocks());
        try (var memory = begun == null ? null : begun.memory) {
            if (begun != null && begun.source.copy().equals(source.copy())) {
                begun.transfers.restartClock();
                io.await(begun.transfers);
                if (io.chunks().stillHolds(begun.route, source)) {
                    into.copyFrom(memory.segment());
                    return begun.transfers.outcomes().getFirst();
                }
            }
            return reader.readCopy(route, source, route.blocks().start() * copy.space().blockBytes(), into, true);
        } finally {
            io.endWait();
        }
    }

    /// An early read is as good as a late one: each write since the job began is reported, and keeps its blocks missing.
    private void readAhead(Extent blocks) throws DeviceException {
        var route = io.chunks().route(copy.space(), blocks);
        var sources = route == null || ahead.containsKey(route.blocks()) ? List.<Target>of() : sources(route);
        if (!sources.isEmpty()) {
            var source = sources.getFirst();
            var memory = new TransferMemory(route.blocks().count() * copy.space().blockBytes());
            var read = new Transfer(source.device(),
                    new DeviceOperation.Read(source.copy().byteOffset(blocks.start()), memory.segment(), true), memory);
            var transfers = new Transfers(io, io.thisThread(), route.version(), List.of(read), true);
            ahead.put(route.blocks(), new ReadAhead(route, source, memory, transfers));
            transfers.begin();
        }
    }

    /// Suspect devices come last, and a disk is mostly replaced because it is one. But a move that nobody verifies reads the copy that
    /// it replaces, so that it never trades a good copy for a bad one.
    private List<Target> sources(Route route) {
        var chunk = io.chunks().look(map -> map.chunkAt(copy.space(), route.blocks().start()));
        Comparator<Target> order = job.getVerifiedLater()
                ? Comparator.<Target, Boolean>comparing(one -> one.device().getVerifyAll()).thenComparing(one -> one.device().getRemoving())
                : Comparator.comparing(source -> chunk == null || !chunk.leaving().contains(source.copy()));
        return reader.preferred(route).stream().filter(source -> !source.copy().equals(copy)).sorted(order).toList();
    }

    /// Blocks that a file has only reserved are mostly zeros on both sides, and stay holes in a sparse or thin target.
    private boolean write(Route route, TransferMemory memory) throws DeviceException {
        var bytes = memory.segment();
        if (bytes.mismatch(ZEROS.asSlice(0, bytes.byteSize())) < 0 && compare(route, bytes) == Outcome.Plain.DONE) {
            return true;
        }
        if (!atTarget(route.version(), new DeviceOperation.Write(copy.byteOffset(route.blocks().start()), bytes), memory)) {
            return false;
        }
        return !job.getReadsBack() || isDone(compare(route, bytes));
    }

    /// Fails unless the target's medium has these bytes.
    private Outcome compare(Route route, MemorySegment bytes) throws DeviceException {
        try (var found = new TransferMemory(bytes.byteSize())) {
            var read = new DeviceOperation.Read(copy.byteOffset(route.blocks().start()), found.segment(), true);
            var outcome = call(route.version(), read, found);
            return outcome != Outcome.Plain.DONE || read.into().mismatch(bytes) < 0 ? outcome : new Outcome.Failed(
                    new DeviceException("%s has not kept a write at byte %d".formatted(ChunkIo.describe(device), read.byteOffset())));
        }
    }

    /// Returns whether the target's device has carried the operation out, in the opening with which the job began.
    private boolean atTarget(long version, DeviceOperation operation, TransferMemory memory) throws DeviceException {
        return isDone(call(version, operation, memory));
    }

    private Outcome call(long version, DeviceOperation operation, TransferMemory memory) throws DeviceException {
        return io.run(version, List.of(new Transfer(device, operation, memory)), ChunkMap.isOwned(device)).getFirst();
    }

    private boolean isDone(Outcome outcome) throws DeviceException {
        if (outcome instanceof Outcome.Failed(var why)) {
            ended.setTargetFailed(true);
            throw why;
        }
        return outcome == Outcome.Plain.DONE && !io.chunks().hasGoneOut(device);
    }
}
