package dev.cairn.chunks;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeDevice.Medium;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;

/// Says how many copies a chunk can have on the present devices, and which devices count as apart.
///
/// Copies lie in different **failure domains**. Those are the machines, or the disks while there is only one machine. A device is
/// **usable** unless it is being removed or is lost. A lost device still counts as a domain, because it may return.
public final class Spread {
    public static final int DATA_COPIES = 2;
    public static final int METADATA_COPIES = 3;
    public static final int METADATA_COPIES_MIN = 2;
    public static final Duration REBUILD_AFTER = Duration.ofMinutes(15);
    private static final long REPAIR_BYTES_PER_SECOND_AND_DEVICE = 200 << 20;

    private final CopyPolicy policy;
    private final long unixSeconds;
    private final Map<Integer, VolumeDevice> usable = new TreeMap<>();
    private final Map<Integer, String> domains = new HashMap<>();
    private final Map<String, Long> usableBytes = new TreeMap<>();
    private final int domainCount;

    public Spread(Collection<VolumeDevice> devices, CopyPolicy policy, long unixSeconds) {
        this.policy = policy;
        this.unixSeconds = unixSeconds;
        var staying = devices.stream().filter(device -> !device.getRemoving()).toList();
        boolean byMachine = staying.stream().map(VolumeDevice::getNodeId).distinct().count() > 1;
        // Copies on the partitions of an only disk still help against bad sectors.
        boolean byDrive = staying.stream().map(Spread::drive).distinct().count() > 1;
        devices.forEach(device -> domains.put(device.getNr(),
                byMachine ? device.getNodeId() : byDrive ? drive(device) : "disk " + disk(device.getNr())));
        domainCount = (int) staying.stream().map(device -> domain(device.getNr())).distinct().count();
        for (var device : staying) {
            if (!isLost(device)) {
                usable.put(device.getNr(), device);
                usableBytes.merge(domain(device.getNr()), bytes(device), Long::sum);
            }
        }
    }

    /// The policy with its defaults filled in, apart from [the rate][#repairBytesPerSecond].
    public static CopyPolicy effective(CopyPolicy set) {
        return CopyPolicy.newBuilder().setDataCopies(DATA_COPIES).setMetadataCopies(METADATA_COPIES)
                .setRebuildAfterSeconds((int) REBUILD_AFTER.toSeconds()).mergeFrom(set).build();
    }

    /// For the whole volume. The default is more than hard disks can do, so they set the pace.
    public static long repairBytesPerSecond(CopyPolicy set, int deviceCount) {
        return set.getRepairBytesPerSecond() != 0 ? set.getRepairBytesPerSecond() : deviceCount * REPAIR_BYTES_PER_SECOND_AND_DEVICE;
    }

    /// Whether metadata and journal go to this device rather than to the others of its machine.
    public static boolean isForMetadata(VolumeDevice device, Collection<VolumeDevice> all, CopyPolicy policy) {
        if (policy.getMetadataAnywhere() || policy.getMetadataDevicesCount() > 0) {
            return policy.getMetadataDevicesList().contains(device.getNr());
        }
        return device.getMedium() == Medium.SSD
                && all.stream().anyMatch(other -> other.getMedium() == Medium.HDD && other.getNodeId().equals(device.getNodeId()));
    }

    /// The pair of mkfs counts as one disk. It is often two files on one, and its metadata device is too small to mirror the data.
    public static int disk(int deviceNr) {
        return Math.max(deviceNr, ChunkMap.DATA_DEVICE);
    }

    /// Devices with the same answer die together, as the partitions of one disk do.
    public static String drive(VolumeDevice device) {
        return device.getDrive().isEmpty() ? "disk " + disk(device.getNr()) : device.getNodeId() + " " + device.getDrive();
    }

    public static long bytes(VolumeDevice device) {
        return device.getEndByte() - device.getFirstByte();
    }

    /// Whether the device is out and its copies are rebuilt elsewhere.
    public boolean isLost(VolumeDevice device) {
        return device.getOut() && secondsToRebuild(device) == 0;
    }

