package dev.cairn.node.admin;

import dev.cairn.node.layout.OwnedDevices;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.Resized;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.SlotChange;
import java.io.IOException;
import java.util.OptionalLong;

/// The orders for a volume whose machines own its disks. Such a volume divides its room, fences and gives out slots by itself.
final class ClusterOrders extends VolumeOrders {
    private static final String FENCES_ITSELF =
            "a cluster with disks of its own needs no confirmation: it shuts out a silent machine by itself";

    ClusterOrders(LocalVolume volume) {
        super(volume);
    }

    @Override
    OwnedDevices member() {
        return volume.devices().member();
    }

    @Override
    Resized resize(OptionalLong metadataBytes, OptionalLong dataBytes, boolean dryRun) throws IOException {
        if (metadataBytes.isPresent() || dataBytes.isPresent()) {
            throw new QuorumException("the volume divides its disks between metadata and data by itself; leave out -m and -d");
        }
        return member().disks.grow(dryRun);
    }

    @Override
    void fenceMount(long rid) {
        throw new QuorumException(FENCES_ITSELF);
    }

    @Override
    void fenceSlot(int nr) {
        throw new QuorumException(FENCES_ITSELF);
    }

    @Override
    SlotsChanged change(SlotChange change) {
        if (!(change instanceof SlotChange.Remove)) {
            throw new QuorumException("a machine of a cluster gets its slot when it joins: 'cairn invite DIR' prints a token");
        }
        return changeSlots(change).build();
    }
}
