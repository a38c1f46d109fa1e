package dev.cairn.block;

import dev.cairn.linux.DiskCalls;
import dev.cairn.linux.Libc;
import dev.cairn.linux.PageCache;
import dev.cairn.proto.VolumeDevice.Medium;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntUnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A file or block device of this machine: bytes at offsets, errors in words. It is locked while open: mkfs, or a node that wants it
/// for itself, finds it in use.
public final class LocalDevice implements BlockDevice {
    private static final Logger LOG = LoggerFactory.getLogger(LocalDevice.class);
    /// A hard disk reads so much in a tenth of a seek.
    private static final int READ_AHEAD_BYTES = 128 << 10;
    /// Nobody looks at these bytes, so all threads share them.
    private static final MemorySegment READ_AHEAD_SINK = Arena.global().allocate(READ_AHEAD_BYTES);

    /// How a device is opened.
    public enum Mode {
        /// For one process alone.
        READ_WRITE,
        /// Every node of the volume opens the device by itself: past the page cache, which would go on showing what others have
        /// overwritten, and write back what it still had when this node was given up.
        SHARED,
        /// Shared with other readers; every write fails.
        READ_ONLY
    }

    private final String name;
    private final int fd;
    /// Linux reports a failed write-back once for each open file. Waiting on `fd` would take the error away from the next flush.
    /// Negative for a device without cached writes.
    private final int writeBackFd;
    /// Of two flushes that overlap on `fd`, only one hears of a failure. So each also asks here, one at a time. Negative like the above.
    private final int errorFd;
    /// For reads past the page cache. Negative for a device that has no direct I/O, or no cache.
    private final int directFd;
    private final boolean isHardDisk;
    private final Libc.Stat stat;
    private final long bytes;
    /// Other nodes have it open, too.
    private final boolean shared;
    private final int blockBytes;
    private volatile long blocks;

    // Calls inside, plus CLOSED once close() was called. Whoever brings it to CLOSED exactly closes the descriptor:
    // closed under a running call, its number could be given to another file, and the call's bytes with it.
    private static final int CLOSED = Integer.MIN_VALUE;
    private final AtomicInteger users = new AtomicInteger();
    private final AtomicBoolean released = new AtomicBoolean();

    // Linux reports a failed writeback once and then calls the lost pages clean; a second fdatasync would succeed with
    // the writes gone. So one failed flush fails all later ones, until the device is opened again and what is on it is
    // read afresh.
    private volatile String flushFailed;
    /// Minus errno. Some file systems report a failure only to the first who waits, whatever the descriptor.
    private volatile int writeBackAnswer;
    private volatile boolean discardUnsupported;
    private volatile boolean readsStreamsExactly;
    /// Null where the lock keeps everybody else out, or the devices are shared.
    private volatile DeviceClaim claim;

    private LocalDevice(String name, int fd, Mode mode, int blockBytes) throws DeviceException {
        var opened = Libc.stat(fd);
        if (opened.errno() != 0) throw new DeviceException(name + ": " + Libc.reason(opened.errno()));
        this.name = name;
        this.fd = fd;
        this.blockBytes = blockBytes;
        stat = opened.stat();
        isHardDisk = DiskIdentity.medium(Path.of(name)) == Medium.HDD;
        shared = mode == Mode.SHARED;
        DeviceLock.take(name, fd, stat, mode == Mode.READ_WRITE);
        if (mode == Mode.READ_WRITE) hearOfEarlierWrites();
        if (mode == Mode.READ_WRITE && stat.isBlockDevice()) useSmallCacheBlocks();
        bytes = size();
        blocks = bytes / blockBytes;
        if (shared) checkShareable();
        writeBackFd = mode == Mode.READ_WRITE ? Libc.open("/proc/self/fd/" + fd, Libc.O_RDONLY | Libc.O_CLOEXEC) : -1;
        errorFd = writeBackFd < 0 ? writeBackFd : Libc.open("/proc/self/fd/" + fd, Libc.O_RDONLY | Libc.O_CLOEXEC);
        directFd = shared ? -1 : Libc.open("/proc/self/fd/" + fd, Libc.O_RDONLY | Libc.O_DIRECT | Libc.O_CLOEXEC);
        // Only EINVAL means that there is no direct I/O. After another error, scrubs would read the cache in the disk's place.
        int answer = mode == Mode.READ_WRITE && errorFd < 0 ? errorFd : shared || directFd == -Libc.EINVAL ? 0 : directFd;
        if (answer < 0) {
            closeFurtherDescriptors();
            throw new DeviceException(name + ": cannot be opened again through /proc/self/fd: " + Libc.reason(-answer));
        }
    }

