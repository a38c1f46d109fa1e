package dev.cairn.block;

import dev.cairn.linux.ProcFiles;
import dev.cairn.proto.VolumeDevice.Medium;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What is printed on a disk, as the kernel knows it. A part that the kernel does not know is empty.
public record DiskIdentity(String model, String serial) {
    public static final DiskIdentity UNKNOWN = new DiskIdentity("", "");
    private static final Logger LOG = LoggerFactory.getLogger(DiskIdentity.class);
    /// SATA and SAS disks have their serial number in page 0x80 of the vital product data, behind this header.
    private static final int VPD_HEADER_BYTES = 4;

    /// Of a block device, or of the one that a file lies on. It may wait for that file's file system.
    public static DiskIdentity of(Path device) {
        try {
            return read(inSysfs(device));
        } catch (IOException e) {
            LOG.debug("the kernel names no disk for {}", device, e);
            return UNKNOWN;
        }
    }

    private static Path inSysfs(Path device) throws IOException {
        long nr = (Long) Files.getAttribute(device, Files.isRegularFile(device) ? "unix:dev" : "unix:rdev");
        return Path.of("/sys/dev/block", ((nr >> 8) & 0xfff) + ":" + ((nr & 0xff) | ((nr >> 12) & 0xfff00)));
    }

    /// Unknown for a file, whose file system may span several disks.
    public static Medium medium(Path device) {
        try {
            var dir = inSysfs(device).toRealPath();
            var disk = Files.exists(dir.resolve("partition")) ? dir.getParent() : dir;
            return switch (Files.isRegularFile(device) ? "" : text(disk, "queue/rotational", 0)) {
                case "0" -> Medium.SSD;
                case "1" -> Medium.HDD;
                default -> Medium.UNKNOWN;
            };
        } catch (IOException e) {
            LOG.debug("the kernel names no disk for {}", device, e);
            return Medium.UNKNOWN;
        }
    }

    /// Goes from a partition to its disk, and from a layer such as dm-crypt to the one device below it.
    static DiskIdentity read(Path inSysfs) throws IOException {
        var dir = inSysfs.toRealPath();
        if (Files.exists(dir.resolve("partition"))) {
            return read(dir.getParent());
        }
        var below = dir.resolve("slaves").toFile().listFiles();
        if (below != null && below.length == 1) {
            return read(below[0].toPath());
        }
        var serial = Stream.of(text(dir, "serial", 0), text(dir, "device/serial", 0), text(dir, "device/vpd_pg80", VPD_HEADER_BYTES),
                text(dir, "device/wwid", 0)).filter(text -> !text.isEmpty()).findFirst().orElse("");
        return new DiskIdentity(text(dir, "device/model", 0), serial);
    }

    private static String text(Path dir, String name, int headerBytes) {
        var all = ProcFiles.text(dir.resolve(name));
        return all.substring(Math.min(headerBytes, all.length())).replaceAll("[^!-~]+", " ").strip();
    }
}
