package dev.cairn.filesystem.prefetch;

import dev.cairn.block.Disk;
import dev.cairn.block.StreamWindow;
import dev.cairn.block.Throughput;
import dev.cairn.filesystem.values.Sizes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Finds the streams among a mount's reads of large files, and decides which [StreamPiece]s are fetched ahead of the kernel.
/// `docs/design/windows.md` has the reasons. No clock, no threads, no I/O.
@NullMarked
final class StreamPredictor {
    /// As large as the kernel's reads. A disk always admits two reads of streams, so larger ones would delay small calls on a slow disk.
    static final long PIECE_BYTES = 512 << 10;
    /// The most that the kernel reads ahead, for a single byte or mapped page too. Its requests for that come in any order.
    static final long KERNEL_BYTES_MAX = 16 << 20;
    private static final int STREAMS_MAX = 64;
    /// No cache evens reads out, as it does writes. So a disk needs its next stripe while the program still waits for another disk.
    /// That other disk is not counted, which leaves two disks nearby to the kernel's read-ahead.
    private static final int STRIPES_OF_DISK = 2;
    /// The kernel's read-ahead fills any link with a shorter round trip. A lead for it would gain nothing, and each piece costs a copy.
    private static final long NEAR_ROUND_TRIP_NANOS = Duration.ofMillis(1).toNanos();
    /// A stream that has rested for so long leaves its part of the window to the others.
    private static final long IDLE_NANOS = Duration.ofSeconds(5).toNanos();

    /// One version of a file.
    ///
    /// @param snapshotNr or [Prefetcher#LIVE]
    record File(int snapshotNr, long ino, long dataVersion, long bytes) {}

    /// The way to the blocks that a read has wanted.
    ///
    /// @param k the disks among which each block is divided
    record Device(int disks, int k, long roundTripNanos) {}

    private static final class Stream {
        final File file;
        final long firstByte;
        /// By their offsets.
        final NavigableMap<Long, StreamPiece> pieces = new TreeMap<>();
        long endByte;
        long readBytes;
        long fetchedEndByte;
        long readAtNanos;

        Stream(File file, long firstByte) {
            this.file = file;
            this.firstByte = firstByte;
            endByte = firstByte;
        }

        boolean isContinuedBy(File other, long offset) {
            return file.equals(other) && Math.abs(offset - endByte) <= KERNEL_BYTES_MAX;
        }

        /// What the program has read, less what it has skipped.
        long earnedBytes() {
            return 2 * Math.min(readBytes, endByte - firstByte) - (endByte - firstByte);
        }

        boolean isProven() {
            return earnedBytes() > KERNEL_BYTES_MAX;
        }
    }

    private final StreamWindow window;
    /// The one that was read last is at the end.
    private final List<Stream> streams = new ArrayList<>();
    /// Of all pieces that have memory or may get it, also those that no stream has any more.
    private long heldBytes;
    private int transfers;
    /// The shortest time that a disk has lately taken for a piece. Longer ones have waited in some queue.
    private long pieceNanos = Long.MAX_VALUE;

    StreamPredictor(long directMemoryBytes) {
        window = new StreamWindow(directMemoryBytes, 1);
    }

    long heldBytes() {
        return heldBytes;
    }

    private @Nullable Stream find(File file, long offset) {
        for (var stream : streams.reversed()) {
            if (stream.isContinuedBy(file, offset)) {
                return stream;
            }
        }
        return null;
    }

    /// The pieces that have these bytes, in their order. Empty unless they have all of them.
    List<StreamPiece> covering(File file, long offset, long bytes) {
        var stream = find(file, offset);
        var found = new ArrayList<StreamPiece>();
        for (long at = offset; stream != null && at < offset + bytes; at = found.getLast().end()) {
            var entry = stream.pieces.floorEntry(at);
            if (entry == null || entry.getValue().end() <= at) {
                return List.of();
            }
            found.add(entry.getValue());
        }
        return Collections.unmodifiableList(found);
    }

    /// Hears of a read that no page cache has answered. Returns the pieces to fetch, each of which needs a [#release].
    List<StreamPiece> read(File file, long offset, long bytes, Device device, long nowNanos) {
        var stream = find(file, offset);
        if (stream == null && bytes < Disk.STREAM_READ_BYTES) {
            return List.of();
        }
        if (stream == null) {
            stream = new Stream(file, offset);
            // The next read shows an idle path, which may have other disks or colder caches than the last one.
            pieceNanos = transfers == 0 ? Long.MAX_VALUE : pieceNanos;
        }
        streams.remove(stream);
        while (!streams.isEmpty() && (streams.size() >= STREAMS_MAX || nowNanos - streams.getFirst().readAtNanos > IDLE_NANOS)) {
            end(streams.getFirst());
        }
        streams.add(stream);
        stream.readAtNanos = nowNanos;
        stream.readBytes += bytes;
        stream.endByte = Math.max(stream.endByte, offset + bytes);
        drop(stream.pieces.headMap(stream.endByte - KERNEL_BYTES_MAX - PIECE_BYTES, false));
        return stream.isProven() ? extend(stream, leadBytes(stream, device)) : List.of();
    }

