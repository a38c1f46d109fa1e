package dev.cairn.it;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/// Replays the series of a real, healthy node to the shipped rules, with their real times. No alert fires until the values of its case
/// change. So a rule fails here if it asks for a name or a label that nodes do not have.
final class AlertReplay {
    private static final Pattern ALERT = Pattern.compile("alert: (\\w+)\n +expr: (.*)");
    private static final Pattern CONDITION = Pattern.compile("name=~?\"([^\"]+)\"");
    /// A healthy node lacks their series. [DashboardTest] and [AlertsTest] raise them.
    private static final Set<String> ELSEWHERE =
            Set.of("CairnEnospcAnswered", "CairnTierBehind", "CairnMirrorBehind", "CairnCriticalInCluster", "CairnWarningInCluster");
    /// For each alert that names no condition: the series that change, their start and their step per minute, and the minutes to wait.
    private static final String CASES = """
            CairnNodeDown          up\\{.*                               0+0        2
            CairnNotReady          cairn_ready.*                         0+0        3
            CairnCritical          .*"commit-failed".*                   1+0        2
            CairnWarning           .*"disk-decaying".*                   1+0        6
            CairnMountSilent       cairn_mount_silent_seconds.*          0+60       2
            CairnSpaceRunningOut   cairn_blocks.*"free".*                1+0        6
            CairnSpaceFullSoon     cairn_blocks.*"used".*                0+1000   400
            CairnSpaceLow          cairn_space_low.*                     1+0        2
            CairnSpaceLowForLong   cairn_space_low.*                     1+0       31
            CairnMergeDebtGrowing  cairn_merge_debt.*                    0+100     25
            CairnCommitSlow        cairn_commit_seconds_bucket.*Inf.*    9999+99   10
            CairnCommitFailing     cairn_commit_failures_total.*         0+1        2
            CairnDeviceFailing     cairn_device_failures_total.*         0+1        2
            CairnDeviceStalled     cairn_device_waiting_seconds.*        0+60       2
            CairnMetadataDamaged   cairn_metadata_damaged_total.*        1+0        1
            """;

    private final String rules = Files.readString(AlertsTest.RULES);
    private final Map<String, String> healthy = new TreeMap<>();

    AlertReplay(Prometheus prometheus, String node) throws IOException {
        for (var series : prometheus.query("{__name__=~'up|cairn_.*',instance='%s'}".formatted(node))) {
            var labels = new TreeMap<>(series.getObject("metric").unwrapped());
            var name = labels.remove("__name__").toString();
            if (rules.contains(name)) {
                healthy.put(labels.entrySet().stream().map(label -> "%s=\"%s\"".formatted(label.getKey(), label.getValue()))
                        .collect(Collectors.joining(",", name + "{", "}")), series.getStringList("value").get(1) + "+0");
            }
        }
    }

    void check(Path dir) throws IOException {
        var tests = new StringBuilder("rule_files: ['%s']\ntests:\n".formatted(AlertsTest.RULES)).append(test("", "", "40", ".+", ""));
        for (var alert : ALERT.matcher(rules).results().filter(found -> !ELSEWHERE.contains(found.group(1))).toList()) {
            var name = alert.group(1);
            var row = CASES.lines().map(line -> line.split(" +", -1)).filter(words -> words[0].equals(name)).findFirst()
                    .or(() -> CONDITION.matcher(alert.group(2)).results().findFirst()
                            .map(found -> new String[] {name, "cairn_condition.*\"(" + found.group(1) + ")\".*", "1+0", "11"}))
                    .orElseThrow(() -> new AssertionError(name + " has no case"));
            tests.append(test(row[1], row[2], row[3], name, "{labels: '{alertname=\"%s\"}', value: 1}".formatted(name)));
        }
        AlertsTest.promtool(Files.writeString(dir.resolve("replay.yml"), tests));
    }

    private String test(String changed, String values, String minutes, String alert, String expected) {
        var text = new StringBuilder("- interval: 1m\n  input_series:\n");
        healthy.forEach((series, usual) ->
                text.append("  - {series: '%s', values: '%sx%s'}\n".formatted(series, series.matches(changed) ? values : usual, minutes)));
        return text + """
                  promql_expr_test:
                  - expr: 'group by (alertname) (ALERTS{alertstate="firing",alertname=~"%s"})'
                    eval_time: %sm
                    exp_samples: [%s]
                """.formatted(alert, minutes, expected);
    }
}
