package dev.cairn.replication.io;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Extent;
import dev.cairn.block.IoPriority;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.replication.io.ChunkIo.Outcome;
import dev.cairn.replication.io.ChunkIo.Transfer;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.map.VerificationState;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// The I/O of one copy job: reads blocks from the other copies, writes them to the copies that miss them, and flushes those.
/// It has no checksums, so it can only compare the sources with each other. It blocks its thread.
public final class CopyWorker {
    /// A job ends when so many reads have failed, or one has taken so long to fail. The server then turns to other places first.
    private static final int FAILED_READS_MAX = 256;
    private static final long SLOW_FAILURE_NANOS = 500_000_000;
    private static final MemorySegment ZEROS = MemorySegment.ofArray(new byte[ChunkedDevice.PIECE_BYTES_MAX]);

    /// The reads of one piece. They may begin before its turn, so that the sources work while the piece before it is written.
    private record Reading(CopyReads reads, TransferMemory blocks) implements AutoCloseable {
        @Override
        public void close() {
            reads.close();
            blocks.close();
        }
    }

    private final ChunkIo io;
    private final ChunkReader reader;
    private final CopyJob job;
    private final long term;
    /// All have the k of `copy`, which is the first.
    private final List<Target> targets;
    private final Copy copy;
    private final ArrayDeque<Extent> left = new ArrayDeque<>();
    private final List<Extent> copied = new ArrayList<>();
    private final CopyJobEnded.Builder ended = CopyJobEnded.newBuilder();
    private final Map<Extent, Reading> ahead = new HashMap<>();
    private boolean stopping;

    private CopyWorker(ChunkIo io, CopyJob job, long term) {
        this.io = io;
        this.job = job;
        this.term = term;
        copy = Copy.of(job.getTarget().getCopy());
        reader = new ChunkReader(io, copy.space());
        targets = io.chunks().look(map -> Stream.concat(Stream.of(copy), Copy.of(job.getAlsoList()).stream())
                .map(one -> new Target(one, map.device(one.device()))).toList());
        var all = new ExtentSet(Extent.of(job.getTarget().getBlocksList()));
        if (all.isEmpty() || targets.stream().anyMatch(target -> target.device() == null)) {
            return;
        }
        int blocksMax = ChunkedDevice.pieceBytesMax(io.chunks(), copy.space(), all.end() - 1) / copy.space().blockBytes();
        int pieceBlocks = job.getPieceBlocks() > 0 ? Math.min(job.getPieceBlocks() * copy.k(), blocksMax) : blocksMax;
        var sectors = new ExtentSet();
        written(all, pieceBlocks).forEach(blocks -> sectors.include(copy.roundedOutwards(blocks)));
        all.toList().forEach(blocks -> copied.addAll(sectors.outside(blocks)));
        sectors.toList().stream().flatMap(blocks -> blocks.pieces(pieceBlocks).stream())
                .forEach(piece -> left.addAll(all.within(piece.start(), piece.end(), Integer.MAX_VALUE)));
    }

    /// Those of the blocks that may have contents.
    private List<Extent> written(ExtentSet all, int pieceBlocks) {
        var written = new ExtentSet(all.toList());
        Extent.of(job.getInShareList()).forEach(share -> io.chunks().neverWritten(copy.space(), share).forEach(written::exclude));
        if (copy.space() == Role.DATA && written.blocks() >= pieceBlocks / copy.k()) {
            io.chunks().unwrittenInFiles(written.toList()).forEach(written::exclude);
        }
        return written.toList();
    }

    /// @param term of the server that has given the job; the next one knows nothing of it
    public static CopyJobEnded run(ChunkIo io, CopyJob job, long term) {
        var worker = new CopyWorker(io, job, term);
        var ended = worker.ended.setId(job.getId());
        try {
            boolean goesOn = true;
            while (goesOn) {
                goesOn = worker.copyPiece();
            }
            if (!worker.copied.isEmpty() && worker.flush()) {
                ended.addAllCopied(Extent.messages(worker.copied));
            }
            return ended.build();
        } catch (DeviceException | RuntimeException e) {
            return ended.setTrouble(String.valueOf(e.getMessage())).build();
        } finally {
            worker.ahead.values().forEach(Reading::close);
            io.endWait();
        }
    }

    /// Returns false when the job ends.
    private boolean copyPiece() throws DeviceException {
        var blocks = left.poll();
        var route = blocks == null || stopping ? null : io.chunks().beginCopy(term, targets, blocks);
        if (route == null) {
            return false;
        }
        // A sector is written at once, also when its blocks have different sources.
        var piece = new Extent(blocks.start(), Math.min(blocks.end(), copy.roundedOutwards(route.blocks()).end()) - blocks.start());
        try (var memory = new TransferMemory(targets.size() * copy.bytes(piece.count()))) {
            if (piece.end() < blocks.end()) {
                left.addFirst(new Extent(piece.end(), blocks.end() - piece.end()));
            }
            if (isOwned() && job.getPieceBlocks() == 0 && !left.isEmpty()) {
                readAhead(route.blocks());
                readAhead(left.getFirst());
            }
            for (var obtained : read(route, piece, memory)) {
                if (!write(route.version(), obtained, slices(memory, piece, obtained), memory)) {
                    return false;
                }
                copied.add(obtained);
            }
            return true;
        } finally {
            io.chunks().endChange(route);
        }
    }

