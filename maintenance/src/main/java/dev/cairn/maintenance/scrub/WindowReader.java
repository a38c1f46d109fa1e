package dev.cairn.maintenance.scrub;

import static dev.cairn.maintenance.scrub.DiskPassCore.PATIENCE;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.block.IoPriority;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.maintenance.scrub.SweepRead.Outcome;
import dev.cairn.maintenance.scrub.Window.ForDigest;
import dev.cairn.maintenance.scrub.Window.OfFile;
import dev.cairn.maintenance.scrub.Window.OfRun;
import dev.cairn.maintenance.scrub.Window.Piece;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.Swept;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.Copy;
import dev.cairn.transaction.Errno;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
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
    /// From one disk. It takes longer than two seeks.
    private static final int READ_BYTES_MAX = 4 << 20;
    /// Each read under way may lengthen a step by a seek.
    private static final int READS_MAX = 8;

    /// What one step may take.
    record Limits(long shareBytes, long memoryBytes, long untilNanos) {}

    private final ScrubView live;
    private final Window window;
    private final ScrubProgress.Builder reached;
    private final MemorySegment buffer;
    private final Map<Integer, Long> outSinceNanos;
    private int next;
    /// A read of the pieces from `next` up to this one has failed. They become suspects when their devices are in again.
    private int failedEnd;

    /// @param reached       the sweep's cursor, which each read advances
    /// @param outSinceNanos by other device, since when the sweep has found it out
    WindowReader(ScrubView live, Window window, ScrubProgress.Builder reached, MemorySegment buffer, Map<Integer, Long> outSinceNanos) {
        this.live = live;
        this.window = window;
        this.reached = reached;
        this.buffer = buffer;
        this.outSinceNanos = outSinceNanos;
    }

    boolean hasNext() {
        return next < window.pieces.size();
    }

    /// Makes one step, and reads ahead within it. So the disks work while the sweep computes.
    void read(Swept.Builder result, boolean skips, Limits limits) {
        var reads = new ArrayDeque<SweepRead>();
        var priority = window.disk.getVerifyVersion() == 0 ? IoPriority.BACKGROUND : live.chunks().urgency().verification();
        int begun = next;
        long shareBytes = 0;
        try {
            result.setIsOut(awaitsOthers(window.pieces.get(next), skips));
            for (boolean goesOn = true; !result.getIsOut() && (goesOn || !reads.isEmpty()); ) {
                if (goesOn && hasRoom(reads, limits)) {
                    var pieces = begun < failedEnd ? window.pieces.subList(begun, failedEnd) : neighbours(begun, limits);
                    reads.add(new SweepRead(live, pieces, begun < failedEnd ? List.of() : sources(pieces), priority));
                    begun += pieces.size();
                    shareBytes += pieces.stream().mapToLong(Piece::shareBytes).sum();
                } else {
                    try (var read = reads.remove()) {
                        result.setIsOut(!finish(read, result, skips));
                    }
                }
                goesOn = begun < window.pieces.size() && shareBytes < limits.shareBytes && result.getSuspectsCount() == 0
                        && live.nowNanos() - limits.untilNanos < 0;
            }
        } finally {
            reads.forEach(SweepRead::close);
        }
    }

    private static boolean hasRoom(ArrayDeque<SweepRead> reads, Limits limits) {
        return reads.isEmpty() || (reads.size() < READS_MAX && reads.stream().mapToLong(SweepRead::memoryBytes).sum() < limits.memoryBytes);
    }

    /// The pieces from this one on that one read of each device can bring.
    private List<Piece> neighbours(int from, Limits limits) {
        var first = window.pieces.get(from);
        long spanMax = Math.clamp(Math.min(limits.shareBytes, limits.memoryBytes / 2) / Math.max(1, first.sources().size()),
                Window.PIECE_BYTES_MAX / first.copy().k(), READ_BYTES_MAX);
        int end = from + 1;
        for (; end < window.pieces.size(); end++) {
            var piece = window.pieces.get(end);
            long gap = piece.deviceOffset() - window.pieces.get(end - 1).deviceEnd();
            if (!piece.copy().equals(first.copy()) || !piece.sources().equals(first.sources()) || gap < 0 || gap > GAP_BYTES_MAX
                    || piece.deviceEnd() - first.deviceOffset() > spanMax) {
                break;
            }
        }
        return window.pieces.subList(from, end);
    }

    /// A digest needs only enough fragments to decode.
    private List<Copy> sources(List<Piece> pieces) {
        var first = pieces.getFirst();
        if (!(first.contents() instanceof ForDigest)) {
            return first.sources();
        }
        boolean wanted = pieces.stream().anyMatch(piece -> piece.contents() instanceof ForDigest part && part.file().hashes());
        return wanted ? live.map(map -> first.sources().stream().filter(map::isIn).limit(first.copy().k()).toList()) : List.of();
    }

    /// The pass waits for its own device. The sweep waits as long for the other devices with fragments of a piece.
    private boolean awaitsOthers(Piece piece, boolean skips) {
        if (!piece.copy().isFragment() || piece.contents() instanceof ForDigest) {
            return false;
        }
        var out = outNow(piece);
        piece.sources().stream().filter(copy -> !out.contains(copy)).forEach(copy -> outSinceNanos.remove(copy.device()));
        return awaits(out, skips);
    }

    private List<Copy> outNow(Piece piece) {
        return live.map(map -> piece.sources().stream().filter(copy -> map.device(copy.device()) != null && !map.isIn(copy)).toList());
    }

    private boolean awaits(List<Copy> out, boolean skips) {
        long nowNanos = live.nowNanos();
        boolean waits = false;
        for (var copy : out) {
            long outNanos = nowNanos - outSinceNanos.computeIfAbsent(copy.device(), _ -> nowNanos);
            waits |= isOwn(copy) || (outNanos < PATIENCE.toNanos() && isExpectedBack(copy));
        }
        return waits && !skips;
    }

    /// Otherwise each verification of a replacement would wait for the disk that it replaces.
    private boolean isExpectedBack(Copy copy) {
        return !live.map(map -> map.device(copy.device()) != null && Availability.isDeclaredLost(map.device(copy.device())));
    }

    private boolean isOwn(Copy copy) {
        return copy.device() == window.disk.getDevice();
    }

    /// Returns false when the pieces have to wait for a device.
    private boolean finish(SweepRead read, Swept.Builder result, boolean skips) {
        var first = read.pieces.getFirst();
        boolean failed = next < failedEnd || !read.copies(Outcome.FAILED).isEmpty();
        boolean hasBytes = !failed && Copy.areDecodable(read.copies(Outcome.READ));
        // The other device's own pass waits for a piece of a digest, and reports what is wrong with it.
        if (!(first.contents() instanceof ForDigest)) {
            var out = failed && first.copy().isFragment() ? outNow(first) : read.copies(Outcome.OUT);
            if (awaits(out, skips)) {
                failedEnd = failed ? next + read.pieces.size() : 0;
                return false;
            }
            // The server has another device verified again after such an outage.
            if (out.stream().anyMatch(copy -> isOwn(copy) || window.disk.getVerifyVersion() == 0) || !(hasBytes || failed)) {
                long blocks = read.pieces.stream().mapToLong(Piece::bytes).sum() / first.copy().space().blockBytes();
                reached.setAwayBlocks(reached.getAwayBlocks() + blocks);
            }
            result.setReadBytes(result.getReadBytes() + read.copies(Outcome.READ).size() * read.spanBytes());
        }
        for (var piece : read.pieces) {
            if (hasBytes || failed || piece.contents() instanceof ForDigest) {
                var differing = new BitSet();
                check(piece, hasBytes ? read.blocks(piece, buffer, differing) : null, differing, result);
                result.setShareBytes(result.getShareBytes() + piece.shareBytes());
            }
        }
        next += read.pieces.size();
        return true;
    }

    /// @param bytes null when a device has failed
    private void check(Piece piece, @Nullable MemorySegment bytes, BitSet differing, Swept.Builder result) {
        switch (piece.contents()) {
            case OfRun(var block) -> {
                if (bytes == null || !block.check().test(bytes)) {
                    result.addSuspectsBuilder().setSnapshot(window.snapshotNr).setRun(block.run()).setRunBlock(block.ordinal());
                }
            }
            case OfFile(var file, long first, var sums, boolean leads) -> {
                boolean matches = bytes != null && Scrubbing.matches(bytes, sums);
                var all = new Extent(first, sums.length);
                // Parity needs checksums, so the verification of a conversion adds them too.
                boolean adds = leads || (piece.copy().isFragment() && window.snapshotNr == 0);
                var suspects = bytes == null || (adds && Scrubbing.lacksAny(sums)) ? List.of(all)
                        : matches && differing.isEmpty() ? List.<Extent>of() : mismatches(first, bytes, sums, differing);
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
    private static List<Extent> mismatches(long first, MemorySegment bytes, long[] sums, BitSet differing) {
        var bad = new ExtentSet();
        for (int i = 0; i < sums.length; i++) {
            if (differing.get(i)
                    || !Scrubbing.matches(bytes.asSlice((long) i * Sizes.BLOCK_BYTES, Sizes.BLOCK_BYTES), new long[] {sums[i]})) {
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
