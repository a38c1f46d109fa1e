package dev.cairn.replication.io;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Disk;
import dev.cairn.block.Extent;
import dev.cairn.block.IoPriority;
import dev.cairn.block.UnreachableException;
import dev.cairn.proto.VolumeDevice.Medium;
import dev.cairn.replication.io.ChunkIo.Outcome;
import dev.cairn.replication.io.ChunkIo.Transfer;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

/// The reads of a [ChunkedDevice]. A read goes to one replica or to k fragments, if possible on this node. When a copy fails or is
/// slow, the next one is asked. The server hears of a bad copy only when the reader's check has accepted what others have given.
final class ChunkReader {
    /// Readers without a local copy change the copy after so many bytes of the space, so that all disks work.
    private static final long TURN_BYTES = 16 << 20;
    /// The network costs 1.
    private static final int SEEK_COST = 2;
    private static final int SLOW_COST = 100;

    private final ChunkIo io;
    private final Role space;
    private final ReadBalance balance = new ReadBalance();
    private final ReadLatencies smallReads = new ReadLatencies(Duration.ofMillis(100));
    /// A stream's reads wait behind each other.
    private final ReadLatencies streamReads = new ReadLatencies(Duration.ofMillis(400));

    ChunkReader(ChunkIo io, Role space) {
        this.io = io;
        this.space = space;
    }

    private Route route(long byteOffset, long bytes) throws DeviceException {
        return io.chunks().route(space, ChunkedDevice.nextBlocks(io.chunks(), space, byteOffset, bytes));
    }

    /// The targets in the order in which they are asked.
    List<Target> preferred(Route route) {
        if (route.targets().size() < 2 || !ChunkedDevice.hasAlternatives(route.targets())) {
            return route.targets();
        }
        var targets = new ArrayList<>(route.targets());
        Collections.rotate(targets, (int) (route.blocks().start() * space.blockBytes() / TURN_BYTES % targets.size()));
        long nowNanos = io.nowNanos();
        // Other threads change the latencies, and a sort needs one order.
        var costs = new HashMap<Copy, Integer>();
        for (var target : targets) {
            boolean slow = latencies(route).isSlow(target.copy().device(), nowNanos);
            costs.put(target.copy(), (slow ? SLOW_COST : 0) + SEEK_COST * target.copy().k() + cost(target));
        }
        Comparator<Target> byCost = Comparator.comparing(target -> costs.get(target.copy()));
        // Data fragments need no arithmetic.
        targets.sort(byCost.thenComparingInt(target -> target.copy().index()));
        if (isStream(route)) {
            balance.sort(route.blocks().start(), targets, byCost);
        }
        return targets;
    }

    int disksOfStreams() {
        return Math.max(1, balance.disksInUse());
    }

    private boolean isStream(Route route) {
        return space == Role.DATA && route.bytes() >= Disk.STREAM_READ_BYTES;
    }

    private ReadLatencies latencies(Route route) {
        return isStream(route) ? streamReads : smallReads;
    }

    private CopyReads reads(Route route, long byteOffset, MemorySegment piece, boolean uncached) {
        return reads(route, byteOffset, piece, uncached, priority(piece, uncached));
    }

    private IoPriority priority(MemorySegment into, boolean uncached) {
        return space == Role.METADATA && !uncached ? IoPriority.INTERACTIVE : IoPriority.ofRead(into.byteSize(), uncached);
    }

    private CopyReads reads(Route route, long byteOffset, MemorySegment piece, boolean uncached, IoPriority priority) {
        var read = new DeviceOperation.Read(byteOffset, piece, uncached, priority);
        return new CopyReads(io, route, preferred(route), read).hedged(latencies(route));
    }

    /// For a block of metadata, a seek takes longer than the network.
    private int cost(Target target) {
        return (space == Role.METADATA && target.device().getMedium() == Medium.HDD ? SEEK_COST : 0)
                + (io.open(target.device()).isRemote() ? 1 : 0);
    }