    private IoPriority priority() {
        return Urgency.ofRepair(io.chunks().look(ChunkMap::policy));
    }

    private boolean isOwned() {
        return ChunkMap.isOwned(targets.getFirst().device());
    }

    /// For each target, where the memory of a piece has a part of it.
    private List<MemorySegment> slices(TransferMemory memory, Extent piece, Extent part) {
        return IntStream.range(0, targets.size()).mapToObj(nr ->
                memory.segment().asSlice(copy.bytes(nr * piece.count() + part.start() - piece.start()), copy.bytes(part.count()))).toList();
    }

    /// Returns the blocks that the sources have given.
    private List<Extent> read(Route first, Extent piece, TransferMemory memory) throws DeviceException {
        var obtained = new ExtentSet();
        for (var route = first; route != null; ) {
            if (read(route, slices(memory, piece, route.blocks()))) {
                obtained.include(route.blocks());
            }
            long next = route.blocks().end();
            route = next < piece.end() ? io.chunks().route(copy.space(), new Extent(next, piece.end() - next)) : null;
        }
        return obtained.toList();
    }

    private boolean read(Route route, List<MemorySegment> into) throws DeviceException {
        var begun = ahead.remove(route.blocks());
        try (var reading = begun != null ? begun : reading(route)) {
            var reads = reading.reads;
            boolean enough = reads.awaitEnough();
            if (begun != null && reads.isStale()) {
                return read(route, into);
            }
            if (enough) {
                reads.encode(targets.stream().map(Target::copy).toList(), into);
                if (job.getCrossChecks()) {
                    ended.addAllUnconfirmed(Extent.messages(reads.crossCheck()));
                }
            } else if (reads.failure() != null) {
                ended.setTrouble(reads.failure().getMessage());
            }
            reads.unreadable().forEach(source -> ended.addUnreadable(ChunkMap.message(source, List.of(route.blocks()))));
            stopping |= reads.isStale() || reads.hasLate() || ended.getUnreadableCount() >= FAILED_READS_MAX || reads.all().stream()
                    .anyMatch(one -> one.outcome instanceof Outcome.Failed(var why)
                            && (!why.isOfMedium() || one.tookNanos > SLOW_FAILURE_NANOS));
            return enough;
        } finally {
            io.endWait();
        }
    }

    /// Sources are read past the page cache, whose read-ahead would meet a bad sector again.
    private Reading reading(Route route) {
        var blocks = new TransferMemory(route.bytes());
        var read = new DeviceOperation.Read(route.blocks().start() * copy.space().blockBytes(), blocks.segment(), true, priority());
        var reads = new CopyReads(io, route, sources(route), read);
        return new Reading(targets.size() == 1 ? reads.onlyFor(copy) : reads, blocks);
    }

    /// An early read is as good as a late one: each write since the job began is reported, and keeps its blocks missing.
    private void readAhead(Extent blocks) throws DeviceException {
        var route = io.chunks().route(copy.space(), blocks);
        if (route != null && !ahead.containsKey(route.blocks())) {
            var reads = ahead.computeIfAbsent(route.blocks(), _ -> reading(route)).reads;
            if (job.getCrossChecks()) {
                reads.beginAll();
            } else {
                reads.beginEnough();
            }
        }
    }

    /// Suspect devices come last, and a disk is mostly replaced because it is one. But a move that nobody verifies reads the copy that
    /// it replaces, so that it never trades a good copy for a bad one. So does the move of a fragment, which saves k - 1 reads.
    ///
    /// Copies of different codes may differ behind the end of a file. So another code fills only k or more fragments at once, and
    /// only while no other fragment of theirs has the blocks.
    private List<Target> sources(Route route) {
        var chunk = io.chunks().look(map -> map.chunkAt(copy.space(), route.blocks().start()));
        Comparator<Target> order = job.getVerifiedLater()
                ? Comparator.<Target, Boolean>comparing(one -> VerificationState.of(one.device()).suspectsAll())
                        .thenComparing(one -> copy.isFragment() && !one.copy().hasSameBytesAs(copy))
                        .thenComparing(one -> Removal.of(one.device()).movesCopies())
                : Comparator.comparing(source -> chunk == null || !chunk.leaving().contains(source.copy()));
        boolean anyCode = !copy.isFragment() || (Target.areDecodable(targets)
                && Stream.concat(route.targets().stream(), route.away().stream()).noneMatch(one -> one.copy().k() == copy.k()));
        return reader.preferred(route).stream().filter(source -> anyCode || source.copy().k() == copy.k())
                .filter(source -> targets.stream().noneMatch(target -> target.copy().equals(source.copy()))).sorted(order).toList();
    }

