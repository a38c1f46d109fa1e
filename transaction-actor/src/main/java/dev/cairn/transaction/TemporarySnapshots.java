package dev.cairn.transaction;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SpaceReport;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// The snapshots from which tiers make restore points. An agent deletes its own, and the server those that are in the way, because the
/// agent may be dead. The name marks them, so a server of any version can make one.
@NullMarked
public final class TemporarySnapshots {
    static final String PREFIX = "@restore-point.";
    private static final Duration AGE_MAX = Duration.ofDays(7);
    private static final int FREE_PERCENT_MIN = 2;

    private TemporarySnapshots() {}

    public static String nameFor(String tier) {
        return PREFIX + tier;
    }

    public static boolean isTemporary(SnapshotInfo snapshot) {
        return snapshot.getName().startsWith(PREFIX) && snapshot.getRetainedUntil() == 0;
    }

    public static boolean mustGo(SnapshotInfo temporary, SpaceReport space, long nowSeconds) {
        var data = space.getData();
        return 100 * (data.getFree() + data.getHeld()) < FREE_PERCENT_MIN * data.getTotal() || space.getMetadata().getFree() == 0
                || nowSeconds - temporary.getCreatedSeconds() > AGE_MAX.toSeconds();
    }
}
