package dev.cairn.node.cli.nodes;

import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.OrderReply;
import dev.cairn.proto.ScrubReport;
import java.io.IOException;
import java.time.Duration;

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

    public String rid() throws IOException {
        return new NodeClient(state.running().orElseThrow()).status().report().getMounts(0).getRid();
    }

    public void fence(String rid) throws IOException {
        new NodeClient(state.running().orElseThrow()).order("/fence?rid=" + rid, Duration.ofMinutes(1), OrderReply.newBuilder());
    }

    /// @param action `status`, `stop`, or `start&restart=true&rate=0`
    public ScrubReport scrub(String action) throws IOException {
        return new NodeClient(state.running().orElseThrow()).scrub(action);
    }
}
