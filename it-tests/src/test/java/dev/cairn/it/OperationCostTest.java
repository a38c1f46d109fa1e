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
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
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
    private static final int COLD_ATTEMPTS_MAX = 3;
    private static final int SMALL_FILES = 600;
    private static final int FILES_PER_DIRECTORY = 30;
    private static final Duration ROUND_TRIP = Duration.ofMillis(25);
    private static final double DATA_READS_MAX = 0.4;
    private static final ByteBuffer BYTES = ByteBuffer.allocateDirect(1 << 20);

    private interface Call {
        void on(Path file) throws IOException;
    }

    private interface AgentUse {
        void of(Jobs agent, TierContext context) throws IOException;
    }

    /// A further mount, which has nothing in its caches or in the kernel's.
    private final class ColdMount implements AutoCloseable {
        final Path at = Files.createDirectory(directory.resolve("cold" + ++mountCount));
        final TwoMounts.Side side = mounts.mount(at, false);

        ColdMount() throws Exception {}

        @Override
        public void close() throws IOException {
            try {
                side.unmount();
            } catch (Exception e) {
                throw new IOException(e);
            }
        }
    }

    private final LongAdder dataRoundTrips = new LongAdder();
    private long roundTripBeganNanos = System.nanoTime();
    private int mountCount;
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
    void a_walk_costs_no_more_in_a_snapshot_or_when_it_is_repeated() throws Exception {
        countsGetattr = true;
        makeTree();
        cairn(a, "snapshot", "create", "one").orFail();
        for (var command : List.of("ls -lR $0", "tar -C $0 -c . | cat", "find $0 -size +1")) {
            double live = walk(command, "tree", false, Double.MAX_VALUE);
            assertThat(walk(command, ".snapshots/one/tree", false, live + 0.3)).as(command).isLessThanOrEqualTo(live + 0.3);
        }
        assertThat(walk("find $0 -size +1", "tree", true, 0.1)).isLessThanOrEqualTo(0.1);
    }

    /// They are OPEN, IOCTL, READ and FLUSH. Names that expire on a busy machine add some requests, so the cheapest attempt counts.
    @Test
    void a_comparison_waits_for_four_requests_for_each_file() throws Exception {
        makeTree();
        shell("cp -a $0 $1", a.resolve("tree"));
        long fewest = Long.MAX_VALUE;
        for (int attempt = 0; attempt < COLD_ATTEMPTS_MAX; attempt++) {
            try (var mount = new ColdMount()) {
                cairn(mount.at, "compare", "tree", directory.resolve("tree").toString()).orFail();
                fewest = Math.min(fewest, fuseRequests(mount.side));
            }
        }
        assertThat((double) fewest / WALKED_FILES).isLessThan(5);
    }

    @Test
    void reading_a_cold_tree_of_small_files_does_not_wait_for_each_file() throws Exception {
        makeSmallFiles();
        cairn(a, "snapshot", "create", "one").orFail();
        for (var tree : List.of("small", ".snapshots/one/small")) {
            for (var command : List.of("tar -C $0 -c . | cat", "rsync -a $0 $(mktemp -d -p $1)", "cp -r $0 $(mktemp -d -p $1)")) {
                holdRoundTrips(command + " of " + tree, 0.2, mount -> shell(command, mount.resolve(tree)));
            }
            holdRoundTrips("compare of " + tree, 0.2,
                    mount -> cairn(mount, "compare", tree, directory.resolve("small").toString()).orFail());
        }
        holdRoundTrips("cp -r within the volume", 0.2, mount -> shell("cp -r $0 $(mktemp -d -p $0/..)", mount.resolve("small")));
        // The agent reads each file twice, and notes its copy on the volume.
        holdRoundTrips("a tier's copies", 0.7, this::copyToNewTier);
        assertThat(excesses).isEmpty();
    }

    @Test
    void reading_one_file_in_each_directory_or_files_at_random_fetches_little_in_vain() throws Exception {
        var files = new ArrayList<>(makeSmallFiles());
        var firstFiles = IntStream.range(0, SMALL_FILES / FILES_PER_DIRECTORY).mapToObj(nr -> files.get(nr * FILES_PER_DIRECTORY)).toList();
        Collections.shuffle(files, new SplittableRandom(1));
        for (var some : List.of(firstFiles, files.subList(0, SMALL_FILES / 3))) {
            long before = mounts.volume.data.readBytes.sum();
            long neededBytes = 0;
            try (var mount = new ColdMount()) {
                for (var file : some) {
                    neededBytes += Math.ceilDiv(Files.readAllBytes(mount.at.resolve(file)).length, 4096) * 4096L;
                }
            }
            assertThat(mounts.volume.data.readBytes.sum() - before).isBetween(neededBytes, neededBytes * 11 / 10);
        }
    }

    @Test
    void a_restore_point_does_not_ask_the_server_for_each_file() throws IOException {
        makeTree();
        withAgent(b, "cold", (agent, context) -> {
            agent.perform(new Schedule.Run(Job.COPY, 0), _ -> {});
            long before = requestsWithoutHeartbeats();
            agent.perform(new Schedule.Run(Job.POINT, 0), _ -> {});
            assertThat((double) (requestsWithoutHeartbeats() - before) / WALKED_FILES).isLessThanOrEqualTo(0.3);
            var point = new PointFile(context.state()).read();
            assertThat(point.getTrouble()).isEmpty();
            assertThat(point.getChain().getFirstPointWeight()).as("the lines of the point").isGreaterThan(WALKED_FILES);
        });
    }

    private void copyToNewTier(Path mount) throws IOException {
        withAgent(mount, "tier" + mountCount, (agent, _) -> agent.perform(new Schedule.Run(Job.COPY, 0), _ -> {}));
    }

    private void withAgent(Path mount, String name, AgentUse use) throws IOException {
        cairn(mount, "tier", "add", name, directory.resolve(name).toString()).orFail();
        var tier = TierDirectory.of(mount, name);
        var policy = tier.policy();
        try (var volume = MountedVolume.of(mount); var store = Stores.open(policy.bucket())) {
            var context = TierContext.of(volume, tier.tier(), store, () -> Instant.now().plus(Duration.ofDays(1)), new SecureRandom());
            use.of(new Jobs(context, () -> policy, false, Verifier::sleep), context);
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

    /// Returns the FUSE requests for each file. Names that expire on a busy machine add some, so a walk with too many gets two more
    /// attempts. Each attempt has a new mount, and none may ask the server for many files.
    ///
    /// @param repeats counts a second walk, after the names have expired. A cached listing would not renew them
    private double walk(String command, String tree, boolean repeats, double requestsMax) throws Exception {
        for (int attempt = 1; ; attempt++) {
            try (var mount = new ColdMount()) {
                long serverBefore = requestsWithoutHeartbeats();
                if (repeats) {
                    double pauseSeconds = CachePolicy.SHARED_NAME_TIMEOUT.plusMillis(100).toMillis() / 1000.0;
                    shell(command + " >/dev/null; sleep " + pauseSeconds, mount.at.resolve(tree));
                }
                long before = fuseRequests(mount.side);
                shell(command, mount.at.resolve(tree));
                double requests = (double) (fuseRequests(mount.side) - before) / WALKED_FILES;
                assertThat((double) (requestsWithoutHeartbeats() - serverBefore) / WALKED_FILES)
                        .as("requests to the server of %s in %s", command, tree).isLessThanOrEqualTo(0.3);
                if (requests <= requestsMax || attempt == COLD_ATTEMPTS_MAX) {
                    return requests;
                }
            }
        }
    }

    private void shell(String command, Path tree) {
        TestVolume.run(Duration.ofMinutes(2), Map.of(), "bash", "-eo", "pipefail", "-c", command + " >/dev/null", tree.toString(),
                directory.toString()).orFail();
    }

    /// Unpacks a tree like that of `over-a-network.sh`, and gives the data device a network's delay. Returns the files as they are listed.
    private List<Path> makeSmallFiles() throws IOException {
        var random = new SplittableRandom(1);
        var files = new ArrayList<Path>();
        for (int nr = 0; nr < SMALL_FILES; nr++) {
            files.add(Path.of("small", Integer.toString(nr / FILES_PER_DIRECTORY), Long.toHexString(random.nextLong())));
            var bytes = new byte[1000 + nr * 37 % 20_000];
            random.nextBytes(bytes);
            Files.createDirectories(directory.resolve(files.getLast()).getParent());
            Files.write(directory.resolve(files.getLast()), bytes);
        }
        Files.write(directory.resolve("names"), files.stream().map(Path::toString).toList());
        shell("tar -C $1 -c -T $1/names | tar -C $0 -x; rm -r $1/small; cp -a $0/small $1; sync $0", a);
        mounts.volume.data.cacheCold(true);
        mounts.volume.data.beforeRead = this::awaitRoundTrip;
        return files;
    }

    /// Reads of data that begin within one round trip count as one.
    private void awaitRoundTrip() {
        synchronized (this) {
            if (System.nanoTime() - roundTripBeganNanos >= ROUND_TRIP.toNanos()) {
                roundTripBeganNanos = System.nanoTime();
                dataRoundTrips.increment();
            }
        }
        LockSupport.parkNanos(ROUND_TRIP.toNanos());
    }

    /// On a busy machine a program can overtake the prefetch, so it gets further attempts, each on a new mount.
    private void holdRoundTrips(String name, double limit, Call program) throws Exception {
        var volume = mounts.volume;
        LongSupplier roundTrips = () -> dataRoundTrips.sum() + volume.metadata.reads.sum() + requestsWithoutHeartbeats();
        for (int attempt = 1; ; attempt++) {
            try (var mount = new ColdMount()) {
                long before = roundTrips.getAsLong();
                long readsBefore = volume.data.reads.sum();
                program.on(mount.at);
                double each = (double) (roundTrips.getAsLong() - before) / SMALL_FILES;
                double reads = (double) (volume.data.reads.sum() - readsBefore) / SMALL_FILES;
                var found = "%s takes %.2f round trips and %.2f reads of data for each file".formatted(name, each, reads);
                System.out.println(found);
                if (each <= limit && reads <= DATA_READS_MAX) {
                    return;
                }
                if (attempt == COLD_ATTEMPTS_MAX) {
                    excesses.add(found);
                    return;
                }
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

    private long fuseRequests(TwoMounts.Side side) {
        // No call waits for what the kernel forgets or releases.
        var uncounted = ".*forget|release.*" + (countsGetattr ? "" : "|getattr");
        return side.meters.find("cairn_fuse_requests").timers().stream()
                .filter(timer -> !timer.getId().getTag("opcode").matches(uncounted)).mapToLong(Timer::count).sum();
    }

    private long[] counts() {
        var volume = mounts.volume;
        long requests = fuseRequests(mounts.a) + fuseRequests(mounts.b);
        long bytes = Stream.of(volume.data, volume.metadata).flatMap(device -> device.history().stream())
                .mapToLong(event -> event instanceof SimulatedDevice.Write write ? write.bytes().length : 0).sum();
        return new long[] {requests, volume.serverRequests.sum(), volume.data.flushes() + volume.metadata.flushes(), bytes >> 10};
    }
}
