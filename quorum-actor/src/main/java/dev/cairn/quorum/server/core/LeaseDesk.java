package dev.cairn.quorum.server.core;

import dev.cairn.proto.ServerEvent.MountGone.Cause;
import dev.cairn.quorum.server.decision.BackgroundWorkers;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.Eviction;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.quorum.state.SlotId;
import dev.cairn.util.TokenBucket;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.LongUnaryOperator;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/// Which mounts live. Soft state: a new server gives each of them what may be left of its lease, and half of one at least.
///
///     heard <--> silent --others need what it holds--> given up --its I/O is refused--> gone
///       '--its process has ended--------------------------^  '--nobody can tell--> in the way, until an operator confirms ([ConfirmationDesk])
///
/// What a mount holds goes to others when it is gone, and not before.
final class LeaseDesk {
    /// Each is a batch of events.
    private static final int GIVEN_UP_PER_TICK = 4;
    /// The node looks at them every second.
    private static final int EVICTIONS_KEPT = 64;

    private final ServerState state;
    private final ServerSettings settings;
    private final LockTable locks;
    private final NodeTable nodes;
    final BackgroundWorkers workers;
    private final Map<Long, Long> heardNanos = new HashMap<>();     // asked by rid only, never walked
    /// Mounts whose I/O is not refused yet, for all that is known.
    private final TreeMap<Long, Cause> givenUp = new TreeMap<>();
    /// Of these, why nobody can tell that their I/O is refused, and what an operator can do.
    private final TreeMap<Long, String> inTheWay = new TreeMap<>();
    /// Of these, the served mounts for which a silent slot may be writing.
    private final Set<Long> waitingForSlot = new HashSet<>();
    /// By rid, each incarnation that wanted to register with this mount's node id, and whether the mount has spoken since.
    private final Map<Long, Map<Long, Boolean>> challenged = new HashMap<>();
    /// Mounts that were given up before their lease ended. Their kernels answer from their caches until it does.
    private final Set<Long> shutOut = new HashSet<>();
    /// Every rid that this server has had fenced, also of mounts that are gone. The gates refuse them for good.
    private final Set<Long> fenced = new HashSet<>();
    private final Deque<Eviction> evictions = new ArrayDeque<>();
    private long termStarted, lastTick;
    /// When a network returns, its mounts return one by one. The first must not cost the others their locks.
    private long reprieveEnds;
    /// A reader that fell silent and returned again and again would keep every dead mount from being given up.
    private TokenBucket readerReprieves;

    LeaseDesk(ServerState state, ServerSettings settings, LockTable locks, NodeTable nodes) {
        this.nodes = nodes;
        this.state = state;
        this.settings = settings;
        this.locks = locks;
        workers = new BackgroundWorkers(state, rid -> lives(rid) && isHeard(rid));
    }

    void startTerm(long nowNanos) {
        readerReprieves = new TokenBucket(Duration.ofMinutes(1), 1, nowNanos);
        for (long rid : state.mounts().keySet()) heard(rid, nowNanos);
        termStarted = lastTick = reprieveEnds = nowNanos;
    }

    /// At most half a lease: who lives has to find the new server, and a former one may have granted half a lease without an entry.
    void olderBy(Duration silence) {
        long nanos = Math.min(silence.toNanos(), settings.lease().toNanos() / 2);
        heardNanos.replaceAll((_, heard) -> heard - nanos);
    }

    /// Until then no mount is given up for the sake of others.
    void reprieveUntil(long endNanos) {
        if (endNanos - reprieveEnds > 0) reprieveEnds = endNanos;
    }

    void heard(long rid, long nowNanos) {
        if (isSilent(rid, nowNanos) && (!state.isReader(rid) || readerReprieves.take(1, nowNanos)))
            reprieveUntil(nowNanos + settings.lease().toNanos());
        heardNanos.put(rid, nowNanos);
        var challengers = challenged.get(rid);
        if (challengers != null) challengers.replaceAll((_, _) -> true);
    }

