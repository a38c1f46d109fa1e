package dev.cairn.quorum.server.core;

import dev.cairn.proto.HeldLock;
import dev.cairn.proto.InodeGrant;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.transaction.FreshGroups;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;

/// Who holds which cluster lock, and who waits for it. Soft state: a new term begins with an empty table, and the mounts
/// bring what they hold.
///
///     free --acquire--> held --revoke sent, released--> free or weaker
///                       held --released by itself-----> free or weaker
///
/// Requests for one lock are served in the order in which they came. A request that conflicts with holders makes them
/// be asked to give way, and waits; nobody overtakes it, so it is granted as soon as they have answered. Readers share;
/// who writes is alone.
///
/// **Who looks writes next.** To create a file a mount first looks for the name. Where two mounts take turns, each would have the lock handed over
/// twice: to read, then to write. A lock that has seen this some times goes over to write at once, until somebody gives it back unchanged.
///
/// Each grant has a seq of its own: what is said about an earlier one, late or twice, counts for nothing.
final class LockTable {
    sealed interface Effect {
        /// Tell the mount that it holds the lock in `mode`, which may be more than it asked for.
        record Grant(long rid, long requestNr, LockName name, LockMode mode, long seq) implements Effect {}

        record Revoke(long rid, LockName name, LockMode keep, long seq) implements Effect {}
    }

    private record Waiter(long rid, long requestNr, LockMode mode) {}

    /// @param guessed it has asked to read, and may write
    private record Holder(LockMode mode, long seq, boolean guessed) {}

    private static final class Lock {
        final LockName name;
        final TreeMap<Long, Holder> holders = new TreeMap<>();
        final ArrayDeque<Waiter> waiters = new ArrayDeque<>(0);
        /// Revokes that have not been answered: by rid, what the holder may keep.
        final TreeMap<Long, LockMode> revoked = new TreeMap<>();
        /// How often a mount had to ask again to write after another one had written; below 0 after a wrong guess.
        int looksThenWrites;
        /// A stream that takes its lock back from `ls -l` does not take turns with it.
        long lastWriterRid;

        Lock(LockName name) {
            this.name = name;
        }

        boolean isFree() {
            return holders.isEmpty() && waiters.isEmpty();
        }
    }

    private record Id(int kind, long group) implements Comparable<Id> {
        static Id of(LockName name) {
            return new Id(name.getKindValue(), name.getGroup());
        }

        @Override
        public int compareTo(Id other) {
            return kind != other.kind ? Integer.compare(kind, other.kind) : Long.compareUnsigned(group, other.group);
        }
    }

    private static final int LOOKS_THEN_WRITES = 2, WRONG = -8;
    /// Each request searches the lock's queue, so a reader must not make that long.
    private static final int READER_WAITERS_MAX = 2;

    private final LongSupplier seqs;
    private final BooleanSupplier alone;
    private final LongPredicate isReader;
    private BiConsumer<Long, Long> groupHeld = (_, _) -> {};
    private final TreeMap<Id, Lock> locks = new TreeMap<>();
    /// Has all locks with unanswered revokes, so that no tick has to go through the others.
    private final TreeMap<Id, Lock> revoking = new TreeMap<>();
    /// Locks that came with inode numbers and nobody else has asked for yet.
    private final FreshGroups fresh = new FreshGroups();
    private final Set<Long> freshSeen = new HashSet<>();
    /// Mounts of earlier terms that have not said yet what they hold: until then, only one of them alone gets anything.
    private final TreeSet<Long> unknown = new TreeSet<>();

    /// @param seqs  gives a seq for each grant
    /// @param alone whether the volume has one mount: it may write wherever it reads, and asks once
    /// @param isReader by rid. A reader never gets a lock to write
    LockTable(LongSupplier seqs, BooleanSupplier alone, LongPredicate isReader) {
        this.isReader = isReader;
        this.seqs = seqs;
        this.alone = alone;
    }

    /// The listener gets the rid and the group of each new holder. It hears of a fresh group only when somebody names that.
    void onGroupHeld(BiConsumer<Long, Long> listener) {
        groupHeld = listener;
    }

    private void hold(Lock lock, long rid, Holder holder) {
        lock.holders.put(rid, holder);
        if (lock.name.getKind() == LockName.Kind.INODE_GROUP) groupHeld.accept(rid, lock.name.getGroup());
    }

    // ---- a new term

    void expect(Collection<Long> rids) {
        unknown.addAll(rids);
    }

