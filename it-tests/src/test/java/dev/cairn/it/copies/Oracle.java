package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;

import com.google.protobuf.TextFormat;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Losses;
import dev.cairn.replication.planner.Spread;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;

/// Knows from the journal what is committed and what the map says, and holds the disks to that.
final class Oracle {
    static final int FILES = 3;

    private record Request(long rid, long nr) {}

    /// @param damage the latest stamp of damage at that time
    private record Moment(long nanos, int damage) {}

    final ChunkMap map = new ChunkMap();
    final Fragments fragments;
    final List<List<Block>> files = new ArrayList<>(Collections.nCopies(FILES, List.of()));
    /// By id. A run has one block.
    final Map<Long, Block> runs = new TreeMap<>();
    /// Blocks that are in use and have never been written.
    long fallocatedBlocks;
    long placedAtNanos;
    /// Programs neither free nor extend these blocks. Others seldom outlive a conversion or a rebuild.
    Set<Block> archived = Set.of();

    private final History history;
    private final Map<Request, Runnable> effects = new HashMap<>();
    private final Set<Long> gone = new HashSet<>();
    private final BitSet committed = new BitSet();
    /// By stamp less one.
    private final List<Long> addresses = new ArrayList<>();
    /// The committed blocks of chunks with leaving copies, each with the moment from which that is known.
    private final Map<Block, Moment> leavingSince = new HashMap<>();
    private long placedInVersion;

    Oracle(History history) {
        this.history = history;
        fragments = new Fragments(history, map);
    }

    /// @param byteOffset in the space
    int newStamp(long byteOffset) {
        addresses.add(byteOffset);
        return addresses.size();
    }

    boolean wasCommitted(int stamp) {
        return stamp > 0 && committed.get(stamp);
    }

    boolean isGone(long rid) {
        return gone.contains(rid);
    }

    /// Null when the map does not have the disk.
    VolumeDevice device(Disk disk) {
        return map.devices().stream().filter(device -> device.getUuid().equals(disk.uuid)).findFirst().orElse(null);
    }

    Disk disk(Copy copy) {
        return fragments.disk(copy);
    }

    static int cell(Copy copy, long block) {
        return (int) (copy.byteOffset(block) / CELL_BYTES);
    }

    List<Block> blocks() {
        var blocks = new ArrayList<>(runs.values());
        files.forEach(blocks::addAll);
        return blocks;
    }

    List<Chunk> chunks() {
        var chunks = new ArrayList<>(map.chunks(Role.METADATA));
        chunks.addAll(map.chunks(Role.DATA));
        return chunks;
    }

    /// Whether other devices hold all that the map places on this one.
    boolean isDispensable(int deviceNr) {
        return chunks().stream().allMatch(chunk -> map.heldByAny(others(chunk, deviceNr), chunk.blocks()).contains(chunk.blocks()));
    }

    private static List<Copy> others(Chunk chunk, int deviceNr) {
        return chunk.copies().stream().filter(copy -> copy.device() != deviceNr).toList();
    }

    // ---- the journal

    /// The effect counts from the moment at which the journal has the answer to this request.
    void expect(long rid, long requestNr, Runnable effect) {
        effects.put(new Request(rid, requestNr), effect);
    }

    /// One batch, which the journal takes as a whole.
    void journalled(List<ServerEvent> events) {
        boolean changed = false;
        for (var event : events) {
            if (event.hasChunkMapChanged() || event.hasMountGone() || event.hasLogRecorded() || event.hasTermStarted()) {
                history.say(() -> "journal: " + TextFormat.printer().emittingSingleLine(true).printToString(event));
            }
            if (event.hasChunkMapChanged()) {
                var delta = event.getChunkMapChanged();
                follow(delta);
                changed |= delta.getChunksCount() + delta.getMissedCount() + delta.getClearedCount() > 0;
            } else if (event.hasMountGone()) {
                gone.add(event.getMountGone().getRid());
                history.count("mounts gone");
            } else if (event.hasAnswered()) {
                var effect = effects.remove(new Request(event.getAnswered().getRid(), event.getAnswered().getKept().getRequestNr()));
                if (effect != null) {
                    effect.run();
                    changed = true;
                }
            }
        }
        for (var disk : history.disks) {
            changed |= disk.erased != null && noticesOldImage(disk);
            disk.noteJournal(this);
        }
        if (changed) {
            checkCopies();
        }
    }

