package dev.cairn.block;

import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What the kernel does with a device at this moment: mounted, one of its partitions mounted, swapped to, a loop
/// device's file. Opening with O_EXCL finds most of it too, but cannot say what it is.
final class KernelUse {
    private static final Logger LOG = LoggerFactory.getLogger(KernelUse.class);

    private KernelUse() {}

    /// In words, or nothing when the device is free as far as can be seen.
    static Optional<String> of(Libc.Stat stat) {
        if (stat.isBlockDevice()) {
            var mounted = mountedAt(MountTable.parse(text(Path.of("/proc/self/mountinfo"))), withPartitions(stat.deviceNumber()));
            if (mounted.isPresent()) return mounted.map(at -> "is mounted at " + at + "; unmount it first");
        }
        for (var line : text(Path.of("/proc/swaps")).split("\n")) {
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
        return text(Path.of("/sys/dev/block", number(device.deviceNumber()), "loop/backing_file")).strip();
    }

    private static String number(long device) {
        return (device >>> 32) + ":" + (device & 0xffff_ffffL);
    }

    private static Set<String> withPartitions(long device) {
        var number = number(device);
        var all = new HashSet<>(Set.of(number));
        var directory = Path.of("/sys/dev/block", number);
        if (!Files.isDirectory(directory)) return all;
        try (var entries = Files.newDirectoryStream(directory, entry -> Files.exists(entry.resolve("partition")))) {
            for (var partition : entries) all.add(text(partition.resolve("dev")).strip());
        } catch (IOException e) {
            LOG.debug("{}: partitions cannot be listed", directory, e);
        }
        return all;
    }

    private static Optional<String> loopDeviceOf(Libc.Stat stat) {
        var blocks = Path.of("/sys/block");
        if (!Files.isDirectory(blocks)) return Optional.empty();
        try (var loops = Files.newDirectoryStream(blocks, "loop*")) {
            for (var loop : loops) {
                var file = text(loop.resolve("loop/backing_file")).strip();
                if (!file.isEmpty() && isThat(file, stat))
                    return Optional.of("is in use as loop device /dev/" + loop.getFileName() + "; detach it first");
            }
        } catch (IOException e) {
            LOG.debug("loop devices cannot be listed", e);
        }
        return Optional.empty();
    }

    private static boolean isThat(String path, Libc.Stat stat) {
        var other = Libc.stat(path);
        return other.errno() == 0 && other.stat().sameAs(stat);
    }

    // A machine without /proc or /sys (or a loop device that just went) has nothing to say here; O_EXCL still guards.
    static String text(Path file) {
        if (!Files.exists(file)) return "";
        try {
            return new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            LOG.debug("{} cannot be read", file, e);
            return "";
        }
    }
}
