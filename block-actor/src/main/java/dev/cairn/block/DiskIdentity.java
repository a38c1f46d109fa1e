package dev.cairn.block;

import dev.cairn.linux.ProcFiles;
import dev.cairn.proto.VolumeDevice.Medium;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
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

    /// Empty for a file, whose file system may span several disks.
    private static Optional<Path> blockDevice(Path device) {
        try {
            return Files.isRegularFile(device) ? Optional.empty() : Optional.of(inSysfs(device).toRealPath());
        } catch (IOException e) {
            LOG.debug("the kernel names no disk for {}", device, e);
            return Optional.empty();
        }
    }

    private static String ofQueue(Path dir, String name) {
        return text(Files.exists(dir.resolve("partition")) ? dir.getParent() : dir, "queue/" + name, 0);
    }

    public static Medium medium(Path device) {
        return switch (blockDevice(device).map(dir -> ofQueue(dir, "rotational")).orElse("")) {
            case "0" -> Medium.SSD;
            case "1" -> Medium.HDD;
            default -> Medium.UNKNOWN;
        };
    }

    static void requireRandomWrites(Path device) throws DeviceException {
        if (blockDevice(device).filter(DiskIdentity::isHostManaged).isPresent()) {
            throw new DeviceException(device + ": is a host-managed zoned disk, which takes only sequential writes; give another device");
        }
    }

    static boolean isHostManaged(Path inSysfs) {
        return ofQueue(inSysfs, "zoned").equals("host-managed");
    }

    /// The whole disks that a block device lies on, in /dev.
    public static List<Path> drives(Path device) {
        return blockDevice(device).stream().flatMap(dir -> drivesBelow(dir).stream())
                .map(dir -> Path.of("/dev").resolve(dir.getFileName())).toList();
    }

    /// A name that the partitions and logical volumes of one disk share. Empty for a whole disk and for a file.
    public static String sharedDrive(Path device) {
        return blockDevice(device).map(DiskIdentity::sharedDriveOf).orElse("");
    }

    /// The serial number alone would not do, because some USB enclosures give all their disks the same one.
    static String sharedDriveOf(Path inSysfs) {
        return drivesBelow(inSysfs).stream().filter(drive -> !drive.equals(inSysfs))
                .map(drive -> (drive.getFileName() + " " + printedOn(drive).serial).strip()).collect(Collectors.joining(", "));
    }

    /// Goes from a partition to its disk, and from a layer such as dm-crypt to the devices below it.
    private static List<Path> drivesBelow(Path dir) {
        if (Files.exists(dir.resolve("partition"))) {
            return drivesBelow(dir.getParent());
        }
        var below = ProcFiles.entries(dir.resolve("slaves")).flatMap(link -> ProcFiles.link(link).map(link::resolveSibling).stream())
                .flatMap(device -> drivesBelow(device.normalize()).stream()).distinct().sorted().toList();
        return below.isEmpty() ? List.of(dir) : below;
    }

    static DiskIdentity read(Path inSysfs) throws IOException {
        var drives = drivesBelow(inSysfs.toRealPath());
        return drives.size() == 1 ? printedOn(drives.getFirst()) : UNKNOWN;
    }

    private static DiskIdentity printedOn(Path dir) {
        var serial = Stream.of(text(dir, "serial", 0), text(dir, "device/serial", 0), text(dir, "device/vpd_pg80", VPD_HEADER_BYTES),
                text(dir, "device/wwid", 0)).filter(text -> !text.isEmpty()).findFirst().orElse("");
        return new DiskIdentity(text(dir, "device/model", 0), serial);
    }

    private static String text(Path dir, String name, int headerBytes) {
        var all = ProcFiles.text(dir.resolve(name));
        return all.substring(Math.min(headerBytes, all.length())).replaceAll("[^!-~]+", " ").strip();
    }
}
