package dev.cairn.node.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.NotifierState;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.SpaceSamples;
import dev.cairn.proto.TierStanding;
import dev.cairn.proto.TierSummary;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class TrendsTest {
    private final CopiesReport.Builder copies = CopiesReport.newBuilder();
    private final List<TierSummary> tiers = new ArrayList<>();
    private SpaceTrend space = new SpaceTrend(SpaceSamples.getDefaultInstance());
    private long nowSec = 1_000_000;

    private List<String> atPercent(double percent) {
        return conditionsAt(percent).stream().map(Condition::what).toList();
    }

    private List<Condition> conditionsAt(double percent) {
        var report = SpaceReport.newBuilder();
        report.getDataBuilder().setBlockBytes(1 << 20).setUsed(Math.round(1024 * percent)).setFree(Math.round(1024 * (100 - percent)));
        return space.observe(report.build(), copies.build(), tiers, nowSec);
    }

    private void followAdvice(double percent) {
        var advice = conditionsAt(percent).getFirst().action();
        copies.getPolicyBuilder().setWarnFullPercent(Integer.parseInt(advice.replaceFirst(".*--warn-full (\\d+).*", "$1")));
        assertThat(atPercent(percent)).as(advice).isEmpty();
    }

    @Test
    void the_advised_limit_ends_the_warning_however_full_the_volume_is() {
        for (int permille = 901; permille <= 1000; permille++) {
            copies.clearPolicy();
            followAdvice(permille / 10.0);
            assertThat(copies.getPolicy().getWarnFullPercent() < 100).isEqualTo(permille < 980);
        }
    }

    @Test
    void the_advised_limit_ends_a_forecast_too() {
        for (int hour = 0; hour < 60; hour++, nowSec += 3600) {
            atPercent(hour / 2.0);
        }
        followAdvice(30);
    }

    @Test
    void a_filling_volume_warns_at_its_limit_with_the_days_left_and_does_not_flap() {
        assertThat(atPercent(88)).isEmpty();
        space = new SpaceTrend(space.samples());
        nowSec += Duration.ofDays(4).toSeconds();
        assertThat(atPercent(89.9)).isEmpty();
        assertThat(atPercent(90)).singleElement().asString().contains("data space is 90% full, with 10G free", "lasts 20 days");
        assertThat(atPercent(89.5)).hasSize(1);
        assertThat(atPercent(88.5)).isEmpty();
        copies.getPolicyBuilder().setWarnFullPercent(80);
        assertThat(atPercent(81)).hasSize(1);
        copies.getPolicyBuilder().setWarnFullPercent(100);
        assertThat(atPercent(100)).isEmpty();
    }

    @Test
    void fast_growth_warns_after_two_days_unless_a_tier_makes_room() {
        for (int hour = 0; hour < 60; hour++, nowSec += 3600) {
            assertThat(atPercent(hour / 2.0)).hasSize(hour < 47 ? 0 : 1);
        }
        tiers.add(TierSummary.newBuilder().setStanding(TierStanding.newBuilder().setKeepFreePercent(6)).build());
        assertThat(atPercent(96)).isEmpty();
        assertThat(atPercent(97)).singleElement().asString().contains("a tier should keep 6% free");
    }

    @Test
    void slow_commits_and_lost_locks_warn_for_a_while() {
        var mount = new MountTrend();
        for (int minute = 1; minute < 70; minute++) {
            var found = mount.observe(new MountTrend.Counts(Duration.ofMinutes(minute).toNanos(), minute,
                    Duration.ofSeconds(8L * Math.min(minute, 10)), minute < 3 ? 0 : 1)).stream().map(Condition::name).toList();
            assertThat(found.contains(Name.COMMIT_SLOW)).isEqualTo(minute >= 5 && minute <= 11);
            assertThat(found.contains(Name.LOCKS_LOST)).isEqualTo(minute >= 3 && minute <= 63);
        }
    }

    @Test
    void a_silent_gateway_is_a_condition_until_any_slot_acknowledges_it_and_a_sleeping_client_is_none() {
        var laptop = NodeSummary.newBuilder().setNode("laptop").setAgeMillis(90_000).build();
        var gateway = laptop.toBuilder().setNode("smb").setIncarnation(7).setNotifier(NotifierState.getDefaultInstance()).build();
        var here = new SilentNodes();
        assertThat(here.observe(List.of(laptop, gateway.toBuilder().setStopped(true).build()))).isEmpty();
        assertThat(here.observe(List.of(laptop, gateway)).orElseThrow().what()).startsWith("node smb stopped");

        var there = new SilentNodes();
        there.acknowledge(List.of(gateway));
        assertThat(here.observe(List.of(gateway, NodeSummary.newBuilder().addAllAcknowledgedSilences(there.acknowledged()).build())))
                .isEmpty();
    }
}
