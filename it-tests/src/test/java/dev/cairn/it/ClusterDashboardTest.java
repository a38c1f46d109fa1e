package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.cairn.it.OwnedCluster.Machine;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// One Prometheus scrapes a cluster of three and a second volume. The panels show each volume once, as `cairn df` does.
@Tag("slow")
@Tag("cluster")
class ClusterDashboardTest {
    private static final List<String> STATES = List.of("Free", "Used", "Held", "Reserved");

    @Test
    void the_panels_agree_with_df_while_nodes_fail() throws IOException {
        DebianTool.assumeInstalled("prometheus", "prometheus");
        DebianTool.assumeInstalled("chromium", "chromium");
        try (var cluster = new OwnedCluster()) {
            var a = cluster.machine("a");
            var b = cluster.machine("b");
            var c = cluster.machine("c");
            var other = cluster.machine("other");
            b.join(a.found("--device", a.disk("disk", 2L << 30)), "--device", b.disk("disk", 2L << 30)).orFail();
            c.join(a.invite(), "--device", c.disk("disk", 2L << 30)).orFail();
            other.up("--data-size", "8G").orFail();
            a.awaitSurvivesOneMachine();
            var nodes = Stream.of(a, b, c, other).map(machine -> status(machine).getString("http")).toArray(String[]::new);
            try (var prometheus = Prometheus.watching(nodes)) {
                var dashboard = new Dashboard(prometheus, "cairn", status(a).getString("fsid"));
                agrees(new Dashboard(prometheus, "cairn", status(other).getString("fsid")), other);
                agrees(dashboard, a, b, c);
                Files.write(a.mount.resolve("file"), new byte[16 << 20]);
                agrees(dashboard, a, b, c);
                Scratch.eventually(() -> assertThat(lastSample(nodes[1], "volume_written_bytes")).as("by a, as b sees it")
                        .isEqualTo(16 << 20));
                Scratch.eventually(() -> showsGrowthDisksAndActors(dashboard, nodes));
                showsFirstRow(dashboard, 0, 1, "none");
                new AlertReplay(prometheus, nodes[0]).check(cluster.scratch.dir);
                if (System.getProperty("cairn.long") != null) {
                    isSilentDuringRollingRestart(cluster, nodes, a, b, c);
                }

                c.kill();
                agrees(dashboard, a, b);
                showsFirstRow(dashboard, 1, 0, "slot-down");
                Scratch.eventually(() -> {
                    assertThat(prometheus.query("cairn_condition{name='slot-down'} == 1")).hasSize(2);
                    assertThat(prometheus.query("ALERTS{alertstate='firing',name='slot-down'}"))
                            .extracting(alert -> alert.getString("metric.volume")).containsExactly(dashboard.volume());
                });

                showsOneDeadMachine(b, c, nodes[1]);

                a.kill();
                Scratch.eventually(() -> {
                    assertThat(status(b).hasPath("cluster.last_known.space")).isTrue();
                    assertThat(dashboard.panel("Free")).as("unknown, and not 0").isEmpty();
                    assertThat(dashboard.panel("Health")).containsEntry("health", 3.0);
                });
            }
            var browser = new Chromium(nodes[1], 1200, 1500);
            assertThat(browser.document()).contains("GiB free", "Last known, ").contains("disk unknown", "was in")
                    .doesNotContain("Survives");
            browser.screenshot(Path.of("target", "page-without-server.png").toAbsolutePath());
            b.kill();
        }
    }

    private static void showsOneDeadMachine(Machine viewer, Machine dead, String page) throws IOException {
        var start = "cairn up --state " + dead.state.dir();
        Scratch.eventually(() -> {
            var problems = viewer.status().replaceFirst("(?s).*?\nproblem ", "");
            assertThat(problems).containsSubsequence("has not answered for", start, "cairn invite", "consequence: slot-down",
                    "consequence: device-out", "consequence: too-few-copies").doesNotContain("\nproblem ");
            assertThat(viewer.cairn("status", "--events", "--state", viewer.state.dir()).out())
                    .contains("stopped reporting", "slot-down began", "device-out began");
        });
        for (int width : new int[] {1200, 390}) {
            assertThat(new Chromium(page, width, 900).document()).containsOnlyOnce("class=\"condition ")
                    .containsSubsequence(start, "Consequences", "device-out", "machine fault", "disk out", "/disk</span>",
                            "Recent events", "stopped reporting", "id=\"term-placed\"");
        }
    }

