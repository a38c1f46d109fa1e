package dev.cairn.fuse.cache;

import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.proto.RestoreGuard;
import dev.cairn.proto.SavedMount;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotNodes;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;

/// What the kernel has open, by file handle: from the reply to OPEN, OPENDIR, CREATE or TMPFILE until the release.
/// Handles are never reused. Safe for all threads.
public final class FileHandles {
    private static final Duration UNDONE_WITHIN = Duration.ofSeconds(5);

    /// One open file description. All descriptors that dup(2) and fork(2) make of it share it.
    public static final class OpenFile {
        /// As the kernel names the inode, so with the prefix of its snapshot.
        public final long ino;
        /// The kernel reads and writes past its page cache.
        public final boolean directIo;
        /// See [SnapshotNodes#generation].
        private final int generation;
        private final int accessMode;
        private long failedEnd = Long.MAX_VALUE;
        private long failedAtNanos;
        private Errno writeBackError;
        private volatile boolean flushed;
        /// The gateway process that has opened the file, or 0. It is set before the handle is known.
        public int gatewayPid;

        /// @param flags    of open(2)
        /// @param openedAs the FOPEN_ flags of the reply
        public OpenFile(long ino, int generation, int flags, int openedAs) {
            this.ino = ino;
            this.generation = generation;
            accessMode = flags & FuseProtocol.O_ACCMODE;
            directIo = (openedAs & FuseProtocol.FOPEN_DIRECT_IO) != 0;
        }

        /// After a failed asynchronous append the kernel truncates the file to the size that it knows. Call it for each failed piece.
        ///
        /// @param believedEnd where the kernel believes that the written bytes end
        public synchronized void appendFailed(long believedEnd) {
            failedEnd = Math.min(takeFailedEnd(), believedEnd);
            failedAtNanos = System.nanoTime();
        }

        /// Returns that end once, or Long.MAX_VALUE if no append has just failed. A longer file has bytes of other machines.
        public synchronized long takeFailedEnd() {
            long end = System.nanoTime() - failedAtNanos < UNDONE_WITHIN.toNanos() ? failedEnd : Long.MAX_VALUE;
            failedEnd = Long.MAX_VALUE;
            return end;
        }

        /// Returns, once, why a write-back of the file failed while this handle could map it; null if none did.
        public synchronized Errno takeWriteBackError() {
            Errno error = writeBackError;
            writeBackError = null;
            return error;
        }

        private synchronized SavedMount.File.Builder saved() {
            return SavedMount.File.newBuilder().setIno(ino).setGeneration(generation).setAccessMode(accessMode).setDirectIo(directIo)
                    .setWriteBackErrno(writeBackError == null ? 0 : writeBackError.number());
        }

        private synchronized void writeBackFailed(Errno cause) {
            writeBackError = cause;
        }
    }

    public final InodeUsers users;
    private final KnownInodes known;
    /// The inodes of open directories.
    private final Map<Long, Long> directories = new ConcurrentHashMap<>();
    private final Map<Long, OpenFile> files = new ConcurrentHashMap<>();
    /// By the handle of a directory.
    private final Map<Long, RestoreGuard> guards = new ConcurrentHashMap<>();

    public FileHandles(KnownInodes known, InodeUsers users) {
        this.users = users;
        this.known = known;
    }

    /// Call it before the reply is sent, and while the operation holds the file's lock.
    public void opened(long handle, OpenFile file) {
        files.put(handle, file);
        users.add(file.ino, 1);
        if (file.accessMode != FuseProtocol.O_WRONLY) known.addReaders(file.ino, 1);
    }

    /// The last descriptor and mapping of the handle are gone, or the kernel has refused the reply that named the handle.
    public void released(long handle) {
        OpenFile file = files.remove(handle);
        if (file != null) users.add(file.ino, -1);
        if (file != null && file.accessMode != FuseProtocol.O_WRONLY) known.addReaders(file.ino, -1);
    }

    /// One of the handle's descriptors is being closed.
    public void flushed(long handle) {
        OpenFile file = files.get(handle);
        if (file != null) file.flushed = true;
    }

    /// Whether the handle's RELEASE may be on its way. close(2) waits for its FLUSH, so a handle that has had none is open.
    public boolean mayBeClosed(long handle) {
        OpenFile file = files.get(handle);
        return file == null || file.flushed;
    }

