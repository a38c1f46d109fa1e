package dev.cairn.quorum.server.core;

import dev.cairn.link.DutyCycle;
import dev.cairn.link.ReaderFilter;
import dev.cairn.link.TokenBucket;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ReapOrphans;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.UsersFound;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.replication.MapDesk;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the mounts that have a client key from stopping the others. [ReaderFilter] has decided what they may ask. This desk decides
/// how much. All waits that a key causes count in one [DutyCycle]. While that is exceeded, the key's mounts are evicted as soon as they
/// are in the way, and it gets no new ones. Halfway there, a mount that gives locks back late is paced: its requests for further locks
/// wait. All state is soft. docs/design/client-keys.md has the design.
@NullMarked
final class ReaderDesk {
    static final Duration WAIT_MAX = Duration.ofSeconds(30);
    static final int MOUNTS_OF_KEY_MAX = 16;
    /// Others still wait for so long after an eviction.
    private static final Duration FREED_WITHIN = Duration.ofSeconds(10);
    private static final Logger LOG = LoggerFactory.getLogger(ReaderDesk.class);
    /// Each mount that comes and goes costs a fence at every disk.
    private static final Duration MOUNT_EVERY = Duration.ofSeconds(10);
    private static final int MOUNTS_AT_ONCE = 64;
    /// A writer whose attempts at a file lock follow each other so closely counts as waiting.
    private static final Duration POLLS_WITHIN = Duration.ofSeconds(5);
    /// A longer time between two ticks is a pause of the server, and no reader's fault.
    private static final Duration TICK_MAX = Duration.ofSeconds(2);
    /// Longer than it takes to repay one wait of [#STUCK_AFTER].
    private static final Duration PACED_MAX = Duration.ofMinutes(1);
    /// A paced mount that keeps a lock for so long may need another one before it can give that one back.
    private static final Duration STUCK_AFTER = Duration.ofSeconds(3);
    private static final int PACED_REQUESTS_MAX = 256;

    private enum Awaited {
        LOCK("a lock", 0), OPEN_FILES("the list of its open files", 0), FILE_LOCKS("the list of its file locks", 0),
        FILE_LOCK("a file lock", 1), LOCKS("the list of its locks", 1), MAP("a change of the chunk map", 1);

        final String text;
        /// From the first tick that sees the wait. An answer gets no more than that tick, but programs and timers take longer.
        final Duration grace;

        Awaited(String text, int graceSeconds) {
            this.text = text;
            grace = Duration.ofSeconds(graceSeconds);
        }
    }

    /// Something for which others wait. It belongs to a key and not to a mount, so two mounts cannot take turns at it.
    ///
    /// @param which tells this wait from a later one of the same kind
    private record Wait(long firstRid, Awaited what, Object which) {}

    private record Obstacle(long rid, Wait blocked) {}

    private record Attempt(FileLock wanted, long atNanos) {}

    private static final class Paced {
        /// By their numbers.
        final Map<Long, ServerRequest> requests = new TreeMap<>();
        long lateAtNanos;
        boolean isStuck;
    }

    private final ServerState state;
    private final LeaseDesk leases;
    private final LockDesk locks;
    private final FileLockDesk fileLocks;
    private final OpenFilesDesk openFiles;
    private final MapDesk maps;
    private final ManifestNews manifest;
    private final FormatDesk formats;
    private final ReaderQuotas quotas;
    /// These three by the first rid of the key.
    private final Map<Long, DutyCycle> obstruction = new HashMap<>();
    private final Map<Long, TokenBucket> newMounts = new HashMap<>();
    private final Map<Long, Integer> evictions = new HashMap<>();
    /// By rid, the version of the chunk map that the reader has to settle next.
    private final Map<Long, Long> owedVersions = new HashMap<>();
    /// By the wanted lock without its owner, the last attempt of a writer that a reader's lock has foiled.
    private final Map<FileLock, Attempt> attempts = new HashMap<>();
    /// By rid.
    private final Map<Long, Paced> paced = new TreeMap<>();
    /// Those of the last tick, each with the time of the first tick that has seen it.
    private final Map<Wait, Long> waits = new HashMap<>();
    /// The longest since the last tick.
    private long journalWaitNanos;
    private long tickNanos;
    private boolean hasClosedOrphan;