    private void follow(ChunkMapDelta delta) {
        if (delta.getChunksCount() == 0) {
            map.apply(delta);
        } else {
            var blocks = blocks();
            var before = blocks.stream().map(this::goodCopies).toList();
            var sound = blocks.stream().filter(block -> suffice(soundCopies(block).stream().filter(map::isIn).toList())).toList();
            forfeit(delta);
            map.apply(delta);
            for (int i = 0; i < blocks.size(); i++) {
                checkDrop(blocks.get(i), before.get(i));
            }
            sound.stream().filter(leavingSince::containsKey).forEach(this::checkVerified);
            leavingSince.keySet().removeIf(block -> !blocks.contains(block) || map.chunkAt(block.space(), block.nr()).leaving().isEmpty());
            for (var chunk : delta.getChunksList().stream().map(Chunk::of).filter(one -> !one.leaving().isEmpty()).toList()) {
                blocks.stream().filter(block -> chunk.equals(map.chunkAt(block.space(), block.nr())))
                        .forEach(block -> leavingSince.put(block, new Moment(history.time.nowNanos(), history.cells.latestDamage())));
            }
            checkPlaces();
            placedInVersion = map.version();
            placedAtNanos = history.time.nowNanos();
        }
        if (delta.getChunksCount() + delta.getMissedCount() > 0) {
            for (var chunk : chunks()) {
                if (!map.heldByAny(chunk.copies(), chunk.blocks()).contains(chunk.blocks())) {
                    throw new Violation(Kind.INVARIANT, "some block is missing in all copies of " + chunk);
                }
            }
        }
    }

    /// A forced removal lets fragments count that miss a block. They may hold anything, so they are taken as damaged. So are the
    /// replicas of an old image that has never had the block.
    private void forfeit(ChunkMapDelta delta) {
        for (var cleared : map.devices().stream().anyMatch(VolumeDevice::getAbandoned) ? delta.getClearedList() : List.<CopyBlocks>of()) {
            var copy = Copy.of(cleared.getCopy());
            var orphans = new ExtentSet(Extent.of(cleared.getBlocksList()));
            files.stream().flatMap(List::stream)
                    .filter(block -> copy.isFragment() && orphans.contains(block.extent()) && !fragments.counted(block).contains(copy))
                    .forEach(block -> IntStream.range(cell(copy, block.nr()), cell(copy, block.nr() + 1)).forEach(disk(copy)::rot));
            if (!copy.isFragment() && map.device(copy.device()).getOutdated() != VolumeDevice.Outdated.CURRENT) {
                blocks().stream().filter(block -> block.space() == copy.space() && orphans.contains(block.extent()))
                        .forEach(block -> IntStream.range(0, block.stamps().length)
                                .filter(i -> isStale(cells(copy, block)[i], block.stamps()[i]))
                                .forEach(i -> disk(copy).rot(cell(copy, block.nr()) + i)));
            }
        }
    }

    private List<Copy> goodCopies(Block block) {
        var chunk = map.chunkAt(block.space(), block.nr());
        if (chunk == null) {
            throw new Violation(Kind.INVARIANT, block + " has no place");
        }
        return chunk.copies().stream().filter(copy -> !map.missesAny(copy, block.extent()) && !disk(copy).destroyed).toList();
    }

    private int[] cells(Copy copy, Block block) {
        int first = cell(copy, block.nr());
        int count = copy.isFragment() ? Block.DATA_CELLS / copy.k() : block.stamps().length;
        return Arrays.copyOfRange(disk(copy).durable, first, first + count);
    }

