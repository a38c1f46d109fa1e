package dev.cairn.quorum.slots;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.block.Threads;
import dev.cairn.block.Worker;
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
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.journal.JournalExtension;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.AnswerLease;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.quorum.server.ServerStatus.Phase;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.SupervisorStrategy;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A quorum slot at work: its part of the journal, its place in the cluster of the volume's slots, and the server when it is
/// this slot's turn to host it.
///
/// [ClusterMember] has the cluster's actor system, and replaces it when the slot was taken for dead. The journal and this process'
/// mounts know nothing of that: mounts live in an actor system of their own. The only slot of a volume has no cluster,
/// and its server is in that system.
public final class QuorumNode implements ServerAccess {
    private static final Logger LOG = LoggerFactory.getLogger(QuorumNode.class);
    private static final Duration JOURNAL_TIMEOUT = Duration.ofSeconds(10), SERVER_AGAIN = Duration.ofMillis(500),
            FOLLOW_AGAIN = Duration.ofMillis(500), LOOK_AGAIN = Duration.ofMillis(50);

    /// @param slots            of the volume, as its labels say at the start
    /// @param labels           follow the journal when the slots are changed
    /// @param journalDirectory for this slot's share of the journal; fsync must be honest there
    /// @param overrides        of any setting of the actor system; usually empty
    public record Settings(ServerEntity.Settings server, SlotTable slots, SlotLabels labels, Path journalDirectory, Config overrides) {
        public Settings {
            Objects.requireNonNull(journalDirectory);
            int self = server.slot();
            if (slots.slot(self).isEmpty()) throw new QuorumException(("slot %d is none of the volume's slots %s: it has been removed, or never was one. "
                    + "Mount without quorum_slot_nr, or add it first on a node with a slot, where 'cairn quorum --help' says how")
                    .formatted(self, slots.all().stream().map(QuorumSlot::nr).toList()));
        }

        long fsid() {
            return server.fsid();
        }

        int self() {
            return server.slot();
        }

        QuorumSlot slot() {
            return slots.slot(self()).orElseThrow();
        }

        /// The volume has had one slot for ever, and its node the devices for itself.
        boolean single() {
            return !slots.isShared();
        }
    }

    private final Settings settings;
    private final CompletableFuture<Journal> journal;
    private final ActorSystem<?> mounts;
    private final ServerRoute route;
    /// Never started for the only slot, which has nobody to meet.
    private final ClusterMember cluster;
    private volatile ServerStatus latest;
    private volatile QuorumStatus quorum;
    /// Null until the journal is open.
    private volatile Membership membership;
    /// Null until [#watchSlots], and for the only slot.
    private volatile SlotWatch watch;
    private final Worker following = new Worker("membership", FOLLOW_AGAIN, () -> {
        if (!membership.follow()) leave();
    });
    private final List<Consumer<SlotTable>> followers = new CopyOnWriteArrayList<>();
    private final CompletableFuture<Void> removed = new CompletableFuture<>();

    private QuorumNode(Settings settings, CompletableFuture<Journal> journal, ActorSystem<?> mounts) {
        this.settings = settings;
        this.journal = journal;
        latest = ServerStatus.of(Phase.STARTING, Optional.empty(), settings.self());
        var alone = settings.single() ? OptionalInt.of(settings.self()) : OptionalInt.empty();
        quorum = new QuorumStatus(settings.slots.all().stream().map(slot -> new QuorumStatus.Slot(slot, slot.nr() == settings.self(), true, 0)).toList(), alone, alone, 0, List.of());
        this.mounts = mounts;
        route = new ServerRoute(settings, mounts);
        cluster = new ClusterMember(settings, journal, SlotGuardian.create(settings, journal, route, this::reach, seen -> quorum = seen),
                () -> server(new JournalLease(journal, settings.fsid(), () -> quorum().term() > 0)), this::blocksServer);
    }

