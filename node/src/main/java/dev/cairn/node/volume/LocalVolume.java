package dev.cairn.node.volume;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.linux.ProcFiles;
import dev.cairn.maintenance.scrub.Sweeps;
import dev.cairn.linux.MountTable;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.NodeContext;
import dev.cairn.node.layout.NodeDevices;
import dev.cairn.node.secret.SecretKeeper;
import dev.cairn.node.secret.SecretOrder;
import dev.cairn.proto.Introduce;
import dev.cairn.proto.SavedMount;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.NodeService;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.quorum.access.Presence;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.access.SharedEvents;
import dev.cairn.quorum.access.SlotDoor;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.util.Poll;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;

/// A volume on this node, put together from its parts: the devices, the way to the server, the door for other nodes where this
/// one has a quorum slot, and at most one mount. Each of them has all it needs from those before it.
/// [VolumeHealth] says how they are, [VolumeOrders] carries out what an operator asks of the whole volume.
public final class LocalVolume {
    private static final int DEFAULT_PART_OF_HEAP = 4;
    private static final Poll JOINED = new Poll(Duration.ofSeconds(30), Duration.ofMillis(20));

    public final NodeConfig config;
    private final NodeDevices devices;
    private final NodeContext node;
    private volatile ServerAccess server;    // another one when this node has lost its slot
    private final ServerQuestion question;
    private final Optional<QuorumSlot> slot;    // that this node has started with
    private final Optional<SlotDoor> door;
    private volatile boolean slotLost;
    private final Presence presence;
    public final NodeSummaries summaries;
    public final SharedEvents events = new SharedEvents();
    private volatile SlotTable slotTable;
    private final SecretKeeper secrets;
    private final Consumer<Path> unmounted;
    /// Cancelled by [#cancelMounting], and never completed otherwise.
    final CompletableFuture<Void> mountingCancelled = new CompletableFuture<>();
    private final AtomicReference<LocalMount> mount = new AtomicReference<>();    // null: not mounted

    /// This is how every node starts. Only [NodeDevices#open] knows the volume's layout.
    private LocalVolume(NodeContext node, Consumer<Path> unmounted) throws IOException {
        this.node = node;
        this.unmounted = unmounted;
        devices = node.opened(NodeDevices.open(node));
        secrets = node.opened(devices.secrets);
        slot = devices.slot();
        config = node.config.withSlot(slot.stream().mapToInt(QuorumSlot::nr).findFirst());
        var services = new HashMap<Integer, LinkService>();
        server = devices.connect(services);
        node.opened(server::stop);
        question = new ServerQuestion(server.system(), secrets.fsid);
        devices.start();
        secrets.start(server::isRefused);
        summaries = node.summaries;
        var service = new NodeService(() -> new NodeService.Description(devices.label(), server), node.neighbours, devices::fence, summaries, events);
        services.put(NodeService.NUMBER, service);
        for (int number : new int[] {Sweeps.SERVICE, Sweeps.CHECK_SERVICE}) {
            services.put(number, Sweeps.service(number, () -> mounted().map(mounted -> mounted.scrubber)));
        }
        door = devices.listen(server, new LinkSettings(secrets.fsid, secrets.keyring, services)).map(node::opened);
        presence = presence(service);
        followSlots();
        server.removed().thenRun(this::goOnWithoutSlot);
    }

    /// Errors name the device, the port or the file that is in the way.
    public static LocalVolume open(NodeConfig config, StateDirectory state, MeterRegistry meters, Consumer<Path> unmounted) throws IOException {
        var node = new NodeContext(config, state, meters);
        try {
            return new LocalVolume(node, unmounted);
        } catch (IOException | RuntimeException e) {
            node.abandon(e);
            // A damaged or full journal is nothing unexpected: its message names the file and says what to do.
            if (e instanceof JournalException || e instanceof QuorumException) throw new IOException(e.getMessage(), e);
            throw e;
        }
    }

    private Presence presence(NodeService service) {
        var self = Introduce.newBuilder().setNodeId(node.identity.nodeId()).setNodeIncarnation(node.identity.incarnation())
                .setServed(devices.usesNetwork()).setHost(ProcFiles.hostName());
        slot.ifPresent(own -> self.setSlot(own.nr()).setSlotSince(own.since()));
        return new Presence(new LinkSettings(secrets.fsid, secrets.keyring, Map.of(NodeService.NUMBER, service, SecretKeeper.SERVICE, secrets)), self.build());
    }

