package dev.cairn.maintenance.scrub;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.maintenance.scrub.Window.ForDigest;
import dev.cairn.maintenance.scrub.Window.OfFile;
import dev.cairn.maintenance.scrub.Window.OfRun;
import dev.cairn.maintenance.scrub.Window.Piece;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.Swept;
import dev.cairn.transaction.Errno;
import java.lang.foreign.MemorySegment;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Reads the pieces of one collected [Window] in the order of the device, and compares them with their checksums.
@NullMarked
final class WindowReader {
    private static final Logger LOG = LoggerFactory.getLogger(WindowReader.class);
    /// A disk passes over such a gap in less time than another request takes.
    private static final int GAP_BYTES_MAX = 64 << 10;

    private final ScrubView live;
    private final Window window;
    private final ScrubProgress.Builder reached;
    private final MemorySegment buffer;
    private int next;

    /// @param reached the sweep's cursor, which each read advances
    WindowReader(ScrubView live, Window window, ScrubProgress.Builder reached, MemorySegment buffer) {
        this.live = live;
        this.window = window;
        this.reached = reached;
        this.buffer = buffer;
    }

    boolean hasNext() {
        return next < window.pieces.size();
    }

    /// The next pieces that one transfer can bring.
    private List<Piece> neighbours() {
        var first = window.pieces.get(next);
        int end = next + 1;
        for (; end < window.pieces.size(); end++) {
            var before = window.pieces.get(end - 1);
            var piece = window.pieces.get(end);
            long gap = piece.deviceOffset() - before.deviceOffset() - before.bytes();
            if (!piece.copy().equals(first.copy()) || gap < 0 || gap > GAP_BYTES_MAX || span(first, piece) > buffer.byteSize()) {
                break;
            }
        }
        return window.pieces.subList(next, end);
    }

    private static long span(Piece first, Piece last) {
        return last.deviceOffset() + last.bytes() - first.deviceOffset();
    }

    void readNext(Swept.Builder result, boolean skips) {
        var pieces = neighbours();
        var first = pieces.getFirst();
        var bytes = buffer.asSlice(0, span(first, pieces.getLast()));
        try {
            if (first.contents() instanceof ForDigest) {
                // The other device's own pass waits for it, and reports what is wrong with it.
                boolean wanted = pieces.stream().anyMatch(piece -> piece.contents() instanceof ForDigest part && part.file().hashes());
                bytes = wanted && live.readCopy(first.copy(), first.block(), bytes) ? bytes : null;
            } else if (live.readCopy(first.copy(), first.block(), bytes)) {
                result.setReadBytes(result.getReadBytes() + bytes.byteSize());
            } else {
                if (skips) {
                    long blocks = pieces.stream().mapToLong(Piece::bytes).sum() / first.copy().space().blockBytes();
                    reached.setAwayBlocks(reached.getAwayBlocks() + blocks);
                    next += pieces.size();
                }
                result.setIsOut(!skips);
                return;
            }
        } catch (DeviceException e) {
            LOG.debug("a read has failed, and the inspection repeats it", e);
            bytes = null;
        }
        for (var piece : pieces) {
            check(piece, bytes == null ? null : bytes.asSlice(piece.deviceOffset() - first.deviceOffset(), piece.bytes()), result);
            result.setShareBytes(result.getShareBytes() + piece.shareBytes());
        }
        next += pieces.size();
    }

    /// @param bytes null when the device has failed
    private void check(Piece piece, @Nullable MemorySegment bytes, Swept.Builder result) {
        switch (piece.contents()) {
            case OfRun(var block) -> {
                if (bytes == null || !block.check().test(bytes)) {
                    result.addSuspectsBuilder().setSnapshot(window.snapshotNr).setRun(block.run()).setRunBlock(block.ordinal());
                }
            }
            case OfFile(var file, long first, var sums, boolean leads) -> {
                boolean matches = bytes != null && Scrubbing.matches(bytes, sums);
                var all = new Extent(first, sums.length);
                var suspects = bytes == null || (leads && Scrubbing.lacksAny(sums)) ? List.of(all)
                        : matches ? List.<Extent>of() : mismatches(first, bytes, sums);
                suspects.forEach(bad -> result.addSuspects(file.suspect(bad.start(), bad.count()).setSnapshot(window.snapshotNr)));
                if (leads) {
                    (suspects.isEmpty() ? List.of(all) : new ExtentSet(suspects).outside(all))
                            .forEach(sound -> file.addSound(sound.start(), sound.count()));
                }
                hash(file, first, sums, matches ? bytes : null);
                reached.setIno(file.ino).setOffset(all.end() * Sizes.BLOCK_BYTES);
            }
            case ForDigest(var file, long first, var sums) ->
                    hash(file, first, sums, bytes != null && Scrubbing.matches(bytes, sums) ? bytes : null);
        }
    }

    /// The inspection reads a damaged range block by block, so it gets no sound ones.
    private static List<Extent> mismatches(long first, MemorySegment bytes, long[] sums) {
        var bad = new ExtentSet();
        for (int i = 0; i < sums.length; i++) {
            if (!Scrubbing.matches(bytes.asSlice((long) i * Sizes.BLOCK_BYTES, Sizes.BLOCK_BYTES), new long[] {sums[i]})) {
                bad.add(first + i, 1);
            }
        }
        return bad.toList();
    }

    /// @param bytes null unless they match the checksums that they have
    private void hash(SweptFile file, long first, long[] sums, @Nullable MemorySegment bytes) {
        if (file.hashes() && bytes != null && (!Scrubbing.lacksAny(sums) || readUnderLock(file, first * Sizes.BLOCK_BYTES, bytes))) {
            file.hash(first, bytes);
        } else {
            file.forgoDigest();
        }
    }

    /// Without checksums, only the lock shows that blocks still are the file's.
    private boolean readUnderLock(SweptFile file, long offset, MemorySegment into) {
        var plan = new DataPlan();
        try {
            var now = live.get(tx -> Scrubbing.planNext(tx, file.ino, offset, (int) into.byteSize(), plan));
            return live.read(plan, into) == null && now.dataVersion == file.dataVersion && plan.offset() == offset
                    && plan.bytes() == Math.min(into.byteSize(), now.size - offset);
        } catch (Errno.Failure e) {
            LOG.debug("inode {} gets no digest ({})", file.ino, e.errno());
            return false;
        }
    }
}
