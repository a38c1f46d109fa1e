package dev.cairn.quorum.slots;

import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.Secret;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.SlotReach;
import dev.cairn.quorum.Termination;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.server.ServerStatus.Phase;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A slot that is a peer of the Raft group and a member of the cluster in which sharding places the server.
///
/// [ClusterMember] has the cluster's actor system, and replaces it when the slot was taken for dead. The journal and this process'
/// mounts know nothing of that: mounts live in an actor system of their own.
final class GroupSlot extends QuorumNode {
    private static final Logger LOG = LoggerFactory.getLogger(GroupSlot.class);
    private static final Duration FOLLOW_AGAIN = Duration.ofMillis(500);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(50);
    /// Ten seconds: a change of leaders must not disturb a failover or a restart.
    private static final int SETTLED_ROUNDS = 20;

    private final ServerRoute route;
    private final ClusterMember cluster;
    /// Null until the journal is open.
    private volatile Membership membership;
    /// Null until [#watchSlots].
    private volatile SlotWatch watch;
    private final Worker following = new Worker("membership", FOLLOW_AGAIN, () -> {
        if (!membership.follow()) {
            leave();
        } else {
            attractLeader();
        }
    });
    private final CompletableFuture<Void> removed = new CompletableFuture<>();
    private int roundsApart;

    private GroupSlot(Settings settings, ActorSystem<?> mounts) {
        super(settings, mounts, Journal::open, OptionalInt.empty());
        route = new ServerRoute(settings, mounts);
        var hasBacking = new AtomicBoolean();
        var guardian = SlotGuardian.create(settings, journal, route, this::reach,
                seen -> quorum = watch == null ? seen : seen.with(watch.troubles()), hasBacking::set);
        cluster = new ClusterMember(settings, journal, guardian,
                () -> server(new JournalLease(journal, settings.fsid(), () -> quorum().term() > 0, hasBacking::get)), this::blocksServer);
    }

    static GroupSlot open(Settings settings, ActorSystem<?> mounts) {
        var slot = settings.slot();
        checkPort(slot.address(), slot.port(), "the cluster");
        checkPort(slot.address(), slot.journalPort(), "the journal");
        return new GroupSlot(settings, mounts);
    }

    @Override
    void begin() {
        cluster.start();
        membership = membership();
        following.start();
    }

    /// {@inheritDoc} A slot whose process has ended is not waited for: its kernel's word is as good as seconds of silence.
    @Override
    public void watchSlots(NodeIdentity identity, Neighbours neighbours) {
        // Another process may have taken the slot already, and shown by that that this one has ended.
        neighbours.onEnd(who -> journal.join().slots().slot(who.getSlot())
                .filter(slot -> who.hasSlot() && neighbours.ofSlot(slot).filter(who::equals).isPresent())
                .ifPresent(slot -> cluster.processEnded(slot.nr())));
        watch = new SlotWatch(identity.taking(settings.slot()), () -> journal.join().slots().all(),
                () -> new LinkSettings(settings.fsid(), settings.labels().keyring(), Map.of()), neighbours,
                new ServerQuestion(mounts, settings.fsid()), settings.labels()::heard, route);
        watch.start();
    }

    @Override
    SlotReach reach() {
        return watch == null ? SlotReach.UNKNOWN : watch.reach();
    }

    @Override
    public List<LinkClient> heartbeatLinks() {
        return watch == null ? List.of() : watch.links();
    }

    @Override
    void leaveCluster(boolean orderly) {
        following.close();
        if (watch != null) {
            watch.close();
        }
        cluster.stop(orderly);
        route.close();
    }

    /// A server beside the journal's leader saves a round trip for each commit. A leader has to reach all slots, and to flush quickly.
    private void attractLeader() {
        var seen = quorum;
        boolean apart = latest.phase() == Phase.SERVING && seen.leader().orElse(settings.self()) != settings.self()
                && seen.troubles().isEmpty() && seen.reach().suspected().isEmpty() && journal.join().slowDisk().isEmpty();
        roundsApart = apart ? roundsApart + 1 : 0;
        // Each attempt that fails doubles the time until the next one.
        if (roundsApart % SETTLED_ROUNDS == 0 && Integer.bitCount(roundsApart / SETTLED_ROUNDS) == 1) {
            Threads.start("journal-transfer", journal.join()::requestLeadership);
        }
    }

    /// {@inheritDoc} Remoting and Ratis each take a second or more to end, and programs are waiting.
    @Override
    public void stopForRestart() {
        following.close();
        if (!cluster.leave() || latest.phase() == Phase.SERVING) {
            stop();
            return;
        }
        LOG.info("slot {} has left its cluster", settings.self());
        Threads.start("journal-stop", journal.join()::close);
        Termination.finish(mounts);
    }

    private void leave() {
        LOG.warn("slot {} has been removed from the volume, or replaced: this node continues without a slot", settings.self());
        // First of all another way to the server, for those who have a lease.
        removed.complete(null);
        leaveCluster(true);
        journal.join().close();
    }

    @Override
    public CompletionStage<Void> removed() {
        return removed;
    }

    /// Sharding has put the server here, where it cannot use the journal, although the others could serve.
    private boolean blocksServer() {
        var seen = quorum;
        return latest.phase() == Phase.STARTING && latest.problem().isPresent() && seen.waitsFor().isEmpty()
                && (seen.isOut(settings.self()) || settings.server().journalDevices().wantAnotherSlot());
    }

    /// Artery and Ratis report a taken port late and in their own words; Ratis used to end the process.
    private static void checkPort(String address, int port, String whose) {
        HostPort.bindFailure(address, port).ifPresent(why -> {
            throw new QuorumException(("port %d of %s, which the volume's label gives to %s of this slot, cannot be used: %s. "
                    + "Stop what uses it, or stop all nodes and give the slot another port: 'cairn quorum --help' says how")
                    .formatted(port, address, whose, why));
        });
    }

    ClusterMember cluster() {
        return cluster;
    }

    @Override
    public boolean admitsOnly(Secret secret) {
        return cluster.admitsOnly(secret) && super.admitsOnly(secret);
    }

    @Override
    public SlotsChanged change(SlotChange change, Duration within) {
        var up = quorum.slots().stream().filter(QuorumStatus.Slot::up).map(slot -> slot.slot().nr()).filter(nr -> !quorum.isOut(nr))
                .filter(nr -> reach().cuts().stream().noneMatch(cut -> cut.has(nr) && !cut.has(change.nr()))).collect(Collectors.toSet());
        var next = change.of(journal.join().slots(), voters().stream().map(QuorumSlot::nr).collect(Collectors.toSet()), up, false);
        return changeTo(next, within, () -> LockSupport.parkNanos(LOOK_AGAIN.toNanos())).build();
    }

    @Override
    public Optional<String> waitsFor() {
        var seen = quorum;
        boolean searches = seen.term() == 0 && !seen.silent().isEmpty() && seen.troubles().isEmpty() && (watch == null || watch.isNew());
        return seen.waitsFor().map(why -> searches ? "this node has just started, and is connecting to the other slots" : why);
    }

    @Override
    public String where() {
        var seen = quorum.server();
        return latest.phase() == Phase.SERVING ? super.where() : seen.isPresent() ? "server on slot " + seen.getAsInt() : "no server yet";
    }
}
