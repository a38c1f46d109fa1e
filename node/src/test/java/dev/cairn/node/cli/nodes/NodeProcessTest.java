package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.node.cli.Environment;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.cli.Size;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.NodeReport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NodeProcessTest {
    private static final Condition STARTING = new Condition(Condition.Name.STARTING, "/mnt is being mounted");

    private static Optional<String> failureAfter(Duration waited, Condition... conditions) {
        return NodeProcess.failureOfStart(NodeStatus.of(NodeReport.newBuilder(), List.of(conditions)).report().getWhyNotReady(), waited);
    }

    @Test
    void aSlowStartIsAwaitedButNotForEver() {
        assertThat(failureAfter(Duration.ofSeconds(90), STARTING)).isEmpty();
        assertThat(failureAfter(Duration.ofHours(1), STARTING).orElseThrow()).contains("goes on").doesNotContain("cairn down");
    }

    @Test
    void aFaultEndsTheWait() {
        var fault = new Condition(Condition.Name.DEVICE_ERROR, "/dev/sdb fails");
        assertThat(failureAfter(Duration.ofSeconds(90), fault, STARTING).orElseThrow()).contains("/dev/sdb fails");
    }

    @Test
    @Tag("slow")
    void aStartThatLosesToAnotherOneReportsNoCrash(@TempDir Path dir) throws IOException {
        var environment = new Environment(System.out, System.err, Map.of("HOME", dir.toString()), dir, (_, _) -> null);
        var state = new StateDirectory(dir.resolve("state"));
        state.create();
        new NewVolume(environment, state).make(new Size(64 << 20), new Size(64 << 20), false, dir.resolve("mnt"));
        // The winner has the lock and a record of its run, but does not answer yet.
        state.store("run.state", "");
        var winner = new ProcessBuilder("python3", "-c",
                "import fcntl, sys; lock = open(sys.argv[1], 'w'); fcntl.lockf(lock, fcntl.LOCK_EX); print(flush=True); input()",
                state.nodeLock().toString()).start();
        try {
            assertThat(winner.inputReader().readLine()).isEmpty();
            assertThatThrownBy(new NodeProcess(environment, state, new Progress(System.err, "cairn up"))::start)
                    .hasMessageContaining("a node runs with the state in " + state.dir()).hasMessageNotContaining("crashed");
        } finally {
            winner.destroyForcibly();
        }
    }
}
