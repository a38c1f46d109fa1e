package dev.cairn.maintenance.scrub;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.UncheckedBlocks;
import dev.cairn.util.RateLimit;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// When scrubs begin, and how fast they go.
class ScrubScheduleTest {
    private static final long DAY = 86_400;
    private static final long MILLI = 1_000_000;

    private final ScrubReport.Builder own = ScrubReport.newBuilder().setScheduledSinceSec(100 * DAY);
    private final NodeSummary.Builder other = NodeSummary.newBuilder().setNode("c").setIdle(true);

    private ScrubSchedule on(int day, int finishedDay) {
        return new ScrubSchedule(ScrubSchedule.everyDays(CopyPolicy.getDefaultInstance()), finishedDay * DAY, own.build(), day * DAY);
    }

    /// Node a has no mount, or an older version.
    private List<NodeSummary> nodes() {
        return List.of(NodeSummary.newBuilder().setNode("a").build(), NodeSummary.newBuilder().setNode("b").setIdle(false).build(),
                other.build());
    }

    @Test
    void oneNodeBeginsThirtyDaysAfterTheLastScrubOfAnyNode() {
        assertThat(on(129, 0).isDue("b", nodes())).isFalse();
        assertThat(Stream.of("a", "b", "c").filter(node -> on(130, 0).isDue(node, nodes()))).containsExactly("b");
        assertThat(on(149, 120).isDue("b", nodes())).isFalse();
        assertThat(on(150, 120).isDue("b", nodes())).isTrue();
        other.getScrubBuilder().setState("running");
        assertThat(on(150, 120).isDue("b", nodes())).isFalse();
    }

    @Test
    void aClientLeavesTheScrubToAMachineThatKnowsOfThat() {
        other.setSlot(0).setVersion("0.9.0");
        assertThat(Stream.of("b", "c").filter(node -> on(130, 0).isDue(node, nodes()))).containsExactly("c");
        other.setVersion("0.8.0");
        assertThat(on(130, 0).isDue("b", nodes())).isTrue();
    }

    @Test
    void aNewMachineDoesNotPutTheScrubOff() {
        assertThat(on(101, 70).isDue("b", nodes())).isTrue();
    }

    @Test
    void aStoppedScrubWaitsForItsNextTurnAndBecomesOverdue() {
        own.setState(ScrubReport.State.STOPPED).setStartedSec(130 * DAY);
        assertThat(on(159, 0).isDue("b", nodes()) || on(159, 0).resumes(nodes())).isFalse();
        assertThat(on(160, 0).isDue("b", nodes())).isTrue();
        assertThat(on(144, 0).overdue()).isEmpty();
        assertThat(on(145, 0).overdue().orElseThrow()).contains("45 days");
        assertThat(on(145, 144).overdue()).isEmpty();
    }

    @Test
    void aFailedScrubIsResumedUnlessAnotherHasFinished() {
        own.setState(ScrubReport.State.FAILED).setStartedSec(130 * DAY).setEndedSec(131 * DAY);
        assertThat(on(131, 0).resumes(nodes())).isFalse();
        assertThat(on(132, 0).resumes(nodes())).isTrue();
        assertThat(on(132, 131).resumes(nodes())).isFalse();
    }

    @Test
    void zeroDaysTurnTheScheduleOff() {
        var off = new ScrubSchedule(ScrubSchedule.everyDays(CopyPolicy.newBuilder().setScrubEveryDays(0).build()), 0,
                own.build(), 999 * DAY);
        assertThat(off.isDue("b", nodes())).isFalse();
        assertThat(off.overdue()).isEmpty();
    }

    @Test
    void allDisksShareALimit() {
        var limit = new RateLimit(0);
        assertThat(limit.charge(1000, 1000, 0, 0)).isEqualTo(1000 * MILLI);
        assertThat(limit.charge(1000, 1000, 0, 0)).isEqualTo(2000 * MILLI);
    }

    @Test
    void blocks_are_checked_by_a_client_only_if_no_machine_with_disks_can() {
        var older = NodeSummary.newBuilder().setNode("a").setSlot(0).setIdle(true).build();
        var client = NodeSummary.newBuilder().setNode("b").setIdle(true).setUncheckedBlocks(UncheckedBlocks.getDefaultInstance()).build();
        var machine = client.toBuilder().setNode("c").setSlot(1).build();
        assertThat(ScrubSchedule.checker(List.of(older, client, machine))).hasValue(machine);
        assertThat(ScrubSchedule.checker(List.of(older, client))).hasValue(client);
        assertThat(ScrubSchedule.hasOlderWriter(List.of(older, client))).isTrue();
        assertThat(ScrubSchedule.hasOlderWriter(List.of(client, machine))).isFalse();
    }
}
