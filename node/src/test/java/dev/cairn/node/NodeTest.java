package dev.cairn.node;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.TestPorts;
import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.crash.CrashWatch;
import dev.cairn.node.restart.Handover;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.NodeReport;
import dev.cairn.util.ImpatientWorkers;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

/// A node with a small volume in this process, asked through its HTTP as monitoring would.
@Tag("slow")
class NodeTest {
    private static final int DATA_BLOCKS = 4096;

    @TempDir
    Path dir;
    private final HttpClient client = HttpClient.newHttpClient();
    private StateDirectory state;
    private Path mount;
    private Node node;
    private java.nio.channels.FileLock lock;

    @BeforeEach
    void makeVolume() throws Exception {
        state = new StateDirectory(Files.createDirectory(dir.resolve("state")));
        mount = Files.createDirectory(dir.resolve("mnt"));
        lock = state.lock().orElseThrow();
        try (var meta = new RandomAccessFile(state.metaImage().toFile(), "rw"); var data = new RandomAccessFile(state.dataImage().toFile(), "rw")) {
            meta.setLength(64 << 20);
            data.setLength(DATA_BLOCKS * 4096L);
        }
        var slot = "0,127.0.0.1," + TestPorts.reserve();
        var environment = new Environment(System.out, System.err, Map.of(), dir, (_, _) -> null);
        assertThat(Commands.run(environment, "mkfs", "-A", "--exclusive", "-Q", slot, state.metaImage().toString(), state.dataImage().toString())).isZero();
    }

    private void start(boolean stopWhenUnmounted) throws Exception {
        node = Node.start(new NodeConfig(state.dir(), OptionalInt.of(0), new NodeConfig.Devices(state.metaImage(), state.dataImage()),
                List.of(new NodeConfig.Mount(mount, false, false)), NodeConfig.Http.DEFAULT, stopWhenUnmounted, 0, NodeConfig.LogLevel.WARN,
                Optional.empty(), Optional.empty()), state, new MountPoints(state.dir().resolve("mounts")), new Handover(state),
                new CrashWatch(state, new RunningNodes(state.dir())), _ -> {});
        assertReady();
    }

    /// At once: a service manager hears that the node is ready as soon as it has started.
    private void assertReady() throws Exception {
        assertThat(get("/health").statusCode()).isEqualTo(200);
        assertThat(get("/ready").statusCode()).isEqualTo(200);
    }

    @AfterEach
    void stop() throws Exception {
        if (node != null) node.close();
        lock.release();
    }

    private void unmountBehindItsBack() throws Exception {
        var command = ThisUser.isRoot() ? List.of("umount", "-i", mount.toString()) : List.of("fusermount3", "-u", mount.toString());
        assertThat(new ProcessBuilder(command).start().waitFor()).isZero();
    }

    private HttpResponse<String> get(String path) throws Exception {
        var uri = URI.create("http://" + state.running().orElseThrow().http() + path);
        return client.send(HttpRequest.newBuilder(uri).build(), HttpResponse.BodyHandlers.ofString());
    }

    private HttpResponse<String> post(String path, String token) throws Exception {
        var uri = URI.create("http://" + state.running().orElseThrow().http() + path);
        var request = HttpRequest.newBuilder(uri).POST(HttpRequest.BodyPublishers.noBody());
        if (token != null) request.header("Authorization", "Bearer " + token);
        return client.send(request.build(), HttpResponse.BodyHandlers.ofString());
    }

    private HttpResponse<String> order(String path) throws Exception {
        return post(path, state.token());
    }

    @Test
    void the_manual_lists_each_series_with_its_labels() throws Exception {
        start(false);
        await().until(() -> get("/metrics").body().contains("cairn_server_answers 1"));
        var series = get("/metrics").body().lines().filter(line -> line.startsWith("cairn_") && !line.contains("_seconds_bucket"))
                .map(line -> "| `" + line.replaceAll("=\"[^\"]*\"| \\S+$|(?<=_seconds)_(count|sum|max)", "") + "` |").distinct().toList();
        var page = Files.readString(Path.of("../docs/reference/metrics.md"));
        assertThat(series).filteredOn(row -> !page.contains(row)).isEmpty();
    }

