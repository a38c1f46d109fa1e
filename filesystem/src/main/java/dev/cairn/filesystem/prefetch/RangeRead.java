package dev.cairn.filesystem.prefetch;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.replication.io.TransferMemory;
import dev.cairn.transaction.DataPin;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One request to the devices, for extents of [PrefetchedFile]s that lie close together. It runs once, on the first thread that wants it.
@NullMarked
final class RangeRead implements Runnable {
    private static final Logger LOG = LoggerFactory.getLogger(RangeRead.class);
    private static final long BLOCK = Sizes.BLOCK_BYTES;
    /// The largest call of a stream.
    private static final long BYTES_MAX = 1 << 20;

    private record Part(PrefetchedFile file, Mapping extent) {}

    private final DataPin source;
    private final long firstBlock;
    private long endBlock;
    private long wantedBlocks;
    private final List<Part> parts = new ArrayList<>();
    private final AtomicBoolean hasBegun = new AtomicBoolean();
    private final CompletableFuture<Boolean> succeeded = new CompletableFuture<>();

    private RangeRead(DataPin source, long firstBlock) {
        this.source = source;
        this.firstBlock = firstBlock;
    }

    /// Gives the files their reads, and returns those in the order of their addresses.
    ///
    /// @param source a released pin, which names the device
    static List<RangeRead> covering(List<PrefetchedFile> files, DataPin source) {
        var reads = new ArrayList<RangeRead>();
        var parts = files.stream().flatMap(file -> file.extents.stream().map(extent -> new Part(file, extent)))
                .sorted(Comparator.comparingLong(part -> part.extent.place())).toList();
        for (var part : parts) {
            if (reads.isEmpty() || !reads.getLast().isContinuedBy(part.extent)) {
                reads.add(new RangeRead(source, part.extent.place()));
            }
            var read = reads.getLast();
            read.parts.add(part);
            read.endBlock = part.extent.place() + part.extent.count();
            read.wantedBlocks += part.extent.count();
            part.file.reads.add(read);
        }
        return reads;
    }

    /// A file that was written in several calls has unused room behind it, so a request has to span gaps.
    private boolean isContinuedBy(Mapping extent) {
        long blocks = extent.place() + extent.count() - firstBlock;
        return extent.place() >= endBlock && blocks * BLOCK <= BYTES_MAX
                && blocks <= Predictor.COST_PER_BYTE * (wantedBlocks + extent.count());
    }

    long bytes() {
        return (endBlock - firstBlock) * BLOCK;
    }

    @Override
    public void run() {
        if (hasBegun.getAndSet(true)) {
            return;
        }
        boolean hasBytes = false;
        try (var memory = new TransferMemory(bytes())) {
            if (source.device().readChecked(CheckedRead.speculative(firstBlock * BLOCK, memory.segment(), source.view())).accepted()) {
                for (var part : parts) {
                    part.file.blocks.asSlice(part.extent.first() * BLOCK)
                            .copyFrom(memory.segment().asSlice((part.extent.place() - firstBlock) * BLOCK, part.extent.count() * BLOCK));
                }
                hasBytes = true;
            }
        } catch (DeviceException e) {
            LOG.debug("a prefetch has failed, so programs read its files themselves", e);
        } finally {
            // A file in the cache must not keep the bytes of its neighbours in memory.
            parts.clear();
            succeeded.complete(hasBytes);
        }
    }

    boolean hasEnded() {
        return succeeded.isDone();
    }

    /// Returns whether the bytes have come. A program never waits behind other guesses: it runs a read that is still queued itself.
    boolean await() {
        run();
        return succeeded.join();
    }
}
