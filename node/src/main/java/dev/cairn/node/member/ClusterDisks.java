package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Disk;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import dev.cairn.node.stopped.DiskSet;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.Member;
import dev.cairn.proto.PortsProbed.Port;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.NewHistory;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.Ropes;
import dev.cairn.quorum.server.persistence.DiskEvidence;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.server.persistence.RecoveryChoice;
import dev.cairn.quorum.server.persistence.StoredReplica;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.DeviceTransitions;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BinaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The disks of a stopped cluster that this machine has or that a [DiskServer] serves, and the newest journal on them or in
/// this machine's state directory.
public final class ClusterDisks implements DiskSet {
    private static final Duration LINK_WITHIN = Duration.ofSeconds(15);

    private final StateDirectory home;
    private final MemberFile file;
    private final GivenDisks local;
    private final List<String> warnings = new ArrayList<>();
    private final Map<InetSocketAddress, Optional<LinkClient>> servers = new HashMap<>();
    private final Map<ByteString, DistantDisk> distant = new HashMap<>();
    private final List<DiskEvidence> evidence = new ArrayList<>();
    /// The link ports of running nodes that have another history. They write to none of these disks.
    private final Set<Port> strangers = new HashSet<>();
    private final Set<String> givenUp;
    private Optional<StoredReplica> slot = Optional.empty();
    private RecoveryChoice choice;
    private DeviceLabel label;
    private StoredReplica newest;

    private ClusterDisks(StateDirectory home, GivenDisks local, DeviceLabel label, Set<String> givenUp) {
        this.givenUp = givenUp;
        this.home = home;
        this.local = local;
        this.label = label;
        file = new MemberFile(home);
    }

    /// Writes nothing, and fails while a node of the volume answers.
    ///
    /// @param home  need not exist if disks are given
    /// @param given beside those that the state directory names
    public static ClusterDisks open(StateDirectory home, List<Path> given, LocalDevice.Mode mode) throws IOException {
        var disks = openLocal(home, given, mode, Set.of(), mode == LocalDevice.Mode.READ_ONLY);
        try {
            disks.reachOthers();
            return disks;
        } catch (IOException | RuntimeException e) {
            disks.close();
            throw e;
        }
    }

    /// As [#open], without the other machines.
    ///
    /// @param givenUp names of histories
    public static ClusterDisks openToRecover(StateDirectory home, List<Path> given, Set<String> givenUp) throws IOException {
        return openLocal(home, given, LocalDevice.Mode.READ_WRITE, givenUp, false);
    }

    static ClusterDisks openToServe(StateDirectory home) throws IOException {
        return openLocal(home, List.of(), LocalDevice.Mode.READ_WRITE, Set.of(), true);
    }

    /// @param besideStrangers another history may run, so that files can be copied into it
    private static ClusterDisks openLocal(StateDirectory home, List<Path> given, LocalDevice.Mode mode, Set<String> givenUp,
            boolean besideStrangers) throws IOException {
        requireNoNode(home);
        var label = label(home, given);
        var disks = new ClusterDisks(home, GivenDisks.open(given, label.fsid(), mode), label, givenUp);
        try {
            disks.warnings.addAll(disks.local.addThoseOf(disks.file, mode));
            disks.readJournals();
            if (besideStrangers) {
                disks.findStrangers();
            }
            disks.requireStopped();
            return disks;
        } catch (IOException | RuntimeException e) {
            disks.close();
            throw e;
        }
    }

    static void requireNoNode(StateDirectory home) throws IOException {
        if (home.nodeAlive()) {
            throw new IOException("the node still runs; stop it first with 'cairn down --lazy --state STATE'");
        }
    }

    private static DeviceLabel label(StateDirectory home, List<Path> given) throws IOException {
        var file = new MemberFile(home);
        var label = Files.exists(home.label()) || given.isEmpty() ? new Founding(home).label() : null;
        if (label == null && !file.exists() && (home.exists() || Files.exists(home.metaImage()))) {
            throw new IOException("there is another volume in %s; give an empty --state".formatted(home.dir()));
        }
        for (var path : given) {
            var found = Disk.labelAt(path).orElseThrow(
                    () -> new IOException(path + ": cannot be read, or has no label of a cluster's disk; check the path, or leave it out"));
            label = label == null ? found : label;
            long fsid = file.exists() ? file.read().getFsid() : label.fsid();
            if (found.fsid() != fsid) {
                throw new IOException("%s: belongs to volume %s, not to %016x; give the disks of one volume, and an empty --state"
                        .formatted(path, found.fsidText(), fsid));
            }
        }
        return label;
    }

