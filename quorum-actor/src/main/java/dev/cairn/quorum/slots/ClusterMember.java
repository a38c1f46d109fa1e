package dev.cairn.quorum.slots;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.cairn.link.Secret;
import dev.cairn.quorum.Termination;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.journal.JournalExtension;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.cluster.sharding.ClusterSharding;
import org.apache.pekko.cluster.sharding.ShardRegion;
import org.apache.pekko.cluster.sharding.typed.ShardedDaemonProcessSettings;
import org.apache.pekko.cluster.sharding.typed.javadsl.EntityTypeKey;
import org.apache.pekko.cluster.sharding.typed.javadsl.ShardedDaemonProcess;
import org.apache.pekko.remote.artery.tcp.SSLEngineProviderSetup;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps a slot in the cluster of the volume's slots, where sharding decides who hosts the server.
///
/// Others can take this slot for dead while it lives: it was cut off or stopped for seconds. Its actor system ends then and
/// another one joins, in the same process.
final class ClusterMember {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterMember.class);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(500), JOIN_AGAIN = Duration.ofMillis(500);
    private static final Duration LEFT_WITHIN = Duration.ofSeconds(10);
    private static final String SERVER = "cairn-server";
    /// As [ShardedDaemonProcess] names it.
    static final EntityTypeKey<ServerEntity.Command> SERVER_TYPE =
            EntityTypeKey.create(ServerEntity.Command.class, "sharded-daemon-process-" + SERVER);

    private final QuorumNode.Settings settings;
    private final CompletableFuture<Journal> journal;
    private final Behavior<SlotGuardian.Command> guardian;
    private final Supplier<Behavior<ServerEntity.Command>> server;
    private final BooleanSupplier blocksServer;
    /// Null before [#start].
    private volatile ActorSystem<SlotGuardian.Command> system;
    /// Done when that system has begun to terminate.
    private volatile CompletableFuture<Void> ending;
    private volatile boolean speaksTls;
    /// That the actor system was started with.
    private volatile Secret secret;
    private final Worker worker = new Worker("join", LOOK_AGAIN, this::stayJoined);

    /// @param blocksServer whether this slot has to leave, so that sharding moves the server elsewhere
    ClusterMember(QuorumNode.Settings settings, CompletableFuture<Journal> journal, Behavior<SlotGuardian.Command> guardian,
            Supplier<Behavior<ServerEntity.Command>> server, BooleanSupplier blocksServer) {
        this.settings = settings;
        this.journal = journal;
        this.guardian = guardian;
        this.server = server;
        this.blocksServer = blocksServer;
    }

    void start() {
        join(settings.labels().wantTls());
        worker.start();
    }

    /// Another one after each time that the slot was taken for dead.
    ActorSystem<?> system() {
        return system;
    }

    /// @param tls is looked up before the lock is taken: that may wait for a device
    private synchronized void join(boolean tls) {
        if (worker.isClosed()) return;
        var labelled = settings.labels().secret();
        var setup = ActorSystemSetup.create(BootstrapSetup.create(config(tls)),
                SSLEngineProviderSetup.create(_ -> new ArteryTls(labelled)));
        var stopped = new CompletableFuture<Void>();
        // The volume's id in the name: nodes of two volumes never join each other, whatever their addresses say.
        var joining = ActorSystem.create(guardian, "cairn-%016x".formatted(settings.fsid()), setup);
        speaksTls = tls;
        secret = labelled;
        ending = stopped;
        system = joining;
        journal.thenAccept(JournalExtension.of(Adapter.toClassic(joining))::provide);
        ShardedDaemonProcess.get(joining).init(ServerEntity.Command.class, SERVER, 1, _ -> server.get(),
                ShardedDaemonProcessSettings.create(joining).withRole("quorum"), Optional.of(ServerEntity.Stop.STOP));
        stopped.thenRun(worker::wake);
        Termination.watch(joining, stopped);
    }

    /// Sends the keep-alive of the daemon process ahead of its time. Sharding starts the server unless it runs.
    static void startServer(ActorSystem<?> system) {
        var sharding = ClusterSharding.get(system);
        if (sharding.getShardTypeNames().contains(SERVER_TYPE.name()))
            sharding.shardRegion(SERVER_TYPE.name()).tell(new ShardRegion.StartEntity("0"), ActorRef.noSender());
    }

    /// Replaces the actor system if it has ended or has to end.
    private void stayJoined() {
        if (ending.isDone()) {
            if (worker.status().failure().isEmpty()) {
                LOG.warn("slot {} was declared dead or left its cluster; it joins again", settings.self());
            }
        } else if (!speaksTls && settings.labels().wantTls()) {
            LOG.info("slot {} restarts its ports with TLS", settings.self());
        } else if (!admitsOnly(settings.labels().secret())) {
            LOG.info("slot {} restarts its ports with the new secret", settings.self());
        } else if (blocksServer.getAsBoolean()) {
            LOG.warn("slot {} cannot start the server without its journal; it leaves that to another slot", settings.self());
            leaveCluster();
        } else return;
        Termination.finish(system);
        LockSupport.parkNanos(JOIN_AGAIN.toNanos());
        try {
            join(settings.labels().wantTls());
        } catch (Exception | LinkageError e) {     // Scala throws checked exceptions that nobody declares
            // A system that has half started holds the port.
            ending.complete(null);
            throw e;
        }
    }

    private void leaveCluster() {
        if (ending.isDone()) return;
        CoordinatedShutdown.get(system).runAll(CoordinatedShutdown.clusterLeavingReason());
        Threads.await(ending, LEFT_WITHIN);
    }

    /// Whether the cluster's port, if it is open, has no session of another secret.
    boolean admitsOnly(Secret wanted) {
        return secret == null || secret.equals(wanted);
    }

    void processEnded(int slot) {
        var joined = system;
        if (joined != null) joined.tell(new SlotGuardian.ProcessEnded(slot));
    }

    /// @param leaving false: the others have to find out by themselves
    void stop(boolean leaving) {
        synchronized (this) {
            worker.close();
        }
        if (system == null) return;
        if (leaving) leaveCluster();
        Termination.finish(system);
    }

    /// Returns whether the slot has left in time. Its actor system is ending then.
    boolean leave() {
        synchronized (this) {
            worker.close();
        }
        // A system that was ending already has not handed its server over.
        if (ending.isDone()) return false;
        leaveCluster();
        return ending.isDone();
    }

    private Config config(boolean tls) {
        var slot = settings.slot();
        var ours = new HashMap<String, Object>();
        ours.put("pekko.remote.artery.canonical.hostname", slot.uriHost());
        ours.put("pekko.remote.artery.canonical.port", slot.port());
        ours.put("pekko.remote.artery.transport", tls ? "tls-tcp" : "tcp");
        ours.put("pekko.cluster.roles", List.of("quorum"));
        return settings.overrides().withFallback(ConfigFactory.parseMap(ours)).withFallback(defaults()).resolve();
    }

    /// Unresolved, because the daemon process gets the settings of sharding and of its singleton by substitution.
    static Config defaults() {
        var loader = ClusterMember.class.getClassLoader();
        return ConfigFactory.parseResources(loader, "cairn-cluster.conf").withFallback(ConfigFactory.systemProperties())
                .withFallback(ConfigFactory.defaultReferenceUnresolved(loader));
    }
}
