package dev.cairn.it.stress;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ClusterMount;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.TierSummary;
import dev.cairn.text.Json;
import java.io.IOException;
import java.util.stream.IntStream;

/// Looks at the cluster as an operator does.
final class StatusSteps {
    private StatusSteps() {}

    /// After any kills and pauses, every node lists each mount once, and as many snapshots as the model has.
    static void cluster(Run run) throws IOException {
        CopySteps.makeWhole(run);
        int node = run.anyNode();
        var dirs = IntStream.range(0, run.nodes.count()).mapToObj(each -> run.nodes.mount(each).toString()).toList();
        Run.awaiting("the cluster in the status of node " + node).untilAsserted(() -> {
            var printed = run.nodes.cairn(node, "status", "--json", "--state", run.nodes.state(node).dir()).out();
            var cluster = Json.read(printed, NodeReport.newBuilder()).getCluster();
            assertThat(cluster.getUnknownList()).isEmpty();
            assertThat(cluster.getMountsList()).extracting(ClusterMount::getDir).containsExactlyInAnyOrderElementsOf(dirs);
            assertThat(cluster.getSnapshots().getCount()).isEqualTo(run.snapshots.size());
            assertThat(cluster.getTiersList()).filteredOn(TierSummary::hasCopiedFiles).extracting(TierSummary::getName).contains("cold");
        });
    }
}
