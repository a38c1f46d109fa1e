package dev.cairn.tier;

import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.SharedOut;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Takes the next changes that are due from the change feed.
///
/// An inode that changes again moves to the end of the feed, so a cut ends before the first commit with an inode that is not quiet yet.
/// The row of a removed name never moves, and therefore never ends a cut. Once changes have waited for `copy.max-delay`, cuts take
/// everything until they reach the end of the feed.
@NullMarked
public final class FeedCut {
    /// In JSON the held rows must fit into one extended attribute. If there are more, all are taken.
    private static final int HELD_BYTES_MAX = 40_000;
    private static final int JSON_BYTES_PER_ROW = 150;

    /// The changes that are due.
    final List<Row> rows = new ArrayList<>();
    /// The ends of files whose successors are neither quiet nor copied. A batch would copy the successor, and so every save of an editor.
    final Set<Row> held = new LinkedHashSet<>();
    /// The version of the volume in which the cut began.
    long manifest;
    private final Volume volume;
    private final Tier tier;
    private final SharedOut from;
    private final long nowSeconds;
    private final long quietSeconds;
    private final Policy.Copying policy;

    /// @param hurry take young changes too
    FeedCut(Volume volume, Tier tier, SharedOut from, Policy.Copying policy, boolean hurry, long nowSeconds) {
        this.volume = volume;
        this.tier = tier;
        this.from = from;
        this.policy = policy;
        this.nowSeconds = nowSeconds;
        boolean overdue = Math.abs(nowSeconds - from.getCaughtUpSec()) >= policy.maxDelay().toSeconds();
        quietSeconds = hurry || overdue ? 0 : policy.after().toSeconds();
    }

    /// Asks for the changes behind a cursor.
    public static ListChanges question(SharedOut cursor) {
        var question = ListChanges.newBuilder().setSince(cursor.getSince()).setFrom(cursor.getFrom());
        return (cursor.hasAt() ? question.setAt(cursor.getAt()) : question).build();
    }

    /// Whether the row is about the tiers' own files, which no tier copies.
    public static boolean isOwn(Row row) {
        return (row.getPath().isEmpty() ? row.getOldPath() : row.getPath()).toStringUtf8().startsWith(Batches.OWN_FILES);
    }

    /// Whether a file is in the feed only because its blocks were released or staged. While changes wait, every copied file
    /// counts as such: its copy may have moved it behind a young file, and only `copy.max-delay` bounds that wait.
    public static boolean isUnchanged(TierFile file, Tier tier, SharedOut cursor) {
        return (cursor.getWaiting() || file.changedSeconds() <= cursor.getCaughtUpSec()) && tier.hasCurrentCopy(file);
    }

    /// Fills [#rows] and [#held], and returns the cursor behind them.
    SharedOut take(List<Row> heldBefore) throws IOException {
        var next = read().toBuilder();
        rows.addAll(0, heldBefore);
        if (quietSeconds > 0) {
            holdReplaced();
        }
        return (next.getWaiting() || !held.isEmpty() ? next.setWaiting(true) : next.setCaughtUpSec(nowSeconds)).build();
    }

    private SharedOut read() throws IOException {
        var start = from.toBuilder().setWaiting(true).build();
        var at = start;
        while (true) {
            var reply = volume.changes(question(at));
            manifest = manifest == 0 ? reply.getManifest() : manifest;
            if (reply.getGap() != 0) {
                // Removed names have been forgotten, so the present tree is all that can be known.
                start = start.toBuilder().setSince(0).setFrom(1).clearAt().build();
                at = start;
                rows.clear();
                continue;
            }
            // A pass that an earlier cut began knows neither the order nor the removed names behind its horizon.
            long horizon = start.hasAt() ? start.getAt().getHorizon() : Long.MAX_VALUE;
            var page = reply.getRowsList().stream().takeWhile(row -> row.getSeq() <= horizon).toList();
            for (var row : page) {
                if (isOwn(row)) {
                    continue;
                }
                if (row.getOldDir() == 0 && quietSeconds > 0 && isYoung(readable(row.getIno()))) {
                    // The next cut reads this commit again, and must not find rows that have been taken.
                    rows.removeIf(taken -> taken.getSeq() >= row.getSeq());
                    return rows.isEmpty() && start.hasAt() ? start : before(at, row.getSeq());
                }
                rows.add(row);
            }
            if (start.hasAt() && (page.size() < reply.getRowsCount() || !reply.hasMore())) {
                start = before(at, horizon + 1);
                at = start;
            } else if (reply.hasMore()) {
                at = at.toBuilder().setAt(reply.getMore()).build();
            } else {
                return at.toBuilder().setSince(reply.getNextSince()).setFrom(reply.getNextFrom()).clearAt().clearWaiting().build();
            }
            if (rows.size() >= Batches.ROWS) {
                return at;
            }
        }
    }

    private static SharedOut before(SharedOut cursor, long seq) {
        return cursor.toBuilder().setFrom(Math.max(seq, cursor.getSince() + 1)).clearAt().build();
    }

    private void holdReplaced() throws IOException {
        var young = new HashMap<DirectoryEntry, Boolean>();
        long bytes = 0;
        for (var row : rows) {
            if (row.getWhat() != ListChangesReply.What.DELETED) {
                continue;
            }
            var link = DirectoryEntry.removedBy(row);
            if (!young.containsKey(link)) {
                young.put(link, hasYoungHolder(link));
            }
            if (young.getOrDefault(link, false) && held.add(row)) {
                bytes += JSON_BYTES_PER_ROW + 2L * row.getOldPath().size();
            }
        }
        if (bytes > HELD_BYTES_MAX) {
            held.clear();
        }
        rows.removeAll(held);
    }

    private boolean hasYoungHolder(DirectoryEntry link) {
        try {
            long holder = link.holder(volume);
            var file = holder == 0 ? null : volume.file(holder);
            return file != null && file.regular() && isYoung(file) && tier.copy(file) == null;
        } catch (IOException reportedByTheBatch) {
            return false;
        }
    }

    /// A time far ahead comes from a wrong clock, and nothing waits for it.
    private boolean isYoung(@Nullable TierFile file) {
        return file != null && Math.abs(nowSeconds - file.changedSeconds()) < quietSeconds;
    }

    /// An inode that cannot be read goes into the batch, which defers it and says why.
    private @Nullable TierFile readable(long ino) {
        try {
            return volume.file(ino);
        } catch (IOException reportedByTheBatch) {
            return null;
        }
    }

    /// Since when the oldest of the [#rows] is due.
    long dueSeconds() {
        long changed = rows.stream().filter(row -> row.getOldDir() == 0).map(row -> readable(row.getIno())).filter(Objects::nonNull)
                .filter(file -> !isUnchanged(file, tier, from)).mapToLong(TierFile::changedSeconds).findFirst().orElse(nowSeconds);
        long due = Math.max(changed, from.getCaughtUpSec()) + policy.after().toSeconds();
        return Math.min(nowSeconds, from.getWaiting() ? Math.min(due, from.getCaughtUpSec() + policy.maxDelay().toSeconds()) : due);
    }
}
