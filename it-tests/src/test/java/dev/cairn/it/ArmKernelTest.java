package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/// Runs Cairn on an emulated arm64 Linux with pages of 16 KiB. The emulator has one CPU, so it cannot show a missing memory barrier.
@Tag("slow")
@EnabledIfSystemProperty(named = "cairn.long", matches = ".*")
@Timeout(3 * 3600)
class ArmKernelTest {
    private static final Duration HOST_LIMIT = Duration.ofMinutes(5);
    /// The script ends the emulator before this time.
    private static final Duration GUEST_LIMIT = Duration.ofMinutes(150);
    private static final Path ROOT = TestVolume.repositoryRoot();
    private static final String GUEST_ROOT = "/host" + ROOT;

    @BeforeAll
    static void installTools() {
        assumeTrue(Libc.effectiveUid() == 0, "needs root");
        DebianTool.assumeInstalled("qemu-system-aarch64", "qemu-system-arm");
        Stream.of("mmdebstrap", "kmod", "cpio").forEach(tool -> DebianTool.assumeInstalled(tool, tool));
    }

    @Test
    void a_volume_moves_there_and_back_and_a_bad_sector_is_healed() throws IOException {
        try (var scratch = new Scratch()) {
            int port = Scratch.freePort();
            TestVolume.python(HOST_LIMIT, "moved-volume.py", ROOT, scratch.dir, port, "make").orFail();
            inGuest(scratch.dir, "python3", GUEST_ROOT + "/it-tests/src/test/resources/dev/cairn/it/moved-volume.py",
                    GUEST_ROOT, scratch.dir, port, "use");
            TestVolume.python(HOST_LIMIT, "moved-volume.py", ROOT, scratch.dir, port, "read-back").orFail();
        }
    }

    @Test
    void the_tests_of_mappings_pass(@TempDir Path directory) throws IOException {
        Path outcomes = directory.resolve("outcomes");
        inGuest(directory, "java", "@" + GUEST_ROOT + "/it-tests/quick-jvm-options", "-ea", "--enable-native-access=ALL-UNNAMED",
                "--sun-misc-unsafe-memory-access=allow", "--add-exports=java.base/jdk.internal.misc=ALL-UNNAMED",
                "-D" + TestVolume.JAR_IS_BUILT + "=true", "-cp", System.getProperty("java.class.path").replaceAll("(^|:)/", "$1/host/"),
                "dev.cairn.it.runner.Fork", outcomes, "WHOLE", "dev.cairn.it.posix.MapTest", "dev.cairn.it.posix.ProcessTest",
                MappedTruncateTest.class.getName());
        assertThat(Files.readAllLines(outcomes)).isNotEmpty().allMatch(line -> line.startsWith("PASSED"));
    }

    private static void inGuest(Path directory, Object... command) {
        Stream<Object> first = Stream.of(directory, "env", "CAIRN_JAR=" + GUEST_ROOT + "/node/target/cairn-node.jar",
                "CAIRN_HEAP=512m " + TestVolume.QUICK_START);
        var ran = TestVolume.program(GUEST_LIMIT, "bash", "arm-kernel.sh", Stream.concat(first, Stream.of(command)).toArray());
        System.out.println(ran.orFail().out());
    }
}
