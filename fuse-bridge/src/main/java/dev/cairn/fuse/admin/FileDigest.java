package dev.cairn.fuse.admin;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.DataSeeker;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.WriteNotes;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.util.Optional;

/// Computes the SHA-256 of a file on a mount, and has the volume keep it for `cairn sum`.
public final class FileDigest {
    private static final int READ_BYTES = DataSeeker.STEP_BYTES;

    private FileDigest() {}

    /// Reads the first `size` bytes. Empty when the file ends earlier: it has become shorter, or a write that extends it has not returned.
    ///
    /// @param skipsHoles whether holes are hashed as zeros without being read. Finding them waits for a write(2) that is under way,
    ///                   because lseek(2) takes the inode's lock
    /// @param progress runs after each step
    public static Optional<ByteString> compute(int fd, long size, boolean skipsHoles, Runnable progress) throws IOException {
        var digest = Digests.sha256();
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(Math.min(size, READ_BYTES), Sizes.BLOCK_BYTES);
            var seeker = new DataSeeker(fd, size);
            long offset = 0;
            while (offset < size) {
                long holeEnd = skipsHoles ? seeker.skipHole(offset) : offset;
                if (holeEnd > offset) buffer.fill((byte) 0);
                for (; offset < holeEnd; offset = Math.min(holeEnd, offset + READ_BYTES)) {
                    digest.update(buffer.asSlice(0, Math.min(READ_BYTES, holeEnd - offset)).asByteBuffer());
                    progress.run();
                }
                long count = Libc.pread(fd, buffer, Math.min(buffer.byteSize(), size - offset), offset);
                if (count < 0) throw new IOException("cannot read from offset " + offset + " on: " + Libc.reason((int) -count));
                if (count == 0) return Optional.empty();
                digest.update(buffer.asSlice(0, count).asByteBuffer());
                seeker.noteRead(buffer.asSlice(0, count));
                offset += count;
                progress.run();
            }
        }
        return Optional.of(ByteString.copyFrom(digest.digest()));
    }

    /// Does nothing when the file has changed, the volume is full or read-only, or the caller is an ordinary user, whose word the
    /// volume does not take. The next reader computes the digest again.
    public static void record(int fd, Path file, long dataVersion, ByteString sha256) throws IOException {
        var notes = WriteNotes.newBuilder().setDataVersion(dataVersion).setSha256(sha256);
        var reply = AdminIoctl.call(fd, file, AdminRequest.newBuilder().setWriteNotes(notes).build());
        if (reply.getErrno() == Errno.EIO.number()) throw new IOException("cannot record its SHA-256: " + reply.getWhy());
    }
}
