package dev.cairn.tier.health;

import dev.cairn.proto.BatchLine;
import dev.cairn.proto.HistoryPass;
import dev.cairn.proto.KeepState;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.PointState;
import dev.cairn.proto.SharedOut;
import dev.cairn.proto.TierStanding;
import dev.cairn.proto.TierTerms;
import dev.cairn.proto.VerifyPass;
import dev.cairn.text.Json;
import dev.cairn.tier.Batches;
import dev.cairn.tier.FeedCut;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.store.ObjectKeys;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.LongStream;
import org.jspecify.annotations.NullMarked;

/// Measures how far a tier is behind. A change is in the feed or in a batch until the store has it, so the age of the oldest one shows
/// a stall whatever its cause. No running agent is asked.
///
/// An inode has only the time of its last change. For one that never rests, this class remembers when it first saw work wait.
@NullMarked
public final class Backlog {
    private static final long NONE = Long.MAX_VALUE;
    private static final int ROWS_MAX = 5000;
    private static final Duration VERIFY_GRACE_MIN = Duration.ofDays(1);

    private final Tier tier;
    private final Map<Long, BatchLine> busy = new LinkedHashMap<>();
    private final Set<Long> busyInPoint = new HashSet<>();
    /// When the feed was last seen without work.
    private long emptySeconds;
    /// When work was first seen after agents had caught up at `caughtUpSeconds`.
    private long waitingSeconds = NONE;
    private long caughtUpSeconds;
    private long measuredSeconds;
    /// By the time of a cut, since when the work had been due that was seen overdue before it. An agent that has just started cannot
    /// know that, and gives its batch a later time.
    private final NavigableMap<Long, Long> dueBeforeCut = new TreeMap<>();

    public Backlog(Tier tier) {
        this.tier = tier;
    }

    public TierStanding measure(TierView view, long nowSeconds) throws IOException {
        var terms = Terms.read(view);
        long limit = Terms.lagLimitSeconds(terms);
        // Changes move from the feed to the batches, so this order misses none.
        long due = Math.min(dueInFeed(view, terms, nowSeconds), backdated(dueInBatches(view)));
        measuredSeconds = nowSeconds;
        var history = view.read("history", HistoryPass.newBuilder());
        long verified = view.read("verified", VerifyPass.newBuilder()).getFinishedSec();
        long unverified = nowSeconds - (verified != 0 ? verified : view.createdSeconds(Batches.PLACE));
        long every = terms.getVerifyEverySec();
        long grace = Math.max(Math.max(every, limit), VERIFY_GRACE_MIN.toSeconds());
        var point = view.read(PointFile.NAME, PointState.newBuilder());
        long pointAge = Math.abs(nowSeconds - (point.getCompleteSec() != 0 ? point.getCompleteSec() : terms.getPointSinceSec()));
        long pointSeconds = pointAge > history.getKeepSec() && history.getFromSec() > point.getCompleteSec() ? 0 : point.getCompleteSec();
        boolean isRecent = pointAge <= Math.max(2 * terms.getPointEverySec(), limit);
        busyInPoint.clear();
        if (pointSeconds != 0 && isRecent && !busy.isEmpty()) {
            findBusyInPoint(view, point.build());
        }
        return TierStanding.newBuilder().setLagSeconds(nowSeconds - Math.min(due, nowSeconds)).setLagLimitSeconds(limit)
                .setFromTimer(Terms.isFromTimer(terms)).setKeepFreePercent(terms.getKeepFreePercent())
                .setUnprotectedFiles(busy.values().stream()
                        .filter(line -> nowSeconds - line.getDueSec() > limit && !isInRecentPoint(line.getChange())).count())
                .setPointSec(pointSeconds).setPointOverdue(terms.getPointEverySec() != 0 && !isRecent)
                .setPointUnderWay(point.getUnderWay())
                .setVerifiedSec(verified).setVerifyOverdue(every != 0 && unverified > every + grace)
                .setHistoryKeepSec(history.getKeepSec()).setHistoryFromSec(history.getFromSec()).setHistoryVersions(history.getVersions())
                .setHistoryBytes(history.getBytes()).setHistoryLockedUntilSec(history.getLockedUntilSec())
                .addAllAnnouncements(KeepRules.announcements(view.read(KeepFile.NAME, KeepState.newBuilder()).build(), tier.name()))
                .setLocksExpiring(terms.getLockKeepSec() != 0 && nowSeconds - terms.getLockSinceSec() > limit
                        && history.getLockedUntilSec() < nowSeconds + terms.getLockKeepSec()).build();
    }

    /// The files that changed during the last attempt to copy them, as of the last [#measure].
    public List<Row> busyFiles() {
        return busy.values().stream().map(BatchLine::getChange).toList();
    }

    /// Whether one of the [#busyFiles] is protected all the same.
    public boolean isInRecentPoint(Row busyFile) {
        return busyInPoint.contains(busyFile.getIno());
    }