    boolean isUnknown(long rid) {
        return unknown.contains(rid);
    }

    boolean allKnown() {
        return unknown.isEmpty();
    }

    /// A part of what the mount holds. Mounts that got their locks from the same server cannot contradict each other.
    void told(long rid, List<HeldLock> held, List<InodeGrant> freshGroups) {
        for (var one : held) hold(locks.computeIfAbsent(Id.of(one.getName()), _ -> new Lock(one.getName())), rid, new Holder(one.getMode(), one.getSeq(), false));
        for (var grant : freshGroups) fresh(rid, grant);
    }

    /// The mount has said all that it holds.
    List<Effect> known(long rid) {
        return unknown.remove(rid) ? serveAll(_ -> {}) : List.of();
    }

    /// The mount gets these inode numbers, and their locks. An answer that is repeated gives nothing twice.
    void fresh(long rid, InodeGrant grant) {
        if (grant.getGroups() > 0 && freshSeen.add(grant.getFirstGroup())) fresh.add(FreshGroups.Range.of(rid, grant));
    }

    /// Whether some mount waits only because others have not said what they hold.
    boolean waitsForUnknown() {
        return !unknown.isEmpty() && locks.values().stream()
                .anyMatch(lock -> !lock.waiters.isEmpty() && othersUnknown(lock.waiters.peek().rid()));
    }

    // ---- requests

    private Lock lock(LockName name) {
        var lock = locks.computeIfAbsent(Id.of(name), _ -> new Lock(name));
        var owner = name.getKind() == LockName.Kind.INODE_GROUP ? fresh.take(name.getGroup()) : null;
        if (owner != null) hold(lock, owner.rid(), new Holder(LockMode.LOCK_WRITE, owner.seq(), false));
        return lock;
    }

    List<Effect> acquire(long rid, long requestNr, LockName name, LockMode mode) {
        var lock = lock(name);
        var held = lock.holders.get(rid);
        if (held != null && !lock.revoked.containsKey(rid) && union(held.mode, mode) == held.mode)
            return List.of(new Effect.Grant(rid, requestNr, name, held.mode, held.seq));
        if (isReader.test(rid) && lock.waiters.stream().filter(waiter -> waiter.rid() == rid).count() >= READER_WAITERS_MAX) return List.of();
        if (lock.waiters.stream().noneMatch(waiter -> waiter.rid() == rid && waiter.requestNr() == requestNr))
            lock.waiters.add(new Waiter(rid, requestNr, mode));
        var effects = new ArrayList<Effect>();
        serve(lock, effects);
        return effects;
    }

    /// The mount keeps at most `keep` of the grant `seq` from now on, asked or not.
    ///
    /// @param changed whether it has changed something under it
    List<Effect> release(long rid, LockName name, LockMode keep, long seq, boolean changed) {
        var lock = lock(name);
        var held = lock.holders.get(rid);
        if (held != null && held.seq == seq) {
            if (held.guessed && !changed) lock.looksThenWrites = WRONG;
            if (keep == LockMode.LOCK_NONE) lock.holders.remove(rid);
            else lock.holders.put(rid, new Holder(keep, seq, false));
            lock.revoked.remove(rid);
        }
        var effects = new ArrayList<Effect>();
        serve(lock, effects);
        forgetIfFree(lock);
        return effects;
    }

    /// The mount is gone, and its I/O is refused: whatever it held is free.
    List<Effect> drop(long rid) {
        unknown.remove(rid);
        fresh.drop(rid);
        return serveAll(lock -> {
            lock.holders.remove(rid);
            lock.revoked.remove(rid);
            if (!lock.waiters.isEmpty()) lock.waiters.removeIf(waiter -> waiter.rid() == rid);
        });
    }

    /// Revokes that wait for their answers, to be sent once more: the first one may have been lost with a connection.
    List<Effect> unanswered() {
        var effects = new ArrayList<Effect>();
        revoking.values().removeIf(lock -> lock.revoked.isEmpty());
        for (var lock : revoking.values())
            lock.revoked.forEach((rid, keep) -> effects.add(new Effect.Revoke(rid, lock.name, keep, lock.holders.get(rid).seq)));
        return effects;
    }

    // ---- serving

    /// @param first done with each lock: there may be hundreds of thousands, and they are gone through once
    private List<Effect> serveAll(Consumer<Lock> first) {
        var effects = new ArrayList<Effect>();
        for (var all = locks.values().iterator(); all.hasNext(); ) {
            var lock = all.next();
            first.accept(lock);
            serve(lock, effects);
            if (lock.isFree()) all.remove();
        }
        return effects;
    }

