package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.NodeReport;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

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
}
