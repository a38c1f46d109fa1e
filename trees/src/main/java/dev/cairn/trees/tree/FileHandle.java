package dev.cairn.trees.tree;

import static dev.cairn.linux.HeldFile.require;

import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.DataSeeker;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;
import org.jspecify.annotations.NullMarked;

/// An open file or directory, with the calls that java.nio lacks. Errors name no path, because the caller knows a better one.
@NullMarked
public final class FileHandle implements AdminClient, AutoCloseable {
    /// Reads go round the page cache. In a snapshot of Cairn they also leave an offline file offline.
    public static final int UNCACHED = Libc.O_DIRECT | Libc.O_NOATIME;
    private final Path path;
    private final int fd;

    /// Does without O_NOATIME for a stranger to the file, and without O_DIRECT where the file system lacks that.
    public FileHandle(Path path, int flags) throws IOException {
        this(path, flags, 0);
    }

    /// @param mode of a new file
    public FileHandle(Path path, int flags, int mode) throws IOException {
        this.path = path;
        fd = require(open(FileNames.text(path), flags | Libc.O_CLOEXEC, mode));
    }

    private static int open(String path, int flags, int mode) {
        int answer = Libc.open(path, flags, mode);
        int refused = answer == -Libc.EPERM ? Libc.O_NOATIME : answer == -Libc.EINVAL ? Libc.O_DIRECT : 0;
        return (flags & refused) == 0 ? answer : open(path, flags & ~refused, mode);
    }

    /// The cause without a path below /proc.
    public static String reason(IOException e) {
        return switch (e) {
            case AccessDeniedException _ -> "permission denied";
            case FileSystemException other when other.getReason() != null -> other.getReason();
            default -> Reason.of(e);
        };
    }

    /// Returns the part of the buffer that has the bytes. For O_DIRECT, the buffer is aligned and has room for whole blocks.
    public MemorySegment read(MemorySegment buffer, long offset, long bytes) throws IOException {
        long asked = ExtentMap.wholeBlocks(bytes);
        for (long done = 0; done < bytes; ) {
            long count = require((int) Libc.pread(fd, buffer.asSlice(done), asked - done, offset + done));
            if (count == 0) {
                throw new IOException("it ends early, at byte " + (offset + done));
            }
            done += count;
        }
        return buffer.asSlice(0, bytes);
    }

    public DataSeeker seeker(long sizeBytes) {
        return new DataSeeker(fd, sizeBytes);
    }

    /// Writes the file's dirty pages to its file system, and waits for that.
    public void writeBack() throws IOException {
        require(Libc.writeBack(fd));
    }

    public void write(MemorySegment bytes, long offset) throws IOException {
        for (long done = 0; done < bytes.byteSize(); ) {
            done += require((int) Libc.pwrite(fd, bytes.asSlice(done), bytes.byteSize() - done, offset + done));
        }
    }

    /// Makes a hole, including all of the last block.
    public void punch(long from, long to) throws IOException {
        if (from < to) {
            require(Libc.punchHole(fd, from, ExtentMap.wholeBlocks(to) - from));
        }
    }

    public void setSize(long bytes) throws IOException {
        require(TreeCalls.truncate(fd, bytes));
    }

    /// The lock ends with the descriptor, so neither a kill nor a reboot leaves it behind.
    public boolean tryLock() throws IOException {
        int answer = Libc.flock(fd, Libc.LOCK_EX | Libc.LOCK_NB);
        return answer != -Libc.EAGAIN && require(answer) == 0;
    }

    /// Whether somebody else has the lock. The unlock is explicit, because the kernel reports a close late.
    public boolean isLocked() throws IOException {
        if (!tryLock()) {
            return true;
        }
        require(Libc.flock(fd, Libc.LOCK_UN));
        return false;
    }

    @Override
    public AdminReply call(AdminRequest.Builder request) throws IOException {
        return AdminIoctl.call(fd, path, request.build());
    }

    @Override
    public void close() {
        Libc.close(fd);
    }
}
