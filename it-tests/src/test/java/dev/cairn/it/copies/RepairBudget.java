package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Spread;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The time and the room that a repair has, from the volume's blocks and its disks. It asks the planner nothing.
record RepairBudget(World world, ServerState state) {
    /// A restart, an election, a lease, the pause after a failed job, and a pass's wait for a disk.
    private static final long TIMERS_NANOS = 60 * SECOND;
    /// In each round of a conversion the planner waits for its turn, and the map settles before the jobs and before the drop.
    private static final long ROUND_NANOS = 10 * SECOND;
    /// Each copy of a block is written and verified, and verified again after it has been healed.
    private static final int CALLS_PER_COPY = 3;
    /// Preallocated blocks lie in long extents.
    private static final int PREALLOCATED_BLOCKS_PER_CALL = 32;

    /// It is fixed when the wait begins, and no progress extends it. A simulated disk's time goes by calls, and files are so small
    /// that each block may take its own. Each round of a conversion has a verification, which may read everything.
    long deadlineNanos() {
        long passNanos = storedCopies() * world.meanCallNanos();
        return TIMERS_NANOS + CALLS_PER_COPY * passNanos + conversionRounds() * (ROUND_NANOS + passNanos);
    }

    private Code wanted() {
        return Spread.code(state.chunks().policy());
    }

    private List<Chunk> chunks(Role space) {
        return List.copyOf(state.chunks().chunks(space));
    }

    private long storedCopies() {
        int width = chunks(Role.DATA).stream().mapToInt(chunk -> chunk.copies().size()).reduce(wanted().width(), Math::max);
        long usedBlocks = state.report().getData().getUsed();
        long preallocated = Math.min(usedBlocks, world.preallocatedBlocks());
        return (usedBlocks - preallocated + preallocated / PREALLOCATED_BLOCKS_PER_CALL) * width
                + state.report().getMetadata().getUsed() * Spread.METADATA_COPIES;
    }

    private long takenBytes(Chunk chunk) {
        return chunk.bytes() - state.pools().freeBlocks(chunk.space(), chunk.blocks()) * chunk.space().blockBytes();
    }

    private List<VolumeDevice> stayingDevices() {
        return state.chunks().devices().stream().filter(device -> !device.getRemoving()).toList();
    }

    private static long sizeBytes(VolumeDevice device) {
        return device.getEndByte() - device.getFirstByte();
    }

    /// Metadata keeps its free blocks.
    private long freeBytes(VolumeDevice device) {
        return sizeBytes(device) - Stream.of(Role.values()).flatMap(space -> chunks(space).stream())
                .flatMapToLong(chunk -> chunk.staying().stream().filter(copy -> copy.device() == device.getNr())
                        .mapToLong(copy -> (chunk.space() == Role.DATA ? takenBytes(chunk) : chunk.bytes()) / copy.k())).sum();
    }

    /// A round takes half of the room that is free on as many disks as the code needs, and at least 64 KiB of each.
    private long conversionRounds() {
        long copyBytes = chunks(Role.DATA).stream().filter(chunk -> chunk.hasOtherCodeThan(wanted().k())).mapToLong(this::takenBytes).sum()
                / wanted().k();
        long roomBytes = stayingDevices().stream().mapToLong(this::freeBytes).sorted()
                .skip(Math.max(0, stayingDevices().size() - wanted().width())).findFirst().orElse(0);
        return Math.ceilDiv(copyBytes, Math.max(64 << 10, roomBytes / 2));
    }

    /// Whether the machines have room for the metadata and for the data in its wanted form. A second machine with one small disk has
    /// to take a copy of everything.
    boolean hasRoomForWantedForm() {
        var machines = stayingDevices().stream()
                .collect(Collectors.groupingBy(VolumeDevice::getNodeId, Collectors.summingLong(RepairBudget::sizeBytes))).values();
        var domains = machines.size() > 1 ? machines : stayingDevices().stream().map(RepairBudget::sizeBytes).toList();
        long copyBytes = chunks(Role.METADATA).stream().mapToLong(Chunk::bytes).sum()
                + chunks(Role.DATA).stream().mapToLong(this::takenBytes).sum() / wanted().k();
        int copies = Math.min(domains.size(), Math.max(2, wanted().m() + 1));
        return domains.stream().mapToLong(bytes -> Math.min(bytes, copyBytes)).sum() >= copies * copyBytes;
    }

    @Override
    public String toString() {
        return "%d s for %d copies of blocks at %d ms a call, and %d rounds of conversion"
                .formatted(deadlineNanos() / SECOND, storedCopies(), world.meanCallNanos() / Scheduler.MILLI, conversionRounds());
    }
}
