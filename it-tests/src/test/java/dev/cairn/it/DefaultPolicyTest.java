package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.node.config.ThisUser;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A real node and a real agent with the policy that `tier add` writes. The test skips the first minute of `copy.after`, and
/// waits for the second one.
@Tag("slow")
class DefaultPolicyTest {
    private static final Duration PATIENCE = Duration.ofMinutes(3);
    private static final Duration COPY_AFTER = Duration.ofMinutes(1);
    private static final String PROGRAMS = """
            exec >>app.log
            mv app.log app.log.1; echo new >app.log; mv 'New folder' scans; rm -r old; sync .
            echo precious >thesis
            for ((i = 0; ; i++)); do echo line; echo page >scans/$i; echo $i >report.tmp; mv report.tmp report; sleep 2; done
            """;

    @Test
    void busy_files_delay_only_themselves_and_a_stopped_agent_shows(@TempDir Path dir) throws Exception {
        assumeTrue(ThisUser.isRoot(), "an agent needs root");
        DebianTool.assumeInstalled("gcc", "gcc libc6-dev");
        try (var cluster = new OwnedCluster()) {
            // Only the node has this clock. It is behind until the first files are written.
            var clock = new MovedClock(cluster.scratch, dir.resolve("store"));
            clock.advance(COPY_AFTER.negated());
            cluster.addToEnvironment(clock.environment());
            var machine = cluster.machine("a");
            machine.up("--meta-size", "128M", "--data-size", "256M").orFail();
            var mount = machine.mount.toString();
            var store = dir.resolve("store").toString();
            TestVolume.cairn("tier", "add", "cold", store, mount).orFail();
            TestVolume.shell("cd '" + mount + "'; mkdir old 'New folder'; echo first | tee old/file app.log report").orFail();
            clock.advance(COPY_AFTER);
            var agent = new ProcessBuilder(TestVolume.launcher(), "tier", "run", "cold", mount).redirectErrorStream(true)
                    .redirectOutput(dir.resolve("agent.log").toFile()).start();
            var running = new ArrayList<>(List.of(agent));
            try {
                awaitInStore(store, "report");
                running.add(new ProcessBuilder("bash", "-ec", PROGRAMS).directory(machine.mount.toFile()).start());
                awaitInStore(store, "thesis");
                awaitInStore(store, "scans/0");
                var out = dir.resolve("out");
                TestVolume.cairn("tier", "extract", "--to", out.toString(), store);
                assertThat(out.resolve("thesis")).hasContent("precious");
                assertThat(out.resolve("report")).isNotEmptyFile();
                assertThat(out.resolve("app.log")).hasContent("new");
                assertThat(out.resolve("app.log.1")).content().startsWith("first");
                assertThat(out.resolve("old")).doesNotExist();
                TestVolume.cairn("tier", "status", mount).orFail();

                TestVolume.shell("kill -STOP " + agent.pid()).orFail();
                awaitStatus(machine, "the oldest uncopied change has been due for ([2-5][0-9] s|[12] min)");
                TestVolume.shell("kill -CONT " + agent.pid()).orFail();
                assertThat(agent.waitFor(Duration.ofSeconds(3))).as("the agent ends when it is continued").isFalse();

                Files.delete(machine.mount.resolve(".cairn/tiers/cold/policy.conf"));
                awaitStatus(machine, "tier-missing");
            } finally {
                for (var process : running) {
                    var children = process.descendants().toList();
                    process.destroyForcibly().waitFor();
                    children.forEach(ProcessHandle::destroyForcibly);
                }
            }
        }
    }

    private static void awaitStatus(OwnedCluster.Machine machine, String pattern) {
        Awaitility.await().atMost(PATIENCE).pollInterval(Duration.ofSeconds(2)).untilAsserted(() ->
                assertThat(machine.status()).containsPattern(pattern));
    }

    private static void awaitInStore(String store, String path) {
        Awaitility.await().atMost(PATIENCE).pollInterval(Duration.ofSeconds(2)).untilAsserted(() ->
                assertThat(OnTwoMounts.cairn(Path.of(store), "tier", "extract", "--list", store).out()).contains(path));
    }
}
