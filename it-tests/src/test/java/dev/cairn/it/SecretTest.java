package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;

/// `cairn secret --new` on real nodes. A node's name says what it has: `slotN`, `devices…` or `served…`.
@Tag("slow")
@Tag("cluster")
class SecretTest {
    private static final Duration LIMIT = Duration.ofMinutes(3);

    private final Scratch scratch = new Scratch();
    private final Path meta = scratch.file("meta", 256 << 20), data = scratch.file("data", 1 << 30);
    private final List<String> hosts = new ArrayList<>();
    private final List<Writer> writers = new ArrayList<>();
    private String firstSecret;

    SecretTest() throws IOException {}

    /// Writes and fsyncs files, and keeps the first error.
    private final class Writer {
        final Path dir;
        final AtomicInteger files = new AtomicInteger();
        final CompletableFuture<Long> longestMillis;
        volatile boolean ending;

        Writer(String node) throws IOException {
            dir = Files.createDirectory(dir(node).resolve("of-" + node));
            longestMillis = aside(this::write);
            writers.add(this);
        }

        private long write() {
            long longest = 0;
            while (!ending) {
                long began = System.nanoTime();
                try {
                    Files.writeString(dir.resolve("f" + files.get()), contents(files.get()), StandardOpenOption.CREATE_NEW,
                            StandardOpenOption.SYNC);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
                longest = Math.max(longest, Duration.ofNanos(System.nanoTime() - began).toMillis());
                files.incrementAndGet();
            }
            return longest;
        }

        void awaitMore() {
            int before = files.get();
            Scratch.await(LIMIT, "more files in " + dir, () -> longestMillis.isDone() || files.get() > before + 3);
            assertThat(longestMillis).isNotDone();
        }

        void endAndCompare(String reader) {
            awaitMore();
            ending = true;
            System.out.printf("%s: %d files, the slowest took %d ms%n", dir.getFileName(), files.get(), longestMillis.join());
            for (int nr = 0; nr < files.get(); nr++) {
                assertThat(dir(reader).resolve(dir.getFileName()).resolve("f" + nr)).hasContent(contents(nr));
            }
        }
    }

    private static String contents(int nr) {
        return ("file " + nr).repeat(2_000);
    }

    private static <T> CompletableFuture<T> aside(Supplier<T> work) {
        return CompletableFuture.supplyAsync(work, task -> Thread.ofPlatform().daemon().start(task));
    }

    @AfterEach
    void close(TestInfo test) throws IOException {
        writers.forEach(writer -> writer.ending = true);
        var kept = Files.createDirectories(Path.of("target", "secret", test.getTestMethod().orElseThrow().getName()));
        try (scratch; var states = Files.newDirectoryStream(scratch.dir, "*.state")) {
            for (var state : states) {
                Files.write(kept.resolve(state.getFileName() + ".log"), Files.readAllBytes(new StateDirectory(state).log()));
            }
        }
    }

    private TestVolume.Ran cairn(Object... words) {
        return OnTwoMounts.cairn(scratch.dir, Stream.of(words).map(Object::toString).toArray(String[]::new));
    }

    private Path dir(String node) {
        return scratch.dir.resolve(node);
    }

    private Path state(String node) {
        return scratch.dir.resolve(node + ".state");
    }

    private Path secretFile(String node) {
        return scratch.dir.resolve(node + ".secret");
    }

    private String id(String node) throws IOException {
        return Files.readString(state(node).resolve("node_id")).strip();
    }

    private String secret(String node) {
        return cairn("secret", "--state", state(node)).orFail().out();
    }

    private String status(String node) {
        return cairn("status", "--state", state(node)).out();
    }

    private void makeVolume(int slots) throws IOException {
        var mkfs = new ArrayList<Object>(List.of("mkfs", meta, data));
        for (int slot = 0; slot < slots; slot++) {
            int port = Scratch.freePort();
            hosts.add("127.0.0.1:" + port);
            mkfs.add("-Q%d,127.0.0.1,%d".formatted(slot, port));
        }
        cairn(mkfs.toArray()).orFail();
        firstSecret = cairn("secret", meta, data).orFail().out();
    }

