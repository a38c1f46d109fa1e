package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.awaitility.Awaitility;

/// A volume as a user has it: made, started, mounted and stopped with the `cairn` launcher, on sparse files in a directory of
/// its own. Leaves no mount, process or file behind, also when a test fails.
public final class TestVolume implements AutoCloseable {
    public record Ran(int code, String out, String err) {
        public Ran orFail() {
            assertThat(code).as("exit code; printed: %s %s", out, err).isZero();
            return this;
        }
    }

    private static final Path ROOT = repositoryRoot();
    /// Of every mount that is made here; null: what `cairn up` does by itself.
    private static final String TRANSPORT = System.getProperty("cairn.transport");

    /// `./test` sets this property, so that its JVMs do not rebuild the classes of each other.
    public static final String JAR_IS_BUILT = "cairn.test.built";

    static {
        // An IDE compiles the classes, but does not make the JAR from which nodes start.
        if (!Boolean.getBoolean(JAR_IS_BUILT)) run(Duration.ofMinutes(15), Map.of(), launcher(), "build").orFail();
    }

    private final Scratch scratch = new Scratch();
    public final Path state;
    public final Path mount;
    private final String metaSize;
    private final String dataSize;

    private TestVolume(String metaSize, String dataSize) throws IOException {
        state = scratch.dir.resolve("state");
        mount = scratch.folder("mount");
        this.metaSize = metaSize;
        this.dataSize = dataSize;
    }

    /// A new volume, up and mounted.
    public static TestVolume create(String metaSize, String dataSize) throws IOException {
        var volume = new TestVolume(metaSize, dataSize);
        try {
            volume.up();
            return volume;
        } catch (Throwable e) {
            volume.close();
            throw e;
        }
    }

    /// The same with an older format.
    static TestVolume ofFormat(int format, String metaSize, String dataSize) throws IOException {
        return ofMkfs("--format " + format, metaSize, dataSize);
    }

    /// The same with one copy of its metadata.
    static TestVolume withOneCopy(String metaSize, String dataSize) throws IOException {
        return ofMkfs("--exclusive --metadata-copies 1", metaSize, dataSize);
    }

    private static TestVolume ofMkfs(String options, String metaSize, String dataSize) throws IOException {
        var volume = new TestVolume(metaSize, dataSize);
        try {
            shell("mkdir '%s' && cd '%1$s' && truncate -s %s meta.img && truncate -s %s data.img"
                    .formatted(volume.state, metaSize, dataSize)).orFail();
            var mkfs = new ArrayList<>(List.of("mkfs -A %s -Q 0,127.0.0.1,%d".formatted(options, Scratch.freePort()).split(" ")));
            mkfs.addAll(List.of(volume.state + "/meta.img", volume.state + "/data.img"));
            cairn(mkfs.toArray(String[]::new)).orFail();
            volume.up();
            return volume;
        } catch (Throwable e) {
            volume.close();
            throw e;
        }
    }

    static Path repositoryRoot() {
        for (var at = Path.of("").toAbsolutePath(); at != null; at = at.getParent())
            if (Files.isExecutable(at.resolve("cairn")) && Files.isDirectory(at.resolve("it-tests"))) return at;
        throw new IllegalStateException("not inside the repository: " + Path.of("").toAbsolutePath());
    }

    /// Makes the volume the first time; afterwards starts and mounts what there is.
    void up() {
        var command = new ArrayList<>(List.of("up", "--state", state.toString()));
        if (!Files.exists(state)) command.addAll(List.of("--meta-size", metaSize, "--data-size", dataSize));
        if (TRANSPORT != null) command.addAll(List.of("--transport", TRANSPORT));
        command.add(mount.toString());
        var arguments = command.toArray(String[]::new);
        if ("io-uring".equals(TRANSPORT)) RingSwitch.on(() -> cairn(arguments)).orFail();
        else cairn(arguments).orFail();
    }

    void down() {
        cairn("down", "--state", state.toString()).orFail();
    }

    /// What a command prints and how it ends.
    public static Ran cairn(String... arguments) {
        return cairn(Duration.ofMinutes(3), Map.of(), (Object[]) arguments);
    }

    /// Most commands run in this JVM: see [ResidentCommands].
    static Ran cairn(Duration limit, Map<String, String> environment, Object... arguments) {
        var words = Stream.of(arguments).map(Object::toString).toList();
        return ResidentCommands.tryRun(limit, Path.of("").toAbsolutePath(), environment, words)
                .orElseGet(() -> run(limit, environment, Stream.concat(Stream.of(launcher()), words.stream()).toArray(String[]::new)));
    }