    private static void showsFirstRow(Dashboard dashboard, double health, double machines, String condition) {
        Scratch.eventually(() -> {
            assertThat(dashboard.panel("Health")).containsEntry("health", health);
            assertThat(dashboard.panel("Conditions")).containsEntry(condition, health);
            assertThat(dashboard.panel("Survives")).containsEntry("machines", machines);
        });
        for (var title : List.of("Health", "Nodes answering", "Conditions", "Survives", "Time left of the repair", "Latency")) {
            System.out.printf("%s: %s%n", title, dashboard.panel(title));
        }
    }

    /// With a client, and with the rules' real times.
    private static void isSilentDuringRollingRestart(OwnedCluster cluster, String[] nodes, Machine... machines) throws IOException {
        var client = cluster.machine("client");
        var first = machines[0];
        client.cairn("mount", "-o", "secret=%s,state=%s".formatted(first.state.dir().resolve("secret"), client.state.dir()),
                first.listen + ":/", Files.createDirectories(client.mount)).orFail();
        var all = Stream.concat(Stream.of(nodes), Stream.of(status(client).getString("http"))).toArray(String[]::new);
        try (var prometheus = Prometheus.watching(rules -> rules, all)) {
            Scratch.eventually(() -> assertThat(prometheus.query("cairn_ready == 1")).hasSameSizeAs(all));
            Stream.of(machines).forEach(machine -> machine.cairn("restart", machine.mount).orFail());
            // The forecast is pending, because the test has just written a file.
            Scratch.eventually(() -> assertThat(prometheus.query("ALERTS{alertname!='CairnSpaceFullSoon'}")).isEmpty());
            assertThat(prometheus.query("max_over_time(ALERTS{alertstate='firing'}[1h])")).isEmpty();
        }
        client.cairn("down", client.mount).orFail();
    }

    private static void showsGrowthDisksAndActors(Dashboard dashboard, String[] nodes) {
        assertThat(dashboard.panel("Days until full").get("data")).isStrictlyBetween(0.0, 1.0);
        assertThat(dashboard.panel("Low flags")).isEqualTo(Map.of("data", 0.0, "metadata", 0.0));
        assertThat(dashboard.panel("Fill of each disk").values()).hasSize(3).allMatch(fill -> fill > 0 && fill < 0.5);
        var waits = new Dashboard(dashboard.prometheus(), "cairn-details", dashboard.volume()).panel("Mean wait in the mailbox");
        for (var actor : List.of("coordinator", "allocator", "storage", "server")) {
            assertThat(nodes).as("nodes with a busy %s", actor).anyMatch(node -> waits.getOrDefault(actor + " " + node, 0.0) > 0);
        }
    }

    private static long lastSample(String node, String column) throws IOException {
        try (var body = URI.create("http://" + node + "/history").toURL().openStream()) {
            var history = ConfigFactory.parseString(new String(body.readAllBytes(), StandardCharsets.UTF_8));
            var row = (List<?>) history.getAnyRefList("rows").getLast();
            return ((Number) row.get(history.getStringList("columns").indexOf(column))).longValue();
        }
    }

    private static Config status(Machine machine) {
        return ConfigFactory.parseString(machine.cairn("status", "--json", "--state", machine.state.dir()).out());
    }

    /// Each mount counts the blocks in its own hand as free, so the panels can equal the `df` of only one machine.
    private static void agrees(Dashboard dashboard, Machine... machines) {
        for (var title : List.of("Data", "Metadata")) {
            var kind = title.toLowerCase(Locale.ROOT);
            Scratch.eventually(() -> {
                var df = Stream.of(machines).map(machine -> df(machine, kind)).toList();
                var bands = dashboard.panel(title);
                assertThat(df).as("cairn df of each machine").contains(bands);
                STATES.forEach(state -> assertThat(dashboard.panel(state)).containsEntry(kind, bands.get(state.toLowerCase(Locale.ROOT))));
                System.out.printf("%s: the panels show %s, and cairn df %s%n", kind, bands, df);
            });
        }
    }

    private static Map<String, Double> df(Machine machine, String kind) {
        var row = ConfigFactory.parseString(machine.cairn("df", "--json", machine.mount).orFail().out()).getConfig(kind);
        var bytes = new TreeMap<String, Double>();
        STATES.stream().map(state -> state.toLowerCase(Locale.ROOT))
                .forEach(state -> bytes.put(state, row.getDouble(state) * (kind.equals("data") ? 4096 : 65_536)));
        return bytes;
    }
}