    private void serve(Lock lock, List<Effect> effects) {
        while (!lock.waiters.isEmpty()) {
            var first = lock.waiters.peek();
            if (othersUnknown(first.rid())) return;
            var held = lock.holders.get(first.rid());
            boolean mayWrite = !isReader.test(first.rid());
            boolean guessed = mayWrite && first.mode() == LockMode.LOCK_READ && lock.looksThenWrites >= LOOKS_THEN_WRITES
                    && lock.holders.values().stream().allMatch(holder -> holder.mode == LockMode.LOCK_WRITE);
            var wanted = guessed || (mayWrite && alone.getAsBoolean()) ? LockMode.LOCK_WRITE
                    : held == null ? first.mode() : union(held.mode, first.mode());
            boolean hasLooked = held != null && wanted != held.mode && lock.holders.size() == 2 && lock.lastWriterRid != first.rid();
            boolean clear = true;
            for (var holder : lock.holders.entrySet()) {
                if (holder.getKey() == first.rid() || compatible(holder.getValue().mode, wanted)) continue;
                clear = false;
                var keep = wanted == LockMode.LOCK_READ ? LockMode.LOCK_READ : LockMode.LOCK_NONE;
                var asked = lock.revoked.get(holder.getKey());
                // A stronger demand replaces one that is under way; a weaker one is contained in it.
                if (asked == keep || asked == LockMode.LOCK_NONE) continue;
                if (hasLooked) lock.looksThenWrites++;
                lock.revoked.put(holder.getKey(), keep);
                revoking.put(Id.of(lock.name), lock);
                effects.add(new Effect.Revoke(holder.getKey(), lock.name, keep, holder.getValue().seq));
            }
            // Its own answer to an earlier revoke is still on its way and would take back what is granted now.
            if (!clear || lock.revoked.containsKey(first.rid())) return;
            lock.waiters.poll();
            if (wanted == LockMode.LOCK_WRITE) lock.lastWriterRid = first.rid();
            var granted = new Holder(wanted, seqs.getAsLong(), guessed);
            hold(lock, first.rid(), granted);
            effects.add(new Effect.Grant(first.rid(), first.requestNr(), lock.name, wanted, granted.seq));
        }
    }

    private boolean othersUnknown(long rid) {
        return unknown.size() > (unknown.contains(rid) ? 1 : 0);
    }

    private void forgetIfFree(Lock lock) {
        if (lock.isFree()) locks.remove(Id.of(lock.name));
    }

    static boolean compatible(LockMode a, LockMode b) {
        return a == LockMode.LOCK_READ && b == LockMode.LOCK_READ;
    }

    /// The least mode that allows what both allow.
    private static LockMode union(LockMode a, LockMode b) {
        return a == b ? a : LockMode.LOCK_WRITE;
    }

    // ---- questions

    /// Mounts that keep others from a lock.
    ///
    /// @param othersWait something else waits until all mounts have said what they hold
    Set<Long> awaited(boolean othersWait) {
        var rids = new HashSet<Long>(othersWait || waitsForUnknown() ? unknown : Set.of());
        for (var lock : locks.values()) rids.addAll(lock.revoked.keySet());
        return rids;
    }

    int size() {
        return locks.size();
    }

    /// How many locks each mount holds, but for those that came with inode numbers.
    Map<Long, Integer> held() {
        var held = new HashMap<Long, Integer>();
        for (var lock : locks.values()) for (long rid : lock.holders.keySet()) held.merge(rid, 1, Integer::sum);
        return held;
    }

    /// For how many each waits.
    Map<Long, Integer> waited() {
        var waited = new HashMap<Long, Integer>();
        for (var lock : locks.values()) for (var waiter : lock.waiters) waited.merge(waiter.rid(), 1, Integer::sum);
        return waited;
    }

    /// With the mount that has got the group with its inode numbers.
    Set<Long> holdersOfGroup(long group) {
        var owner = fresh.find(group);
        var lock = locks.get(new Id(LockName.Kind.INODE_GROUP_VALUE, group));
        return owner != null ? Set.of(owner.rid()) : lock == null ? Set.of() : lock.holders.keySet();
    }

    /// Or NONE.
    LockMode held(long rid, LockName name) {
        var lock = locks.get(Id.of(name));
        var holder = lock == null ? null : lock.holders.get(rid);
        return holder == null ? LockMode.LOCK_NONE : holder.mode;
    }
}
