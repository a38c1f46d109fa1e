package dev.cairn.tier.reclaim;

import dev.cairn.proto.RotationState;
import dev.cairn.proto.RotationState.DeferredFree;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.text.Json;
import dev.cairn.tier.TierState;
import dev.cairn.tier.Volume;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.util.List;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Decides whether blocks that a snapshot has are released. That frees nothing now, and a reader would need as many blocks again. So
/// beside a single snapshot they stay online. But where snapshots take turns, each new one inherits every online block, and waiting
/// would never end. There the blocks are released, and become free when today's snapshots have gone.
/// [SnapshotKind] says which is the case.
///
/// Such a deferred free counts towards `release.keep-free`. Otherwise every round would release more, until nothing was online.
@NullMarked
final class SnapshotRotation {
    private static final String FILE = "rotation";
    /// They must fit into one extended attribute.
    private static final int DEFERRED_MAX = 500;

    private final RotationState before;
    private final List<SnapshotInfo> snapshots;
    private final List<SnapshotInfo> goingSoon;
    private final boolean rotates;
    /// Earlier rounds' releases that lie in draining chunks, and so count as returning space already.
    private final long drainingBytes;
    private final TreeMap<Integer, DeferredFree> deferredByNewest = new TreeMap<>();

    private SnapshotRotation(RotationState before, SnapshotList list, Volume.Space space, long nowSeconds) {
        this.before = before;
        snapshots = list.getSnapshotsList();
        goingSoon = snapshots.stream().filter(one -> SnapshotKind.goesSoon(one, list, nowSeconds)).toList();
        rotates = snapshots.stream().anyMatch(one -> SnapshotKind.rotates(one, list, nowSeconds));
        before.getDeferredList().forEach(deferred -> defer(holders(deferred), deferred.getBytes()));
        drainingBytes = Math.clamp(releasedBytes() + space.drainingBytes() - space.snapshotBytes(), 0, space.drainingBytes());
    }

    static SnapshotRotation read(TierState state, SnapshotList list, Volume.Space space, long nowSeconds) throws IOException {
        var line = state.line(FILE);
        var before = line.isEmpty() ? RotationState.newBuilder() : Json.read(line, RotationState.newBuilder());
        return new SnapshotRotation(before.build(), list, space, nowSeconds);
    }

    /// Only the agent that holds the lock for releasing may write.
    void write(TierState state) throws IOException {
        var after = RotationState.newBuilder()
                .addAllDeferred(deferredByNewest.reversed().values().stream().limit(DEFERRED_MAX).toList()).build();
        if (!after.equals(before)) {
            state.replace(FILE, Json.sparse(after));
        }
    }

    /// Whether `release.after` releases shared blocks. A nearly full volume could not read them back.
    boolean releasesByAge(boolean hasRoom) {
        return rotates && hasRoom;
    }

    /// Whether more shared blocks are released for room, provided that their snapshots [#goSoon].
    boolean releasesForRoom(long missingBytes) {
        return rotates && deferredBytes() < missingBytes;
    }

    boolean goSoon(List<SnapshotInfo> holders) {
        return goingSoon.containsAll(holders);
    }

    /// @param holders the snapshots that have these released bytes, the oldest first
    void defer(List<SnapshotInfo> holders, long bytes) {
        if (!holders.isEmpty() && goSoon(holders)) {
            var added = DeferredFree.newBuilder().setOldestNr(holders.getFirst().getNr()).setNewestNr(holders.getLast().getNr());
            deferredByNewest.merge(added.getNewestNr(), added.setBytes(bytes).build(), (one, other) -> one.toBuilder()
                    .setOldestNr(Math.min(one.getOldestNr(), other.getOldestNr())).setBytes(one.getBytes() + other.getBytes()).build());
        }
    }

    long deferredBytes() {
        return releasedBytes() - drainingBytes;
    }

    private long releasedBytes() {
        return deferredByNewest.values().stream().mapToLong(DeferredFree::getBytes).sum();
    }

    /// The snapshots for whose end the deferred bytes wait.
    List<SnapshotInfo> awaited() {
        return deferredByNewest.values().stream().flatMap(deferred -> holders(deferred).stream()).distinct().toList();
    }

    private List<SnapshotInfo> holders(DeferredFree deferred) {
        return snapshots.stream().filter(one -> one.getNr() >= deferred.getOldestNr() && one.getNr() <= deferred.getNewestNr()).toList();
    }
}