    /// For a device that is out.
    public long secondsToRebuild(VolumeDevice device) {
        return device.getLostInVersion() > device.getSinceVersion() ? 0
                : Math.max(0, device.getOutSinceUnixSeconds() + effective(policy).getRebuildAfterSeconds() - unixSeconds);
    }

    boolean isUsable(Copy copy) {
        return usable.containsKey(copy.device());
    }

    Collection<VolumeDevice> usable() {
        return usable.values();
    }

    String domain(int deviceNr) {
        return domains.get(deviceNr);
    }

    /// The number of domains that the copies lie in.
    int domains(List<Copy> copies) {
        int count = 0;
        for (int i = 0; i < copies.size(); i++) {
            count += isApart(copies.get(i), copies.subList(0, i)) ? 1 : 0;
        }
        return count;
    }

    /// Decides which of a machine's copies stays when a second machine joins. The first one would leave the other disks without data.
    int lot(Copy copy, Chunk chunk) {
        return chunk.space() == Role.DATA && domains(chunk.copies()) == 1
                ? new SplittableRandom(chunk.blocks().start() + copy.device()).nextInt() : 0;
    }

    boolean isApart(Copy copy, List<Copy> others) {
        for (var other : others) {
            if (domain(other.device()).equals(domain(copy.device()))) {
                return false;
            }
        }
        return true;
    }

    /// The domains that a chunk would lie in if no device were lost.
    public int domainsWanted(Role space) {
        int set = space == Role.DATA ? policy.getDataCopies() : policy.getMetadataCopies();
        return Math.min(domainCount, set != 0 ? set : space == Role.DATA ? DATA_COPIES : METADATA_COPIES);
    }

    /// The usable domains that can take copies now. A device that has just been added comes in by itself.
    public int workingDomains() {
        return (int) usable.values().stream().filter(device -> !device.getOut() || device.getOpening() == 0)
                .map(device -> domain(device.getNr())).distinct().count();
    }

    /// Whether both copies lie in the only usable domain.
    boolean doubles(Role space) {
        return space == Role.METADATA && usableBytes.size() == 1;
    }

    /// The copies that a chunk gets on the usable devices.
    public int copies(Role space) {
        return doubles(space) ? METADATA_COPIES_MIN : Math.min(usableBytes.size(), domainsWanted(space));
    }

    /// The copies without which a chunk is not given out. The default's third copy of metadata is made only where there is room.
    int copiesRequired(Role space) {
        return space == Role.METADATA && policy.getMetadataCopies() == 0 ? Math.min(copies(space), METADATA_COPIES_MIN) : copies(space);
    }

    /// What the usable domains can hold together if none holds more than `bytesEach`.
    long roomBytes(long bytesEach) {
        return usableBytes.values().stream().mapToLong(bytes -> Math.min(bytes, bytesEach)).sum();
    }

    /// The data that would fit if there were no metadata. One copy counts as two: a share of metadata that has grown does not shrink.
    long dataCapacityBytes() {
        long rest = roomBytes(Long.MAX_VALUE);
        int copies = Math.max(copies(Role.DATA), Math.min(DATA_COPIES, usableBytes.size()));
        // A domain that is larger than the result holds one copy of everything, and the others share the remaining copies.
        for (long bytes : usableBytes.values().stream().sorted().toList().reversed()) {
            if (copies > 1 && bytes > rest / copies) {
                rest -= bytes;
                copies--;
            }
        }
        return rest / Math.max(1, copies);
    }

    /// About a thousandth of the average disk, as a power of two from 16 MiB to 16 GiB. A tiny disk still holds some chunks.
    long chunkBytes() {
        long diskBytes = roomBytes(Long.MAX_VALUE) / Math.max(1, usable.keySet().stream().map(Spread::disk).distinct().count());
        long least = Math.clamp(Long.highestOneBit(diskBytes / 16), Room.UNIT_BYTES, 16L << 20);
        return Math.clamp(Long.highestOneBit(diskBytes / 500), least, 16L << 30);
    }
}
