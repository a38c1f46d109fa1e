package dev.cairn.trees.compare;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.DataSeeker;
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

/// Computes the SHA-256 of offset and digest of each MiB of a file that is not all zeros. So a hole equals written zeros, and
/// needs no reading.
@NullMarked
public final class ContentDigest {
    /// The two sites of a mirror compare their digests, so all versions have the same step.
    private static final int STEP_BYTES = DataSeeker.STEP_BYTES;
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

    static ByteString of(FileHandle file, long size, boolean skipsHoles, LongConsumer readBytes) throws IOException {
        var digest = WHOLE_FILE.get();
        digest.reset();
        var seeker = file.seeker(size);
        for (long offset = 0; offset < size; ) {
            if (Thread.currentThread().isInterrupted()) {
                throw new InterruptedIOException("interrupted");
            }
            offset = skipsHoles ? seeker.skipHole(offset) : offset;
            var bytes = file.read(BUFFER.get(), offset, Math.min(STEP_BYTES, size - offset));
            if (bytes.mismatch(ZEROS.asSlice(0, bytes.byteSize())) >= 0) {
                digest.update(ByteBuffer.allocate(Long.BYTES).putLong(0, offset));
                digest.update(sha256(bytes.asByteBuffer()).toByteArray());
            }
            seeker.noteRead(bytes);
            readBytes.accept(bytes.byteSize());
            offset += STEP_BYTES;
        }
        return ByteString.copyFrom(digest.digest());
    }
}
