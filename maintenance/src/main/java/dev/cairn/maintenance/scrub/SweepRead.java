package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceException;
import dev.cairn.block.IoPriority;
import dev.cairn.maintenance.scrub.Window.Piece;
import dev.cairn.replication.io.ReedSolomon;
import dev.cairn.replication.io.TransferMemory;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The read of neighbouring pieces from one replica, or from the fragments of one code. It runs while the sweep checks earlier pieces.
@NullMarked
final class SweepRead implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SweepRead.class);

    enum Outcome { READ, OUT, FAILED }

    private record Part(Copy copy, TransferMemory memory, CompletableFuture<Outcome> outcome) {
        Outcome await() {
            try {
                return outcome.join();
            } catch (CompletionException e) {
                throw e.getCause() instanceof RuntimeException cause ? cause : e;
            }
        }
    }

    final List<Piece> pieces;
    private final List<Part> parts = new ArrayList<>();

    SweepRead(ScrubView live, List<Piece> pieces, List<Copy> copies, IoPriority priority) {
        this.pieces = pieces;
        boolean forDigest = pieces.getFirst().contents() instanceof Window.ForDigest;
        for (var copy : copies) {
            var memory = new TransferMemory(spanBytes());
            parts.add(new Part(copy, memory, CompletableFuture.supplyAsync(() -> read(live, copy, memory, priority),
                    read -> live.readerOf(copy.device(), priority).submit(read, forDigest))));
        }
    }

    private Outcome read(ScrubView live, Copy copy, TransferMemory into, IoPriority priority) {
        try {
            return live.readCopy(copy, pieces.getFirst().block(), into.segment(), priority) ? Outcome.READ : Outcome.OUT;
        } catch (DeviceException e) {
            LOG.debug("a read has failed, and the inspection repeats it", e);
            return Outcome.FAILED;
        }
    }

    /// On each device.
    long spanBytes() {
        return pieces.getLast().deviceEnd() - pieces.getFirst().deviceOffset();
    }

    long memoryBytes() {
        return parts.size() * spanBytes();
    }

    /// Waits for all copies, and returns those with this outcome.
    List<Copy> copies(Outcome outcome) {
        return parts.stream().filter(part -> part.await() == outcome).map(Part::copy).toList();
    }

    /// The blocks of one piece, once enough copies have been read.
    ///
    /// @param buffer    of twice the size of a piece
    /// @param differing gets the blocks whose fragments disagree, also behind a file's end, which no checksum covers
    MemorySegment blocks(Piece piece, MemorySegment buffer, BitSet differing) {
        if (!piece.copy().isFragment()) {
            return bytesOf(parts.getFirst(), piece);
        }
        var sources = new ArrayList<Part>();
        var spares = new ArrayList<Part>();
        for (var part : parts) {
            if (part.await() == Outcome.READ) {
                boolean needed = sources.size() < part.copy.k() && sources.stream().noneMatch(one -> one.copy.hasSameBytesAs(part.copy));
                (needed ? sources : spares).add(part);
            }
        }
        var blocks = buffer.asSlice(0, piece.bytes());
        ReedSolomon.decode(sources.stream().map(Part::copy).toList(), sources.stream().map(part -> bytesOf(part, piece)).toList(), blocks);
        for (var spare : spares) {
            var found = bytesOf(spare, piece);
            var expected = buffer.asSlice(piece.bytes(), found.byteSize());
            ReedSolomon.encode(spare.copy.k(), spare.copy.index(), blocks, expected);
            long each = spare.copy.bytes(1);
            for (int i = 0; i * each < found.byteSize(); i++) {
                if (MemorySegment.mismatch(found, i * each, (i + 1) * each, expected, i * each, (i + 1) * each) >= 0) {
                    differing.set(i);
                }
            }
        }
        return blocks;
    }

    private MemorySegment bytesOf(Part part, Piece piece) {
        return part.memory.segment().asSlice(piece.deviceOffset() - pieces.getFirst().deviceOffset(), piece.bytes() / part.copy.k());
    }

    /// A read that still runs keeps its memory until it ends.
    @Override
    public void close() {
        for (var part : parts) {
            var _ = part.outcome.whenComplete((_, _) -> part.memory.close());
        }
    }
}
