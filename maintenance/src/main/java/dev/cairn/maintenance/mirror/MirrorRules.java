package dev.cairn.maintenance.mirror;

import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.MirrorSummary;
import dev.cairn.proto.SnapshotInfo;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// The rules about a mirror's name, its snapshots and its age.
@NullMarked
public final class MirrorRules {
    /// A mirror holds space at the source, so it cannot put the source's warning off for ever.
    public static final Duration AGE_LIMIT_MAX = Duration.ofDays(62);
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9_-]{0,31}");
    private static final String RECORD_PREFIX = "cairn.hide.mirror.";
    private static final long DAY_SECONDS = Duration.ofDays(1).toSeconds();

    private MirrorRules() {}

    public static boolean isName(String name) {
        return NAME.matcher(name).matches();
    }

    public static boolean isAgeLimit(Duration limit) {
        return limit.toSeconds() > 0 && limit.compareTo(AGE_LIMIT_MAX) <= 0;
    }

    public static boolean isRecord(String xattr) {
        return xattr.startsWith(RECORD_PREFIX);
    }

    public static boolean isTarget(MirrorRecord record) {
        return record.getDir() != 0;
    }

    static String xattrOf(MirrorRecord record) {
        return RECORD_PREFIX + (isTarget(record) ? "target." + record.getDir() : "source." + record.getName());
    }

    /// The random part tells it from every snapshot of another history, in which numbers and times may repeat.
    static String sourceSnapshot(String name, long random) {
        return "mirror-%s-%016x".formatted(name, random);
    }

    static boolean isSourceSnapshot(String name, String snapshot) {
        return snapshot.matches("mirror-" + name + "-[0-9a-f]{16}");
    }

    static String targetSnapshot(String name, int nr) {
        return "pulled-" + name + "-" + nr;
    }

    static boolean isTargetSnapshot(String name, String snapshot) {
        return snapshot.matches("pulled-" + name + "-[0-9]+");
    }

    /// Snapshots expire by their count, so neither a long outage nor a jump of the clock empties the list.
    ///
    /// @param all the target's snapshots, oldest first
    static List<String> expired(MirrorRecord record, List<SnapshotInfo> all) {
        var expired = new ArrayList<String>();
        var days = new HashSet<Long>();
        int count = 0;
        for (var snapshot : all.reversed()) {
            if (isTargetSnapshot(record.getName(), snapshot.getName())) {
                boolean isDaily = days.add(snapshot.getCreatedSeconds() / DAY_SECONDS) && days.size() <= record.getKeepDaily();
                if (++count > record.getKeepLast() && !isDaily && snapshot.getNr() != record.getHeld().getLocalNr()) {
                    expired.add(snapshot.getName());
                }
            }
        }
        return expired;
    }

    public static MirrorSummary summary(MirrorRecord record, long nowSeconds) {
        var held = record.getHeld();
        return MirrorSummary.newBuilder().setName(record.getName()).setRole(isTarget(record) ? "target" : "source")
                .setMomentSec(held.getCreatedSec()).setAgeLimitSeconds(record.getWarnAfterSec())
                .setAgeSeconds(Math.max(0, nowSeconds - (record.hasHeld() ? held.getCreatedSec() : record.getSinceSec())))
                .setSnapshot(isTarget(record) ? held.getLocalSnapshot() : held.getSnapshot()).build();
    }

    public static boolean isBehind(MirrorSummary mirror) {
        return mirror.getAgeSeconds() > mirror.getAgeLimitSeconds();
    }
}
