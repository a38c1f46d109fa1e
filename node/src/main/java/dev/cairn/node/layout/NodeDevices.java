package dev.cairn.node.layout;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.LabelFile;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.member.RemoteDisks;
import dev.cairn.node.secret.SecretKeeper;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.access.SlotDoor;
import dev.cairn.replication.io.DeviceDirectory;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.TimeGauge;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/// The volume's devices as a node has them: what their label says, the one way to each, and how they are. The subclasses hold all that
/// differs between the layouts, and [#open] chooses one.
public abstract class NodeDevices implements AutoCloseable {
    public static final String NO_MEMBER = "this node is no machine of the cluster; run the command on one that is";

    /// Ends the message of a refused restart.
    public static final String BY_UNMOUNTING = "; stop and start the node instead";
    /// A device that has worked without a failure for this long counts as well again.
    private static final Duration ERROR_HOLDS = Duration.ofMinutes(5);
    /// A healthy disk under load answers within a second or two.
    private static final Duration STALLED_AFTER = Duration.ofSeconds(5);

    private volatile long forgottenNanos = System.nanoTime();

    final NodeContext node;
    public final SecretKeeper secrets;

    NodeDevices(NodeContext node, SecretKeeper secrets) {
        this.node = node;
        this.secrets = secrets;
    }

    public static NodeDevices open(NodeContext node) throws IOException {
        return switch (node.config.volume()) {
            case NodeConfig.Owned _ -> new OwnedDevices(node, node.opened(LabelFile.open(node.state.label())));
            case NodeConfig.Devices pair -> LocalDevices.open(node, pair);
            case NodeConfig.Served served -> new ServedDevices(node, served);
            case NodeConfig.Rescue rescue -> RescueDevices.open(node, rescue);
        };
    }

    final void watch(String kind, DeviceGate device) {
        FunctionCounter.builder("cairn.device.failures", device, one -> one.health().failures().count())
                .description("Reads, writes, flushes and discards that the device could not carry out").tag("device", kind).register(node.meters);
        TimeGauge.builder("cairn.device.waiting", device, TimeUnit.MILLISECONDS,
                        one -> one.health().oldest().map(call -> call.lasts().toMillis()).orElse(0L))
                .description("Age of the device's oldest unfinished call").tag("device", kind).register(node.meters);
    }

    /// The slot that this node starts with.
    public Optional<QuorumSlot> slot() {
        return Optional.empty();
    }

    /// Takes the node's slot, or finds another way to the server.
    ///
    /// @param services gets those that other nodes may ask at this node
    public abstract ServerAccess connect(Map<Integer, LinkService> services) throws IOException;

    /// Before anybody reads or writes.
    public void start() {}

    /// Lets other nodes in, if this node has something to serve.
    public Optional<SlotDoor> listen(ServerAccess server, LinkSettings links) throws IOException {
        return Optional.empty();
    }

    /// Completes, with the reason, when another history of the volume has taken the place of this node's.
    public CompletionStage<String> superseded() {
        return new CompletableFuture<>();
    }

    /// The node goes on without the slot that it has started with.
    public void slotLost(SlotDoor door) {}

    /// Hears of each slot table, and returns the slots that the node keeps links to.
    public List<QuorumSlot> peers(SlotTable slots) {
        return slots.all();
    }

    /// Whether a read or a write may wait for another node.
    public boolean usesNetwork() {
        return false;
    }

    /// Whether this node reaches all devices through other nodes.
    public final boolean isClient() {
        return usesNetwork() && !servesDisks();
    }

    /// Whether other nodes reach disks only through this node.
    public boolean servesDisks() {
        return false;
    }

    /// Throws if the same configuration would not start this node again.
    public void requireRestartable() throws IOException {}

    /// Flushes and reads each open disk, and says why a successor would not get one of them.
    public Optional<String> probeDisks(Duration within) {
        return Optional.empty();
    }

    /// The devices that this node has open.
    public List<Path> paths() {
        return node.config.volume().paths();
    }

    /// The node is about to stop.
    public void syncJournal(ServerQuestion server) {}

    /// For the orders that need a machine with disks of its own.
    public OwnedDevices member() {
        throw new QuorumException(NO_MEMBER);
    }

    /// Gives the conversion from format 1 all room that the metadata device has.
    public void growMetadata(ServerQuestion server, Duration within) {}

    public abstract DeviceDirectory directory();

    public Optional<RemoteDisks> remoteDisks() {
        return Optional.empty();
    }

    /// The devices whose health this node answers for.
    abstract List<DeviceGate> gates();

    /// Empty unless this node opens the device itself.
    public Optional<DeviceGate> ownGate(VolumeDevice device) {
        return Optional.empty();
    }

    public abstract DeviceLabel label();

    /// Follows the volume's secret.
    public final Keyring keyring() {
        return secrets.keyring;
    }

    /// Whether this node has a client key instead of the secret.
    public final boolean isReader() {
        return secrets.keyring.clientKeyId() != 0;
    }

    interface LabelAccess {
        void run() throws DeviceException;
    }

    /// Slots and server take no checked exceptions.
    static void unchecked(LabelAccess access) {
        try {
            access.run();
        } catch (DeviceException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public abstract void close();

    /// Refuses the mount's I/O, for good: one that comes back has another rid. Done when all that had begun has ended.
    public CompletionStage<Void> fence(long rid) {
        return CompletableFuture.allOf(gates().stream().map(gate -> gate.fence(rid, Long.MAX_VALUE).toCompletableFuture())
                .toArray(CompletableFuture[]::new));
    }

    /// Lets this node write again after others have shut it out. Done when it can.
    public CompletionStage<Void> letIn() {
        return CompletableFuture.completedFuture(null);
    }

    /// Failures so far are no reason for an operator to look at the devices.
    final void forgetFailures() {
        forgottenNanos = System.nanoTime();
    }

    /// After this time a failure is only a warning.
    Duration recoveredAfter() {
        return ERROR_HOLDS;
    }

    /// Whether the death of another machine would make this node wait for an operator.
    public boolean lacksFenceCommand() {
        return false;
    }

    /// What to do if these slots do not come back, in sentences without their full stops.
    public List<String> remedies(List<QuorumSlot> silent) {
        return List.of();
    }

    public List<Condition> conditions() {
        var conditions = new ArrayList<Condition>();
        for (var device : gates()) {
            var health = device.health();
            var disk = Subject.Kind.DISK.named(device.name());
            var failures = health.failures();
            var ago = Duration.ofNanos(System.nanoTime() - failures.lastNanos());
            if (failures.count() > 0 && failures.lastNanos() - forgottenNanos > 0 && ago.compareTo(ERROR_HOLDS) < 0) {
                var name = ago.compareTo(recoveredAfter()) > 0 ? Condition.Name.DEVICE_RECOVERED : Condition.Name.DEVICE_ERROR;
                conditions.add(new Condition(name, "%d failures since the node started, the last one %d s ago: %s"
                        .formatted(failures.count(), ago.toSeconds(), failures.last())).about(disk));
            }
            health.oldest().filter(call -> call.lasts().compareTo(STALLED_AFTER) > 0 && !health.excuses(call, System.nanoTime()))
                    .ifPresent(call -> conditions.add(new Condition(Condition.Name.DEVICE_STALLED,
                            "%s has been going on for %d s".formatted(call.what(), call.lasts().toSeconds())).about(disk)));
        }
        return conditions;
    }
}
