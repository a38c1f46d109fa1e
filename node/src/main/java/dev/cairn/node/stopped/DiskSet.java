package dev.cairn.node.stopped;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;

/// The devices and the journal of a stopped volume, for a check, a repair or a rescue mount. See `VolumeFiles.openStopped`.
public interface DiskSet extends AutoCloseable {

    DeviceLabel label();

    /// By their numbers in the chunk map.
    Map<Integer, BlockDevice> devices();

    /// Fails while a node of the volume runs, as far as this machine can know.
    void requireStopped() throws IOException;

    /// Says which disks cannot be reached, and what to do. The states do without their copies where they can.
    Optional<String> lacking();

    /// Null when the volume has never been used.
    ///
    /// @throws JournalException when the volume has come further than its journal
    ServerState state() throws IOException;

    /// As [#state], but it takes a journal that is old or has lost its end. Null when nothing is left.
    ServerState whatIsLeft() throws IOException;

    /// Makes a state the volume's. A crash leaves the former state or this one.
    ///
    /// @return the state as it is recorded
    ServerState replace(ServerState state) throws IOException;

    /// What an operator has to do after [#replace], apart from starting the nodes.
    Optional<String> afterReplacement();

    @Override
    void close();
}
