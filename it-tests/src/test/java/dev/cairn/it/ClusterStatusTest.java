package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.cairn.node.config.Advice;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterMount;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.RunningNode;
import dev.cairn.proto.TierSummary;
import dev.cairn.text.Json;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Three slots and a served mount, as `status`, the metrics and the page show them while nodes leave, die and hang.
@Tag("slow")
@Tag("cluster")
class ClusterStatusTest {
    private static final Duration LIMIT = Duration.ofSeconds(100);
    /// The served mount's directory, and a tier. A page that took the name for markup would have an element `i`.
    private static final String MARKUP = "<i id=x>";

    private final Scratch scratch;
    private final int port = Scratch.freePort();
    private final Path meta;
    private final Path data;

    ClusterStatusTest() throws IOException {
        scratch = new Scratch();
        meta = scratch.file("meta", 256 << 20);
        data = scratch.file("data", 256 << 20);
    }

    @Test
    void every_node_shows_the_whole_cluster_and_what_it_does_not_know() throws Exception {
        DebianTool.assumeInstalled("chromium", "chromium");
        DebianTool.assumeInstalled("promtool", "prometheus");
        try (scratch) {
            start();
            showsWhatOtherMachinesHaveDone();
            dropsAMountThatHasEnded();
            showsASlotThatIsDown();
            saysWhatIsUnknownWithoutAMajority();
            printsTheCommandThatBringsTheSlotBack();
        }
    }

    private void start() throws IOException {
        cairn("mkfs", "-A", "-Q", "0,127.0.0.1," + port, "-Q", "1,127.0.0.2," + port, "-Q", "2,127.0.0.3," + port, meta, data).orFail();
        var starts = new ArrayList<CompletableFuture<TestVolume.Ran>>();
        for (int slot = 0; slot < 3; slot++) {
            starts.add(mount("m" + slot, "m" + slot, data.toString(), "quorum_slot_nr=%d,metadev_path=%s".formatted(slot, meta)));
        }
        starts.forEach(start -> start.join().orFail());
        mount("guest", MARKUP, "127.0.0.1:%d:/".formatted(port), "secret=" + state("m0").resolve("secret")).join().orFail();
    }

    private void showsWhatOtherMachinesHaveDone() throws IOException {
        var tier = Files.createDirectories(dir("m1").resolve(".cairn/tiers/" + MARKUP));
        Files.createFile(tier.resolve("policy.conf"));
        cairn("snapshot", "create", "monday", dir("m1")).orFail();
        cairn("scrub", "start", dir("m2")).orFail();
        for (var node : List.of("m0", "guest")) {
            await(node, cluster -> {
                assertThat(cluster.getHealth()).isEqualTo("ok");
                assertThat(cluster.getUnknownList()).isEmpty();
                assertThat(cluster.getSlotsList()).extracting(ClusterSlot::getNode, ClusterSlot::getState)
                        .containsExactly(tuple("m0", "up"), tuple("m1", "up"), tuple("m2", "up"));
                assertThat(cluster.getSlotsList()).filteredOn(ClusterSlot::getHasServer).hasSize(1);
                assertThat(cluster.getMountsList()).extracting(ClusterMount::getDir)
                        .containsExactlyElementsOf(Stream.of(MARKUP, "m0", "m1", "m2").map(name -> dir(name).toString()).toList());
                assertThat(cluster.getSnapshots().getNewest().getName()).isEqualTo("monday");
                assertThat(cluster.getLastScrub().getNode()).isEqualTo("m2");
                assertThat(cluster.getTiersList()).extracting(TierSummary::getName).containsExactly(MARKUP);
            });
        }
        var rid = report("m1").getMounts(0).getRid();
        Awaitility.await().atMost(LIMIT).until(() -> get("guest", "/status").contains("\"rid_hex\": \"" + rid + "\""));
        var metrics = awaitMetrics("guest");
        assertThat(metrics).contains(slotUp(2) + " 1.0", "cairn_mount_serving{node=\"m1\",rid=\"" + rid + "\"} 1.0", "cairn_snapshots 1.0");
        var ours = Files.write(scratch.dir.resolve("metrics"),
                metrics.lines().filter(line -> line.matches("(# \\w+ )?cairn_(slot|mount|node|last)_.*")).toList());
        TestVolume.shell("promtool check metrics < '" + ours + "'").orFail();
    }

    private void dropsAMountThatHasEnded() throws IOException {
        cairn("umount", dir("m2")).orFail();
        await("m0", cluster -> assertThat(cluster.getMountsList()).extracting(ClusterMount::getNode).containsExactly("guest", "m0", "m1"));
        Scratch.eventually(() ->
                assertThat(awaitMetrics("m0")).contains("cairn_mount_locks{node=\"m1\"").doesNotContain("cairn_mount_locks{node=\"m2\""));
    }

