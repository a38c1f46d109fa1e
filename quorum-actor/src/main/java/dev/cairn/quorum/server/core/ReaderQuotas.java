package dev.cairn.quorum.server.core;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.util.TokenBucket;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongPredicate;
import org.jspecify.annotations.NullMarked;

/// Bounds what readers hold in the server's memory. A program gets an errno beyond a quota. A request is deferred, so that its
/// mount repeats it, only where room comes by itself.
///
/// Counting takes as long as the tables are large. So the counts are renewed only each second, and after a fixed number of additions.
@NullMarked
final class ReaderQuotas {
    /// These are for all mounts of one key together.
    static final int FILE_LOCKS_MAX = 4096;
    static final int FILE_LOCK_WAITS_MAX = 128;
    static final int OTHER_WAITS_MAX = 1024;
    /// Each request about recalls compares every listing that follows the queue with every waiter.
    static final int LISTINGS_MAX = 16;
    private static final int RECOUNT_AFTER = 64;
    private static final int LOCKS_RECOUNT_AFTER = 4096;
    /// A token pays for so many comparisons of two file locks, which take about a fifth of the token's time.
    private static final int COMPARISONS_PER_TOKEN = 256;
    private static final Duration TOKEN = Duration.ofNanos(20_000);
    private static final int TOKENS_MAX = 50_000;

    enum Verdict { ADMIT, DEFER, REFUSE, EVICT }

    private static final class Counts {
        final TokenBucket comparisons;
        int fileLocks;
        int fileLockWaits;
        int added = RECOUNT_AFTER;

        Counts(long nowNanos) {
            comparisons = new TokenBucket(TOKEN, TOKENS_MAX, nowNanos);
        }
    }

    private final ServerState state;
    private final ServerSettings settings;
    private final LockTable locks;
    private final FileLockDesk fileLocks;
    private final ArchiveDesk archive;
    private final HorizonDesk horizon;
    /// By the first rid of the key.
    private final Map<Long, Counts> counts = new HashMap<>();
    /// By rid, the cluster locks that a mount holds or waits for.
    private Map<Long, Integer> lockCounts = Map.of();
    private int locksAdded = LOCKS_RECOUNT_AFTER;

    ReaderQuotas(ServerState state, ServerSettings settings, LockTable locks, FileLockDesk fileLocks, ArchiveDesk archive,
            HorizonDesk horizon) {
        this.state = state;
        this.settings = settings;
        this.locks = locks;
        this.fileLocks = fileLocks;
        this.archive = archive;
        this.horizon = horizon;
    }

    /// For a request of a registered reader.
    Verdict judge(ServerRequest request, long nowNanos) {
        long rid = request.getRid();
        var register = request.getRegisterMount();
        var ofKey = ofKey(rid);
        return switch (request.getBodyCase()) {
            case ACQUIRE_LOCK -> hasRoomForLocks(rid, 1) ? Verdict.ADMIT : Verdict.DEFER;
            // Only a server that has yet to learn of them takes the locks that a mount lists.
            case REGISTER_MOUNT -> !locks.isUnknown(rid) || (hasRoomForLocks(rid, register.getHeldCount())
                    && counted(rid, register.getFileLocksCount(), nowNanos).fileLocks + register.getFileLocksCount() <= 2 * FILE_LOCKS_MAX)
                    ? Verdict.ADMIT : Verdict.EVICT;
            case LOCK_FILE -> fileLocks.isQueued(rid, request.getRequestNr()) ? Verdict.DEFER : judge(rid, request.getLockFile(), nowNanos);
            case AWAIT_CONTENTS -> archive.hasWaiter(rid, request.getAwaitContents().getWaiter()) || hasRoomForRecall(ofKey)
                    ? Verdict.ADMIT : Verdict.REFUSE;
            case LIST_WAITS -> !request.getListWaits().getFollow() || archive.hasQuestion(rid, request.getRequestNr())
                    || archive.questionCount(ofKey) < LISTINGS_MAX ? Verdict.ADMIT : Verdict.REFUSE;
            case GET_HORIZON -> horizon.questionCount(ofKey) < OTHER_WAITS_MAX ? Verdict.ADMIT : Verdict.DEFER;
            default -> Verdict.ADMIT;
        };
    }

    private static LongPredicate ofKey(long rid) {
        return other -> ReaderFilter.rid(other, 0) == ReaderFilter.rid(rid, 0);
    }

    private boolean hasRoomForRecall(LongPredicate ofKey) {
        if (archive.waiterCount(ofKey) >= OTHER_WAITS_MAX) {
            archive.forgetAnswered(ofKey);
        }
        return archive.waiterCount(ofKey) < OTHER_WAITS_MAX;
    }

    /// Each renewal tells a mount its share, and the mount then gives back what is above it.
    private boolean hasRoomForLocks(long rid, int more) {
        if (locksAdded >= LOCKS_RECOUNT_AFTER) {
            locksAdded = 0;
            lockCounts = locks.held();
            locks.waited().forEach((waiter, count) -> lockCounts.merge(waiter, count, Integer::sum));
        }
        boolean hasRoom = lockCounts.getOrDefault(rid, 0) <= 2 * settings.locks() / state.mounts().size();
        locksAdded += hasRoom ? more : 0;
        return hasRoom;
    }

    /// An unlock is never held back for a quota. But it can split a lock in two, so a reader that keeps growing is evicted.
    private Verdict judge(long rid, LockFile request, long nowNanos) {
        var held = counted(rid, 1 + request.getReturned().getLocksCount(), nowNanos);
        if (held.fileLocks > 2 * FILE_LOCKS_MAX || held.fileLockWaits > 4 * FILE_LOCK_WAITS_MAX) {
            return Verdict.EVICT;
        }
        boolean waits = request.getKind() == LockFile.Kind.WAIT
                && !fileLocks.inTheWay(request.getLock().toBuilder().setRid(rid).build()).isEmpty();
        // Other requests are queued only for a moment, as during a check.
        int waitsMax = waits ? FILE_LOCK_WAITS_MAX : 2 * FILE_LOCK_WAITS_MAX;
        if (request.getKind() != LockFile.Kind.UNLOCK && (held.fileLocks >= FILE_LOCKS_MAX || held.fileLockWaits >= waitsMax)) {
            return Verdict.REFUSE;
        }
        // Each request compares every waiter with the locks, and the search for a deadlock does so again for each waiter.
        long waiters = held.fileLockWaits + 1L;
        long returned = request.getReturned().getLocksCount();
        long comparisons = (held.fileLocks + returned) * (waiters * (waits ? waiters : 1) + returned);
        return held.comparisons.take(Math.min(comparisons / COMPARISONS_PER_TOKEN, TOKENS_MAX), nowNanos) ? Verdict.ADMIT : Verdict.DEFER;
    }

    private Counts counted(long rid, int more, long nowNanos) {
        long firstRid = ReaderFilter.rid(rid, 0);
        var held = counts.computeIfAbsent(firstRid, _ -> new Counts(nowNanos));
        if (held.added >= RECOUNT_AFTER) {
            held.added = 0;
            held.fileLocks = fileLocks.heldCount(ofKey(rid));
            held.fileLockWaits = fileLocks.waitCount(ofKey(rid));
        }
        held.added += more;
        return held;
    }

    /// Each second.
    void tick() {
        counts.keySet().removeIf(firstRid -> state.clientKeys().ofRid(firstRid).isEmpty());
        counts.values().forEach(held -> held.added = RECOUNT_AFTER);
        locksAdded = LOCKS_RECOUNT_AFTER;
    }
}