    private TestVolume.Ran tryMount(String node) {
        boolean served = node.startsWith("served");
        try {
            if (!Files.exists(state(node))) {
                scratch.folder(node);
            }
            if (served && !Files.exists(secretFile(node))) {
                Files.createFile(secretFile(node), PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
                Files.writeString(secretFile(node), firstSecret);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        var options = served ? "secret=" + secretFile(node)
                : "metadev_path=" + meta + (node.startsWith("slot") ? ",quorum_slot_nr=" + node.substring("slot".length()) : "");
        return TestVolume.cairn(LIMIT, TestVolume.SHORT_LIVED, "mount", "-o", options + ",state=" + state(node),
                served ? String.join(",", hosts) + ":/" : data.toString(), dir(node).toString());
    }

    private void mount(String... nodes) {
        Stream.of(nodes).map(node -> aside(() -> tryMount(node))).toList().forEach(mounted -> mounted.join().orFail());
    }

    private void signal(String node, String name) {
        var state = new StateDirectory(state(node));
        TestVolume.shell("kill -%s %d".formatted(name, state.running().orElseThrow().pid())).orFail();
        if (name.equals("KILL")) {
            Scratch.await(LIMIT, "the end of " + node, () -> !state.nodeAlive());
        }
    }

    @Test
    void the_secret_changes_under_load_and_a_node_that_is_left_out_can_do_nothing() throws Exception {
        makeVolume(2);
        mount("slot0", "slot1", "served", "served-stolen");
        var onSlot = new Writer("slot1");
        var served = new Writer("served");
        var lock = Files.writeString(dir("served-stolen").resolve("lock"), "");
        var holder = new ProcessBuilder("bash", "-c", "exec 3<\"$0\"; flock 3; sync \"$0\"; echo; read", lock.toString()).start();
        assertThat(holder.getInputStream().read()).isEqualTo('\n');
        var stolen = id("served-stolen");

        Scratch.refused(cairn("secret", "--new", "--without", "mistyped", "--state", state("served")), "no node has the id", stolen);
        Scratch.refused(cairn("secret", "--new", "--without", id("slot1"), "--state", state("served")), "quorum remove 1");
        assertThat(cairn("secret", "--new", "--dry-run", "--state", state("served")).orFail().out()).contains(stolen, "Nothing is changed");
        assertThat(secret("slot0")).isEqualTo(firstSecret);

        var said = cairn("secret", "--new", "--without", stolen, "--state", state("served")).orFail().out();
        System.out.print(said);
        assertThat(said).contains(id("slot0"), id("slot1"), id("served"), "Left out: " + stolen).doesNotContain("does not answer");
        var secret = secret("served");
        assertThat(secret).isNotEqualTo(firstSecret).isEqualTo(secret("slot0")).isEqualTo(secret("slot1"));
        TestVolume.run(LIMIT, Map.of(), "flock", "--nonblock", dir("slot0").resolve("lock").toString(), "true").orFail();
        onSlot.endAndCompare("served");
        served.endAndCompare("slot0");

        Scratch.eventually(() -> assertThat(status("served-stolen")).contains("secret-refused", secretFile("served-stolen").toString()));
        assertThat(secret("served-stolen")).isEqualTo(firstSecret);
        assertThat(state("served-stolen").resolve("secret.next")).doesNotExist();
        signal("served-stolen", "KILL");
        holder.destroyForcibly();

        // The name of a node that stays is of no use to the other one. The node that stays still has the old secret in its file.
        signal("served", "KILL");
        Files.writeString(state("served-stolen").resolve("node_id"), id("served"));
        var impostor = aside(() -> tryMount("served-stolen"));
        mount("served");
        assertThat(impostor.join().code()).isNotZero();
        assertThat(impostor.join().err()).contains("does not know the secret", "write the new one to " + secretFile("served-stolen"));
        assertThat(dir("served").resolve("of-slot1/f0")).hasContent(contents(0));
    }

    @Test
    void the_secret_of_a_stopped_volume_changes() throws Exception {
        makeVolume(3);
        assertThat(cairn("secret", "--new", "--without", "some-node", meta, data).code()).isEqualTo(2);
        assertThat(cairn("secret", meta, data).out()).isEqualTo(firstSecret);
        cairn("secret", "--new", meta, data).orFail();
        assertThat(cairn("secret", meta, data).orFail().out()).isNotEqualTo(firstSecret).startsWith(firstSecret.split("-")[0]);
    }

    @Test
    void a_node_that_has_missed_the_change_continues_when_it_is_given_the_secret() throws Exception {
        makeVolume(1);
        mount("slot0", "served", "served-paused");
        var served = new Writer("served");
        // This JVM must have no file open there: each process that it starts would wait in closing its copy.
        Files.createDirectory(dir("served-paused").resolve("held"));
        signal("served-paused", "STOP");
        Scratch.refused(cairn("secret", "--new", "--state", state("slot0")), "cannot get the new secret", "The secret is unchanged");
        for (int time = 0; time < 2; time++) {
            cairn("secret", "--new", "--without", id("served-paused"), "--state", state("slot0")).orFail();
        }
        served.endAndCompare("slot0");
        signal("served-paused", "CONT");
        Scratch.await(LIMIT, "the refusal", () -> status("served-paused").contains("secret-refused"));
        Files.writeString(secretFile("served-paused"), secret("slot0"));
        TestVolume.run(LIMIT, Map.of(), "cat", dir("served-paused").resolve("of-served/f0").toString()).orFail();
    }

    @Test
    void a_node_with_devices_leaves_and_a_kill_at_any_step_lets_the_command_be_repeated() throws Exception {
        makeVolume(3);
        mount("slot0", "slot1", "slot2", "served", "devices-retired");
        var served = new Writer("served");
        Trickle.spendEarlyCommits(dir("devices-retired"));
        Files.writeString(dir("devices-retired").resolve("last"), "not fsynced");
        cairn("secret", "--new", "--without", id("devices-retired"), "--state", state("slot0")).orFail();
        assertThat(dir("served").resolve("last")).hasContent("not fsynced");
        Scratch.await(LIMIT, "its exit", () -> !new StateDirectory(state("devices-retired")).nodeAlive());
        assertThat(tryMount("devices-retired").err()).contains("was left out", "node_id");
        served.endAndCompare("slot1");

        for (var step : List.of("next secret stored", "labels written", "served node")) {
            var before = secret("slot0");
            var withServer = Stream.of("slot0", "slot1", "slot2").filter(slot -> status(slot).contains("server on this node")).findFirst();
            var victim = step.equals("served node") ? "served" : withServer.orElseThrow();
            var process = ProcessHandle.of(new StateDirectory(state(victim)).running().orElseThrow().pid()).orElseThrow();
            var order = aside(() -> cairn("secret", "--new", "--state", state(withServer.orElseThrow())));
            while (!order.isDone() && (step.equals("labels written") ? Files.readString(state(victim).resolve("secret")).equals(before)
                    : !Files.exists(state("served").resolve("secret.next")))) {
                Thread.onSpinWait();
            }
            process.destroyForcibly();
            System.out.printf("%s: %s%n", step, order.join());
            Scratch.await(LIMIT, "its end", () -> !new StateDirectory(state(victim)).nodeAlive());
            mount(victim);
            Files.writeString(dir("served").resolve(step), step, StandardOpenOption.CREATE_NEW, StandardOpenOption.SYNC);
            cairn("secret", "--new", "--state", state("served")).orFail();
            assertThat(secret("served")).isNotEqualTo(before).isEqualTo(secret("slot0")).isEqualTo(secret("slot2"));
            assertThat(dir("slot1").resolve(step)).hasContent(step);
        }
        cairn("check", "--state", state("slot0")).orFail();
    }
}