    private void readJournals() throws IOException {
        evidence.addAll(local.evidence(label.fsid()));
        try {
            var heard = Files.exists(home.journal()) ? RecordedState.read(home.journal(), label.fsid()) : null;
            if (heard != null && !isLeftBehind(HistoryRule.of(heard))) {
                // A slot's files have no times, but the generation of a disk is the time of a recent write.
                long seconds = heard.chunks().devices().stream().mapToLong(VolumeDevice::getGeneration)
                        .reduce(label.created().getEpochSecond(), Math::max);
                var written = evidence.stream().flatMap(disk -> disk.replica().stream()).map(StoredReplica::written)
                        .reduce(Instant.ofEpochSecond(seconds), BinaryOperator.maxBy(Comparator.naturalOrder()));
                slot = Optional.of(new StoredReplica(heard, written, false));
            }
        } catch (JournalException e) {
            warnings.add("the journal in %s is left out: %s".formatted(home.journal(), e.getMessage()));
        }
        choose();
        if (label.role() == Role.DATA) {
            label = label.ofVolume(newest.state().geometry().getDataBlocks());
        }
        local.known().stream().filter(uuid -> recorded().noneMatch(device -> device.getUuid().equals(uuid)))
                .forEach(uuid -> warnings.add(local.path(uuid) + " is left out, because this journal does not have that disk"));
    }

    /// A machine that has joined another history keeps its former journal until its node starts.
    private boolean isLeftBehind(HistoryRule journal) throws IOException {
        var known = new HistoryFile(home).read();
        return known.getGivenUpList().contains(journal.name()) && !journal.isOwn(known.getJournal().getEnd());
    }

    private void choose() throws IOException {
        choice = new RecoveryChoice(evidence, slot, givenUp);
        if (!choice.hasJournal()) {
            throw new IOException(("no journal of volume %s is on these disks or in %s; give all disks of a machine, or try another "
                    + "machine. Version 0.3 kept it only in the slots' state directories").formatted(label.fsidText(), home.dir()));
        }
        var rivals = choice.rivals();
        if (!rivals.isEmpty()) {
            throw new IOException(("volume %s has %s; nothing has been changed. Keep one history that has a journal here, and name "
                    + "each other one in 'cairn recover --state STATE --give-up NAME DISK...', which loses its changes")
                    .formatted(label.fsidText(), String.join(" and ", rivals.values())));
        }
        newest = choice.chosen();
    }

    private Stream<Port> answeringNodes() {
        return recorded().filter(device -> !isLocal(device) && !device.getLinkAddress().isEmpty()).map(ClusterDisks::link).distinct()
                .filter(link -> !strangers.contains(link) && StoppedVolume.listens(link.getAddress(), link.getPort()));
    }

    private static Port link(VolumeDevice device) {
        return PortProbe.port(device.getLinkAddress(), device.getLinkPort());
    }

    private void findStrangers() {
        var rule = HistoryRule.of(newest.state());
        strangers.addAll(answeringNodes().filter(node -> !new HistoryLink(label).ask(node).stream().allMatch(rule::isOwn)).toList());
    }

    /// A newer journal may name further disks.
    private void reachOthers() throws IOException {
        var unknown = recorded().filter(device -> !isLocal(device) && !distant.containsKey(device.getUuid())).toList();
        for (var device : unknown) {
            var disk = new DistantDisk(device,
                    device.getLinkAddress().isEmpty() || strangers.contains(link(device)) ? Optional.empty() : server(device));
            distant.put(device.getUuid(), disk);
            if (disk.answers()) {
                evidence.add(DiskEvidence.read(disk, device.getUuid(), areas(disk), label.fsid()));
            }
        }
        if (!unknown.isEmpty()) {
            choose();
            reachOthers();
        }
    }

    private static List<JournalArea> areas(BlockDevice disk) {
        return List.of(JournalArea.ofDisk(disk.blocks() * disk.blockBytes()));
    }

    private Optional<LinkClient> server(VolumeDevice device) throws IOException {
        var address = InetSocketAddress.createUnresolved(device.getLinkAddress(), firstPort(device));
        var client = servers.computeIfAbsent(address, _ -> StoppedVolume.listens(address.getHostString(), address.getPort())
                ? Optional.of(LinkClient.start(links(Map.of()), List.of(address))) : Optional.empty());
        try {
            client.ifPresent(one -> one.link().toCompletableFuture().copy().orTimeout(LINK_WITHIN.toSeconds(), TimeUnit.SECONDS).join());
            return client;
        } catch (CompletionException e) {
            throw new IOException("%s port %d does not serve the disks of this volume (%s); stop what listens there"
                    .formatted(address.getHostString(), address.getPort(), client.flatMap(LinkClient::trouble).orElse("no answer")), e);
        }
    }

