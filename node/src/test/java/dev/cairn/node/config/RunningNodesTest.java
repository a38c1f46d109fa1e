package dev.cairn.node.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RunningNodesTest {
    @TempDir
    Path dir;

    /// Otherwise `cairn status` would show its successor twice.
    @Test
    void a_node_that_was_killed_leaves_nothing_behind_when_its_state_is_used_again() throws IOException {
        var nodes = new RunningNodes(dir.resolve("running"));
        nodes.register(1, dir.resolve("killed"));
        nodes.register(2, dir.resolve("other"));
        nodes.register(3, dir.resolve("killed"));
        try (var links = Files.list(dir.resolve("running"))) {
            assertThat(links.map(link -> link.getFileName().toString())).containsExactlyInAnyOrder("2", "3");
        }
    }
}
