package dev.cairn.quorum.access;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.ExchangeSummaries;
import dev.cairn.proto.MountReport;
import dev.cairn.proto.NodeSummary;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class NodeSummariesTest {
    private long nanos;
    private final NodeSummaries slot0 = slot(0);
    private final NodeSummaries slot1 = slot(1);
    private final NodeSummaries guest = guest(1);

    private NodeSummaries slot(int nr) {
        // Each machine's clock has another origin.
        var node = new NodeSummaries("slot" + nr, 1, () -> nanos + nr * 1_000_000_000_000L);
        node.publish(NodeSummary.newBuilder().setSlot(nr));
        return node;
    }

    private NodeSummaries guest(long incarnation) {
        var node = new NodeSummaries("guest", incarnation, () -> nanos);
        node.publish(NodeSummary.newBuilder().setVersion("start " + incarnation));
        return node;
    }

    private static void exchange(NodeSummaries asking, NodeSummaries answering, boolean wantsAll) {
        asking.heard(answering.answer(asking.question(wantsAll)));
    }

    private static List<String> names(NodeSummaries node) {
        return node.all().stream().map(NodeSummary::getNode).toList();
    }

    @Test
    void a_client_gets_the_details_of_a_slot_only_with_news_or_when_it_looks() {
        var summary = NodeSummary.newBuilder().setSlot(0).setVersion("0.9.0");
        slot0.publish(summary);
        exchange(guest, slot0, false);
        nanos += Duration.ofSeconds(4).toNanos();
        slot0.publish(summary.setHowToStart("a detail"));
        exchange(guest, slot0, false);
        assertThat(guest.ofLinkedSlot().orElseThrow().getAgeMillis()).isZero();
        assertThat(guest.ofLinkedSlot().orElseThrow().getHowToStart()).isEmpty();
        exchange(guest, slot0, true);
        assertThat(guest.ofLinkedSlot().orElseThrow().getHowToStart()).isEqualTo("a detail");

        slot0.publish(summary.setCommitRequest(7).setVersion("0.8.0"));
        exchange(guest, slot0, false);
        assertThat(guest.ofLinkedSlot().orElseThrow().getCommitRequest()).isEqualTo(7);
        assertThat(guest.question(false).getKnownDigestsList()).as("what an older slot would refuse").isEmpty();
    }

    @Test
    void a_dead_node_grows_stale_although_slots_pass_its_summary_over_a_slow_network() {
        exchange(guest, slot0, false);
        for (int round = 0; round < 4; round++) {
            for (var pair : List.of(List.of(slot0, slot1), List.of(slot1, slot0))) {
                var answer = pair.get(0).answer(pair.get(1).question(true));
                nanos += Duration.ofSeconds(1).toNanos();
                pair.get(1).heard(answer);
            }
        }
        assertThat(slot0.all().getFirst().getAgeMillis()).isEqualTo(8_000);
        assertThat(NodeSummaries.isCurrent(slot1.all().getFirst())).isFalse();
    }

    @Test
    void after_a_pause_a_node_counts_only_itself_as_running() {
        exchange(slot1, slot0, true);
        assertThat(slot0.ofRunningNodes()).extracting(NodeSummary::getNode).containsExactly("slot0", "slot1");
        nanos += Duration.ofSeconds(6).toNanos();
        assertThat(slot0.ofRunningNodes()).extracting(NodeSummary::getNode).containsExactly("slot0");
        slot0.publish(NodeSummary.newBuilder().setSlot(0).setStopped(true));
        assertThat(slot0.ofRunningNodes()).isEmpty();
    }

    @Test
    void work_or_trouble_on_any_node_ends_the_rest() {
        var idle = NodeSummary.newBuilder().addMounts(MountReport.getDefaultInstance()).setIdle(true).build();
        for (var news : List.of(idle.toBuilder().setIdle(false), idle.toBuilder().setCommitRequest(1), idle.toBuilder().setStopping(true),
                idle.toBuilder().addConditions(ConditionReport.getDefaultInstance()))) {
            guest.publish(idle.toBuilder());
            exchange(guest, slot0, false);
            assertThat(slot0.areAllResting()).isTrue();
            guest.publish(news);
            exchange(guest, slot0, false);
            assertThat(slot0.areAllResting()).as("%s", news).isFalse();
        }
    }

    @Test
    void a_new_start_replaces_the_old_one_although_it_counts_from_one() {
        guest.publish(NodeSummary.newBuilder());
        exchange(guest, slot0, false);
        exchange(slot1, slot0, true);
        nanos += Duration.ofSeconds(1).toNanos();
        exchange(guest(2), slot0, false);
        exchange(slot0, slot1, true);
        assertThat(slot0.all().getFirst().getVersion()).isEqualTo("start 2");
    }

    @Test
    void a_node_without_a_slot_hears_of_other_such_nodes_only_when_it_asks() {
        var other = new NodeSummaries("other", 1, () -> nanos);
        other.publish(NodeSummary.newBuilder());
        exchange(other, slot0, false);
        exchange(guest, slot0, false);
        assertThat(names(guest)).containsExactly("guest", "slot0");
        exchange(guest, slot0, true);
        assertThat(names(guest)).containsExactly("guest", "other", "slot0");
        assertThat(guest.ofLinkedSlot()).isPresent();
        nanos += Duration.ofSeconds(6).toNanos();
        assertThat(guest.ofLinkedSlot()).isEmpty();
    }

    @Test
    void only_the_last_node_of_a_slot_is_remembered_for_days() {
        exchange(guest, slot0, false);
        exchange(slot1, slot0, true);
        nanos += Duration.ofDays(2).toNanos();
        slot0.publish(NodeSummary.newBuilder().setSlot(0));
        assertThat(names(slot0)).containsExactly("slot0", "slot1");
    }

    @Test
    void an_impossible_age_is_ignored() {
        for (long age : new long[] {-1, Long.MAX_VALUE}) {
            slot0.answer(ExchangeSummaries.newBuilder().setOwn(NodeSummary.newBuilder().setNode("bad").setAgeMillis(age)).build());
        }
        assertThat(names(slot0)).containsExactly("slot0");
    }

    @Test
    void each_commit_request_is_announced_once() {
        var announced = new AtomicInteger();
        slot0.onCommitRequest(announced::incrementAndGet);
        for (long request : new long[] {0, 7, 7, 9, 0}) {
            guest.publish(NodeSummary.newBuilder().setCommitRequest(request));
            exchange(guest, slot0, false);
        }
        assertThat(announced).hasValue(2);
    }
}
