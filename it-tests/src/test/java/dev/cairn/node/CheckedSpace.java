package dev.cairn.node;

import dev.cairn.block.BlockDevice;
import dev.cairn.maintenance.repair.ServerAccount;
import dev.cairn.node.stopped.CheckedVolume;
import dev.cairn.proto.CheckReport;
import dev.cairn.quorum.state.ServerState;
import java.util.Optional;

/// Lets tests of other packages check a stopped volume of any layout.
public final class CheckedSpace {
    private CheckedSpace() {}

    /// @param metadata the metadata space, with its copies
    public static CheckReport of(ServerState state, BlockDevice metadata) {
        return CheckedVolume.of(new ServerAccount(state), metadata, () -> state).orElseThrow();
    }

    /// As a running node checks. Empty when the check has to start again.
    public static Optional<CheckReport> of(ServerState state, BlockDevice metadata, ServerState newest) {
        return CheckedVolume.of(new ServerAccount(state), metadata, () -> newest);
    }
}