    ReaderDesk(ServerState state, LeaseDesk leases, LockDesk locks, FileLockDesk fileLocks, OpenFilesDesk openFiles, MapDesk maps,
            ManifestNews manifest, FormatDesk formats, ReaderQuotas quotas) {
        this.formats = formats;
        this.state = state;
        this.leases = leases;
        this.locks = locks;
        this.fileLocks = fileLocks;
        this.openFiles = openFiles;
        this.maps = maps;
        this.manifest = manifest;
        this.quotas = quotas;
    }

    // ---- requests

    /// Sees every request first. One that is not admitted gets no answer, and its mount repeats it.
    boolean admits(ServerRequest request, long nowNanos) {
        long rid = request.getRid();
        if (!request.getOfReader()) {
            if (request.getLockFile().getKind() == LockFile.Kind.TRY) {
                noteAttempt(request.getLockFile().getLock().toBuilder().setRid(rid).build(), nowNanos);
            }
            return true;
        }
        if (state.clientKeys().ofRid(rid).isEmpty() || state.writers().containsKey(rid)) {
            return false;
        }
        if (!state.isReader(rid)) {
            return !request.hasRegisterMount() || request.getRegisterMount().getAgain() || admitsMount(rid, nowNanos);
        }
        var verdict = leases.lives(rid) ? quotas.judge(request, nowNanos) : ReaderQuotas.Verdict.ADMIT;
        if (verdict == ReaderQuotas.Verdict.EVICT) {
            evict(rid, "holds too many locks", nowNanos);
        }
        return verdict == ReaderQuotas.Verdict.ADMIT && !holdsBack(request);
    }

    private boolean holdsBack(ServerRequest request) {
        var mount = request.hasAcquireLock() ? paced.get(request.getRid()) : null;
        if (mount != null && mount.requests.size() < PACED_REQUESTS_MAX) {
            mount.requests.put(request.getRequestNr(), request);
        }
        return mount != null;
    }

    private boolean admitsMount(long rid, long nowNanos) {
        if (mountsOfKey(rid).size() >= MOUNTS_OF_KEY_MAX) {
            mountsOfKey(rid).stream().filter(other -> state.isReader(other) && leases.isSilent(other, nowNanos)).forEach(leases::shutOut);
        }
        return whyNoMount(rid, nowNanos).isEmpty() && newMounts
                .computeIfAbsent(ReaderFilter.rid(rid, 0), _ -> new TokenBucket(MOUNT_EVERY, MOUNTS_AT_ONCE, nowNanos)).take(1, nowNanos);
    }

    /// Why the key of this rid gets no new mount now; empty if it gets one.
    String whyNoMount(long rid, long nowNanos) {
        var suspension = suspension(rid, nowNanos);
        if (suspension.isPositive()) {
            return "its client key has kept others waiting, and gets no new mount for %d s"
                    .formatted(Math.ceilDiv(suspension.toMillis(), 1000));
        }
        if (mountsOfKey(rid).size() >= MOUNTS_OF_KEY_MAX) {
            return "its client key has " + MOUNTS_OF_KEY_MAX + " mounts already";
        }
        var recent = newMounts.get(ReaderFilter.rid(rid, 0));
        return recent != null && recent.isEmpty(nowNanos) ? "its client key has mounted too often" : "";
    }

    private Set<Long> mountsOfKey(long rid) {
        return state.mounts().subMap(ReaderFilter.rid(rid, 0), true, ReaderFilter.rid(rid, -1), true).keySet();
    }

    private void noteAttempt(FileLock wanted, long nowNanos) {
        if (state.mounts().size() == state.writers().size()) {
            return;
        }
        var range = wanted.toBuilder().clearOwner().clearPid().build();
        if (fileLocks.inTheWay(wanted).stream().anyMatch(lock -> state.isReader(lock.getRid()))) {
            attempts.put(range, new Attempt(wanted, nowNanos));
        } else if (attempts.remove(range) != null) {
            waits.keySet().removeIf(wait -> wait.which.equals(range));
        }
    }

