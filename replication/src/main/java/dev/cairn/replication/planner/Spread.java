package dev.cairn.replication.planner;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeDevice.Medium;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Removal;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/// Says how many copies a chunk can have on the present devices, and which devices count as apart.
///
/// Replicas lie in different **failure domains**. Those are the machines, or the disks while there is only one machine. With parity the
/// domains are the disks, and a [Layout] limits the copies on each machine. A device is **usable** unless it is being removed or is
/// lost. A lost device still counts as a domain, because it may return.
public final class Spread {
    public static final int DATA_COPIES = 2;
    public static final int COPIES_MAX = 8;
    public static final int METADATA_COPIES = 3;
    public static final int METADATA_COPIES_MIN = 2;
    public static final Duration REBUILD_AFTER = Duration.ofMinutes(15);
    private static final long REPAIR_BYTES_PER_SECOND_AND_DEVICE = 200 << 20;

    private final CopyPolicy policy;
    final long unixSeconds;
    private final long rebuildAfterSeconds;
    private final Map<Integer, VolumeDevice> usable = new TreeMap<>();
    // By device number, because a plan asks for each copy of the map. Machines and drives are numbered in the order of their names.
    private final int[] machines;
    private final int[] drives;
    private final boolean[] isUsable;
    /// By machine, the bytes of each drive.
    private final List<long[]> stayingBytes;
    private final List<long[]> usableBytes;
    private final Layout metadata;
    /// By k.
    private final Layout[] data = new Layout[Code.K_MAX + 1];

    public Spread(Collection<VolumeDevice> devices, CopyPolicy policy, long unixSeconds) {
        this.policy = policy;
        this.unixSeconds = unixSeconds;
        rebuildAfterSeconds = effective(policy).getRebuildAfterSeconds();
        var staying = devices.stream().filter(device -> Removal.of(device) == Removal.NONE).toList();
        // Copies on the partitions of an only disk still help against bad sectors.
        boolean byDrive = staying.stream().map(Spread::drive).distinct().count() > 1;
        machines = numbered(devices, VolumeDevice::getNodeId);
        drives = numbered(devices, device -> device.getNodeId() + " " + (byDrive ? drive(device) : "disk " + disk(device.getNr())));
        staying.stream().filter(device -> !isLost(device)).forEach(device -> usable.put(device.getNr(), device));
        isUsable = new boolean[drives.length];
        usable.keySet().forEach(nr -> isUsable[nr] = true);
        stayingBytes = byMachine(staying);
        usableBytes = byMachine(usable.values());
        metadata = metadataLayout();
    }

    /// By device number, the rank of the device's name among all names.
    static int[] numbered(Collection<VolumeDevice> devices, Function<VolumeDevice, String> name) {
        var names = devices.stream().map(name).distinct().sorted().toList();
        var ranks = new int[devices.stream().mapToInt(VolumeDevice::getNr).max().orElse(0) + 1];
        devices.forEach(device -> ranks[device.getNr()] = Collections.binarySearch(names, name.apply(device)));
        return ranks;
    }

    private List<long[]> byMachine(Collection<VolumeDevice> devices) {
        var bytes = devices.stream().collect(Collectors.groupingBy(VolumeDevice::getNodeId,
                Collectors.groupingBy(device -> drive(device.getNr()), Collectors.summingLong(Spread::bytes))));
        return bytes.values().stream().map(machine -> machine.values().stream().mapToLong(Long::longValue).toArray()).toList();
    }

    /// The form that the policy gives to data.
    public static Code code(CopyPolicy policy) {
        return new Code(Math.max(1, policy.getDataK()), (policy.getDataCopies() == 0 ? DATA_COPIES : policy.getDataCopies()) - 1);
    }

    /// The form of the data with this k, which may await its conversion.
    public static Code code(CopyPolicy policy, int k) {
        var wanted = code(policy);
        return k == wanted.k() ? wanted : new Code(k, policy.getFormerDataCopiesOrDefault(k, wanted.m() + 1) - 1);
    }

    /// The fewest replicas of metadata and of the journal. They survive as many lost disks as parity does.
    public static int replicasMin(CopyPolicy policy) {
        return Math.max(METADATA_COPIES_MIN, code(policy).hasParity() ? code(policy).m() + 1 : 0);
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
        return Availability.of(device, secondsToRebuild(device)) == Availability.LOST;
    }

    /// For a device that is out.
    public long secondsToRebuild(VolumeDevice device) {
        return Availability.isDeclaredLost(device) ? 0 : Math.max(0, device.getOutSinceUnixSeconds() + rebuildAfterSeconds - unixSeconds);
    }

    boolean isUsable(Copy copy) {
        return isUsable[copy.device()];
    }

    Collection<VolumeDevice> usable() {
        return usable.values();
    }

    /// While a device is out and not yet lost, nobody knows how much room there is. The size of the volume stays as it is then.
    public boolean isAllIn() {
        return usable.values().stream().noneMatch(Availability::isOut);
    }

    /// As [Layout#fatalDisks], without the replicas of metadata that the default makes only where there is room.
    int fatalDisksRequired(Role space, int k) {
        int wanted = layout(space, k).fatalDisks();
        return space == Role.METADATA && policy.getMetadataCopies() == 0 ? Math.min(wanted, replicasMin(policy)) : wanted;
    }

    int machine(int deviceNr) {
        return machines[deviceNr];
    }

    int drive(int deviceNr) {
        return drives[deviceNr];
    }

    int domain(int deviceNr) {
        return stayingBytes.size() > 1 && policy.getDataK() <= 1 ? machine(deviceNr) : drive(deviceNr);
    }