    /// A complete point has each file that the policy selected then. That includes a file that was busy by then, and one with an
    /// earlier copy. A later copy is better than the point's.
    private void findBusyInPoint(TierView view, PointState point) throws IOException {
        var selection = point.getCompleteCopying().isEmpty() ? point.getChain().getCopying() : point.getCompleteCopying();
        boolean selectsTheSame = selection.equals(view.read(Batches.PLACE, SharedOut.newBuilder()).getCopying());
        for (var line : busy.values()) {
            long ino = line.getChange().getIno();
            var file = view.file(ino);
            boolean hasCopy = file != null && tier.copy(file) != null && tier.damage(file) == null;
            if (point.getCompleteBusyInosList().contains(ino)
                    || (selectsTheSame && (hasCopy || line.getDueSec() < point.getCompleteSec()))) {
                busyInPoint.add(ino);
            }
        }
    }

    private long dueInFeed(TierView view, TierTerms terms, long nowSeconds) throws IOException {
        var cursor = view.read(Batches.PLACE, SharedOut.newBuilder()).build();
        if (cursor.getCaughtUpSec() != caughtUpSeconds || (caughtUpSeconds == 0 && cursor.getNextBatch() != 0)) {
            if (cursor.getCaughtUpSec() != 0 && waitingSeconds < measuredSeconds - terms.getMaxDelaySec()) {
                long cutSeconds = Math.min(cursor.getCaughtUpSec(), nowSeconds + Batches.AGAIN_AFTER.toSeconds());
                dueBeforeCut.putIfAbsent(cutSeconds, waitingSeconds + terms.getMaxDelaySec());
            }
            // Agents of earlier versions do not say when they catch up.
            caughtUpSeconds = cursor.getCaughtUpSec();
            waitingSeconds = NONE;
        }
        long changed = oldestChange(view, cursor, nowSeconds);
        if (changed == NONE && !cursor.getWaiting()) {
            emptySeconds = nowSeconds;
            waitingSeconds = NONE;
            return NONE;
        }
        waitingSeconds = Math.min(waitingSeconds, cursor.getWaiting() ? Math.min(nowSeconds, caughtUpSeconds) : nowSeconds);
        // A file may be older than the tier, or come from a machine whose clock is behind.
        long began = view.createdSeconds(cursor.getNextBatch() == 0 ? TierDirectory.POLICY : Batches.PLACE);
        long earliest = LongStream.of(emptySeconds, caughtUpSeconds, began).filter(seconds -> seconds <= nowSeconds).max().orElse(0);
        return Math.min(Math.clamp(changed, earliest, nowSeconds) + terms.getCopyAfterSec(), waitingSeconds + terms.getMaxDelaySec());
    }

    /// The time of the first change behind the cursor. It is the present if changes wait and none has a time.
    private long oldestChange(TierView view, SharedOut cursor, long nowSeconds) throws IOException {
        long found = NONE;
        var question = FeedCut.question(cursor);
        for (int rows = 0; rows < ROWS_MAX; ) {
            var reply = view.changes(question);
            for (var row : reply.getRowsList()) {
                if (FeedCut.isOwn(row)) {
                    continue;
                }
                var file = row.getOldDir() != 0 ? null : view.file(row.getIno());
                if (file == null || file.changedSeconds() > nowSeconds) {
                    found = nowSeconds;
                } else if (!FeedCut.isUnchanged(file, tier, cursor)) {
                    return file.changedSeconds();
                }
            }
            if (!reply.hasMore()) {
                return reply.getGap() != 0 ? nowSeconds : found;
            }
            question = question.toBuilder().setAt(reply.getMore()).build();
            rows += Math.max(1, reply.getRowsCount());
        }
        return nowSeconds;
    }

    /// The work of a cut is done once no batch is as old as the cut.
    private long backdated(long dueSeconds) {
        dueBeforeCut.headMap(dueSeconds).clear();
        return dueBeforeCut.values().stream().reduce(dueSeconds, Math::min);
    }

    private long dueInBatches(TierView view) throws IOException {
        long due = NONE;
        busy.clear();
        var unfinished = view.list(Batches.DIR).stream().filter(name -> name.matches("[0-9]+")).toList();
        for (var nr : unfinished) {
            var name = Batches.DIR + "/" + nr;
            long created = view.createdSeconds(name);
            for (var text : created == 0 ? List.<String>of() : view.lines(name)) {
                var line = Json.read(text, BatchLine.newBuilder()).build();
                if (line.getBusyVersion() != 0) {
                    var file = view.file(line.getChange().getIno());
                    var copy = file == null ? null : tier.copy(file);
                    // A restore finds a copy only when the batch that stored it has written the catalogue.
                    if (copy == null || copy.version() < line.getBusyVersion()
                            || unfinished.contains(Long.toString(ObjectKeys.batch(copy.object())))) {
                        busy.putIfAbsent(line.getChange().getIno(), line);
                    }
                } else if (line.hasChange() && !line.getReplaced()) {
                    // A time long after the batch's own comes from a wrong clock.
                    boolean plausible = line.getDueSec() != 0 && line.getDueSec() <= created + Batches.AGAIN_AFTER.toSeconds();
                    due = Math.min(due, plausible ? line.getDueSec() : created);
                }
                // Only the lines that were put off have times of their own.
                if (line.getNotBefore() == 0) {
                    break;
                }
            }
        }
        return due;
    }
}
