package dev.cairn.node.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.cairn.block.QuorumSlot;
import dev.cairn.node.cluster.ClusterView.ServerAnswer;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterMount;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.MountReport;
import dev.cairn.proto.MountWait;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.ScrubSummary;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClusterViewTest {
    private final NodeReport.Builder own = NodeReport.newBuilder();
    private final NodeSummary.Builder other = NodeSummary.newBuilder().setNode("b")
            .addMounts(MountReport.newBuilder().setRid("00000000000000ff").setDir("/b").setServing(true));
    private final MountsSeen.Builder seen = MountsSeen.newBuilder().addMounts(MountsSeen.Mount.newBuilder().setNode("b").setRid(255));

    private ClusterReport view(NodeSummary.Builder... others) {
        var summaries = List.of(others).stream().map(NodeSummary.Builder::build).toList();
        return new ClusterView("a", own.build(), List.of(new QuorumSlot(0, "10.0.0.1", 7000)), summaries,
                Optional.of(new ServerAnswer(seen.build(), Duration.ZERO, true))).report();
    }

    private static ConditionReport condition(String name, String severity, String what) {
        return ConditionReport.newBuilder().setName(name).setSeverity(severity).setWhat(what).build();
    }

    private static String metrics(ClusterReport report) {
        var meters = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
        meters.getPrometheusRegistry().register(new ClusterMetrics(() -> report));
        return meters.scrape();
    }

    @Test
    void older_nodes_and_slots_are_listed_as_unknown_and_are_no_trouble() {
        var report = view();
        assertThat(report.getHealth()).isEqualTo("ok");
        assertThat(report.getMountsList()).extracting(ClusterMount::getNode, ClusterMount::getState).containsExactly(tuple("b", "serving"));
        assertThat(report.getSlotsList()).extracting(ClusterSlot::getState).containsExactly("unknown");
        assertThat(report.getUnknownList()).hasSize(2).anyMatch(text -> text.startsWith("no report has come from b,"));
        assertThat(metrics(report)).doesNotContain("cairn_slot_up", "cairn_snapshots");
    }

    private NodeReport ownBeside(String health, NodeSummary.Builder node) {
        return ClusterConditions.addDamageOfOthers(NodeReport.newBuilder().setHealth(health), "a", List.of(node.build())).build();
    }

    @Test
    void damage_that_another_node_has_found_is_a_warning_until_its_findings_are_taken_over() {
        assertThat(ownBeside("ok", other.addConditions(condition("waiting", "critical", ""))).getHealth()).isEqualTo("ok");
        for (var name : List.of("data-damaged", "metadata-damaged", "damage-unlisted")) {
            var report = ownBeside("ok", other.clearConditions().addConditions(condition(name, "critical", "")));
            assertThat(report.getHealth()).isEqualTo("warning");
            assertThat(report.getDamageFoundByList()).containsExactly("b");
        }
        assertThat(ownBeside("failed", other).getHealth()).isEqualTo("failed");
        assertThat(ownBeside("ok", other.setAgeMillis(40_000)).getHealth()).isEqualTo("warning");
        assertThat(ownBeside("ok", other.setAgeMillis(90_000)).getHealth()).isEqualTo("ok");
    }

    @Test
    void unchecked_blocks_add_up_until_a_node_has_counted_them_all() {
        other.getUncheckedBlocksBuilder().setBytes(100);
        var third = NodeSummary.newBuilder().setNode("c");
        third.getUncheckedBlocksBuilder().setBytes(20);
        assertThat(view(other, third).getUncheckedBlocks().getBytes()).isEqualTo(120);
        third.getUncheckedBlocksBuilder().setNode("c").setFiles(3).setBytes(130);
        assertThat(view(other, third).getUncheckedBlocks()).isEqualTo(third.getUncheckedBlocks());
    }

    @Test
    void the_waits_and_conditions_of_a_stale_node_are_not_shown_as_current() {
        other.addWaits(MountWait.newBuilder().setOperation("write")).addConditions(condition("waiting", "critical", "/b: write"));
        assertThat(view(other).getHealth()).isEqualTo("failed");
        assertThat(view(other).getMounts(0).getWaitsList()).hasSize(1);

        seen.getMountsBuilder(0).setSilentMillis(90_000);
        var report = view(other.setAgeMillis(90_000));
        assertThat(report.getHealth()).isEqualTo("warning");
        assertThat(report.getConditionsList()).isEmpty();
        assertThat(report.getMountsList()).extracting(ClusterMount::getDir, ClusterMount::getState, ClusterMount::getWaitsCount)
                .containsExactly(tuple("/b", "silent", 0));
        assertThat(report.getUnknownList()).anyMatch(text -> text.startsWith("node b last reported 1 min ago"));
    }

    @Test
    void a_mirror_has_the_series_that_its_alert_compares() {
        other.getTiersBuilder().addMirrorsBuilder().setName("far").setRole("source").setAgeSeconds(90).setAgeLimitSeconds(60);
        assertThat(metrics(view(other))).contains("cairn_mirror_age_seconds{mirror=\"far\",role=\"source\"} 90",
                "cairn_mirror_age_limit_seconds{mirror=\"far\",role=\"source\"} 60");
    }

    @Test
    void a_failed_mount_is_listed_although_the_server_has_dropped_it() {
        seen.clearMounts();
        assertThat(view(other).getMountsList()).isEmpty();
        other.getMountsBuilder(0).setServing(false);
        assertThat(view(other).getMountsList()).extracting(ClusterMount::getState).containsExactly("not-serving");
    }

    @Test
    void each_trouble_stands_once_and_critical_ones_come_first() {
        own.addConditions(condition("slot-behind", "warning", "lacks 3000"))
                .addConditions(condition("server-trouble", "critical", "run 'cairn fence --state /a 1'"));
        other.addConditions(condition("slot-behind", "warning", "lacks 3001"))
                .addConditions(condition("server-trouble", "critical", "run 'cairn fence --state /b 1'"))
                .addConditions(condition("of-a-later-version", "critical", "one"))
                .addConditions(condition("of-a-later-version", "critical", "two"));
        var report = view(other);
        assertThat(report.getConditionsList())
                .extracting(ClusterCondition::getWhat, condition -> String.join(",", condition.getNodesList()))
                .containsExactly(tuple("run 'cairn fence --state /a 1'", "a,b"), tuple("one", "b"), tuple("two", "b"),
                        tuple("lacks 3000", "a"));
        assertThat(metrics(report)).containsOnlyOnce("name=\"of-a-later-version\"");
    }

    @Test
    void the_last_scrub_survives_a_restart_and_a_clock_that_is_far_ahead(@TempDir Path dir) {
        var last = new LastScrub(dir.resolve("last"), Runnable::run);
        assertThat(last.get()).isEmpty();
        for (long finished : new long[] {900, 1_000_000, 950, 800}) {
            last.consider(ScrubSummary.newBuilder().setFinishedSec(finished).build(), 1_000);
        }
        assertThat(new LastScrub(dir.resolve("last"), Runnable::run).get()).map(ScrubSummary::getFinishedSec).hasValue(950L);
    }

    @Test
    void a_slot_that_died_before_this_node_started_has_its_name_from_the_server() {
        seen.addSlotsBuilder().setDead(true).getNodeBuilder().setSince(7).setNodeId("of-another-table");
        seen.addSlotsBuilder().setDead(true).getNodeBuilder().setNodeId("gone");
        assertThat(view().getSlotsList()).extracting(ClusterSlot::getNode).containsExactly("gone");
    }
}
