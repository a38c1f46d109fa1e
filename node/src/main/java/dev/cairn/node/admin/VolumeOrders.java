package dev.cairn.node.admin;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.QuorumSlot;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.node.layout.LocalDevices;
import dev.cairn.node.layout.OwnedDevices;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.ChangeSecret;
import dev.cairn.proto.CheckReport;
import dev.cairn.proto.FenceMount;
import dev.cairn.proto.FormatRaised;
import dev.cairn.proto.Invited;
import dev.cairn.proto.Resize;
import dev.cairn.proto.Resized;
import dev.cairn.proto.SecretChanged;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.state.PairResize;
import dev.cairn.quorum.state.SlotId;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.OptionalLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// An operator's orders for the whole volume. Each returns when it is done. A refusal is an IOException or the server's
/// QuorumException, and [AdminHttp] passes its message on. [ClusterOrders] has what differs where machines own the disks.
sealed class VolumeOrders permits ClusterOrders {
    private static final Logger LOG = LoggerFactory.getLogger(VolumeOrders.class);
    private static final Duration ANSWERED_WITHIN = Duration.ofSeconds(20);
    private static final Duration SLOTS_CHANGED_WITHIN = Duration.ofSeconds(30);

    final LocalVolume volume;

    VolumeOrders(LocalVolume volume) {
        this.volume = volume;
    }

    static VolumeOrders of(LocalVolume volume) {
        return volume.devices().label().owned() ? new ClusterOrders(volume) : new VolumeOrders(volume);
    }

    /// Grows the volume to these sizes, rounded down to blocks. Without any size, both parts grow to the size of their devices.
    Resized resize(OptionalLong metadataBytes, OptionalLong dataBytes, boolean dryRun) throws IOException {
        var sizes = Resize.newBuilder();
        metadataBytes.ifPresent(bytes -> sizes.setMetadataBlocks(bytes / DeviceLabel.METADATA_BLOCK_BYTES));
        dataBytes.ifPresent(bytes -> sizes.setDataBlocks(bytes / DeviceLabel.DATA_BLOCK_BYTES));
        if (dryRun) {
            if (!(volume.devices() instanceof LocalDevices local)) {
                throw new QuorumException("this node cannot see the sizes of the devices; make the dry run on a machine that has them");
            }
            return PairResize.plan(local.geometry(), local.capacity(), sizes.build());
        }
        Resized done;
        try {
            done = volume.question().resize(sizes.build(), ANSWERED_WITHIN);
        } catch (QuorumException e) {
            throw new QuorumException(volume.config.volume().source() + ": " + e.getMessage(), e);
        }
        if (done.getMetadataBlocks() != done.getMetadataBlocksBefore() || done.getDataBlocks() != done.getDataBlocksBefore()) {
            LOG.info("the volume has grown from {} to {} metadata blocks and from {} to {} data blocks", done.getMetadataBlocksBefore(),
                    done.getMetadataBlocks(), done.getDataBlocksBefore(), done.getDataBlocks());
        }
        return done;
    }

    void fenceMount(long rid) {
        volume.question().fence(FenceMount.newBuilder().setRid(rid).build(), ANSWERED_WITHIN);
        LOG.warn("the operator confirmed that the machine of mount {} is off; its locks and space are released", "%016x".formatted(rid));
    }

    void fenceSlot(int nr) {
        var table = volume.slotTable();
        var slot = table.slot(nr).orElseThrow(() -> new QuorumException("the volume has no slot " + nr));
        if (!table.isShared()) {
            throw new QuorumException("slot %d is the volume's only one, so nobody can go on without it: start its node".formatted(nr));
        }
        fence(slot);
    }

    private void fence(QuorumSlot slot) {
        volume.question().fence(FenceMount.newBuilder().setSlot(SlotId.of(slot).toMessage()).build(), ANSWERED_WITHIN);
        LOG.warn("the operator confirmed that the machine of slot {} at {} is off", slot.nr(), slot.hostAndPort());
    }

    /// For the orders that need a machine with disks of its own.
    OwnedDevices member() {
        throw new QuorumException("the volume is no cluster yet; 'cairn up --listen ADDR DIR' makes it one");
    }

    Invited invite(Duration validFor) throws IOException {
        return member().inviter().invite(validFor);
    }

    /// Returns the device when the volume uses it.
    VolumeDevice addDisk(Path disk) throws IOException {
        if (!disk.isAbsolute()) throw new IllegalArgumentException("want add=, an absolute path");
        return member().disks.add(disk);
    }

    void tryDisk(Path disk) throws IOException {
        if (!disk.isAbsolute()) throw new IllegalArgumentException("want path=, an absolute path");
        member().disks.tryAdd(disk);
    }

    /// Returns when the volume uses all disks of this node.
    void awaitDisks() throws IOException {
        member().disks.awaitIn();
    }

    FormatRaised upgrade(int format) throws IOException {
        var raised = RunningUpgrade.run(volume.devices().label(), volume.keyring(), volume.question(), format);
        LOG.info("the volume had format {} and has format {} now", raised.getFormatBefore(), raised.getFormat());
        return raised;
    }

    SecretChanged changeSecret(ChangeSecret asked) throws IOException {
        return volume.secretOrder().run(asked);
    }

    /// Replacing or removing a slot that is down also confirms that its machine is off.
    SlotsChanged change(SlotChange change) {
        var down = volume.server().slots().stream().flatMap(quorum -> quorum.silent().stream())
                .filter(slot -> slot.nr() == change.nr()).findFirst();
        var changed = changeSlots(change);
        try {
            down.ifPresent(this::fence);
            return changed.setFenced(down.isPresent()).build();
        } catch (QuorumException e) {
            return changed.setNotFenced(e.getMessage()).build();
        }
    }

    final SlotsChanged.Builder changeSlots(SlotChange change) {
        var changed = volume.server().change(change, SLOTS_CHANGED_WITHIN).toBuilder().setExclusive(volume.devices().label().exclusive());
        LOG.info("the volume has these quorum slots now: {}", String.join("  ", changed.getSlotsList()));
        return changed;
    }

    /// @param recount correct the totals; refused when anything else is wrong
    CheckReport check(boolean recount) throws IOException {
        var found = RunningCheck.run(volume);
        if (recount) correctTotals(found);
        return found;
    }

    private void correctTotals(CheckReport found) throws IOException {
        // Unreadable items are not counted, and their totals are the last trace of them.
        long unlisted = found.getCheckedOrDefault(VolumeCheck.UNLISTED_TREES, 0);
        if (found.getProblemCount() > found.getMissingCount() + found.getTreesCount() + unlisted) {
            throw new IOException("the volume has other problems; 'cairn check DIR' names them");
        }
        if (found.getTreesCount() > 0) {
            volume.mounted().orElseThrow(() -> new IOException("recounting directories needs a mount, and this node has none"))
                    .recount(found.getTreesList());
        }
        if (found.getMissingCount() > 0) volume.question().mendTotals(found.getEventNr(), found.getMissingList(), ANSWERED_WITHIN);
    }
}
