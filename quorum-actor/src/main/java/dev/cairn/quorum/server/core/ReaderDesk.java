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
import dev.cairn.quorum.state.MountRecord;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the mounts that have a client key from stopping the others. [ReaderFilter] has decided what they may ask. This desk decides
/// how much. All waits that a key causes count in one [DutyCycle]. While that is exceeded, the key's mounts are evicted as soon as they
/// are in the way, and it gets no new ones. All state is soft. docs/design/client-keys.md has the design.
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

    /// Something for which others wait. It belongs to a key and not to a mount, so two mounts cannot take turns at it.
    ///
    /// @param which tells this wait from a later one of the same kind
    private record Wait(long firstRid, String what, Object which) {}

    private record Obstacle(long rid, Wait blocked) {}

    private record Attempt(FileLock wanted, long atNanos) {}

    private final ServerState state;
    private final LeaseDesk leases;
    private final LockTable locks;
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
    /// Those of the last tick.
    private Set<Wait> waits = new HashSet<>();
    private long tickNanos;
    private boolean hasClosedOrphan;

    ReaderDesk(ServerState state, LeaseDesk leases, LockTable locks, FileLockDesk fileLocks, OpenFilesDesk openFiles, MapDesk maps,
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
        return verdict == ReaderQuotas.Verdict.ADMIT;
    }

    private boolean admitsMount(long rid, long nowNanos) {
        if (suspension(rid, nowNanos).isPositive()) {
            return false;
        }
        var others = state.mounts().subMap(ReaderFilter.rid(rid, 0), true, ReaderFilter.rid(rid, -1), true).keySet();
        if (others.size() >= MOUNTS_OF_KEY_MAX) {
            others.stream().filter(other -> state.isReader(other) && leases.isSilent(other, nowNanos)).forEach(leases::shutOut);
            return false;
        }
        return newMounts.computeIfAbsent(ReaderFilter.rid(rid, 0), _ -> new TokenBucket(MOUNT_EVERY, MOUNTS_AT_ONCE, nowNanos))
                .take(1, nowNanos);
    }

    private void noteAttempt(FileLock wanted, long nowNanos) {
        if (state.mounts().size() == state.writers().size()) {
            return;
        }
        var range = wanted.toBuilder().clearOwner().clearPid().build();
        if (fileLocks.inTheWay(wanted).stream().anyMatch(lock -> state.isReader(lock.getRid()))) {
            attempts.put(range, new Attempt(wanted, nowNanos));
        } else if (attempts.remove(range) != null) {
            waits.removeIf(wait -> wait.which.equals(range));
        }
    }

    /// A reader has closed files without a name, and cannot delete them. It hears that others use them, and a writer looks for them.
    void closedOrphans(DecisionDraft draft, ServerRequest request) {
        hasClosedOrphan = true;
        var found = UsersFound.newBuilder().addAllInos(request.getFindUsers().getInosList());
        draft.reply(request, ServerReply.newBuilder().setUsersFound(found));
    }

    // ---- each second

    /// @param revokes that have no answer yet
    void tick(DecisionDraft draft, List<LockTable.Effect> revokes, long nowNanos) {
        long passedNanos = Math.clamp(nowNanos - tickNanos, 0, TICK_MAX.toNanos());
        tickNanos = nowNanos;
        quotas.tick();
        for (var byKey : List.of(newMounts, evictions, obstruction)) {
            byKey.keySet().removeIf(firstRid -> state.clientKeys().ofRid(firstRid).isEmpty());
        }
        owedVersions.keySet().retainAll(state.mounts().keySet());
        attempts.values().removeIf(attempt -> nowNanos - attempt.atNanos > POLLS_WITHIN.toNanos());
        var readers = state.mounts().values().stream().filter(mount -> mount.isReader).toList();
        readers.stream().filter(reader -> state.clientKeys().ofRid(reader.rid).isEmpty() || formats.isTooOld(reader.rid))
                .forEach(reader -> leases.shutOut(reader.rid));
        var obstacles = readers.isEmpty() ? List.<Obstacle>of() : obstacles(readers, revokes);
        // An honest reader is often in the way for a round trip, so a wait counts only from its second tick on.
        var lasting = obstacles.stream().filter(obstacle -> waits.contains(obstacle.blocked)).toList();
        waits = obstacles.stream().map(Obstacle::blocked).collect(Collectors.toCollection(HashSet::new));
        lasting.stream().map(obstacle -> obstacle.blocked.firstRid).distinct().forEach(firstRid -> charge(firstRid, passedNanos, nowNanos));
        lasting.stream().filter(obstacle -> suspension(obstacle.rid, nowNanos).isPositive()).toList()
                .forEach(obstacle -> evict(obstacle.rid, "has kept others waiting for " + obstacle.blocked.what, nowNanos));
        if (hasClosedOrphan) {
            hasClosedOrphan = false;
            leases.heardLast().ifPresent(writer -> {
                manifest.tell(draft, writer);
                draft.send(writer, ServerMessage.newBuilder().setReapOrphans(ReapOrphans.getDefaultInstance()));
            });
        }
    }

    private List<Obstacle> obstacles(List<MountRecord> readers, List<LockTable.Effect> revokes) {
        var found = new ArrayList<Obstacle>();
        for (var reader : readers) {
            long rid = reader.rid;
            if (locks.isUnknown(rid)) {
                add(found, rid, "the list of its locks", rid);
            }
            if (maps.hasSettled(rid, owedVersions.getOrDefault(rid, 0L))) {
                owedVersions.put(rid, state.chunks().version());
            }
            if (!maps.hasSettled(rid, owedVersions.getOrDefault(rid, 0L))) {
                add(found, rid, "a change of the chunk map", List.of(rid, owedVersions.getOrDefault(rid, 0L)));
            }
        }
        for (var effect : revokes) {
            if (effect instanceof LockTable.Effect.Revoke revoke) {
                add(found, revoke.rid(), "a lock", List.of(revoke.name(), revoke.seq()));
            }
        }
        openFiles.forEachUnanswered((question, rid) -> add(found, rid, "the list of its open files", question));
        fileLocks.forEachRecalled((delegation, rid) -> add(found, rid, "a file lock", delegation));
        fileLocks.forEachWaiting((waiter, wanted) -> addHolders(found, wanted, waiter));
        attempts.forEach((range, attempt) -> addHolders(found, attempt.wanted, range));
        return found;
    }

    private void addHolders(List<Obstacle> found, FileLock wanted, Object which) {
        if (!state.isReader(wanted.getRid())) {
            fileLocks.inTheWay(wanted).stream().map(FileLock::getRid).distinct().forEach(rid -> add(found, rid, "a file lock", which));
        }
    }

    private void add(List<Obstacle> found, long rid, String what, Object which) {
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
            leases.shutOut(rid);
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

    int evictions(long keyId) {
        return evictions.getOrDefault(ReaderFilter.rid(keyId, 0), 0);
    }
}