    /// A reader has closed files without a name, and cannot delete them. It hears that others use them, and a writer looks for them.
    void closedOrphans(DecisionDraft draft, ServerRequest request) {
        hasClosedOrphan = true;
        var found = UsersFound.newBuilder().addAllInos(request.getFindUsers().getInosList());
        draft.reply(request, ServerReply.newBuilder().setUsersFound(found));
    }

    // ---- each second

    void tick(DecisionDraft draft) {
        quotas.tick();
        for (var byKey : List.of(newMounts, evictions, obstruction)) {
            byKey.keySet().removeIf(firstRid -> state.clientKeys().ofRid(firstRid).isEmpty());
        }
        owedVersions.keySet().retainAll(state.mounts().keySet());
        readers().stream().filter(rid -> state.clientKeys().ofRid(rid).isEmpty() || formats.isTooOld(rid)).forEach(leases::shutOut);
        if (hasClosedOrphan) {
            hasClosedOrphan = false;
            leases.heardLast().ifPresent(writer -> {
                manifest.tell(draft, writer);
                draft.send(writer, ServerMessage.newBuilder().setReapOrphans(ReapOrphans.getDefaultInstance()));
            });
        }
    }

    private List<Long> readers() {
        return state.mounts().keySet().stream().filter(state::isReader).toList();
    }

    // ---- each tick

    void waitedForJournal(Duration time) {
        journalWaitNanos = Math.max(journalWaitNanos, time.toNanos());
    }

    /// Charges each key for the time since the last tick in which it has kept others waiting.
    void watch(DecisionDraft draft, long nowNanos) {
        long passedNanos = Math.clamp(nowNanos - tickNanos, 0, TICK_MAX.toNanos());
        tickNanos = nowNanos;
        attempts.values().removeIf(attempt -> nowNanos - attempt.atNanos > POLLS_WITHIN.toNanos());
        var readers = readers();
        var obstacles = readers.isEmpty() ? List.<Obstacle>of() : obstacles(readers);
        waits.keySet().retainAll(obstacles.stream().map(Obstacle::blocked).collect(Collectors.toSet()));
        obstacles.forEach(obstacle -> waits.putIfAbsent(obstacle.blocked, nowNanos));
        var late = obstacles.stream().filter(obstacle -> lateNanos(obstacle) > 0).toList();
        late.stream().collect(Collectors.toMap(obstacle -> obstacle.blocked.firstRid, this::lateNanos, Math::max))
                .forEach((firstRid, nanos) -> charge(firstRid, Math.min(nanos, passedNanos), nowNanos));
        late.stream().filter(obstacle -> suspension(obstacle.rid, nowNanos).isPositive()).toList()
                .forEach(obstacle -> evict(obstacle.rid, "has kept others waiting for " + obstacle.blocked.what.text, nowNanos));
        pace(draft, late, nowNanos);
        journalWaitNanos = 0;
    }

    /// Both the question and its answer may have waited for the journal.
    private long lateNanos(Obstacle obstacle) {
        return tickNanos - waits.getOrDefault(obstacle.blocked, tickNanos) - obstacle.blocked.what.grace.toNanos() - 2 * journalWaitNanos;
    }

    /// An honest mount on a slow link gives a lock back late while it reads under it. Without new locks it is soon in nobody's way.
    private void pace(DecisionDraft draft, List<Obstacle> late, long nowNanos) {
        for (var obstacle : late) {
            if (obstacle.blocked.what == Awaited.LOCK) {
                var mount = paced.computeIfAbsent(obstacle.rid, _ -> new Paced());
                mount.lateAtNanos = nowNanos;
                mount.isStuck |= lateNanos(obstacle) >= STUCK_AFTER.toNanos();
            }
        }
        paced.keySet().removeIf(rid -> !leases.lives(rid));
        new TreeMap<>(paced).forEach((rid, mount) -> {
            var waited = obstruction.get(ReaderFilter.rid(rid, 0));
            if (mount.isStuck || waited == null || !waited.isHalfUsed(nowNanos) || nowNanos - mount.lateAtNanos > PACED_MAX.toNanos()) {
                mount.requests.values().forEach(request -> locks.acquire(draft, request, request.getAcquireLock()));
                mount.requests.clear();
                if (!mount.isStuck) {
                    paced.remove(rid);
                }
                mount.isStuck = false;
            }
        });
    }

