package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestPorts;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.MountTable;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.awaitility.Awaitility;
import org.awaitility.core.ThrowingRunnable;
import org.awaitility.pollinterval.PollInterval;

/// A directory of a test's own, in which it makes devices, mounts and starts nodes. Closing it ends and removes all of them,
/// also after a failure.
public final class Scratch implements AutoCloseable {
    /// Most conditions run a command, which takes CPU time from the nodes that the test waits for.
    public static final PollInterval BACKOFF = (count, _) -> Duration.ofMillis(Math.min(50 + 50L * count, 700));

    public final Path dir;
    private final List<Path> loops = new ArrayList<>();

    public Scratch() throws IOException {
        dir = HungNodes.directory();
    }

    public Path folder(String name) throws IOException {
        return Files.createDirectories(dir.resolve(name));
    }

    /// A sparse file.
    public Path file(String name, long bytes) throws IOException {
        var path = dir.resolve(name);
        try (var file = new RandomAccessFile(path.toFile(), "rw")) {
            file.setLength(bytes);
        }
        return path;
    }

    /// A file system that can be full, of this size in MiB.
    Path tmpfs(String name, int mebibytes) throws IOException {
        var path = folder(name);
        TestVolume.shell("mount -t tmpfs -o size=%dM,mode=755 cairn-it '%s'".formatted(mebibytes, path)).orFail();
        return path;
    }

    /// A block device over this file, whose cache fails to be written back when the file's disk has no room.
    Path loop(Path file) {
        var made = TestVolume.run(Duration.ofSeconds(20), Map.of(), "losetup", "--find", "--show", file.toString());
        made.orFail();
        var device = Path.of(made.out().strip());
        loops.add(device);
        return device;
    }

    /// A free port below those of outgoing connections; the journal and the links take the next two.
    public static int freePort() throws IOException {
        return TestPorts.reserve();
    }

    /// The processes that have this path in their command line. `ProcessHandle.info` has only the first 4 KiB of that line.
    static Stream<ProcessHandle> processesNaming(Path path) {
        return ProcessHandle.allProcesses().filter(process -> {
            try {
                return FileNames.text(Files.readAllBytes(Path.of("/proc/" + process.pid() + "/cmdline"))).contains(FileNames.text(path));
            } catch (IOException ended) {
                return false;
            }
        });
    }

    static long checksum(Path file) throws IOException {
        var sum = new CRC32C();
        var buffer = new byte[1 << 20];
        try (var in = Files.newInputStream(file)) {
            for (int count; (count = in.read(buffer)) > 0; ) sum.update(buffer, 0, count);
        }
        return sum.getValue();
    }

    static void await(Duration within, String what, java.util.concurrent.Callable<Boolean> until) {
        Awaitility.await(what).atMost(within).pollInterval(BACKOFF).until(until);
    }

    /// For what follows a change with a delay: status, metrics, the log, and the space of deleted files.
    static void eventually(ThrowingRunnable assertion) {
        Awaitility.await().pollInSameThread().pollDelay(Duration.ZERO).pollInterval(BACKOFF).atMost(Duration.ofMinutes(2))
                .untilAsserted(assertion);
    }

    /// A refusal as every command makes it: not 0, nothing printed, and one line on standard error, beside what was being
    /// waited for, that says all of this.
    static void refused(TestVolume.Ran ran, String... says) {
        var lines = ran.err().lines().filter(line -> !line.matches("cairn [a-z]+: waiting(,| for) .*\\(\\d+ s\\)")).toList();
        assertThat(ran.code()).as("exit code; printed: %s %s", ran.out(), ran.err()).isNotZero();
        assertThat(ran.out()).isEmpty();
        assertThat(lines).as("lines on standard error").hasSize(1);
        assertThat(lines.getFirst()).startsWith("cairn").contains(says).doesNotContain("Exception");
    }

    @Override
    public void close() throws IOException {
        var nodes = processesNaming(dir).toList();
        nodes.forEach(ProcessHandle::destroyForcibly);
        var mounts = new ArrayList<>(MountTable.read().entries().stream().map(MountTable.Entry::dir).filter(mount -> mount.startsWith(dir)).toList());
        for (var mount : mounts.reversed())
            if (TestVolume.run(Duration.ofSeconds(20), Map.of(), "umount", "-l", mount.toString()).code() != 0)
                TestVolume.run(Duration.ofSeconds(20), Map.of(), "bash", "-c", "fusermount3 -uz \"$0\"", mount.toString());
        for (var node : nodes) await(Duration.ofMinutes(1), "the end of " + node.pid(), () -> !node.isAlive());
        for (var loop : loops) {
            // Who closed it to a machine has closed it to whoever uses it next.
            TestVolume.run(Duration.ofSeconds(20), Map.of(), "blockdev", "--setrw", loop.toString());
            TestVolume.run(Duration.ofSeconds(20), Map.of(), "losetup", "--detach", loop.toString());
        }
        TestVolume.deleteTree(dir);
    }

    /// Lines of a log that are neither information nor less.
    static List<String> complaints(Path log) {
        try (var lines = Files.lines(log)) {
            return lines.filter(line -> !line.matches("\\S+ \\S+ (INFO|DEBUG|TRACE) .*")).toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
