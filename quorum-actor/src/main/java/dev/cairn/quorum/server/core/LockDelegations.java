package dev.cairn.quorum.server.core;

import dev.cairn.proto.LockDelegation;
import dev.cairn.proto.ServerMessage;
import dev.cairn.quorum.server.decision.DecisionDraft;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.LongPredicate;
import java.util.function.ObjLongConsumer;

/// The files on whose locks one mount decides alone. A part of [FileLockDesk], which knows those locks only after the return.
final class LockDelegations {
    /// A file that was recalled is not delegated again for up to so many calls of [#push].
    private static final int CONTENDED_PUSHES = 10;

    private record Holder(long rid, long requestNr) {}

    /// All by inode.
    private final Map<Long, Holder> holders = new HashMap<>();
    private final Set<Long> recalled = new TreeSet<>();
    private final Set<Long> contended = new HashSet<>();
    /// By rid, the highest request about locks. An earlier one that comes again gets no delegation, so no number names two.
    private final Map<Long, Long> lastRequestNrs = new HashMap<>();
    private long pushes;

    /// To be called for each request. Returns whether the request may get a delegation.
    boolean isLatest(long rid, long requestNr) {
        boolean latest = requestNr > lastRequestNrs.getOrDefault(rid, 0L);
        lastRequestNrs.merge(rid, requestNr, Math::max);
        return latest;
    }

    boolean grant(long ino, long rid, long requestNr) {
        return !contended.contains(ino) && holders.putIfAbsent(ino, new Holder(rid, requestNr)) == null;
    }

    boolean isDelegated(long ino) {
        return holders.containsKey(ino);
    }

    boolean isHeldBy(long ino, long rid) {
        return isDelegated(ino) && holders.get(ino).rid == rid;
    }

    boolean wasGrantedBy(long ino, long rid, long requestNr) {
        return new Holder(rid, requestNr).equals(holders.get(ino));
    }

    void recall(DecisionDraft draft, long ino) {
        contended.add(ino);
        if (recalled.add(ino)) {
            send(draft, ino);
        }
    }

    /// Repeats the recalls.
    void push(DecisionDraft draft) {
        recalled.forEach(ino -> send(draft, ino));
        if (++pushes % CONTENDED_PUSHES == 0) {
            contended.retainAll(recalled);
        }
    }

    private void send(DecisionDraft draft, long ino) {
        var holder = holders.get(ino);
        draft.send(holder.rid, ServerMessage.newBuilder()
                .setRecallDelegation(LockDelegation.newBuilder().setIno(ino).setRequestNr(holder.requestNr)));
    }

    /// The mounts that have yet to answer a recall.
    List<Long> awaited() {
        return recalled.stream().map(ino -> holders.get(ino).rid).toList();
    }

    void end(long ino) {
        holders.remove(ino);
        recalled.remove(ino);
    }

    void drop(long rid) {
        holders.values().removeIf(holder -> holder.rid == rid);
        recalled.retainAll(holders.keySet());
        lastRequestNrs.remove(rid);
    }

    /// Visits each recalled delegation with the mount that has yet to return it.
    void forEachRecalled(ObjLongConsumer<Long> visitor) {
        recalled.forEach(ino -> visitor.accept(ino, holders.get(ino).rid));
    }

    int count(LongPredicate rids) {
        return (int) holders.values().stream().filter(holder -> rids.test(holder.rid)).count();
    }
}