    private void showsASlotThatIsDown() throws IOException {
        await("guest", cluster -> {
            assertThat(cluster.getSlots(2).getState()).isEqualTo("down");
            assertThat(cluster.getConditionsList()).extracting(ClusterCondition::getName).containsExactly("slot-down");
        });
        Scratch.eventually(() ->
                assertThat(cairn("status", "--state", state("guest")).out()).contains("health     warning", "has the server",
                "2 at 127.0.0.3:%d, MISSING, node m2".formatted(port), "slot-down: ", "the newest is monday", "ago on m2: "));
        Scratch.eventually(() -> assertThat(get("guest", "/metrics"))
                .contains(slotUp(2) + " 0.0", "cairn_condition{name=\"slot-down\",severity=\"warning\"} 1.0"));
        Scratch.eventually(() -> assertThat(new Chromium(http("guest"), 1200, 900).document())
                .contains("slot-down", "What to do", "2 of 3 up", "slot trouble", dir("m1").toString(), "newest: monday", "It ran on m2")
                .contains(scratch.dir + "/&lt;i id=x&gt;", "fact \">&lt;i id=x&gt;").doesNotContain("<i id="));
    }

    private void saysWhatIsUnknownWithoutAMajority() throws IOException {
        signal("m1", "STOP");
        try {
            await("m0", cluster -> {
                assertThat(cluster.getServerAnswers()).isFalse();
                assertThat(cluster.getUnknownList()).anyMatch(text -> text.startsWith("the server does not answer"))
                        .anyMatch(text -> text.startsWith("node m1 last reported"));
                assertThat(cluster.getMountsList()).extracting(ClusterMount::getNode, ClusterMount::getState)
                        .containsExactly(tuple("guest", "not-serving"), tuple("m0", "not-serving"), tuple("m1", "unknown"));
                assertThat(cluster.getConditionsList()).anyMatch(condition -> condition.getName().equals("server-unreachable")
                        && condition.getNodesList().equals(List.of("guest")));
                assertThat(cluster.getSnapshots().getCount()).isEqualTo(1);
            });
            var listing = new ProcessBuilder("ls", dir(MARKUP).resolve("none").toString()).start();
            await("m0", cluster -> assertThat(cluster.getMounts(0).getWaitsList()).as("waits of the guest").isNotEmpty());
            assertThat(get("m0", "/metrics")).contains("cairn_server_answers 0.0").doesNotContain("cairn_mount_locks");
            // The command gives a node five seconds.
            assertThat(cairn("status", "--state", state("m0")).out())
                    .contains("unknown    the server does not answer", "on guest: server-unreachable", " has waited for ");
            listing.destroyForcibly();
        } finally {
            signal("m1", "CONT");
        }
    }

    private void printsTheCommandThatBringsTheSlotBack() {
        Callable<Optional<String>> look = () -> report("guest").getCluster().getConditionsList().stream().map(ClusterCondition::getAction)
                .filter(action -> action.contains("On the machine of m2, ")).findFirst();
        var remedy = Awaitility.await().atMost(LIMIT).until(look, Optional::isPresent).orElseThrow();
        TestVolume.typed(Advice.commandsIn(remedy).getLast()).orFail();
        await("guest", cluster -> assertThat(cluster.getSlotsList()).extracting(ClusterSlot::getState).containsExactly("up", "up", "up"));
    }

    /// A busy machine's server may miss one scrape.
    private String awaitMetrics(String node) {
        return Awaitility.await().atMost(LIMIT).until(() -> get(node, "/metrics"), text -> text.contains("cairn_server_answers 1.0"));
    }

    private String slotUp(int nr) {
        return "cairn_slot_up{address=\"127.0.0.%d:%d\",slot=\"%d\"}".formatted(nr + 1, port, nr);
    }

    private void await(String node, Consumer<ClusterReport> check) {
        Awaitility.await().atMost(LIMIT).pollInterval(Duration.ofMillis(300)).untilAsserted(() -> check.accept(report(node).getCluster()));
    }

    private NodeReport report(String node) throws IOException {
        return Json.read(get(node, "/status"), NodeReport.newBuilder()).build();
    }

    private String get(String node, String path) throws IOException {
        try (InputStream body = URI.create("http://" + http(node) + path).toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    private String http(String node) throws IOException {
        return running(node).getHttp();
    }

    private void signal(String node, String signal) throws IOException {
        TestVolume.shell("kill -%s %d".formatted(signal, running(node).getPid())).orFail();
    }

    private RunningNode running(String node) throws IOException {
        return Json.read(Files.readString(state(node).resolve("running.json")), RunningNode.newBuilder()).build();
    }

    private CompletableFuture<TestVolume.Ran> mount(String node, String dir, String source, String options) throws IOException {
        Files.writeString(scratch.folder("state-" + node).resolve("node_id"), node);
        var point = scratch.folder(dir);
        return CompletableFuture.supplyAsync(() -> cairn("mount", "-o", options + ",state=" + state(node), source, point),
                task -> Thread.ofPlatform().start(task));
    }

    private Path dir(String name) {
        return scratch.dir.resolve(name);
    }

    private Path state(String node) {
        return dir("state-" + node);
    }

    private static TestVolume.Ran cairn(Object... arguments) {
        return TestVolume.cairn(LIMIT, TestVolume.SHORT_LIVED, arguments);
    }
}
