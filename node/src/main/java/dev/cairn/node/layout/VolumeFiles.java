package dev.cairn.node.layout;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.LabelProof;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.linux.TrustedPath;
import dev.cairn.node.config.ClientKey;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.SecretFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import dev.cairn.node.member.ClusterDisks;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.stopped.DiskSet;
import dev.cairn.node.stopped.StoppedPair;
import dev.cairn.node.stopped.StoppedVolume;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Reads what a configuration names, without a node.
@NullMarked
public final class VolumeFiles {
    private VolumeFiles() {}

    /// Throws if a start would lack a file. The node may be running.
    public static void require(NodeConfig.Volume volume, StateDirectory state) throws IOException {
        if (volume instanceof NodeConfig.Owned) {
            new MemberFile(state).read();
            label(volume, state);
        } else if (volume instanceof NodeConfig.Served served) {
            TrustedPath.require(served.secret());
            fsid(served, state);
        }
        for (var device : volume.paths()) {
            if (DiskSearch.read(device).isEmpty()) {
                throw new IOException(device + " is missing, or has no label of a volume");
            }
        }
    }

    /// Reads the label of a stopped volume on this machine.
    public static DeviceLabel label(NodeConfig.Volume volume, StateDirectory state) throws IOException {
        if (!(volume instanceof NodeConfig.Owned)) {
            return StoppedVolume.label(volume.pair());
        }
        var label = DiskSearch.read(state.label()).orElseThrow(() -> new IOException(
                state.label() + " cannot be read; restore it, or join again with an empty state directory and the same disks"));
        // The node may have stopped before its label followed a new secret.
        return label.withSecret(new SecretFiles(state.dir()).latest(VolumeSecret.of(label)).secret(), List.of());
    }

    public static String fsid(NodeConfig.Volume volume, StateDirectory state) throws IOException {
        if (!(volume instanceof NodeConfig.Served served)) {
            return label(volume, state).fsidText();
        }
        var key = ClientKey.read(served.secret());
        return key.isPresent() ? HexFormat.of().toHexDigits(key.get().fsid()) : VolumeSecret.read(served.secret()).fsidText();
    }

    /// @param journals those of this machine's slots. A cluster has one, and the state directory around it names the disks
    public static DiskSet openStopped(NodeConfig.Volume volume, List<Path> journals, LocalDevice.Mode mode, LabelProof proof)
            throws IOException {
        if (!(volume instanceof NodeConfig.Owned)) {
            return new StoppedPair(VolumeDevices.open(volume.pair().meta(), volume.pair().data(), mode, proof), journals);
        }
        if (journals.isEmpty()) {
            throw new NodeConfig.Invalid("volume.journals is missing: want the journal in the node's state directory");
        }
        return ClusterDisks.open(new StateDirectory(journals.getFirst().getParent()), List.of(), mode);
    }
}
