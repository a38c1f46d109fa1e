package dev.cairn.node.heartbeat;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SlotReport;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RestartRulesTest {
    private final CopiesReport.Builder copies = CopiesReport.newBuilder().setFewestMachines(2);
    private String version = "0.4.0";

    /// Of slot 0.
    private RestartRules rules(boolean... up) {
        var slots = IntStream.range(0, up.length).mapToObj(nr -> SlotReport.newBuilder().setNr(nr).setUp(up[nr]).setVotes(true).build());
        var nodes = IntStream.range(0, up.length).mapToObj(nr -> NodeSummary.newBuilder().setSlot(nr).setVersion(version).build());
        return new RestartRules("a", OptionalInt.of(0), slots.toList(), nodes.toList(), Optional.of(copies.build()));
    }

    @Test
    void it_waits_for_a_slot_only_if_the_quorum_needs_it() {
        assertThat(rules(true, true, false).waitsFor().orElseThrow()).contains("until slot 2");
        assertThat(rules(true, true, true).waitsFor()).isEmpty();
        assertThat(rules(true, true, true, true, false).waitsFor()).isEmpty();
        assertThat(rules(true, true).waitsFor()).as("no wait would help").isEmpty();
        assertThat(rules(true).waitsFor()).isEmpty();
    }

    @Test
    void it_waits_for_the_copies_of_other_machines_but_not_for_its_own() {
        copies.setFewestMachines(1).addDevicesBuilder().setPlacedBytes(1).getDeviceBuilder().setNodeId("a").setOut(true);
        assertThat(rules(true, true, true).waitsFor()).isEmpty();
        copies.addDevicesBuilder().setMissingBytes(1).getDeviceBuilder().setNr(1).setNodeId("b");
        assertThat(rules(true, true, true).waitsFor().orElseThrow()).contains("device 1 on b has caught up");
        copies.setFewestMachines(2);
        assertThat(rules(true, true, true).waitsFor()).isEmpty();
    }

    @Test
    void an_older_slot_would_give_the_locks_away() {
        assertThat(rules(true, true, true).olderSlot()).isEmpty();
        version = "0.3.0";
        assertThat(rules(true, true, true).olderSlot()).isPresent();
    }
}
