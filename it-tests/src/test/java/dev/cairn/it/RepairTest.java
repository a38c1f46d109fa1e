package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.node.ManyFiles;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.IntUnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// `cairn check --repair` and the rescue mount, as a user meets them.
@Tag("slow")
class RepairTest {
    private static ServerState stateOf(TestVolume volume) throws IOException {
        try (var devices = VolumeDevices.open(volume.state.resolve("meta.img"), volume.state.resolve("data.img"),
                LocalDevice.Mode.READ_ONLY)) {
            return RecordedState.read(devices.metadata(), devices.data(), devices.label().fsid());
        }
    }

    /// Where the metadata device has the copies of one block of items, of the run that has most of them.
    ///
    /// @param which its ordinal, given the number of such blocks
    static List<Long> copiesOfItems(TestVolume volume, Function<ServerState, Manifest> manifest, IntUnaryOperator which)
            throws IOException {
        ServerState state = stateOf(volume);
        RunRef run = manifest.apply(state).getRunsList().stream().max(Comparator.comparingInt(RunRef::getDataBlocks)).orElseThrow();
        long block = Runs.liveBlocks(run).stream().flatMapToLong(extent -> LongStream.range(extent.start(), extent.end()))
                .skip(which.applyAsInt(run.getDataBlocks() - run.getTrimmedBlocks())).findFirst().orElseThrow();
        return state.chunks().chunkAt(Role.METADATA, block).copies().stream().map(copy -> copy.byteOffset(block)).toList();
    }

    /// Flips a bit in every copy of the block.
    private static void damage(TestVolume volume, IntUnaryOperator which) throws IOException {
        for (long byteOffset : copiesOfItems(volume, ServerState::manifest, which)) {
            try (var file = new RandomAccessFile(volume.state.resolve("meta.img").toFile(), "rw")) {
                file.seek(byteOffset + 100);
                int old = file.read();
                file.seek(byteOffset + 100);
                file.write(old ^ 1);
            }
        }
    }

    private static TestVolume.Ran check(TestVolume volume, String... options) {
        return TestVolume.cairn(Stream.concat(Stream.of("check", "--state", volume.state.toString()), Stream.of(options))
                .toArray(String[]::new));
    }

    private static String shell(TestVolume volume, String script) {
        return TestVolume.shell("cd '" + volume.mount + "'; " + script).orFail().out();
    }

    private static String fingerprint(TestVolume volume) {
        return TestVolume.shell("cd '" + volume.state + "'; find . -type f | sort | xargs cksum").orFail().out();
    }

    @Test
    void a_damaged_volume_is_copied_out_untouched_and_then_repaired() throws Exception {
        try (var volume = TestVolume.create("64M", "64M")) {
            shell(volume, "for d in d{0..5}; do mkdir $d; for f in $d/f{0..499}; do echo $f >$f; done; done");
            volume.down();
            assertThat(check(volume, "--repair").orFail().out()).startsWith("nothing to repair");
            damage(volume, _ -> 0);
            String untouched = fingerprint(volume);
            String readable = "grep -s '' d{0..5}/f{0..499} | grep -cx '\\(.*\\):\\1'";

            var found = check(volume);
            assertThat(found.code()).isEqualTo(1);
            assertThat(found.out()).contains("meta.img: block", "of its items cannot be read", "/d0/f", "check --repair");
            var preview = check(volume, "--repair");
            assertThat(preview.code()).isEqualTo(1);
            assertThat(preview.out()).contains("attributes-lost  /d0/f", "found by their checksums", "nothing has been changed");

            String ownState;
            try {
                var rescue = TestVolume.run(Duration.ofSeconds(90), TestVolume.SHORT_LIVED, TestVolume.launcher(), "up", "--rescue",
                        "--state",
                        volume.state.toString(), volume.mount.toString()).orFail();
                assertThat(rescue.err()).contains("rescue.txt");
                ownState = rescue.out().lines().toList().getLast().replaceFirst("files +", "");
                assertThat(shell(volume, readable)).isEqualTo("3000\n");
                assertThat(shell(volume, "touch new 2>&1 || true")).contains("Read-only");
                assertThat(check(volume, "--repair", "--yes").err()).contains("in use");
            } finally {
                TestVolume.cairn("umount", volume.mount.toString());
            }
            TestVolume.deleteTree(Path.of(ownState));
            assertThat(fingerprint(volume)).isEqualTo(untouched);

            var report = ConfigFactory.parseString(check(volume, "--repair", "--yes", "--json").orFail().out());
            assertThat(report.getBoolean("repair.applied")).isTrue();
            List<String> named = report.getConfigList("repair.files").stream().map(file -> file.getString("path")).toList();
            assertThat(check(volume).orFail().out()).contains("no problems");
            volume.up();
            assertThat(check(volume, "--repair", "--yes").err()).contains("stopped volume");
            assertThat(shell(volume, readable)).isEqualTo("3000\n");
            assertThat(shell(volume, "find d? -perm 600").lines()).isNotEmpty().containsExactlyInAnyOrderElementsOf(named);
            assertThat(TestVolume.cairn("status", "--state", volume.state.toString()).out()).contains("health").doesNotContain("damaged");
            shell(volume, "rm -r d?; echo text >new");
            TestVolume.cairn("check", volume.mount.toString()).orFail();
        }
    }

