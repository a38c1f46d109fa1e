package dev.cairn.replication.map;

import dev.cairn.allocator.ExtentSearch;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.VolumeDevice;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Says on which devices each block has its copies, and which blocks each copy misses. Changed by deltas alone. One thread.
///
/// **Each copy holds the committed bytes of a block durably, or has that block in its missing set. Every block is held by
/// a replica, or by k different fragments of one code.**
///
/// Version 0 is the map of every volume that mkfs has made, in any format: each space is one chunk without an end, on its own device
/// at the same offsets.
public final class ChunkMap {
    public static final int METADATA_DEVICE = 0;
    public static final int DATA_DEVICE = 1;
    /// No space is larger.
    private static final long BYTES_MAX = 1L << 62;

    private final NavigableMap<Integer, VolumeDevice> devices = new TreeMap<>();
    /// By first block. Blocks without a copy are in no chunk.
    private final NavigableMap<Long, Chunk> metadata = new TreeMap<>();
    private final NavigableMap<Long, Chunk> data = new TreeMap<>();
    /// The chunks that have leaving copies.
    private final NavigableSet<Chunk> withLeaving =
            new TreeSet<>(Comparator.comparing(Chunk::space).thenComparingLong(chunk -> chunk.blocks().start()));
    /// No set is empty.
    private final NavigableMap<Copy, ExtentSet> missing = new TreeMap<>();
    private CopyPolicy policy = CopyPolicy.getDefaultInstance();
    /// The nodes that own devices; null until somebody asks.
    private Set<String> owners;
    private long version;
    private int codedChunks;
    private int nextDeviceNr = DATA_DEVICE + 1;

    public ChunkMap() {
        for (var space : Role.values()) {
            int nr = pairDevice(space);
            devices.put(nr, VolumeDevice.newBuilder().setNr(nr).build());
            place(new Chunk(space, new Extent(0, endMax(space)), List.of(new Copy(space, nr, 0)), List.of()));
        }
    }

    public static ChunkMap of(ChunkMapDelta whole) {
        var map = new ChunkMap();
        map.apply(whole);
        return map;
    }

    /// The number of the device that mkfs has made for this space.
    public static int pairDevice(Role space) {
        return space == Role.METADATA ? METADATA_DEVICE : DATA_DEVICE;
    }

    /// The block behind the chunk without an end.
    public static long endMax(Role space) {
        return BYTES_MAX / space.blockBytes();
    }

    public static CopyBlocks message(Copy copy, List<Extent> blocks) {
        return CopyBlocks.newBuilder().setCopy(copy.toMessage()).addAllBlocks(Extent.messages(blocks)).build();
    }

    /// Whether a delta that is not whole leads on from this version.
    public boolean isFollowedBy(ChunkMapDelta delta) {
        return delta.getFromVersion() == 0 ? delta.getVersion() == version + 1
                : delta.getFromVersion() <= version && version < delta.getVersion();
    }

    /// @throws IllegalStateException when the delta is not the next one
    public void apply(ChunkMapDelta delta) {
        if (delta.getWhole()) {
            List.of(devices, metadata, data, missing).forEach(NavigableMap::clear);
            withLeaving.clear();
            codedChunks = 0;
            nextDeviceNr = delta.getNextDeviceNr();
        } else if (!isFollowedBy(delta)) {
            throw new IllegalStateException("version %d of the chunk map follows version %d".formatted(delta.getVersion(), version));
        }
        delta.getStepsList().stream().filter(step -> step.getVersion() > version).forEach(this::change);
        version = delta.getVersion();
        change(delta);
    }

    /// Leaves the version as it is.
    void change(ChunkMapDelta delta) {
        if (delta.getDevicesCount() + delta.getRemovedDevicesCount() > 0) {
            owners = null;
        }
        if (delta.hasPolicy()) {
            policy = delta.getPolicy();
        }
        for (var device : delta.getDevicesList()) {
            devices.put(device.getNr(), device);
            nextDeviceNr = Math.max(nextDeviceNr, device.getNr() + 1);
        }
        delta.getChunksList().forEach(chunk -> place(Chunk.of(chunk)));
        for (var missed : delta.getMissedList()) {
            for (var extent : missed.getBlocksList()) {
                missing.computeIfAbsent(Copy.of(missed.getCopy()), _ -> new ExtentSet()).include(Extent.of(extent));
            }
        }
        for (var cleared : delta.getClearedList()) {
            cleared.getBlocksList().forEach(extent -> clear(Copy.of(cleared.getCopy()), Extent.of(extent)));
        }
        delta.getRemovedDevicesList().forEach(devices::remove);
    }