    private void followSlots() {
        server.eachTable(this::meet);
        meet(devices.label().slots());
    }

    private void meet(SlotTable slots) {
        slotTable = slots;
        var others = devices.peers(slots).stream().filter(other -> !slot.equals(Optional.of(other))).map(QuorumSlot::link).toList();
        presence.keep(others);
    }

    /// What is mounted here reaches the server through the others' slots from now on.
    private void goOnWithoutSlot() {
        server = node.reachSlots(devices.label(), secrets.keyring, List.of());
        slotLost = true;
        followSlots();
        door.ifPresent(devices::slotLost);
    }

    /// What to do, if the slots refuse the secret of this node.
    public Optional<String> refusedSecret() {
        return secrets.remedy().filter(_ -> server.isRefused());
    }

    public Keyring keyring() {
        return secrets.keyring;
    }

    public SecretOrder secretOrder() {
        return new SecretOrder(secrets, slotTable.all(), question, node.identity.nodeId());
    }

    /// Done when a change of the secret leaves out this node, which has the devices.
    public CompletionStage<Void> leftOut() {
        return secrets.leftOut();
    }

    public ServerAccess server() {
        return server;
    }

    public ServerQuestion question() {
        return question;
    }

    /// The newest that this node has heard of.
    public SlotTable slotTable() {
        return slotTable;
    }

    public NodeDevices devices() {
        return devices;
    }

    /// The slot that this node has started with, once it has been removed or replaced.
    public Optional<QuorumSlot> lostSlot() {
        return slot.filter(_ -> slotLost);
    }

    // ---- mounts

    public Optional<LocalMount> mounted() {
        return Optional.ofNullable(mount.get());
    }

    /// Returns when the mount serves, and its status says so.
    public void mount(NodeConfig.Mount wanted, Optional<SavedMount> saved, Consumer<MountTable.Entry> beforeServing) throws IOException {
        var other = mount.get();
        if (other != null) throw new IOException("the volume is mounted at " + other.dir() + " already");
        if (devices.isReader() && !wanted.readOnly()) throw new IOException("this node has a read-only key, so it cannot mount the volume writable");
        var made = LocalMount.start(wanted, config.volume().source(), this, node.meters, this::ended, saved, beforeServing);
        mount.set(made);
        // It may have ended before it was noted down.
        if (made.hasEnded()) ended(made);
    }

    /// @param who for the log and for errors
    public RegisteredMount register(String who) throws IOException {
        return register(who, false);
    }

    RegisteredMount register(String who, boolean readOnly) throws IOException {
        long cacheBytes = config.cacheBytes() > 0 ? config.cacheBytes() : Runtime.getRuntime().maxMemory() / DEFAULT_PART_OF_HEAP;
        return RegisteredMount.start(who, readOnly, devices, node.identity, server, cacheBytes, node.meters, mountingCancelled::isDone);
    }

    /// A mount can serve before its slot has joined the cluster. The node is not ready until then, because it could not take the server over.
    public void awaitJoined() {
        JOINED.until(() -> mountingCancelled.isDone() || server.slots().map(quorum -> quorum.server().isPresent()).orElse(true));
    }

    /// The node is about to end: a [#mount] that waits for the server, now or later, throws a CancellationException.
    public void cancelMounting() {
        mountingCancelled.cancel(false);
    }

    Path scrubState() {
        return new StateDirectory(config.state()).scrubReport();
    }

    private void ended(LocalMount which) {
        if (mount.compareAndSet(which, null) && !which.endsByOrder()) unmounted.accept(which.dir());
    }

    /// See [LocalMount#unmount].
    public Optional<String> unmount(Path dir, boolean lazy) throws IOException {
        var mounted = mount.get();
        if (mounted == null || !mounted.dir().equals(dir)) return Optional.empty();    // by itself, meanwhile
        var lost = mounted.unmount(lazy);
        mount.compareAndSet(mounted, null);
        return lost;
    }

    /// Commits everything done so far through the mount.
    public void sync() throws IOException {
        var mounted = mount.get();
        if (mounted != null) mounted.sync();
    }

    /// Ends the quorum slot and closes the devices; the mount has gone before.
    public void close(boolean restarts) throws IOException {
        try {
            if (server.waitsFor().isEmpty()) devices.syncJournal(question);
            secrets.close();
            door.ifPresent(SlotDoor::close);
            if (restarts) server.stopForRestart();
            else server.stop();
        } finally {
            // Last of all: it says that this process has ended.
            presence.close();
            node.identity.close();
            devices.close();
        }
    }
}
