package dev.cairn.tier.verify;

import dev.cairn.proto.VerifyPass;
import dev.cairn.proto.VerifyPassOrBuilder;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierFile;
import java.util.SortedMap;
import java.util.TreeMap;

/// Decides which copies a verification reads: a share of the bytes, and those first whose last read is longest ago.
///
/// It sorts nothing. It counts the bytes by the time of their last read, in a bounded number of intervals, and finds the interval in
/// which the share is reached. Older copies are read, and those of that interval while the share lasts.
///
/// Deleted files and files of snapshots can keep no note of their last read. Their share rotates instead: each object has a place from
/// 0 to 99, and each verification reads the next places. A copy that is marked as damaged is always read, since it may have been put back.
/// So are the places in which the previous verification found damage, which a verification that passed them over would report as gone.
final class VerifyPlan {
    private static final int INTERVALS_MAX = 4096;

    /// A copy to check.
    ///
    /// @param live whether the file can keep notes
    record Item(VerifyPass.Place place, TierFile file, TierCopy copy, boolean live) {}

    private final Tier tier;
    private final VerifyPass.Builder pass = VerifyPass.newBuilder();
    private SortedMap<Long, Long> bytesByInterval = new TreeMap<>();
    private long intervalSeconds = 1;

    VerifyPlan(Tier tier, VerifyPass previous, int readPercent, long nowSeconds) {
        this.tier = tier;
        pass.setStartedSec(nowSeconds).setReadPercent(readPercent).setRotation((previous.getRotation() + previous.getReadPercent()) % 100)
                .addAllSuspectTurns(previous.getDamagedTurnsList());
    }

    void add(Item item) {
        long bytes = item.copy.storedBytes();
        pass.setFiles(pass.getFiles() + 1).setStoredBytes(pass.getStoredBytes() + bytes);
        if (!hasTurn(tier, item)) {
            pass.setPlannedBytes(pass.getPlannedBytes() + (isDueAnyway(tier, pass, item) ? bytes : 0));
            return;
        }
        pass.setLargestBytes(Math.max(pass.getLargestBytes(), bytes));
        bytesByInterval.merge(tier.checks(item.file).triedSeconds() / intervalSeconds, bytes, Long::sum);
        if (bytesByInterval.size() > INTERVALS_MAX) {
            var coarser = new TreeMap<Long, Long>();
            bytesByInterval.forEach((interval, sum) -> coarser.merge(interval / 2, sum, Long::sum));
            bytesByInterval = coarser;
            intervalSeconds *= 2;
        }
    }

    VerifyPass finish() {
        long left = Math.ceilDiv(bytesByInterval.values().stream().mapToLong(bytes -> bytes).sum() * pass.getReadPercent(), 100);
        pass.setPlannedBytes(pass.getPlannedBytes() + left);
        for (var interval : bytesByInterval.entrySet()) {
            if (left <= interval.getValue()) {
                pass.setOlderThanSec(interval.getKey() * intervalSeconds).setTiedUntilSec((interval.getKey() + 1) * intervalSeconds - 1)
                        .setTiedBytesLeft(left);
                break;
            }
            left -= interval.getValue();
            pass.setOlderBytesLeft(pass.getOlderBytesLeft() + interval.getValue());
        }
        return pass.build();
    }

    /// Returns whether the copy is read, and charges it to the pass if so.
    static boolean select(Tier tier, VerifyPass.Builder pass, Item item) {
        if (!hasTurn(tier, item)) {
            return isDueAnyway(tier, pass, item);
        }
        long tried = tier.checks(item.file).triedSeconds();
        boolean older = tried < pass.getOlderThanSec();
        long left = older ? pass.getOlderBytesLeft() : pass.getTiedBytesLeft();
        long bytes = item.copy.storedBytes();
        // A file that is all holes has only its map, and costs nothing.
        if (tried > pass.getTiedUntilSec() || pass.getReadPercent() == 0 || (left <= 0 && bytes > 0)) {
            return false;
        }
        if (older) {
            pass.setOlderBytesLeft(left - bytes);
        } else {
            pass.setTiedBytesLeft(left - bytes);
        }
        return true;
    }

    private static boolean hasTurn(Tier tier, Item item) {
        return item.live && tier.damage(item.file) == null;
    }

    private static boolean isDueAnyway(Tier tier, VerifyPassOrBuilder pass, Item item) {
        return tier.damage(item.file) != null || pass.getSuspectTurnsList().contains(turn(item)) || isInRotation(pass, item.copy);
    }

    static boolean isInRotation(VerifyPassOrBuilder pass, TierCopy copy) {
        return Math.floorMod((long) copy.object().hashCode() - pass.getRotation(), 100) < pass.getReadPercent();
    }

    private static int turn(Item item) {
        return Math.floorMod(item.copy.object().hashCode(), 100);
    }

    /// Has this verification read the copy again if a snapshot needs it.
    static void suspect(VerifyPass.Builder pass, Item item) {
        if (!pass.getSuspectTurnsList().contains(turn(item))) {
            pass.addSuspectTurns(turn(item));
        }
    }

    /// Has the next verification read the copy again.
    static void remember(VerifyPass.Builder pass, Item item) {
        if (!pass.getDamagedTurnsList().contains(turn(item))) {
            pass.addDamagedTurns(turn(item));
        }
    }
}