    private void place(Chunk chunk) {
        if (!chunk.copies().stream().allMatch(Copy::isWellFormed)) {
            throw new IllegalStateException("the chunk map names a fragment that no code has: " + chunk);
        }
        var space = space(chunk.space());
        long start = chunk.blocks().start();
        long end = chunk.blocks().end();
        for (var part : chunks(chunk.space(), chunk.blocks())) {
            var former = space.remove(space.floorKey(part.blocks().start()));
            withLeaving.remove(former);
            codedChunks -= former.hasFragments() ? 1 : 0;
            if (former.blocks().start() < start) {
                put(former.part(former.blocks().start(), start));
            }
            if (former.blocks().end() > end) {
                put(former.part(end, former.blocks().end()));
            }
            part.copies().stream().filter(copy -> !chunk.copies().contains(copy)).forEach(copy -> clear(copy, part.blocks()));
        }
        if (!chunk.copies().isEmpty()) {
            put(chunk);
        }
    }

    private void put(Chunk chunk) {
        space(chunk.space()).put(chunk.blocks().start(), chunk);
        codedChunks += chunk.hasFragments() ? 1 : 0;
        if (!chunk.leaving().isEmpty()) {
            withLeaving.add(chunk);
        }
    }

    void clear(Copy copy, Extent blocks) {
        var set = missing.get(copy);
        if (set != null) {
            set.exclude(blocks);
            if (set.isEmpty()) {
                missing.remove(copy);
            }
        }
    }

    private NavigableMap<Long, Chunk> space(Role space) {
        return space == Role.METADATA ? metadata : data;
    }

    ChunkMapDelta.Builder withoutChunks() {
        return ChunkMapDelta.newBuilder().setVersion(version).setWhole(true).setPolicy(policy).addAllDevices(devices.values())
                .setNextDeviceNr(nextDeviceNr);
    }

    public ChunkMapDelta toMessage() {
        var whole = withoutChunks();
        for (var space : Role.values()) {
            chunks(space).forEach(chunk -> whole.addChunks(chunk.toMessage()));
        }
        missing.forEach((copy, blocks) -> whole.addMissed(message(copy, blocks.toList())));
        return whole.build();
    }

    public long version() {
        return version;
    }

    public CopyPolicy policy() {
        return policy;
    }

    /// Whether some chunk has fragments, or is to get them.
    public boolean hasParity() {
        return codedChunks > 0 || policy.getDataK() > 1;
    }

    public int nextDeviceNr() {
        return nextDeviceNr;
    }

    public Collection<VolumeDevice> devices() {
        return Collections.unmodifiableCollection(devices.values());
    }

    /// Null when there is no such device.
    public VolumeDevice device(int nr) {
        return devices.get(nr);
    }

    public static boolean isOwned(VolumeDevice device) {
        return !device.getNodeId().isEmpty();
    }

    /// Whether each device is opened by one node alone. That is so for all devices of a volume, or for none.
    public boolean hasOwnedDevices() {
        return !devices.isEmpty() && isOwned(devices.firstEntry().getValue());
    }

    public boolean hasDevicesOf(String nodeId) {
        if (owners == null) {
            owners = devices.values().stream().map(VolumeDevice::getNodeId).collect(Collectors.toSet());
        }
        return owners.contains(nodeId);
    }

    /// Whether some chunk on the device cannot be decoded from the complete copies on other devices that are in.
    public boolean isNeeded(int deviceNr) {
        return areNeeded(Set.of(deviceNr));
    }

    /// As [#isNeeded], for devices that would go out together.
    public boolean areNeeded(Set<Integer> numbers) {
        return Stream.of(Role.values()).flatMap(space -> chunks(space).stream())
                .anyMatch(chunk -> numbers.stream().anyMatch(chunk::isOn) && !Copy.areDecodable(chunk.copies().stream()
                        .filter(copy -> !numbers.contains(copy.device()) && isIn(copy) && !missesAny(copy, chunk.blocks())).toList()));
    }

    /// Whether the copy reaches into the area that its device has reserved for the journal since.
    public boolean isInJournalArea(Copy copy, Chunk chunk) {
        var device = devices.get(copy.device());
        return device.getJournalBytes() > 0 && copy.byteOffset(chunk.blocks().end()) > device.getEndByte();
    }

    public boolean hasCopyInJournalArea(int deviceNr) {
        return Stream.of(Role.values()).flatMap(space -> chunks(space).stream())
                .anyMatch(chunk -> chunk.copies().stream().anyMatch(copy -> copy.device() == deviceNr && isInJournalArea(copy, chunk)));
    }

    public boolean isIn(Copy copy) {
        return Availability.isIn(devices.get(copy.device()));
    }

    /// The chunk's copies whose devices are in.
    public List<Copy> copiesIn(Chunk chunk) {
        var in = new ArrayList<Copy>(chunk.copies().size());
        for (var copy : chunk.copies()) {
            if (isIn(copy)) {
                in.add(copy);
            }
        }
        return in;
    }

    /// In the order of their blocks.
    public Collection<Chunk> chunks(Role space) {
        return Collections.unmodifiableCollection(space(space).values());
    }

