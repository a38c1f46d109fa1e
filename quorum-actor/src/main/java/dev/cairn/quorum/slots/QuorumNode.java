package dev.cairn.quorum.slots;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.Termination;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.journal.JournalExtension;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.AnswerLease;
import dev.cairn.quorum.server.DeviceSizes;
import dev.cairn.quorum.server.Fencing;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.quorum.server.ServerSettings;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.quorum.server.ServerStatus.Phase;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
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
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.ChildFailed;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.SupervisorStrategy;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.sharding.typed.ShardedDaemonProcessSettings;
import org.apache.pekko.cluster.sharding.typed.javadsl.ShardedDaemonProcess;
import org.apache.pekko.remote.artery.tcp.SSLEngineProviderSetup;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A quorum slot at work: its part of the journal, its place in the cluster of the volume's slots, and the server when it is
/// this slot's turn to host it.
///
/// Others can take this slot for dead while it lives: it was cut off or stopped for seconds. Its actor system ends then and
/// another one joins, in the same process. The journal and this process' mounts know nothing of that: mounts live in an actor system of
/// their own ([ServerRelay]). The only slot of a volume has no cluster, and its server is in that system.
public final class QuorumNode implements ServerAccess {
    private static final Logger LOG = LoggerFactory.getLogger(QuorumNode.class);
    private static final Duration JOURNAL_TIMEOUT = Duration.ofSeconds(10), SERVER_AGAIN = Duration.ofMillis(500),
            FOLLOW_AGAIN = Duration.ofMillis(500), LOOK_AGAIN = Duration.ofMillis(50);
    private static final Duration JOIN_AGAIN = Duration.ofMillis(500), LEFT_WITHIN = Duration.ofSeconds(10);

    /// @param geometry        as the labels have it; `devices` hears what the journal says
    /// @param slots           of the volume, as its labels say at the start
    /// @param labels          follow the journal when the slots are changed
    /// @param self            number of the slot that this node takes
    /// @param journalDirectory for this slot's share of the journal; fsync must be honest there
    /// @param journalBorn     see [ServerEntity.Settings]
    /// @param markJournalBorn see [ServerEntity.Settings]
    /// @param listener        hears of each [ServerStatus] while this slot hosts the server; must not block
    /// @param overrides       of any setting of the actor system; usually empty
    public record Settings(long fsid, VolumeGeometry geometry, DeviceSizes devices, SlotTable slots, SlotLabels labels, int self, Path journalDirectory,
            ServerSettings server, boolean journalBorn, Runnable markJournalBorn, Fencing fencing,
            Consumer<ServerStatus> listener, Config overrides) {
        public Settings {
            Objects.requireNonNull(geometry);
            Objects.requireNonNull(devices);
            Objects.requireNonNull(journalDirectory);
            if (slots.slot(self).isEmpty()) throw new QuorumException(("slot %d is none of the volume's slots %s: it has been removed, or never was one. "
                    + "Mount without quorum_slot_nr, or add it first: cairn quorum add").formatted(self, slots.all().stream().map(QuorumSlot::nr).toList()));
        }

        QuorumSlot slot() {
            return slots.slot(self).orElseThrow();
        }

        /// The volume has had one slot for ever, and its node the devices for itself.
        boolean single() {
            return !slots.isShared();
        }
    }

    private final Settings settings;
    private final CompletableFuture<Journal> journal;
    private final ActorSystem<?> mounts;
    private final CompletableFuture<ServerStatus> serving = new CompletableFuture<>();
    /// Of the slots. Null: the only slot has nobody to meet.
    private volatile ActorSystem<SlotGuardian.Command> system;
    /// Done when that system has begun to terminate.
    private volatile CompletableFuture<Void> ending;
    private volatile boolean speaksTls;
    private volatile ServerStatus latest;
    private volatile QuorumStatus quorum;
    /// Null until the journal is open.
    private volatile Membership membership;
    private final List<Consumer<SlotTable>> followers = new CopyOnWriteArrayList<>();
    private final CompletableFuture<Void> removed = new CompletableFuture<>();
    private boolean stopping;

