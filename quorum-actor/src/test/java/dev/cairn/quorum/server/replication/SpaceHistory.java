package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.CompactionRound;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Code;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.stream.IntStream;

/// One history of a volume that was full once. Files and snapshots come and go, disks die, and an operator gives orders. After each
/// event the background work comes to rest, and the [SpaceOracle] judges what has become of the free space.
final class SpaceHistory {
    /// A rule that a history goes without. The product has no switches: the simulation alters what the parts tell each other.
    enum Omission {
        NONE(0),
        /// Mounts hear of the blocks that have a place, also of those that the reserve is about to take.
        RESERVE_LEAVES_DF_AT_ONCE(1),
        /// The worker does not hear that a new snapshot has ended its round.
        DRAINING_NEEDS_A_CHOICE(2),
        /// Moves get the longest gaps, although the server withholds them.
        REBUILD_KEEPS_ITS_GAPS(3),
        /// A command takes the size from a dry run without the reserve.
        SIZE_COUNTS_THE_RESERVE(4);

        /// The number of the rule whose violation counts as noticing.
        final int rule;

        Omission(int rule) {
            this.rule = rule;
        }
    }

    /// Each multiple of this seed begins with a late reserve on a volume whose rebuild needs most of its longer gaps.
    static final int NEEDS_GAPS_EVERY = 8;
    private static final int ROUNDS_MAX = 60;
    private static final long DISK_BYTES = 256 * MIB;

    /// What the history has met.
    final Set<String> met = new TreeSet<>();
    private final SplittableRandom random;
    private final Omission omission;
    private final PlacedVolume volume = new PlacedVolume(DISK_BYTES);
    private final SpacePools pools = volume.state.pools();
    private final SpaceOracle oracle;
    private final Code code;
    private final int machines;
    private final boolean needsGaps;

    SpaceHistory(long seed, Omission omission) {
        this.omission = omission;
        // Without a rule anything may break, so only the harm that the rule is there to prevent counts.
        oracle = new SpaceOracle(volume, rule -> omission == Omission.NONE || rule == omission.rule, met);
        random = new SplittableRandom(seed);
        needsGaps = seed % NEEDS_GAPS_EVERY == 0;
        code = Code.parse(needsGaps ? "4+2" : any(List.of("2", "2", "3", "2+1", "4+2", "4+2")));
        machines = needsGaps ? 1 : any(List.of(1, 1, 3));
        volume.afterTick = omission == Omission.RESERVE_LEAVES_DF_AT_ONCE ? () -> pools.limitData(Long.MAX_VALUE) : () -> {};
    }

    private <T> T any(List<T> things) {
        return things.get(random.nextInt(things.size()));
    }

    void play(int events) {
        IntStream.range(1, machines == 3 ? 9 : 7 + random.nextInt(3)).forEach(nr -> volume.add(machine(nr), DISK_BYTES));
        volume.order(ManageCopies.newBuilder().setPolicy(code.applyTo(CopyPolicy.newBuilder().setRebuildAfterSeconds(1))));
        volume.settle();
        if (needsGaps) {
            volume.fill(1);
            deleteFiles(0.4, 45, 900);
            volume.snapshot(true);
            rest();
            reserve(1);
        } else {
            age();
        }
        for (int i = 0; i < events; i++) {
            happen();
        }
        // An announced size must also be the final one.
        while (pools.dataSnapshots().count() > 0) {
            delete("a snapshot", this::deleteSnapshot);
        }
        delete("most files", () -> deleteFiles(0.9));
    }

    private void age() {
        int choice = random.nextInt(4);
        if (choice == 0) {
            chooseReserve();
        }
        volume.fill(1);
        deleteFiles(random.nextDouble(0.15, 0.5));
        if (random.nextInt(4) > 0) {
            volume.snapshot(random.nextInt(4) > 0);
        }
        oracle.note("%s on %d machines has aged".formatted(code, machines));
        rest();
        if (choice > 1) {
            chooseReserve();
        }
    }

    private String machine(int nr) {
        return Character.toString('a' + nr % machines);
    }

    private void happen() {
        var device = any(List.copyOf(volume.map.devices()));
        var dead = volume.map.devices().stream().filter(VolumeDevice::getOut).findFirst();
        switch (random.nextInt(12)) {
            case 0, 1 -> delete("files", () -> deleteFiles(random.nextDouble(0.2)));
            case 2, 3 -> {
                volume.snapshot(random.nextInt(4) > 0);
                delete("a snapshot", this::deleteSnapshot);
            }
            case 4 -> delete("a snapshot", this::deleteSnapshot);
            case 5, 6 -> chooseReserve();
            case 7 -> {
                oracle.write(random.nextBoolean() ? 1 : random.nextDouble(0.5));
                rest();
            }
            case 8 -> {
                oracle.forgetSize("the metadata grows");
                volume.useMetadata(Math.min(20 * MIB, pools.metadataAvail().blocks() * Role.METADATA.blockBytes()));
                rest();
            }
            case 9, 10 -> dead.ifPresentOrElse(one -> order(ManageCopies.newBuilder().addRemove(one.getNr())), () -> {
                oracle.forgetSize("device %d dies".formatted(device.getNr()));
                volume.setOut(device.getNr(), true);
                rest();
            });
            default -> changeDisks(dead.orElse(device));
        }
    }

