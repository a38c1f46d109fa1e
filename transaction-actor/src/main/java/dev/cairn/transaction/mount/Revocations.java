package dev.cairn.transaction.mount;

import dev.cairn.proto.LockName;
import dev.cairn.proto.RevokeLock;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.mount.Waits.Parked;
import dev.cairn.transaction.state.InodeGroups;
import dev.cairn.transaction.state.Lock;
import dev.cairn.transaction.state.LockClient;
import dev.cairn.transaction.state.Transactions;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/// Gives locks back that other mounts want, and those that are too many. On the mount's thread.
///
///     revoked --[it has had its time]--> no new users --[last one gone]--> [kernel told] --> [changes under it committed] --> released
///
/// The commit gives the lock back by itself ([LockClient#goingWithCommit]), so that the next holder waits for one message and not for three.
///
/// **Locked pages.** The kernel cannot drop a page that somebody is just reading or writing, and that operation may have come too late
/// for the lock. So when the kernel takes long, operations of that kind are let in under the old lock. What comes after
/// the kernel was told may leave pages behind that it has passed already: then it is told again. The same goes for a lookup that
/// keeps the kernel from reading a listing.
final class Revocations {
    private static final Duration PAGES_DROPPED_WITHIN = Duration.ofNanos(500_000);

    /// Most hand-overs are quicker, and disturb no read.
    private static final Duration READS_YIELD_AFTER = Duration.ofMillis(50);

    private static final int IDLE_GOING_MAX = 32;

    private final MountSettings settings;
    private final Effects effects;
    private final Transactions transactions;
    private final LockRequests requests;
    private final Commits commits;
    private final Operations operations;
    private final Map<Lock, Long> wanted;
    /// Locks that are too many, to be given back one after the other, and how many of them are going: the kernel is told of each.
    private final ArrayDeque<Lock> idle = new ArrayDeque<>();
    private int idleGoing;
    private boolean watchesSlowReads;

    Revocations(MountSettings settings, Effects effects, Transactions transactions, LockRequests requests, Commits commits, Operations operations) {
        this.settings = settings;
        this.effects = effects;
        this.transactions = transactions;
        this.requests = requests;
        this.commits = commits;
        this.operations = operations;
        wanted = transactions.locks.wanted;
    }

    void revoke(RevokeLock revoke) {
        var lock = transactions.locks.get(LockClient.id(revoke.getName()));
        if (lock.questions > 0) lock.holdTime.used(effects.nowNanos);
        if (lock.held == LockMode.READ && operations.isKeptByWaiter(lock)) lock.holdTime.postpone(effects.nowNanos);
        var stays = lock.holdTime.remaining(effects.nowNanos);
        if (stays.isPositive() && !lock.revoked && lock.held != null && revoke.getSeq() == lock.seq) {
            effects.after(stays, () -> revoke(revoke));
            return;
        }
        // Now somebody waits for it.
        if (lock.idle) noLongerIdle(lock);
        if (transactions.locks.revoke(revoke) != null) {
            wanted.put(lock, effects.nowNanos);
            giveBack(lock);
        }
        watchSlowReads();
    }

    private void watchSlowReads() {
        if (watchesSlowReads || wanted.isEmpty() || operations.isClosed()) return;
        watchesSlowReads = true;
        effects.after(READS_YIELD_AFTER, () -> {
            watchesSlowReads = false;
            var late = wanted.keySet().stream().filter(lock -> effects.nowNanos - wanted.get(lock) >= READS_YIELD_AFTER.toNanos()).toList();
            if (!late.isEmpty()) settings.listener().othersWait();
            late.forEach(operations::yieldLock);
            watchSlowReads();
        });
    }

    /// The server has room for so many locks of this mount.
    void giveBackIdle(int most) {
        if (idle.isEmpty()) idle.addAll(transactions.locks.tooMany(most));
        nextIdle();
    }

    private void nextIdle() {
        while (!idle.isEmpty() && idleGoing < IDLE_GOING_MAX) {
            var lock = idle.poll();
            // Much may have happened since it was found.
            if (!LockClient.isIdle(lock) || !transactions.mayHandOver(lock)) continue;
            lock.idle = lock.revoked = true;
            lock.keep = null;
            idleGoing++;
            wanted.put(lock, effects.nowNanos);
            giveBack(lock);
        }
    }

