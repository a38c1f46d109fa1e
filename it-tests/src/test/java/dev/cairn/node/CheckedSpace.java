package dev.cairn.node;

import dev.cairn.block.BlockDevice;
import dev.cairn.node.repair.ServerAccount;
import dev.cairn.proto.CheckReport;
import dev.cairn.quorum.state.ServerState;

/// Lets tests of other packages check a stopped volume of any layout.
public final class CheckedSpace {
    private CheckedSpace() {}

    /// @param metadata the metadata space, with its copies
    public static CheckReport of(ServerState state, BlockDevice metadata) {
        return CheckedVolume.of(new ServerAccount(state), metadata, () -> state).orElseThrow();
    }
}
