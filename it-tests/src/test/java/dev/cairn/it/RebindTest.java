package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Mount namespaces stand in for containers. `deploy/container/drill` uses a real engine.
@Tag("slow")
class RebindTest {
    @Test
    void bind_mounts_come_back_with_their_inodes_and_flags_and_status_names_the_rest() throws IOException {
        play("binds.sh");
    }

    @Test
    void an_outage_gives_no_program_more_rights_or_status_names_the_program() throws IOException {
        play("sandboxes.sh");
    }

    private static void play(String script) throws IOException {
        assumeTrue(ThisUser.isRoot(), "namespaces need root");
        try (var scratch = new Scratch()) {
            var root = TestVolume.repositoryRoot();
            var ran = TestVolume.run(Duration.ofMinutes(8), Map.of("CAIRN_JAR", root.resolve("node/target/cairn-node.jar").toString()),
                    "unshare", "--mount", "bash", root.resolve("it-tests/src/test/resources/dev/cairn/it/" + script).toString(),
                    root.resolve("cairn").toString(), scratch.dir.toString(), ResidentCommands.script().toString());
            assertThat(ran.code()).as("%s%s", ran.out(), ran.err()).isZero();
        }
    }
}