    @Test
    void status_and_metrics_say_everything() throws Exception {
        start(false);
        var status = ConfigFactory.parseString(get("/status").body());
        assertThat(status.getString("health")).isEqualTo("ok");
        assertThat(status.getLong("pid")).isEqualTo(ProcessHandle.current().pid());
        assertThat(status.getInt("slot")).isZero();
        assertThat(status.getLong("term")).isPositive();
        assertThat(status.getConfigList("mounts").getFirst().getString("dir")).isEqualTo(mount.toString());
        assertThat(status.getLong("space.data.total")).isPositive().isLessThanOrEqualTo(DATA_BLOCKS);
        System.gc();    // what only the gauges know of must outlive it
        await().untilAsserted(() -> assertThat(get("/metrics").body()).contains(
                "cairn_blocks{kind=\"data\",state=\"total\"} " + status.getLong("space.data.total") + ".0", "cairn_term " + status.getLong("term") + ".0",
                "cairn_inodes 1.0", "cairn_ready 1.0", "cairn_server_mounts 1.0", "cairn_tier_bytes_total{what=\"staged\"} 0.0", "jvm_memory_used_bytes"));
    }

    @Test
    void a_full_volume_warns_and_stays_healthy_until_it_has_grown() throws Exception {
        start(false);
        assertThatThrownBy(() -> Files.write(mount.resolve("large"), new byte[DATA_BLOCKS * 4096])).isInstanceOf(IOException.class);
        await().untilAsserted(() -> assertThat(get("/metrics").body()).contains("cairn_space_low{kind=\"data\"} 1.0", "cairn_space_low{kind=\"metadata\"} 0.0"));
        assertThat(get("/health").statusCode()).isEqualTo(200);
        assertThat(get("/health").body()).contains("warning", "data-low").doesNotContain("mounts hold");

        var refused = order("/resize?data=8192");
        assertThat(refused.statusCode()).isEqualTo(409);
        assertThat(refused.body()).contains("grow");
        try (var data = new RandomAccessFile(state.dataImage().toFile(), "rw")) {
            data.setLength(4 * data.length());
        }
        assertThat(order("/try-resize?data=8192").body()).contains("can only grow");
        var tried = order("/try-resize").body();
        assertThat(ConfigFactory.parseString(tried).getLong("data_blocks")).isEqualTo(4 * DATA_BLOCKS);
        assertThat(order("/resize").body()).isEqualTo(tried);
        await().untilAsserted(() -> assertThat(get("/health").body()).doesNotContain("data-low"));
    }

    @Test
    void without_a_term_it_is_healthy_but_not_ready() {
        var status = NodeStatus.of(NodeReport.newBuilder(), List.of());
        assertThat(status.healthy()).isTrue();
        assertThat(status.ready()).isFalse();
    }

    @Test
    void a_mount_that_went_by_itself_is_a_critical_condition_for_get_and_head() throws Exception {
        start(false);
        assertThat(get("/health").statusCode()).isEqualTo(200);
        unmountBehindItsBack();
        await().untilAsserted(() -> assertThat(get("/health").body()).contains("mount-ended"));
        assertThat(get("/health").statusCode()).isEqualTo(503);
        assertThat(get("/ready").statusCode()).isEqualTo(503);
        assertThat(get("/ready").body()).contains("not mounted any more");
        for (var path : List.of("/health", "/ready", "/metrics", "/", "/stop", "/none")) {
            var get = get(path);
            var head = client.send(HttpRequest.newBuilder(get.uri()).HEAD().build(), HttpResponse.BodyHandlers.ofString());
            assertThat(head.statusCode()).as(path).isEqualTo(get.statusCode());
            assertThat(head.headers().firstValue("Content-Type")).isEqualTo(get.headers().firstValue("Content-Type"));
            assertThat(head.body()).isEmpty();
        }
        assertThat(node.end()).isNotDone();
        assertThat(order("/mount?dir=" + mount).statusCode()).isEqualTo(200);
        assertReady();
        assertThat(get("/health").statusCode()).isEqualTo(200);
        assertThat(order("/mount?dir=" + mount).statusCode()).isEqualTo(409);
    }

