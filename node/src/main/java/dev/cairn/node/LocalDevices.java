package dev.cairn.node;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.block.SlotTable;
import dev.cairn.block.VolumeDevices;
import dev.cairn.block.VolumeLabels;
import dev.cairn.link.Keyring;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.FencingCommand;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.DeviceSizes;
import dev.cairn.quorum.server.JournalDevices;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.locks.LockSupport;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The volume's devices as files or block devices of this machine. Nothing else of a node knows that they are.
final class LocalDevices extends PairDevices implements DeviceSizes, SlotLabels {
    private static final Logger LOG = LoggerFactory.getLogger(LocalDevices.class);
    private static final Duration LET_IN_AGAIN = Duration.ofSeconds(5);

    private final VolumeDevices files;
    private final Optional<FencingCommand> fence;
    private Keyring keyring;
    private volatile String shutOut;    // why, in words; null: this node may write

    private LocalDevices(VolumeDevices files, Optional<FencingCommand> fence) {
        this.files = files;
        this.fence = fence;
    }

    static LocalDevices open(NodeConfig.Devices volume, Path journal, Optional<FencingCommand> fence) throws IOException {
        try {
            // What an earlier process of this node had begun has ended with it.
            fence.ifPresent(FencingCommand::letIn);
        } catch (QuorumException e) {
            throw new IOException("this node is fenced off from the devices: " + e.getMessage(), e);
        }
        return new LocalDevices(VolumeDevices.open(volume.meta(), volume.data(), new ContentProof(List.of(journal))), fence);
    }

    /// Whatever has destroyed a label may have destroyed files too, and nothing else would make the operator look.
    void reportRebuiltLabel(StateDirectory state) throws IOException {
        var device = files.labelLost();
        if (device.isPresent()) {
            state.reportWarning(device.get().name() + " had lost its label, which is rebuilt; the damage may reach further, so run "
                    + "'cairn check DIR' and 'cairn scrub start DIR'");
        }
    }

    /// See [Format1Conversion#atStart].
    void convert(Path journal) throws IOException {
        Format1Conversion.atStart(files, journal);
    }

    @Override
    CompletionStage<Void> letIn() {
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
        }, task -> Thread.ofPlatform().daemon().name("cairn-let-in").start(task));
    }

    @Override
    List<Condition> conditions() {
        var why = shutOut;
        return why == null ? super.conditions() : List.of(new Condition(Condition.Name.DEVICE_ERROR, "this node is fenced off from the devices: " + why));
    }

    @Override
    DeviceGate gate(ActorSystem<?> system, DeviceLabel.Role role) {
        return DeviceGate.start(system, role == DeviceLabel.Role.METADATA ? files.metadata() : files.data());
    }

    @Override
    DeviceLabel label() {
        return files.label();
    }

    // ---- how much of them the volume uses

    VolumeGeometry geometry() {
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
        try {
            files.grow(geometry.getMetadataBlocks(), geometry.getDataBlocks());
            files.raiseFormat(geometry.getFormat());
        } catch (DeviceException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    /// Through the gates, so that a device that stalls or fails under the journal shows in the node's conditions.
    JournalDevices forJournal() {
        var server = new DeviceUser(0, 0);
        var deadline = label().slots().isShared() ? JournalDevices.DEADLINE : Duration.ZERO;
        return new JournalDevices(role -> (role == DeviceLabel.Role.METADATA ? metadata() : data()).open(server, deadline),
                () -> label().slots().all().size());
    }

    // ---- the slots

    @Override
    public SlotTable read() {
        try {
            return files.reread().slots();
        } catch (DeviceException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public int format() {
        // The newest format cannot rise under this program, so the devices need not be asked.
        if (label().format() < Formats.NEWEST) read();
        return label().format();
    }

    @Override
    public void write(SlotTable slots) {
        try {
            files.follow(slots);
        } catch (DeviceException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public synchronized Keyring keyring() {
        // Not at the opening: a volume of format 1 gets its secret by the conversion.
        if (keyring == null) keyring = new Keyring(VolumeSecret.of(label()).key());
        return keyring;
    }

    /// With what other nodes have written.
    DeviceLabel reread() throws DeviceException {
        return files.reread();
    }

    /// Either label alone counts, and the metadata device's is written first.
    void flushLabels() throws DeviceException {
        files.metadata().flush();
    }

    VolumeLabels labels() {
        return files;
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

    void markJournalBorn() {
        try {
            files.markJournalBorn();
        } catch (DeviceException e) {
            throw new UncheckedIOException("the labels cannot be updated", e);
        }
    }

    @Override
    public void close() {
        files.close();
    }
}