    static boolean suffice(List<Copy> copies) {
        return Fragments.lossesToDestroy(copies) > 0;
    }

    /// An undamaged fragment is right if it counts, which [Fragments] proves.
    private boolean isSound(Copy copy, Block block) {
        int[] cells = cells(copy, block);
        return !disk(copy).unreadable.get(cell(copy, block.nr())) && (copy.isFragment()
                ? disk(copy).erased == null && !map.missesAny(copy, block.extent()) && Arrays.stream(cells).allMatch(cell -> cell >= 0)
                : block.matches(cells));
    }

    /// Those that would pass the checksum.
    List<Copy> soundCopies(Block block) {
        return goodCopies(block).stream().filter(copy -> isSound(copy, block)).toList();
    }

    /// Whatever the map says that replicas miss.
    boolean isIntactOnAllLiving(Block block) {
        return map.chunkAt(block.space(), block.nr()).copies().stream().filter(copy -> !disk(copy).destroyed)
                .allMatch(copy -> isSound(copy, block));
    }

    private void checkVerified(Block block) {
        var since = leavingSince.get(block);
        if (history.playsParity() ? history.harmedAtNanos < since.nanos && !suffice(soundCopies(block)) && !new Claims(history).reads(block)
                : map.chunkAt(block.space(), block.nr()).copies().stream()
                        .allMatch(copy -> Arrays.stream(cells(copy, block)).anyMatch(cell -> cell < 0 && cell >= since.damage))) {
            throw new Violation(Kind.GOOD_COPY_DROPPED, block + " has only bad copies left");
        }
    }

    private static boolean isStale(int found, int stamp) {
        return found != stamp && found >= 0;
    }

    /// Whether the drop has taken the block below what the policy asks, beyond the devices that the operator has removed as dead.
    private boolean weakens(Block block, List<Copy> goodBefore, List<Copy> good) {
        int wanted = block.space() == Role.METADATA ? Spread.replicasMin(map.policy())
                : Spread.code(map.policy(), good.isEmpty() ? 1 : good.getFirst().k()).m() + 1;
        var before = goodBefore.stream().filter(copy -> !map.device(copy.device()).getEvicted() || map.isIn(copy)).toList();
        return Losses.fatal(good, Copy::device) < Math.min(wanted, Losses.fatal(before, Copy::device));
    }

    /// A block may lose protection only when all its remaining copies are good. An absent one may stay in the map, and is not relied on.
    private void checkDrop(Block block, List<Copy> goodBefore) {
        var chunk = map.chunkAt(block.space(), block.nr());
        var good = goodCopies(block);
        if (Fragments.lossesToDestroy(good) < Fragments.lossesToDestroy(goodBefore)
                && chunk.copies().stream().anyMatch(copy -> map.missesAny(copy, block.extent())
                        && (map.isIn(copy) || weakens(block, goodBefore, good)))) {
            throw new Violation(Kind.FEWER_COPIES, "%s had %s, and has %s".formatted(block, goodBefore, good));
        }
        if (!good.containsAll(goodBefore)) {
            history.count("committed blocks moved");
        }
        if (goodBefore.stream().anyMatch(copy -> good.stream().noneMatch(kept -> kept.k() == copy.k()))) {
            history.count(chunk.hasFragments() ? "blocks converted to parity" : "blocks converted to replicas");
        }
    }