    /// Starts the actor system for what a node has whether it takes a slot or not. Needs nothing of the volume, and as long as
    /// opening its devices: the two go side by side.
    ///
    /// @param overrides of any of its settings; usually empty
    public static ActorSystem<?> startMounts(Config overrides) {
        return ActorSystem.create(Behaviors.empty(), "cairn-mounts", overrides.withFallback(ConfigFactory.parseString("pekko.actor.provider = local"))
                .withFallback(ClusterMember.defaults()).resolve());
    }

    /// Opens the journal and joins the cluster, or founds it when it is time. The server follows by itself.
    ///
    /// @param mounts see [#startMounts]; ends with this node
    /// @throws QuorumException or JournalException saying what is in the way; nothing else is left running then
    public static QuorumNode start(Settings settings, ActorSystem<?> mounts) {
        var slot = settings.slot();
        checkAddress(slot, settings.slots);
        if (!settings.single()) {
            checkPort(slot.address(), slot.port(), "the cluster");
            checkPort(slot.address(), slot.journalPort(), "the journal");
        }

        // Both take their time in loading classes, on different cores: side by side. The journal is ready first.
        var ofJournal = new Journal.Settings(settings.journalDirectory, settings.fsid(), settings.self(), settings.slots, JOURNAL_TIMEOUT, settings.labels);
        boolean onDevices = settings.single() && settings.server.geometry().getFormat() >= Formats.V4;
        var opening = CompletableFuture.supplyAsync(() -> onDevices ? Journal.openWithoutFiles(ofJournal) : Journal.open(ofJournal),
                Threads.each("journal-open"));
        QuorumNode node = null;
        try {
            node = new QuorumNode(settings, opening, mounts);
            if (settings.single()) node.host();
            else node.cluster.start();
            node.lookAfterSlots(opening.join());
            return node;
        } catch (Exception | LinkageError e) {
            if (node != null) {
                node.cluster.stop(false);
                Termination.finish(mounts);
            }
            opening.thenAccept(Journal::close);
            if (e instanceof CompletionException && e.getCause() instanceof RuntimeException why) throw why;
            throw new QuorumException("the cluster of slot %d cannot start: %s".formatted(settings.self(), e.getMessage()), e);
        }
    }

    /// The server of the only slot has nowhere else to be.
    private void host() {
        journal.thenAccept(JournalExtension.of(Adapter.toClassic(mounts))::provide);
        mounts.systemActorOf(Behaviors.supervise(server(AnswerLease.ALWAYS)).onFailure(SupervisorStrategy.restartWithBackoff(SERVER_AGAIN, SERVER_AGAIN, 0)),
                "cairn-server", Props.empty());
    }

    private Behavior<ServerEntity.Command> server(AnswerLease lease) {
        return ServerEntity.create(settings.server, lease, status -> latest = status);
    }

    /// A slot whose process has ended is not waited for: its kernel's word is as good as seconds of silence.
    public void believe(Neighbours neighbours) {
        neighbours.onEnd(who -> {
            if (!who.hasSlot()) return;
            // Another process may have taken the slot already, and shown by that that this one has ended.
            journal.join().slots().slot(who.getSlot()).filter(slot -> neighbours.ofSlot(slot).filter(who::equals).isPresent())
                    .ifPresent(slot -> cluster.processEnded(slot.nr()));
        });
    }

    /// Begins to find out which other slots run, and to tell the server.
    public void watchSlots(NodeIdentity identity, Neighbours neighbours) {
        if (settings.single()) return;
        watch = new SlotWatch(identity.taking(settings.slot()), () -> journal.join().slots().all(),
                () -> new LinkSettings(settings.fsid(), settings.labels.keyring(), Map.of()), neighbours, new ServerQuestion(mounts, settings.fsid()), this::heardOf);
        watch.start();
    }

