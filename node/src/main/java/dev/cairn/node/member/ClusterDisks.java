package dev.cairn.node.member;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Disk;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.node.StateDirectory;
import dev.cairn.node.StoppedVolume;
import dev.cairn.proto.Member;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.FirstState;
import dev.cairn.quorum.server.RecordedState;
import dev.cairn.quorum.server.StoredReplica;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/// The disks of a stopped cluster that this machine has, and the newest journal on them or in its state directory.
public final class ClusterDisks implements AutoCloseable {
    /// A replica lags by ten seconds at most, and the clocks of two machines may differ.
    private static final Duration LAG_MAX = Duration.ofSeconds(30);

    private final StateDirectory home;
    private final MemberFile file;
    private final GivenDisks local;
    private final List<String> warnings = new ArrayList<>();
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
                consider(new StoredReplica(heard, Instant.ofEpochSecond(seconds), false));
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

    private void consider(StoredReplica replica) {
        if (newest == null || replica.state().eventNr() > newest.state().eventNr()) {
            newest = replica;
        }
    }

    private Stream<VolumeDevice> recorded() {
        return newest.state().chunks().devices().stream();
    }

    private boolean isLocal(VolumeDevice device) {
        return local.disk(device.getUuid()) != null;
    }

    private void requireStopped() throws IOException {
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

    /// The volume's other disks, as `HOST:PATH`.
    public List<String> absent() {
        return recorded().filter(device -> !isLocal(device)).map(device -> device.getHost() + ":" + device.getPath()).toList();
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
                } else if (!device.hasRecoveredAt()) {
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
        local.close();
    }
}
