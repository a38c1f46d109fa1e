package dev.cairn.chunks;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.chunks.ChunkIo.Outcome;
import dev.cairn.chunks.ChunkIo.Transfer;
import dev.cairn.chunks.Route.Target;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;

/// The reads of a [ChunkedDevice]. A read goes to one copy that does not miss its blocks, if possible to one on this node. When that
/// fails, the next copy is asked, and the server hears of the bad one.
final class ChunkReader {
    /// Readers without a local copy change the copy after so many bytes of the space, so that all disks work.
    private static final long TURN_BYTES = 16 << 20;

    private final ChunkIo io;
    private final Role space;

    ChunkReader(ChunkIo io, Role space) {
        this.io = io;
        this.space = space;
    }

    private Route route(long byteOffset, MemorySegment rest) throws DeviceException {
        return io.chunks().route(space, ChunkedDevice.blocks(space, byteOffset, Math.min(rest.byteSize(), ChunkedDevice.PIECE_BYTES_MAX)));
    }

    /// The targets in the order in which they are asked.
    List<Target> preferred(Route route) {
        if (route.targets().size() < 2 || !ChunkMap.isOwned(route.targets().getFirst().device())) {
            return route.targets();
        }
        var targets = new ArrayList<>(route.targets());
        Collections.rotate(targets, (int) (route.blocks().start() * space.blockBytes() / TURN_BYTES % targets.size()));
        targets.sort(Comparator.comparing(target -> io.open(target.device()).isRemote()));
        return targets;
    }

    boolean readWithoutWaiting(long byteOffset, MemorySegment into) throws DeviceException {
        for (long done = 0; done < into.byteSize(); ) {
            var route = route(byteOffset + done, into.asSlice(done));
            if (route == null || route.targets().isEmpty()) {
                return false;
            }
            var piece = ChunkedDevice.piece(route, byteOffset + done, into.asSlice(done));
            var target = preferred(route).getFirst();
            if (!io.open(target.device()).readWithoutWaiting(byteOffset + done + target.copy().shiftBytes(), piece)
                    || !io.chunks().stillHolds(route, target)) {
                return false;
            }
            done += piece.byteSize();
        }
        return true;
    }

    void read(long byteOffset, MemorySegment into, boolean uncached) throws DeviceException {
        try {
            for (long done = 0; done < into.byteSize(); ) {
                var route = route(byteOffset + done, into.asSlice(done));
                if (route == null) {
                    io.pauseFor(List.of());
                    continue;
                }
                var piece = ChunkedDevice.piece(route, byteOffset + done, into.asSlice(done));
                if (readAny(route, preferred(route), byteOffset + done, piece, uncached)) {
                    done += piece.byteSize();
                } else {
                    io.pauseFor(route.targets().isEmpty() ? route.away().stream().map(Target::device).toList() : List.of());
                }
            }
        } finally {
            io.endWait();
        }
    }

    /// Returns false when the read has to be routed again.
    ///
    /// @throws DeviceException when every copy that is in has failed
    boolean readAny(Route route, List<Target> targets, long byteOffset, MemorySegment into, boolean uncached) throws DeviceException {
        DeviceException failure = null;
        for (int i = 0; i < targets.size(); i++) {
            var outcome = readCopy(route, targets.get(i), byteOffset, into, uncached);
            if (outcome instanceof Outcome.Failed(var why)) {
                failure = failure == null ? why : failure;
                continue;
            }
            if (outcome == Outcome.Plain.DONE) {
                targets.subList(0, i).forEach(bad -> io.chunks().foundDamaged(bad.copy(), route.blocks()));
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
        boolean abandonable = ChunkedDevice.hasAlternatives(route.targets());
        Outcome outcome = Outcome.Plain.DONE;
        if (!abandonable || uncached || !io.open(target.device()).readWithoutWaiting(deviceOffset, into)) {
            try (var memory = abandonable ? new TransferMemory(into.byteSize()) : null) {
                var read = new DeviceOperation.Read(deviceOffset, memory == null ? into : memory.segment(), uncached);
                outcome = io.run(route.version(), List.of(new Transfer(target.device(), read)), memory).getFirst();
                if (memory != null && outcome == Outcome.Plain.DONE) {
                    into.copyFrom(read.into());
                }
            }
        }
        return io.chunks().stillHolds(route, target) ? outcome : Outcome.Plain.STALE;
    }
}