    LinkSettings links(Map<Integer, LinkService> services) {
        return new LinkSettings(label.fsid(), new Keyring(VolumeSecret.of(label).key()), services);
    }

    Map<ByteString, BlockDevice> localDevices() {
        return local.known().stream().collect(Collectors.toMap(uuid -> uuid, uuid -> local.disk(uuid).device()));
    }

    /// After a crash this slot may have commits that neither a replica nor the slot of the repairing machine has.
    void publishSlotsJournal() throws IOException {
        if (slot.equals(Optional.of(newest)) && choice.stamps(newest.state()).isEmpty()) {
            writeReplicas(newest.state(), recorded().filter(device -> isLocal(device) && device.getJournalReady()).limit(1).toList());
        }
    }

    private void writeReplicas(ServerState state, List<VolumeDevice> devices) throws IOException {
        var image = Ropes.serialize(state.snapshot());
        for (var device : devices) {
            JournalArea.of(device).begin(device(device), label.fsid(), state.eventNr(), image);
        }
    }

    private BlockDevice device(VolumeDevice device) {
        return isLocal(device) ? local.disk(device.getUuid()).device() : distant.get(device.getUuid());
    }

    private boolean isReached(VolumeDevice device) {
        return isLocal(device) || (distant.containsKey(device.getUuid()) && distant.get(device.getUuid()).answers());
    }

    @Override
    public Map<Integer, BlockDevice> devices() {
        return recorded().collect(Collectors.toMap(VolumeDevice::getNr, this::device));
    }

    @Override
    public Optional<String> lacking() {
        return absent().isEmpty() ? Optional.empty() : Optional.of(String.join(", ", absent()) + " cannot be reached"
                + warnings.stream().map(why -> " (" + why + ")").collect(Collectors.joining())
                + "; keep 'cairn check --serve --state STATE' running on each other machine, and remove a dead disk from the volume first");
    }

    @Override
    public ServerState state() {
        choice.outdated().ifPresent(why -> {
            throw new JournalException.Incomplete("the journal is of %s, but %s; 'cairn recover --state STATE' says how to go on"
                    .formatted(asOf(), why));
        });
        return whatIsLeft();
    }

    /// {@inheritDoc} All devices are in, because a call would wait for one that is out.
    @Override
    public ServerState whatIsLeft() {
        var state = ServerState.restore(newest.state().snapshot());
        var map = state.chunks();
        var change = ChunkMapDelta.newBuilder().setVersion(map.version() + 1);
        map.devices().forEach(device -> change.addDevices(DeviceTransitions.assumeIn(device)));
        chunks().forEach(chunk -> {
            var reached = chunk.copies().stream().filter(copy -> isReached(map.device(copy.device()))).toList();
            if (reached.size() < chunk.copies().size() && map.heldByAny(reached, chunk.blocks()).contains(chunk.blocks())) {
                change.addChunks(chunk.with(reached, List.of()).toMessage());
            }
        });
        state.apply(ServerEvent.newBuilder().setNr(state.eventNr() + 1).setChunkMapChanged(change).build());
        return state;
    }

    private Stream<Chunk> chunks() {
        return Stream.of(Role.values()).flatMap(space -> newest.state().chunks().chunks(space).stream());
    }

    /// {@inheritDoc} This machine becomes the only slot. The secret stays, so that an interrupted repair reaches the others again.
    @Override
    public ServerState replace(ServerState state) throws IOException {
        if (lacking().isPresent()) {
            throw new IOException("the repair cannot be finished: " + lacking().get());
        }
        // Each other machine gives up its slot with this flush, also one that has no copy of what the repair has written.
        for (var device : recorded().filter(this::isReached).toList()) {
            device(device).flush();
        }
        var first = firstState(state, VolumeHistory.Cause.REPAIR);
        new Founding(home).refound(label, first, member());
        label = new Founding(home).label();
        stampAll(first);
        evidence.clear();
        slot = Optional.of(new StoredReplica(first, Instant.now(), false));
        choose();
        int imageBytes = first.snapshot().getSerializedSize();
        writeReplicas(first, recorded().filter(device -> isReached(device) && device.getJournalReady()
                && JournalArea.of(device).hasRoomFor(imageBytes)).toList());
        return whatIsLeft();
    }

