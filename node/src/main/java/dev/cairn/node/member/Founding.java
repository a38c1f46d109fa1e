package dev.cairn.node.member;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Disk;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelFile;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.VolumeDevices;
import dev.cairn.block.VolumeFormat;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.Member;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.NewHistory;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.persistence.DiskEvidence;
import dev.cairn.quorum.server.persistence.FirstState;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.server.persistence.RecoveryChoice;
import dev.cairn.quorum.server.persistence.StoredReplica;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.planner.Spread;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/// Makes a stopped node the only slot of a cluster: of a new volume, of one that has a pair, or of one that has lost its other slots.
/// Each way writes the journal's first state and the label, and the [MemberFile] last. Each can be interrupted and repeated.
public record Founding(StateDirectory state) {
    /// The server grows both spaces as it places chunks, so they begin with parts of the first disk.
    private static final int METADATA_PART = 32;
    private static final int DATA_PART = 4;
    private static final long METADATA_BYTES_MIN = 32L << 20;
    private static final long METADATA_BYTES_MAX = 64L << 30;

    /// @param metadataBytes with which the volume begins
    public void create(QuorumSlot address, List<Path> disks, OptionalLong metadataBytes, boolean compliance) throws IOException {
        create(address, disks, metadataBytes, compliance, CopyPolicy.getDefaultInstance());
    }

    /// @param policy the disks have to suffice for its parity
    public void create(QuorumSlot address, List<Path> disks, OptionalLong metadataBytes, boolean compliance, CopyPolicy policy)
            throws IOException {
        // An interrupted attempt may have labelled some disks.
        long fsid = Files.exists(state.label()) ? unusedFsid() : VolumeFormat.randomFsid();
        try (var given = GivenDisks.open(disks, fsid); var identity = NodeIdentity.take(state.dir())) {
            long bytes = given.first().identify().map(DeviceLabel.Part::bytes)
                    .orElse(given.first().device().blocks() * Role.DATA.blockBytes());
            long metadata = metadataBytes.orElse(Math.clamp(bytes / METADATA_PART, METADATA_BYTES_MIN, METADATA_BYTES_MAX));
            if (metadata < VolumeFormat.META_BYTES_MIN || metadata > bytes / 2) {
                throw new IOException("--meta-size: want at least %d MiB, and at most half of %s"
                        .formatted(VolumeFormat.META_BYTES_MIN >> 20, disks.getFirst()));
            }
            var label = DeviceLabel.ofCluster(fsid, metadata / Role.METADATA.blockBytes(), bytes / DATA_PART / Role.DATA.blockBytes(),
                    address, compliance);
            label = Spread.code(policy).hasParity() ? label.withFormat(Formats.V5) : label;
            LabelFile.create(state.label(), label);
            var member = Member.newBuilder().addAllDisks(given.label(label, new MemberFile(state)));
            var devices = new ArrayList<VolumeDevice>();
            for (var path : disks) {
                var part = given.at(path).label(label);
                // The first disk has the metadata space at its own addresses.
                devices.add(JournalArea.ofDisk(part.bytes()).reserve(device(part, path, identity).toBuilder())
                        .setFirstByte(devices.isEmpty() ? Disk.FIRST_BYTE : Disk.GUARD_BYTES).build());
            }
            RecordedState.found(state.journal(), FirstState.onDisks(StoppedVolume.geometry(label), devices, policy));
            finish(member, label);
        }
    }

