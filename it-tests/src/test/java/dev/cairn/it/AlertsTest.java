package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Condition.Severity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Prometheus' own rule engine proves that every health condition raises an alert. The cases come from [Name], so they include
/// conditions that are added later.
@Tag("slow")
class AlertsTest {
    static final Path RULES = Prometheus.DEPLOY.resolve("prometheus/cairn.rules.yml");

    @TempDir
    Path dir;

    @BeforeAll
    static void needsPromtool() {
        DebianTool.assumeInstalled("promtool", "prometheus");
    }

    @Test
    void every_condition_raises_an_alert_and_a_critical_one_pages() throws IOException {
        var series = new StringBuilder();
        var checks = new StringBuilder("      - {expr: ALERTS, eval_time: 0m, exp_samples: []}\n");
        // Each case has a label or a job of its own, which its alerts inherit. The scraped nodes name no volume, as in version 0.4.
        for (var name : Name.values()) {
            var labels = "name=\"%s\",severity=\"%s\"".formatted(name.text(), name.severity.name().toLowerCase(Locale.ROOT));
            var scraped = "job=\"cairn\",case=\"%s\"".formatted(name.text());
            var notScraped = "job=\"%s\",node=\"other\"".formatted(name.text());
            series.append(ownSeries(name, scraped + ",instance=\"%s\"".formatted(name.text()), labels))
                    .append(series("cairn_volume_info", "job=\"%s\",volume=\"one\"".formatted(name.text()), "1x11"))
                    .append(series("cairn_node_condition", notScraped + "," + labels, "_ 1x10"));
            checks.append(fires(name, scraped)).append(fires(name, notScraped));
        }
        promtool(Files.writeString(dir.resolve("conditions.yml"),
                "rule_files: ['%s']\ntests:\n  - interval: 1m\n    input_series:\n%s    promql_expr_test:\n%s"
                        .formatted(RULES, series, checks)));
    }

    @Test
    void the_examples_beside_the_rules_hold() {
        promtool(RULES.resolveSibling("cairn.rules.test.yml"));
    }

    @Test
    void alerts_and_notifications_agree_on_what_concerns_the_whole_volume() throws IOException {
        var ofVolume = Pattern.compile("instance_condition\\{name=~\"(.*?)\"").matcher(Files.readString(RULES)).results()
                .findFirst().orElseThrow().group(1);
        assertThat(Name.values()).extracting(Name::text).allMatch(name -> name.matches(ofVolume) == ClusterConditions.isShared(name));
    }

    /// What a scrape shows while the condition holds.
    private static String ownSeries(Name name, String target, String labels) {
        var condition = series("cairn_condition", target + "," + labels, "0 1x10");
        return switch (name) {
            case NOT_RUNNING, NOT_ANSWERING -> series("up", target, "1 0x10");
            case METADATA_LOW, DATA_LOW -> condition + series("cairn_space_low", target, "0 1x10");
            case TIER_BEHIND -> condition + series("cairn_tier_lag_seconds", target, "3600+60x11")
                    + series("cairn_tier_lag_limit_seconds", target, "3600x11");
            case MIRROR_BEHIND -> condition + series("cairn_mirror_age_seconds", target, "3600+60x11")
                    + series("cairn_mirror_age_limit_seconds", target, "3600x11");
            default -> condition;
        };
    }

    private static String series(String metric, String labels, String values) {
        return "      - {series: '%s{%s}', values: '%s'}\n".formatted(metric, labels, values);
    }

    private static String fires(Name name, String target) {
        return """
                      - expr: 'group(ALERTS{alertstate="firing",severity=~"%s",%s})'
                        eval_time: 11m
                        exp_samples: [{labels: '{}', value: 1}]
                """.formatted(name.severity == Severity.CRITICAL ? "page" : "page|ticket", target);
    }

    static void promtool(Path cases) {
        var ran = TestVolume.shell("promtool test rules '" + cases + "'");
        assertThat(ran.code()).as("%s%s", ran.out(), ran.err()).isZero();
    }
}