    private long leadBytes(Stream stream, Device device) {
        long stripeNanos = pieceNanos == Long.MAX_VALUE ? 0 : pieceNanos * device.k * (StreamWindow.STRIPE_BYTES / PIECE_BYTES);
        long roundTripNanos = device.roundTripNanos < NEAR_ROUND_TRIP_NANOS ? 0 : device.roundTripNanos;
        // The caches of a disk and its machine answer some reads at once, so the shortest time may be too short.
        long bytes = window.bytes(new StreamWindow.Path(STRIPES_OF_DISK * (device.disks - 1), roundTripNanos,
                Math.max(stripeNanos, Throughput.TARGET_DELAY_NANOS / 2)));
        long sharers = streams.stream().filter(other -> other.isProven() && other.endByte < other.file.bytes).count();
        // The kernel's own read-ahead is a part of the window.
        return Math.min(bytes / Math.max(1, sharers) - StreamWindow.NEAR_BYTES, stream.earnedBytes());
    }

    private List<StreamPiece> extend(Stream stream, long leadBytes) {
        var fresh = new ArrayList<StreamPiece>();
        long at = Math.max(stream.fetchedEndByte, stream.endByte - stream.endByte % Sizes.BLOCK_BYTES);
        while (stream.endByte < stream.file.bytes && at < stream.file.bytes && at + PIECE_BYTES <= stream.endByte + leadBytes
                && heldBytes + PIECE_BYTES <= window.bytesMax()) {
            // Stripes tend to end at such offsets, and a piece that crosses their border waits for one disk after the other.
            var piece = new StreamPiece(stream.file, at, Math.min(PIECE_BYTES - at % PIECE_BYTES, stream.file.bytes - at));
            piece.holders = 2;
            heldBytes += PIECE_BYTES;
            stream.pieces.put(at, piece);
            fresh.add(piece);
            at = piece.end();
            stream.fetchedEndByte = at;
        }
        return fresh;
    }

    /// Keeps the piece's memory until a [#release].
    void hold(StreamPiece piece) {
        piece.holders++;
    }

    void release(StreamPiece piece) {
        if (--piece.holders == 0) {
            heldBytes -= PIECE_BYTES;
            piece.free();
        }
    }

    /// A read has had these bytes, from wherever. No piece is kept for a second read, because the kernel caches it.
    void consumed(File file, long offset, long bytes) {
        for (var stream : streams) {
            if (stream.file.equals(file)) {
                for (var piece : List.copyOf(stream.pieces.subMap(offset - PIECE_BYTES, false, offset + bytes, false).values())) {
                    piece.usedBytes += Math.max(0, Math.min(piece.end(), offset + bytes) - Math.max(piece.offset, offset));
                    if (piece.usedBytes >= piece.bytes) {
                        drop(stream.pieces.subMap(piece.offset, true, piece.offset, true));
                    }
                }
            }
        }
    }

    private void drop(NavigableMap<Long, StreamPiece> pieces) {
        for (var piece : pieces.values()) {
            piece.cancel();
            release(piece);
        }
        pieces.clear();
    }

    private void end(Stream stream) {
        streams.remove(stream);
        drop(stream.pieces);
    }

    void endAll() {
        List.copyOf(streams).forEach(this::end);
    }

    /// A large transfer begins, for a piece or for a program.
    void began(long nowNanos) {
        transfers++;
        window.throughput().began(nowNanos);
    }

    /// @param bytes     0 after a failure
    /// @param diskNanos its time without the link's round trip
    void ended(long bytes, long diskNanos, long nowNanos) {
        transfers--;
        if (bytes < Disk.STREAM_READ_BYTES) {
            window.throughput().cancelled();
            return;
        }
        window.throughput().ended(bytes, nowNanos);
        if (!Throughput.isCached(bytes, diskNanos)) {
            pieceNanos = Math.min(pieceNanos, Math.min(diskNanos, Throughput.STALL_NANOS) * PIECE_BYTES / bytes);
        }
    }
}
