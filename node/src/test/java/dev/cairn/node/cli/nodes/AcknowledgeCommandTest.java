package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.NodeReport;
import org.junit.jupiter.api.Test;

class AcknowledgeCommandTest {
    private static String onMachineA(String... crashed) {
        var report = NodeReport.newBuilder();
        report.getClusterBuilder().setNode("a");
        for (var node : crashed) {
            report.getClusterBuilder().addConditionsBuilder().setName("node-crashed").addNodes(node);
            if (node.equals("a")) {
                report.addConditionsBuilder().setName("node-crashed");
            }
        }
        return AcknowledgeCommand.outcome(new NodeStatus(report.build()));
    }

    @Test
    void it_claims_only_what_it_has_done_and_names_the_other_machines() {
        assertThat(onMachineA("a")).isEqualTo("the node's crashes so far are acknowledged");
        assertThat(onMachineA()).isEqualTo("this node has no crash to acknowledge");
        assertThat(onMachineA("a", "b", "b", "c")).contains("are acknowledged").endsWith("on b and on c");
        assertThatThrownBy(() -> onMachineA("b")).isInstanceOf(CommandFailure.class).hasMessageContaining("no crash")
                .hasMessageEndingWith("on b");
    }
}
