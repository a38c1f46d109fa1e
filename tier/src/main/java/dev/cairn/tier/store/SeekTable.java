package dev.cairn.tier.store;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.Optional;

/// Where the frames of a compressed object begin. All frames but the last hold the same number of bytes.
///
/// The encoding is the seek table of zstd's seekable format, in little-endian numbers:
///
///     u32 0x184D2A5E, u32 length of the rest          a skippable frame
///     u32 compressed bytes, u32 bytes                 for each frame
///     u32 number of frames, u8 0, u32 0x8F92EAB1
///
/// It has no checksum of its own. The sizes must add up to the object's, each frame has a checksum, and the copy's sums cover the rest.
///
/// @param offsets where each frame begins in the stored object, and where the last one ends
record SeekTable(int frameBytes, long bytes, long[] offsets) {
    static final int ENCODED_BYTES_MAX = 64 << 20;
    private static final int FRAME_BYTES_MIN = 256 << 10;
    private static final int FRAME_BYTES_MAX = 8 << 20;
    private static final int FRAMES_WANTED = 16 << 10;
    private static final int SKIPPABLE_MAGIC = 0x184D2A5E;
    private static final int SEEKABLE_MAGIC = 0x8F92EAB1;
    private static final int HEADER_BYTES = 8;
    private static final int ENTRY_BYTES = 8;
    private static final int FOOTER_BYTES = 9;

    /// Small frames let a small file be fetched alone from its pack. Large objects get larger ones, so that their table stays small.
    static int frameBytes(long objectBytes) {
        return Math.clamp(Long.highestOneBit(objectBytes / FRAMES_WANTED), FRAME_BYTES_MIN, FRAME_BYTES_MAX);
    }

    /// What zstd makes of so many bytes at worst.
    static long compressedBytesMax(long bytes) {
        return bytes + bytes / 128 + 1024;
    }

    int frames() {
        return offsets.length - 1;
    }

    int bytesOf(int frame) {
        return (int) Math.min(frameBytes, bytes - (long) frame * frameBytes);
    }

    /// How many bytes can be read from an object that is so long.
    long bytesWithin(long storedBytes) {
        int found = Arrays.binarySearch(offsets, storedBytes);
        return Math.min(bytes, (long) frameBytes * (found >= 0 ? found : -found - 2));
    }

    byte[] encode() {
        var out = ByteBuffer.allocate(HEADER_BYTES + frames() * ENTRY_BYTES + FOOTER_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        out.putInt(SKIPPABLE_MAGIC).putInt(out.capacity() - HEADER_BYTES);
        for (int frame = 0; frame < frames(); frame++) {
            out.putInt((int) (offsets[frame + 1] - offsets[frame])).putInt(bytesOf(frame));
        }
        return out.putInt(frames()).put((byte) 0).putInt(SEEKABLE_MAGIC).array();
    }

    /// Empty for bytes that [#encode] cannot have written.
    static Optional<SeekTable> decode(byte[] encoded) {
        int frames = (encoded.length - HEADER_BYTES - FOOTER_BYTES) / ENTRY_BYTES;
        if (frames < 1) {
            return Optional.empty();
        }
        var in = ByteBuffer.wrap(encoded).order(ByteOrder.LITTLE_ENDIAN).position(HEADER_BYTES);
        int frameBytes = in.getInt(HEADER_BYTES + Integer.BYTES);
        var offsets = new long[frames + 1];
        long bytes = 0;
        for (int frame = 0; frame < frames; frame++) {
            int compressed = in.getInt();
            int plain = in.getInt();
            if (plain <= 0 || plain > Math.min(frameBytes, FRAME_BYTES_MAX) || compressed <= 0 || compressed > compressedBytesMax(plain)) {
                return Optional.empty();
            }
            offsets[frame + 1] = offsets[frame] + compressed;
            bytes += plain;
        }
        return Optional.of(new SeekTable(frameBytes, bytes, offsets)).filter(table -> Arrays.equals(table.encode(), encoded));
    }
}
