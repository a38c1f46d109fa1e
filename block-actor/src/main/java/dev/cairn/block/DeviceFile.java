package dev.cairn.block;

import dev.cairn.linux.DiskCalls;
import dev.cairn.linux.Libc;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntUnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// An open file or block device: bytes at offsets, errors in words. Knows nothing of blocks in use or labels; that is
/// [LocalDevice]. Safe for many threads.
final class DeviceFile implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DeviceFile.class);

    private final String name;
    private final int fd;
    private final Libc.Stat stat;
    private final long bytes;
    private final boolean shared;

    // Calls inside, plus CLOSED once close() was called. Whoever brings it to CLOSED exactly closes the descriptor:
    // closed under a running call, its number could be given to another file, and the call's bytes with it.
    private static final int CLOSED = Integer.MIN_VALUE;
    private final AtomicInteger users = new AtomicInteger();
    private final AtomicBoolean released = new AtomicBoolean();

    // Linux reports a failed writeback once and then calls the lost pages clean; a second fdatasync would succeed with
    // the writes gone. So one failed flush fails all later ones, until the device is opened again and what is on it is
    // read afresh.
    private volatile String flushFailed;
    private volatile boolean discardUnsupported;

    private DeviceFile(String name, int fd, Libc.Stat stat, long bytes, boolean shared) {
        this.shared = shared;
        this.name = name;
        this.fd = fd;
        this.stat = stat;
        this.bytes = bytes;
    }

    /// Opens and locks, or says in words why not.
    static DeviceFile open(Path path, LocalDevice.Mode mode) throws DeviceException {
        var name = path.toString();
        var before = Libc.stat(name);
        if (before.errno() != 0) throw new DeviceException(name + ": " + Libc.reason(before.errno()));
        if (before.stat().isDirectory())
            throw new DeviceException(name + ": is a directory; a device is a file or a block device");
        if (!before.stat().isFile() && !before.stat().isBlockDevice())
            throw new DeviceException(name + ": is neither a file nor a block device");
        boolean writable = mode != LocalDevice.Mode.READ_ONLY, shared = mode == LocalDevice.Mode.SHARED;
        int flags = (writable ? Libc.O_RDWR : Libc.O_RDONLY) | (shared ? Libc.O_DIRECT : 0) | Libc.O_CLOEXEC;
        // O_EXCL without O_CREAT has the kernel refuse a block device that is mounted, swapped to, or in a RAID or LVM.
        if (before.stat().isBlockDevice() && writable) flags |= Libc.O_EXCL;
        int fd = Libc.open(name, flags);
        // Only one of a machine's nodes can hold that claim on a shared device. It keeps mkfs.ext4 and the like away for all of them.
        if (fd == -Libc.EBUSY && shared) fd = Libc.open(name, flags & ~Libc.O_EXCL);
        if (fd == -Libc.EBUSY) throw new DeviceInUseException(name
                + ": is in use: mounted, used for swapping, part of a RAID or volume group, or open in a Cairn node");
        if (fd < 0) throw new DeviceException(name + ": cannot be opened for "
                + (writable ? "writing: " : "reading: ") + Libc.reason(-fd));
        try {
            var file = locked(name, fd, mode);
            if (shared) file.checkShareable();
            return file;
        } catch (DeviceException | RuntimeException | Error e) {
            Libc.close(fd);
            throw e;
        }
    }

    private static DeviceFile locked(String name, int fd, LocalDevice.Mode mode) throws DeviceException {
        var after = Libc.stat(fd);
        if (after.errno() != 0) throw new DeviceException(name + ": " + Libc.reason(after.errno()));
        DeviceLock.take(name, fd, after.stat(), mode == LocalDevice.Mode.READ_WRITE);
        if (mode == LocalDevice.Mode.READ_WRITE) hearOfEarlierWrites(name, fd);
        return new DeviceFile(name, fd, after.stat(), size(name, fd), mode == LocalDevice.Mode.SHARED);
    }

    // Linux tells a failed writeback that nobody has heard of yet to whoever opened the file since. Taken for a failure of
    // this opening's own writes it would end a node that has just been restarted because of it. Nothing that was promised
    // is lost with those writes: a promise is made after a flush that went well, or can be kept without the device.
    private static void hearOfEarlierWrites(String name, int fd) {
        int answer = Libc.fdatasync(fd);
        if (answer != 0) LOG.warn("{}: writes before it was opened were lost, none of them acknowledged: {}", name, Libc.reason(-answer));
    }

    /// Two machines that write neighbouring 4 KiB blocks of one larger sector would overwrite each other.
    void checkShareable() throws DeviceException {
        int sectorBytes = stat.isBlockDevice() ? DiskCalls.logicalBlockBytes(fd) : 0;
        if (sectorBytes < 0) throw new DeviceException(name + ": logical block size unknown: " + Libc.reason(-sectorBytes));
        if (sectorBytes > DirectTransfer.ALIGNMENT) throw new DeviceException(name + ": has logical blocks of " + sectorBytes
                + " bytes; a shared volume needs a device with at most " + DirectTransfer.ALIGNMENT);
    }

    String name() {
        return name;
    }

    /// As it was when opened.
    long bytes() {
        return bytes;
    }

    /// As it is now: files and volumes grow while they are open.
    long bytesNow() throws DeviceException {
        enter();
        try {
            return size(name, fd);
        } finally {
            leave();
        }
    }

    private static long size(String name, int fd) throws DeviceException {
        var now = Libc.stat(fd);
        long bytes = now.errno() != 0 ? -now.errno() : now.stat().isBlockDevice() ? Libc.blockDeviceBytes(fd) : now.stat().bytes();
        if (bytes < 0) throw new DeviceException(name + ": size unknown: " + Libc.reason((int) -bytes));
        return bytes;
    }

    Libc.Stat stat() {
        return stat;
    }

    /// Whether other nodes have it open, too.
    boolean isShared() {
        return shared;
    }

    void read(long offset, MemorySegment into, int blockBytes) throws DeviceException {
        if (!shared || DirectTransfer.isAligned(offset, into)) transferIn(offset, into, blockBytes);
        else DirectTransfer.read(offset, into, (at, part) -> transferIn(at, part, blockBytes));
    }

    private void transferIn(long offset, MemorySegment into, int blockBytes) throws DeviceException {
        long wanted = into.byteSize();
        enter();
        try {
            for (long done = 0; done < wanted; ) {
                long count = Libc.pread(fd, done == 0 ? into : into.asSlice(done), wanted - done, offset + done);
                if (count < 0) throw failed("read", offset + done, wanted - done, blockBytes, (int) -count);
                if (count == 0) throw new DeviceException("%s: read of block %d (%d bytes at %d): device ends at %d"
                        .formatted(name, offset / blockBytes, wanted, offset, offset + done));
                done += count;
            }
        } finally {
            leave();
        }
    }

    /// Reads a buffered device past the page cache. False when it has no direct I/O of this size, or is not buffered.
    boolean readDirectly(long offset, MemorySegment into, int blockBytes) throws DeviceException {
        if (shared) return false;
        enter();
        try {
            int direct = Libc.open("/proc/self/fd/" + fd, Libc.O_RDONLY | Libc.O_DIRECT | Libc.O_CLOEXEC);
            if (direct < 0) return false;
            long count = Libc.pread(direct, into, into.byteSize(), offset);
            Libc.close(direct);
            if (count < 0 && count != -Libc.EINVAL) throw failed("read", offset, into.byteSize(), blockBytes, (int) -count);
            return count == into.byteSize();
        } finally {
            leave();
        }
    }

    boolean readWithoutWaiting(long offset, MemorySegment into, int blockBytes) throws DeviceException {
        if (shared) return false;
        enter();
        try {
            long count = Libc.preadNoWait(fd, into, into.byteSize(), offset);
            if (count == into.byteSize()) return true;
            // A short answer is the part in the cache, or the end of a file: the waiting read tells them apart.
            if (count >= 0 || count == -Libc.EAGAIN || count == -Libc.EOPNOTSUPP || count == -Libc.ENOSYS
                    || count == -Libc.EINVAL) return false;
            throw failed("read", offset, into.byteSize(), blockBytes, (int) -count);
        } finally {
            leave();
        }
    }

    void write(long offset, MemorySegment from, int blockBytes) throws DeviceException {
        if (!shared || DirectTransfer.isAligned(offset, from)) transferOut(offset, from, blockBytes);
        else DirectTransfer.write(offset, from, (at, part) -> transferIn(at, part, blockBytes), (at, part) -> transferOut(at, part, blockBytes));
    }

    private void transferOut(long offset, MemorySegment from, int blockBytes) throws DeviceException {
        long wanted = from.byteSize();
        enter();
        try {
            for (long done = 0; done < wanted; ) {
                long count = Libc.pwrite(fd, done == 0 ? from : from.asSlice(done), wanted - done, offset + done);
                // A block device that has shrunk answers ENOSPC, as a full thin pool does.
                boolean pastEnd = count == 0 || count == -Libc.ENOSPC && stat.isBlockDevice() && size(name, fd) <= offset + done;
                if (pastEnd) throw new DeviceException("%s: write of block %d (%d bytes at %d): device ends at %d"
                        .formatted(name, offset / blockBytes, wanted, offset, size(name, fd)));
                if (count < 0) throw failed("write", offset + done, wanted - done, blockBytes, (int) -count);
                done += count;
            }
        } finally {
            leave();
        }
    }

    void flush() throws DeviceException {
        flush(Libc::fdatasync);
    }

    /// @param fdatasync takes the descriptor, and answers 0 or minus errno
    void flush(IntUnaryOperator fdatasync) throws DeviceException {
        enter();
        try {
            var earlier = flushFailed;
            if (earlier != null) throw new DeviceException(name + ": an earlier flush failed (" + earlier
                    + "), so writes before it may be lost; nothing is promised until the device is opened again");
            int answer = fdatasync.applyAsInt(fd);
            if (answer == 0) return;
            // Not remembered: a shared device has no pages here that the kernel could drop.
            if (isShutOut(-answer)) throw new ShutOutException(name + ": flush: " + Libc.reason(-answer));
            flushFailed = Libc.reason(-answer);
            throw new DeviceException(name + ": flush: " + Libc.reason(-answer));
        } finally {
            leave();
        }
    }

    // An error of the writing itself is told by the next fdatasync as well.
    void startWriteBack() throws DeviceException {
        if (shared) return;
        enter();
        try {
            int answer = Libc.startWriteBack(fd);
            if (answer != 0) throw new DeviceException(name + ": write-back: " + Libc.reason(-answer));
        } finally {
            leave();
        }
    }

    boolean isBlockDevice() {
        return stat.isBlockDevice();
    }

    void discard(long offset, long length, int blockBytes) throws DeviceException {
        if (discardUnsupported) return;
        enter();
        try {
            int answer = stat.isBlockDevice() ? Libc.discard(fd, offset, length) : Libc.punchHole(fd, offset, length);
            if (answer == 0) return;
            if (answer == -Libc.EOPNOTSUPP || answer == -Libc.ENOSYS || answer == -Libc.ENOTTY) {
                discardUnsupported = true;
                LOG.info("{}: has no discard; freed blocks keep their space on the device until they are used again",
                        name);
                return;
            }
            throw failed("discard", offset, length, blockBytes, -answer);
        } finally {
            leave();
        }
    }

    private DeviceException failed(String what, long offset, long length, int blockBytes, int errno) {
        var message = "%s: %s of block %d (%d bytes at %d): %s".formatted(name, what, offset / blockBytes, length, offset, Libc.reason(errno));
        return isShutOut(errno) ? new ShutOutException(message) : new DeviceException(message);
    }

    // A read-only device and a persistent reservation.
    private boolean isShutOut(int errno) {
        return shared && (errno == Libc.EPERM || errno == Libc.EBADE);
    }

    private void enter() throws DeviceException {
        if (users.getAndIncrement() < 0) {
            leave();
            throw new DeviceException(name + ": is closed");
        }
    }

    private void leave() {
        if (users.decrementAndGet() == CLOSED) release();
    }

    @Override
    public void close() {
        while (true) {
            int now = users.get();
            if (now < 0) return;
            if (!users.compareAndSet(now, now | CLOSED)) continue;
            if (now == 0) release();
            return;
        }
    }

    // A call that comes too late enters and leaves once more and finds CLOSED again: the descriptor goes only once.
    private void release() {
        if (released.getAndSet(true)) return;
        int answer = Libc.close(fd);
        if (answer < 0) LOG.warn("{}: close: {}", name, Libc.reason(-answer));
    }
}
