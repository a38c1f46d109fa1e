package dev.cairn.replication.io;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Extent;
import dev.cairn.block.IoPriority;
import dev.cairn.replication.io.ChunkIo.Outcome;
import dev.cairn.replication.io.ChunkIo.Transfer;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Reads one piece from several of its copies side by side, until enough or all of them have answered. One thread uses and closes it.
@NullMarked
final class CopyReads implements AutoCloseable {
    /// In the order in which the copies are counted on.
    private enum State { DONE, RUNNING, UNASKED, OVERDUE, USELESS }

    /// The read of one copy.
    static final class Read {
        final Target target;
        @Nullable Outcome outcome;
        long tookNanos;
        private State state = State.UNASKED;
        private MemorySegment bytes = MemorySegment.NULL;
        private long beganNanos;
        private @Nullable Transfers transfers;
        private TransferMemory memory = TransferMemory.NONE;

        Read(Target target) {
            this.target = target;
        }

        Copy copy() {
            return target.copy();
        }
    }

    private final ChunkIo io;
    private final Route route;
    private final DeviceOperation.Read piece;
    private final List<Read> reads;
    private final boolean abandonable;
    private @Nullable ReadLatencies latencies;
    private @Nullable Copy wanted;
    private List<Read> chosen = List.of();
    private boolean stale;

    /// @param sources the best first
    /// @param piece   in the addresses of the space; whole blocks if a source is a fragment. Its memory may take the first replica's bytes
    CopyReads(ChunkIo io, Route route, List<Target> sources, DeviceOperation.Read piece) {
        this.io = io;
        this.route = route;
        this.piece = piece;
        abandonable = !sources.isEmpty() && ChunkedDevice.hasAlternatives(route);
        reads = new ArrayList<>(sources.size());
        sources.forEach(source -> reads.add(new Read(source)));
    }

    /// A read that is overdue is sent to the next copy too, and the first answers count.
    CopyReads hedged(ReadLatencies ofDevices) {
        latencies = abandonable && !piece.uncached() ? ofDevices : null;
        return this;
    }

    /// The caller wants only the bytes of this copy, so one source with the same bytes is enough.
    CopyReads onlyFor(Copy copy) {
        wanted = copy;
        return this;
    }

    List<Read> all() {
        return reads;
    }

    List<CopyComparison.Answer> answers() {
        return reads.stream().filter(read -> read.state == State.DONE).map(read -> new CopyComparison.Answer(read.copy(), read.bytes))
                .toList();
    }

    /// The copies whose medium has failed.
    List<Copy> unreadable() {
        return reads.stream().filter(read -> read.outcome instanceof Outcome.Failed(var why) && why.isOfMedium()).map(Read::copy).toList();
    }

    /// Whether the map has changed under a read, so that the piece has to be routed again.
    boolean isStale() {
        return stale;
    }

    /// Null unless a device has failed. A failure that says nothing about the medium comes before the others.
    @Nullable DeviceException failure() {
        DeviceException failure = null;
        for (var read : reads) {
            if (read.outcome instanceof Outcome.Failed(var why) && (failure == null || !why.isOfMedium())) {
                failure = why;
            }
        }
        return failure;
    }

    /// Whether a device has gone out before its answer.
    boolean hasLate() {
        return reads.stream().anyMatch(read -> read.outcome == Outcome.Plain.LATE);
    }

    /// Returns whether the page cache has had the best copies.
    boolean readEnoughNow() throws DeviceException {
        chosen = choose();
        // A remote copy comes last, and makes the reads of the others useless.
        for (var read : chosen.reversed()) {
            if (!readNow(read) || stale) {
                return false;
            }
        }
        return !chosen.isEmpty();
    }

    /// Asks as many copies as are needed if all of them answer. Returns whether it has asked any.
    boolean beginEnough() throws DeviceException {
        chosen = choose();
        return begin(chosen);
    }

    void beginAll() throws DeviceException {
        begin(reads);
    }

