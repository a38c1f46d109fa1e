package dev.cairn.node.layout;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.LabelFile;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.block.SlotTable;
import dev.cairn.link.DeviceService;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.node.member.Admission;
import dev.cairn.node.member.HistoryFile;
import dev.cairn.node.member.HistoryWatch;
import dev.cairn.node.member.Inviter;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.member.OwnDisks;
import dev.cairn.node.member.PortProbe;
import dev.cairn.node.member.RemoteDisks;
import dev.cairn.node.secret.SecretChange;
import dev.cairn.node.secret.SecretKeeper;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Subject;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.Member;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.access.SlotDoor;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.DeviceSizes;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.quorum.server.persistence.JournalDisks;
import dev.cairn.replication.io.DeviceDirectory;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The devices of a cluster as one of its machines has them: its own disks, links to all others, and its own copy of the label.
public final class OwnedDevices extends NodeDevices implements DeviceSizes, SlotLabels {
    private static final Logger LOG = LoggerFactory.getLogger(OwnedDevices.class);
    private static final Duration SYNCED_WITHIN = Duration.ofSeconds(5);
    /// A cluster has conditions of its own for what a failure has cost.
    private static final Duration RECOVERED_AFTER = Duration.ofSeconds(30);

    public final OwnDisks disks;
    private final LabelFile labels;
    private final Member member;
    private final RemoteDisks remote;
    private final HistoryWatch history;
    private final JournalDisks journal = new JournalDisks(directory(), () -> read().all().size());
    private final Optional<QuorumSlot> slot;
    private volatile Optional<Inviter> inviter = Optional.empty();

    /// @param labels is closed with this
    OwnedDevices(NodeContext node, LabelFile labels) throws IOException {
        super(node, SecretKeeper.of(labels, node.state));
        this.labels = labels;
        var file = new MemberFile(node.state);
        new HistoryFile(node.state).requireStartable(Set.of());
        file.requireAddress(read());
        member = file.read();
        slot = MemberFile.slot(member, read());
        MemberFile.requireFreePorts(member, slot);
        disks = OwnDisks.open(file, label(), node.identity, node.system(), gate -> watch(gate.name(), gate));
        try {
            history = new HistoryWatch(node.state, labels, disks, new ServerQuestion(node.system(), label().fsid()));
        } catch (IOException | RuntimeException e) {
            disks.close();
            throw e;
        }
        remote = new RemoteDisks(node.system(), label().fsid(), keyring());
    }

    @Override
    public Optional<QuorumSlot> slot() {
        return slot;
    }

    @Override
    public ServerAccess connect(Map<Integer, LinkService> services) {
        services.put(PortProbe.SERVICE, PortProbe.service(member.getAddress()));
        if (slot.isEmpty()) {
            return node.reachSlots(label(), keyring(), List.of());
        }
        var own = slot.get();
        var settings = new ServerEntity.Settings(capacity(), this, journal, own.nr(), true, () -> {}, mount -> fence(mount.rid()));
        var server = node.takeSlot(settings, this, read());
        services.put(SecretKeeper.SERVICE, new SecretChange(secrets, labels, server, node.neighbours, own.nr(), node.identity.nodeId()));
        var admission = new Admission(labels, keyring(), server, own, node.summaries, history);
        inviter = Optional.of(new Inviter(node.state, label().fsid(), keyring(), own, admission));
        server.removed().thenRun(() -> inviter = Optional.empty());
        return server;
    }

    @Override
    public Optional<SlotDoor> listen(ServerAccess server, LinkSettings links) throws IOException {
        var door = SlotDoor.open(MemberFile.link(member), server, DeviceService.ofOwned(disks::gate),
                links.inviting(id -> history.settings(id).or(() -> inviter.flatMap(one -> one.settings(id)))), node.neighbours);
        disks.startReporting();
        history.start();
        return Optional.of(door);
    }

    @Override
    public CompletionStage<String> superseded() {
        return history.superseded();
    }

    @Override
    public List<QuorumSlot> peers(SlotTable slots) {
        write(slots);
        return slots.all();
    }

    @Override
    public boolean usesNetwork() {
        return true;
    }

    @Override
    public boolean servesDisks() {
        return true;
    }

    @Override
    public void requireRestartable() throws IOException {
        new MemberFile(node.state).requireAddress(read());
    }

    @Override
    public Optional<String> probeDisks(Duration within) {
        return disks.probe(within);
    }