    private void noLongerIdle(Lock lock) {
        lock.idle = false;
        idleGoing--;
        effects.later(this::nextIdle);
    }

    /// A writer that waits for an answer is not idle. Otherwise machines that append in turn would hand the lock over at every write.
    <T> Consumer<T> busyUntil(long ino, Consumer<T> answered) {
        var lock = transactions.locks.get(LockClient.id(LockName.Kind.INODE_GROUP, ino / InodeGroups.INODES));
        transactions.locks.forget(lock);        // in case it has gone already
        lock.questions++;
        return answer -> {
            lock.questions--;
            lock.holdTime.used(effects.nowNanos);
            answered.accept(answer);
        };
    }

    /// The last user has gone, or a transaction has passed: perhaps the lock can go.
    void giveBack(Lock lock) {
        if (!lock.revoked || lock.tellingKernel || lock.releasedBy != 0 || lock.used()) return;
        var name = LockClient.name(lock.id);
        if (name.getKind() == LockName.Kind.INODE_GROUP && lock.held != null && !lock.kernelTold) {
            tellKernel(lock, name.getGroup() * InodeGroups.INODES);
            return;
        }
        lock.kernelTold = true;
        if (!transactions.mayHandOver(lock)) {
            // Without open changes the running commit is enough, and a further one would hold up the next fsync.
            if (transactions.hasOpenChanges(lock)) commits.soon();
            return;
        }
        if (lock.held == LockMode.WRITE) transactions.stopCarrying();
        requests.release(LockClient.release(lock), !lock.idle);
        release(lock);
        operations.released(lock);
    }

    private void tellKernel(Lock lock, long first) {
        lock.tellingKernel = true;
        var telling = new Telling(lock, operations.waitingFor(lock, Operation::locksPages));
        effects.after(PAGES_DROPPED_WITHIN, telling::takesLong);
        settings.listener().revoked(first, first + InodeGroups.INODES - 1, lock.keep != null, () -> effects.later(telling::ended));
    }

    /// The kernel is dropping what it has cached under a lock.
    private final class Telling {
        private final Lock lock;
        /// Who had pages locked before the kernel was told: it waits for those, and drops the pages then.
        private final List<Parked> before;
        private final boolean keepsReading;
        private boolean over, again;

        Telling(Lock lock, List<Parked> before) {
            this.lock = lock;
            this.before = before;
            keepsReading = lock.keep != null;
        }

        void takesLong() {
            if (over) return;
            for (var waiter : operations.waitingFor(lock, operation -> operation.locksPages() || operation.holdsUpListing())) {
                // It needs more than this mount has, which only comes after the release.
                if (!lock.covers(waiter.lacking().lockMode)) {
                    ended();
                    return;
                }
                again |= !before.contains(waiter);
                operations.letIn(waiter, lock);
            }
            effects.after(PAGES_DROPPED_WITHIN, this::takesLong);
        }

        void ended() {
            if (over) return;
            over = true;
            lock.tellingKernel = false;
            lock.kernelTold = !again && keepsReading == (lock.keep != null);
            giveBack(lock);
        }
    }

    private void release(Lock lock) {
        long since = wanted.remove(lock);
        if (lock.idle) noLongerIdle(lock);
        else settings.meters().revokes.record(effects.nowNanos - since, TimeUnit.NANOSECONDS);
        transactions.locks.givenBack(lock);
    }

    /// A transaction has passed.
    void passed() {
        if (wanted.isEmpty()) return;
        var gone = wanted.keySet().stream().filter(lock -> lock.releasedBy != 0).toList();
        if (!gone.isEmpty()) transactions.stopCarrying();
        gone.forEach(this::release);
        gone.forEach(operations::released);
        List.copyOf(wanted.keySet()).forEach(this::giveBack);
    }

    /// What other mounts wait for, longest first.
    List<MountStatus.Wait> waits(long nowNanos) {
        var waits = new ArrayList<MountStatus.Wait>();
        wanted.forEach((lock, since) -> {
            if (!waits.isEmpty() || lock.idle) return;
            var why = lock.used() ? "operations that use it" : lock.tellingKernel ? "the kernel to drop what it has cached" : "a commit";
            waits.add(new MountStatus.Wait("another mount's use of lock " + LockClient.text(lock.id), why, wanted.size(),
                    Duration.ofNanos(nowNanos - since)));
        });
        return waits;
    }
}
