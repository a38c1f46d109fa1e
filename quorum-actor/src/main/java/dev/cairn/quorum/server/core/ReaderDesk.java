package dev.cairn.quorum.server.core;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.ContentsAnswer;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ReapOrphans;
import dev.cairn.proto.Refused;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.UsersFound;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.FileLocks;
import dev.cairn.transaction.Tx;
import dev.cairn.util.TokenBucket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Admits the mounts that have a client key, and takes away what they keep from others for [#WAIT_MAX]. [ReaderFilter] has decided
/// what they may ask, and [LeaseDesk] treats a silent one like any other mount. A key has no record of past waits, so it is never
/// punished for them. All state is soft. docs/design/client-keys.md has the design.
@NullMarked
final class ReaderDesk {
    static final Duration WAIT_MAX = Duration.ofSeconds(30);
    /// A reader ends a contested file lock itself. One of version 0.8 cannot, and is evicted after this further time.
    static final Duration UNLOCKS_WITHIN = Duration.ofSeconds(10);
    static final int MOUNTS_OF_KEY_MAX = 16;
    private static final Logger LOG = LoggerFactory.getLogger(ReaderDesk.class);
    /// Each mount that comes and goes costs a fence at every disk.
    private static final Duration MOUNT_EVERY = Duration.ofSeconds(10);
    private static final int MOUNTS_AT_ONCE = 4 * MOUNTS_OF_KEY_MAX;
    /// A program whose attempts at a file lock follow each other so closely counts as waiting, like SQLite with a busy timeout.
    private static final Duration POLLS_WITHIN = Duration.ofSeconds(5);
    /// A longer time between two ticks is a pause of the server, and no reader's fault.
    private static final Duration TICK_MAX = Duration.ofSeconds(2);

    /// An answer that a reader owes.
    ///
    /// @param ino   0 if it concerns no file
    /// @param which tells this debt from a later one of the same kind
    private record Debt(long rid, String what, long ino, Object which) {}

    private final ServerState state;
    private final LeaseDesk leases;
    private final LockTable locks;
    private final FileLockDesk fileLocks;
    private final OpenFilesDesk openFiles;
    private final ManifestNews manifest;
    private final FormatDesk formats;
    private final ReaderQuotas quotas;
    /// These two by the first rid of the key.
    private final Map<Long, TokenBucket> newMounts = new HashMap<>();
    private final Map<Long, Integer> evictions = new HashMap<>();
    /// For how long each has lasted while its reader was heard.
    private Map<Debt, Long> owedNanos = Map.of();
    /// When a writer's program has last tried to get a lock from readers.
    private final Map<FileLock, Long> triedAtNanos = new LinkedHashMap<>();
    /// For how long a writer's program has wanted a lock that only readers keep from it.
    private final Map<FileLock, Long> wantedNanos = new HashMap<>();
    /// Those of them whose time is over. Readers get no new locks in their way.
    private FileLocks overdue = new FileLocks();
    private long tickNanos;
    private boolean hasClosedOrphan;

    ReaderDesk(ServerState state, LeaseDesk leases, LockTable locks, FileLockDesk fileLocks, OpenFilesDesk openFiles,
            ManifestNews manifest, FormatDesk formats, ReaderQuotas quotas) {
        this.formats = formats;
        this.state = state;
        this.leases = leases;
        this.locks = locks;
        this.fileLocks = fileLocks;
        this.openFiles = openFiles;
        this.manifest = manifest;
        this.quotas = quotas;
        fileLocks.holdBack(lock -> state.isReader(lock.getRid()) && !overdue.inTheWay(lock).isEmpty());
    }

    // ---- requests

    /// Sees every request first. A mount repeats one that is neither admitted nor refused.
    boolean admits(DecisionDraft draft, ServerRequest request, long nowNanos) {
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
            return !request.hasRegisterMount() || request.getRegisterMount().getAgain() || admitsMount(draft, request, nowNanos);
        }
        var verdict = leases.lives(rid) ? quotas.judge(request, nowNanos) : ReaderQuotas.Verdict.ADMIT;
        if (verdict == ReaderQuotas.Verdict.EVICT) {
            evict(rid, "holds too many locks", 0);
        } else if (verdict == ReaderQuotas.Verdict.REFUSE) {
            draft.reply(request, request.hasLockFile()
                    ? ServerReply.newBuilder().setFileLock(FileLockAnswer.newBuilder().setOutcome(FileLockAnswer.Outcome.TOO_MANY))
                    : ServerReply.newBuilder().setContents(ContentsAnswer.newBuilder().setErrno(Errno.EBUSY.number())));
        }
        return verdict == ReaderQuotas.Verdict.ADMIT;
    }

    private boolean admitsMount(DecisionDraft draft, ServerRequest request, long nowNanos) {
        long rid = request.getRid();
        var why = whyNoMount(rid, nowNanos);
        if (why.isEmpty()) {
            return newMounts.computeIfAbsent(ReaderFilter.rid(rid, 0), _ -> new TokenBucket(MOUNT_EVERY, MOUNTS_AT_ONCE, nowNanos))
                    .take(1, nowNanos);
        }
        var others = mountsOfKey(rid);
        var replaced = others.stream().filter(other -> state.isReader(other) && leases.isSilent(other, nowNanos))
                .max(Comparator.comparingLong(other -> leases.silentNanos(other, nowNanos)));
        if (others.size() >= MOUNTS_OF_KEY_MAX && replaced.isPresent()) {
            leases.shutOut(replaced.get());
        } else if (request.getRegisterMount().getRefusedRid() == 0) {
            // A refusal would end a mount that returns, under its programs.
            draft.refuse(request, Refused.Kind.IN_USE, why + "; give this machine a key of its own");
        }
        return false;
    }

    /// Why the key of this rid gets no new mount now; empty if it gets one.
    String whyNoMount(long rid, long nowNanos) {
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
        if (readersInTheWay(wanted).isEmpty()) {
            triedAtNanos.remove(wanted);
            wantedNanos.remove(wanted);
        } else {
            triedAtNanos.put(wanted, nowNanos);
        }
    }

    /// None if a writer is in the way too, because the end of their locks would not help.
    private List<Long> readersInTheWay(FileLock wanted) {
        var rids = fileLocks.inTheWay(wanted).stream().map(FileLock::getRid).distinct().toList();
        return !state.isReader(wanted.getRid()) && rids.stream().allMatch(state::isReader) ? rids : List.of();
    }

    /// A reader has closed files without a name, and cannot delete them. It hears that others use them, and a writer looks for them.
    void closedOrphans(DecisionDraft draft, ServerRequest request) {
        hasClosedOrphan = true;
        var found = UsersFound.newBuilder().addAllInos(request.getFindUsers().getInosList());
        draft.reply(request, ServerReply.newBuilder().setUsersFound(found));
    }

    // ---- each second

    void tick(DecisionDraft draft, long nowNanos) {
        quotas.tick();
        for (var byKey : List.of(newMounts, evictions)) {
            byKey.keySet().removeIf(firstRid -> state.clientKeys().ofRid(firstRid).isEmpty());
        }
        var readers = state.mounts().keySet().stream().filter(state::isReader).toList();
        readers.stream().filter(rid -> state.clientKeys().ofRid(rid).isEmpty() || formats.isTooOld(rid)).forEach(leases::shutOut);
        if (hasClosedOrphan) {
            hasClosedOrphan = false;
            leases.heardLast().ifPresent(writer -> {
                manifest.tell(draft, writer);
                draft.send(writer, ServerMessage.newBuilder().setReapOrphans(ReapOrphans.getDefaultInstance()));
            });
        }
        long passedNanos = Math.clamp(nowNanos - tickNanos, 0, TICK_MAX.toNanos());
        tickNanos = nowNanos;
        var debts = readers.isEmpty() ? new ArrayList<Debt>() : debts(readers);
        revokeFileLocks(draft, passedNanos, debts);
        var before = owedNanos;
        owedNanos = new HashMap<>();
        for (var debt : debts) {
            long nanos = before.containsKey(debt) ? before.get(debt) + (leases.isHeard(debt.rid) ? passedNanos : 0) : 0;
            owedNanos.put(debt, nanos);
            if (nanos >= (debt.which instanceof FileLock ? UNLOCKS_WITHIN : WAIT_MAX).toNanos()) {
                evict(debt.rid, "has kept others waiting for " + debt.what, debt.ino);
            }
        }
    }

    private List<Debt> debts(List<Long> readers) {
        var debts = new ArrayList<Debt>();
        for (long rid : readers) {
            if (locks.isUnknown(rid)) {
                debts.add(new Debt(rid, "the list of its locks", 0, 0));
            }
        }
        for (var effect : locks.unanswered()) {
            if (effect instanceof LockTable.Effect.Revoke revoke) {
                long firstIno = Math.max(1, revoke.name().getGroup() * Tx.GROUP_INODES);
                debts.add(new Debt(revoke.rid(), "the lock of an inode group", firstIno, revoke.seq()));
            }
        }
        openFiles.forEachUnanswered((question, rid) -> debts.add(new Debt(rid, "the list of its open files", 0, question)));
        fileLocks.forEachRecalled((ino, rid) -> debts.add(new Debt(rid, "the list of its file locks", ino, 0)));
        debts.removeIf(debt -> !state.isReader(debt.rid));
        return debts;
    }

    /// An inode for which others wait because of this reader, or 0.
    long wantedFile(long rid) {
        var wanted = new ArrayList<>(triedAtNanos.keySet());
        fileLocks.forEachWaiting((_, lock) -> wanted.add(lock));
        return Stream.concat(wanted.stream().filter(lock -> readersInTheWay(lock).contains(rid)).map(FileLock::getIno),
                debts(List.of()).stream().filter(debt -> debt.rid == rid && debt.ino != 0).map(Debt::ino)).findFirst().orElse(0L);
    }

    /// The time belongs to the writer's wait and not to a lock, so readers cannot take turns at a file.
    private void revokeFileLocks(DecisionDraft draft, long passedNanos, List<Debt> debts) {
        triedAtNanos.values().removeIf(tried -> tickNanos - tried > POLLS_WITHIN.toNanos());
        var wantedAtNanos = new LinkedHashMap<>(triedAtNanos);
        fileLocks.forEachWaiting((_, wanted) -> wantedAtNanos.compute(wanted,
                (_, _) -> readersInTheWay(wanted).isEmpty() ? null : tickNanos));
        wantedNanos.keySet().retainAll(wantedAtNanos.keySet());
        boolean hasHeldBack = !overdue.all().isEmpty();
        overdue = new FileLocks();
        wantedAtNanos.forEach((wanted, atNanos) -> {
            // The time since a program's last attempt does not count, because it may have given up.
            if (wantedNanos.merge(wanted, 0L, (nanos, _) -> nanos + passedNanos) - (tickNanos - atNanos) >= WAIT_MAX.toNanos()) {
                overdue.lock(wanted);
                for (long rid : readersInTheWay(wanted)) {
                    debts.add(new Debt(rid, "a file lock", wanted.getIno(), wanted));
                    if (!owedNanos.containsKey(debts.getLast())) {
                        leases.note(rid, "has kept a writer waiting for " + WAIT_MAX.toSeconds() + " s", wanted.getIno(), draft.seq());
                    }
                    draft.send(rid, ServerMessage.newBuilder().setRevokeFileLocks(wanted));
                }
            }
        });
        if (hasHeldBack) {
            fileLocks.askAgain(draft);
        }
    }

    /// Its locks go to others when its lease has ended, because an honest reader's kernel answers from its caches until then.
    private void evict(long rid, String why, long ino) {
        if (leases.lives(rid)) {
            LOG.warn("the read-only mount {} is evicted, because it {}", "%016x".formatted(rid), why);
            evictions.merge(ReaderFilter.rid(rid, 0), 1, Integer::sum);
            leases.shutOut(rid, why, ino);
        }
    }

    int evictions(long keyId) {
        return evictions.getOrDefault(ReaderFilter.rid(keyId, 0), 0);
    }
}
