package dev.cairn.node;

import dev.cairn.node.config.NodeConfig;
import dev.cairn.util.Threads;
import java.nio.file.Path;

/// Runs a real node for each configuration file that a line of its input names. They share this JVM, which makes each far cheaper.
public final class ManyNodes {
    private ManyNodes() {}

    static void main() throws NodeConfig.Invalid {
        for (var file = IO.readln(); file != null; file = IO.readln()) {
            var config = NodeConfig.load(Path.of(file));
            Threads.start("node", () -> NodeRunner.run(config, System.getenv(), _ -> {}));
        }
        Runtime.getRuntime().halt(0);
    }
}
