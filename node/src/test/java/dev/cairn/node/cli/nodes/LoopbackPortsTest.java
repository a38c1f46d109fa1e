package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LoopbackPortsTest {
    @TempDir
    Path dir;

    @Test
    void volumesThatDoNotRunYetShareNoPort() {
        var ports = IntStream.range(0, 300).parallel().map(_ -> new LoopbackPorts(dir.resolve("cairn/counter")).next())
                .flatMap(first -> IntStream.range(first, first + 3));
        assertThat(ports).doesNotHaveDuplicates();
    }

    @Test
    void aDamagedOrUnwritableCounterStillGivesAPort() throws IOException {
        var damaged = Files.write(dir.resolve("counter"), new byte[] {-128, 0, 0, 0, 7});
        assertThat(new LoopbackPorts(damaged).next()).isBetween(20_000, 29_997);
        assertThat(new LoopbackPorts(damaged.resolve("below a file")).next()).isBetween(20_000, 29_997);
    }
}
