package dev.cairn.node;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.LabelFile;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.DeviceService;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.node.member.Admission;
import dev.cairn.node.member.Inviter;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.member.PortProbe;
import dev.cairn.node.member.RemoteDisks;
import dev.cairn.proto.Introduce;
import dev.cairn.proto.ManageCopies;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.FencingCommand;
import dev.cairn.quorum.access.MemoryServer;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.NodeFencing;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.access.NodeService;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.quorum.access.Presence;
import dev.cairn.quorum.access.RemoteQuorum;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.access.SlotDoor;
import dev.cairn.quorum.access.SummaryExchange;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.quorum.slots.QuorumNode;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A volume on this node, put together from its parts: the devices, the way to the server, the door for other nodes where this
/// one has a quorum slot, and at most one mount. Each of them has all it needs from those before it.
/// [VolumeHealth] says how they are, [VolumeOrders] carries out what an operator asks of the whole volume.
final class LocalVolume {
    private static final Logger LOG = LoggerFactory.getLogger(LocalVolume.class);
    private static final Duration SYNCED_WITHIN = Duration.ofSeconds(5);
    private static final int DEFAULT_PART_OF_HEAP = 4;
    /// Machines start in any order. Shorter than `cairn mount` waits for a node.
    private static final Duration MET_WITHIN = Duration.ofSeconds(60);

    final NodeConfig config;
    private final NodeDevices devices;
    private final NodeIdentity identity;
    private volatile ServerAccess server;    // another one when this node has lost its slot
    private final ServerQuestion question;
    private final Optional<QuorumSlot> slot;    // that this node has started with
    private final Optional<SlotDoor> door;
    private volatile Optional<Inviter> inviter = Optional.empty();
    private final Presence presence;
    private final SummaryExchange exchange;
    private volatile SlotTable slotTable;
    private final SecretKeeper secrets;
    private final MeterRegistry meters;
    private final Consumer<Path> unmounted;
    private volatile boolean mountingCancelled;
    private final AtomicReference<LocalMount> mount = new AtomicReference<>();    // null: not mounted

    private LocalVolume(NodeConfig config, NodeDevices devices, NodeIdentity identity, ServerAccess server, Optional<SlotDoor> door,
                        Presence presence, SummaryExchange exchange, SecretKeeper secrets, MeterRegistry meters, Consumer<Path> unmounted) {
        this.config = config;
        this.devices = devices;
        this.identity = identity;
        this.server = server;
        question = new ServerQuestion(server.system(), devices.label().fsid());
        slot = config.slot().stream().boxed().findFirst().flatMap(devices.label().slots()::slot)
                .flatMap(labelled -> devices instanceof OwnedDevices owned ? owned.slot() : Optional.of(labelled));
        this.door = door;
        this.presence = presence;
        this.exchange = exchange;
        this.secrets = secrets;
        this.meters = meters;
        this.unmounted = unmounted;
    }

