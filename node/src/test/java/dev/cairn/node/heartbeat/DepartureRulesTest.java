package dev.cairn.node.heartbeat;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.MountReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SlotReport;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class DepartureRulesTest {
    private static final long REQUEST = 7;

    private static NodeSummary.Builder mounted(int slot) {
        return NodeSummary.newBuilder().setNode("n" + slot).setSlot(slot).addMounts(MountReport.getDefaultInstance());
    }

    private static NodeSummary.Builder leaving(int slot) {
        return mounted(slot).clearMounts().setStopping(true).setCommitRequest(REQUEST);
    }

    private static DepartureRules of(NodeSummary.Builder... nodes) {
        return new DepartureRules(Stream.of(nodes).map(NodeSummary.Builder::build).toList(),
                Stream.of(0, 1, 2).map(nr -> SlotReport.newBuilder().setNr(nr).setUp(true).setVotes(true).build()).toList());
    }

    private static CopiesReport copies(int fewestMachines, boolean firstIsOut) {
        var report = CopiesReport.newBuilder().setFewestMachines(fewestMachines);
        for (int nr = 0; nr < 3; nr++) {
            report.addDevicesBuilder().getDeviceBuilder().setNodeId("n" + nr).setOut(nr == 0 && firstIsOut);
        }
        return report.build();
    }

    @Test
    void changes_are_synchronous_from_the_departure_of_last_copies_until_their_machine_returns() {
        assertThat(of(leaving(0), mounted(1), mounted(2)).losesLastCopies(copies(2, false))).isFalse();
        assertThat(of(leaving(0).setStopped(true), mounted(1), mounted(2)).losesLastCopies(copies(1, true))).isFalse();
        assertThat(of(leaving(0).setStopped(true), leaving(1), mounted(2)).losesLastCopies(copies(1, true))).isTrue();
        assertThat(of(leaving(0), leaving(1), mounted(2)).losesLastCopies(copies(2, false))).isTrue();
        assertThat(of(mounted(1), mounted(2)).losesLastCopies(copies(0, true))).isTrue();
        assertThat(of(mounted(0), mounted(1), mounted(2)).losesLastCopies(copies(1, false))).isFalse();
        assertThat(of(leaving(0), mounted(1)).losesLastCopies(CopiesReport.getDefaultInstance())).isFalse();
    }

    @Test
    void changes_wait_from_the_departure_that_ends_the_majority_until_any_slot_returns() {
        assertThat(of(leaving(0), mounted(1), mounted(2)).holdsChanges()).isFalse();
        var second = leaving(1).setEndsMajority(true);
        assertThat(of(leaving(0).setStopped(true), second, mounted(2)).holdsChanges()).isTrue();
        assertThat(of(mounted(0), second.setStopped(true), mounted(2)).holdsChanges()).isFalse();
    }

    @Test
    void a_slot_that_runs_without_a_vote_keeps_no_majority() {
        var rules = of(leaving(0), mounted(1), mounted(2));
        var slots = rules.slots().stream().map(slot -> slot.toBuilder().setVotes(slot.getNr() != 2).build()).toList();
        assertThat(new DepartureRules(rules.nodes(), slots).keepsMajority()).isFalse();
    }

    @Test
    void a_replaced_machine_does_not_count_against_its_slot() {
        assertThat(of(leaving(0).setStopped(true).setAgeMillis(9000), mounted(0), leaving(1), mounted(2)).keepsMajority()).isTrue();
    }

    @Test
    void a_node_stays_for_a_commit_and_for_an_unmount() {
        assertThat(of(leaving(0), mounted(1).addCommittedFor(REQUEST), mounted(2)).uncommitted(REQUEST, true))
                .extracting(NodeSummary::getNode).containsExactly("n2");
        assertThat(of(leaving(0), mounted(1).addCommittedFor(REQUEST).setStopping(true)).uncommitted(REQUEST, true)).hasSize(1);
    }

    @Test
    void no_node_stays_for_an_answer_that_cannot_come() {
        assertThat(of(leaving(0), mounted(1).setVersion("0.3.0"), mounted(3).clearSlot().setAgeMillis(9000)).uncommitted(REQUEST, true))
                .isEmpty();
        assertThat(of(leaving(0).setStopped(true), leaving(1).setStopped(true), leaving(2)).hasMajority()).isFalse();
    }
}