    public void directoryOpened(long handle, long ino) {
        if (directories.put(handle, ino) == null) users.add(ino, 1);
    }

    /// Returns false unless the handle is that of a directory.
    public boolean setGuard(long handle, RestoreGuard guard) {
        if (!directories.containsKey(handle)) return false;
        guards.put(handle, guard);
        return true;
    }

    public void replaceGuard(RestoreGuard old, RestoreGuard next) {
        guards.keySet().forEach(handle -> guards.replace(handle, old, next));
    }

    public Iterable<RestoreGuard> guards() {
        return guards.values();
    }

    public void directoryReleased(long handle) {
        guards.remove(handle);
        Long ino = directories.remove(handle);
        if (ino != null) users.add(ino, -1);
    }

    /// Delivers each handle with its inode.
    public void forEachDirectory(BiConsumer<Long, Long> each) {
        directories.forEach(each);
    }

    /// Returns null for a handle that is not of an open file, such as a directory's.
    public OpenFile get(long handle) {
        return files.get(handle);
    }

    /// ESTALE if the file was opened in a deleted snapshot whose tag this one has taken over.
    public void requireOfSnapshot(long handle, int nr) {
        OpenFile file = files.get(handle);
        if (file != null && file.generation != SnapshotNodes.generation(nr)) throw Errno.ESTALE.failure();
    }

    public void forEach(BiConsumer<Long, OpenFile> each) {
        files.forEach(each);
    }

    /// Whether the handle is of a file that is open for writing.
    public boolean writes(long handle) {
        OpenFile file = files.get(handle);
        return file != null && file.accessMode != FuseProtocol.O_RDONLY;
    }

    public boolean isOpenForWriting(long ino) {
        return isOpen(ino, false);
    }

    /// Looks at all open files.
    public boolean isOpen(long ino, boolean countsReaders) {
        return files.values().stream().anyMatch(file -> file.ino == ino && (countsReaders || file.accessMode != FuseProtocol.O_RDONLY));
    }

    /// Whether the gateway has the file open for writing, and its FLUSH is still to come. Looks at all open files.
    public boolean awaitsClose(long ino, int gatewayPid) {
        return files.values().stream().anyMatch(file -> file.ino == ino && file.gatewayPid == gatewayPid && !file.flushed
                && file.accessMode != FuseProtocol.O_RDONLY);
    }

    public boolean mayMapForWriting(long handle) {
        OpenFile file = files.get(handle);
        return file != null && file.accessMode == FuseProtocol.O_RDWR;
    }

    /// The kernel gives the error of a write-back to one close(2) only, which may be that of a duplicate whose result nobody looks at.
    public void writeBackFailed(long ino, Errno cause) {
        for (OpenFile file : files.values()) {
            if (file.ino == ino && file.accessMode == FuseProtocol.O_RDWR) file.writeBackFailed(cause);
        }
    }

    /// The files that a program on this machine can store into through a shared mapping.
    long[] mappableForWriting() {
        return files.values().stream().filter(file -> file.accessMode == FuseProtocol.O_RDWR).mapToLong(file -> file.ino)
                .distinct().toArray();
    }

    /// Whether a program on this machine can store into the file's cached pages through a shared mapping. Looks at all open files.
    public boolean mayBeMappedForWriting(long ino) {
        return files.values().stream().anyMatch(file -> file.ino == ino && file.accessMode == FuseProtocol.O_RDWR);
    }

    public void save(SavedMount.Builder saved) {
        saved.putAllDirectories(directories).putAllGuards(guards);
        files.forEach((handle, file) -> saved.addFiles(file.saved().setHandle(handle)));
    }

    /// After [KnownInodes#restore].
    public void restore(SavedMount saved) {
        guards.putAll(saved.getGuardsMap());
        saved.getDirectoriesMap().forEach(this::directoryOpened);
        for (var was : saved.getFilesList()) {
            var file = new OpenFile(was.getIno(), was.getGeneration(), was.getAccessMode(),
                    was.getDirectIo() ? FuseProtocol.FOPEN_DIRECT_IO : 0);
            if (was.getWriteBackErrno() != 0) file.writeBackFailed(Errno.of(was.getWriteBackErrno()));
            file.flushed = true;
            opened(was.getHandle(), file);
        }
    }
}