    private List<Obstacle> obstacles(List<Long> readers) {
        var found = new ArrayList<Obstacle>();
        for (long rid : readers) {
            if (locks.table().isUnknown(rid)) {
                add(found, rid, Awaited.LOCKS, rid);
            }
            if (maps.hasSettled(rid, owedVersions.getOrDefault(rid, 0L))) {
                owedVersions.put(rid, state.chunks().version());
            }
            if (!maps.hasSettled(rid, owedVersions.getOrDefault(rid, 0L))) {
                add(found, rid, Awaited.MAP, List.of(rid, owedVersions.getOrDefault(rid, 0L)));
            }
        }
        for (var effect : locks.table().unanswered()) {
            if (effect instanceof LockTable.Effect.Revoke revoke) {
                add(found, revoke.rid(), Awaited.LOCK, List.of(revoke.name(), revoke.seq()));
            }
        }
        openFiles.forEachUnanswered((question, rid) -> add(found, rid, Awaited.OPEN_FILES, question));
        fileLocks.forEachUnanswered((question, rid) -> add(found, rid, Awaited.FILE_LOCKS, question));
        fileLocks.forEachWaiting((waiter, wanted) -> addHolders(found, wanted, waiter));
        attempts.forEach((range, attempt) -> addHolders(found, attempt.wanted, range));
        return found;
    }

    private void addHolders(List<Obstacle> found, FileLock wanted, Object which) {
        if (!state.isReader(wanted.getRid())) {
            fileLocks.inTheWay(wanted).stream().map(FileLock::getRid).distinct().forEach(rid -> add(found, rid, Awaited.FILE_LOCK, which));
        }
    }

    private void add(List<Obstacle> found, long rid, Awaited what, Object which) {
        if (state.isReader(rid) && leases.lives(rid)) {
            found.add(new Obstacle(rid, new Wait(ReaderFilter.rid(rid, 0), what, which)));
        }
    }

    /// Its locks go to others when its lease has ended, because an honest reader's kernel answers from its caches until then.
    private void evict(long rid, String why, long nowNanos) {
        if (leases.lives(rid)) {
            charge(rid, FREED_WITHIN.toNanos(), nowNanos);
            LOG.warn("the read-only mount {} is evicted, because it {}", "%016x".formatted(rid) + " of " + nodeOf(rid), why);
            evictions.merge(ReaderFilter.rid(rid, 0), 1, Integer::sum);
            leases.shutOut(rid, why, 0);
        }
    }

    private void charge(long rid, long waitedNanos, long nowNanos) {
        obstruction.computeIfAbsent(ReaderFilter.rid(rid, 0), _ -> new DutyCycle(WAIT_MAX, nowNanos - waitedNanos))
                .charge(waitedNanos, nowNanos);
    }

    /// For how long the key of this rid, or with this id, gets no new mount.
    Duration suspension(long rid, long nowNanos) {
        var waited = obstruction.get(ReaderFilter.rid(rid, 0));
        return waited == null ? Duration.ZERO : waited.rest(nowNanos);
    }

    private String nodeOf(long rid) {
        var mount = state.mounts().get(rid);
        return mount == null ? "" : mount.nodeId;
    }

    boolean isPaced(long keyId) {
        return mountsOfKey(keyId).stream().anyMatch(paced::containsKey);
    }

    int evictions(long keyId) {
        return evictions.getOrDefault(ReaderFilter.rid(keyId, 0), 0);
    }
}
