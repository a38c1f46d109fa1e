package dev.cairn.node.cli;

import dev.cairn.node.config.NodeConfig;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// What the wiring gives to [Cairn], which therefore depends on neither its subcommands nor the node.
///
/// @param node runs a node with the given environment variables, and returns its exit code
@NullMarked
public record CommandSet(List<Class<? extends Cairn.Subcommand>> subcommands, ForegroundNode node) {
    public interface ForegroundNode {
        /// @param file that a restart reads the configuration from
        int run(NodeConfig config, Path file, Map<String, String> environment);
    }
}
