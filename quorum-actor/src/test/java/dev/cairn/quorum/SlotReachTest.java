package dev.cairn.quorum;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.quorum.journal.SlotTrouble;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/// What slot 0 of three tells an operator, given the others' answers and the cluster's opinion.
class SlotReachTest {
    private static final Set<Integer> ALL = Set.of(0, 1, 2);
    private static final Map<Integer, Optional<Set<Integer>>> OTHERS_CUT = Map.of(1, reaches(0), 2, reaches(0));

    private static Optional<Set<Integer>> reaches(Integer... slots) {
        return Optional.of(Set.of(slots));
    }

    private static SlotReach after(int rounds, Map<Integer, Optional<Set<Integer>>> answers) {
        var reach = SlotReach.UNKNOWN;
        for (int round = 0; round < rounds; round++) {
            reach = reach.next(0, answers);
        }
        return reach;
    }

    private static QuorumStatus status(SlotReach reach, Set<Integer> members, Set<Integer> reachable) {
        var slots = IntStream.range(0, 3).mapToObj(nr -> new QuorumStatus.Slot(new QuorumSlot(nr, "10.0.0." + (nr + 1), 1),
                nr == 0 || reach.isUp(nr, members, reachable), true, 0)).toList();
        return new QuorumStatus(slots, OptionalInt.of(0), OptionalInt.of(0), 1, List.of(), reach);
    }

    @Test
    void aCutBetweenTheOthersIsNamedAndStopsNothing() {
        var early = status(after(1, OTHERS_CUT), ALL, Set.of(0));
        assertThat(early.missing()).isEmpty();
        assertThat(early.cuts()).isEmpty();

        var later = status(after(SlotReach.CUT_AFTER_ROUNDS, OTHERS_CUT), ALL, Set.of(0));
        assertThat(later.waitsFor()).isEmpty();
        assertThat(QuorumStatus.spare(early.reports())).isOne();
        assertThat(QuorumStatus.spare(later.reports())).isZero();
        assertThat(later.cuts()).hasValue("slot 1 at 10.0.0.2:1 and slot 2 at 10.0.0.3:1 both run, but cannot reach each other");
    }

    @Test
    void aSlotThatIsOutAndThenStopsIsOnlyMissing() {
        var told = List.of(new SlotTrouble(2, SlotMark.Health.DISK_FAILED, "its disk is full"));
        assertThat(status(after(1, OTHERS_CUT), ALL, Set.of(0)).with(told).isOut(2)).isTrue();
        var stopped = status(after(1, Map.of(1, reaches(0))), Set.of(0, 1), Set.of(0, 1)).with(told);
        assertThat(stopped.troubles()).isEmpty();
        assertThat(stopped.reports().getLast()).matches(slot -> slot.getVotes() && !slot.getUp());
    }

    @Test
    void aSlotInACutReachesTheServerThroughOneThatIsInNone() {
        var cutFromOne = after(SlotReach.RELAY_AFTER_ROUNDS, Map.of(2, reaches(0, 1)));
        assertThat(cutFromOne.relayFor(0)).hasValue(2);
        assertThat(cutFromOne.isCutFrom(0, 1)).isTrue();
        assertThat(after(SlotReach.RELAY_AFTER_ROUNDS, OTHERS_CUT).relayFor(0)).isEmpty();
        assertThat(after(SlotReach.CUT_AFTER_ROUNDS, Map.of(2, reaches(0))).isCutFrom(0, 1)).as("a dead slot").isFalse();
    }

    @Test
    void aSlotThatTheLeaderHasPutOutForACutIsNotMissing() {
        var status = status(after(20, Map.of(1, reaches(0, 2))), Set.of(0, 1), Set.of(0, 1));
        assertThat(status.missing()).isEmpty();
        assertThat(status.cuts().orElseThrow()).startsWith("slot 0 at 10.0.0.1:1 and slot 2 at");
    }

    @Test
    void aCutEndsWithTheFirstGoodRound() {
        assertThat(after(20, OTHERS_CUT).next(0, Map.of(1, reaches(0, 2), 2, reaches(0, 1))).cuts()).isEmpty();
    }

    @Test
    void deadSlotsAreMissingAndNoCut() {
        var one = status(after(20, Map.of(1, reaches(0))), ALL, Set.of(0, 1));
        assertThat(one.missing()).hasValue("missing: slot 2 at 10.0.0.3:1. The volume is served without it");
        assertThat(one.cuts()).isEmpty();
        assertThat(status(after(20, Map.of()), ALL, Set.of(0)).waitsFor().orElseThrow()).endsWith("served when 2 of its 3 slots run");
    }

    @Test
    void aSlotThatIsStartingDoesNotCallRunningOnesMissing() {
        var status = status(after(1, Map.of(1, reaches(2), 2, reaches(1))), Set.of(), Set.of());
        assertThat(status.silent()).isEmpty();
        assertThat(status.waitsFor().orElseThrow()).doesNotContain("missing").contains("run, but are not joined with this node yet")
                .endsWith("continues when it has joined them");
    }

    @Test
    void anOlderSlotThatDoesNotSayWhomItReachesShowsNoCut() {
        assertThat(after(20, Map.of(1, Optional.empty(), 2, reaches(0, 1))).cuts()).isEmpty();
    }
}
