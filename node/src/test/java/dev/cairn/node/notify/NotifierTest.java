package dev.cairn.node.notify;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.ConfigFactory;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.NotifyTarget;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The target is a script that appends to a file.
class NotifierTest {
    @TempDir
    Path dir;
    private final Map<String, Notifier> nodes = new TreeMap<>();
    private long nowNanos = System.nanoTime();

    private NotifyTarget program(String script) throws IOException {
        var file = Files.writeString(dir.resolve("program"), "#!/bin/sh\ncd \"${0%/*}\"\n" + script);
        return new NotifyTarget(Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------")).toString());
    }

    private NodeConfig config(String node) throws IOException {
        var target = program("rm fail 2>/dev/null && echo no route && exit 75\necho \"${1#*: }\" >>subjects\ncat >body");
        return NodeConfig.of(ConfigFactory.parseMap(Map.of("state", dir.resolve(node).toString(), "volume.owned", true,
                "notify", target.text())), setting -> setting.key);
    }

    private void start(String... names) throws IOException {
        for (var name : names) {
            nodes.put(name, Notifier.of(config(name)).orElseThrow());
        }
    }

    private List<String> subjectsAfterMinutesWith(String... conditions) throws IOException {
        var cluster = ClusterReport.newBuilder().setServerAnswers(true);
        Stream.of(conditions).forEach(name -> cluster.addConditionsBuilder().setName(name).setAction("mend it").addNodes("c")
                .addSubjects(Subject.WHOLE.message()));
        return subjectsAfterMinutesOf(cluster);
    }

    private List<String> subjectsAfterMinutesOf(ClusterReport.Builder cluster) throws IOException {
        for (int minute = 0; minute < 10; minute++) {
            nowNanos += Duration.ofMinutes(1).toNanos();
            var summaries = nodes.entrySet().stream()
                    .map(node -> NodeSummary.newBuilder().setNode(node.getKey()).setNotifier(node.getValue().published()).build()).toList();
            nodes.forEach((name, node) ->
                    node.look(NodeReport.newBuilder().setCluster(cluster.setNode(name)).build(), summaries, Ledger.HOLD, nowNanos));
        }
        return Files.readAllLines(dir.resolve("subjects"));
    }

    @Test
    void a_cluster_sends_each_message_once_while_its_sender_changes() throws IOException {
        start("a", "b", "c");
        assertThat(subjectsAfterMinutesWith("device-out")).hasSize(1);
        assertThat(dir.resolve("body")).content().contains("what to do: mend it").doesNotContain("cause: ");
        nodes.remove("a");
        start("b", "c");
        assertThat(subjectsAfterMinutesWith("device-out")).hasSize(1);
        assertThat(subjectsAfterMinutesWith()).hasSize(2);
        start("a");
        assertThat(subjectsAfterMinutesWith()).containsExactly("problem device-out", "resolved device-out");
    }

    @Test
    void the_message_about_a_dead_machine_begins_with_its_start() throws IOException {
        start("a");
        var cluster = ClusterReport.newBuilder().setServerAnswers(true);
        cluster.getOutageBuilder().setWhat("c does not answer").setAction("start it");
        cluster.addConditionsBuilder().setName("slot-down").setConsequence(true).addSubjects(Subject.WHOLE.message());
        assertThat(subjectsAfterMinutesOf(cluster)).containsExactly("problem slot-down");
        assertThat(dir.resolve("body")).content().startsWith("cause: c does not answer\n  what to do first: start it\n");
    }

    @Test
    void a_failure_is_shown_and_another_node_sends() throws IOException {
        start("a", "b");
        Files.createFile(dir.resolve("fail"));
        assertThat(subjectsAfterMinutesWith("slots-missing")).containsExactly("problem slots-missing");
        assertThat(nodes.get("a").condition().orElseThrow().what()).contains("ended with 75: no route");
        nodes.get("a").sendTest();
        assertThat(nodes.get("a").condition()).isEmpty();
    }

    @Test
    void a_single_node_tries_again() throws IOException {
        start("a");
        Files.createFile(dir.resolve("fail"));
        assertThat(subjectsAfterMinutesWith("data-low")).containsExactly("problem data-low");
    }

    @Test
    void repeated_starts_that_fail_give_one_message_also_without_a_writable_state() throws IOException {
        Files.createFile(dir.resolve("file"));
        for (var node : List.of("a", "a", "file/b", "file/b")) {
            Notifier.startFailed(config(node), dir.resolve("run"), "no disk");
        }
        start("a");
        assertThat(subjectsAfterMinutesWith()).containsExactly("problem not-running", "problem not-running", "resolved not-running");
    }

    @Test
    void a_hanging_program_is_killed() {
        assertThatThrownBy(() -> Notification.of("test", List.of()).send(program("exec sleep 600"), Duration.ofMillis(50)))
                .hasMessageContaining("has not ended in time");
    }

    @ParameterizedTest
    @CsvSource({"on, root", "Yes, root", "true, root", "1, root", "OFF,", "no,", "false,", "0,", "none,", "on@example.org, on@example.org"})
    void the_word_of_a_switch_is_no_address(String word, String address) {
        var values = ConfigFactory.parseMap(Map.of("state", dir.toString(), "volume.owned", true, "notify", word));
        assertThat(NodeConfig.of(values, setting -> setting.key).notifyTarget().map(NotifyTarget::text).orElse(null)).isEqualTo(address);
    }

    @Test
    void a_long_command_stays_on_one_line_of_the_mail() {
        var command = "'cairn snapshot restore --delete daily-2027-01-04T00 /archive" + "/summer\\ 2026".repeat(30) + "'";
        assertThat(Notification.of("alarm", List.of("words ".repeat(60) + command)).asMail(new NotifyTarget("root"))).contains(command);
    }

    @Test
    void names_stay_text() {
        var mail = Notification.of("a\r\nBcc: b", List.of("file\n.\nBcc: b", "€".repeat(2000))).asMail(new NotifyTarget("root"));
        assertThat(mail.lines()).noneMatch(line -> line.startsWith("Bcc") || line.getBytes(StandardCharsets.UTF_8).length > 998);
        for (var bad : List.of("-oQ", "a b", "a\nb", "|program", "bin/program", "")) {
            assertThatThrownBy(() -> new NotifyTarget(bad)).hasMessageContaining("want a mail address");
        }
    }
}
