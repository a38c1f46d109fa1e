package dev.cairn.node.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.Advice;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Node a looks at three machines with a slot and a disk each, of which c is dead.
class OutagesTest {
    private final ClusterReport.Builder cluster = ClusterReport.newBuilder().setNode("a");
    private final List<NodeSummary.Builder> nodes = new ArrayList<>();

    @BeforeEach
    void killTheThirdMachine() {
        for (var name : List.of("a", "b", "c")) {
            cluster.addSlotsBuilder().setNr(nodes.size()).setAddress(name + ":7400").setNode(name).setState("up");
            cluster.getCopiesBuilder().addDevicesBuilder().setNode(name).setState("in");
            nodes.add(NodeSummary.newBuilder().setNode(name).setHowToStart("'cairn up /%s' starts it".formatted(name)));
        }
        kill(2);
    }

    private void kill(int nr) {
        cluster.getSlotsBuilder(nr).setState("down");
        cluster.getCopiesBuilder().getDevicesBuilder(nr).setState("out");
        nodes.get(nr).setAgeMillis(90_000);
    }

    private ClusterReport with(Name... names) {
        return with(Stream.of(names).map(name -> new Condition(name, "text")).toList());
    }

    private ClusterReport with(List<Condition> conditions) {
        var own = NodeReport.newBuilder();
        conditions.forEach(condition -> condition.addTo(own));
        var report = cluster.clone();
        own.getConditionsList().forEach(found -> report.addConditions(ClusterConditions.row(found)));
        Outages.addTo(report, own.getConditionsList(), nodes.stream().map(NodeSummary.Builder::build).toList());
        return report.build();
    }

    private static List<String> consequences(ClusterReport report) {
        return report.getConditionsList().stream().filter(ClusterCondition::getConsequence).map(ClusterCondition::getName).toList();
    }

    @Test
    void a_dead_machine_is_one_problem_whose_first_command_starts_it() {
        var report = with(List.of(new Condition(Name.SLOT_DOWN, "text").withLastResort("If it is gone, 'cairn invite /a'"),
                new Condition(Name.DEVICE_OUT, "text"), new Condition(Name.TOO_FEW_COPIES, "text"), new Condition(Name.WAITING, "text")));
        assertThat(report.getOutage().getWhat()).isEqualTo("c has not answered for 1 min");
        assertThat(Advice.commandsIn(report.getOutage().getAction())).containsExactly("cairn up /c", "cairn invite /a");
        assertThat(report.getOutage().getSeverity()).isEqualTo("warning");
        assertThat(consequences(report)).containsExactly("slot-down", "device-out", "too-few-copies");
    }

    @Test
    void a_dead_disk_on_another_machine_stays_a_problem_of_its_own() {
        cluster.getCopiesBuilder().getDevicesBuilder(1).setState("lost");
        assertThat(consequences(with(Name.SLOT_DOWN, Name.DEVICE_OUT, Name.COPIES_UNREACHABLE))).containsExactly("slot-down");
        cluster.getCopiesBuilder().getDevicesBuilder(1).setState("removing").setWhyOut("it fails").setPlacedBytes(1);
        assertThat(consequences(with(Name.SLOT_DOWN, Name.DEVICE_OUT, Name.COPIES_UNREACHABLE))).containsExactly("slot-down");
    }

    @Test
    void without_a_majority_the_waits_are_consequences_too() {
        kill(1);
        nodes.get(1).setStopped(true);
        cluster.clearCopies().getSlotsBuilder(2).clearNode();
        var report = with(Name.SLOTS_MISSING, Name.SERVER_UNREACHABLE, Name.WAITING, Name.STATE_DISK_FULL);
        assertThat(consequences(report)).containsExactly("slots-missing", "server-unreachable", "waiting");
        assertThat(report.getOutage().getWhat()).isEqualTo("b was stopped 1 min ago, and the node of slot 2 at c:7400 does not answer");
        assertThat(Advice.commandsIn(report.getOutage().getAction())).containsExactly("cairn up /b", "cairn status");
        assertThat(report.getOutage().getSeverity()).isEqualTo("critical");
    }

    @Test
    void a_machine_with_disks_and_no_slot_is_an_outage() {
        cluster.removeSlots(2);
        assertThat(with(Name.DEVICE_OUT).getOutage().getNodesList()).containsExactly("c");
    }

    @Test
    void nobody_is_told_to_start_a_node_that_reports_or_that_has_another_history() {
        assertThat(with(Name.SLOT_DOWN, Name.HISTORY_CONFLICT).hasOutage()).isFalse();
        var recovered = with(List.of(new Condition(Name.DEVICE_OUT, "text")
                .about(Subject.Kind.DEVICE.named(2).because(Subject.Cause.LEFT_BEHIND))));
        assertThat(recovered.hasOutage()).isFalse();
        assertThat(consequences(recovered)).isEmpty();
        nodes.get(2).setAgeMillis(0);
        assertThat(with(Name.SLOT_DOWN, Name.DEVICE_OUT).hasOutage()).isFalse();
    }
}
