package dev.cairn.quorum;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.SlotReport;
import java.util.ArrayList;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;

class RetirementTest {
    /// Each machine has a slot. One of the `witnesses` has no disk.
    private static Retirement of(String node, String machines, String dead, String witnesses) {
        var slots = new ArrayList<SlotReport>();
        var devices = new ArrayList<ClusterDevice>();
        for (int nr = 0; nr < machines.length(); nr++) {
            var name = machines.substring(nr, nr + 1);
            slots.add(SlotReport.newBuilder().setNr(nr).setUp(!dead.contains(name)).setVotes(true).build());
            if (!witnesses.contains(name)) {
                devices.add(ClusterDevice.newBuilder().setNr(nr).setNode(name).setState(dead.contains(name) ? "out" : "in").build());
            }
        }
        return new Retirement(node, OptionalInt.of(machines.indexOf(node)), slots, devices);
    }

    @Test
    void theWrongMachineIsRefusedWithTheCommandForTheRightOne() {
        assertThatThrownBy(() -> of("b", "abc", "c", "").check(false)).hasMessageContainingAll("b runs", "'cairn retire --node c DIR'");
        assertThatCode(() -> of("c", "abc", "c", "").check(false)).doesNotThrowAnyException();
        assertThatCode(() -> of("b", "abc", "", "").check(false)).doesNotThrowAnyException();
    }

    @Test
    void forceNeverCostsTheMajority() {
        assertThatThrownBy(() -> of("b", "abc", "c", "").check(true)).hasMessageContaining("would stand still");
        assertThatThrownBy(() -> of("b", "abc", "c", "c").check(false)).hasMessageContaining("would stand still");
        assertThatThrownBy(() -> of("a", "a", "", "").check(true)).hasMessageContaining("only slot");
    }

    @Test
    void ofFiveMachinesADeadOneGoesBesideAnotherAndARunningOneOnlyByForce() {
        assertThatCode(() -> of("d", "abcde", "de", "").check(false)).doesNotThrowAnyException();
        assertThatThrownBy(() -> of("a", "abcde", "e", "").check(false)).hasMessageContaining("e is out");
        assertThatCode(() -> of("a", "abcde", "e", "").check(true)).doesNotThrowAnyException();
    }
}
