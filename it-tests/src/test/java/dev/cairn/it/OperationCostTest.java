package dev.cairn.it;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.fuse.wire.CachePolicy;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.agent.Schedule.Job;
import dev.cairn.tier.store.Stores;
import dev.cairn.tier.verify.Verifier;
import io.micrometer.core.instrument.Timer;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// Holds what the rows of `compare.sh` cost on a shared mount, in counts. Timers, merges and a busy machine can only add to a count,
/// so the cheapest of many attempts has to keep the limit.
class OperationCostTest extends OnTwoMounts {
    private static final List<String> COUNTS = List.of("FUSE requests", "requests to the server", "flushes", "KiB written", "KiB of heap");
    private static final int ATTEMPTS_MAX = 100;
    private static final int CALLS = 4;
    private static final int WALKED_FILES = 400;
    private static final ByteBuffer BYTES = ByteBuffer.allocateDirect(1 << 20);

    private interface Call {
        void on(Path file) throws IOException;
    }

    private final List<String> excesses = new ArrayList<>();
    /// Older kernels ask for a directory's attributes after each change of it.
    private boolean countsGetattr;

    @Test
    void no_operation_costs_more_than_its_limits() throws IOException {
        Call nothing = _ -> {};
        Call small = file -> write(file, 4096, true);
        hold("create", nothing, Files::createFile, 3, 0, 0, 0, 12);
        hold("mkdir", nothing, Files::createDirectory, 2, 0, 0, 0, 10);
        hold("rename", small, file -> Files.move(file, Path.of(file + "x"), ATOMIC_MOVE), 2, 0, 0, 0, 12);
        hold("unlink", small, Files::delete, 2, 0, 0, 0, 14);
        hold("small file", nothing, file -> write(file, 4096, false), 5, 0, 0, 4, 36);
        hold("small file with fsync", nothing, small, 6, 1, 1, 4, 120);
        hold("overwrite with fsync", small, small, 4, 1, 1, 4, 110);
        hold("256 KiB with fsync", nothing, file -> write(file, 256 << 10, true), 6, 1, 1, 256, 750);
        countsGetattr = true;
        hold("stat", file -> Files.size(Files.createFile(file)), Files::size, 0, 0, 0, 0, 4);
        hold("setxattr", Files::createFile, file -> Files.setAttribute(file, "user:tag", new byte[5]), 3, 0, 0, 0, 9);
        countsGetattr = false;
        // After a revoke the kernel caches no names for some seconds, which can add a lookup for each part of both paths.
        hold("write, then read elsewhere", small, file -> {
            write(file, 4096, false);
            Files.readAllBytes(b.resolve(a.relativize(file)));
        }, 11, 5, 1, 4, 250);
        assertThat(excesses).isEmpty();
    }

    @Test
    void a_walk_costs_no_more_in_a_snapshot_or_when_it_is_repeated() throws IOException {
        countsGetattr = true;
        makeTree();
        cairn(a, "snapshot", "create", "one").orFail();
        for (var command : List.of("ls -lR $0", "tar -C $0 -c . | cat", "find $0 -size +1")) {
            double[] live = walk(command, "tree", Duration.ZERO, Double.MAX_VALUE);
            double[] saved = walk(command, ".snapshots/one/tree", Duration.ZERO, live[0] + 0.3);
            assertThat(saved[0]).as("FUSE requests of %s", command).isLessThanOrEqualTo(live[0] + 0.3);
            assertThat(saved[1]).as("requests to the server of %s", command).isLessThanOrEqualTo(0.3);
        }
        // The names have expired by then, and a cached listing would not renew them.
        assertThat(walk("find $0 -size +1", "tree", CachePolicy.SHARED_NAME_TIMEOUT.plusMillis(100), 0.1)[0]).isLessThanOrEqualTo(0.1);
    }

    @Test
    void a_restore_point_does_not_ask_the_server_for_each_file() throws IOException {
        makeTree();
        cairn(b, "tier", "add", "cold", directory.resolve("store").toString()).orFail();
        var tier = TierDirectory.of(b, "cold");
        var policy = tier.policy();
        try (var volume = MountedVolume.of(b); var store = Stores.open(policy.bucket())) {
            var context = TierContext.of(volume, tier.tier(), store, () -> Instant.now().plus(Duration.ofDays(1)), new SecureRandom());
            var agent = new Jobs(context, () -> policy, false, Verifier::sleep);
            agent.perform(new Schedule.Run(Job.COPY, 0), _ -> {});
            long before = requestsWithoutHeartbeats();
            agent.perform(new Schedule.Run(Job.POINT, 0), _ -> {});
            assertThat((double) (requestsWithoutHeartbeats() - before) / WALKED_FILES).isLessThanOrEqualTo(0.3);
            var point = new PointFile(context.state()).read();
            assertThat(point.getTrouble()).isEmpty();
            assertThat(point.getChain().getFirstPointWeight()).as("the lines of the point").isGreaterThan(WALKED_FILES);
        }
    }

