package dev.cairn.quorum.server.core;

import dev.cairn.allocator.ReservePolicy;
import dev.cairn.allocator.SpacePools;
import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.RegisterMount;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// Keeps a new mount from taking the space that the others work with. A writer needs a share and a part of the reserve, so the
/// metadata space may have to grow first. A machine with disks is never refused, because the volume needs its work. Soft state.
@NullMarked
final class MountAdmission {
    private static final Duration GROWN_WITHIN = Duration.ofSeconds(20);
    /// For mounts the metadata grows to at most this part of the volume, and by at most this part of the free data.
    private static final int GROWTH_PART = 4;
    /// The planner grows the metadata for files once they take a little less than this part, so they must be able to get that far.
    private static final int FILES_PART = 16;
    private static final int DATA_PER_METADATA_BLOCK = SpacePools.METADATA_BLOCK_BYTES / SpacePools.DATA_BLOCK_BYTES;

    /// A mount `WITHOUT_SHARE` gets one with its first commit. One that `WAITS` gets no answer, and repeats its request.
    enum Verdict { WITH_SHARE, WITHOUT_SHARE, WAITS, REFUSED }

    private final ServerState state;
    /// By rid, since when the mount has waited.
    private final Map<Long, Long> waitingNanos = new HashMap<>();

    MountAdmission(ServerState state) {
        this.state = state;
    }

    Verdict judge(long rid, RegisterMount register, long nowNanos) {
        var pools = state.pools();
        if (register.getReadOnly() || ReaderFilter.isReader(register.getNodeId())) {
            return Verdict.WITHOUT_SHARE;
        }
        if (!register.getServed() || state.mountCount() == 0) {
            return Verdict.WITH_SHARE;
        }
        if (lackingBlocks(pools.policy().metadataBlocks(), 1) <= 0) {
            waitingNanos.remove(rid);
            return pools.grantableDataBlocks() < 2 * pools.policy().dataTarget() ? Verdict.WITHOUT_SHARE : Verdict.WITH_SHARE;
        }
        // A full volume has to mount, so that its files can be deleted.
        if (returns(register) || pools.metadataLow(state.mountCount())) {
            return Verdict.WITHOUT_SHARE;
        }
        return grownBlocks(1) > 0 && nowNanos - waitingNanos.computeIfAbsent(rid, _ -> nowNanos) < GROWN_WITHIN.toNanos()
                ? Verdict.WAITS : Verdict.REFUSED;
    }

    /// After an eviction, a crash or a restart, programs are waiting on the mount already.
    private boolean returns(RegisterMount register) {
        return register.getRefusedRid() != 0 || state.parking().getNodeId().equals(register.getNodeId())
                || state.writers().values().stream().anyMatch(mount -> mount.nodeId.equals(register.getNodeId()));
    }

    String whyRefused() {
        return ("the metadata space of %d MiB has no room for a writing mount beside the present %d, and cannot grow now. "
                + "Mount read-only, unmount another writer, or %s").formatted(
                        (state.pools().policy().metadataBlocks() * SpacePools.METADATA_BLOCK_BYTES) >> 20, state.mountCount(),
                        state.chunks().hasOwnedDevices() ? "add disks" : "enlarge the metadata device");
    }

    /// Tells the planner what the waiting mounts need.
    void tick(long nowNanos) {
        waitingNanos.values().removeIf(since -> nowNanos - since > 2 * GROWN_WITHIN.toNanos());
        state.pools().awaitMetadata(IntStream.rangeClosed(1, waitingNanos.size()).mapToLong(this::grownBlocks).max().orElse(0));
    }

    /// What a metadata space of this size would lack, if all shares were full and all merge jobs were out.
    private long lackingBlocks(long metadataBlocks, int newMounts) {
        var pools = state.pools();
        var policy = new ReservePolicy(metadataBlocks, pools.policy().dataBlocks());
        int mounts = state.mountCount() + newMounts;
        long fileBlocks = pools.policy().metadataBlocks() - pools.metadataFreeBlocks() - state.report().getMetadata().getHeld();
        long roomBlocks = state.chunks().hasOwnedDevices() ? Math.max(0, metadataBlocks / FILES_PART - pools.metadataUsedBlocks()) : 0;
        return fileBlocks + roomBlocks + policy.reserve(mounts) + mounts * policy.metadataTarget()
                + MergePlanner.JOBS_MAX * policy.mergeJobBlocks() + 1 - metadataBlocks;
    }

    /// The size that has room for so many more mounts, or 0 if the metadata may not grow that far. Shares and reserve grow with it.
    private long grownBlocks(int newMounts) {
        var pools = state.pools();
        long blocks = pools.policy().metadataBlocks();
        long blocksMax = Math.min(blocks + pools.grantableDataBlocks() / DATA_PER_METADATA_BLOCK / GROWTH_PART,
                (blocks + pools.policy().dataBlocks() / DATA_PER_METADATA_BLOCK) / GROWTH_PART + 2 * pools.metadataUsedBlocks());
        while (state.chunks().hasOwnedDevices() && blocks <= blocksMax) {
            if (lackingBlocks(blocks, newMounts) <= 0) {
                return blocks;
            }
            blocks += Math.ceilDiv(blocks, 32);
        }
        return 0;
    }
}