    /// Errors name the device, the port or the file that is in the way.
    static LocalVolume open(NodeConfig given, StateDirectory state, MeterRegistry meters, Consumer<Path> unmounted) throws IOException {
        var opened = new ArrayDeque<AutoCloseable>();
        var mounts = CompletableFuture.supplyAsync(() -> QuorumNode.startMounts(ConfigFactory.empty()), task -> Thread.ofPlatform().daemon().name("cairn-actors").start(task));
        opened.push(() -> mounts.thenAccept(ActorSystem::terminate));
        try {
            var identity = NodeIdentity.take(state.dir());
            opened.push(identity);
            var neighbours = new Neighbours();
            NodeDevices devices;
            ServerAccess server;
            SecretKeeper secrets;
            var config = given;
            if (config.volume() instanceof NodeConfig.Rescue rescue) {
                var overlays = RescueDevices.open(rescue, state);
                opened.push(overlays);
                devices = overlays;
                secrets = SecretKeeper.of(overlays.label(), state);
                server = new MemoryServer(overlays.state(), mounts.join());
                opened.push(server::stop);
            } else if (config.volume() instanceof NodeConfig.Owned) {
                new MemberFile(state).requireAddress();
                var labels = LabelFile.open(state.label());
                opened.push(labels);
                secrets = SecretKeeper.of(labels, state);
                var owned = new OwnedDevices(labels, secrets.keyring, new MemberFile(state), identity, mounts.join(), meters);
                opened.push(owned);
                devices = owned;
                config = given.withSlot(owned.slot().stream().mapToInt(QuorumSlot::nr).findFirst());
                server = owned.slot().isEmpty() ? guest(owned.label(), secrets.keyring, List.of(), mounts.join())
                        : takeSlot(owned.forServer(), owned, owned.read(), state, identity, neighbours, mounts.join());
                opened.push(server::stop);
            } else if (config.volume() instanceof NodeConfig.Devices files) {
                var fence = config.fence().map(FencingCommand::new);
                var local = LocalDevices.open(files, state.journal(), fence);
                opened.push(local);
                local.reportRebuiltLabel(state);
                local.convert(state.journal());
                new PairNames(state).remember(files, local.label());
                devices = local;
                secrets = SecretKeeper.of(local, state, identity.nodeId());
                if (config.slot().isPresent()) {
                    int slot = config.slot().getAsInt();
                    // It fences for a server of its own, so the node is there by then.
                    var node = new CompletableFuture<QuorumNode>();
                    var fencing = new NodeFencing(local.label().slots().isShared(), () -> node.join().voters(), slot, identity, neighbours, local::fence, fence);
                    var settings = new ServerEntity.Settings(local.geometry(), local, local.forJournal(), slot, local.journalBorn(), local::markJournalBorn, fencing);
                    node.complete(takeSlot(settings, local, local.label().slots(), state, identity, neighbours, mounts.join()));
                    server = node.join();
                } else server = guest(local.label(), secrets.keyring, List.of(), mounts.join());
                opened.push(server::stop);
            } else {
                var served = (NodeConfig.Served) config.volume();
                secrets = SecretKeeper.of(served.secret(), state);
                var label = label(served, secrets);
                var remote = guest(label, secrets.keyring, served.links(), mounts.join());
                opened.push(remote::stop);
                server = remote;
                devices = new ServedDevices(label, remote.client(), new RemoteDisks(remote.system(), label.fsid(), secrets.keyring));
                opened.push(devices);
            }
            devices.start(server.system(), meters);
            var label = devices.label();
            opened.push(secrets);
            secrets.start(() -> isRefused(server));
            var summaries = new NodeSummaries(identity.nodeId(), identity.incarnation(), System::nanoTime);
            var service = new NodeService(() -> new NodeService.Description(devices.label(), server), neighbours, devices::fence,
                    summaries);
            var services = new HashMap<Integer, LinkService>(Map.of(NodeService.NUMBER, service));
            var door = Optional.<SlotDoor>empty();
            var inviter = Optional.<Inviter>empty();
            if (server instanceof QuorumNode node) {
                var labels = devices instanceof OwnedDevices owned ? owned.labels : ((LocalDevices) devices).labels();
                services.put(SecretKeeper.SERVICE, new SecretChange(secrets, labels, node, neighbours, config.slot().getAsInt(), identity.nodeId()));
            }
            if (devices instanceof OwnedDevices) {
                services.put(PortProbe.SERVICE, PortProbe.service(new MemberFile(state).read().getAddress()));
            }
            var links = new LinkSettings(label.fsid(), secrets.keyring, services);
            if (devices instanceof OwnedDevices owned) {
                inviter = owned.slot().map(slot -> new Inviter(state, label.fsid(), secrets.keyring, slot,
                        new Admission(owned.labels, secrets.keyring, (QuorumNode) server, slot)));
                door = Optional.of(SlotDoor.open(MemberFile.link(new MemberFile(state).read()), server, DeviceService.ofOwned(owned.disks::gate),
                        inviter.map(one -> links.inviting(one::settings)).orElse(links), neighbours));
            } else if (devices instanceof LocalDevices local && config.slot().isPresent()) {
                door = Optional.of(SlotDoor.open(label, config.slot().getAsInt(), server, local.metadata(), local.data(), links, neighbours, identity));
            }
            door.ifPresent(opened::push);
            var volume = new LocalVolume(config, devices, identity, server, door, presence(config, identity, label, service, secrets),
                    new SummaryExchange(label.fsid(), secrets.keyring, summaries), secrets, meters, unmounted);
            volume.inviter = inviter;
            volume.followSlots();
            if (devices instanceof OwnedDevices owned) owned.disks.startReporting();
            if (server instanceof QuorumNode node) node.removed().thenRun(volume::goOnWithoutSlot);
            return volume;
        } catch (IOException | RuntimeException e) {
            for (var part : opened) close(part, e);
            // A damaged or full journal is nothing unexpected: its message names the file and says what to do.
            if (e instanceof JournalException || e instanceof QuorumException) throw new IOException(e.getMessage(), e);
            throw e;
        }
    }

