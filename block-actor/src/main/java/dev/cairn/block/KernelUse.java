package dev.cairn.block;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// What the kernel does with a device at this moment: mounted, one of its partitions mounted, swapped to, a loop
/// device's file. Opening with O_EXCL finds most of it too, but cannot say what it is.
final class KernelUse {

    private KernelUse() {}

    /// In words, or nothing when the device is free as far as can be seen.
    static Optional<String> of(Path path, Libc.Stat stat) {
        var mounts = MountTable.parse(ProcFiles.text(Path.of("/proc/self/mountinfo")));
        var isThat = sameFileAs(path, stat, mounts);
        if (stat.isBlockDevice()) {
            var mounted = mountedAt(mounts, withPartitions(stat.deviceNumber()));
            if (mounted.isPresent()) return mounted.map(at -> "is mounted at " + at + "; unmount it first");
        }
        for (var line : ProcFiles.text(Path.of("/proc/swaps")).split("\n")) {
            int end = line.indexOf(' ');
            if (line.startsWith("/") && end > 0 && isThat.test(MountTable.unescaped(line.substring(0, end))))
                return Optional.of("is used for swapping; run swapoff first");
        }
        return stat.isFile() ? loopDeviceOf(isThat) : Optional.empty();
    }

    /// @param devices as `major:minor`
    static Optional<Path> mountedAt(MountTable mounts, Set<String> devices) {
        return mounts.entries().stream().filter(mount -> devices.contains(mount.device())).map(MountTable.Entry::dir).findFirst();
    }

    /// Empty unless the device is a loop device.
    static String backingFile(Libc.Stat device) {
        return fileOf(Path.of("/sys/dev/block", number(device.deviceNumber())));
    }

    private static String fileOf(Path loop) {
        return FileNames.text(ProcFiles.value(loop.resolve("loop/backing_file")).getBytes(StandardCharsets.ISO_8859_1));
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

    private static Optional<String> loopDeviceOf(Predicate<String> isThat) {
        return ProcFiles.entries(Path.of("/sys/block")).filter(loop -> isThat.test(fileOf(loop)))
                .findFirst().map(loop -> "is in use as loop device /dev/" + loop.getFileName() + "; detach it first");
    }

    /// Asks only the file systems that the device's own path crosses. Another one may hang, as this node's mount does during a restart.
    private static Predicate<String> sameFileAs(Path path, Libc.Stat stat, MountTable mounts) {
        var own = crossed(mounts, withoutLinks(path));
        return name -> {
            if (name.isEmpty() || !own.containsAll(crossed(mounts, FileNames.path(name)))) return false;
            var other = Libc.stat(name);
            return other.errno() == 0 && other.stat().sameAs(stat);
        };
    }

    private static Set<String> crossed(MountTable mounts, Path path) {
        return mounts.entries().stream().filter(mount -> path.startsWith(mount.dir())).map(MountTable.Entry::device).collect(Collectors.toSet());
    }

    private static Path withoutLinks(Path path) {
        try {
            return path.toRealPath();
        } catch (IOException goneMeanwhile) {
            return path.toAbsolutePath();
        }
    }
}