    /// Whether the mount's lease has certainly ended.
    boolean isSilent(long rid, long nowNanos) {
        return silentNanos(rid, nowNanos) > settings.lease().plus(settings.leaseGrace()).toNanos();
    }

    /// Whether the mount has spoken since this was first asked for the incarnation, so that both run.
    boolean runsBeside(long rid, long incarnation) {
        return challenged.computeIfAbsent(rid, _ -> new HashMap<>()).computeIfAbsent(incarnation, _ -> false);
    }

    long silentNanos(long rid, long nowNanos) {
        return nowNanos - heardNanos.getOrDefault(rid, nowNanos);
    }

    /// Of the mounts that do background work, the one that is most likely to get a message.
    Optional<Long> heardLast() {
        return state.writers().keySet().stream().filter(this::lives).filter(workers::admits)
                .min(Comparator.comparingLong(rid -> silentNanos(rid, lastTick)));
    }

    /// Registered, and not given up.
    boolean lives(long rid) {
        return state.mounts().containsKey(rid) && !givenUp.containsKey(rid);
    }

    /// @param needed the mounts that others wait for; asked only while one is silent
    /// @param wantedFile by rid, an inode that others wait for, or 0
    void tick(DecisionDraft draft, long nowNanos, Supplier<Set<Long>> needed, LongUnaryOperator wantedFile) {
        long late = nowNanos - lastTick - settings.tick().toNanos();
        // The server itself was not there to be reached: that is not the mounts' fault.
        if (late > settings.tick().toNanos()) {
            heardNanos.replaceAll((_, heard) -> heard + late);
            termStarted += late;
        }
        lastTick = nowNanos;
        long lease = settings.lease().plus(settings.leaseGrace()).toNanos();
        var living = state.mounts().keySet().stream().filter(this::lives).toList();
        long silentCount = living.stream().filter(rid -> isSilent(rid, nowNanos)).count();
        Set<Long> awaited = silentCount > 0 && silentCount < living.size() && nowNanos - reprieveEnds >= 0 ? needed.get() : Set.of();
        int count = 0;
        for (long rid : living) {
            boolean silent = isSilent(rid, nowNanos) && awaited.contains(rid)
                    || silentNanos(rid, nowNanos) > ServerSettings.SILENCE_MAX.toNanos();
            // It is heard, but never said what it holds, and others wait for that.
            boolean mute = locks.isUnknown(rid) && nowNanos - termStarted > lease && nowNanos - reprieveEnds >= 0
                    && locks.waitsForUnknown();
            if ((silent || mute) && count++ < GIVEN_UP_PER_TICK) {
                noteEviction(rid, !isSilent(rid, nowNanos) ? "has not told the new server its locks" : "was silent for %d s%s".formatted(
                        Duration.ofNanos(silentNanos(rid, nowNanos)).toSeconds(), awaited.contains(rid) ? " while others waited for it" : ""),
                        wantedFile.applyAsLong(rid));
                giveUp(draft, rid, Cause.LEASE_ENDED);
            }
        }
    }

    /// Its I/O is refused first.
    void giveUp(DecisionDraft draft, long rid, Cause cause) {
        var before = givenUp.get(rid);
        if (before != null && (before != Cause.LEASE_ENDED || cause == before)) return;
        if (cause == Cause.LEASE_ENDED) noteEviction(rid, "was silent", 0);
        givenUp.put(rid, cause);
        fence(draft, rid);
    }

    /// Gives up a mount that needs no further fence.
    void end(long rid, Cause cause) {
        givenUp.putIfAbsent(rid, cause);
    }

    /// The devices refuse the mount's node. Its lease is not renewed, and it is fenced when that has ended.
    void shutOut(long rid) {
        shutOut(rid, isHeard(rid) ? "is no longer admitted" : "was silent", 0);
    }