    private static Presence presence(NodeConfig config, NodeIdentity identity, DeviceLabel label, NodeService service, SecretKeeper secrets) throws IOException {
        var self = Introduce.newBuilder().setNodeId(identity.nodeId()).setNodeIncarnation(identity.incarnation()).setServed(config.volume() instanceof NodeConfig.Served || label.owned())
                .setHost(Files.readString(Path.of("/proc/sys/kernel/hostname")).strip());
        config.slot().ifPresent(slot -> self.setSlot(slot).setSlotSince(label.slots().slot(slot).orElseThrow().since()));
        return new Presence(new LinkSettings(label.fsid(), secrets.keyring, Map.of(NodeService.NUMBER, service, SecretKeeper.SERVICE, secrets)), self.build());
    }

    private void followSlots() {
        server.eachTable(this::meet);
        if (server instanceof MemoryServer) slotTable = devices.label().slots();
        else meet(devices.label().slots());
    }

    private void meet(SlotTable slots) {
        slotTable = slots;
        if (devices instanceof OwnedDevices owned) owned.write(slots);
        var others = slots.all().stream().filter(other -> !slot.equals(Optional.of(other))).map(QuorumSlot::link).toList();
        presence.keep(others);
        exchange.keep(server instanceof RemoteQuorum ? List.of() : others);
    }

    /// What is mounted here reaches the server through the others' slots from now on.
    private void goOnWithoutSlot() {
        var label = devices.label();
        server = RemoteQuorum.start(label.fsid(), secrets.keyring, List.of(), label.slots(), server.system());
        followSlots();
        inviter = Optional.empty();
        // Who is fenced is kept from writing at the slots' nodes, and this is none. Owned disks have their own gates.
        if (!label.owned()) door.ifPresent(SlotDoor::close);
    }

    private static void close(AutoCloseable part, Exception why) {
        try {
            part.close();
        } catch (Exception second) {
            why.addSuppressed(second);
        }
    }

    /// @param hosts see [RemoteQuorum#start]
    private static RemoteQuorum guest(DeviceLabel label, Keyring keyring, List<InetSocketAddress> hosts, ActorSystem<?> mounts) throws IOException {
        var slots = label.slots();
        if (hosts.isEmpty() && !slots.isShared())
            throw new IOException(("volume %s has one quorum slot, whose node opens the devices exclusively. Take that slot (quorum_slot_nr=%d), or mount "
                    + "over the network: 'cairn mount -o secret=FILE %s:/ DIR', where FILE has the volume's secret").formatted(label.fsidText(), slots.all().getFirst().nr(),
                    Advice.quote(slots.all().getFirst().hostAndPort())));
        return RemoteQuorum.start(label.fsid(), keyring, hosts, slots, mounts);
    }

    private static DeviceLabel label(NodeConfig.Served served, SecretKeeper secrets) throws IOException {
        try {
            return RemoteQuorum.describe(secrets.fsid, secrets.keyring, served.links(), MET_WITHIN).label();
        } catch (LinkRefusedException e) {
            throw new IOException(e.getMessage() + "; " + SecretKeeper.remedy(served.secret()), e);
        }
    }

    private static boolean isRefused(ServerAccess server) {
        return server instanceof RemoteQuorum remote && remote.client().isRefused();
    }

    /// What to do, if the slots refuse the secret of this node without devices.
    Optional<String> refusedSecret() {
        if (devices instanceof OwnedDevices && isRefused(server))
            return Optional.of("the secret was changed while this machine was away; let it join again with a token of 'cairn invite DIR'");
        return config.volume() instanceof NodeConfig.Served served && isRefused(server) ? Optional.of(SecretKeeper.remedy(served.secret())) : Optional.empty();
    }

