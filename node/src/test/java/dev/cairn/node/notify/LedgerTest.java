package dev.cairn.node.notify;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterNode;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.NotifierState;
import dev.cairn.text.Json;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class LedgerTest {
    private final Ledger ledger = new Ledger();
    private long nowSeconds;

    private static ClusterReport.Builder well() {
        return ClusterReport.newBuilder().setServerAnswers(true).setTiersKnown(true);
    }

    private static ClusterReport.Builder with(String name, String what) {
        return well().addConditions(row(name, what).addNodes("a"));
    }

    /// As an older node reports it. `MailHistoryTest` has the reports of this version.
    private static ClusterCondition.Builder row(String name, String what) {
        return ClusterConditions.row(ConditionReport.newBuilder().setName(name).setWhat(what).build());
    }

    private List<String> during(long seconds, ClusterReport.Builder cluster) {
        var sent = new ArrayList<String>();
        for (long end = nowSeconds + seconds; nowSeconds < end; nowSeconds += 10) {
            var changes = ledger.observe(cluster.build(), Ledger.HOLD, TimeUnit.SECONDS.toNanos(nowSeconds), nowSeconds);
            changes.forEach(change -> sent.add(change.kind() + " " + change.name()));
            ledger.sent(changes);
        }
        return sent;
    }

    @Test
    void every_condition_gives_one_message_when_it_begins_has_lasted_a_day_and_ends() {
        for (var name : Stream.of(Name.values()).map(Name::text).toList()) {
            assertThat(during(200, with(name, "3G left"))).containsExactly("PROBLEM " + name);
            assertThat(during(200, with(name, "2G left"))).isEmpty();
            nowSeconds += Ledger.REMINDER.toSeconds();
            assertThat(during(200, with(name, "1G left"))).containsExactly("REMINDER " + name);
            assertThat(during(200, well())).containsExactly("RESOLVED " + name);
        }
    }

    @Test
    void each_crash_is_told_at_once_until_the_node_keeps_crashing() {
        for (int nr = 1; nr < 9; nr++) {
            var cluster = with("node-crashed", "the node crashed at about 2027-01-01T12:00:0%dZ: it was killed".formatted(nr));
            if (nr >= 3) {
                cluster.addConditions(row("crash-loop", "").addNodes("a"));
            }
            assertThat(during(10, cluster))
                    .isEqualTo(nr < 3 ? List.of("PROBLEM node-crashed") : nr == 3 ? List.of("PROBLEM crash-loop") : List.of());
        }
    }

    @Test
    void a_rolling_restart_is_no_news_but_a_second_disk_is() {
        for (int slot = 0; slot < 3; slot++) {
            assertThat(during(40, with("slot-down", "missing: slot " + slot))).isEmpty();
        }
        assertThat(during(200, with("device-out", "out: device 1"))).containsExactly("PROBLEM device-out");
        assertThat(during(200, with("device-out", "out: device 1, device 4"))).containsExactly("PROBLEM device-out");
    }

    @Test
    void a_condition_of_the_volume_is_no_news_when_another_node_reports_it() {
        for (var name : List.of("data-low", "scrub-overdue", "reserve-missing")) {
            assertThat(during(200, with(name, ""))).contains("PROBLEM " + name);
            assertThat(during(200, well().addConditions(row(name, "").addNodes("b")))).isEmpty();
        }
    }

    @Test
    void a_dead_disk_is_told_although_the_server_stalls_every_minute() {
        assertThat(during(40, with("device-out", "out: device 1"))).isEmpty();
        assertThat(during(10, well().setServerAnswers(false))).isEmpty();
        assertThat(during(40, with("device-out", "out: device 1"))).containsExactly("PROBLEM device-out");
    }

    @Test
    void a_silent_node_or_server_resolves_nothing() {
        assertThat(during(200, with("disk-decaying", "sdb"))).hasSize(1);
        assertThat(during(200, well().setServerAnswers(false))).isEmpty();
        assertThat(during(200, well().addNodes(ClusterNode.newBuilder().setNode("a").setState("stale")))).isEmpty();
        assertThat(during(200, well())).containsExactly("RESOLVED disk-decaying");
    }

    private static ClusterReport.Builder typed(Condition... conditions) {
        return well().addAllConditions(
                Stream.of(conditions).map(one -> ClusterConditions.row(one.report()).addNodes("a").build()).toList());
    }

    @Test
    void an_upgrade_repeats_no_message_and_misses_no_later_one() throws IOException {
        ledger.merge(Json.read("""
                {"told": {"device-out": {"serial": "3", "subjects": ["device 1"]}, "mirror-behind": {"serial": "1", "subjects": ["volume"]},
                          "device-error": {"serial": "1", "subjects": ["node a"]}, "data-low": {"serial": "2"},
                          "node-crashed": {"serial": "1", "subjects": ["node a", "crashed at about 2027-01-01T12:00:00Z"]}}}
                """, NotifierState.newBuilder()).getToldMap());
        var out = new Condition(Name.DEVICE_OUT, "").about(Subject.Kind.DEVICE.named(1).because(Subject.Cause.FAILED));
        var late = new Condition(Name.MIRROR_BEHIND, "").about(Subject.Kind.MIRROR.named("far"));
        var error = new Condition(Name.DEVICE_ERROR, "").about(Subject.Kind.DISK.named("/dev/sdb"));
        var crash = new Condition(Name.NODE_CRASHED, "").about(Subject.Kind.CRASH.named("2027-01-01T12:00:00Z"));
        assertThat(during(200, typed(out, late, crash).addConditions(row("device-error", "it fails").addNodes("a")))).isEmpty();
        assertThat(during(200, typed(out, late, crash, error))).isEmpty();
        assertThat(during(200, typed(out, late, crash, late.about(Subject.Kind.MIRROR.named("near")))))
                .containsExactly("PROBLEM mirror-behind", "RESOLVED device-error");
    }

    @Test
    void an_older_node_finds_its_labels_in_the_entries() {
        during(200, typed(new Condition(Name.DEVICE_OUT, "out: devices 1, 2, 3")
                        .about(Stream.of(1, 2, 3).map(Subject.Kind.DEVICE::named).toList()),
                new Condition(Name.SLOTS_MISSING, "missing: slot 1 at b, slot 2 at c")));
        assertThat(ledger.told().get("device-out").getSubjectsList()).contains("device 1", "device 2", "device 3");
        assertThat(ledger.told().get("slots-missing").getSubjectsList()).contains("node a", "slot 1", "slot 2");
    }
}