    private Route awaitRoute(long byteOffset, long bytes) throws DeviceException {
        var route = route(byteOffset, bytes);
        for (; route == null; route = route(byteOffset, bytes)) {
            io.pauseFor(List.of());
        }
        return route;
    }

    boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        for (long done = 0; done < into.byteSize(); ) {
            var route = route(byteOffset + done, into.byteSize() - done);
            if (route == null || route.targets().isEmpty()) {
                return false;
            }
            var piece = ChunkedDevice.piece(route, byteOffset + done, into.asSlice(done));
            try (var reads = reads(route, byteOffset + done, piece, false)) {
                if (route.splitsFragments(piece.byteSize()) || !reads.readEnoughNow()) {
                    return false;
                }
                reads.decode();
            }
            done += piece.byteSize();
        }
        return true;
    }

    void read(long byteOffset, MemorySegment into, boolean uncached) throws DeviceException {
        read(byteOffset, into, uncached, priority(into, uncached));
    }

    void read(long byteOffset, MemorySegment into, boolean uncached, IoPriority priority) throws DeviceException {
        try {
            for (long done = 0; done < into.byteSize(); ) {
                var route = awaitRoute(byteOffset + done, into.byteSize() - done);
                var piece = ChunkedDevice.piece(route, byteOffset + done, into.asSlice(done));
                if (readAny(route, byteOffset + done, piece, uncached, priority)) {
                    done += piece.byteSize();
                } else {
                    pause(route);
                }
            }
        } finally {
            io.endWait();
        }
    }

    private void pause(Route route) throws DeviceException {
        if (route == null || route.targets().isEmpty()) {
            io.pauseFor(route == null ? List.of() : route.away().stream().map(Target::device).toList());
            return;
        }
        // The answers to reads that were left behind wake this thread too. A retry for each would leave ever more of them behind.
        long retryAtNanos = io.nowNanos() + io.noteWaitForMap(io.thisThread(), List.of());
        io.await(() -> {
            long earlyNanos = retryAtNanos - io.nowNanos();
            return earlyNanos > 0 && io.chunks().version() == route.version() ? earlyNanos : ChunkIo.Steps.DONE;
        });
    }

    Findings readChecked(CheckedRead read) throws DeviceException {
        try {
            return read.speculative() ? speculate(read) : readChecked(read, 0, read.into().byteSize(), Long.MAX_VALUE);
        } finally {
            io.endWait();
        }
    }

    private Findings speculate(CheckedRead read) throws DeviceException {
        for (long done = 0; done < read.into().byteSize(); ) {
            long byteOffset = read.byteOffset() + done;
            var route = route(byteOffset, read.into().byteSize() - done);
            if (route == null || route.targets().isEmpty() || isOnOwnDisks(route)) {
                return Findings.BAD;
            }
            var piece = ChunkedDevice.piece(route, byteOffset, read.into().asSlice(done));
            if (!readSequential(read, route, byteOffset, piece)
                    && !readOnce(route, preferred(route), new DeviceOperation.Read(byteOffset, piece, false, IoPriority.STREAM))) {
                return Findings.BAD;
            }
            done += piece.byteSize();
        }
        return Findings.GOOD;
    }

    boolean acceptsSpeculativeRead(long byteOffset, long bytes) throws DeviceException {
        var route = route(byteOffset, bytes);
        return route != null && !isOnOwnDisks(route);
    }

    /// On a single machine, Linux's read-ahead brings the neighbours of a small file with fewer seeks than guesses would.
    private boolean isOnOwnDisks(Route route) {
        return route.targets().stream().map(Target::device).allMatch(device -> ChunkMap.isOwned(device) && !io.open(device).isRemote());
    }

    /// Returns false after any trouble. A program's exact read then finds out which blocks are bad, and reports them.
    private boolean readOnce(Route route, List<Target> sources, DeviceOperation.Read read) throws DeviceException {
        try (var reads = new CopyReads(io, route, sources, read).hedged(read.priority() == IoPriority.STREAM ? streamReads : smallReads)) {
            if (!reads.awaitEnough() || reads.failure() != null) {
                return false;
            }
            reads.decode();
            return true;
        }
    }

    /// Reads the part of the caller's memory from `start` up to `end`. No transfer crosses a multiple of `unitBytes`.
    private Findings readChecked(CheckedRead read, long start, long end, long unitBytes) throws DeviceException {
        var all = Findings.GOOD;
        var metDamage = new AtomicBoolean();
        for (long done = start; done < end; ) {
            var rest = read.into().asSlice(done, Math.min(unitBytes - (read.byteOffset() + done) % unitBytes, end - done));
            var route = route(read.byteOffset() + done, rest.byteSize());
            if (route != null && route.targets().isEmpty() && route.away().isEmpty()) {
                throw ChunkedDevice.noCopy(route);
            }
            var piece = route == null || route.targets().isEmpty() ? null : ChunkedDevice.piece(route, read.byteOffset() + done, rest);
            var found = piece == null ? null : readPiece(read, route, done, piece, metDamage);
            if (found == null) {
                pause(route);
            } else {
                all = all.and(found);
                metDamage.set(false);
                done += piece.byteSize();
            }
        }
        return all;
    }

    /// Once one copy is bad, all are read: repair does not verify, so it must not take another bad one as its source.
    ///
    /// @param start where the piece is in the caller's memory
    /// @param metDamage outlives an attempt, or the next one could take a good copy and leave the bad one unreported
    /// @return null when the read has to be routed again
    private Findings readPiece(CheckedRead read, Route route, long start, MemorySegment piece, AtomicBoolean metDamage)
            throws DeviceException {
        boolean compares = read.everyCopy() || metDamage.get();
        int firstIndex = (int) (start / space.blockBytes());
        if (!compares && readSequential(read, route, read.byteOffset() + start, piece) && read.check().accepts(firstIndex, piece)) {
            return Findings.GOOD;
        }
        try (var reads = reads(route, read.byteOffset() + start, piece, read.everyCopy())) {
            if ((!compares || route.targets().size() == 1) && reads.awaitEnough() && reads.failure() == null) {
                reads.decode();
                if (read.check().accepts(firstIndex, piece)) {
                    reads.onLateMediumError(copy -> foundUnreadable(copy, route.blocks()));
                    return findings(route, true, 0);
                }
                metDamage.set(true);
            }
            if (!reads.unreadable().isEmpty()) {
                metDamage.set(true);
            }
            if (!reads.isStale()) {
                reads.awaitAll();
            }
            if (reads.isStale()) {
                return null;
            }
            if (read.check().mayBeOutdated()) {
                return Findings.BAD;
            }
            var copies = new CopyComparison(read, firstIndex, piece, space.blockBytes());
            copies.add(reads.answers());
            reads.unreadable().forEach(copies::addUnreadable);
            // A device does not say which sector it has failed at. A program's read need not know, if other copies give all blocks.
            int k = reads.unreadable().stream().mapToInt(Copy::k).min().orElse(0);
            if (k > 0 && !reads.hasLate() && reads.failure().isOfMedium() && route.targets().size() > 1
                    && !isInOneSector(route.blocks(), k) && (read.everyCopy() || !copies.isAllGood())) {
                return readChecked(read, start, start + piece.byteSize(), (long) k * space.blockBytes());
            }
            return copies.isAllGood() || !(reads.hasLate() || awaitAnyReturn(route)) ? conclude(route, reads, copies) : null;
        }
    }

    private boolean readSequential(CheckedRead read, Route route, long byteOffset, MemorySegment piece) throws DeviceException {
        return read.view() != null && gainsFromReadAhead(route)
                && io.sequentialReads.read(read.view(), byteOffset, piece, bytes -> readAhead(route, bytes));
    }

    private boolean gainsFromReadAhead(Route route) {
        return route.complete() && !isStream(route) && route.targets().getFirst().copy().isFragment()
                && route.targets().stream().anyMatch(target -> io.open(target.device()).isRemote());
    }

    /// Returns no bytes after any trouble.
    private MemorySegment readAhead(Route exact, long bytes) throws DeviceException {
        long byteOffset = exact.blocks().start() * space.blockBytes();
        var route = route(byteOffset, bytes);
        if (route == null || !route.targets().equals(exact.targets())) {
            return MemorySegment.NULL;
        }
        try (var memory = new TransferMemory(route.bytes())) {
            return readOnce(route, preferred(exact), new DeviceOperation.Read(byteOffset, memory.segment(), false, IoPriority.INTERACTIVE))
                    ? MemorySegment.ofArray(memory.segment().toArray(ValueLayout.JAVA_BYTE)) : MemorySegment.NULL;
        }
    }

    private static boolean isInOneSector(Extent blocks, int k) {
        return blocks.start() / k == (blocks.end() - 1) / k;
    }

    private boolean awaitAnyReturn(Route route) throws DeviceException {
        for (var away : route.away()) {
            if (io.awaitReturn(away.device())) {
                return true;
            }
        }
        return false;
    }

    /// The sectors at the ends of a longer read may be sound, so the other blocks in those keep their fragment.
    private void foundUnreadable(Copy copy, Extent blocks) {
        if (copy.isFragment() && isInOneSector(blocks, copy.k())) {
            io.chunks().foundBadSectors(copy, blocks);
        } else {
            io.chunks().foundDamaged(copy, blocks);
        }
    }

    /// Before the server hears of a rotten fragment, a job may compute from it those that this read has found missing. The rotten one
    /// would then be healed from those, and all would stay wrong. The report changes nothing for a fragment that is still missing.
    private void distrustMissing(Route route, Copy rotten, Extent blocks) {
        var counted = Stream.concat(route.targets().stream(), route.away().stream()).map(Target::copy).toList();
        io.chunks().look(map -> map.chunks(space, blocks)).stream().flatMap(chunk -> chunk.copies().stream())
                .filter(copy -> copy.k() == rotten.k() && !counted.contains(copy)).forEach(copy -> io.chunks().foundDamaged(copy, blocks));
    }

    private Findings conclude(Route route, CopyReads reads, CopyComparison copies) throws DeviceException {
        int healed = copies.forEachHealable(route.blocks().start(), (copy, blocks) -> {
            io.chunks().foundDamaged(copy, blocks);
            if (copy.isFragment() && !route.complete() && !reads.unreadable().contains(copy)) {
                distrustMissing(route, copy, blocks);
            }
        });
        var failure = reads.failure();
        if (copies.isAllGood()) {
            reads.unreadable().forEach(copy -> foundUnreadable(copy, route.blocks()));
            reads.onLateMediumError(copy -> foundUnreadable(copy, route.blocks()));
        } else if (!route.away().isEmpty()) {
            throw new UnreachableException("some of the %s blocks %s are bad, and another copy is on %s, which is out"
                    .formatted(space.word(), route.blocks(), ChunkIo.describe(route.away().getFirst().device())), failure);
        } else if (space == Role.METADATA && io.chunks().awaitsSalvage(route)) {
            // A merge would mark the blocks' items as lost for good.
            throw new UnreachableException("some of the metadata blocks %s are bad, and a scrub has yet to try an outdated copy"
                    .formatted(route.blocks()), failure);
        } else if (failure != null && (!copies.hasBytes() || !failure.isOfMedium())) {
            throw failure;
        }
        return reads.hasLate() ? new Findings(true, healed, route.blocks().count()) : findings(route, copies.isAllGood(), healed);
    }

    private static Findings findings(Route route, boolean accepted, long healedBlocks) {
        return accepted && healedBlocks == 0 && route.away().isEmpty() ? Findings.GOOD
                : new Findings(accepted, healedBlocks, route.away().isEmpty() ? 0 : route.blocks().count());
    }

    boolean readOneCopy(Copy copy, long byteOffset, MemorySegment into, IoPriority priority) throws DeviceException {
        try {
            for (long done = 0; done < into.byteSize(); ) {
                var route = awaitRoute(byteOffset + done * copy.k(), (into.byteSize() - done) * copy.k());
                if (route.away().stream().anyMatch(away -> away.copy().equals(copy) || route.targets().isEmpty())) {
                    return false;
                }
                var piece = into.asSlice(done, copy.bytes(route.blocks().count()));
                var target = route.targets().stream().filter(in -> in.copy().equals(copy)).findAny().orElse(null);
                switch (target == null ? null : readTarget(route, target, piece, priority)) {
                    case null -> done += piece.fill((byte) 0).byteSize();
                    case Outcome.Plain.DONE -> done += piece.byteSize();
                    case Outcome.Plain.STALE -> io.pauseFor(List.of());
                    case Outcome.Failed(var why) -> throw why;
                    default -> throw new DeviceException(ChunkIo.describe(target.device()) + " has gone out");
                }
            }
            return true;
        } finally {
            io.endWait();
        }
    }

    void probe(long byteOffset, MemorySegment block) throws DeviceException {
        var route = route(byteOffset, block.byteSize());
        if (route == null || !route.away().isEmpty()) {
            throw new UnreachableException("a copy of %s block %d cannot be read now"
                    .formatted(space.word(), byteOffset / space.blockBytes()), null);
        }
        try {
            for (var device : route.targets().stream().map(Target::device).distinct().toList()) {
                var label = new Transfer(device, new DeviceOperation.Read(0, block, true));
                var outcome = io.run(route.version(), List.of(label), false).getFirst();
                if (outcome instanceof Outcome.Failed) {
                    // One bad sector is no failed device.
                    var second = new Transfer(device, new DeviceOperation.Read(Disk.FIRST_BYTE / 2, block, true));
                    outcome = io.run(route.version(), List.of(second), false).getFirst();
                }
                if (outcome != Outcome.Plain.DONE) {
                    throw outcome instanceof Outcome.Failed(var why) ? why
                            : new UnreachableException(ChunkIo.describe(device) + " does not answer", null);
                }
            }
        } finally {
            io.endWait();
        }
    }

    /// Returns false when the read has to be routed again.
    ///
    /// @throws DeviceException when too many of the copies that are in have failed
    private boolean readAny(Route route, long byteOffset, MemorySegment into, boolean uncached, IoPriority priority)
            throws DeviceException {
        if (route.splitsFragments(into.byteSize())) {
            try (var whole = new TransferMemory(route.bytes())) {
                long leadBytes = byteOffset % space.blockBytes();
                boolean done = readAny(route, byteOffset - leadBytes, whole.segment(), uncached, priority);
                into.copyFrom(whole.segment().asSlice(leadBytes, into.byteSize()));
                return done;
            }
        }
        try (var reads = reads(route, byteOffset, into, uncached, priority)) {
            if (reads.awaitEnough()) {
                reads.decode();
                return true;
            }
            var failure = reads.failure();
            if (!reads.isStale() && !reads.hasLate() && (failure != null || route.away().isEmpty())) {
                throw failure != null ? failure : ChunkedDevice.noCopy(route);
            }
            return false;
        }
    }

    private Outcome readTarget(Route route, Target target, MemorySegment into, IoPriority priority) throws DeviceException {
        try (var memory = new TransferMemory(into.byteSize())) {
            var read = new DeviceOperation.Read(target.copy().byteOffset(route.blocks().start()), memory.segment(), true, priority);
            var transfer = new Transfer(target.device(), read, memory);
            var outcome = io.run(route.version(), List.of(transfer), ChunkedDevice.hasAlternatives(route)).getFirst();
            into.copyFrom(memory.segment());
            return io.chunks().stillHolds(route, target) ? outcome : Outcome.Plain.STALE;
        }
    }
}
