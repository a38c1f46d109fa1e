package dev.cairn.node.notify;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.EventRecord;
import dev.cairn.proto.NodeSummary;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Node a watches itself and node b, a second at a time.
class EventRulesTest {
    private final NodeSummary.Builder a = node("a", 0);
    private final NodeSummary.Builder b = node("b", 1);
    private final List<EventRecord> stored = new ArrayList<>();
    private Optional<CopiesReport> copies = Optional.of(CopiesReport.getDefaultInstance());
    private EventRules rules = new EventRules(List.of());
    private long nowSec = 990;

    private static NodeSummary.Builder node(String name, int slot) {
        var node = NodeSummary.newBuilder().setNode(name).setSlot(slot).setVersion("1.0");
        node.addSlotsBuilder().setNr(0);
        node.addSlotsBuilder().setNr(1).setHasServer(true);
        return node;
    }

    private static void raise(NodeSummary.Builder node, String name, String what) {
        node.addConditionsBuilder().setName(name).setSeverity("warning").setWhat(what);
    }

    private List<String> during(int seconds) {
        var found = new ArrayList<EventRecord>();
        for (long endSec = nowSec + seconds; nowSec < endSec; nowSec++) {
            found.addAll(rules.observe("a", Stream.of(a, b).map(NodeSummary.Builder::build).toList(), copies,
                    Duration.ofSeconds(nowSec).toNanos(), nowSec));
            if (b.getAgeMillis() > 0) {
                b.setAgeMillis(b.getAgeMillis() + 1000);
            }
        }
        stored.addAll(found);
        return found.stream().map(EventRecord::getEvent).map(event -> event.getAtSec() + " " + event.getWhat()).toList();
    }

    @BeforeEach
    void start() {
        assertThat(during(10)).containsExactly("990 the server runs on b");
    }

    @Test
    void a_move_of_the_shared_address_is_one_event_although_the_summaries_differ_in_age() {
        var inA = a.getSharedAddressBuilder().setAddress("192.0.2.10").addGatewaysBuilder().setState("holder").setNode("a");
        var inB = b.getSharedAddressBuilder().setAddress("192.0.2.10").addGatewaysBuilder().setState("holder").setNode("a");
        assertThat(during(2)).containsExactly("1000 the shared address 192.0.2.10 is on a");
        inB.setNode("b");
        assertThat(during(2)).isEmpty();
        inA.setNode("b");
        assertThat(during(9)).containsExactly("1004 the shared address 192.0.2.10 moved from a to b");
    }

    @Test
    void a_condition_has_the_times_of_its_beginning_and_its_end_and_a_short_one_is_no_event() {
        raise(b, "merge-behind", "10 %");
        assertThat(during(10)).containsExactly("1000 merge-behind began on b: 10 %");
        b.getConditionsBuilder(0).setWhat("20 %");
        assertThat(during(10)).isEmpty();
        b.clearConditions();
        assertThat(during(10)).containsExactly("1020 merge-behind ended on b");
        for (int round = 0; round < 3; round++) {
            raise(b, "merge-behind", "10 %");
            assertThat(during(3)).isEmpty();
            b.clearConditions();
            assertThat(during(3)).isEmpty();
        }
    }

    @Test
    void a_condition_of_the_volume_stands_once_until_it_reaches_a_further_disk() {
        raise(a, "device-out", "out: device 1");
        raise(b, "device-out", "out: device 1");
        assertThat(during(10)).containsExactly("1000 device-out began: out: device 1");
        a.getConditionsBuilder(0).setWhat("out: device 1, device 4");
        assertThat(during(10)).containsExactly("1010 device-out spread to device 4: out: device 1, device 4");
        a.getConditionsBuilder(0).setWhat("out: device 4");
        assertThat(during(10)).containsExactly("1020 device-out is over for device 1, but lasts for device 4");
    }

