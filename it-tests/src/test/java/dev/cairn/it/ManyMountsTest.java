package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.MountTable;
import dev.cairn.node.ManyNodes;
import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// One machine with 18 disks, and real clients that share a JVM. The volume's first metadata space has room for only 13 writers.
@Tag("slow")
@Tag("cluster")
class ManyMountsTest {
    private static final int WRITERS = 24;
    private static final int FILES_PER_SECOND = 40;
    private static final int SECONDS = 15;
    private static final Duration WITHIN = Duration.ofMinutes(3);

    @AutoClose
    private final OwnedCluster cluster = new OwnedCluster();
    private final OwnedCluster.Machine machine = cluster.machine("a");
    private final Path secret = cluster.scratch.dir.resolve("secret");
    private final List<Integer> httpPorts = new ArrayList<>();
    private Process clients;

    ManyMountsTest() throws IOException {}

    @BeforeEach
    void start() throws IOException {
        assumeTrue(ThisUser.isRoot(), "a remount needs root");
        var options = new ArrayList<Object>();
        for (int nr = 0; nr < 18; nr++) {
            options.addAll(List.of("--device", machine.disk("disk" + nr, 12L << 30)));
        }
        machine.found(options.toArray());
        Files.writeString(secret, machine.cairn("secret", machine.mount).orFail().out());
        Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
        // The scratch directory ends the processes that name it.
        clients = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-Xmx2g", "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1", "--enable-native-access=ALL-UNNAMED", "-cp", System.getProperty("java.class.path"),
                ManyNodes.class.getName(), cluster.scratch.dir.toString())
                .redirectOutput(ProcessBuilder.Redirect.INHERIT).redirectErrorStream(true).start();
    }

    /// One after the other, so that no start keeps the others from their leases.
    private List<Path> mount(int count, boolean readOnly) throws IOException {
        var dirs = new ArrayList<Path>();
        for (int i = 0; i < count; i++) {
            var dir = cluster.scratch.folder("client" + httpPorts.size());
            httpPorts.add(Scratch.freePort());
            var config = Files.writeString(Path.of(dir + ".conf"), """
                    cairn { state = "%1$s.state", cache.items = 16M, mounts = [{ dir = "%1$s", read-only = %2$b }]
                      volume { hosts = ["%3$s"], secret = "%4$s" }, http { address = "127.0.0.1", port = %5$d } }
                    """.formatted(dir, readOnly, machine.listen, secret, httpPorts.getLast()));
            clients.outputWriter(StandardCharsets.UTF_8).append(config + "\n").flush();
            Scratch.await(WITHIN, "the mount of " + dir,
                    () -> MountTable.read().entries().stream().anyMatch(entry -> entry.dir().equals(dir)));
            dirs.add(dir);
        }
        return dirs;
    }

    private static double sum(String pattern, String text) {
        var values = Pattern.compile(pattern).matcher(text).results().mapToDouble(found -> Double.parseDouble(found.group(1))).toArray();
        assertThat(values).as(pattern).isNotEmpty();
        return Arrays.stream(values).sum();
    }

    private double bytesOfClients() {
        return sum("bytes_(?:sent|received):(\\d+)", TestVolume.shell("ss -HOtinp | grep pid=%d,".formatted(clients.pid())).orFail().out());
    }

    private double delayedCalls() throws IOException {
        double calls = 0;
        for (int port : httpPorts) {
            try (var page = URI.create("http://127.0.0.1:%d/metrics".formatted(port)).toURL().openStream()) {
                calls += sum("(?m)^cairn_operation_slowed_total\\S* (\\S+)", new String(page.readAllBytes(), StandardCharsets.UTF_8));
            }
        }
        return calls;
    }

    /// Each mount fills a directory of its own, at a steady rate.
    private static void createFiles(List<Path> mounts) {
        TestVolume.run(WITHIN, Map.of(), Stream.concat(Stream.of("python3", "-c", """
                import concurrent.futures, os, sys, time
                def work(mount):
                    os.makedirs(path := f"{mount}/{os.path.basename(mount)}", exist_ok=True)
                    folder = os.open(path, os.O_RDONLY)
                    for _ in range(%d):
                        for _ in range(%d): os.mknod(os.urandom(30).hex(), dir_fd=folder)
                        time.sleep(1)
                list(concurrent.futures.ThreadPoolExecutor(100).map(work, sys.argv[1:]))
                """.formatted(SECONDS, FILES_PER_SECOND)), mounts.stream().map(Path::toString)).toArray(String[]::new)).orFail();
    }

    @Test
    void twenty_four_writers_do_not_slow_each_other_and_idle_clients_are_quiet() throws IOException {
        var idle = mount(2, true);
        // A client counts as idle after ten seconds.
        createFiles(List.of(machine.mount));
        double bytes = bytesOfClients();
        long beganNanos = System.nanoTime();
        createFiles(List.of(machine.mount));
        double rate = (bytesOfClients() - bytes) * 1e9 / (System.nanoTime() - beganNanos) / idle.size();
        System.out.printf("an idle client moves %.0f bytes a second beside a writer%n", rate);
        assertThat(rate).as("bytes a second of an idle client").isLessThan(2000);

        var writers = new ArrayList<>(mount(WRITERS - 1, false));
        TestVolume.shell("mount -i -o remount,rw " + idle.getLast()).orFail();
        writers.add(idle.getLast());
        createFiles(writers);
        assertThat(delayedCalls()).isZero();
        for (var writer : writers) {
            assertThat(idle.getFirst().resolve(writer.getFileName()).toFile().list()).hasSize(SECONDS * FILES_PER_SECOND);
        }
    }
}
