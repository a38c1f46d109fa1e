package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A user imports more than the data device holds, with the default policy and a running agent.
@Tag("slow")
class ImportTest {
    @TempDir
    Path directory;

    @Test
    @SuppressWarnings("try") // S3Server.close declares Exception
    void writers_wait_for_the_agent_even_when_one_file_or_one_write_is_larger_than_the_device() throws Exception {
        assumeTrue(Libc.effectiveUid() == 0, "an agent is root");
        try (var server = new S3Server(directory.resolve("s3")); var volume = TestVolume.create("256M", "64M")) {
            var mount = volume.mount.toString();
            String[] add = {"tier", "add", "cold", "s3://" + S3Server.BUCKET + "/volume", mount, "--endpoint", server.endpoint(),
                "--credentials", server.credentials().toString()};
            var fill = "head -c 80M /dev/zero >> '" + mount + "/first'";
            assertThat(TestVolume.shell(fill).err()).contains("No space left on device");
            assertThat(TestVolume.cairn(add).err()).contains("policy.conf", "free one MiB");
            TestVolume.shell("truncate -s -1M '%1$s/first'; sync '%1$s/first'".formatted(mount)).orFail();
            TestVolume.cairn(add).orFail();
            // The agent starts without a single free block.
            assertThat(TestVolume.shell(fill).err()).contains("No space left on device");
            var log = directory.resolve("agent.log");
            // The agent gets the usual flags: only the optimising compiler uses the CPU's instructions for SHA-256.
            var agent = new ProcessBuilder("env", "-u", "CAIRN_HEAP", TestVolume.launcher(), "tier", "run", "cold", mount)
                    .redirectErrorStream(true).redirectOutput(log.toFile()).start();
            try {
                var ran = TestVolume.run(Duration.ofMinutes(8), Map.of(), "bash", "-euc", """
                        cd "$0"; head -c 80M /dev/urandom > source
                        until "$2" tier status --json "$1" | grep -q '"pid"'; do sleep 2; done
                        dd if=source of="$1/one-write" bs=80M status=none
                        dd if=source of="$1/odd-writes" bs=1000001 status=none
                        for name in one-write odd-writes; do dd if="$1/$name" bs=1M iflag=direct status=none | cmp - source; done
                        """, directory.toString(), mount, TestVolume.launcher());
                assertThat(ran.code()).as("%s; the agent said: %s", ran, Files.readString(log)).isZero();
            } finally {
                agent.destroyForcibly().waitFor(Duration.ofSeconds(20));
            }
        }
    }
}