    private long requestsWithoutHeartbeats() {
        return mounts.volume.serverRequests.sum() - mounts.volume.heartbeats.sum();
    }

    private void makeTree() throws IOException {
        for (int nr = 0; nr < WALKED_FILES; nr++) {
            write(Files.createDirectories(a.resolve("tree/" + nr / 200)).resolve("f" + nr), 100, false);
        }
    }

    /// Returns the counts for each file. A walk with too many requests gets two more attempts.
    private double[] walk(String command, String tree, Duration pause, double requestsMax) {
        for (int attempt = 1; ; attempt++) {
            long[] before = counts();
            TestVolume.run(Duration.ofMinutes(2), Map.of(), "bash", "-eo", "pipefail", "-c", "sleep $1; " + command + " >/dev/null",
                    b.resolve(tree).toString(), Double.toString(pause.toMillis() / 1000.0)).orFail();
            long[] after = counts();
            double[] each = IntStream.range(0, after.length).mapToDouble(i -> (double) (after[i] - before[i]) / WALKED_FILES).toArray();
            if ((each[0] <= requestsMax && each[1] <= 0.3) || attempt == 3) {
                return each;
            }
        }
    }

    private static void write(Path file, int bytes, boolean fsync) throws IOException {
        try (var channel = FileChannel.open(file, CREATE, WRITE)) {
            channel.write(BYTES.slice(0, bytes));
            if (fsync) {
                channel.force(true);
            }
        }
    }

    /// @param limits of one call, in the order of [#COUNTS]. That of the heap has slack, and includes the simulated devices
    private void hold(String name, Call prepare, Call call, long... limits) throws IOException {
        long[] least = attempt(prepare, call);
        for (int nr = 1; IntStream.range(0, limits.length).anyMatch(i -> least[i] > limits[i]); nr++) {
            if (nr == ATTEMPTS_MAX) {
                excesses.add("%s takes %s of %s, and may take %s".formatted(name, Arrays.toString(least), COUNTS, Arrays.toString(limits)));
                return;
            }
            long[] next = attempt(prepare, call);
            Arrays.setAll(least, i -> Math.min(least[i], next[i]));
        }
    }

    /// The first call takes the directory's lock, and is not counted. A request is counted after its answer, so the counts are rounded.
    private long[] attempt(Call prepare, Call call) throws IOException {
        var parent = Files.createTempDirectory(a, "");
        var files = IntStream.rangeClosed(0, CALLS).mapToObj(nr -> parent.resolve("f" + nr)).toList();
        for (var file : files) {
            prepare.on(file);
        }
        call.on(files.getFirst());
        long[] before = counts();
        var threads = ManagementFactory.getPlatformMXBean(ThreadMXBean.class);
        long heapBytesBefore = threads.getTotalThreadAllocatedBytes();
        for (var file : files.subList(1, files.size())) {
            call.on(file);
        }
        long heapKib = (threads.getTotalThreadAllocatedBytes() - heapBytesBefore) >> 10;
        long[] after = counts();
        return IntStream.range(0, COUNTS.size()).mapToLong(i -> i < after.length ? after[i] - before[i] : heapKib)
                .map(count -> Math.round((double) count / CALLS)).toArray();
    }

    private long[] counts() {
        var volume = mounts.volume;
        // No call waits for what the kernel forgets or releases.
        var uncounted = ".*forget|release.*" + (countsGetattr ? "" : "|getattr");
        long requests = Stream.of(mounts.a, mounts.b).flatMap(side -> side.meters.find("cairn_fuse_requests").timers().stream())
                .filter(timer -> !timer.getId().getTag("opcode").matches(uncounted)).mapToLong(Timer::count).sum();
        long bytes = Stream.of(volume.data, volume.metadata).flatMap(device -> device.history().stream())
                .mapToLong(event -> event instanceof SimulatedDevice.Write write ? write.bytes().length : 0).sum();
        return new long[] {requests, volume.serverRequests.sum(), volume.data.flushes() + volume.metadata.flushes(), bytes >> 10};
    }
}
