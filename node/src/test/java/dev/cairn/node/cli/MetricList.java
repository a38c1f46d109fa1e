package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Lists the metrics that the sources register. A scrape would need a cluster, and would still lack the series that appear only after a
/// failure. `NodeTest` checks the list against a real scrape.
final class MetricList {
    /// The registering method, the metric's name, and the rest of the statement.
    private static final Pattern REGISTRATION = Pattern.compile(
            "\\b(\\w+\\.builder|gauges\\.add|gauge|server|counter|timer)\\([\\w,\\s]*\"(cairn[._][a-z._]+)\"((?:\"[^\"]*+\"|[^;\"]++)*+);");
    private static final Pattern DESCRIPTION = Pattern.compile("\"([^\"]*)\"");
    private static final Pattern LABEL = Pattern.compile("\"([a-z_]+)\",\\s*(\"[^\"]*\")?");
    private static final Pattern VARIABLE = Pattern.compile("\"[^\"]*\"|(?<=^|,\\s{1,40})(\\w+)(?=,|\\.add\\()");

    private MetricList() {}

    static String tables() throws IOException {
        var ofNode = new TreeMap<String, String>();
        var ofCluster = new TreeMap<String, String>();
        try (var modules = Files.list(Path.of(".."))) {
            for (var sources : modules.map(module -> module.resolve("src/main/java")).filter(Files::isDirectory).toList()) {
                try (var files = Files.walk(sources)) {
                    for (var file : files.filter(Files::isRegularFile).toList()) {
                        var source = Files.readString(file);
                        if (source.contains("import io.micrometer") || source.contains("import io.prometheus")) {
                            addRows(source, file.endsWith("ClusterMetrics.java") ? ofCluster : ofNode);
                        }
                    }
                }
            }
        }
        return table("Of a node", ofNode) + table("Of the cluster", ofCluster);
    }

    private static String table(String heading, Map<String, String> rows) {
        return "\n## " + heading + "\n\n| metric | type | meaning |\n| --- | --- | --- |\n" + String.join("", rows.values());
    }

    private static void addRows(String source, Map<String, String> rows) {
        for (var found : REGISTRATION.matcher(source).results().toList()) {
            var method = found.group(1);
            var type = method.matches(".*[cC]ounter.*") ? "counter" : method.matches("[tT]imer.*") ? "histogram" : "gauge";
            var name = found.group(2).replace('.', '_')
                    + (type.equals("counter") ? "_total" : method.matches("[tT]ime.*") ? "_seconds" : "");
            var arguments = withValues(found.group(3), source.substring(0, found.start()));
            var description = DESCRIPTION.matcher(arguments);
            assertThat(description.find(Math.max(0, arguments.indexOf(".description(")))).as("a description of " + name).isTrue();
            // A helper of the same class may add labels of its own.
            var helper = Pattern.compile("\\w " + method + "\\(String name[^;]*;").matcher(source);
            var labels = new TreeSet<String>();
            LABEL.matcher(arguments + (helper.find() ? helper.group() : "")).results().forEach(label -> labels.add(label.group(1)));
            var series = labels.isEmpty() ? name : name + "{" + String.join(",", labels) + "}";
            rows.put(name, ReferenceTest.row("`" + series + "`", type, description.group(1)));
        }
    }

    /// Replaces the local variables that hold a description or labels by their definitions.
    private static String withValues(String arguments, String before) {
        return VARIABLE.matcher(arguments).replaceAll(use -> Matcher.quoteReplacement(use.group(1) == null ? use.group()
                : Pattern.compile("var " + use.group(1) + " = (\"[^\"]*\"|[lL]abels\\.[^;]*);").matcher(before).results()
                        .reduce((_, later) -> later).map(value -> withValues(value.group(1), before.substring(0, value.start())))
                        .orElse(use.group())));
    }
}
