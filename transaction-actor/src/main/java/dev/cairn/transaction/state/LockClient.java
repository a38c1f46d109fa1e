package dev.cairn.transaction.state;

import dev.cairn.proto.HeldLock;
import dev.cairn.proto.InodeGrant;
import dev.cairn.proto.LockGranted;
import dev.cairn.proto.LockName;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.RevokeLock;
import dev.cairn.transaction.FreshGroups;
import dev.cairn.transaction.LockMode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.agrona.collections.Long2ObjectHashMap;

/// The cluster locks that this mount holds, asks for and is asked to give back. No clock, no I/O: [Revocations] and
/// [LockRequests] do what follows.
///
///     free --wanted--> asked --granted--> held --revoked--> no new users --last one gone, committed, kernel told--> free or READ
///
/// **A lock has users**: an operation from its first look until it has ended, also while it waits for something else, and
/// what it has pinned, from the plan of a read or write to its finish. History that goes wrong without them: a read has
/// resolved block 7; the lock goes; the next holder frees block 7, and another file gets it; the read returns that file's bytes.
public final class LockClient {
    /// Kinds are below 256 and groups are inode numbers divided by 1024: both fit one long.
    public static long id(LockName.Kind kind, long group) {
        return (long) kind.getNumber() << 56 | group;
    }

    public static LockName name(long id) {
        return LockName.newBuilder().setKindValue((int) (id >>> 56)).setGroup(id & (1L << 56) - 1).build();
    }

    public static long id(LockName name) {
        return id(name.getKind(), name.getGroup());
    }

    public static String text(long id) {
        var name = name(id);
        return name.getKind().name().toLowerCase(Locale.ROOT) + " " + name.getGroup();
    }

    private final Long2ObjectHashMap<Lock> locks = new Long2ObjectHashMap<>();
    private final FreshGroups fresh = new FreshGroups();
    public final LockAhead ahead = new LockAhead();
    /// Locks that are being given back, and since when.
    public final Map<Lock, Long> wanted = new LinkedHashMap<>();
    /// The last lock looked at: operations in one directory ask for the same one again and again.
    private Lock last = new Lock(-1);

    public Lock get(long id) {
        if (last.id == id) return last;
        var lock = locks.get(id);
        if (lock == null) {
            lock = new Lock(id);
            var range = id >>> 56 == LockName.Kind.INODE_GROUP_VALUE ? fresh.take(id & (1L << 56) - 1) : null;
            if (range != null) {
                lock.held = LockMode.WRITE;
                lock.seq = range.seq();
            }
            locks.put(id, lock);
        }
        last = lock;
        return lock;
    }

    /// Inode numbers came, and with them the locks of their groups.
    void granted(InodeGrant grant) {
        fresh.add(FreshGroups.Range.of(0, grant));
    }

    /// An operation waits for the lock.
    ///
    /// @return true when the server has to be asked; false when it was asked before, or the lock is being given back (it
    ///         is asked for when that is done)
    public static boolean want(Lock lock, LockMode mode) {
        if (lock.revoked || lock.asked == mode || lock.asked == LockMode.WRITE) return false;
        lock.asked = mode;
        return true;
    }

    /// @return whether the lock can be used now; false when this grant has been revoked before it arrived
    public boolean granted(LockGranted grant, long nowNanos) {
        var lock = get(id(grant.getName()));
        var mode = mode(grant.getMode());
        if (mode == lock.asked || mode == LockMode.WRITE) lock.asked = null;
        if (grant.getSeq() <= lock.seq) return lock.held != null;
        lock.held = mode;
        lock.seq = grant.getSeq();
        lock.holdTime.granted(mode == LockMode.WRITE, nowNanos);
        return true;
    }