    @Test
    void nothing_ends_because_its_reporter_is_silent() {
        raise(a, "device-out", "out: device 1");
        raise(b, "disk-decaying", "it is old");
        assertThat(during(10)).hasSize(2);
        a.clearConditions();
        copies = Optional.empty();
        b.setAgeMillis(6000);
        assertThat(during(60)).containsExactly("1004 node b stopped reporting");
        b.setAgeMillis(0);
        assertThat(during(10)).containsExactly("1070 node b reports again");
    }

    @Test
    void a_node_that_is_refused_does_not_call_the_others_silent() {
        raise(a, "secret-refused", "the key was revoked");
        b.setAgeMillis(6000);
        assertThat(during(60)).containsExactly("1000 secret-refused began on a: the key was revoked");
    }

    @Test
    void the_lack_of_a_reserve_does_not_end_because_a_disk_dies() {
        raise(a, "reserve-missing", "no room");
        assertThat(during(10)).hasSize(1);
        raise(a.clearConditions(), "too-few-copies", "of 1M");
        assertThat(during(60)).containsExactly("1010 too-few-copies began: of 1M");
        a.clearConditions();
        assertThat(during(10)).containsExactly("1070 reserve-missing ended", "1070 too-few-copies ended");
    }

    @Test
    void the_stored_events_of_the_last_release_are_not_repeated() {
        stored.add(EventRecord.newBuilder().setSubject("condition device-out").setState("device 1,present").build());
        stored.add(EventRecord.newBuilder().setSubject("condition heap-low on b").setState("present").build());
        rules = new EventRules(stored);
        a.addConditions(new Condition(Name.DEVICE_OUT, "").about(Subject.Kind.DEVICE.named(1).because(Subject.Cause.FAILED)).report());
        b.addConditions(new Condition(Name.HEAP_LOW, "").report());
        assertThat(during(10)).isEmpty();
        b.clearConditions();
        assertThat(during(10)).containsExactly("1010 heap-low ended on b");
    }

    @Test
    void a_failover_a_crash_and_a_rebuild_are_told_once_even_across_a_restart() {
        b.setAgeMillis(6000);
        a.getSlotsBuilder(0).setHasServer(true);
        assertThat(during(10)).containsExactly("1000 the server moved from b to a", "994 node b stopped reporting");
        b.setAgeMillis(0).setIncarnation(2).getSlotsBuilder(1).setHasServer(false);
        raise(b, "node-crashed", "the node crashed at about 1970-01-01T00:16:34Z: it was killed");
        copies = Optional.of(CopiesReport.newBuilder().setRepairBytesLeft(1 << 20).setUnderprotectedBytes(1 << 20).build());
        assertThat(during(10)).containsExactly("1010 node b started, with version 1.0",
                "994 on b, the node crashed at about 1970-01-01T00:16:34Z: it was killed", "1010 a rebuild began, with 1M to copy");
        rules = new EventRules(stored);
        assertThat(during(10)).isEmpty();
        raise(b, "node-crashed", "the node crashed after 1970-01-01T00:17:05Z: it was killed");
        copies = Optional.of(CopiesReport.getDefaultInstance());
        assertThat(during(10))
                .containsExactly("1025 on b, the node crashed after 1970-01-01T00:17:05Z: it was killed", "1030 the rebuild ended");
    }

    @Test
    void a_starting_node_waits_before_it_ends_the_conditions_of_its_last_run() {
        raise(a, "data-low", "full");
        raise(a, "heap-low", "small");
        assertThat(during(10)).hasSize(2);
        rules = new EventRules(stored);
        raise(a.clearConditions(), "starting", "it is about to mount");
        assertThat(during(60)).isEmpty();
        raise(a.clearConditions(), "data-low", "full");
        assertThat(during(10)).containsExactly("1070 heap-low ended on a");
    }

    @Test
    void moving_complete_copies_is_no_rebuild_and_a_client_that_leaves_is_no_event() {
        copies = Optional.of(CopiesReport.newBuilder().setRepairBytesLeft(1 << 20).build());
        b.clearSlot().setStopped(true);
        assertThat(during(10)).isEmpty();
    }
}
