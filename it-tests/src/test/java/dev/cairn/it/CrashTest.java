package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.Advice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What the operator is told after a node has died, and that the advice works.
@Tag("slow")
class CrashTest {
    private static final Duration LIMIT = Duration.ofMinutes(1);
    private static final Pattern COMMIT = Pattern.compile("last known commit was at (\\S+Z)");

    private static String events(TestVolume volume) {
        return TestVolume.cairn("status", "--events", "--state", volume.state.toString()).out();
    }

    private static TestVolume.Ran status(TestVolume volume) {
        return TestVolume.cairn("status", "--state", volume.state.toString());
    }

    private static void kill(TestVolume volume) {
        volume.kill(volume.pid());
        Scratch.await(LIMIT, "the end of the node", () -> status(volume).code() == 3);
    }

    @Test
    void kills_are_told_until_they_are_acknowledged() throws IOException {
        try (var scratch = new Scratch(); var volume = TestVolume.create("256M", "256M")) {
            var mail = scratch.file("mail", 0);
            var mailer = Files.writeString(scratch.dir.resolve("mailer"), "#!/bin/sh\necho \"$1\" >>'%s'\n".formatted(mail));
            assertThat(mailer.toFile().setExecutable(true)).isTrue();
            TestVolume.cairn("restart", "-o", "notify=" + mailer, volume.mount.toString()).orFail();
            assertThat(status(volume).out()).doesNotContain("crash");

            var before = Instant.now().truncatedTo(ChronoUnit.SECONDS);
            var file = Files.writeString(volume.mount.resolve("last"), "text");
            volume.sync();
            awaitTwoRecords(volume.state.resolve("run.state"));
            kill(volume);
            assertThat(status(volume).out()).contains("not-running", "crashed at about", "killed");
            volume.up();
            var told = status(volume).orFail().out();
            assertThat(told).contains("health     warning", "node-crashed", "may be lost");
            assertThat(COMMIT.matcher(told).results().map(found -> Instant.parse(found.group(1)))).singleElement()
                    .matches(commit -> !commit.isBefore(before) && commit.isBefore(Instant.now()));
            var list = TestVolume.typed("cairn status --state " + volume.state).out();
            assertThat(TestVolume.typed(Advice.commandsIn(list).getFirst()).orFail().out()).contains(file.toString());

            for (int more = 0; more < 2; more++) {
                kill(volume);
                volume.up();
            }
            assertThat(status(volume).code()).isOne();
            assertThat(status(volume).out()).contains("crash-loop", "3 times");
            assertThat(TestVolume.cairn("status", "--json", "--state", volume.state.toString()).out()).contains("\"ready\": true");
            Scratch.eventually(() -> assertThat(Files.readAllLines(mail)).extracting(line -> line.replaceFirst(".*: ", ""))
                    .containsExactly("problem node-crashed", "problem node-crashed", "problem crash-loop"));

            TestVolume.cairn("acknowledge", volume.mount.toString()).orFail();
            assertThat(status(volume).orFail().out()).doesNotContain("crash");
            volume.down();
            assertThat(status(volume).out()).doesNotContain("crash");
            assertThat(events(volume)).contains("crashed at about", "this node stopped");
            volume.up();
            assertThat(status(volume).orFail().out()).doesNotContain("crash");
            assertThat(TestVolume.cairn("status", "--json", "--state", volume.state.toString()).out()).doesNotContain("crashed");
            assertThat(events(volume)).contains("this node ended for a restart", "crashed at about", "this node stopped");
            assertThat(TestVolume.shell("script -qec \"'%s' status --state '%s'\" /dev/null".formatted(TestVolume.launcher(), volume.state))
                    .orFail().out()).as("on a terminal").contains("this node stopped");
        }
    }

    /// The first one may have been under way already.
    private static void awaitTwoRecords(Path record) throws IOException {
        for (int count = 0; count < 2; count++) {
            var written = Files.getLastModifiedTime(record);
            Scratch.await(LIMIT, "the next record", () -> !Files.getLastModifiedTime(record).equals(written));
        }
    }

    @Test
    void a_node_in_the_foreground_leaves_the_last_words_of_its_jvm() throws Exception {
        try (var volume = TestVolume.create("256M", "256M")) {
            volume.down();
            var command = new ProcessBuilder(TestVolume.launcher(), "node", volume.state.resolve("node.conf").toString())
                    .directory(volume.state.toFile()).redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.DISCARD);
            command.environment().put("CAIRN_HEAP", "256m -XX:-CreateCoredumpOnCrash " + TestVolume.QUICK_START);
            var node = command.start();
            try {
                Scratch.await(LIMIT, "a usable node", () -> status(volume).code() == 0);
                TestVolume.shell("kill -SEGV " + node.pid()).orFail();
                assertThat(node.waitFor(LIMIT)).isTrue();
            } finally {
                node.destroyForcibly();
            }
            Scratch.eventually(() -> assertThat(status(volume).out()).contains("fatal error, see " + volume.state + "/hs_err_pid"));
        }
    }
}
