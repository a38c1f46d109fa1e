package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.posix.Posix;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Tag("slow")
@Tag("exclusive")
class SlowClientTest {
    @ParameterizedTest
    @ValueSource(strings = {"key", "secret", "pair"})
    void a_slow_stream_delays_no_create_and_leaves_no_stale_page(String kind) throws IOException {
        assumeTrue(Posix.isRoot() && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        DebianTool.assumeThere("tc", "iproute2");
        try (var scratch = new Scratch()) {
            System.out.println(TestVolume.program(Duration.ofMinutes(6), "bash", "slow-client.sh", TestVolume.launcher(), scratch.dir,
                    kind).orFail().out());
        }
    }
}