    /// Opens and locks a device in its whole length, without looking at labels; a volume's pair is opened by [VolumeDevices].
    ///
    /// @throws DeviceInUseException when another process holds it
    public static LocalDevice open(Path path, Mode mode, int blockBytes) throws DeviceException {
        if (blockBytes < 512 || Integer.bitCount(blockBytes) != 1)
            throw new IllegalArgumentException("block of " + blockBytes + " bytes");
        var name = path.toString();
        var before = Libc.stat(name);
        if (before.errno() != 0) throw new DeviceException(name + ": " + Libc.reason(before.errno()));
        if (before.stat().isDirectory())
            throw new DeviceException(name + ": is a directory; a device is a file or a block device");
        if (!before.stat().isFile() && !before.stat().isBlockDevice())
            throw new DeviceException(name + ": is neither a file nor a block device");
        boolean writable = mode != Mode.READ_ONLY, shared = mode == Mode.SHARED;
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
            return new LocalDevice(name, fd, mode, blockBytes);
        } catch (DeviceException | RuntimeException | Error e) {
            Libc.close(fd);
            throw e;
        }
    }

    // Linux tells a failed writeback that nobody has heard of yet to whoever opened the file since. Taken for a failure of
    // this opening's own writes it would end a node that has just been restarted because of it. Nothing that was promised
    // is lost with those writes: a promise is made after a flush that went well, or can be kept without the device.
    private void hearOfEarlierWrites() {
        int answer = Libc.fdatasync(fd);
        if (answer != 0) LOG.warn("{}: writes before it was opened were lost, none of them acknowledged: {}", name, Libc.reason(-answer));
    }

    /// The cache's blocks are as large as a page. Before a smaller write the kernel reads the block, which a bad sector prevents.
    private void useSmallCacheBlocks() {
        int answer = DiskCalls.limitCacheBlockBytes(fd, DeviceLabel.DATA_BLOCK_BYTES);
        if (answer < 0) LOG.warn("{}: the kernel cannot write it in blocks of 4 KiB ({}), so a bad sector cannot be rewritten; "
                + "run the node as root, on disks with sectors of at most 4 KiB", name, Libc.reason(-answer));
    }

    /// Two machines that write neighbouring 4 KiB blocks of one larger sector would overwrite each other.
    void checkShareable() throws DeviceException {
        int sectorBytes = stat.isBlockDevice() ? DiskCalls.logicalBlockBytes(fd) : 0;
        if (sectorBytes < 0) throw new DeviceException(name + ": logical block size unknown: " + Libc.reason(-sectorBytes));
        if (sectorBytes > DirectTransfer.ALIGNMENT) throw new DeviceException(name + ": has logical blocks of " + sectorBytes
                + " bytes; a shared volume needs a device with at most " + DirectTransfer.ALIGNMENT);
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public int blockBytes() {
        return blockBytes;
    }

    @Override
    public long blocks() {
        return blocks;
    }

    /// As it was when opened.
    long bytes() {
        return bytes;
    }

    /// How many blocks it could have now, whatever the volume uses of it: files and volumes grow while they are open.
    public long capacityBlocks() throws DeviceException {
        enter();
        try {
            return size() / blockBytes;
        } finally {
            leave();
        }
    }

    /// The volume uses only so many, as its label says. Called before anybody else has the device.
    void limit(long usedBlocks) {
        blocks = usedBlocks;
    }

    /// Keeps the kernel from reading on behind a stream's reads of a block device, because a striped file goes on elsewhere. The advice
    /// holds for one descriptor, so small files still bring their neighbours.
    void readStreamsExactly() {
        readsStreamsExactly = stat.isBlockDevice() && writeBackFd >= 0 && Libc.adviseRandom(writeBackFd) == 0;
    }

    private int fdToRead(IoPriority priority) {
        return readsStreamsExactly && priority != IoPriority.INTERACTIVE ? writeBackFd : fd;
    }

    /// Writes and discards fail from now on if another machine has taken the claim.
    void guardBy(DeviceClaim held) {
        claim = held;
    }

    /// The volume uses so many from now on. Never fewer: somebody may be writing there.
    void grow(long newBlocks) {
        if (newBlocks < blocks) throw new IllegalArgumentException("%s: from %d to %d blocks".formatted(name(), blocks, newBlocks));
        blocks = newBlocks;
    }

    private long size() throws DeviceException {
        var now = Libc.stat(fd);
        long bytes = now.errno() != 0 ? -now.errno() : now.stat().isBlockDevice() ? Libc.blockDeviceBytes(fd) : now.stat().bytes();
        if (bytes < 0) throw new DeviceException(name + ": size unknown: " + Libc.reason((int) -bytes));
        return bytes;
    }

    Libc.Stat stat() {
        return stat;
    }

    @Override
    public void read(long offset, MemorySegment into) throws DeviceException {
        check("read", offset, into);
        if (!shared || DirectTransfer.isAligned(offset, into)) transferIn(offset, into);
        else DirectTransfer.read(offset, into, this::transferIn);
    }

    @Override
    public void serve(DeviceCall call) throws DeviceException {
        if (call.operation() instanceof DeviceOperation.Read(long offset, var into, var uncached, var priority) && !uncached && !shared) {
            check("read", offset, into);
            if (priority == IoPriority.STREAM && isColdStream(offset, into)) DirectTransfer.read(offset, into, this::transferInUncached);
            else transferIn(offset, into, priority);
        } else {
            call.operation().applyTo(this);
        }
    }

    /// Such a read of file data bypasses the page cache, because the mount caches the same bytes. Linux first writes the range's dirty
    /// pages back, so the read finds every earlier write. A link's frame is not aligned, so other machines go on sharing this cache.
    /// A hard disk is slower than the copy that this saves, and would seek between reads that the threads have reordered.
    private boolean isColdStream(long offset, MemorySegment into) throws DeviceException {
        if (directFd < 0 || isHardDisk || blockBytes != DeviceLabel.DATA_BLOCK_BYTES || IoPriority.of(into.byteSize()) != IoPriority.STREAM
                || !DirectTransfer.isAligned(offset, into)) return false;
        enter();
        try {
            return PageCache.lacksAny(fd, offset, into.byteSize());
        } finally {
            leave();
        }
    }

    /// As [#read], also outside the blocks in use: mkfs looks at the device's last bytes. Aligned, if the device is shared.
    void transferIn(long offset, MemorySegment into) throws DeviceException {
        transferIn(offset, into, IoPriority.of(into.byteSize()));
    }

    private void transferIn(long offset, MemorySegment into, IoPriority priority) throws DeviceException {
        long wanted = into.byteSize();
        enter();
        try {
            for (long done = 0; done < wanted; ) {
                long count = Libc.pread(fdToRead(priority), done == 0 ? into : into.asSlice(done), wanted - done, offset + done);
                if (count < 0) throw failed("read", offset + done, wanted - done, (int) -count);
                if (count == 0) throw new DeviceException("%s: read of block %d (%d bytes at %d): device ends at %d"
                        .formatted(name, offset / blockBytes, wanted, offset, offset + done));
                done += count;
            }
        } finally {
            leave();
        }
    }

    @Override
    public void readUncached(long offset, MemorySegment into) throws DeviceException {
        check("read", offset, into);
        // Direct I/O refuses a part of a sector and unaligned memory, and the cache would answer in the disk's place.
        if (DirectTransfer.isAligned(offset, into)) transferInUncached(offset, into);
        else DirectTransfer.read(offset, into, this::transferInUncached);
    }

    private void transferInUncached(long offset, MemorySegment into) throws DeviceException {
        if (!readDirectly(offset, into)) transferIn(offset, into);
    }

    /// Reads a buffered device past the page cache. False when it has no direct I/O of this size, or is not buffered.
    private boolean readDirectly(long offset, MemorySegment into) throws DeviceException {
        if (directFd < 0) return false;
        enter();
        try {
            long count = Libc.pread(directFd, into, into.byteSize(), offset);
            if (count < 0 && count != -Libc.EINVAL) throw failed("read", offset, into.byteSize(), (int) -count);
            return count == into.byteSize();
        } finally {
            leave();
        }
    }

    @Override
    public boolean readWithoutWaiting(long offset, MemorySegment into) throws DeviceException {
        check("read", offset, into);
        if (shared || isColdStream(offset, into)) return false;
        enter();
        try {
            long count = Libc.preadNoWait(fdToRead(IoPriority.of(into.byteSize())), into, into.byteSize(), offset);
            if (count == into.byteSize()) return true;
            // A short answer is the part in the cache, or the end of a file: the waiting read tells them apart.
            if (count >= 0 || count == -Libc.EAGAIN || count == -Libc.EOPNOTSUPP || count == -Libc.ENOSYS
                    || count == -Libc.EINVAL) return false;
            throw failed("read", offset, into.byteSize(), (int) -count);
        } finally {
            leave();
        }
    }

    @Override
    public void write(long offset, MemorySegment from) throws DeviceException {
        check("write", offset, from);
        if (claim != null) claim.check();
        if (readsStreamsExactly) readAheadForPartialPage(offset, offset + from.byteSize());
        if (!shared || DirectTransfer.isAligned(offset, from)) transferOut(offset, from);
        else DirectTransfer.write(offset, from, this::transferIn, this::transferOut);
    }

    /// Linux reads a page before it writes a part of it, and does so without read-ahead. With parity, each small commit begins the next
    /// page, and would wait for a seek on all its disks. Linux's own read-ahead would read megabytes behind a stream's end.
    private void readAheadForPartialPage(long offset, long end) throws DeviceException {
        long lastPage = end - end % DeviceLabel.DATA_BLOCK_BYTES;
        if (lastPage == end || lastPage < offset) return;
        enter();
        try {
            // The write meets any error of this page itself.
            var _ = Libc.preadNoWait(writeBackFd, READ_AHEAD_SINK, READ_AHEAD_BYTES - lastPage % READ_AHEAD_BYTES, lastPage);
        } finally {
            leave();
        }
    }

    /// The counterpart of [#transferIn].
    void transferOut(long offset, MemorySegment from) throws DeviceException {
        long wanted = from.byteSize();
        enter();
        try {
            for (long done = 0; done < wanted; ) {
                long count = Libc.pwrite(fd, done == 0 ? from : from.asSlice(done), wanted - done, offset + done);
                // A block device that has shrunk answers ENOSPC, as a full thin pool does.
                boolean pastEnd = count == 0 || count == -Libc.ENOSPC && stat.isBlockDevice() && size() <= offset + done;
                if (pastEnd) throw new DeviceException("%s: write of block %d (%d bytes at %d): device ends at %d"
                        .formatted(name, offset / blockBytes, wanted, offset, size()));
                if (count < 0) throw failed("write", offset + done, wanted - done, (int) -count);
                done += count;
            }
        } finally {
            leave();
        }
    }

    /// {@inheritDoc} After one failure every later flush fails too: what was lost cannot be told any more.
    @Override
    public void flush() throws DeviceException {
        flush(Libc::fdatasync);
    }

    /// {@inheritDoc} A file is flushed whole, because its file system's commit would wait for the other writes anyway.
    @Override
    public void flushRange(Extent range) throws DeviceException {
        if (stat.isBlockDevice()) flush(of -> PageCache.flush(of, range.start() * blockBytes, range.count() * blockBytes));
        else flush();
    }

    /// @param fdatasync takes the descriptor, and answers 0 or minus errno
    void flush(IntUnaryOperator fdatasync) throws DeviceException {
        enter();
        try {
            var earlier = flushFailed;
            if (earlier != null) throw new DeviceException(name + ": an earlier flush failed (" + earlier
                    + "), so writes before it may be lost; nothing is promised until the device is opened again");
            int answer = fdatasync.applyAsInt(fd);
            if (answer == 0) answer = writeBackError();
            if (answer == 0) return;
            // Not remembered: a shared device has no pages here that the kernel could drop.
            if (isShutOut(-answer)) throw new ShutOutException(name + ": flush: " + Libc.reason(-answer));
            flushFailed = Libc.reason(-answer);
            throw new DeviceException(name + ": flush: " + Libc.reason(-answer));
        } finally {
            leave();
        }
    }

    /// Answers 0, or minus errno once any write-back has failed.
    private synchronized int writeBackError() {
        int answer = errorFd < 0 ? 0 : Libc.takeWriteBackError(errorFd);
        if (isLoss(answer)) writeBackAnswer = answer;
        return writeBackAnswer;
    }

    /// A file's other errors only say that its file system lacks the call.
    private boolean isLoss(int answer) {
        return answer == -Libc.EIO || answer == -Libc.ENOSPC || answer != 0 && stat.isBlockDevice();
    }

    /// {@inheritDoc} It empties a block device's own cache too, which would hide a long queue. For a file that would cost a commit of
    /// its file system each time.
    @Override
    public void startWriteBack() throws DeviceException {
        if (writeBackFd < 0) return;
        enter();
        try {
            int answer = stat.isBlockDevice() ? Libc.fdatasync(writeBackFd) : Libc.writeBack(writeBackFd);
            if (isLoss(answer)) writeBackAnswer = answer;
            if (answer != 0) throw new DeviceException(name + ": write-back: " + Libc.reason(-answer));
        } finally {
            leave();
        }
    }

    @Override
    public void discard(Extent extent) throws DeviceException {
        long offset = extent.start() * blockBytes, length = extent.count() * blockBytes;
        check("discard", offset, length);
        if (discardUnsupported) return;
        if (claim != null) claim.check();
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
            throw failed("discard", offset, length, -answer);
        } finally {
            leave();
        }
    }

    /// {@inheritDoc} A disk has its own way with large ones, and a command for each costs it more than their sizes.
    @Override
    public long discardBytesAtOnce() {
        return stat.isBlockDevice() ? Long.MAX_VALUE : BlockDevice.super.discardBytesAtOnce();
    }

    private void check(String what, long byteOffset, MemorySegment buffer) throws DeviceException {
        if (!buffer.isNative())
            throw new IllegalArgumentException("a device reads and writes native memory only, not the heap's");
        check(what, byteOffset, buffer.byteSize());
    }

    private void check(String what, long byteOffset, long length) throws DeviceException {
        if (byteOffset >= 0 && byteOffset <= blocks * blockBytes - length) return;
        // Another node may have enlarged the volume.
        if (shared) blocks = capacityBlocks();
        if (byteOffset < 0 || byteOffset > blocks * blockBytes - length)
            throw new DeviceException("%s: %s of block %d (%d bytes): the volume uses only the first %d blocks"
                    .formatted(name, what, Math.floorDiv(byteOffset, (long) blockBytes), length, blocks));
    }

    private DeviceException failed(String what, long offset, long length, int errno) {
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

    /// Gives the lock back as well. A call that is still running ends first; a later one fails.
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
        closeFurtherDescriptors();
        int answer = Libc.close(fd);
        if (answer < 0) LOG.warn("{}: close: {}", name, Libc.reason(-answer));
    }

    private void closeFurtherDescriptors() {
        if (writeBackFd >= 0) Libc.close(writeBackFd);
        if (errorFd >= 0) Libc.close(errorFd);
        if (directFd >= 0) Libc.close(directFd);
    }

    @Override
    public String toString() {
        return "LocalDevice[%s, %d blocks of %d]".formatted(name(), blocks, blockBytes);
    }
}