    private QuorumNode(Settings settings, CompletableFuture<Journal> journal, ActorSystem<?> mounts) {
        this.settings = settings;
        this.journal = journal;
        latest = ServerStatus.of(Phase.STARTING, Optional.empty(), settings.self);
        var alone = settings.single() ? OptionalInt.of(settings.self) : OptionalInt.empty();
        quorum = new QuorumStatus(settings.slots.all().stream().map(slot -> new QuorumStatus.Slot(slot, slot.nr() == settings.self, true, 0)).toList(), alone, alone, 0, List.of());
        this.mounts = mounts;
    }

    /// Starts the actor system for what a node has whether it takes a slot or not. Needs nothing of the volume, and as long as
    /// opening its devices: the two go side by side.
    ///
    /// @param overrides of any of its settings; usually empty
    public static ActorSystem<?> startMounts(Config overrides) {
        return ActorSystem.create(Behaviors.empty(), "cairn-mounts", overrides.withFallback(ConfigFactory.parseString("pekko.actor.provider = local"))
                .withFallback(defaults()).resolve());
    }

    /// Opens the journal and joins the cluster, or founds it when it is time. The server follows by itself: see [#serving].
    ///
    /// @param mounts see [#startMounts]; ends with this node
    /// @throws QuorumException or JournalException saying what is in the way; nothing else is left running then
    public static QuorumNode start(Settings settings, ActorSystem<?> mounts) {
        var slot = settings.slot();
        checkAddress(slot);
        if (!settings.single()) {
            checkPort(slot.address(), slot.port(), "the cluster");
            checkPort(slot.address(), slot.journalPort(), "the journal");
        }

        // Both take their time in loading classes, on different cores: side by side. The journal is ready first.
        var opening = CompletableFuture.supplyAsync(() -> openJournal(settings),
                task -> Thread.ofPlatform().daemon().name("journal-open").start(task));
        QuorumNode node = null;
        try {
            node = new QuorumNode(settings, opening, mounts);
            if (settings.single()) node.host();
            else {
                node.join();
                Thread.ofPlatform().daemon().name("cairn-join").start(node::stayJoined);
            }
            node.lookAfterSlots(opening.join());
            return node;
        } catch (Exception | LinkageError e) {
            if (node != null) node.end(false);
            opening.thenAccept(Journal::close);
            if (e instanceof CompletionException && e.getCause() instanceof RuntimeException why) throw why;
            throw new QuorumException("the cluster of slot %d cannot start: %s".formatted(settings.self, e.getMessage()), e);
        }
    }

    /// The server of the only slot has nowhere else to be.
    private void host() {
        journal.thenAccept(JournalExtension.of(Adapter.toClassic(mounts))::provide);
        mounts.systemActorOf(Behaviors.supervise(hosted(AnswerLease.ALWAYS)).onFailure(SupervisorStrategy.restartWithBackoff(SERVER_AGAIN, SERVER_AGAIN, 0)),
                "cairn-server", Props.empty());
    }

    /// A slot whose process has ended is not waited for: its kernel's word is as good as seconds of silence.
    public void believe(Neighbours neighbours) {
        neighbours.onEnd(who -> {
            if (!who.hasSlot()) return;
            // Another process may have taken the slot already, and shown by that that this one has ended.
            journal.join().slots().slot(who.getSlot()).filter(slot -> neighbours.ofSlot(slot).filter(who::equals).isPresent())
                    .ifPresent(slot -> processEnded(slot.nr()));
        });
    }

    void processEnded(int slot) {
        var joined = system;
        if (joined != null) joined.tell(new SlotGuardian.ProcessEnded(slot));
    }

    private void lookAfterSlots(Journal opened) {
        membership = new Membership(settings.slot(), settings.slots, opened, settings.labels, () -> latest.phase() == Phase.SERVING,
                table -> followers.forEach(follower -> follower.accept(table)));
        // The only slot changes nothing before it is told to.
        if (!settings.single()) Thread.ofPlatform().daemon().name("cairn-slots").start(() -> {
            while (!isStopping()) {
                if (!membership.follow()) {
                    leave();
                    return;
                }
                LockSupport.parkNanos(FOLLOW_AGAIN.toNanos());
            }
        });
    }

