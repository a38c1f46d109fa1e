package dev.cairn.quorum.state;

import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.Extent;
import dev.cairn.proto.BlockClaim;
import dev.cairn.proto.StoredClaims;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The data blocks that mounts have claimed from snapshots, and have not committed yet: a part of [ServerState].
///
///     kept --claim--> claimed --commit--> live
///                        '--commit that frees them, or the mount is gone--> kept; free if no snapshot has them any more
///
/// The account treats a claimed block as live, so the deletion of its snapshot does not free it. The claims also answer repeated
/// requests. As kept replies, the claims of one restore would push out the reply to a commit that still has to be repeated.
@NullMarked
public final class ClaimTable {
    private record ClaimId(long rid, long requestNr) {}

    private final SpacePools pools;
    private final SnapshotTable snapshots;
    private final TreeMap<ClaimId, BlockClaim> open =
            new TreeMap<>(Comparator.comparingLong(ClaimId::rid).thenComparingLong(ClaimId::requestNr));
    /// By rid.
    private final Map<Long, Long> latestRequestNrs = new TreeMap<>();
    /// By snapshot number, the version of the chunk map at the last commit of a claim on it.
    private final Map<Integer, Long> sourceMapVersions = new TreeMap<>();
    /// The highest such version of the deleted snapshots.
    private long hiddenMapVersion;

    ClaimTable(SpacePools pools, SnapshotTable snapshots, StoredClaims stored) {
        this.pools = pools;
        this.snapshots = snapshots;
        stored.getOpenList().forEach(claim -> open.put(new ClaimId(claim.getRid(), claim.getRequestNr()), claim));
        stored.getLatestList().forEach(latest -> latestRequestNrs.put(latest.getRid(), latest.getRequestNr()));
        stored.getSourcesList().forEach(source -> sourceMapVersions.put(source.getSnapshotNr(), source.getMapVersion()));
        hiddenMapVersion = stored.getHiddenMapVersion();
    }

    /// Empty for a volume that has never had a claim, so that its state stays as earlier formats have it.
    Optional<StoredClaims> store() {
        var stored = StoredClaims.newBuilder().addAllOpen(open.values()).setHiddenMapVersion(hiddenMapVersion);
        latestRequestNrs.forEach((rid, nr) -> stored.addLatestBuilder().setRid(rid).setRequestNr(nr));
        sourceMapVersions.forEach((nr, version) -> stored.addSourcesBuilder().setSnapshotNr(nr).setMapVersion(version));
        return Optional.of(stored.build()).filter(built -> built.getSerializedSize() > 0);
    }

    void add(BlockClaim claim) {
        latestRequestNrs.put(claim.getRid(), claim.getRequestNr());
        if (claim.getBlocksCount() > 0) {
            Extent.of(claim.getBlocksList()).forEach(pools.dataSnapshots()::revive);
            open.put(new ClaimId(claim.getRid(), claim.getRequestNr()), claim);
        }
    }

    void commit(long rid, long requestNr, long mapVersion) {
        var claim = open.remove(new ClaimId(rid, requestNr));
        if (claim == null) {
            throw new IllegalStateException("mount %016x ends claim %d, which is not open".formatted(rid, requestNr));
        }
        if (snapshots.has(claim.getSnapshotNr())) {
            sourceMapVersions.put(claim.getSnapshotNr(), mapVersion);
        } else {
            hiddenMapVersion = mapVersion;
        }
    }

    /// To be called before the mount's share returns, because that gets the blocks which no snapshot has any more.
    void abandonAll(long rid) {
        var own = open.subMap(new ClaimId(rid, Long.MIN_VALUE), true, new ClaimId(rid, Long.MAX_VALUE), true).values();
        own.forEach(claim -> Extent.of(claim.getBlocksList()).forEach(blocks -> pools.freeDataInto(HolderId.mount(rid), blocks)));
        own.clear();
        latestRequestNrs.remove(rid);
    }

    void snapshotDeleted(int nr) {
        hiddenMapVersion = Math.max(hiddenMapVersion, sourceMapVersions.getOrDefault(nr, 0L));
        sourceMapVersions.remove(nr);
    }

    public Stream<BlockClaim> all() {
        return open.values().stream();
    }

    public Optional<BlockClaim> find(long rid, long requestNr) {
        return Optional.ofNullable(open.get(new ClaimId(rid, requestNr)));
    }

    /// An older request may have had its answer. If it got blocks now, no commit would ever end that claim.
    public boolean isNew(long rid, long requestNr) {
        return requestNr > latestRequestNrs.getOrDefault(rid, 0L);
    }

    /// Whether a verification that began at this version of the chunk map may miss blocks. It reads the live files and then the
    /// snapshots, so it misses a block that is restored behind it, from a snapshot that is deleted ahead of it.
    public boolean mayHaveHiddenBlocksFrom(long passMapVersion) {
        return passMapVersion <= hiddenMapVersion;
    }

    /// Whether a block that a file is about to get may be in no file and no snapshot just now.
    public boolean hasClaimWithoutSnapshot() {
        return all().anyMatch(claim -> !snapshots.has(claim.getSnapshotNr()));
    }
}
