package dev.cairn.node.layout;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.block.SlotTable;
import dev.cairn.block.VolumeDevices;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.linux.ChildProcess;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.secret.SecretChange;
import dev.cairn.node.secret.SecretKeeper;
import dev.cairn.node.status.Condition;
import dev.cairn.node.stopped.ContentProof;
import dev.cairn.node.stopped.Format1Conversion;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.Resize;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.FencingCommand;
import dev.cairn.quorum.access.NodeFencing;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.access.SlotDoor;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.DeviceSizes;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.server.persistence.JournalDevices;
import dev.cairn.quorum.slots.QuorumNode;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The volume's devices as files or block devices of this machine. Nothing else of a node knows that they are.
public final class LocalDevices extends PairDevices implements DeviceSizes, SlotLabels {
    private static final Logger LOG = LoggerFactory.getLogger(LocalDevices.class);
    private static final Duration LET_IN_AGAIN = Duration.ofSeconds(5);

    private final VolumeDevices files;
    private final Optional<FencingCommand> fence;
    private volatile boolean slotLost;
    private volatile String shutOut;    // why, in words; null: this node may write

    private LocalDevices(NodeContext node, VolumeDevices files, Optional<FencingCommand> fence) throws IOException {
        super(node, SecretKeeper.of(files, node.state, node.identity.nodeId()));
        this.files = files;
        this.fence = fence;
    }

    static LocalDevices open(NodeContext node, NodeConfig.Devices pair) throws IOException {
        var fence = node.config.fenceCommand().map(text -> new FencingCommand(text, (command, within) -> {
            var result = ChildProcess.run(command, within);
            System.out.print(result.output());
            return result.ownCode();
        }));
        try {
            // What an earlier process of this node had begun has ended with it.
            fence.ifPresent(FencingCommand::letIn);
        } catch (QuorumException e) {
            throw new IOException("this node is fenced off from the devices: " + e.getMessage(), e);
        }
        var files = node.opened(VolumeDevices.open(pair.meta(), pair.data(), new ContentProof(List.of(node.state.journal()))));
        // Whatever has destroyed a label may have destroyed files too, and nothing else would make the operator look.
        if (files.labelLost().isPresent()) {
            node.state.reportWarning(files.labelLost().get().name() + " had lost its label, which is rebuilt; the damage may reach further, so run "
                    + "'cairn check DIR' and 'cairn scrub start DIR'");
        }
        Format1Conversion.atStart(files, node.state.journal());
        new PairNames(node.state).remember(pair, files.label());
        return new LocalDevices(node, files, fence);
    }

    @Override
    public Optional<QuorumSlot> slot() {
        return node.config.slot().stream().boxed().findFirst().flatMap(label().slots()::slot);
    }

    @Override
    public ServerAccess connect(Map<Integer, LinkService> services) throws IOException {
        var slots = label().slots();
        boolean shared = slots.isShared();
        if (node.config.slot().isEmpty()) {
            if (shared) return node.reachSlots(label(), keyring(), List.of());
            var only = slots.all().getFirst();
            throw new IOException(("volume %s has one quorum slot, whose node opens the devices exclusively. Take that slot (quorum_slot_nr=%d), or mount "
                    + "over the network: 'cairn mount -o secret=FILE %s:/ DIR', where FILE has the volume's secret")
                    .formatted(label().fsidText(), only.nr(), Advice.quote(only.hostAndPort())));
        }
        int nr = node.config.slot().getAsInt();
        // It fences for a server of its own, so the slot is there by then.
        var slot = new CompletableFuture<QuorumNode>();
        var fencing = new NodeFencing(shared, () -> slot.join().voters(), nr, node.identity, node.neighbours, this::fence, fence);
        var journal = forJournal(shared ? JournalDevices.DEADLINE : Duration.ZERO);
        slot.complete(node.takeSlot(new ServerEntity.Settings(geometry(), this, journal, nr, journalBorn(), () -> unchecked(files::markJournalBorn), fencing),
                this, slots));
        services.put(SecretKeeper.SERVICE, new SecretChange(secrets, files, slot.join(), node.neighbours, nr, node.identity.nodeId()));
        return slot.join();
    }

    @Override
    public Optional<SlotDoor> listen(ServerAccess server, LinkSettings links) throws IOException {
        if (slot().isEmpty()) {
            return Optional.empty();
        }
        var own = slot().get();
        try {
            return Optional.of(SlotDoor.open(label(), own.nr(), server, metadata(), data(), links, node.neighbours, node.identity));
        } catch (IOException e) {
            throw new IOException(("%s. Stop what uses the port, or give the stopped volume another one: "
                    + "'cairn quorum move --state STATE %d,%s,PORT'").formatted(e.getMessage(), own.nr(), own.address()), e);
        }
    }

