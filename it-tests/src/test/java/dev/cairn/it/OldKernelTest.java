package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.fuse.wire.OlderKernel;
import dev.cairn.linux.Libc;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Runs the same programs on two mounts of a real older Linux, and on this machine's with `-Dcairn.kernel`.
@Tag("slow")
class OldKernelTest {
    private static final boolean LONG = System.getProperty("cairn.long") != null;
    private static final Duration LIMIT = Duration.ofMinutes(11);
    private static final String SEEN = "seen: ";

    @BeforeAll
    static void assumeGuest() {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        assumeTrue(System.getProperty("os.arch").equals("amd64"), "user-mode-linux exists only for x86");
        DebianTool.assumeThere("linux.uml", "user-mode-linux");
        DebianTool.assumeThere("kmod", "kmod");
    }

    /// Not every test machine's own kernel has autofs.
    @Test
    void an_automounter_mounts_a_client_before_its_cluster_is_up() throws URISyntaxException {
        var script = Path.of(OldKernelTest.class.getResource("automount.py").toURI());
        TestVolume.program(LIMIT, "bash", "old-kernel.sh", "env", "JAVA_HOME=" + System.getProperty("java.home"), "python3", script,
                TestVolume.launcher()).orFail();
    }

    @Test
    void the_real_kernel_frees_deleted_files_and_behaves_as_the_setting_does(@TempDir Path directory) {
        String release = TestVolume.shell("linux.uml --version | grep -o '^[0-9]*\\.[0-9]*'").out().strip();
        String cases = "kernel_features,own_renames," + (LONG ? String.join(",", CoherenceTest.cases().toList())
                : "emptied_volume,stale_names,deleted_while_used,growing_mappings,direct_writes_beside_mappings,appends_read_back,"
                        + "unchanged_names,cached_names");

        var real = seen(TestVolume.program(LIMIT, "bash", "old-kernel.sh", java("-Djava.io.tmpdir=/run", "/run", cases).toArray()));
        var assumed = seen(TestVolume.run(LIMIT, Map.of(),
                java("-D" + OlderKernel.PROPERTY + "=" + release, directory.toString(), cases).toArray(String[]::new)));

        assertThat(real).isEqualTo(assumed).contains(SEEN + "emptied_volume has passed");
    }

    private static List<String> seen(TestVolume.Ran ran) {
        System.out.println(ran.out());
        return ran.orFail().out().lines().filter(line -> line.startsWith(SEEN)).toList();
    }

    private static List<String> java(String property, String... arguments) {
        var command = new ArrayList<>(List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-ea", "-Xmx1g",
                "-Xmn16m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "--enable-native-access=ALL-UNNAMED",
                "--sun-misc-unsafe-memory-access=allow", "--add-exports=java.base/jdk.internal.misc=ALL-UNNAMED",
                "-D" + TestVolume.JAR_IS_BUILT + "=true",
                "-cp", System.getProperty("java.class.path"), property, OldKernelTest.class.getName()));
        command.addAll(List.of(arguments));
        return command;
    }

    /// @param arguments a directory for the mounts, and cases of `coherence.py`
    @SuppressWarnings("try") // Nothing interrupts this thread.
    static void main(String[] arguments) {
        try (var mounts = new TwoMounts(Files.createDirectory(Path.of(arguments[0], "a")),
                Files.createDirectory(Path.of(arguments[0], "b")))) {
            System.out.println(SEEN + mounts.a.session.negotiated());
            Path deep = Files.createDirectories(mounts.a.at.resolve("1/2/3"));
            assertThat(deep).exists();
            // A lease that is renewed late costs further requests.
            long fewest = Long.MAX_VALUE;
            for (int batch = 0; batch < 5; batch++) {
                long before = mounts.a.session.requests();
                for (int i = 0; i < 50; i++) {
                    Files.size(deep);
                }
                fewest = Math.min(fewest, mounts.a.session.requests() - before);
            }
            System.out.println(SEEN + Math.round(fewest / 50.0) + " requests for a path of three names");
            var ran = TestVolume.python(LIMIT, "coherence.py", arguments[1], mounts.a.at, mounts.b.at, 12);
            ran.out().lines().forEach(line -> System.out.println(SEEN + line));
            ran.orFail();
        } catch (Exception | AssertionError e) {
            e.printStackTrace(System.out);
            System.exit(1);
        }
        // The volume leaves threads behind.
        System.exit(0);
    }
}
