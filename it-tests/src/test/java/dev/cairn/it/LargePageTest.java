package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.cairn.node.cluster.MachineRows;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.text.Json;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The page with a made-up report of 30 machines, 360 disks and 100 clients. It leaves pictures in `target`.
@Tag("slow")
class LargePageTest {
    private static final int SCREEN_HEIGHT = 1080;

    private volatile String status = "";

    private static NodeReport.Builder site() {
        var report = NodeReport.newBuilder().setFsid("19b6bf9914c53c98").setVersion("0.9.0").setUptimeSeconds(3_000_000).setTerm(4);
        report.getSpaceBuilder().getDataBuilder().setBlockBytes(4096).setTotal(860L << 30).setUsed(731L << 30).setFree(129L << 30);
        report.getSpaceBuilder().getMetadataBuilder().setBlockBytes(65_536).setTotal(64 << 20).setUsed(20 << 20).setFree(44 << 20);
        var cluster = report.getClusterBuilder().setNode("store01").setHealth("warning").setServerAnswers(true).setTiersKnown(true);
        var copies = cluster.getCopiesBuilder().setDataForm("4+2").setMetadataCopies(3).setSurvives("any one device");
        copies.setUnderprotectedBytes(1L << 40).getParityBuilder();
        for (int nr = 0; nr < 130; nr++) {
            var name = nr < 30 ? "store%02d".formatted(nr + 1) : "render%03d".formatted(nr - 29);
            cluster.addNodesBuilder().setNode(name).setState("up").setVersion("0.9.0");
            cluster.addMountsBuilder().setNode(name).setRid("%016x".formatted(nr)).setDir("/archive").setLocks(12)
                    .setState(nr == 70 || nr == 111 ? "silent" : "serving");
            for (int bay = 0; nr < 30 && bay < 12; bay++) {
                copies.addDevicesBuilder().setNr(nr * 12 + bay).setNode(name).setPath("/dev/sd" + (char) ('b' + bay)).setState("in")
                        .setSizeBytes(16_000_000_000_000L).getDiskBuilder().setSerial("ZL2A" + (nr * 12 + bay)).setLatencyMicros(8000);
            }
            if (nr < 5) {
                cluster.addSlotsBuilder().setNr(nr).setNode(name).setAddress(name + ":7400").setState("up").setHasServer(nr == 1);
            }
        }
        cluster.getFilesInUseBuilder().addDeletedBuilder().setNode("render007").setBytes(212L << 30);
        cluster.addConditionsBuilder().setName("disk-decaying").setSeverity("warning").addNodes("store09")
                .setWhat("ZL2A100 has 24 more reallocated sectors").setAction(Condition.Name.DISK_DECAYING.action)
                .addSubjects(Subject.Kind.SERIAL.named("ZL2A100").message());
        return report;
    }

    private static void loseMachine(ClusterReport.Builder cluster, int nr) {
        var name = cluster.getNodesBuilder(nr).setState("stale").setReportAgeMillis(42_000).getNode();
        var out = cluster.addConditionsBuilder().setName("device-out").setSeverity("warning").setConsequence(true).addNodes("store01");
        for (var disk : cluster.getCopiesBuilder().getDevicesBuilderList().subList(nr * 12, nr * 12 + 12)) {
            out.addSubjects(Subject.Kind.DEVICE.named(disk.setState("out").getNr()).on(name).because(Subject.Cause.MACHINE_DOWN).message());
        }
        out.setWhat("out: " + Subject.explain(out.getSubjectsList()));
        cluster.getOutageBuilder().addNodes(name).setSeverity("warning").setWhat(name + " has not answered for 42 s")
                .setAction("On the machine of " + name + ", 'cairn up --state /var/lib/cairn/archive /archive' starts its node");
    }

    private void publish(NodeReport.Builder report) {
        report.getClusterBuilder().clearMachines().addAllMachines(MachineRows.of(report.getCluster()));
        status = Json.pretty(report);
    }

    private void serve(HttpExchange exchange) throws IOException {
        var path = exchange.getRequestURI().getPath();
        try (exchange; var file = MachineRows.class.getResourceAsStream("/dev/cairn/node" + (path.equals("/") ? "/page.html" : path))) {
            var body = switch (path) {
                case "/status" -> status.getBytes(StandardCharsets.UTF_8);
                case "/history" -> "{\"interval_seconds\": 5, \"rows\": []}".getBytes(StandardCharsets.UTF_8);
                default -> file.readAllBytes();
            };
            exchange.getResponseHeaders().set("Content-Type", path.endsWith(".js") ? "text/javascript" : "text/html");
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
        }
    }

    @Test
    void all_machines_fit_one_screen_with_the_faults_first() throws IOException {
        DebianTool.assumeInstalled("chromium", "chromium");
        var report = site();
        publish(report);
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0, "/", this::serve);
        server.start();
        var chromium = new Chromium("127.0.0.1:" + server.getAddress().getPort(), 1200, SCREEN_HEIGHT);
        try (var scratch = new Scratch(); var page = new BrowserTab(chromium, scratch.folder("profile"))) {
            Scratch.eventually(() -> assertThat(page.text(".machine")).contains("store09", "device 100: disk-decaying"));
            page.click("[data-key=store23] summary");
            page.select("[data-key=store23] td .id");
            loseMachine(report.getClusterBuilder(), 22);
            publish(report);
            Scratch.eventually(() -> assertThat(page.text(".machine")).contains("store23", "down", "all 12 devices: out", "ZL2A264"));
            assertThat(page.selection()).as("in a row that has moved to the top").isEqualTo("/dev/sdb");
            page.screenshot(Path.of("target", "page-details.png"), "#machines");
            page.click(".machine summary");
            page.hover("h1");
            page.screenshot(Path.of("target", "page-360.png"), "#data");
            assertThat(page.evaluate("document.querySelectorAll('#machines .disk').length").getAsInt()).isEqualTo(360);
            assertThat(page.text("#machines")).contains("render041", "98 more clients", "212 GiB on render007").doesNotContain("render001");
            assertThat(page.bottom("#machines")).isLessThan(SCREEN_HEIGHT);

            page.resize(390, 800);
            page.screenshot(Path.of("target", "page-phone.png"), "[data-key=store04]");
            assertThat(page.evaluate("document.documentElement.scrollWidth").getAsInt()).isEqualTo(390);

            status = "{\"cluster\": {}}";
            Scratch.eventually(() -> assertThat(page.text("#silence")).contains("outdated", "cannot be drawn"));
            for (var node : report.getCluster().getNodesList()) {
                report.getClusterBuilder().addConditionsBuilder().setName("heap-low").setWhat("<i>small").addNodes(node.getNode());
            }
            publish(report);
            Scratch.eventually(() -> assertThat(page.text("#trouble")).contains("<i>small", "128 more of heap-low"));
            assertThat(page.text("#silence")).isEmpty();
        } finally {
            server.stop(0);
        }
    }
}