    @Override
    public List<Path> paths() {
        return disks.paths();
    }

    /// {@inheritDoc} It may be the last one that the majority needs, and its disks should have what the other mounts have just committed.
    @Override
    public void syncJournal(ServerQuestion server) {
        try {
            server.manage(ManageCopies.newBuilder().setSyncJournal(true).build(), SYNCED_WITHIN);
        } catch (QuorumException e) {
            LOG.info("no server has confirmed that the journal on the disks is up to date: {}", e.getMessage());
        }
    }

    @Override
    public OwnedDevices member() {
        return this;
    }

    public Inviter inviter() {
        return inviter.orElseThrow(() -> new QuorumException("this node has no quorum slot: run the command on one that has"));
    }

    @Override
    public Optional<RemoteDisks> remoteDisks() {
        return Optional.of(remote);
    }

    @Override
    public DeviceDirectory directory() {
        return device -> {
            var own = disks.gate(device);
            return own != null ? own : remote.access(device);
        };
    }

    @Override
    List<DeviceGate> gates() {
        return disks.gates();
    }

    @Override
    public Optional<DeviceGate> ownGate(VolumeDevice device) {
        return Optional.ofNullable(disks.gate(device.getUuid()));
    }

    @Override
    public DeviceLabel label() {
        return labels.label();
    }

    /// {@inheritDoc} The server does that itself, by the versions of the chunk map.
    @Override
    public CompletionStage<Void> fence(long rid) {
        return CompletableFuture.completedFuture(null);
    }

    @Override
    Duration recoveredAfter() {
        return RECOVERED_AFTER;
    }

    @Override
    public List<String> remedies(List<QuorumSlot> silent) {
        return List.of("If its machine is gone for good, let another one join: 'cairn invite DIR' prints a token");
    }

    @Override
    public List<Condition> conditions() {
        var conditions = new ArrayList<>(super.conditions());
        conditions.addAll(history.conditions());
        for (var trouble : disks.troubles()) {
            var disk = Subject.Kind.DISK.named(trouble.getKey());
            // A disk that cannot be opened gets no calls that could fail.
            conditions.removeIf(found -> found.name() == Condition.Name.DEVICE_RECOVERED && found.subjects().contains(disk.message()));
            conditions.add(new Condition(Condition.Name.DEVICE_ERROR, trouble.getValue(),
                    "the node keeps trying the disk; if it is dead, 'cairn device list DIR' shows the number to replace or remove")
                    .about(disk));
        }
        journal.trouble().ifPresent(why -> conditions.add(new Condition(Condition.Name.JOURNAL_UNPROTECTED, why)));
        return conditions;
    }

    @Override
    public VolumeGeometry capacity() {
        return StoppedVolume.geometry(label());
    }

    /// {@inheritDoc} The sizes in the label stay as they were, because the chunk map says where blocks are.
    @Override
    public void follow(VolumeGeometry geometry) {
        unchecked(() -> labels.raiseFormat(geometry.getFormat()));
    }

    @Override
    public void heard(SlotTable slots) {
        write(slots);
    }

    @Override
    public String howToRecover() {
        return "run 'cairn recover --state STATE', which takes the journal from the disks";
    }

    @Override
    public SlotTable read() {
        return label().slots();
    }

    @Override
    public void write(SlotTable slots) {
        unchecked(() -> labels.follow(slots));
    }

    @Override
    public int format() {
        return label().format();
    }

    @Override
    public boolean journalBorn() {
        return true;
    }

    /// Only this node's slot has marks here. The furthest one counts.
    @Override
    public Optional<SlotMark> readMark(QuorumSlot which) throws IOException {
        if (!slot.equals(Optional.of(which))) {
            return Optional.empty();
        }
        return Stream.concat(SlotMark.read(labels.device(), label().fsid(), which).stream(), disks.marks().stream())
                .max(Comparator.comparingLong(SlotMark::term).thenComparingLong(SlotMark::entryIndex));
    }

    @Override
    public void writeMark(QuorumSlot which, SlotMark mark) throws IOException {
        mark.write(labels.device(), label().fsid(), which);
        // A slot's first mark must be durable before it votes.
        if (mark.equals(SlotMark.STARTED)) {
            labels.device().flush();
        }
        disks.mark(mark);
    }

    @Override
    public void close() {
        history.close();
        remote.close();
        disks.close();
        labels.close();
    }
}
