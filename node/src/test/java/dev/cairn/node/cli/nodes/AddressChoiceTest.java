package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.QuorumSlot;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class AddressChoiceTest {
    private final List<String> said = new ArrayList<>();

    private static List<InetAddress> all(String literals) {
        return Stream.of(literals.split(" ", -1)).filter(one -> !one.isEmpty()).map(InetAddress::ofLiteral).toList();
    }

    private List<InetAddress> choose(String host, String resolved, String own, String routed, String kept) {
        return List.of(new AddressChoice(() -> all(own), all(routed).stream().findAny(), all(kept).stream().findAny(), said::add)
                .choose(host, all(resolved)));
    }

    @Test
    void aNameOnLoopbackGivesWayToTheOnlyAddress() {
        assertThat(choose("a", "127.0.1.1", "fd00::1 10.0.0.1", "", "")).isEqualTo(all("10.0.0.1"));
        assertThat(said.getFirst()).contains("/etc/hosts", "127.0.1.1", "10.0.0.1");
        assertThat(choose("a", "127.0.1.1 fe80::1", "fd00::1", "", "")).isEqualTo(all("fd00::1"));
    }

    @Test
    void severalAddressesOrNoneAreRefused() {
        assertThatThrownBy(() -> choose("a", "127.0.1.1", "10.0.0.1 10.1.0.1", "", ""))
                .hasMessageContainingAll("/etc/hosts", "10.0.0.1, 10.1.0.1");
        assertThatThrownBy(() -> choose("a", "127.0.1.1", "", "", "")).hasMessageContainingAll("/etc/hosts", "localhost");
        assertThatThrownBy(() -> choose("fe80::1", "fe80::1", "", "", "")).hasMessageContaining("link-local");
    }

    @Test
    void aJoiningMachineFollowsItsRouteButTakesNoTemporaryAddress() {
        assertThat(choose("b", "127.0.1.1", "10.0.0.2 10.1.0.2", "10.1.0.2", "")).isEqualTo(all("10.1.0.2"));
        assertThat(choose("b", "127.0.1.1", "10.0.0.2 fd00::2", "fd00::abcd", "")).isEqualTo(all("fd00::2"));
        assertThat(choose("b", "10.0.0.2 fd00::2", "10.0.0.2 fd00::2", "fd00::2", "")).isEqualTo(all("fd00::2"));
    }

    @Test
    void aRepeatedCommandKeepsTheAddress() {
        assertThat(choose("a", "127.0.1.1", "10.0.0.1 10.1.0.1", "", "10.1.0.1")).isEqualTo(all("10.1.0.1"));
        assertThat(choose("a", "10.0.0.1 10.1.0.1", "10.0.0.1 10.1.0.1", "", "10.1.0.1")).isEqualTo(all("10.1.0.1"));
        assertThat(choose("a", "127.0.1.1", "10.0.0.1", "", "127.0.1.1")).isEqualTo(all("127.0.1.1"));
        assertThat(said.getLast()).contains("no other machine can join");
    }

    @Test
    void localhostAndLiteralsStay() {
        for (var host : List.of("localhost", "LOCALHOST.", "a.localhost", "localhost.localdomain", "127.0.0.1")) {
            assertThat(choose(host, "127.0.0.1", "10.0.0.1", "", "")).isEqualTo(all("127.0.0.1"));
        }
        assertThat(said).isEmpty();
    }

    @Test
    void everyPrintedFormOfASlotIsRead() {
        for (var address : List.of("fd12::1", "10.0.0.1")) {
            var slot = new QuorumSlot(2, address, QuorumSlot.DEFAULT_PORT);
            for (var text : List.of(slot.toString(), "2," + slot.hostAndPort(), "2," + slot.uriHost(), " 2," + address + "\r")) {
                assertThat(AddressChoice.slot(text, said::add)).isEqualTo(slot);
            }
        }
        assertThat(AddressChoice.slot("1,[fd12::1]:99", said::add).port()).isEqualTo(99);
    }
}
