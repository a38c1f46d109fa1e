package dev.cairn.chunks;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Disk;
import dev.cairn.block.UnreachableException;
import dev.cairn.chunks.ChunkIo.Outcome;
import dev.cairn.chunks.ChunkIo.Transfer;
import dev.cairn.chunks.Route.Target;
import dev.cairn.proto.VolumeDevice.Medium;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Future;

/// The reads of a [ChunkedDevice]. A read goes to one copy that does not miss its blocks, if possible to one on this node. When that
/// fails, the next copy is asked. The server hears of a bad copy only when the reader's check has accepted another one.
final class ChunkReader {
    /// Readers without a local copy change the copy after so many bytes of the space, so that all disks work.
    private static final long TURN_BYTES = 16 << 20;

    private final ChunkIo io;
    private final Role space;
    private final ReadBalance balance = new ReadBalance();

    ChunkReader(ChunkIo io, Role space) {
        this.io = io;
        this.space = space;
    }

    private Route route(long byteOffset, MemorySegment rest) throws DeviceException {
        return io.chunks().route(space, ChunkedDevice.blocks(space, byteOffset, Math.min(rest.byteSize(), ChunkedDevice.PIECE_BYTES_MAX)));
    }

    /// The targets in the order in which they are asked.
    List<Target> preferred(Route route) {
        if (route.targets().size() < 2 || !ChunkedDevice.hasAlternatives(route.targets())) {
            return route.targets();
        }
        var targets = new ArrayList<>(route.targets());
        Collections.rotate(targets, (int) (route.blocks().start() * space.blockBytes() / TURN_BYTES % targets.size()));
        targets.sort(Comparator.comparingInt(this::cost));
        if (space == Role.DATA && route.blocks().count() * space.blockBytes() >= Disk.STREAM_READ_BYTES) {
            int least = cost(targets.getFirst());
            var first = balance.choose(route.blocks().start(), targets.stream().filter(target -> cost(target) == least).toList());
            Collections.swap(targets, 0, targets.indexOf(first));
        }
        return targets;
    }

    /// For a block of metadata, a seek takes longer than the network.
    private int cost(Target target) {
        return (space == Role.METADATA && target.device().getMedium() == Medium.HDD ? 2 : 0)
                + (io.open(target.device()).isRemote() ? 1 : 0);
    }

    private Route awaitRoute(long byteOffset, MemorySegment rest) throws DeviceException {
        var route = route(byteOffset, rest);
        for (; route == null; route = route(byteOffset, rest)) {
            io.pauseFor(List.of());
        }
        return route;
    }

    boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        for (long done = 0; done < into.byteSize(); ) {
            var route = route(byteOffset + done, into.asSlice(done));
            if (route == null || route.targets().isEmpty()) {
                return false;
            }
            var piece = ChunkedDevice.piece(route, byteOffset + done, into.asSlice(done));
            var target = preferred(route).getFirst();
            if (!readNow(route, target, byteOffset + done, piece) || !io.chunks().stillHolds(route, target)) {
                return false;
            }
            done += piece.byteSize();
        }
        return true;
    }

    private boolean readNow(Route route, Target target, long byteOffset, MemorySegment into) throws DeviceException {
        try {
            return io.open(target.device()).readWithoutWaiting(byteOffset + target.copy().shiftBytes(), into);
        } catch (DeviceException e) {
            if (route.targets().size() + route.away().size() == 1) {
                throw e;
            }
            // The read that may wait meets the failure again, and turns to the other copies.
            return false;
        }
    }

    void read(long byteOffset, MemorySegment into, boolean uncached) throws DeviceException {
        try {
            for (long done = 0; done < into.byteSize(); ) {
                var route = awaitRoute(byteOffset + done, into.asSlice(done));
                var piece = ChunkedDevice.piece(route, byteOffset + done, into.asSlice(done));
                if (readAny(route, preferred(route), byteOffset + done, piece, uncached)) {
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
        io.pauseFor(route != null && route.targets().isEmpty() ? route.away().stream().map(Target::device).toList() : List.of());
    }

    Findings readChecked(CheckedRead read) throws DeviceException {
        try {
            return readChecked(read, 0, read.into().byteSize(), ChunkedDevice.PIECE_BYTES_MAX);
        } finally {
            io.endWait();
        }
    }

    /// Reads the part of the caller's memory from `start` up to `end`.
    private Findings readChecked(CheckedRead read, long start, long end, int pieceBytesMax) throws DeviceException {
        var all = Findings.GOOD;
        for (long done = start; done < end; ) {
            var rest = read.into().asSlice(done, Math.min(pieceBytesMax, end - done));
            var route = route(read.byteOffset() + done, rest);
            if (route != null && route.targets().isEmpty() && route.away().isEmpty()) {
                throw ChunkedDevice.noCopy(route);
            }
            var piece = route == null || route.targets().isEmpty() ? null : ChunkedDevice.piece(route, read.byteOffset() + done, rest);
            var found = piece == null ? null : readPiece(read, route, done, piece);
            if (found == null) {
                pause(route);
            } else {
                all = all.and(found);
                done += piece.byteSize();
            }
        }
        return all;
    }

    /// Once one copy is bad, all are read: repair does not verify, so it must not take another bad one as its source.
    ///
    /// @param start where the piece is in the caller's memory
    /// @return null when the read has to be routed again
    private Findings readPiece(CheckedRead read, Route route, long start, MemorySegment piece) throws DeviceException {
        int firstIndex = (int) (start / space.blockBytes());
        var targets = preferred(route);
        CopyComparison copies = null;
        for (var target : targets) {
            try (var scratch = copies != null && copies.hasBytes() ? new TransferMemory(piece.byteSize()) : null) {
                var bytes = scratch == null ? piece : scratch.segment();
                var outcome = readCopy(route, target, read.byteOffset() + start, bytes, read.everyCopy());
                if (copies == null && outcome == Outcome.Plain.DONE && (!read.everyCopy() || targets.size() == 1)
                        && read.check().accepts(firstIndex, piece)) {
                    return findings(route, true, 0);
                }
                copies = copies != null ? copies : new CopyComparison(read.check(), firstIndex, piece, space.blockBytes());
                if (outcome instanceof Outcome.Failed(var why)) {
                    copies.addFailure(target.copy(), why);
                } else if (outcome == Outcome.Plain.DONE) {
                    copies.add(target.copy(), bytes);
                } else if (outcome instanceof Outcome.Late(var reply)) {
                    copies.late.put(target.copy(), reply);
                } else {
                    return null;
                }
            }
        }
        if (!copies.late.isEmpty()) {
            return copies.isAllGood() ? concludeLater(route, copies) : null;
        }
        // A device does not say which block it has failed at. A program's read need not know, if the other copies have them all.
        if (copies.failure() != null && copies.failure().isOfMedium() && targets.size() > 1 && route.blocks().count() > 1
                && (read.everyCopy() || !copies.isAllGood())) {
            return readChecked(read, start, start + piece.byteSize(), space.blockBytes());
        }
        for (var away : route.away()) {
            if (!copies.isAllGood() && io.awaitReturn(away.device())) {
                return null;
            }
        }
        return conclude(route, copies);
    }

    /// A bad sector may take minutes to fail. Other copies have passed the check, so the error counts whenever it comes.
    private Findings concludeLater(Route route, CopyComparison copies) throws DeviceException {
        copies.late.forEach((copy, reply) -> {
            var _ = reply.whenComplete((_, _) -> {
                if (reply.state() == Future.State.FAILED && reply.exceptionNow() instanceof DeviceException why && why.isOfMedium()) {
                    io.chunks().foundDamaged(copy, route.blocks());
                }
            });
        });
        return new Findings(true, conclude(route, copies).healedBlocks(), route.blocks().count());
    }

    private Findings conclude(Route route, CopyComparison copies) throws DeviceException {
        int healed = copies.forEachHealable(route.blocks().start(), io.chunks()::foundDamaged);
        if (!copies.isAllGood() && !route.away().isEmpty()) {
            throw new UnreachableException("some of the %s blocks %s are bad, and another copy is on %s, which is out"
                    .formatted(space.word(), route.blocks(), ChunkIo.describe(route.away().getFirst().device())), copies.failure());
        }
        if (!copies.isAllGood() && copies.failure() != null && (!copies.hasBytes() || !copies.failure().isOfMedium())) {
            throw copies.failure();
        }
        return findings(route, copies.isAllGood(), healed);
    }

    private static Findings findings(Route route, boolean accepted, long healedBlocks) {
        return accepted && healedBlocks == 0 && route.away().isEmpty() ? Findings.GOOD
                : new Findings(accepted, healedBlocks, route.away().isEmpty() ? 0 : route.blocks().count());
    }

    boolean readOneCopy(Copy copy, long byteOffset, MemorySegment into) throws DeviceException {
        try {
            for (long done = 0; done < into.byteSize(); ) {
                var route = awaitRoute(byteOffset + done, into.asSlice(done));
                if (route.away().stream().anyMatch(away -> away.copy().equals(copy))) {
                    return false;
                }
                var piece = ChunkedDevice.piece(route, byteOffset + done, into.asSlice(done));
                var target = route.targets().stream().filter(in -> in.copy().equals(copy)).findAny().orElse(null);
                switch (target == null ? null : readCopy(route, target, byteOffset + done, piece, true)) {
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
        var route = route(byteOffset, block);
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
    /// @throws DeviceException when every copy that is in has failed
    private boolean readAny(Route route, List<Target> targets, long byteOffset, MemorySegment into, boolean uncached)
            throws DeviceException {
        DeviceException failure = null;
        for (int i = 0; i < targets.size(); i++) {
            var outcome = readCopy(route, targets.get(i), byteOffset, into, uncached);
            if (outcome instanceof Outcome.Failed(var why)) {
                failure = failure == null ? why : failure;
                continue;
            }
            return outcome == Outcome.Plain.DONE;
        }
        if (failure != null || route.away().isEmpty()) {
            throw failure != null ? failure : ChunkedDevice.noCopy(route);
        }
        return false;
    }

    Outcome readCopy(Route route, Target target, long byteOffset, MemorySegment into, boolean uncached) throws DeviceException {
        long deviceOffset = byteOffset + target.copy().shiftBytes();
        boolean abandonable = ChunkedDevice.hasAlternatives(route);
        Outcome outcome = Outcome.Plain.DONE;
        if (!abandonable || uncached || !readNow(route, target, byteOffset, into)) {
            try (var memory = abandonable ? new TransferMemory(into.byteSize()) : TransferMemory.NONE) {
                var read = new DeviceOperation.Read(deviceOffset, abandonable ? memory.segment() : into, uncached);
                outcome = io.run(route.version(), List.of(new Transfer(target.device(), read, memory)), abandonable).getFirst();
                if (abandonable && outcome == Outcome.Plain.DONE) {
                    into.copyFrom(read.into());
                }
            }
        }
        return io.chunks().stillHolds(route, target) ? outcome : Outcome.Plain.STALE;
    }
}
