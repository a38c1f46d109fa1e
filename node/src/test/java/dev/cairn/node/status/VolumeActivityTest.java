package dev.cairn.node.status;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.NodeSummary;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class VolumeActivityTest {
    private final VolumeActivity activity = new VolumeActivity();

    private static NodeSummary node(String name, long incarnation, long writtenBytes) {
        return NodeSummary.newBuilder().setNode(name).setIncarnation(incarnation).setWrittenBytes(writtenBytes).build();
    }

    @Test
    void nodes_that_appear_restart_or_leave_make_no_jump() {
        for (var nodes : List.of(List.of(node("a", 1, 500)), List.of(node("a", 1, 510), node("b", 1, 9000)),
                List.of(node("a", 2, 3), node("b", 1, 9020)), List.of(node("a", 2, 4)))) {
            activity.observe(nodes, Optional.empty());
        }
        assertThat(activity.writtenBytes).isEqualTo(10 + 20 + 1);
    }

    @Test
    void a_silent_server_ends_no_rebuild_and_a_dead_node_runs_no_scrub() {
        var scrubbing = node("a", 1, 0).toBuilder();
        scrubbing.getScrubBuilder().setState("running").setDoneBytes(30).setTotalBytes(100);
        activity.observe(List.of(scrubbing.build()), Optional.of(CopiesReport.newBuilder().setRepairBytesLeft(7).build()));
        assertThat(activity.scrubBytesLeft).isEqualTo(70);
        activity.observe(List.of(scrubbing.setAgeMillis(60_000).build()), Optional.empty());
        assertThat(activity.scrubBytesLeft).isZero();
        assertThat(activity.repairBytesLeft).isEqualTo(7);
    }
}