    /// A repair has written to blocks that the former history takes for free ones.
    private void stampAll(ServerState first) throws IOException {
        var rule = HistoryRule.of(first);
        var suspect = Stream.concat(choice.stamps(first).stream(), DiskEvidence.points(evidence).stream())
                .filter(JournalPoint::getGivenUp).map(JournalPoint::getDisk).toList();
        for (var disk : evidence) {
            for (var device : recorded().filter(one -> one.getUuid().equals(disk.uuid())).toList()) {
                disk.adopt(device(device), List.of(JournalArea.of(device)), rule,
                        rule.firstStamp(disk.uuid(), suspect.contains(disk.uuid())));
            }
        }
    }

    @Override
    public Optional<String> afterReplacement() {
        return Optional.of("this machine is the only slot now: start it with 'cairn up --state STATE DIR', and let any other machine "
                + "join again with a token of 'cairn invite DIR'");
    }

    private Stream<VolumeDevice> recorded() {
        return newest.state().chunks().devices().stream();
    }

    private boolean isLocal(VolumeDevice device) {
        return local.disk(device.getUuid()) != null;
    }

    @Override
    public void requireStopped() throws IOException {
        var node = answeringNodes().findFirst();
        if (node.isPresent()) {
            throw new IOException(("a node still answers at %s port %d; stop all nodes of the volume first. If the volume works there, "
                    + "this machine only has to join again, with a token of 'cairn invite DIR'")
                    .formatted(node.get().getAddress(), node.get().getPort()));
        }
        StoppedVolume.requireSilent(new SlotTable(label.slots().version(), label.slots().all().stream()
                .filter(other -> !strangers.contains(PortProbe.port(other.address(), other.linkPort()))).toList()));
    }

    @Override
    public DeviceLabel label() {
        return label;
    }

    /// What could not be used.
    public List<String> warnings() {
        return warnings;
    }

    /// The time of the journal's state.
    public Instant asOf() {
        return newest.written();
    }

    /// The disks with copies that cannot be reached, as `HOST:PATH`.
    public List<String> absent() {
        return recorded().filter(device -> !isReached(device) && chunks().anyMatch(chunk -> chunk.isOn(device.getNr())))
                .map(device -> device.getHost() + ":" + device.getPath()).toList();
    }

    public RecoveryChoice choice() {
        return choice;
    }

    /// Makes this machine the only slot of a new history. The new secret keeps the former slots out. Only the state directory is
    /// written, and the disks that have something which the new history lacks.
    ///
    /// @return the history's name
    public String recover() throws IOException {
        home.create();
        label = label.withSecret(DeviceLabel.newSecret(), List.of());
        var first = firstState(newest.state(), VolumeHistory.Cause.RECOVERY);
        new Founding(home).refound(label, first, member());
        var rule = HistoryRule.of(first);
        local.adopt(rule, choice.stamps(first));
        return rule.name();
    }

    private ServerState firstState(ServerState state, VolumeHistory.Cause cause) throws IOException {
        try (var identity = NodeIdentity.take(home.dir())) {
            return choice.firstState(state, NewHistory.now(cause, ProcFiles.hostName()), identity.nodeId(), local.known()::contains);
        }
    }

    private Member.Builder member() throws IOException {
        var member = file.exists() ? file.read().toBuilder().clearReplacedDevices() : atFormerAddress();
        for (var device : recorded().filter(this::isLocal).toList()) {
            var uuid = local.disk(device.getUuid()).identify().orElseThrow().uuid();
            Founding.include(member, List.of(file.entry(uuid, local.path(device.getUuid())).build()));
        }
        return member;
    }

    /// Where the node of the first disk has listened.
    private Member.Builder atFormerAddress() {
        var founder = label.slots().all().getFirst();
        return local.known().stream().flatMap(uuid -> recorded().filter(device -> device.getUuid().equals(uuid)))
                .filter(device -> !device.getLinkAddress().isEmpty()).findFirst()
                .map(device -> Member.newBuilder().setAddress(device.getLinkAddress()).setPort(firstPort(device)))
                .orElseGet(() -> Member.newBuilder().setAddress(founder.address()).setPort(founder.port()));
    }

    private static int firstPort(VolumeDevice device) {
        return device.getLinkPort() - QuorumSlot.linkPort(0);
    }

    @Override
    public void close() {
        servers.values().forEach(server -> server.ifPresent(LinkClient::close));
        local.close();
    }
}