    /// The label's file may also be left from a join, or from a member that has lost files. Its disks have data then.
    private long unusedFsid() throws IOException {
        var label = label();
        try {
            var recorded = Files.exists(state.journal()) ? RecordedState.read(state.journal(), label.fsid()) : null;
            if (label.slots().all().size() > 1 || (recorded != null && recorded.term() > 0)) {
                throw new IOException(("%s belongs to volume %s, but has no member.json; restore that file, add --join with a token, "
                        + "or run 'cairn recover --state STATE DISK...'").formatted(state.dir(), label.fsidText()));
            }
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
        return label.fsid();
    }

    /// Whether a conversion has been interrupted after the pair was given up.
    public boolean isConverting(NodeConfig.Devices pair) throws IOException {
        if (!Files.exists(state.label()) || state.nodeAlive()) {
            return false;
        }
        return Disk.labelAt(pair.meta()).map(DeviceLabel::fsid).equals(Optional.of(label().fsid()));
    }

    /// Refuses what [#convert] and [#addDisks] would refuse at once, so that no node is stopped in vain.
    public static void check(long fsid, List<Path> disks) throws IOException {
        GivenDisks.open(disks, fsid).close();
    }

    /// Turns the two devices into disks of this node. No block moves. The new label of the metadata device is the point of no return.
    ///
    /// @param pair must have the newest format
    public void convert(NodeConfig.Devices pair, QuorumSlot address) throws IOException {
        requireOneSlot(StoppedVolume.label(pair));
        try (var identity = NodeIdentity.take(state.dir());
                var devices = VolumeDevices.open(pair.meta(), pair.data(), LocalDevice.Mode.READ_WRITE)) {
            var before = devices.label();
            var recorded = RecordedState.read(before, devices.metadata(), devices.data(), List.of(state.journal()));
            if (recorded == null) {
                throw new IOException("the volume has never been mounted; run 'cairn up --state STATE DIR' once, then repeat this command");
            }
            for (var mount : recorded.mounts().values()) {
                if (before.slots().isShared() && !mount.served && !mount.nodeId.equals(identity.nodeId())) {
                    throw new IOException("node %s may still have the devices open; start this node, unmount there, and repeat this command"
                            .formatted(mount.nodeId));
                }
            }
            RecordedState.found(state.journal(), FirstState.ofPair(recorded, device(before.metadata().asDisk(), pair.meta(), identity),
                    device(before.data(), pair.data(), identity)));
            LabelFile.create(state.label(),
                    before.foundedBy(new QuorumSlot(before.slots().all().getFirst().nr(), address.address(), address.port())));
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
        finishConversion(pair);
    }

    public static void requireOneSlot(int slots) throws IOException {
        if (slots > 1) {
            throw new IOException(
                    ("the volume has %d slots that share its devices. Keep one: run 'cairn quorum remove NR DIR' for each other "
                    + "slot, unmount the volume on those machines, and repeat this command").formatted(slots));
        }
    }

    public static void requireOneSlot(DeviceLabel label) throws IOException {
        requireOneSlot(label.slots().all().size());
    }

    public void finishConversion(NodeConfig.Devices pair) throws IOException {
        var label = label();
        var member = Member.newBuilder();
        try (var metadata = Disk.open(pair.meta(), label.fsid()); var data = Disk.open(pair.data(), label.fsid())) {
            var file = new MemberFile(state);
            member.addDisks(file.entry(metadata.takeOver(label, Role.METADATA).uuid(), pair.meta()));
            member.addDisks(file.entry(data.takeOver(label, Role.DATA).uuid(), pair.data()));
        }
        finish(member, label);
    }

    /// Holds a stopped member's disks and further ones against its history, and makes them all its own.
    public void addDisks(List<Path> disks, Permission permission) throws IOException {
        var file = new MemberFile(state);
        var member = file.read().toBuilder();
        var history = new HistoryFile(state);
        history.requireStartable(permission.consent().givenUp());
        var rule = history.rule(label()).map(history::refreshed);
        try (var all = GivenDisks.open(disks, member.getFsid())) {
            // The node names the disks that cannot be opened.
            var _ = all.addThoseOf(file, LocalDevice.Mode.READ_WRITE);
            if (rule.isPresent()) {
                admit(all, rule.get(), permission);
            }
            if (!permission.dryRun()) {
                var known = history.without(permission.consent().givenUp());
                history.change(_ -> known.toBuilder());
                include(member, all.label(label(), file));
                file.write(member);
            }
        }
    }

    private void admit(GivenDisks all, HistoryRule rule, Permission permission) throws IOException {
        var own = new MemberFile(state).read().getDisksList().stream().filter(Member.Disk::getAdded)
                .map(disk -> MemberFile.bytes(MemberFile.uuid(disk))).toList();
        var points = DiskEvidence.points(all.evidence(rule.journal().getFsid()));
        // No option takes the volume back to a backup of the state directory: its free blocks have files by now.
        var verdict = rule.admit(points,
                point -> permission.consent().givesUp(rule, point) && !(rule.isOwn(point) && own.contains(point.getDisk())));
        var conflicts = verdict.conflicts().isEmpty() ? rule.refusedAtStart(points).stream().filter(rule::isStale).toList()
                : verdict.conflicts();
        if (!conflicts.isEmpty()) {
            throw new HistoryFile(state).refusal(rule, conflicts);
        }
        permission.announce(rule, verdict);
        if (!permission.dryRun()) {
            all.adopt(rule, verdict.stamps());
        }
    }

    /// A disk that the member has under another path keeps one entry.
    static void include(Member.Builder member, List<Member.Disk> disks) {
        var kept = member.getDisksList().stream().filter(old -> disks.stream().noneMatch(disk -> disk.getUuid().equals(old.getUuid())))
                .toList();
        member.clearDisks().addAllDisks(kept).addAllDisks(disks);
    }

    /// Gives the only slot another address, and perhaps more disks.
    public void move(QuorumSlot address, List<Path> more, Permission permission) throws IOException {
        var label = label();
        var member = new MemberFile(state).read();
        if (label.slots().all().size() > 1 || MemberFile.slot(member, label.slots()).isEmpty()) {
            throw new IOException("the cluster has to learn of a new address: " + Readdressing.advice(label.slots(), member));
        }
        var heard = new StoredReplica(heard(label), Instant.now(), false);
        addDisks(more, permission);
        if (permission.dryRun()) {
            return;
        }
        var file = new MemberFile(state);
        try (var disks = GivenDisks.open(List.of(), label.fsid())) {
            var _ = disks.addThoseOf(file, LocalDevice.Mode.READ_WRITE);
            var newest = RecoveryChoice.atNewAddress(disks.evidence(label.fsid()), heard);
            // A history that has never run keeps the name that its recovery has printed.
            boolean hasRun = file.read().getDisksList().stream().anyMatch(Member.Disk::getAdded);
            refound(label, hasRun ? NewHistory.now(VolumeHistory.Cause.NEW_ADDRESS, ProcFiles.hostName()).begin(newest, newest) : newest,
                    file.read().toBuilder().setAddress(address.address()).setPort(address.port()));
        }
    }

    private ServerState heard(DeviceLabel label) throws IOException {
        try {
            var heard = RecordedState.read(state.journal(), label.fsid());
            if (heard == null) {
                throw new IOException(state.dir() + " has no journal of the volume; use the state directory of a machine that had a slot");
            }
            return heard;
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    void refound(DeviceLabel before, ServerState first, Member.Builder member) throws IOException {
        var label = before.foundedBy(new QuorumSlot(member.getSlot(), member.getAddress(), member.getPort()));
        RecordedState.found(state.journal(), first);
        LabelFile.create(state.label(), label);
        new HistoryFile(state).enter(HistoryRule.of(first), Set.of());
        // The journal that is left may be older than some of the disks.
        member.getDisksBuilderList().forEach(disk -> disk.setAdded(false));
        finish(member, label);
    }

    private void finish(Member.Builder member, DeviceLabel label) throws IOException {
        new MemberFile(state).write(MemberFile.taking(member.setFsid(label.fsid()), label.slots().all().getFirst()));
    }

    /// Fails while the node runs.
    DeviceLabel label() throws IOException {
        try (var file = LabelFile.open(state.label())) {
            return file.label();
        }
    }

    private static VolumeDevice device(DeviceLabel.Part disk, Path path, NodeIdentity identity) {
        return VolumeDevice.newBuilder().setUuid(MemberFile.bytes(disk.uuid())).setFirstByte(Disk.FIRST_BYTE).setEndByte(disk.bytes())
                .setNodeId(identity.nodeId()).setHost(ProcFiles.hostName()).setPath(path.toString())
                .setOutSinceUnixSeconds(System.currentTimeMillis() / 1000).build();
    }
}
