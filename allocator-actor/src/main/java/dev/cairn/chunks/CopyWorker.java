package dev.cairn.chunks;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Extent;
import dev.cairn.chunks.ChunkIo.Outcome;
import dev.cairn.chunks.ChunkIo.Transfer;
import dev.cairn.chunks.Route.Target;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.VolumeDevice;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.LongConsumer;

/// The I/O of one copy job: reads blocks from the other copies, writes them to the copy that misses them, and flushes that.
/// It does not verify them. It blocks its thread.
public final class CopyWorker {
    /// A job that yields works a fifth of the time.
    private static final int REST_TIMES = 4;
    private static final long REST_NANOS_MAX = 1_000_000_000;
    /// Each unreadable block may keep a disk busy for seconds.
    private static final int FAILED_BLOCKS_MAX = 16;

    private final ChunkIo io;
    private final ChunkReader reader;
    private final long term;
    private final Copy copy;
    private final VolumeDevice device;
    private final ArrayDeque<Extent> left = new ArrayDeque<>();
    private final List<Extent> copied = new ArrayList<>();
    private String trouble = "";
    private int failedBlocks;
    private boolean targetFailed;

    private CopyWorker(ChunkIo io, CopyJob job, long term) {
        this.io = io;
        this.term = term;
        copy = Copy.of(job.getTarget().getCopy());
        reader = new ChunkReader(io, copy.space());
        device = io.chunks().look(map -> map.device(copy.device()));
        Extent.of(job.getTarget().getBlocksList())
                .forEach(extent -> left.addAll(extent.pieces(ChunkedDevice.PIECE_BYTES_MAX / copy.space().blockBytes())));
    }

    /// @param term of the server that has given the job; the next one knows nothing of it
    /// @param rest waits for so many nanoseconds
    public static CopyJobEnded run(ChunkIo io, CopyJob job, long term, LongConsumer rest) {
        var worker = new CopyWorker(io, job, term);
        var ended = CopyJobEnded.newBuilder().setId(job.getId());
        try {
            for (long beganNanos = io.nowNanos(); worker.copyPiece(); beganNanos = io.nowNanos()) {
                if (job.getYields()) {
                    rest.accept(Math.min(REST_NANOS_MAX, REST_TIMES * (io.nowNanos() - beganNanos)));
                }
            }
            if (!worker.copied.isEmpty() && worker.atTarget(io.chunks().version(), new DeviceOperation.Flush(), new TransferMemory(0))) {
                ended.addAllCopied(Extent.messages(worker.copied));
            }
            return ended.setTrouble(worker.trouble).build();
        } catch (DeviceException | RuntimeException e) {
            return ended.setTrouble(String.valueOf(e.getMessage())).setTargetFailed(worker.targetFailed).build();
        } finally {
            io.endWait();
        }
    }

    /// Returns false when the job ends.
    private boolean copyPiece() throws DeviceException {
        var blocks = left.poll();
        var route = blocks == null || device == null ? null : io.chunks().beginCopy(term, copy, device, blocks);
        if (route == null) {
            return false;
        }
        try (var memory = new TransferMemory(route.blocks().count() * copy.space().blockBytes())) {
            if (route.blocks().end() < blocks.end()) {
                left.addFirst(new Extent(route.blocks().end(), blocks.end() - route.blocks().end()));
            }
            long address = route.blocks().start() * copy.space().blockBytes();
            try {
                if (!reader.readAny(route, sources(route), address, memory.segment(), false)) {
                    return route.targets().isEmpty();
                }
            } catch (DeviceException e) {
                return unreadable(route.blocks(), e);
            }
            memory.retain();
            boolean written = atTarget(route.version(), new DeviceOperation.Write(address + copy.shiftBytes(), memory.segment()), memory);
            if (written) {
                copied.add(route.blocks());
            }
            return written;
        } finally {
            io.chunks().endChange(route, List.of());
        }
    }

    /// A move reads from the copy that it replaces, so that it never trades a good copy for a bad one.
    private List<Target> sources(Route route) {
        var chunk = io.chunks().look(map -> map.chunkAt(copy.space(), route.blocks().start()));
        return reader.preferred(route).stream().filter(source -> !source.copy().equals(copy))
                .sorted(Comparator.comparing(source -> chunk == null || !chunk.leaving().contains(source.copy()))).toList();
    }

    /// Only the blocks that no source can read stay missing.
    private boolean unreadable(Extent blocks, DeviceException why) {
        if (blocks.count() > 1) {
            blocks.pieces(Math.ceilDiv(blocks.count(), 2)).reversed().forEach(left::addFirst);
            return true;
        }
        trouble = why.getMessage();
        return ++failedBlocks < FAILED_BLOCKS_MAX;
    }

    /// Returns whether the target's device has carried the operation out, in the opening with which the job began. Closes the memory.
    private boolean atTarget(long version, DeviceOperation operation, TransferMemory memory) throws DeviceException {
        try (memory) {
            var outcome = io.run(version, List.of(new Transfer(device, operation)), ChunkMap.isOwned(device) ? memory : null).getFirst();
            if (outcome instanceof Outcome.Failed(var why)) {
                targetFailed = true;
                throw why;
            }
            return outcome == Outcome.Plain.DONE && !io.chunks().hasGoneOut(device);
        }
    }
}
