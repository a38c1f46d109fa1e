package dev.cairn.node.notify;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.NodeSummary;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EventLogTest {
    private static final NodeSummary SELF = NodeSummary.newBuilder().setNode("a").setSlot(0).build();

    @TempDir
    Path dir;

    private EventLog open() {
        return new EventLog(new StateDirectory(dir));
    }

    private static List<String> texts(EventLog log) {
        return log.events().stream().map(ClusterEvent::getWhat).toList();
    }

    @Test
    void a_file_that_is_torn_or_overwritten_loses_only_its_bad_lines() throws IOException {
        var log = open();
        List.of("first", "second", "thïrd").forEach(what -> log.addOwn("", what));
        var file = dir.resolve(EventLog.FILE);
        var whole = Files.readAllBytes(file);
        for (int cut : new int[] {1, 2, 30}) {
            Files.write(file, Arrays.copyOf(whole, whole.length - cut));
            open().addOwn("", "next");
            assertThat(texts(open())).startsWith("first", "second").endsWith("next").hasSize(cut == 1 ? 4 : 3);
        }
        Arrays.fill(whole, 3, 20, (byte) 0xff);
        Files.write(file, Arrays.copyOf(whole, whole.length + 4096));
        assertThat(texts(open())).containsExactly("second", "thïrd");
    }

    @Test
    void events_that_cannot_be_written_are_shown_and_are_written_later() throws IOException {
        var missing = new StateDirectory(dir.resolve("missing"));
        var log = new EventLog(missing);
        log.addOwn("", "first");
        log.addOwn("", "second");
        assertThat(texts(log)).containsExactly("first", "second");
        Files.createDirectory(missing.dir());
        log.observe("a", List.of(SELF), Optional.empty(), System.nanoTime() + EventLog.RETRY_AFTER.toNanos(), Instant.now());
        assertThat(texts(new EventLog(missing))).containsExactly("first", "second");
    }

    @Test
    void a_subject_that_keeps_changing_pushes_out_only_its_own_events() {
        var log = open();
        stop(log, "b");
        for (int start = 0; start < 2 * EventLog.SUBJECT_EVENTS_MAX; start++) {
            log.addOwn("", "start " + start);
        }
        assertThat(texts(open())).hasSize(EventLog.SUBJECT_EVENTS_MAX + 1).startsWith("node b was stopped", "start 20");
    }

    @Test
    void the_list_the_file_and_each_text_are_bounded() throws IOException {
        var log = open();
        for (int nr = 0; nr < 3 * EventLog.EVENTS_MAX; nr++) {
            stop(log, "n" + nr);
        }
        log.close("", "two\nlines" + "x".repeat(100_000));
        log.addOwn("", "too late");
        assertThat(texts(open())).isEqualTo(texts(log)).hasSize(EventLog.EVENTS_MAX).contains("node n599 was stopped")
                .last().asString().startsWith("two?lines").hasSizeLessThan(600);
        assertThat(Files.readAllLines(dir.resolve(EventLog.FILE))).hasSizeLessThanOrEqualTo(2 * EventLog.EVENTS_MAX);
    }

    private static void stop(EventLog log, String node) {
        log.observe("a", List.of(SELF, NodeSummary.newBuilder().setNode(node).setSlot(1).setStopped(true).build()), Optional.empty(), 0,
                Instant.ofEpochSecond(1000));
    }
}