    /// Only the slots' nodes keep a fenced mount from writing, so no other node may serve the devices.
    @Override
    public void slotLost(SlotDoor door) {
        slotLost = true;
        door.close();
    }

    @Override
    public void requireRestartable() throws IOException {
        if (slotLost) throw new IOException("the node's configuration names a slot that has been removed" + BY_UNMOUNTING);
    }

    @Override
    public void growMetadata(ServerQuestion server, Duration within) {
        server.resize(Resize.newBuilder().setMetadataBlocks(capacity().getMetadataBlocks()).build(), within);
    }

    @Override
    public CompletionStage<Void> letIn() {
        if (fence.isEmpty()) return super.letIn();
        return CompletableFuture.runAsync(() -> {
            awaitCalls();
            do {
                try {
                    fence.get().letIn();
                    shutOut = null;
                } catch (QuorumException e) {
                    if (shutOut == null) LOG.error("this node is fenced off from the devices: {}; trying again", e.getMessage());
                    shutOut = e.getMessage();
                    LockSupport.parkNanos(LET_IN_AGAIN.toNanos());
                }
            } while (shutOut != null);
            forgetFailures();
        }, Threads.each("cairn-let-in"));
    }

    @Override
    public boolean lacksFenceCommand() {
        return fence.isEmpty() && label().slots().isShared();
    }

    @Override
    public List<String> remedies(List<QuorumSlot> silent) {
        return silent.stream().map(slot -> "If the machine of slot %d is off, confirm that with %s, so that nobody waits for it"
                .formatted(slot.nr(), Fencing.confirmation(slot.nr(), label().fsid()))).toList();
    }

    @Override
    public List<Condition> conditions() {
        var why = shutOut;
        return why == null ? super.conditions() : List.of(new Condition(Condition.Name.DEVICE_ERROR, "this node is fenced off from the devices: " + why));
    }

    @Override
    DeviceGate gate(DeviceLabel.Role role) {
        return DeviceGate.start(node.system(), role == DeviceLabel.Role.METADATA ? files.metadata() : files.data());
    }

    @Override
    public Optional<DeviceGate> ownGate(VolumeDevice device) {
        return Optional.of(device.getNr() == ChunkMap.METADATA_DEVICE ? metadata() : data());
    }

    @Override
    public DeviceLabel label() {
        return files.label();
    }

    // ---- how much of them the volume uses

    public VolumeGeometry geometry() {
        return StoppedVolume.geometry(label());
    }

    @Override
    public VolumeGeometry capacity() {
        try {
            return geometry().toBuilder().setMetadataBlocks(files.metadata().capacityBlocks()).setDataBlocks(files.data().capacityBlocks()).build();
        } catch (DeviceException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public void follow(VolumeGeometry geometry) {
        unchecked(() -> files.grow(geometry.getMetadataBlocks(), geometry.getDataBlocks()));
        unchecked(() -> files.raiseFormat(geometry.getFormat()));
    }

    /// Through the gates, so that a device that stalls or fails under the journal shows in the node's conditions.
    private JournalDevices forJournal(Duration deadline) {
        var server = new DeviceUser(0, 0);
        return new JournalDevices(role -> (role == DeviceLabel.Role.METADATA ? metadata() : data()).open(server, deadline),
                () -> label().slots().all().size());
    }

    // ---- the slots

    @Override
    public SlotTable read() {
        unchecked(files::reread);
        return label().slots();
    }

    @Override
    public int format() {
        // The journal is the same in all later formats, so the devices need not be asked.
        if (label().format() < Formats.DEFAULT) read();
        return label().format();
    }

    @Override
    public void write(SlotTable slots) {
        unchecked(() -> files.follow(slots));
    }

    @Override
    public Optional<SlotMark> readMark(QuorumSlot slot) throws IOException {
        return SlotMark.read(files.metadata(), label().fsid(), slot);
    }

    @Override
    public void writeMark(QuorumSlot slot, SlotMark mark) throws IOException {
        mark.write(files.metadata(), label().fsid(), slot);
        // A slot's first mark must be durable before it votes. Later ones go with the device's next flush.
        if (mark.equals(SlotMark.STARTED)) files.metadata().flush();
    }

    @Override
    public boolean journalBorn() {
        return label().journalBorn();
    }

    @Override
    public void close() {
        files.close();
    }
}