    private void checkPlaces() {
        var sectors = new HashMap<List<Long>, Copy>();
        var taken = new HashMap<Integer, ExtentSet>();
        for (var chunk : history.isPair() ? List.<Chunk>of() : chunks()) {
            for (var copy : chunk.copies()) {
                var bytes = new Extent(copy.byteOffset(chunk.blocks().start()), copy.bytes(chunk.blocks().count()));
                var device = map.device(copy.device());
                var set = taken.computeIfAbsent(copy.device(), _ -> new ExtentSet());
                if (set.overlaps(bytes) || bytes.start() < device.getFirstByte() || bytes.end() > device.getEndByte()) {
                    throw new Violation(Kind.OVERLAP, "%s of %s overlaps another copy or an end of its device".formatted(copy, chunk));
                }
                set.add(bytes);
                for (long end : List.of(bytes.start(), bytes.end() - 1)) {
                    if (!sectors.computeIfAbsent(List.of((long) copy.device(), end / Code.SECTOR_BYTES), _ -> copy).equals(copy)) {
                        throw new Violation(Kind.OVERLAP, "%s of %s shares a sector with another copy".formatted(copy, chunk));
                    }
                }
            }
        }
    }

    /// A program's write lands on its own place, or on one that no copy has.
    void checkPlace(Disk disk, long version, int cell, int stamp) {
        for (var chunk : version < placedInVersion ? chunks() : List.<Chunk>of()) {
            for (var copy : chunk.copies()) {
                if (cell >= cell(copy, chunk.blocks().start()) && cell < cell(copy, chunk.blocks().end()) && disk.equals(disk(copy))
                        && addresses.get(stamp - 1) + copy.shiftBytes() != (long) cell * CELL_BYTES) {
                    throw new Violation(Kind.OVERLAP, "a write under version %d lands on %s of %s".formatted(version, copy, chunk));
                }
            }
        }
    }

    /// No rule can keep what an old image has taken from an indispensable copy, so those cells count as damaged.
    private boolean noticesOldImage(Disk disk) {
        var device = device(disk);
        if (device != null && device.getOpening() < disk.erasedBeforeOpening) {
            return false;
        }
        for (var chunk : device == null ? List.<Chunk>of() : chunks()) {
            var elsewhere = map.heldByAny(others(chunk, device.getNr()), chunk.blocks());
            for (var copy : chunk.copies().stream().filter(one -> one.device() == device.getNr()).toList()) {
                for (var only : elsewhere.outside(chunk.blocks())) {
                    disk.erased.subSet(cell(copy, only.start()), cell(copy, only.end())).forEach(disk::rot);
                }
            }
        }
        disk.erased = null;
        history.count("old images");
        return true;
    }

    // ---- checks

    /// Each copy holds the committed bytes of a block, in its cache and through a loss of power, or misses the block.
    void checkCopies() {
        runs.values().forEach(this::checkCopies);
        files.forEach(file -> file.forEach(this::checkCopies));
    }

    private void checkCopies(Block block) {
        var chunk = map.chunkAt(block.space(), block.nr());
        if (chunk.hasFragments()) {
            fragments.requireCommitted(block);
        }
        for (var copy : chunk.copies()) {
            if (copy.isFragment()) {
                Arrays.stream(cells(copy, block)).filter(stamp -> stamp > 0).forEach(committed::set);
                continue;
            }
            var disk = disk(copy);
            int cell = cell(copy, block.nr());
            for (int stamp : block.stamps()) {
                committed.set(stamp);
                if ((isStale(disk.cached[cell], stamp) || isStale(disk.durable[cell], stamp)) && !map.missesAny(copy, block.extent())
                        && disk.erased == null) {
                    throw new Violation(Kind.INVARIANT, "%s: cell %d of device %d has %d, and %d durably"
                            .formatted(block, cell, copy.device(), disk.cached[cell], disk.durable[cell]));
                }
                cell++;
            }
        }
    }

    /// A mount that is gone holds no lock any more. A real one would not read, because its lease is over.
    void checkRead(long rid, Block block, int[] found) {
        for (int i = 0; i < block.stamps().length && !isGone(rid); i++) {
            if (isStale(found[i], block.stamps()[i])) {
                throw new Violation(Kind.STALE_READ, "mount %x has read %d in cell %d of %s".formatted(rid, found[i], i, block));
            }
        }
    }
}
