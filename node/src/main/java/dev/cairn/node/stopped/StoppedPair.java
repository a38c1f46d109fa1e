package dev.cairn.node.stopped;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.VolumeDevices;
import dev.cairn.linux.ProcFiles;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.history.NewHistory;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/// The two devices of mkfs, while no node has them.
public record StoppedPair(VolumeDevices files, List<Path> journals) implements DiskSet {
    @Override
    public DeviceLabel label() {
        return files.label();
    }

    @Override
    public Map<Integer, BlockDevice> devices() {
        return ChunkIo.pair(files.metadata(), files.data());
    }

    @Override
    public void requireStopped() throws IOException {
        StoppedVolume.requireStopped(label(), journals);
    }

    @Override
    public Optional<String> lacking() {
        return Optional.empty();
    }

    @Override
    public ServerState state() throws IOException {
        return unconverted(RecordedState.read(label(), files.metadata(), files.data(), journals));
    }

    @Override
    public ServerState whatIsLeft() throws IOException {
        return unconverted(RecordedState.readWhatIsLeft(label(), files.metadata(), files.data(), journals));
    }

    private static ServerState unconverted(ServerState state) throws IOException {
        if (state != null && state.chunks().hasOwnedDevices()) {
            throw new IOException("the volume's devices belong to the nodes of a cluster; start the nodes, and run 'cairn check DIR'");
        }
        return state;
    }

    @Override
    public ServerState replace(ServerState state) throws IOException {
        var history = NewHistory.now(VolumeHistory.Cause.REPAIR, ProcFiles.hostName());
        RecordedState.replace(files.metadata(), files.data(), history.begin(state(), state));
        return RecordedState.read(files.metadata(), files.data(), label().fsid());
    }

    @Override
    public Optional<String> afterReplacement() {
        return Optional.empty();
    }

    @Override
    public void close() {
        files.close();
    }
}