    private void changeDisks(VolumeDevice device) {
        var disk = volume.device(device.getNodeId(), DISK_BYTES / (1 + random.nextInt(2)));
        var other = Code.parse(any(List.of("2", "3", "2+1", "4+2")));
        order(switch (random.nextInt(4)) {
            case 0 -> ManageCopies.newBuilder().addAdd(disk);
            case 1 -> ManageCopies.newBuilder().addAdd(disk).addRemove(device.getNr());
            case 2 -> ManageCopies.newBuilder().addRemove(device.getNr());
            default -> ManageCopies.newBuilder().setPolicy(other.applyTo(volume.map.policy().toBuilder()));
        });
    }

    private void chooseReserve() {
        reserve(any(List.of(0, 1, 1, 1, 2)));
    }

    private void reserve(int disks) {
        order(ManageCopies.newBuilder().setPolicy(volume.map.policy().toBuilder().setReservedDisks(disks).setReserveDeclined(disks == 0)));
    }

    private void order(ManageCopies.Builder order) {
        int newNr = volume.map.nextDeviceNr();
        var tried = order.clone();
        if (omission == Omission.SIZE_COUNTS_THE_RESERVE) {
            tried.setPolicy((order.hasPolicy() ? order.getPolicy() : volume.map.policy()).toBuilder().clearReservedDisks());
        }
        oracle.order(tried.setDryRun(true), order);
        if (volume.map.device(newNr) != null) {
            volume.setOut(newNr, false);
        }
        rest();
    }

    /// Most files are too short for their gaps to give up a place, and the rest are too short to make long gaps.
    private void deleteFiles(double part) {
        deleteFiles(part, any(List.of(1, 6, 30, 1000)), any(List.of(100, 300, 900)));
    }

    private void deleteFiles(double part, int longEvery, int longBlocks) {
        for (var live : volume.liveIn(new Extent(0, pools.end(Role.DATA))).toList()) {
            for (long at = live.start(); at < live.end(); ) {
                long count = Math.min(live.end() - at, random.nextInt(longEvery) == 0 ? longBlocks : 20);
                if (random.nextDouble() < part) {
                    volume.delete(new Extent(at, count));
                }
                at += count;
            }
        }
    }

    private void deleteSnapshot() {
        volume.state.snapshots().all().findFirst().map(SnapshotInfo::getNr).ifPresent(volume::deleteSnapshot);
    }

    private void delete(String what, Runnable deletion) {
        oracle.delete(what, deletion);
        rest();
    }

    private void rest() {
        oracle.beginBackgroundWork();
        for (int rounds = 0; rounds < ROUNDS_MAX; rounds++) {
            volume.followRound(0);
            volume.settle();
            long version = volume.map.version();
            IntStream.range(0, 6 + volume.map.chunkCount() / 200).forEach(_ -> volume.tick());
            var round = volume.followRound(0);
            if (round.getId() == 0 && version == volume.map.version()) {
                oracle.endBackgroundWork();
                return;
            }
            work(round);
        }
        oracle.broken(0, "compaction does not come to rest");
    }

    /// The worker meets the files in no order of their blocks, so a round that ends early leaves each chunk half empty.
    private void work(CompactionRound round) {
        var halves = List.of(new ArrayList<Extent>(), new ArrayList<Extent>());
        Extent.of(round.getBlocksList()).stream().flatMap(volume::liveIn).flatMap(live -> live.pieces(20).stream())
                .forEach(file -> any(halves).add(file));
        move(round, halves.getFirst());
        if (random.nextInt(4) == 0) {
            oracle.note("a snapshot ends the round");
            volume.snapshot(true);
        }
        if (volume.followRound(0).getId() == round.getId() || omission == Omission.DRAINING_NEEDS_A_CHOICE) {
            move(round, halves.getLast());
        }
        volume.followRound(round.getId());
    }

    private void move(CompactionRound round, List<Extent> files) {
        long keptBlocks = pools.dataSnapshots().kept().blocks();
        long count = Extent.blocks(files);
        long moved = omission == Omission.REBUILD_KEEPS_ITS_GAPS ? fillLongestGaps(round, count) : volume.write(count);
        new ExtentSet(files).takeLowest(moved).forEach(volume::delete);
        oracle.moved(moved, pools.dataSnapshots().kept().blocks() - keptBlocks);
    }

    private long fillLongestGaps(CompactionRound round, long count) {
        var gaps = new ExtentSet(pools.dataFree().toList());
        Extent.of(round.getBlocksList()).forEach(gaps::exclude);
        long left = count;
        while (left > 0 && !gaps.isEmpty()) {
            var gap = gaps.takeFit(Math.min(left, gaps.longestRun()), 0);
            volume.use(List.of(gap));
            left -= gap.count();
        }
        return count - left;
    }
}
