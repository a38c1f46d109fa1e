package dev.cairn.block;

import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcFiles;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;

/// What the kernel does with a device at this moment: mounted, one of its partitions mounted, swapped to, a loop
/// device's file. Opening with O_EXCL finds most of it too, but cannot say what it is.
final class KernelUse {

    private KernelUse() {}

    /// In words, or nothing when the device is free as far as can be seen.
    static Optional<String> of(Libc.Stat stat) {
        if (stat.isBlockDevice()) {
            var mounted = mountedAt(MountTable.parse(ProcFiles.text(Path.of("/proc/self/mountinfo"))), withPartitions(stat.deviceNumber()));
            if (mounted.isPresent()) return mounted.map(at -> "is mounted at " + at + "; unmount it first");
        }
        for (var line : ProcFiles.text(Path.of("/proc/swaps")).split("\n")) {
            int end = line.indexOf(' ');
            if (line.startsWith("/") && end > 0 && isThat(MountTable.unescaped(line.substring(0, end)), stat))
                return Optional.of("is used for swapping; run swapoff first");
        }
        return stat.isFile() ? loopDeviceOf(stat) : Optional.empty();
    }

    /// @param devices as `major:minor`
    static Optional<Path> mountedAt(MountTable mounts, Set<String> devices) {
        return mounts.entries().stream().filter(mount -> devices.contains(mount.device())).map(MountTable.Entry::dir).findFirst();
    }

    /// Empty unless the device is a loop device.
    static String backingFile(Libc.Stat device) {
        return ProcFiles.text(Path.of("/sys/dev/block", number(device.deviceNumber()), "loop/backing_file")).strip();
    }

    private static String number(long device) {
        return (device >>> 32) + ":" + (device & 0xffff_ffffL);
    }

    private static Set<String> withPartitions(long device) {
        var number = number(device);
        var all = new HashSet<>(Set.of(number));
        ProcFiles.entries(Path.of("/sys/dev/block", number)).filter(entry -> Files.exists(entry.resolve("partition")))
                .forEach(partition -> all.add(ProcFiles.value(partition.resolve("dev"))));
        return all;
    }

    private static Optional<String> loopDeviceOf(Libc.Stat stat) {
        return ProcFiles.entries(Path.of("/sys/block")).filter(loop -> isThat(ProcFiles.value(loop.resolve("loop/backing_file")), stat))
                .findFirst().map(loop -> "is in use as loop device /dev/" + loop.getFileName() + "; detach it first");
    }

    private static boolean isThat(String path, Libc.Stat stat) {
        if (path.isEmpty()) return false;
        var other = Libc.stat(path);
        return other.errno() == 0 && other.stat().sameAs(stat);
    }
}