    public static String launcher() {
        return ROOT.resolve("cairn").toString();
    }

    /// A line as a user types it who has `cairn` on the path, so that advice has no other name for it.
    static Ran typed(String line) {
        return run(Duration.ofMinutes(2), asUser(Map.of()), "bash", "-c", line);
    }

    /// Adds the variables that [#typed] sets.
    static Map<String, String> asUser(Map<String, String> variables) {
        var environment = new TreeMap<>(SHORT_LIVED);
        environment.put("PATH", ROOT + ":" + System.getenv("PATH"));
        environment.putAll(variables);
        return environment;
    }

    public static Ran shell(String script) {
        return run(Duration.ofMinutes(5), Map.of(), "bash", "-euc", script);
    }

    static Ran python(Duration limit, String program, Object... arguments) {
        return program(limit, "python3", program, arguments);
    }

    /// A program of `src/test/resources/dev/cairn/it`.
    static Ran program(Duration limit, String interpreter, String program, Object... arguments) {
        var command = new ArrayList<String>(List.of(interpreter, ROOT.resolve("it-tests/src/test/resources/dev/cairn/it").resolve(program).toString()));
        for (var argument : arguments) command.add(argument.toString());
        return run(limit, Map.of(), command.toArray(String[]::new));
    }

    /// For nodes that live for a minute: the optimising compiler would take a third of their time, and compiling all that the training
    /// run has compiled a tenth of their start. `it-tests/quick-jvm-options` explains the rest.
    public static final String QUICK_START = "-XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-AOTReplayTraining"
            + " -XX:-BytecodeVerificationRemote -XX:MetaspaceSize=256m -XX:ReservedCodeCacheSize=240m";
    static final Map<String, String> SHORT_LIVED = Map.of("CAIRN_HEAP", "256m " + QUICK_START);

    public static Ran run(Duration limit, Map<String, String> environment, String... command) {
        try {
            var out = Files.createTempFile("cairn-it-out", null);
            var err = Files.createTempFile("cairn-it-err", null);
            try {
                var builder = new ProcessBuilder(command).redirectOutput(out.toFile()).redirectError(err.toFile());
                builder.environment().putAll(environment);
                builder.redirectInput(ProcessBuilder.Redirect.from(Path.of("/dev/null").toFile()));
                var process = builder.start();
                boolean ended = process.waitFor(limit.toSeconds(), TimeUnit.SECONDS);
                // A process that waits for a dead mount survives SIGKILL.
                if (!ended) process.destroyForcibly().waitFor(10, TimeUnit.SECONDS);
                int code = ended ? process.exitValue() : -1;
                return new Ran(code, Files.readString(out), Files.readString(err) + (ended ? "" : " (timed out)"));
            } finally {
                Files.delete(out);
                Files.delete(err);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
    }

    /// The node's process id, by what `status` says.
    long pid() {
        var status = cairn("status", "--state", state.toString(), "--json").out();
        var found = Pattern.compile("\"pid\"\\s*:\\s*(\\d+)").matcher(status);
        assertThat(found.find()).as("a pid in %s", status).isTrue();
        return Long.parseLong(found.group(1));
    }

    void kill(long pid) {
        ProcessHandle.of(pid).ifPresent(process -> {
            process.destroyForcibly();
            Awaitility.await().atMost(Duration.ofMinutes(1)).until(() -> !process.isAlive());
        });
    }

    void sync() {
        cairn("sync", mount.toString()).orFail();
    }

    /// Blocks of the metadata or data device in a state, as `cairn df --json` has them.
    long df(String device, String state) {
        return ConfigFactory.parseString(cairn("df", "--json", mount.toString()).orFail().out()).getLong(device + "." + state);
    }

    /// ino -> seq, as `walk-inodes` prints them.
    Map<Long, Long> walkInodes(String index) {
        var rows = new TreeMap<Long, Long>();
        cairn("walk-inodes", index, "0", "-1", mount.toString()).orFail().out().lines()
                .filter(line -> !line.startsWith("#")).map(line -> line.trim().split("\\s+"))
                .forEach(columns -> assertThat(rows.put(Long.parseLong(columns[3]), Long.parseLong(columns[1])))
                        .as("inode %s is in the index once", columns[3]).isNull());
        return rows;
    }

    /// Kills the node, which is quicker than an orderly stop.
    @Override
    public void close() {
        try {
            scratch.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static void deleteTree(Path top) {
        try (var all = Files.walk(top)) {
            for (var path : all.sorted(Comparator.reverseOrder()).toList()) Files.deleteIfExists(path);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