    Keyring keyring() {
        return secrets.keyring;
    }

    SecretOrder secretOrder() {
        return new SecretOrder(secrets, slotTable.all(), question, identity.nodeId());
    }

    /// Done when a change of the secret leaves out this node, which has the devices.
    CompletionStage<Void> leftOut() {
        return secrets.leftOut();
    }

    private static QuorumNode takeSlot(ServerEntity.Settings server, SlotLabels labels, SlotTable slots, StateDirectory state, NodeIdentity identity,
            Neighbours neighbours, ActorSystem<?> mounts) {
        var node = QuorumNode.start(new QuorumNode.Settings(server, slots, labels, state.journal(), ConfigFactory.empty()), mounts);
        node.believe(neighbours);
        node.watchSlots(identity, neighbours);
        return node;
    }

    /// Present on a machine of a cluster while it has a slot.
    Optional<Inviter> inviter() {
        return inviter;
    }

    ServerAccess server() {
        return server;
    }

    ServerQuestion question() {
        return question;
    }

    SummaryExchange exchange() {
        return exchange;
    }

    /// The newest that this node has heard of.
    SlotTable slotTable() {
        return slotTable;
    }

    NodeDevices devices() {
        return devices;
    }

    /// The slot that this node has started with, once it has been removed or replaced.
    Optional<QuorumSlot> lostSlot() {
        return slot.filter(_ -> server instanceof RemoteQuorum);
    }

    // ---- mounts

    Optional<LocalMount> mounted() {
        return Optional.ofNullable(mount.get());
    }

    /// Returns when the mount serves, and its status says so.
    void mount(NodeConfig.Mount wanted) throws IOException {
        var other = mount.get();
        if (other != null) throw new IOException("the volume is mounted at " + other.dir() + " already");
        var made = LocalMount.start(wanted, config.volume().source(), this, meters, this::ended);
        mount.set(made);
        // It may have ended before it was noted down.
        if (made.hasEnded()) ended(made);
    }

    /// @param who for the log and for errors
    RegisteredMount register(String who) throws IOException {
        long cacheBytes = config.cacheBytes() > 0 ? config.cacheBytes() : Runtime.getRuntime().maxMemory() / DEFAULT_PART_OF_HEAP;
        return RegisteredMount.start(who, devices, identity, server, cacheBytes, meters, () -> mountingCancelled);
    }

    /// The node is about to end: a [#mount] that waits for the server, now or later, throws a CancellationException.
    void cancelMounting() {
        mountingCancelled = true;
    }

    Path scrubState() {
        return new StateDirectory(config.state()).scrubReport();
    }

    private void ended(LocalMount which) {
        if (mount.compareAndSet(which, null) && !which.endsByOrder()) unmounted.accept(which.dir());
    }

    /// See [LocalMount#unmount].
    Optional<String> unmount(Path dir, boolean lazy) throws IOException {
        var mounted = mount.get();
        if (mounted == null || !mounted.dir().equals(dir)) return Optional.empty();    // by itself, meanwhile
        var lost = mounted.unmount(lazy);
        mount.compareAndSet(mounted, null);
        return lost;
    }

    /// Commits everything done so far through the mount.
    void sync() throws IOException {
        var mounted = mount.get();
        if (mounted != null) mounted.sync();
    }

    /// This node may be the last one that the majority needs, and its disks should have all that the other mounts have just committed.
    private void syncJournal() {
        if (!(devices instanceof OwnedDevices) || server.waitsFor().isPresent()) return;
        try {
            question.manage(ManageCopies.newBuilder().setSyncJournal(true).build(), SYNCED_WITHIN);
        } catch (QuorumException e) {
            LOG.info("no server has confirmed that the journal on the disks is up to date: {}", e.getMessage());
        }
    }

    /// Ends the quorum slot and closes the devices; the mount has gone before.
    void close() throws IOException {
        try {
            syncJournal();
            exchange.close();
            secrets.close();
            door.ifPresent(SlotDoor::close);
            server.stop();
        } finally {
            // Last of all: it says that this process has ended.
            presence.close();
            identity.close();
            devices.close();
        }
    }
}