    /// Decides which of a machine's copies stays when a second machine joins. The first one would leave the other disks without data.
    int lot(Copy copy, Chunk chunk) {
        for (var other : chunk.copies()) {
            if (domain(other.device()) != domain(copy.device())) {
                return 0;
            }
        }
        return chunk.space() == Role.DATA ? new SplittableRandom(chunk.blocks().start() + copy.device()).nextInt() : 0;
    }

    /// For new chunks.
    public Layout layout(Role space) {
        return layout(space, Math.max(1, policy.getDataK()));
    }

    /// For the copies with this k. Data that awaits its conversion keeps the protection that it had.
    Layout layout(Role space, int k) {
        if (space == Role.DATA && data[k] == null) {
            data[k] = dataLayout(code(policy, k));
        }
        return space == Role.METADATA ? metadata : data[k];
    }

    private Layout dataLayout(Code asked) {
        if (!asked.hasParity()) {
            var now = replicas(usableBytes, asked.width());
            return new Layout(this, asked, now, replicas(stayingBytes, asked.width()), now.copies(), false);
        }
        var code = new Code(asked.k(), Math.clamp(asked.m(), 1, Code.M_MAX));
        var now = fragments(usableBytes, code, Math.clamp(places(usableBytes, code.width()), code.k(), code.width()));
        return new Layout(this, code, now, fragments(stayingBytes, code, code.width()), now.copies(), false);
    }

    private Layout metadataLayout() {
        int count = Math.max(replicasMin(policy), policy.getMetadataCopies() == 0 ? METADATA_COPIES : policy.getMetadataCopies());
        Function<List<long[]>, Layout.Width> width = bytes -> code(policy).hasParity() ? evenly(bytes, count) : replicas(bytes, count);
        boolean doubles = width.apply(usableBytes).copies() == 1;
        var now = doubles ? new Layout.Width(METADATA_COPIES_MIN, 1) : width.apply(usableBytes);
        return new Layout(this, Code.replicas(count), now, width.apply(stayingBytes),
                policy.getMetadataCopies() == 0 ? Math.min(now.copies(), replicasMin(policy)) : now.copies(), doubles);
    }

    private Layout.Width replicas(List<long[]> bytes, int count) {
        int perMachine = stayingBytes.size() > 1 ? 1 : count;
        return new Layout.Width(Math.min(count, places(bytes, perMachine)), perMachine);
    }

    /// A limit above m would cost room, and the data would still not survive a machine.
    private static Layout.Width fragments(List<long[]> bytes, Code code, int count) {
        return new Layout.Width(count, places(bytes, code.m()) >= count ? code.m() : count);
    }

    private static Layout.Width evenly(List<long[]> bytes, int countMax) {
        int count = Math.min(countMax, places(bytes, countMax));
        return new Layout.Width(count, IntStream.rangeClosed(1, count).filter(each -> places(bytes, each) >= count).findFirst().orElse(1));
    }

    /// The drives, of which only so many count in each machine.
    private static int places(List<long[]> bytes, int perMachine) {
        return bytes.stream().mapToInt(machine -> Math.min(machine.length, perMachine)).sum();
    }

    public int usableDrives() {
        return places(usableBytes, Integer.MAX_VALUE);
    }

    /// The domains that a chunk would lie in if no device were lost.
    public int domainsWanted(Role space) {
        return layout(space).wanted().copies();
    }

    /// The usable domains that can take copies now. A device that has just been added comes in by itself.
    public int workingDomains() {
        return (int) usable.values().stream().filter(device -> Availability.isIn(device) || device.getOpening() == 0)
                .map(device -> domain(device.getNr())).distinct().count();
    }

    /// The copies that a chunk gets on the usable devices.
    public int copies(Role space) {
        return layout(space).copies();
    }

    /// How much room the usable devices lack for the copies of so much data and metadata. 0 when they fit.
    long shortfallBytes(long dataBytes, long metadataBytes) {
        var layout = layout(Role.DATA);
        long dataEach = Math.ceilDiv(dataBytes, layout.k());
        long metadataEach = metadata.doubles() ? 2 * metadataBytes : metadataBytes;
        long dataCopies = dataEach * layout.copies();
        long metadataCopies = Math.min(metadataBytes * metadata.copies(), metadata.usable(usableBytes, metadataEach));
        long together = usableBytes.stream().map(List::<long[]>of).mapToLong(machine -> Layout.usable(machine, dataEach + metadataEach,
                layout.usable(machine, dataEach) + metadata.usable(machine, metadataEach))).sum();
        return Math.max(Math.max(0, metadataBytes * metadata.required() - metadataCopies),
                Math.max(dataCopies - layout.usable(usableBytes, dataEach), dataCopies + metadataCopies - together));
    }

    /// The data that fits beside so much metadata.
    long dataCapacityBytes(long metadataBytes) {
        return Layout.greatest(Layout.total(usableBytes), dataBytes -> shortfallBytes(dataBytes, metadataBytes) == 0);
    }

    /// The data that would fit if there were no metadata. One copy counts as two: a share of metadata that has grown does not shrink.
    long dataCapacityBytes() {
        var layout = copies(Role.DATA) > 1 ? layout(Role.DATA) : dataLayout(Code.replicas(DATA_COPIES));
        return layout.longestCopy(usableBytes) * layout.k();
    }

    /// The length of one copy: about a thousandth of the average disk, as a power of two from 16 MiB to 16 GiB.
    /// A tiny disk still holds some chunks.
    long chunkBytes() {
        long diskBytes = Layout.total(usableBytes) / Math.max(1, usable.keySet().stream().map(Spread::disk).distinct().count());
        long least = Math.clamp(Long.highestOneBit(diskBytes / 16), Room.UNIT_BYTES, 16L << 20);
        return Math.clamp(Long.highestOneBit(diskBytes / 500), least, 16L << 30);
    }
}
