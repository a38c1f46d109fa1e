package dev.cairn.trees.compare;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.Libcrypto;
import dev.cairn.trees.tree.FileHandle;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.function.LongConsumer;
import org.jspecify.annotations.NullMarked;

/// Computes the SHA-256 of offset and digest of each MiB of a file that is not all zeros. So a hole equals written zeros, and Cairn's
/// holes need no reading. Those of other file systems are read, because a wrong SEEK_DATA would mislead the copy and its proof alike.
@NullMarked
public final class ContentDigest {
    private static final int STEP_BYTES = 1 << 20;
    private static final MemorySegment ZEROS = MemorySegment.ofArray(new byte[STEP_BYTES]);
    private static final ThreadLocal<MemorySegment> BUFFER =
            ThreadLocal.withInitial(() -> Arena.ofAuto().allocate(STEP_BYTES, Sizes.BLOCK_BYTES));
    /// Finding the algorithm costs a third as much as hashing a small file.
    private static final ThreadLocal<MessageDigest> WHOLE_FILE = ThreadLocal.withInitial(Digests::sha256);

    private ContentDigest() {}

    public static ByteString sha256(ByteBuffer bytes) {
        return ByteString.copyFrom(Libcrypto.sha256(MemorySegment.ofBuffer(bytes)).orElseGet(() -> {
            var digest = Digests.sha256();
            digest.update(bytes);
            return digest.digest();
        }));
    }

    static ByteString of(FileHandle file, long size, boolean isCairn, LongConsumer readBytes) throws IOException {
        var digest = WHOLE_FILE.get();
        digest.reset();
        var extents = isCairn && size > STEP_BYTES ? new ExtentMap(file, 0, size) : null;
        for (long offset = 0; offset < size; ) {
            if (Thread.currentThread().isInterrupted()) {
                throw new InterruptedIOException("interrupted");
            }
            var span = extents == null ? null : extents.at(offset);
            if (span != null && span.isHole() && span.end() - offset >= STEP_BYTES) {
                offset = span.end() - span.end() % STEP_BYTES;
                continue;
            }
            var bytes = file.read(BUFFER.get(), offset, Math.min(STEP_BYTES, size - offset));
            if (bytes.mismatch(ZEROS.asSlice(0, bytes.byteSize())) >= 0) {
                digest.update(ByteBuffer.allocate(Long.BYTES).putLong(0, offset));
                digest.update(sha256(bytes.asByteBuffer()).toByteArray());
            }
            readBytes.accept(bytes.byteSize());
            offset += STEP_BYTES;
        }
        return ByteString.copyFrom(digest.digest());
    }
}
