package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A mount over the network, through the kernel: its server falls silent, and its state directory is copied.
@Tag("slow")
class SilentServerTest {
    private static TestVolume.Ran run(Object... command) {
        var words = Stream.of(command).map(Object::toString).toArray(String[]::new);
        return TestVolume.run(Duration.ofMinutes(2), TestVolume.SHORT_LIVED, words);
    }

    @Test
    void waiting_programs_can_be_killed_and_a_copied_node_is_refused() throws Exception {
        try (var scratch = new Scratch()) {
            var cairn = ResidentCommands.script();
            var dir = scratch.dir;
            var meta = scratch.file("meta", 256 << 20);
            var data = scratch.file("data", 512 << 20);
            int port = Scratch.freePort();
            run(cairn, "mkfs", "-A", "-Q", "0,127.0.0.1," + port, meta, data).orFail();
            run(cairn, "mount", "-o", "quorum_slot_nr=0,metadev_path=%s,state=%s/sa".formatted(meta, dir), data, scratch.folder("a"))
                    .orFail();
            var source = "127.0.0.1:%d:/".formatted(port);
            var served = "secret=%s/sa/secret,state=".formatted(dir);
            run(cairn, "mount", "-o", served + dir.resolve("sb"), source, scratch.folder("b")).orFail();

            long server = ConfigFactory.parseFile(dir.resolve("sa/running.json").toFile()).getLong("pid");
            run("python3", "src/test/resources/killed.py", dir.resolve("b"), server).orFail();

            run("cp", dir.resolve("sb/node_id"), scratch.folder("sc")).orFail();
            Scratch.refused(run(cairn, "mount", "-o", served + dir.resolve("sc"), source, scratch.folder("c")), "Delete the file node_id");
            run("sh", "-c", "echo ' and more' >> $0", dir.resolve("b/kept")).orFail();
            assertThat(run("cat", dir.resolve("a/kept")).out()).isEqualTo("not yet durable and more\n");
            run(cairn, "check", dir.resolve("a")).orFail();
        }
    }
}
