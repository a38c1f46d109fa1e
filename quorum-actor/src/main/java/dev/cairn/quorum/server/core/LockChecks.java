package dev.cairn.quorum.server.core;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.LockCheck;
import dev.cairn.proto.ServerMessage;
import dev.cairn.quorum.server.decision.DecisionDraft;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Makes sure that a program still holds a lock before that lock is reported to another one. The holder's mount hears of a close only
/// after close(2) has returned, so it first has to serve what its kernel has queued. A part of [FileLockDesk].
@NullMarked
final class LockChecks {
    /// After so many calls of [#push], the locks of a mount that does not answer count as held.
    static final int PUSHES_MAX = 3;

    /// @param rids the mounts that had a conflicting lock when the request came, and have not answered
    private record Awaited(Set<Long> rids, long beganInPush) {}

    private final Map<LockCheck, Awaited> checks = new LinkedHashMap<>();
    private long pushes;

    /// Returns a conflicting lock that was held at some time during the request: its mount has answered, or it was granted later. The
    /// first call for a request asks the mounts.
    Optional<FileLock> confirmedHolder(DecisionDraft draft, LockCheck check, List<FileLock> conflicting) {
        var awaited = checks.computeIfAbsent(check, _ -> {
            var first = new Awaited(conflicting.stream().map(FileLock::getRid).collect(Collectors.toCollection(TreeSet::new)), pushes);
            send(draft, check, first);
            return first;
        });
        return conflicting.stream().filter(lock -> !awaited.rids.contains(lock.getRid())).findFirst();
    }

    void answered(long rid, LockCheck check) {
        var awaited = checks.get(check);
        if (awaited != null) {
            awaited.rids.remove(rid);
        }
    }

    void end(LockCheck check) {
        checks.remove(check);
    }

    /// Repeats the questions. Returns whether the time of a check is over.
    ///
    /// @param open the checks whose requests still wait
    boolean push(DecisionDraft draft, Set<LockCheck> open) {
        checks.keySet().retainAll(open);
        pushes++;
        var over = checks.values().stream().filter(awaited -> pushes - awaited.beganInPush >= PUSHES_MAX).toList();
        over.forEach(awaited -> awaited.rids.clear());
        checks.forEach((check, awaited) -> send(draft, check, awaited));
        return !over.isEmpty();
    }

    private static void send(DecisionDraft draft, LockCheck check, Awaited awaited) {
        awaited.rids.forEach(rid -> draft.send(rid, ServerMessage.newBuilder().setCheckLocks(check)));
    }

    /// The mount is gone.
    void drop(long rid) {
        checks.values().forEach(awaited -> awaited.rids.remove(rid));
    }
}