    /// The journal tells a removed slot nothing. Any node's label will do instead, since each follows the journal.
    private void heardOf(SlotTable labelled) {
        if (settings.labels.isOwn()) settings.labels.write(labelled);
    }

    private SlotReach reach() {
        return watch == null ? SlotReach.UNKNOWN : watch.reach();
    }

    @Override
    public List<LinkClient> heartbeatLinks() {
        return watch == null ? List.of() : watch.links();
    }

    private void stopWatching() {
        following.close();
        if (watch != null) watch.close();
    }

    private void lookAfterSlots(Journal opened) {
        membership = new Membership(settings.slot(), settings.slots, opened, settings.labels, () -> latest.phase() == Phase.SERVING,
                table -> followers.forEach(follower -> follower.accept(table)));
        // The only slot changes nothing before it is told to.
        if (!settings.single()) following.start();
    }

    private void leave() {
        LOG.warn("slot {} has been removed from the volume, or replaced: this node continues without a slot. {}", settings.self(),
                settings.labels.isOwn() ? "'cairn up --join TOKEN --listen ADDR DIR' gives it one" : "Start it without quorum_slot_nr from now on");
        // First of all another way to the server, for those who have a lease.
        removed.complete(null);
        stopWatching();
        cluster.stop(true);
        route.close();
        journal.join().close();
    }

    @Override
    public CompletionStage<Void> removed() {
        return removed;
    }

    @Override
    public void eachTable(Consumer<SlotTable> then) {
        followers.add(then);
    }

    /// Whether the ports of cluster and journal have ended all sessions of another secret.
    public boolean admitsOnly(Secret secret) {
        return cluster.admitsOnly(secret) && journal.join().admitsOnly(secret);
    }

    /// Those whose votes count.
    public List<QuorumSlot> voters() {
        return journal.join().voters();
    }

    @Override
    public SlotsChanged change(SlotChange change, Duration within) {
        var opened = journal.join();
        var next = change.of(opened.slots(), opened.voters().stream().map(QuorumSlot::nr).collect(Collectors.toSet()),
                quorum().slots().stream().filter(QuorumStatus.Slot::up).map(slot -> slot.slot().nr()).filter(nr -> !quorum.isOut(nr))
                        .filter(nr -> reach().cuts().stream().noneMatch(cut -> cut.has(nr) && !cut.has(change.nr())))
                        .collect(Collectors.toSet()), settings.single());
        // An only slot that gives itself an address it does not have could not be started again, and nobody else could change it.
        if (settings.single()) next.slot(settings.self()).filter(slot -> !slot.address().equals(settings.slot().address()))
                .ifPresent(slot -> checkAddress(slot, SlotTable.of(List.of())));
        long latestNanos = System.nanoTime() + within.toNanos();
        try {
            if (!opened.change(next).toCompletableFuture().get(within.toMillis(), TimeUnit.MILLISECONDS))
                throw new QuorumException("another command changed the slots at the same moment: check 'cairn status' and try again");
            while (settings.labels.read().version() < next.version()) {
                if (System.nanoTime() > latestNanos) throw new TimeoutException();
                if (settings.single()) membership.follow();
                else LockSupport.parkNanos(LOOK_AGAIN.toNanos());
            }
            return SlotsChanged.newBuilder().addAllSlots(next.all().stream().map(QuorumSlot::toString).toList()).setStartAgain(settings.single()).build();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new QuorumException("interrupted", e);
        } catch (ExecutionException e) {
            throw new QuorumException("the slots cannot be changed: " + e.getCause().getMessage(), e.getCause());
        } catch (UncheckedIOException e) {
            throw new QuorumException("the labels cannot follow the change: %s; mend that, and repeat the command".formatted(e.getMessage()), e);
        } catch (TimeoutException e) {
            throw new QuorumException("the change is not complete after %d s and may still finish: check 'cairn status', and repeat the command if it does not"
                    .formatted(within.toSeconds()), e);
        }
    }