    @Test
    void a_mount_that_went_by_itself_ends_a_node_that_was_started_for_it_and_the_port_stays() throws Exception {
        start(true);
        var before = state.running().orElseThrow().http();
        unmountBehindItsBack();
        assertThat(node.end().get(60, TimeUnit.SECONDS)).isZero();
        node.close();
        start(false);
        assertThat(state.running().orElseThrow().http()).isEqualTo(before);
    }

    @Test
    void it_stops_only_for_the_token_and_not_while_the_mount_is_in_use() throws Exception {
        start(false);
        assertThat(post("/stop", null).statusCode()).isEqualTo(403);
        assertThat(post("/stop", "wrong").statusCode()).isEqualTo(403);
        assertThat(get("/stop").statusCode()).isEqualTo(405);
        assertThat(get("/nowhere").statusCode()).isEqualTo(404);
        assertThat(order("/nowhere").statusCode()).isEqualTo(404);
        var user = new ProcessBuilder("cat").directory(mount.toFile()).start();
        try {
            var refused = order("/stop");
            assertThat(refused.statusCode()).isEqualTo(409);
            assertThat(refused.body()).contains(mount.toString());
            assertThat(node.end()).isNotDone();
            assertThat(order("/stop?lazy=true").statusCode()).isEqualTo(200);
            assertThat(node.end().get(60, TimeUnit.SECONDS)).isZero();
            assertThat(MountTable.read().cairnAt(mount)).isFalse();
        } finally {
            user.destroy();
        }
    }

    @Test
    void it_unmounts_and_mounts_again_by_order() throws Exception {
        start(false);
        var other = Files.createDirectory(dir.resolve("other"));
        Files.writeString(mount.resolve("file"), "contents");
        assertThat(order("/mount?dir=" + other).body()).contains("mounted at " + mount + " already");
        assertThat(order("/sync").statusCode()).isEqualTo(200);
        assertThat(order("/unmount?dir=" + mount).statusCode()).isEqualTo(200);
        assertThat(get("/health").body()).contains("not-mounted");
        assertThat(order("/unmount?dir=" + mount).statusCode()).isEqualTo(409);
        assertThat(order("/mount?dir=relative").statusCode()).isEqualTo(409);
        assertThat(order("/mount?dir=" + other).statusCode()).isEqualTo(200);
        assertReady();
        assertThat(other.resolve("file")).hasContent("contents");
    }

    @Test
    void what_fails_at_start_leaves_nothing_behind() throws Exception {
        Files.delete(state.metaImage());
        assertThatThrownBy(() -> start(false)).hasMessageContaining("meta.img");
        assertThat(state.running()).isEmpty();
    }

    @Test
    void a_task_that_keeps_failing_is_a_condition_until_it_works_again() throws Exception {
        start(false);
        var needed = dir.resolve("needed");
        try (var worker = ImpatientWorkers.of("reader", () -> Files.size(needed))) {
            worker.start();
            await().atMost(Duration.ofMinutes(1)).until(() -> worker.status().state() == Worker.State.FAILED);
            var status = get("/status").body();
            assertThat(status).contains("task-failed", "the task reader keeps failing");
            assertThat(ConfigFactory.parseString(status).getConfigList("workers")).map(row -> row.getString("name") + " " + row.getString("state"))
                    .contains("reader failed").containsAnyOf("heartbeat idle", "heartbeat busy");

            Files.createFile(needed);
            worker.wake();
            await().atMost(Duration.ofMinutes(1)).untilAsserted(() -> assertThat(get("/status").body()).doesNotContain("task-failed"));
        }
    }
}