    /// Returns whether the copies that have answered give the piece.
    boolean awaitEnough() throws DeviceException {
        for (var read : reads) {
            if (read.transfers != null) {
                read.beganNanos = io.nowNanos();
                read.transfers.restartClock();
            }
        }
        io.await(this::stepTowardsEnough);
        return !stale && !chosen.isEmpty();
    }

    private long stepTowardsEnough() throws DeviceException {
        long nanos = poll();
        while (!stale && beginEnough()) {
            nanos = poll();
        }
        return stale || chosen.isEmpty() || chosen.getLast().state == State.DONE ? ChunkIo.Steps.DONE : nanos;
    }

    void awaitAll() throws DeviceException {
        begin(reads);
        io.await(this::poll);
    }

    /// The first copies that give the piece, by their state and then in the caller's order. Empty if too many have failed.
    private List<Read> choose() {
        var ranked = new ArrayList<>(reads);
        ranked.sort(Comparator.comparing(read -> read.state));
        var taken = new ArrayList<Read>();
        var indexes = new int[Code.K_MAX + 1];
        for (int i = 0; i < ranked.size() && ranked.get(i).state != State.USELESS; i++) {
            var copy = ranked.get(i).copy();
            if (wanted != null && wanted.hasSameBytesAs(copy)) {
                return List.of(ranked.get(i));
            }
            if ((indexes[copy.k()] & (1 << copy.index())) == 0) {
                indexes[copy.k()] |= 1 << copy.index();
                taken.add(ranked.get(i));
            }
            if (Integer.bitCount(indexes[copy.k()]) == copy.k()) {
                taken.removeIf(other -> other.copy().k() != copy.k());
                return Collections.unmodifiableList(taken);
            }
        }
        return List.of();
    }

    /// Puts the piece into the caller's memory, once enough copies have answered.
    void decode() {
        var first = chosen.getFirst();
        if (first.copy().isFragment()) {
            ReedSolomon.decode(chosen.stream().map(Read::copy).toList(), chosen.stream().map(read -> read.bytes).toList(), piece.into());
        } else if (!first.bytes.equals(piece.into())) {
            piece.into().copyFrom(first.bytes);
        }
    }

    /// Gives each of the copies its bytes of the piece, once enough sources have answered.
    void encode(List<Copy> copies, List<MemorySegment> into) {
        if (wanted != null && wanted.hasSameBytesAs(chosen.getFirst().copy())) {
            into.getFirst().copyFrom(chosen.getFirst().bytes);
            return;
        }
        decode();
        for (int i = 0; i < copies.size(); i++) {
            ReedSolomon.encode(copies.get(i).k(), copies.get(i).index(), piece.into(), into.get(i));
        }
    }

    /// Reads the remaining sources too. Returns the blocks of the piece that some source contradicts or has not given.
    List<Extent> crossCheck() throws DeviceException {
        awaitAll();
        wanted = null;
        chosen = choose();
        if (chosen.isEmpty() || answers().size() < route.targets().size() + route.away().size()) {
            return List.of(route.blocks());
        }
        var witnesses = reads.stream().filter(read -> !chosen.contains(read)).toList();
        if (!witnesses.isEmpty()) {
            decode();
        }
        var differing = new ExtentSet();
        for (var witness : witnesses) {
            try (var expected = new TransferMemory(witness.bytes.byteSize())) {
                ReedSolomon.encode(witness.copy().k(), witness.copy().index(), piece.into(), expected.segment());
                long each = witness.copy().bytes(1);
                for (long at = 0; at < witness.bytes.byteSize(); at += each) {
                    if (MemorySegment.mismatch(witness.bytes, at, at + each, expected.segment(), at, at + each) >= 0) {
                        differing.include(new Extent(route.blocks().start() + at / each, 1));
                    }
                }
            }
        }
        return differing.toList();
    }

