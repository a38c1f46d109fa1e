package dev.cairn.transaction.mount;

import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.block.Formats;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.HeldLock;
import dev.cairn.proto.InodeGrant;
import dev.cairn.proto.LeaseRenewed;
import dev.cairn.proto.MountRegistered;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.run.RunSet;
import dev.cairn.transaction.state.Transactions;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Makes a mount known to its server, and keeps its lease.
///
///     unknown --registered--> serving --[no renewal until the lease ends]--> lease over --[renewed]--> serving
///
/// A server of a new term knows nothing of locks: whatever message shows that there is one, the mount registers again.
final class Registration {
    private static final Logger log = LoggerFactory.getLogger(Registration.class);

    private final MountSettings settings;
    private final Effects effects;
    private final ServerSession session;
    private final Transactions transactions;

    private boolean registered, supplied;
    /// Of the server that knows what this mount holds.
    private long registeredTerm;
    /// The last request that told a new server.
    private long registeringNr;
    /// What a new server has yet to hear.
    private ArrayDeque<HeldLock> held;
    private ArrayDeque<InodeGrant> fresh;
    private ArrayDeque<FileLock> fileLocks;
    private boolean leaseOver;
    private long leaseNanos;
    private long leaseEndNanos;
    private boolean renewing;

    Registration(MountSettings settings, Effects effects, ServerSession session, Transactions transactions) {
        this.settings = settings;
        this.effects = effects;
        this.session = session;
        this.transactions = transactions;
    }

    boolean registered() {
        return registered;
    }

    /// Whether operations may run.
    boolean serving() {
        return supplied && !leaseOver;
    }

    long leaseEndNanos() {
        return registered ? leaseEndNanos : effects.nowNanos;
    }

    void register(long refusedRid) {
        session.send(ServerRequest.newBuilder().setRegisterMount(identity().setRefusedRid(refusedRid)
                .setReadOnly(settings.listener().beginsReadOnly())));
    }

    private RegisterMount.Builder identity() {
        return RegisterMount.newBuilder().setNodeId(settings.nodeId()).setNodeIncarnation(settings.nodeIncarnation())
                .setVersion(Formats.programVersion()).setFormatMax(Formats.NEWEST).setTakesPartInCuts(true);
    }

    void registered(MountRegistered answer, long askedAtNanos) {
        effects.tell(new AllocatorEvent.Refilled(answer.getSpace()));
        transactions.granted(answer.getInodes());
        transactions.counted(answer.getInodeCount());
        transactions.start(RunSet.of(answer.getManifest()), answer.getFirstSeq(), answer.getSecondSeq());
        transactions.clock = answer.getClock();
        registered = true;
        registeredTerm = session.term();
        extendLease(answer.getLeaseMillis(), askedAtNanos);
        // The question may be older than a lease: the server has begun only now.
        if (effects.nowNanos - leaseEndNanos >= 0) {
            leaseOver = true;
            renewLease();
        }
        log.debug("mount {} registered, term {}, first transaction {}", "%016x".formatted(settings.rid()), session.term(),
                answer.getFirstSeq());
    }

    /// The mount begins to serve with the allocator's first supply. Returns whether this is that one.
    boolean firstSupply() {
        if (supplied) return false;
        supplied = true;
        settings.listener().registered();
        return true;
    }

    boolean serverIsNew() {
        return session.term() > registeredTerm;
    }

    /// The first thing that a new server hears: the locks are its soft state, and others wait until it has them all. What an
    /// earlier attempt has said may be out of date.
    void registerAgain(List<FileLock> ofPrograms) {
        session.take(registeringNr);
        registeredTerm = session.term();
        held = new ArrayDeque<>(transactions.locks.held());
        fresh = new ArrayDeque<>(transactions.locks.fresh());
        fileLocks = new ArrayDeque<>(ofPrograms);
        log.info("there is a new server, term {}; telling it of {} locks", registeredTerm, held.size());
        tellWhatIsHeld();
    }

    private void tellWhatIsHeld() {
        var register = identity().setAgain(true).setTerm(registeredTerm)
                .addAllHeld(takeSome(held)).addAllFresh(takeSome(fresh)).addAllFileLocks(takeSome(fileLocks));
        boolean more = !held.isEmpty() || !fresh.isEmpty() || !fileLocks.isEmpty();
        if (!more) register.addAllSeqs(transactions.seqs());
        registeringNr = session.send(ServerRequest.newBuilder().setRegisterMount(register.setMore(more)));
        // The server takes nothing else about locks before it has them all.
        if (!more) session.resend(Duration.ZERO);
    }

    private <T> List<T> takeSome(ArrayDeque<T> untold) {
        var some = new ArrayList<T>();
        while (!untold.isEmpty() && some.size() < settings.locksAtOnce()) some.add(untold.poll());
        return some;
    }

    void registeredAgain(RegisterMount told, MountRegistered answer, long askedAtNanos) {
        if (told.getMore()) {
            tellWhatIsHeld();
            return;
        }
        extendLease(answer.getLeaseMillis(), askedAtNanos);
        if (answer.getManifest().getVersion() > transactions.runs().version()) transactions.follow(RunSet.of(answer.getManifest()));
    }

    void tick() {
        leaseHolds();
        if (effects.nowNanos - leaseEndNanos >= -2 * leaseNanos / 3 && !renewing) renewLease();
    }

    private void renewLease() {
        renewing = true;
        session.send(ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance()));
    }

    void renewed(LeaseRenewed answer, long askedAtNanos) {
        renewing = false;
        extendLease(answer.getLeaseMillis(), askedAtNanos);
        transactions.clock = answer.getClock();
    }

    private void extendLease(long leaseMillis, long askedAtNanos) {
        leaseNanos = Duration.ofMillis(leaseMillis).toNanos();
        // From when it was asked for: the server counts from later, so this mount always stops first.
        leaseEndNanos = Math.max(leaseEndNanos, askedAtNanos + leaseNanos);
        settings.leaseRenewed().accept(leaseEndNanos);
        if (leaseOver && effects.nowNanos < leaseEndNanos) {
            leaseOver = false;
            log.info("the lease is renewed; operations go on");
        }
    }

    /// Before anything is done under a lock: no timer is as exact as this, and a process that was paused has missed it.
    boolean leaseHolds() {
        if (leaseOver || effects.nowNanos - leaseEndNanos < 0) return !leaseOver;
        leaseOver = true;
        log.warn("the lease is over and no server renews it; operations wait");
        settings.meters().leaseLapses.increment();
        settings.listener().leaseOver();
        return false;
    }
}
