package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// A dashboard of `deploy/grafana` with one volume and all nodes chosen. It asks Prometheus what Grafana would ask.
record Dashboard(Prometheus prometheus, String name, String volume) {
    private static final Pattern LABEL = Pattern.compile("\\{\\{(\\w+)}}");

    List<String> queries() {
        return panels().flatMap(Dashboard::targets).map(this::query).toList();
    }

    /// A panel's present values by their legends.
    Map<String, Double> panel(String title) {
        var shown = new TreeMap<String, Double>();
        targets(panels().filter(panel -> panel.getString("title").equals(title)).findFirst().orElseThrow()).forEach(target -> {
            for (var series : prometheus.query(query(target))) {
                var labels = series.getObject("metric").unwrapped();
                var legend = LABEL.matcher(target.getString("legendFormat"))
                        .replaceAll(label -> labels.getOrDefault(label.group(1), "").toString());
                var value = series.getStringList("value").get(1);
                assertThat(value).as("%s in '%s'", legend, title).doesNotContain("Inf");
                assertThat(shown.put(legend, Double.valueOf(value))).as("a second %s", legend).isNull();
            }
        });
        return shown;
    }

    /// What Grafana shows as present values, by the panels' titles. Of a query over a range it takes the last value, however old that is.
    Map<String, List<String>> presentValues() {
        var shown = new TreeMap<String, List<String>>();
        panels().filter(panel -> panel.root().render().contains("\"last")).forEach(panel -> targets(panel).forEach(target -> {
            boolean isInstant = target.hasPath("instant") && target.getBoolean("instant");
            for (var series : prometheus.query(isInstant ? query(target) : "last_over_time((" + query(target) + ")[1h:5s])")) {
                shown.computeIfAbsent(panel.getString("title"), _ -> new ArrayList<>()).add(series.getStringList("value").get(1));
            }
        }));
        return shown;
    }

    private Stream<? extends Config> panels() {
        return ConfigFactory.parseFile(Prometheus.DEPLOY.resolve("grafana/" + name + ".json").toFile()).getConfigList("panels").stream()
                .filter(panel -> panel.hasPath("targets"));
    }

    private static Stream<? extends Config> targets(Config panel) {
        return panel.getConfigList("targets").stream();
    }

    private String query(Config target) {
        var query = target.getString("expr").replace("$volume", volume).replace("$instance", ".*")
                .replace("$__rate_interval", Prometheus.RANGE).replace("[7d:10m]", "[5m:1s]");
        assertThat(query).doesNotContain("$");
        return query;
    }
}
