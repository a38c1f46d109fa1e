package dev.cairn.node.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.NodeSummary;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class SharedAddressViewTest {
    /// @param states of a, b and c, as CTDB on this machine sees them
    private static NodeSummary.Builder gateway(String name, String... states) {
        var node = NodeSummary.newBuilder().setNode(name);
        var shared = node.getSharedAddressBuilder().setAddress("192.0.2.10").addProtocols("nfs");
        for (var state : states) {
            shared.addGatewaysBuilder().setState(state).setNode(Character.toString('a' + shared.getGatewaysCount() - 1));
        }
        return node;
    }

    private static NodeSummary.Builder slotThatHasRead(String address) {
        return NodeSummary.newBuilder().setTiers(NodeSummary.Tiers.newBuilder().setSharedAddress(address));
    }

    private static String status(NodeSummary.Builder... nodes) {
        return SharedAddressView.of(Stream.of(nodes).map(NodeSummary.Builder::build).toList()).map(shared -> SharedAddressView.text(shared)
                + SharedAddressView.condition(shared).map(found -> " " + found.name().severity).orElse("")).orElse("none");
    }

    @Test
    void a_holder_whose_node_restarts_is_not_missed() {
        assertThat(status(gateway("a").setStopped(true), gateway("c", "down", "down", "down"), gateway("b", "holder", "standby", "down")))
                .isEqualTo("192.0.2.10 for nfs is on a; standby: b; down: c");
    }

    @Test
    void the_last_report_of_a_dead_holder_does_not_count() {
        var dead = gateway("a", "holder", "standby", "standby").setAgeMillis(9000);
        assertThat(status(dead, gateway("b", "down", "standby", "unready")))
                .isEqualTo("192.0.2.10 for nfs is on NO MACHINE; standby: b; unready: c; down: a CRITICAL");
        assertThat(status(dead, gateway("b", "down", "holder", "unready")))
                .isEqualTo("192.0.2.10 for nfs is on b; unready: c; down: a WARNING");
    }

    @Test
    void an_address_is_missed_without_any_gateway_until_it_is_given_up() {
        assertThat(status(slotThatHasRead("192.0.2.10"))).isEqualTo("192.0.2.10 is on NO MACHINE CRITICAL");
        assertThat(status(slotThatHasRead("192.0.2.10"), slotThatHasRead(""))).isEqualTo("none");
    }
}