    /// Blocks that a file has only reserved are mostly zeros on both sides, and stay holes in a sparse or thin target.
    private boolean write(long version, Extent blocks, List<MemorySegment> bytes, TransferMemory memory) throws DeviceException {
        if (bytes.stream().allMatch(one -> one.mismatch(ZEROS.asSlice(0, one.byteSize())) < 0)
                && compare(version, blocks, bytes).stream().allMatch(Outcome.Plain.DONE::equals)) {
            return true;
        }
        var outcomes = io.run(version, IntStream.range(0, targets.size()).mapToObj(nr -> new Transfer(targets.get(nr).device(),
                new DeviceOperation.Write(targets.get(nr).copy().byteOffset(blocks.start()), bytes.get(nr), false, priority()), memory))
                .toList(), isOwned());
        for (int nr = 0; nr < targets.size(); nr++) {
            if (outcomes.get(nr) instanceof Outcome.Failed(var why) && hasMetBadSector(version, targets.get(nr), blocks)) {
                throw why;
            }
        }
        return areDone(outcomes) && (!job.getReadsBack() || areDone(compare(version, blocks, bytes)));
    }

    /// A bad sector refuses a partial write, which is no failure of the device. The server hears of it, and gives the next job all
    /// blocks of the sector. At the end of a fragment's place there are no more, so zeros mend the sector for the next job.
    private boolean hasMetBadSector(long version, Target target, Extent blocks) throws DeviceException {
        for (long block : List.of(blocks.start(), blocks.end() - 1)) {
            var sector = copy.roundedOutwards(new Extent(block, 1));
            var others = new ExtentSet(List.of(blocks)).outside(sector);
            long byteOffset = target.copy().byteOffset(sector.start());
            try (var memory = new TransferMemory(Code.SECTOR_BYTES)) {
                var read = new DeviceOperation.Read(byteOffset, memory.segment(), true);
                if (others.isEmpty() || !(call(version, target, read, memory) instanceof Outcome.Failed(var why) && why.isOfMedium())) {
                    continue;
                }
                if (io.chunks().look(map -> others.stream().flatMap(other -> map.chunks(Role.DATA, other).stream())
                        .anyMatch(chunk -> chunk.copies().contains(target.copy())))) {
                    io.chunks().foundBadSectors(target.copy(), sector);
                    return true;
                }
                var zeros = new DeviceOperation.Write(byteOffset, memory.segment().fill((byte) 0));
                return call(version, target, zeros, memory) == Outcome.Plain.DONE;
            }
        }
        return false;
    }

    /// A target's outcome is a failure unless its medium has its bytes.
    private List<Outcome> compare(long version, Extent blocks, List<MemorySegment> bytes) throws DeviceException {
        var outcomes = new ArrayList<Outcome>();
        for (var target : targets) {
            try (var found = new TransferMemory(copy.bytes(blocks.count()))) {
                var read = new DeviceOperation.Read(target.copy().byteOffset(blocks.start()), found.segment(), true, priority());
                var outcome = call(version, target, read, found);
                outcomes.add(outcome != Outcome.Plain.DONE || read.into().mismatch(bytes.get(outcomes.size())) < 0 ? outcome
                        : new Outcome.Failed(new DeviceException(
                                "%s has not kept a write at byte %d".formatted(ChunkIo.describe(target.device()), read.byteOffset()))));
            }
        }
        return outcomes;
    }

    private boolean flush() throws DeviceException {
        var flushes = targets.stream().map(target -> new Transfer(target.device(), new DeviceOperation.Flush())).toList();
        return areDone(io.run(io.chunks().version(), flushes, isOwned()));
    }

    private Outcome call(long version, Target target, DeviceOperation operation, TransferMemory memory) throws DeviceException {
        return io.run(version, List.of(new Transfer(target.device(), operation, memory)), isOwned()).getFirst();
    }

    /// Whether each target's device has carried its operation out, in the opening with which the job began.
    private boolean areDone(List<Outcome> outcomes) throws DeviceException {
        for (int nr = 0; nr < targets.size(); nr++) {
            if (outcomes.get(nr) instanceof Outcome.Failed(var why)) {
                ended.setTargetFailed(true).setFailedDevice(targets.get(nr).copy().device());
                throw why;
            }
        }
        return outcomes.stream().allMatch(Outcome.Plain.DONE::equals)
                && targets.stream().noneMatch(target -> io.chunks().hasGoneOut(target.device()));
    }
}