    /// A bad sector may take minutes to fail. The listener hears of it whenever that is.
    void onLateMediumError(Consumer<Copy> listener) {
        for (var read : reads) {
            if (read.transfers != null && (read.outcome == null || read.outcome == Outcome.Plain.LATE)) {
                var reply = read.transfers.firstReply();
                var _ = reply.whenComplete((_, _) -> {
                    if (reply.state() == Future.State.FAILED && reply.exceptionNow() instanceof DeviceException why && why.isOfMedium()) {
                        listener.accept(read.copy());
                    }
                });
            }
        }
    }

    private boolean begin(List<Read> which) throws DeviceException {
        boolean any = false;
        for (var read : which) {
            if (read.state == State.UNASKED) {
                any = true;
                if (!abandonable || piece.uncached() || !readNow(read)) {
                    ask(read);
                }
            }
        }
        return any;
    }

    private void ask(Read read) throws DeviceException {
        provideMemory(read, abandonable);
        var operation = new DeviceOperation.Read(deviceOffset(read), read.bytes, piece.uncached(), piece.priority());
        var transfer = new Transfer(read.target.device(), operation, read.memory);
        read.state = State.RUNNING;
        read.beganNanos = io.nowNanos();
        read.transfers = new Transfers(io, io.thisThread(), route.version(), List.of(transfer), abandonable);
        read.transfers.begin();
    }

    private long deviceOffset(Read read) {
        return read.copy().deviceOffset(piece.byteOffset());
    }

    private void provideMemory(Read read, boolean outlivesCaller) {
        if (!outlivesCaller && !read.copy().isFragment() && read.equals(reads.getFirst())) {
            read.bytes = piece.into();
        } else if (read.memory.equals(TransferMemory.NONE)) {
            read.memory = new TransferMemory(piece.bytes() / read.copy().k());
            read.bytes = read.memory.segment();
        }
    }

    private boolean readNow(Read read) throws DeviceException {
        // The device would take a stream's fragment for a small read, and have the kernel read on behind it.
        if (IoPriority.of(piece.bytes() / read.copy().k()) != IoPriority.of(piece.bytes())) {
            return false;
        }
        provideMemory(read, false);
        try {
            if (io.open(read.target.device()).readWithoutWaiting(deviceOffset(read), read.bytes)) {
                end(read, Outcome.Plain.DONE);
            }
        } catch (DeviceException e) {
            // With other copies, the read that may wait meets the failure again, and turns to those.
            if (route.targets().size() + route.away().size() == 1) {
                throw e;
            }
        }
        return read.outcome != null;
    }

    /// Returns the nanoseconds until the next step, or DONE when no read runs. The best copy comes last, and so names the wait.
    private long poll() throws DeviceException {
        long soonest = Long.MAX_VALUE;
        for (var read : reads.reversed()) {
            var transfers = read.transfers;
            if (transfers == null || read.outcome != null) {
                continue;
            }
            long nanos = transfers.step();
            read.tookNanos = io.nowNanos() - read.beganNanos;
            if (nanos != ChunkIo.Steps.DONE) {
                soonest = Math.min(soonest, nanos);
                read.state = latencies != null && latencies.isOverdue(read.tookNanos) ? State.OVERDUE : read.state;
                continue;
            }
            end(read, transfers.outcomes().getFirst());
            if (latencies != null) {
                latencies.answered(read.copy().device(), transfers.outcomes().getFirst(), read.tookNanos, io.nowNanos());
            }
        }
        return stale || soonest == Long.MAX_VALUE ? ChunkIo.Steps.DONE : soonest;
    }

    private void end(Read read, Outcome outcome) {
        read.outcome = io.chunks().stillHolds(route, read.target) ? outcome : Outcome.Plain.STALE;
        read.state = read.outcome == Outcome.Plain.DONE ? State.DONE : State.USELESS;
        stale |= read.outcome == Outcome.Plain.STALE || read.outcome == Outcome.Plain.ABANDONED;
    }

    @Override
    public void close() {
        for (var read : reads) {
            if (latencies != null && read.state == State.OVERDUE) {
                latencies.overtaken(read.copy().device(), read.tookNanos, io.nowNanos());
            }
            read.memory.close();
        }
        if (latencies != null) {
            io.endWaitForDevices();
        }
    }
}