    /// From the chunk that has this block on, or else from the next one.
    Collection<Chunk> chunksFrom(Role space, long block) {
        var first = chunkAt(space, block);
        return space(space).tailMap(first == null ? block : first.blocks().start()).values();
    }

    public int chunkCount() {
        return metadata.size() + data.size();
    }

    public Collection<Chunk> chunksWithLeavingCopies() {
        return Collections.unmodifiableCollection(withLeaving);
    }

    /// The parts of chunks that these blocks lie in.
    public List<Chunk> chunks(Role space, Extent blocks) {
        var first = space(space).floorKey(blocks.start());
        var parts = new ArrayList<Chunk>();
        for (var chunk : space(space).subMap(first == null ? 0 : first, blocks.end()).values()) {
            if (chunk.blocks().end() > blocks.start()) {
                parts.add(chunk.part(Math.max(blocks.start(), chunk.blocks().start()), Math.min(blocks.end(), chunk.blocks().end())));
            }
        }
        return parts;
    }

    /// Null when the block has no place.
    public Chunk chunkAt(Role space, long block) {
        var entry = space(space).floorEntry(block);
        return entry != null && block < entry.getValue().blocks().end() ? entry.getValue() : null;
    }

    /// The chunk of a data block, if other chunks can lie on other disks. Otherwise null.
    public Chunk stripedChunkAt(long block) {
        var chunk = chunkAt(Role.DATA, block);
        int diskCount = devices.size() - (devices.containsKey(METADATA_DEVICE) && devices.containsKey(DATA_DEVICE) ? 1 : 0);
        return chunk != null && chunk.copies().size() < diskCount ? chunk : null;
    }

    /// Up to `count` of the free data blocks, from the wanted chunks. The lowest blocks come first, so that other chunks stay wholly
    /// free for a rebuild.
    ///
    /// @param runBlocksMin shorter free extents are left alone
    /// @param piecesMax    bounds how many pieces of free extents it looks at
    public List<Extent> freeIn(Predicate<Chunk> wanted, ExtentSearch free, long count, long runBlocksMin, int piecesMax) {
        var found = new ArrayList<Extent>();
        long from = 0;
        long left = count;
        for (int i = 0; i < piecesMax && left > 0; i++) {
            var next = free.firstFit(Math.min(left, runBlocksMin), from);
            if (next == null) {
                break;
            }
            var chunk = chunkAt(Role.DATA, next.start());
            from = chunk.blocks().end();
            if (wanted.test(chunk)) {
                from = Math.min(from, Math.min(next.end(), next.start() + left));
                found.add(new Extent(next.start(), from - next.start()));
                left -= from - next.start();
            }
        }
        return found;
    }

    /// The block behind the last chunk.
    public long end(Role space) {
        return space(space).isEmpty() ? 0 : space(space).lastEntry().getValue().blocks().end();
    }

    /// The missing sets that are not empty. The caller does not change them.
    public NavigableMap<Copy, ExtentSet> missing() {
        return Collections.unmodifiableNavigableMap(missing);
    }

    /// Null when the copy misses nothing.
    public ExtentSet missing(Copy copy) {
        return missing.isEmpty() ? null : missing.get(copy);
    }

    public boolean missesAny(Copy copy, Extent blocks) {
        var set = missing(copy);
        return set != null && set.overlaps(blocks);
    }

    /// Those of the blocks that the copy does not miss.
    public List<Extent> held(Copy copy, Extent blocks) {
        var set = missing(copy);
        return set == null ? List.of(blocks) : set.outside(blocks);
    }

    /// Those of the blocks that [can be decoded][Copy#areDecodable] from the copies which do not miss them.
    /// The blocks lie in one chunk.
    public ExtentSet heldByAny(Collection<Copy> copies, Extent blocks) {
        return decodable(copies, copy -> held(copy, blocks));
    }

    /// The blocks that can be decoded when each copy has what `holdings` says.
    public static ExtentSet decodable(Collection<Copy> copies, Function<Copy, List<Extent>> holdings) {
        var held = new ExtentSet();
        var changes = new TreeMap<Long, List<Copy>>();
        for (var copy : copies) {
            for (var extent : holdings.apply(copy)) {
                if (copy.isFragment()) {
                    changes.computeIfAbsent(extent.start(), _ -> new ArrayList<>()).add(copy);
                    changes.computeIfAbsent(extent.end(), _ -> new ArrayList<>()).add(copy);
                } else {
                    held.include(extent);
                }
            }
        }
        var holders = new ArrayList<Copy>();
        changes.forEach((block, fragments) -> {
            for (var fragment : fragments) {
                if (!holders.remove(fragment)) {
                    holders.add(fragment);
                }
            }
            if (Copy.areDecodable(holders)) {
                held.include(new Extent(block, changes.higherKey(block) - block));
            }
        });
        return held;
    }
}