    /// Sharding has put the server here, where it cannot use the journal, although the others could serve.
    private boolean blocksServer() {
        var seen = quorum;
        return latest.phase() == Phase.STARTING && latest.problem().isPresent() && seen.waitsFor().isEmpty()
                && (seen.isOut(settings.self()) || settings.server.journalDevices().wantAnotherSlot());
    }

    private static void checkAddress(QuorumSlot slot, SlotTable others) {
        if (isHere(slot)) return;
        var here = others.all().stream().filter(QuorumNode::isHere).findFirst();
        throw new QuorumException("the volume's slot %d is at %s, which is no address of this machine. ".formatted(slot.nr(), slot.address())
                + here.map(other -> "Slot %d is at this machine's address %s: mount with quorum_slot_nr=%1$d".formatted(other.nr(), other.address()))
                .orElseGet(() -> ("If the address has changed, stop all nodes and run 'cairn quorum move %d,ADDR,%d META DATA' with the new one; "
                        + "if another machine has taken its place, mount without quorum_slot_nr").formatted(slot.nr(), slot.port())));
    }

    private static boolean isHere(QuorumSlot slot) {
        try (var socket = ServerSocketChannel.open()) {
            socket.bind(new InetSocketAddress(slot.address(), 0));
            return true;
        } catch (IOException _) {
            return false;
        }
    }

    /// Artery and Ratis report a taken port late and in their own words; Ratis used to end the process.
    private static void checkPort(String address, int port, String whose) {
        try (var socket = ServerSocketChannel.open()) {
            var at = new InetSocketAddress(address, port);
            // Both set it too: a port in TIME_WAIT is free.
            socket.setOption(java.net.StandardSocketOptions.SO_REUSEADDR, true);
            socket.bind(at);
        } catch (IOException e) {
            throw new QuorumException(("port %d of %s, which the volume's label gives to %s of this slot, cannot be used: %s. "
                    + "Stop what uses it, or choose another port").formatted(port, address, whose, e.getMessage()), e);
        }
    }

    @Override
    public ActorSystem<?> system() {
        return mounts;
    }

    ClusterMember cluster() {
        return cluster;
    }

    /// Who of the slots is there, who leads, and where the server is.
    public QuorumStatus quorum() {
        var seen = quorum;
        return new QuorumStatus(seen.slots(), seen.leader(), seen.server(), Math.max(seen.term(), latest.term()), seen.troubles(), reach());
    }

    @Override
    public Optional<QuorumStatus> slots() {
        return Optional.of(quorum());
    }

    /// {@inheritDoc} With the journal's trouble if it has any.
    @Override
    public ServerStatus status() {
        var status = latest;
        return status.problem().isPresent() ? status : status.withProblem(journal.join().trouble());
    }

    @Override
    public Optional<String> waitsFor() {
        // The only slot is this one.
        return settings.single() ? Optional.empty() : quorum.waitsFor();
    }

    @Override
    public List<String> slowJournalDisks() {
        return Stream.concat(journal.join().slowDisk().stream(), settings.server.journalDevices().slowDisk().stream()).toList();
    }

    @Override
    public String where() {
        var seen = quorum.server();
        if (latest.phase() == Phase.SERVING || settings.single()) return switch (status().phase()) {
            case STARTING -> "server starting on this node";
            case SERVING -> "server on this node";
            case REFUSED -> "server refuses to start";
            case STOPPED -> "server stopped";
        };
        return seen.isPresent() ? "server on slot " + seen.getAsInt() : "no server yet";
    }

    /// {@inheritDoc} Hands the server over to another slot when there is one, then closes the journal.
    @Override
    public void stop() {
        // The only slot has nobody to say good-bye to.
        stop(!settings.single());
    }

    /// @param leaving false: the others have to find out by themselves
    void stop(boolean leaving) {
        stopWatching();
        cluster.stop(leaving);
        route.close();
        Termination.finish(mounts);
        journal.join().close();
    }
}
