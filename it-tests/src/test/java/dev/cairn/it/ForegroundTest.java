package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A container's life without an engine. `deploy/container/drill` does the same with the real image.
@Tag("slow")
class ForegroundTest {
    @Test
    void a_container_is_stopped_replaced_and_killed_and_stays_the_same_node() throws IOException {
        assumeTrue(ThisUser.isRoot(), "namespaces need root");
        try (var scratch = new Scratch()) {
            var root = TestVolume.repositoryRoot();
            var ran = TestVolume.run(Duration.ofMinutes(6), Map.of("CAIRN_JAR", root.resolve("node/target/cairn-node.jar").toString()),
                    "unshare", "--mount", "bash", root.resolve("it-tests/src/test/resources/dev/cairn/it/container.sh").toString(),
                    root.toString(), scratch.dir.toString());
            assertThat(ran.code()).as("%s%s", ran.out(), ran.err()).isZero();
        }
    }
}
