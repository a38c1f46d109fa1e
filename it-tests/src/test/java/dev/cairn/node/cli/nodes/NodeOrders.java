package dev.cairn.node.cli.nodes;

import dev.cairn.node.StateDirectory;
import dev.cairn.proto.ScrubReport;
import java.io.IOException;

/// Talks to one known node. The commands ask every node of the machine who serves a mount, and wait for those that hang.
public record NodeOrders(StateDirectory state) {
    public boolean serves() {
        var running = state.running();
        try {
            return running.isPresent() && new NodeClient(running.get()).status().serves();
        } catch (IOException starting) {
            return false;
        }
    }

    /// @param action `status`, `stop`, or `start&restart=true&rate=0`
    public ScrubReport scrub(String action) throws IOException {
        return new NodeClient(state.running().orElseThrow()).scrub(action);
    }
}