    /// The same with a reason and a file for the operator: see [Eviction].
    void shutOut(long rid, String why, long ino) {
        noteEviction(rid, why, ino);
        if (givenUp.putIfAbsent(rid, Cause.LEASE_ENDED) == null) shutOut.add(rid);
    }

    /// The first reason counts.
    private void noteEviction(long rid, String why, long ino) {
        if (!lives(rid) || evictions.stream().anyMatch(known -> known.rid() == rid && known.fileLockSeq() == 0)) return;
        note(rid, why, ino, 0);
    }

    /// See [Eviction].
    void note(long rid, String why, long ino, long fileLockSeq) {
        if (evictions.size() == EVICTIONS_KEPT) evictions.removeFirst();
        evictions.add(new Eviction(rid, state.mounts().get(rid).nodeId, why, ino, fileLockSeq));
    }

    List<Eviction> evictions() {
        return List.copyOf(evictions);
    }

    /// Again, until it is done.
    void fenceAll(DecisionDraft draft, long nowNanos) {
        shutOut.removeIf(rid -> isSilent(rid, nowNanos));
        givenUp.keySet().stream().filter(rid -> !shutOut.contains(rid)).forEach(rid -> fence(draft, rid));
    }

    private void fence(DecisionDraft draft, long rid) {
        fenced.add(rid);
        var mount = state.mounts().get(rid);
        draft.fence(new Fencing.Mount(rid, mount.nodeId, mount.nodeIncarnation, mount.served, givenUp.get(rid) != Cause.LEASE_ENDED, false,
                nodes.off().stream().map(SlotId::of).collect(Collectors.toSet())));
    }

    /// Nobody can tell whether the mount still writes. What it holds stays shut until that is known, by whatever means.
    ///
    /// @return what that means, for the log; empty when it has been said before, or the mount is in nobody's way any more
    Optional<String> notFenced(long rid, Throwable why) {
        if (!givenUp.containsKey(rid)) return Optional.empty();
        var command = "'cairn fence %016x'".formatted(rid);
        waitingForSlot.remove(rid);
        if (why instanceof Fencing.SilentSlot slot) {
            command = Fencing.confirmation(slot.nr, state.geometry().getFsid());
            waitingForSlot.add(rid);
        }
        var text = ("mount %016x of node %s is given up, but it may still be writing: %s. Its locks and space cannot be reused until it has certainly stopped. "
                + "When %s is off, confirm it on any machine that has the volume mounted: %s").formatted(rid, state.mounts().get(rid).nodeId,
                why.getMessage(), waitsForSlot(rid) ? "that slot's machine" : "that machine", command);
        return text.equals(inTheWay.put(rid, text)) ? Optional.empty() : Optional.of(text);
    }

    /// The first that [#notFenced] was told of and that is still so.
    Optional<String> inTheWay() {
        return inTheWay.values().stream().findFirst();
    }

    /// Empty when it is not.
    String inTheWay(long rid) {
        return inTheWay.getOrDefault(rid, "");
    }

    boolean waitsForSlot(long rid) {
        return waitingForSlot.contains(rid);
    }

    /// Whether the mount's lease may still run. It looks at the last tick, which has allowed for a pause of the server.
    boolean isHeard(long rid) {
        return !isSilent(rid, lastTick);
    }

    void fencedByHand(long rid) {
        fenced.add(rid);
    }

    boolean wasFenced(long rid) {
        return fenced.contains(rid);
    }

    /// Why it was given up; null when it was not, or is gone.
    Cause givenUpFor(long rid) {
        return givenUp.get(rid);
    }

    void drop(long rid) {
        heardNanos.remove(rid);
        givenUp.remove(rid);
        challenged.remove(rid);
        shutOut.remove(rid);
        inTheWay.remove(rid);
        waitingForSlot.remove(rid);
    }
}
