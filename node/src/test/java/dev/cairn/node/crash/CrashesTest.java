package dev.cairn.node.crash;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.CrashRecord;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.RunRecord;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;

class CrashesTest {
    private Instant now = Instant.parse("2027-01-01T12:00:00Z");
    private Crashes crashes = Crashes.NONE;

    private CrashRecord crashAfter(Duration time, boolean mounted) {
        now = now.plus(time);
        var crash = CrashRecord.newBuilder()
                .setRun(RunRecord.newBuilder().setStartedSec(1).setAliveSec(now.getEpochSecond()).setMounted(mounted)).build();
        crashes = crashes.with(crash, now);
        return crash;
    }

    @Test
    void a_crash_counts_once_and_is_shown_for_a_day() {
        var crash = crashAfter(Duration.ZERO, true);
        crashes = crashes.with(crash, now).with(crash, now);
        assertThat(crashes.conditions(now.plus(Duration.ofHours(23)))).extracting(Condition::name).containsExactly(Name.NODE_CRASHED);
        assertThat(crashes.conditions(now.plus(Crashes.SHOWN_FOR))).isEmpty();
    }

    @Test
    void the_third_crash_within_a_day_is_critical_but_the_node_is_ready() {
        for (int count = 0; count < 5; count++) {
            crashAfter(Duration.ofHours(13), true);
            assertThat(crashes.conditions(now)).extracting(Condition::name).containsOnly(Name.NODE_CRASHED);
        }
        crashAfter(Duration.ofHours(1), true);
        var status = NodeStatus.of(NodeReport.newBuilder().setTerm(1), crashes.conditions(now));
        assertThat(status.what(Name.CRASH_LOOP).orElseThrow()).contains("3 times");
        assertThat(status.healthy()).isFalse();
        assertThat(status.ready()).isTrue();
    }

    @Test
    void failing_starts_do_not_hide_the_crash_that_has_lost_changes() {
        crashAfter(Duration.ZERO, true);
        for (int count = 0; count < 300; count++) {
            crashAfter(Duration.ofSeconds(10), false);
        }
        assertThat(crashes.conditions(now)).extracting(Condition::what).satisfiesExactly(
                what -> assertThat(what).contains("at least 100 times"),
                what -> assertThat(what).contains("at about 2027-01-01T12:00:00Z", "may be lost"),
                what -> assertThat(what).contains("nothing is lost"));
    }
}
