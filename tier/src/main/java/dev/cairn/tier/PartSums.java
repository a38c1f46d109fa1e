package dev.cairn.tier;

import dev.cairn.filesystem.Digests;
import dev.cairn.tier.store.ObjectStore;
import java.io.ByteArrayOutputStream;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.HexFormat;

/// The SHA-256 sums of a file's parts of 8 MiB: who needs a part can check it without the rest.
///
/// A file of one part has its sum, as sha256sum(1) prints it. That of a longer one is the sum of all its parts' sums, with their number behind it,
/// as S3 says it of objects that came in parts. The parts' sums themselves, one after the other, are an object beside the contents, [#besides].
/// With holes a part may have two sums or none: see the pieces of [Layout].
public final class PartSums {
    /// The store reads whole ones: see [ObjectStore.Contents].
    public static final int PART_BYTES = ObjectStore.PART_BYTES / 2, SUM_BYTES = 32;
    /// So that all sums fit into the memory of an agent, and into one object: no bucket takes a larger one.
    public static final long FILE_BYTES_MAX = 50L << 40;

    private PartSums() {}

    /// The sums of a stretch of an object, which consists of whole pieces.
    private static byte[] sums(Layout layout, long storedOffset, MemorySegment contents) {
        var sums = new ByteArrayOutputStream();
        long done = 0;
        for (int piece = layout.pieceAt(storedOffset); done < contents.byteSize(); piece++) {
            sums.writeBytes(digest(contents.asSlice(done, layout.pieceBytes(piece))));
            done += layout.pieceBytes(piece);
        }
        return sums.toByteArray();
    }

    /// Writes the sums of a stretch of an object into the table of all.
    public static void sum(byte[] table, Layout layout, long storedOffset, MemorySegment contents) {
        byte[] sums = sums(layout, storedOffset, contents);
        System.arraycopy(sums, 0, table, layout.pieceAt(storedOffset) * SUM_BYTES, sums.length);
    }

    /// The key of the object with the parts' sums.
    public static String besides(String object) {
        return object + ".sums";
    }

    public static byte[] table(Layout layout) {
        return new byte[layout.pieces() * SUM_BYTES];
    }

    public static String whole(byte[] table) {
        return table.length == SUM_BYTES ? HexFormat.of().formatHex(table) : of(MemorySegment.ofArray(table)) + "-" + table.length / SUM_BYTES;
    }

    static boolean matches(byte[] table, Layout layout, long storedOffset, MemorySegment contents) {
        byte[] sums = sums(layout, storedOffset, contents);
        int from = layout.pieceAt(storedOffset) * SUM_BYTES;
        return Arrays.equals(table, from, from + sums.length, sums, 0, sums.length);
    }

    public static String of(MemorySegment contents) {
        return HexFormat.of().formatHex(digest(contents));
    }

    private static byte[] digest(MemorySegment contents) {
        var digest = Digests.sha256();
        digest.update(contents.asByteBuffer());
        return digest.digest();
    }
}