    private synchronized boolean isStopping() {
        return stopping;
    }

    private void leave() {
        LOG.warn("slot {} has been removed from the volume, or replaced: this node continues without a slot. Start it without quorum_slot_nr from now on", settings.self);
        // First of all another way to the server, for those who have a lease.
        removed.complete(null);
        endCluster(true);
        journal.join().close();
    }

    /// Done when the volume has this slot no more. Then its part in journal and cluster ends; what is at [#system] lives on, and needs
    /// another way to the server.
    public CompletionStage<Void> removed() {
        return removed;
    }

    @Override
    public void eachTable(Consumer<SlotTable> then) {
        followers.add(then);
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
                        .collect(Collectors.toSet()), settings.single());
        // An only slot that gives itself an address it does not have could not be started again, and nobody else could change it.
        if (settings.single()) next.slot(settings.self).filter(slot -> !slot.address().equals(settings.slot().address()))
                .ifPresent(slot -> checkAddress(slot));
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
        } catch (TimeoutException e) {
            throw new QuorumException("the change is not complete after %d s and may still finish: check 'cairn status', and repeat the command if it does not"
                    .formatted(within.toSeconds()), e);
        }
    }

    private void join() {
        // Not under the lock: it may wait for a device.
        join(settings.labels.wantTls());
    }

    private synchronized void join(boolean tls) {
        if (stopping) return;
        var setup = ActorSystemSetup.create(BootstrapSetup.create(config(settings, tls)),
                SSLEngineProviderSetup.create(_ -> new ArteryTls(settings.labels.secret())));
        var stopped = new CompletableFuture<Void>();
        ActorSystem<SlotGuardian.Command> joining = ActorSystem.create(SlotGuardian.create(settings, journal, mounts, seen -> quorum = seen),
                systemName(settings.fsid), setup);
        speaksTls = tls;
        ending = stopped;
        system = joining;
        journal.thenAccept(JournalExtension.of(Adapter.toClassic(joining))::provide);
        ShardedDaemonProcess.get(joining).init(ServerEntity.Command.class, "cairn-server", 1,
                _ -> hosted(new JournalLease(journal, settings.fsid, () -> quorum().term() > 0)),
                ShardedDaemonProcessSettings.create(joining).withRole("quorum"), Optional.of(ServerEntity.Stop.STOP));
        Termination.watch(joining, stopped);
    }

    /// Replaces the actor system whenever it ends or has to end.
    private void stayJoined() {
        String trouble = null;
        while (!isStopping()) {
            try {
                if (Termination.await(ending, FOLLOW_AGAIN)) {
                    if (isStopping()) return;
                    if (trouble == null) LOG.warn("slot {} was declared dead or left its cluster; it joins again", settings.self);
                } else if (!speaksTls && settings.labels.wantTls()) {
                    LOG.info("slot {} restarts its ports with TLS", settings.self);
                } else if (blocksServer()) {
                    LOG.warn("slot {} cannot start the server without its journal; it leaves that to another slot", settings.self);
                    leaveCluster();
                } else continue;
                Termination.finish(system);
                LockSupport.parkNanos(JOIN_AGAIN.toNanos());
                joinOrGiveUp();
                trouble = null;
            } catch (Exception | LinkageError e) {     // Scala throws checked exceptions that nobody declares
                if (!e.toString().equals(trouble)) LOG.error("slot {} cannot join the cluster and tries again: {}", settings.self, e.getMessage());
                trouble = e.toString();
            }
        }
    }

    private void joinOrGiveUp() {
        try {
            join();
        } catch (Exception | LinkageError e) {
            // A system that has half started holds the port.
            ending.complete(null);
            throw e;
        }
    }

    /// Sharding has put the server here, where it cannot read the journal, although the others could serve.
    private boolean blocksServer() {
        var seen = quorum;
        return latest.phase() == Phase.STARTING && latest.problem().isPresent() && seen.isOut(settings.self) && seen.waitsFor().isEmpty();
    }

    private void leaveCluster() {
        if (ending.isDone()) return;
        CoordinatedShutdown.get(system).runAll(CoordinatedShutdown.clusterLeavingReason());
        Termination.await(ending, LEFT_WITHIN);
    }

    /// What sharding starts only passes on: it knows no dispatcher for the server, which has to run on the commits' threads.
    private Behavior<ServerEntity.Command> hosted(AnswerLease lease) {
        return Behaviors.setup(context -> {
            var started = context.spawn(ServerEntity.create(new ServerEntity.Settings(settings.fsid, settings.geometry, settings.devices, settings.self,
                    settings.server, settings.journalBorn, settings.markJournalBorn, settings.fencing, this::hear), lease), "server", DispatcherSelector.fromConfig("cairn.waiting-dispatcher"));
            context.watch(started);
            return Behaviors.receive(ServerEntity.Command.class)
                    .onMessage(ServerEntity.Command.class, command -> {
                        started.tell(command);
                        return Behaviors.same();
                    })
                    .onSignal(ChildFailed.class, failed -> {
                        throw new QuorumException("the server failed: " + failed.cause().getMessage(), failed.cause());
                    })
                    .onSignal(Terminated.class, _ -> Behaviors.stopped())
                    .build();
        });
    }

    private static Journal openJournal(Settings settings) {
        return Journal.open(new Journal.Settings(settings.journalDirectory, settings.fsid, settings.self,
                settings.slots, JOURNAL_TIMEOUT, settings.labels));
    }

    private static String systemName(long fsid) {
        // The volume's id in the name: nodes of two volumes never join each other, whatever their addresses say.
        return "cairn-%016x".formatted(fsid);
    }

    private static void checkAddress(QuorumSlot slot) {
        try (var socket = ServerSocketChannel.open()) {
            socket.bind(new InetSocketAddress(slot.address(), 0));
        } catch (IOException e) {
            throw new QuorumException(("the volume's slot %d is at %s, which is no address of this machine. "
                    + "If the address has changed, stop all nodes and run 'cairn quorum move %d,ADDR,%d META DATA'; if another machine has taken its place, mount without quorum_slot_nr")
                    .formatted(slot.nr(), slot.address(), slot.nr(), slot.port()), e);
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

    static Config config(Settings settings, boolean tls) {
        var slot = settings.slot();
        var ours = new HashMap<String, Object>();
        ours.put("pekko.remote.artery.canonical.hostname", slot.address());
        ours.put("pekko.remote.artery.canonical.port", slot.port());
        ours.put("pekko.remote.artery.transport", tls ? "tls-tcp" : "tcp");
        ours.put("pekko.cluster.roles", List.of("quorum"));
        return settings.overrides.withFallback(ConfigFactory.parseMap(ours)).withFallback(defaults()).resolve();
    }

    private static Config defaults() {
        var loader = QuorumNode.class.getClassLoader();
        return ConfigFactory.parseResources(loader, "cairn-cluster.conf").withFallback(ConfigFactory.defaultReference(loader));
    }

    private void hear(ServerStatus status) {
        latest = status;
        if (status.phase() == Phase.SERVING) serving.complete(status);
        settings.listener.accept(status);
    }

    @Override
    public ActorSystem<?> system() {
        return mounts;
    }

    /// This slot's place in the cluster; another one after each time that the slot was taken for dead.
    ActorSystem<?> cluster() {
        return system;
    }

    /// Who of the slots is there, who leads, and where the server is.
    public QuorumStatus quorum() {
        var seen = quorum;
        return new QuorumStatus(seen.slots(), seen.leader(), seen.server(), Math.max(seen.term(), latest.term()), seen.troubles());
    }

    @Override
    public Optional<QuorumStatus> slots() {
        return Optional.of(quorum());
    }

    /// Done when this slot's server has begun to answer for the first time. With several slots it may never be its turn.
    public CompletionStage<ServerStatus> serving() {
        return serving;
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
        end(leaving);
        journal.join().close();
    }

    private void endCluster(boolean leaving) {
        synchronized (this) {
            stopping = true;
        }
        if (system == null) return;
        if (leaving) leaveCluster();
        Termination.finish(system);
    }

    private void end(boolean leaving) {
        endCluster(leaving);
        Termination.finish(mounts);
    }
}