    @Test
    void a_tiers_catalogue_brings_offline_files_back(@TempDir Path directory) throws Exception {
        try (var server = new S3Server(directory); var volume = TestVolume.create("64M", "64M")) {
            shell(volume, "mkdir d; for f in d/f{0..299}; do echo $f >$f; done");
            var tier = TestTier.make(volume.mount, server);
            tier.policy("release.after = 0s\n");
            tier.agentRuns(true);
            tier.agentRuns(true);
            String listing = "stat -c '%n %a %u %s %y' d/*; '" + TestVolume.launcher() + "' find d -offline | sort";
            String before = shell(volume, listing);
            assertThat(before.lines()).hasSize(600);
            // The agents in this process have left descriptors open.
            TestVolume.cairn("down", "--lazy", "--state", volume.state.toString()).orFail();
            damage(volume, _ -> 0);

            assertThat(check(volume, "--repair", "--without-tiers").out()).contains("attributes-lost  /d/f");
            assertThat(check(volume, "--repair", "--yes").orFail().out()).contains("the catalogue of tier cold")
                    .doesNotContain("-lost  /d/f");
            volume.up();
            assertThat(shell(volume, listing)).isEqualTo(before);
            var agent = Thread.ofPlatform().daemon().start(new FutureTask<>(() -> {
                tier.agentRuns(false);
                return null;
            }));
            assertThat(shell(volume, "grep '' d/f{0..19} | grep -cx '\\(.*\\):\\1'")).isEqualTo("20\n");
            volume.kill(volume.pid());
            agent.join(Duration.ofSeconds(30));
        }
    }

    /// `-Dcairn.repair.files=1000000` has a million files.
    @Test
    @Timeout(value = 30, unit = TimeUnit.MINUTES)
    void a_repair_takes_at_most_five_times_as_long_as_a_check() throws Exception {
        Integer files = Integer.getInteger("cairn.repair.files");
        assumeTrue(files != null, "a measurement");
        try (var volume = TestVolume.create("2G", "64M")) {
            volume.down();
            ManyFiles.create(volume.state, files);
            Duration check = timed(volume, "no problems");
            damage(volume, blocks -> blocks / 8);
            Duration repair = timed(volume, "repaired", "--repair", "--yes");
            assertThat(repair).isLessThan(check.multipliedBy(5));
            timed(volume, "no problems");
        }
    }

    private static Duration timed(TestVolume volume, String expected, String... options) {
        long start = System.nanoTime();
        var ran = TestVolume.run(Duration.ofMinutes(20), Map.of(), Stream.concat(Stream.of("bash", "-c", "time \"$@\"", "-",
                TestVolume.launcher(), "check", "--state", volume.state.toString()), Stream.of(options)).toArray(String[]::new)).orFail();
        System.out.println(ran.out().lines().skip(Math.max(0, ran.out().lines().count() - 3)).collect(Collectors.joining("\n"))
                + ran.err());
        assertThat(ran.out()).contains(expected);
        return Duration.ofNanos(System.nanoTime() - start);
    }
}
