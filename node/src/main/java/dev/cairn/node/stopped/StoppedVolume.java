package dev.cairn.node.stopped;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelProof;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.block.VolumeDevices;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Changes to a volume that no node runs.
public final class StoppedVolume {
    private static final int CONNECT_WITHIN_MILLIS = 1000;

    private StoppedVolume() {}

    public static DeviceLabel label(NodeConfig.Devices volume) throws IOException {
        try (var devices = VolumeDevices.open(volume.meta(), volume.data(), LocalDevice.Mode.READ_ONLY, LabelProof.NONE_NEEDED)) {
            return devices.label();
        }
    }

    public static VolumeGeometry geometry(DeviceLabel label) {
        return VolumeGeometry.newBuilder().setFsid(label.fsid())
                .setMetadataBlocks(label.metadata().blocks()).setMetadataFirst(label.metadata().firstUsableBlock())
                .setDataBlocks(label.data().blocks()).setDataFirst(label.data().firstUsableBlock())
                .setDataZoneBlocks(label.dataAllocZoneBlocks()).setExclusive(label.exclusive()).setCompliance(label.compliance())
                .setFormat(label.format()).setMetadataCopies(label.metadata().copies() > 1 ? label.metadata().copies() : 0).build();
    }

    /// The labels change last: from then on the only slot looks for its journal on the metadata device.
    ///
    /// @param recorded the state of the only slot; null if there are several, or the volume has never been used
    public static void raiseFormat(VolumeDevices devices, ServerState recorded) throws IOException {
        if (devices.label().format() < Formats.V4) {
            RecordedState.moveToDevices(devices.metadata(), devices.data(), devices.label().fsid(), recorded);
        }
        devices.raiseFormat(Formats.DEFAULT);
    }

    /// Gives slots new addresses, and returns all slots.
    public static List<QuorumSlot> move(NodeConfig.Devices volume, List<QuorumSlot> wanted) throws IOException {
        try (var devices = open(volume)) {
            var slots = devices.label().slots();
            var moved = moved(slots, wanted);
            requireSilent(slots);
            devices.move(moved.all());
            return devices.label().slots().all();
        }
    }

    /// The table with the addresses that an operator has given for some of its slots.
    public static SlotTable moved(SlotTable slots, List<QuorumSlot> wanted) throws IOException {
        try {
            var moved = new ArrayList<QuorumSlot>();
            for (var slot : SlotTable.of(wanted).all()) {
                var old = slots.slot(slot.nr())
                        .orElseThrow(() -> new IOException("there is no slot %d; the volume has %s".formatted(slot.nr(), slots.all())));
                moved.add(new QuorumSlot(slot.nr(), slot.address(), slot.port(), old.since()));
            }
            if (slots.at(moved).all().stream().map(QuorumSlot::isLoopback).distinct().count() > 1) {
                throw new IOException("other machines cannot reach a slot at a loopback address; move all slots in one command");
            }
            return slots.at(moved);
        } catch (IllegalArgumentException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    /// Nodes with the devices find the new secret when they start.
    public static void changeSecret(NodeConfig.Devices volume) throws IOException {
        try (var devices = open(volume)) {
            var label = devices.label();
            if (label.format() == Formats.V1) {
                throw new IOException("a volume of format 1 has no secret; 'cairn upgrade META DATA' gives it one");
            }
            requireSilent(label.slots());
            devices.changeSecret(label.secret(), DeviceLabel.newSecret(), List.of());
        }
    }

    /// Fails while a node of this machine has the devices.
    public static VolumeDevices open(NodeConfig.Devices volume) throws IOException {
        return VolumeDevices.open(volume.meta(), volume.data(), LocalDevice.Mode.READ_WRITE);
    }

    /// Fails while a node of the volume runs, as far as this machine can know.
    ///
    /// @param journals of this machine's slots
    public static void requireStopped(DeviceLabel label, List<Path> journals) throws IOException {
        if (!label.slots().isShared()) return;
        requireSilent(label.slots());
        for (var journal : journals) {
            var state = new StateDirectory(journal.getParent());
            if (state.nodeAlive() && state.secret().fsid() == label.fsid()) {
                throw new IOException("the node in %s still runs; stop all nodes of the volume first".formatted(state.dir()));
            }
        }
    }

    /// The locks on the devices do not show the nodes of other machines.
    public static void requireSilent(SlotTable slots) throws IOException {
        if (!slots.isShared()) return;
        for (var slot : slots.all()) {
            if (!slot.isLoopback() && listens(slot.address(), slot.journalPort())) {
                throw new IOException("slot %d still answers at %s port %d; stop all nodes of the volume first"
                        .formatted(slot.nr(), slot.address(), slot.journalPort()));
            }
        }
    }

    public static boolean listens(String address, int port) {
        try (var socket = new Socket()) {
            socket.connect(new InetSocketAddress(address, port), CONNECT_WITHIN_MILLIS);
            return true;
        } catch (IOException silent) {
            return false;
        }
    }
}
