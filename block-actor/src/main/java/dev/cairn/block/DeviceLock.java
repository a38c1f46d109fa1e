package dev.cairn.block;

import dev.cairn.linux.DiskCalls;
import dev.cairn.linux.Libc;
import dev.cairn.util.Poll;
import java.time.Duration;

/// Keeps two Cairn processes of one machine from using a device in conflicting ways. A lock lasts until its descriptor is closed.
///
/// Files are locked with flock(2). On a block device flock belongs to udev: it holds one while it probes, and postpones the disk's
/// events while another process holds one. So block devices get an fcntl(2) lock, which udev does not see.
final class DeviceLock {
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration RETRY_INTERVAL = Duration.ofMillis(20);

    private DeviceLock() {}

    static void take(String name, int fd, Libc.Stat stat, boolean exclusive) throws DeviceException {
        int flock = (exclusive ? Libc.LOCK_EX : Libc.LOCK_SH) | Libc.LOCK_NB;
        if (!stat.isBlockDevice()) {
            check(name, Libc.flock(fd, flock));
            return;
        }
        check(name, DiskCalls.tryLock(fd, exclusive));
        // udev lets go soon. A partitioning tool or a node of an earlier version does not, and must keep us out.
        check(name, new Poll(PROBE_TIMEOUT, RETRY_INTERVAL).until(() -> Libc.flock(fd, flock), answer -> answer != -Libc.EAGAIN));
        check(name, Libc.flock(fd, Libc.LOCK_UN));
        requireImageUnlocked(name, KernelUse.backingFile(stat));
    }

    /// The lock of a loop device is not that of its file. A file that cannot be opened from here has to go unchecked.
    private static void requireImageUnlocked(String name, String image) throws DeviceException {
        int fd = image.isEmpty() ? -1 : Libc.open(image, Libc.O_RDONLY | Libc.O_NONBLOCK | Libc.O_CLOEXEC);
        if (fd >= 0) {
            boolean locked = Libc.flock(fd, Libc.LOCK_SH | Libc.LOCK_NB) == -Libc.EAGAIN;
            Libc.close(fd);
            check("%s, the file of %s".formatted(image, name), locked ? -Libc.EAGAIN : 0);
        }
    }

    private static void check(String name, int answer) throws DeviceException {
        if (answer == -Libc.EAGAIN) {
            throw new DeviceInUseException(name + ": is in use by another process, probably a Cairn node or mkfs; stop it first");
        }
        if (answer < 0) {
            throw new DeviceException(name + ": cannot be locked: " + Libc.reason(-answer));
        }
    }
}
