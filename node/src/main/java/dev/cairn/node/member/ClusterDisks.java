package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Disk;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.chunks.Chunk;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import dev.cairn.node.stopped.DiskSet;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.Member;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.journal.DeviceLog;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.persistence.FirstState;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.server.persistence.StoredReplica;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The disks of a stopped cluster that this machine has or that a [DiskServer] serves, and the newest journal on them or in
/// this machine's state directory.
public final class ClusterDisks implements DiskSet {
    private static final Duration LINK_WITHIN = Duration.ofSeconds(15);
    /// More events than one batch has, and fewer than a recovery skips.
    private static final long BATCH_EVENTS_MAX = 1 << 16;
    /// A replica lags by ten seconds at most, and the clocks of two machines may differ.
    private static final Duration LAG_MAX = Duration.ofSeconds(30);

    private final StateDirectory home;
    private final MemberFile file;
    private final GivenDisks local;
    private final List<String> warnings = new ArrayList<>();
    private final Map<InetSocketAddress, Optional<LinkClient>> servers = new HashMap<>();
    private final Map<ByteString, DistantDisk> distant = new HashMap<>();
    private boolean slotIsAhead;
    private DeviceLabel label;
    private StoredReplica newest;

    private ClusterDisks(StateDirectory home, GivenDisks local, DeviceLabel label) {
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
        var disks = openLocal(home, given, mode);
        try {
            disks.reachOthers();
            return disks;
        } catch (IOException | RuntimeException e) {
            disks.close();
            throw e;
        }
    }

