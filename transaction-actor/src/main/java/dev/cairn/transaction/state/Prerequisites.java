package dev.cairn.transaction.state;

import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.items.Selection;
import dev.cairn.transaction.run.Needs;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;

/// What the last attempt of an operation lacked, and what it keeps until the next one; filled by the [Attempt] that threw
/// [NotReady], read by [Operations].
public final class Prerequisites {
    /// BLOCKS unless something else was noted: missing blocks are noted in the needs. SPACE is data blocks that a commit brings, DISCARD
    /// those that are still being discarded, FREED those that an agent or another mount is freeing.
    /// DELETION: those of files that this mount is still deleting. SEQ: the open transaction has none.
    public enum Kind {
        BLOCKS(Waiting.BLOCKS), MANIFEST(Waiting.MANIFEST), LOCK(Waiting.LOCK), COMMIT(Waiting.COMMIT), MERGE(Waiting.MERGE),
        SPACE(Waiting.SPACE), DISCARD(Waiting.SPACE), DELETION(Waiting.SPACE), FREED(Waiting.FREED),
        LEASE(Waiting.SERVER), SEQ(Waiting.SERVER), ANSWER(Waiting.SERVER), HORIZON(Waiting.HORIZON), LIMIT(Waiting.HORIZON),
        SNAPSHOT(Waiting.SNAPSHOT);

        /// Its name in the status and in metrics.
        public final Waiting shownAs;

        Kind(Waiting shownAs) {
            this.shownAs = shownAs;
        }
    }

    private static final int SELECTIONS_MAX = 128;

    public Kind kind = Kind.BLOCKS;
    public Needs needs = new Needs();
    /// A block was missing, so [Tx#want] looks for more of them. Before that it does nothing: mostly everything is in memory,
    /// and would be looked up twice.
    public boolean looksAhead;
    public long lockId;
    public LockMode lockMode;
    /// The ids of locks that are asked for together with that one, to read. The operation is not their user, so their order does not matter.
    public final Set<Long> locksAhead = new TreeSet<>();
    /// For [Kind#COMMIT] and [Kind#SPACE]: the transaction that must pass, which is the open one or the frozen one.
    public Transaction mustPass;
    /// It has been delayed once for merge debt, and is not again.
    public boolean slowedDown;
    /// Locks that the operation uses between two attempts. While it waits for one, these are all below it: mounts that need
    /// several locks take them in the same order, and so never wait for each other in a circle.
    private final ArrayList<Lock> locks = new ArrayList<>();
    /// Everything up to this seq is committed, on every mount; 0 when it has not been asked for.
    public long horizon;
    /// Whose limit is in the way, for all that this mount knows.
    public Total limited;
    /// All mounts have to commit before it is counted.
    public boolean allCommit;
    /// What to ask the server, and what it has answered.
    public ServerRequest.Builder question;
    public ServerReply answer;
    /// How many manifests were asked for in turn because blocks were stale.
    public int staleManifests;
    /// How often the operation has given its locks up for another mount.
    public int yields;
    /// Selections that an attempt could not finish; null: none.
    private Map<Selection, Selection.Progress> selections;

    Selection.Progress progress(Selection selection) {
        var progress = selections == null ? null : selections.get(selection);
        return progress == null ? new Selection.Progress(selection.first()) : progress;
    }

    void remember(Selection selection, Selection.Progress progress) {
        // Outdated versions pile up while a range keeps changing.
        if (selections == null || selections.size() > SELECTIONS_MAX) selections = new HashMap<>();
        selections.put(selection, progress);
    }

    /// The attempt used these and is over. Those from `below` on are let go.
    public void keepLocks(List<Lock> used, long below, Consumer<Lock> free) {
        for (int i = locks.size() - 1; i >= 0; i--) if (locks.get(i).id >= below) letGo(locks.remove(i), free);
        for (int i = 0; i < used.size(); i++) {
            if (used.get(i).id < below) keep(used.get(i));
        }
    }

    public boolean keeps(Lock lock) {
        return locks.contains(lock);
    }

    /// It has been granted: nothing takes it away before the operation has had its attempt.
    public void keep(Lock lock) {
        if (locks.contains(lock)) return;
        lock.use();
        locks.add(lock);
    }

    /// Ends the operation. The object may serve another one.
    ///
    /// @param free told of locks that have no users any more and are wanted back
    public void end(Consumer<Lock> free) {
        for (int i = locks.size() - 1; i >= 0; i--) letGo(locks.remove(i), free);
        needs.clear();
        locksAhead.clear();
        selections = null;
        mustPass = null;
        slowedDown = false;
        looksAhead = false;
        staleManifests = 0;
        yields = 0;
        horizon = 0;
        answer = null;
    }

    private static void letGo(Lock lock, Consumer<Lock> free) {
        if (lock.release() && lock.revoked) free.accept(lock);
    }

    NotReady lock(long id, LockMode mode) {
        lockId = id;
        lockMode = mode;
        return of(Kind.LOCK);
    }

    public NotReady of(Kind lacked) {
        kind = lacked;
        return NotReady.INSTANCE;
    }

    public NotReady untilPassed(Kind lacked, Transaction transaction) {
        mustPass = transaction;
        return of(lacked);
    }

    NotReady limit(Total total, boolean afterAllCommits) {
        limited = total;
        allCommit = afterAllCommits;
        return of(Kind.LIMIT);
    }

    public NotReady answer(ServerRequest.Builder asked) {
        question = asked;
        return of(Kind.ANSWER);
    }
}
