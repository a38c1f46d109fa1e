package dev.cairn.fuse.admin;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.MoveBlocks;
import dev.cairn.proto.Restore;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;

/// The way of an agent to bring contents back: they are written to a file without a name, and its blocks are handed over to the file that
/// they belong to. One serves any number of files, one after the other; for one thread at a time.
public final class StagingFile implements AutoCloseable {
    /// What nobody has needed any more takes so much space at most.
    private static final long VAIN_BYTES_MAX = 4 << 20;
    private static final int FLAGS = Libc.O_RDWR | Libc.O_DIRECT | Libc.O_CLOEXEC;

    private final Path dir;
    private final int fd;
    private final long ino;
    /// What lies before has been handed over, or was not needed; up to `freed` that is certain to take no space.
    private long end, freed;

    private StagingFile(Path dir, int fd, long ino) {
        this.dir = dir;
        this.fd = fd;
        this.ino = ino;
    }

    /// @param dir any directory of the mount
    public static StagingFile in(Path dir) throws IOException {
        int fd = Libc.open(FileNames.text(dir), Libc.O_TMPFILE | FLAGS);
        // FUSE has O_TMPFILE from Linux 6.1 on.
        return fd == -Libc.EOPNOTSUPP ? unlinkedIn(dir) : opened(dir, fd);
    }

    /// As [#in], for kernels without O_TMPFILE: the file has a name for a moment.
    public static StagingFile unlinkedIn(Path dir) throws IOException {
        var named = Files.createTempFile(dir, ".cairn-staging-", "");
        try {
            return opened(dir, Libc.open(FileNames.text(named), FLAGS));
        } finally {
            Files.delete(named);
        }
    }

    private static StagingFile opened(Path dir, int fd) throws IOException {
        if (fd < 0) throw new IOException("cannot make a file in " + dir + ": " + Libc.reason(-fd));
        var file = new StagingFile(dir, fd, Libc.stat(fd).stat().inode());
        // What comes back is counted already: the limit of the directory's project is not to stand in its way.
        file.call(AdminRequest.newBuilder().setRestore(Restore.newBuilder().setProject(0)).build());
        return file;
    }

    /// Fills the offline blocks among these of a file. Who waits for them goes on at once.
    ///
    /// @param offset   where `contents` begin in the file, in bytes; whole blocks. They end with a block, too, or with the file
    /// @param contents in native memory
    /// @return says in its errno whether they have been taken: ESTALE when the file wants those of another data_version, or is gone
    /// @throws IOException when they cannot be written, or the mount does not answer
    public AdminReply stage(long file, long dataVersion, long offset, MemorySegment contents) throws IOException {
        prepare(file, offset, contents.byteSize());
        var reply = handOver(write(contents), contents.byteSize(), file, dataVersion, offset);
        free();
        return reply;
    }

    /// Asks for blocks beside the file's others, so that it comes back in few extents.
    private void prepare(long file, long offset, long bytes) {
        try {
            call(AdminRequest.newBuilder().setIno(file).setPrepareStage(MoveBlocks.newBuilder().setFromIno(ino).setFromOffset(end)
                    .setOffset(offset).setLength(bytes)).build());
        } catch (IOException olderNode) {
            // It is only a hint. The write and the hand-over report any real obstacle.
        }
    }

    /// Turns offline blocks into a hole. Unlike a punch this is no change of the file, so retained files allow it.
    public AdminReply stageHole(long file, long dataVersion, long offset, long bytes) throws IOException {
        long from = end;
        end += bytes;
        try (var arena = Arena.ofConfined()) {
            // The hole has to lie within this file's size.
            write(arena.allocate(Sizes.BLOCK_BYTES, Sizes.BLOCK_BYTES));
        }
        return handOver(from, bytes, file, dataVersion, offset);
    }

    /// Contents that another agent staged first still take space here.
    private void free() {
        if (end - freed > VAIN_BYTES_MAX && Libc.punchHole(fd, freed, end - freed) == 0) freed = end;
    }

    /// Contents of several files are written together: each begins with a block.
    ///
    /// @return where they are, for [#handOver]
    public long write(MemorySegment contents) throws IOException {
        free();
        return append(contents);
    }

    /// As [#write], and what was written before can still be handed over.
    public long append(MemorySegment contents) throws IOException {
        long bytes = contents.byteSize(), from = end;
        // Also if the write fails: what it leaves must never be taken for a hole.
        end = Math.ceilDiv(from + bytes, Sizes.BLOCK_BYTES) * Sizes.BLOCK_BYTES;
        for (long done = 0; done < bytes; ) {
            long written = Libc.pwrite(fd, contents.asSlice(done), bytes - done, from + done);
            if (written <= 0) throw new IOException("cannot write to " + dir + ": " + Libc.reason((int) -written));
            done += written;
        }
        return from;
    }

    /// As [#stage], of what has been written.
    public AdminReply handOver(long from, long bytes, long file, long dataVersion, long offset) throws IOException {
        // The node would take version 0 for a plain move, which fills holes.
        if (dataVersion == 0)
            return AdminReply.newBuilder().setErrno(Errno.ESTALE.number()).setWhy("no contents have data_version 0").build();
        return call(AdminRequest.newBuilder().setIno(file).setMoveBlocks(MoveBlocks.newBuilder().setFromIno(ino).setFromOffset(from)
                .setOffset(offset).setLength(bytes).setDataVersion(dataVersion)).build());
    }

    /// Any other request of [AdminIoctl], without opening something for it.
    public AdminReply call(AdminRequest request) throws IOException {
        return AdminIoctl.call(fd, dir, request);
    }

    @Override
    public void close() {
        Libc.close(fd);
    }
}
