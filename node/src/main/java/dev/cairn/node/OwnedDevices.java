package dev.cairn.node;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.LabelFile;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.block.SlotTable;
import dev.cairn.chunks.DeviceDirectory;
import dev.cairn.link.Keyring;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.member.OwnDisks;
import dev.cairn.node.member.RemoteDisks;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.DeviceSizes;
import dev.cairn.quorum.server.JournalDisks;
import dev.cairn.quorum.server.ServerEntity;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorSystem;

/// The devices of a cluster as one of its machines has them: its own disks, links to all others, and its own copy of the label.
final class OwnedDevices extends NodeDevices implements DeviceSizes, SlotLabels {
    final LabelFile labels;
    final OwnDisks disks;
    private final RemoteDisks remote;
    private final JournalDisks journal = new JournalDisks(directory(), () -> read().all().size());
    private final Keyring keyring;
    private final Optional<QuorumSlot> slot;

    /// @param labels is closed with this
    OwnedDevices(LabelFile labels, Keyring keyring, MemberFile member, NodeIdentity identity, ActorSystem<?> system, MeterRegistry meters)
            throws IOException {
        this.labels = labels;
        this.keyring = keyring;
        slot = MemberFile.slot(member.read(), labels.label().slots());
        disks = OwnDisks.open(member, labels.label(), identity, system, gate -> watch(gate.name(), gate, meters));
        remote = new RemoteDisks(system, labels.label().fsid(), keyring);
    }

    /// The slot that this node starts with.
    Optional<QuorumSlot> slot() {
        return slot;
    }

    /// See [OwnDisks#add].
    VolumeDevice add(Path disk) throws IOException {
        return disks.add(disk);
    }

    @Override
    DeviceDirectory directory() {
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
    DeviceLabel label() {
        return labels.label();
    }

    /// {@inheritDoc} The server does that itself, by the versions of the chunk map.
    @Override
    CompletionStage<Void> fence(long rid) {
        return CompletableFuture.completedFuture(null);
    }

    @Override
    List<Condition> conditions() {
        var conditions = new ArrayList<>(super.conditions());
        disks.troubles().forEach(why -> conditions.add(new Condition(Condition.Name.DEVICE_ERROR, why,
                "the node keeps trying the disk; if it is dead, 'cairn device list DIR' shows the number to replace or remove")));
        journal.trouble().ifPresent(why -> conditions.add(new Condition(Condition.Name.JOURNAL_UNPROTECTED, why)));
        return conditions;
    }

    ServerEntity.Settings forServer() {
        return new ServerEntity.Settings(capacity(), this, journal, slot.orElseThrow().nr(), true, () -> {}, mount -> fence(mount.rid()));
    }

    @Override
    public VolumeGeometry capacity() {
        return StoppedVolume.geometry(label());
    }

    /// {@inheritDoc} The sizes in the label stay as they were, because the chunk map says where blocks are.
    @Override
    public void follow(VolumeGeometry geometry) {
        try {
            labels.raiseFormat(geometry.getFormat());
        } catch (DeviceException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public boolean isOwn() {
        return true;
    }

    @Override
    public SlotTable read() {
        return label().slots();
    }

    @Override
    public void write(SlotTable slots) {
        try {
            labels.follow(slots);
        } catch (DeviceException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public int format() {
        return label().format();
    }

    @Override
    public boolean journalBorn() {
        return true;
    }

    @Override
    public Keyring keyring() {
        return keyring;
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
        remote.close();
        disks.close();
        labels.close();
    }
}