    /// As [#open], without the other machines.
    public static ClusterDisks openLocal(StateDirectory home, List<Path> given, LocalDevice.Mode mode) throws IOException {
        if (home.nodeAlive()) {
            throw new IOException("the node still runs; stop it first with 'cairn down --lazy --state STATE'");
        }
        var label = label(home, given);
        var disks = new ClusterDisks(home, GivenDisks.open(given, label.fsid(), mode), label);
        try {
            disks.warnings.addAll(disks.local.addThoseOf(disks.file, mode));
            disks.readJournals();
            disks.requireStopped();
            return disks;
        } catch (IOException | RuntimeException e) {
            disks.close();
            throw e;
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
        for (var uuid : local.known()) {
            local.replica(uuid, label.fsid()).ifPresent(this::consider);
        }
        try {
            var heard = Files.exists(home.journal()) ? RecordedState.read(home.journal(), label.fsid()) : null;
            if (heard != null) {
                // A slot's files have no times, but the generation of a disk is the time of a recent write.
                long seconds = heard.chunks().devices().stream().mapToLong(VolumeDevice::getGeneration)
                        .reduce((newest == null ? label.created() : newest.written()).getEpochSecond(), Math::max);
                slotIsAhead = consider(new StoredReplica(heard, Instant.ofEpochSecond(seconds), false));
            }
        } catch (JournalException e) {
            warnings.add("the journal in %s is left out: %s".formatted(home.journal(), e.getMessage()));
        }
        if (newest == null) {
            throw new IOException(("no journal of volume %s is on these disks or in %s; give all disks of a machine, or try another "
                    + "machine. Version 0.3 kept it only in the slots' state directories").formatted(label.fsidText(), home.dir()));
        }
        if (label.role() == Role.DATA) {
            label = label.ofVolume(newest.state().geometry().getDataBlocks());
        }
        local.known().stream().filter(uuid -> recorded().noneMatch(device -> device.getUuid().equals(uuid)))
                .forEach(uuid -> warnings.add(local.path(uuid) + " is left out, because this journal does not have that disk"));
    }

    /// The files of a deposed server's slot may end with a batch that never counted, so the term decides between close ones.
    private boolean consider(StoredReplica replica) {
        long events = newest == null ? Long.MAX_VALUE : replica.state().eventNr() - newest.state().eventNr();
        long terms = Math.abs(events) < BATCH_EVENTS_MAX ? replica.state().term() - newest.state().term() : 0;
        boolean isNewer = terms > 0 || (terms == 0 && events > 0);
        newest = isNewer ? replica : newest;
        return isNewer;
    }

    /// A newer journal may name further disks.
    private void reachOthers() throws IOException {
        var unknown = recorded().filter(device -> !isLocal(device) && !distant.containsKey(device.getUuid())).toList();
        for (var device : unknown) {
            var disk = new DistantDisk(device, device.getLinkAddress().isEmpty() ? Optional.empty() : server(device));
            distant.put(device.getUuid(), disk);
            if (disk.answers()) {
                StoredReplica.read(disk, JournalArea.ofDisk(disk.blocks() * disk.blockBytes()), label.fsid()).ifPresent(this::consider);
            }
        }
        if (!unknown.isEmpty()) {
            reachOthers();
        }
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
        if (slotIsAhead) {
            writeReplicas(newest.state(), recorded().filter(device -> isLocal(device) && device.getJournalReady()).limit(1).toList());
        }
    }

    private void writeReplicas(ServerState state, List<VolumeDevice> devices) throws IOException {
        var image = state.snapshot().toByteString();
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
        outdated().ifPresent(why -> {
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
        map.devices().forEach(device -> change.addDevices(device.toBuilder().setOut(false)));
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
        var first = firstState(state);
        new Founding(home).refound(label, first, member());
        label = new Founding(home).label();
        newest = new StoredReplica(first, Instant.now(), false);
        long imagePairs = DeviceLog.pairsFor(first.snapshot().getSerializedSize());
        writeReplicas(first, recorded().filter(device -> isReached(device) && device.getJournalReady()
                && JournalArea.of(device).quarterBlocks() >= imagePairs).toList());
        return whatIsLeft();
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
        var links = recorded().filter(device -> !isLocal(device) && !device.getLinkAddress().isEmpty())
                .map(device -> Map.entry(device.getLinkAddress(), device.getLinkPort())).distinct().toList();
        for (var link : links) {
            if (StoppedVolume.listens(link.getKey(), link.getValue())) {
                throw new IOException(("a node still answers at %s port %d; stop all nodes of the volume first. If the volume works there, "
                        + "this machine only has to join again, with a token of 'cairn invite DIR'")
                        .formatted(link.getKey(), link.getValue()));
            }
        }
        StoppedVolume.requireStopped(label, List.of());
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

    /// What shows that the volume has come further than the journal. Blocks of its state may have been used again then.
    public Optional<String> outdated() {
        if (newest.damaged()) {
            return Optional.of("both copies of a later part of the journal are damaged");
        }
        return recorded().filter(device -> generation(device) > device.getGeneration()).map(this::generation).max(Long::compare)
                .map(Instant::ofEpochSecond).filter(asOf().plus(LAG_MAX)::isBefore).map(time -> "the disks were written until " + time);
    }

    private long generation(VolumeDevice device) {
        return Math.max(device.getGeneration(), isLocal(device) ? local.disk(device.getUuid()).generation() : 0);
    }

    /// Makes this machine the only slot. The new secret keeps the former slots out. Only the state directory is written.
    public void recover() throws IOException {
        home.create();
        label = label.withSecret(DeviceLabel.newSecret(), List.of());
        new Founding(home).refound(label, firstState(newest.state()), member());
    }

    private ServerState firstState(ServerState state) throws IOException {
        var point = StoredReplica.point(newest.state());
        var devices = new ArrayList<VolumeDevice>();
        try (var identity = NodeIdentity.take(home.dir())) {
            for (var device : recorded().toList()) {
                var next = device.toBuilder().setGeneration(generation(device));
                if (isLocal(device)) {
                    next.setNodeId(identity.nodeId()).clearRecoveredAt();
                } else if (!isReached(device) && !device.hasRecoveredAt()) {
                    next.setRecoveredAt(point);
                }
                devices.add(next.build());
            }
        }
        return FirstState.afterLoss(state, devices, Instant.now());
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