    /// The server wants a lock back, or lowered.
    ///
    /// @return the lock when it has to be given back now; null when that is going on, or when the revoke is of an earlier grant
    public Lock revoke(RevokeLock revoke) {
        var lock = get(id(revoke.getName()));
        // While a commit gives it back, nothing can be added: when the server wants more than that, it says so again.
        if (revoke.getSeq() < lock.seq || lock.releasedBy != 0) return null;
        // A grant that is still on its way, or was lost, counts for nothing any more.
        var keep = revoke.getSeq() > lock.seq ? null : mode(revoke.getKeep());
        lock.seq = revoke.getSeq();
        if (lock.revoked) {
            if (keep == null && lock.keep != null) {
                lock.keep = null;
                lock.kernelTold = false;
            }
            return null;
        }
        lock.revoked = true;
        lock.keep = keep;
        return lock;
    }

    /// The locks that go with the commit that is about to be sent: the open transaction has no changes under them.
    public List<Lock> goingWithCommit(long openSeq) {
        return wanted.keySet().stream().filter(lock -> lock.kernelTold && !lock.tellingKernel && !lock.used() && lock.changedIn != openSeq).toList();
    }

    /// What the server is told of a lock that goes. Made before [#givenBack].
    public static ReleaseLock release(Lock lock) {
        return ReleaseLock.newBuilder().setName(name(lock.id)).setKeep(mode(lock.keep)).setSeq(lock.seq).setChanged(lock.changedIn != 0).build();
    }

    /// Nobody uses the lock, nothing that was done under it is uncommitted, and no cache depends on it.
    public void givenBack(Lock lock) {
        lock.revoked = false;
        lock.releasedBy = 0;
        lock.kernelTold = false;
        lock.held = lock.keep;
        if (lock.held == null) lock.tenure = new Object();
        lock.changedIn = lock.nextFile = 0;
    }

    /// A lock that means nothing any more needs no memory. What may still come about an earlier grant is answered, and void.
    public void forget(Lock lock) {
        if (lock.held != null || lock.asked != null || lock.revoked || lock.used()) return;
        // It may have been forgotten before, and operations may wait for its successor.
        if (locks.get(lock.id) == lock) locks.remove(lock.id);
        if (last == lock) last = new Lock(-1);
    }

    /// Of the locks that nobody uses just now those that are too many, the longest unused first; and some more, so that it is not
    /// done again for the next one.
    public List<Lock> tooMany(int most) {
        int held = heldCount();
        if (held <= most) return List.of();
        return locks.values().stream().filter(LockClient::isIdle).sorted(Comparator.comparingLong(lock -> lock.touchedBy)).limit(held - most + most / 8).toList();
    }

    public static boolean isIdle(Lock lock) {
        return lock.held != null && !lock.revoked && lock.asked == null && !lock.used();
    }

    /// What this mount holds, for a new server.
    public List<HeldLock> held() {
        var held = new ArrayList<HeldLock>();
        locks.forEach((id, lock) -> {
            if (lock.held != null) held.add(HeldLock.newBuilder().setName(name(id)).setMode(mode(lock.held)).setSeq(lock.seq)
                    .setReleasedBy(lock.releasedBy).setKeep(mode(lock.keep)).build());
        });
        return held;
    }

    public List<InodeGrant> fresh() {
        return fresh.grants();
    }

    public int heldCount() {
        int n = 0;
        for (var lock : locks.values()) if (lock.held != null) n++;
        return n;
    }

    static LockMode mode(dev.cairn.proto.LockMode mode) {
        return switch (mode) {
            case LOCK_READ -> LockMode.READ;
            case LOCK_WRITE -> LockMode.WRITE;
            case LOCK_NONE, UNRECOGNIZED -> null;
        };
    }

    public static dev.cairn.proto.LockMode mode(LockMode mode) {
        return switch (mode) {
            case READ -> dev.cairn.proto.LockMode.LOCK_READ;
            case WRITE -> dev.cairn.proto.LockMode.LOCK_WRITE;
            case null -> dev.cairn.proto.LockMode.LOCK_NONE;
        };
    }
}
