package dev.cairn.trees.mirror;

import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.MirrorRecordOrBuilder;
import dev.cairn.proto.MirrorSummary;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.text.Redaction;
import dev.cairn.transaction.SnapshotKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// The rules about a mirror's name, its snapshots and its age.
@NullMarked
public final class MirrorRules {
    /// A mirror holds space at the source, so it cannot put the source's warning off for ever.
    public static final Duration AGE_LIMIT_MAX = Duration.ofDays(62);
    /// A source has three snapshots for each at most, so a stolen key cannot use up the volume's 256.
    static final int MIRRORS_MAX = 32;
    /// A target's other snapshots are for pulls in progress, verifications and restores.
    static final int KEPT_SNAPSHOTS_MAX = 230;
    /// Two such lists must fit into a record. More failures suggest an outage, which should not thin the mirror out.
    static final int SKIPPED_MAX = 500;
    static final int DAILY_SNAPSHOTS_MAX = 2000;
    static final Duration RATIONED_EVERY = Duration.ofMinutes(30);
    /// The clocks of a volume's machines may differ so much.
    private static final Duration CLOCK_SKEW_MAX = Duration.ofMinutes(5);
    /// The shipped timer's pulls begin at least 50 minutes apart.
    private static final Duration COMPARE_FOR_MAX = Duration.ofMinutes(40);
    private static final Duration CHUNK_WAIT_MIN = Duration.ofHours(1);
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

    static String targetSnapshot(String name, int nr, boolean isPartial) {
        return SnapshotKind.pulledName(name, nr, isPartial);
    }

    /// The result is empty if every pull so far has skipped files.
    static MirrorMoment newestWhole(MirrorRecordOrBuilder record) {
        return record.getHeld().getSkippedCount() == 0 ? record.getHeld() : record.getWhole();
    }

    static MirrorRecord.Builder hold(MirrorRecord.Builder record, MirrorMoment moment) {
        return (moment.getSkippedCount() == 0 ? record.clearWhole() : record.setWhole(newestWhole(record))).setHeld(moment);
    }

    /// Each snapshot pauses all writers and uses up a number, and a stolen key could ask for them without end. So pulls are rationed on
    /// a day with very many snapshots. Hourly ones never notice. This notes the beginning of a new day in the record.
    static boolean admitPull(MirrorRecord.Builder record, int newestNr, long nowSeconds) {
        if (record.getDay() != nowSeconds / DAY_SECONDS || record.getDayFirstNr() == 0) {
            record.setDay(nowSeconds / DAY_SECONDS).setDayFirstNr(newestNr);
        }
        long lastSeconds = Math.max(record.getHeld().getCreatedSec(), record.getPending().getCreatedSec());
        return newestNr - record.getDayFirstNr() < DAILY_SNAPSHOTS_MAX || Math.abs(nowSeconds - lastSeconds) >= RATIONED_EVERY.toSeconds();
    }

    /// No warning covers the snapshot of a verification, so the mirror cannot keep that for ever.
    static boolean isPinned(SnapshotInfo snapshot, String verifying, long nowSeconds) {
        return snapshot.getName().equals(verifying)
                && Math.abs(nowSeconds - snapshot.getCreatedSeconds()) <= AGE_LIMIT_MAX.toSeconds();
    }

    /// Snapshots expire by their count, so neither a long outage nor a jump of the clock empties the list.
    ///
    /// @param all the target's snapshots, oldest first
    static List<String> expired(MirrorRecord record, MirrorMoment pinned, List<SnapshotInfo> all) {
        var needed = List.of(record.getHeld().getLocalNr(), newestWhole(record).getLocalNr(), pinned.getLocalNr());
        var expired = new ArrayList<String>();
        var days = new HashSet<Long>();
        int count = 0;
        for (var snapshot : all.reversed()) {
            if (SnapshotKind.PULLED.includes(snapshot, record.getName()) && snapshot.getNr() >= record.getFirstNr()) {
                boolean isDaily = days.add(snapshot.getCreatedSeconds() / DAY_SECONDS) && days.size() <= record.getKeepDaily();
                if (++count > record.getKeepLast() && !isDaily && !needed.contains(snapshot.getNr())) {
                    expired.add(snapshot.getName());
                }
            }
        }
        return expired;
    }

    /// How long a pull may take, if it has files to compare. The comparison must not make the mirror fall behind.
    static Duration compareFor(MirrorRecord record) {
        return Duration.ofSeconds(Math.min(COMPARE_FOR_MAX.toSeconds(), record.getWarnAfterSec() / 3));
    }

    /// Pulls that outlast the limit still compare for a while, or a busy mirror would never be healed.
    static Duration comparisonTime(Duration limit, Duration pulledFor) {
        return Collections.max(List.of(limit.minus(pulledFor), limit.dividedBy(4)));
    }

    /// How long a pull waits for one chunk. A cold tier needs hours, but a full source may never deliver while the pull's snapshot holds
    /// its deleted files. After this time the mirror is overdue anyway, and the next pull replaces that snapshot.
    static Duration chunkWait(MirrorRecord record) {
        return Duration.ofSeconds(Math.max(CHUNK_WAIT_MIN.toSeconds(), record.getWarnAfterSec()));
    }

    /// The later rounds have only the files that were postponed.
    static int comparedPercent(MirrorMoment moment) {
        var progress = moment.getComparison();
        long percent = progress.getRound() > 1 ? 99
                : 100 * (progress.getDone() - progress.getPostponed()) / Math.max(1, progress.getFiles());
        return moment.getCompared() ? 100 : Math.clamp(percent, 0, 99);
    }

    /// A moment in the future has no known age. It counts as overdue, so that everything which watches the age warns.
    public static MirrorSummary summary(MirrorRecord record, long nowSeconds) {
        var whole = newestWhole(record);
        long age = nowSeconds - (whole.getCreatedSec() != 0 ? whole.getCreatedSec() : record.getSinceSec());
        boolean isInFuture = age < -CLOCK_SKEW_MAX.toSeconds();
        var summary = MirrorSummary.newBuilder().setName(record.getName()).setRole(isTarget(record) ? "target" : "source")
                .setMomentSec(whole.getCreatedSec()).setAgeLimitSeconds(record.getWarnAfterSec())
                .setAgeSeconds(isInFuture ? record.getWarnAfterSec() + 1 : Math.max(0, age)).setMomentInFuture(isInFuture)
                .setSnapshot(isTarget(record) ? whole.getLocalSnapshot() : record.getHeld().getSnapshot())
                .setSkippedFiles(record.getHeld().getSkippedCount());
        if (isTarget(record) && record.hasHeld() && !record.getHeld().getCompared()) {
            summary.setUncompared(true).setComparedPercent(comparedPercent(record.getHeld()));
            if (!record.getHeld().getComparison().getProblem().isEmpty()) {
                summary.setComparisonProblem(record.getHeld().getComparison().getProblem());
            }
        }
        if (!record.getObstacle().isEmpty()) {
            summary.setObstacle(Redaction.withDetails("its last pull has failed", record.getObstacle()));
        }
        return summary.build();
    }

    /// Both sites know a mirror by its name and its token, and a new directory has a new token.
    public static String startOver(String name) {
        return "to start over, run 'cairn mirror forget %s DIR' here, and the same for the source's mount at the source".formatted(name);
    }

    public static boolean isBehind(MirrorSummary mirror) {
        return mirror.getAgeSeconds() > mirror.getAgeLimitSeconds();
    }
}
