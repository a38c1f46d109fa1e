package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.node.Commands;
import dev.cairn.node.cli.Environment;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// What happens on one machine is told on the other, and `cairn find` finds there what find(1) does.
@Timeout(120)
class ChangesAndFindTest extends OnTwoMounts {
    private static String says(Path cwd, String... words) {
        return cairn(cwd, words).orFail().out();
    }

    // ---- changes

    private static List<Config> lines(String out) {
        return out.lines().map(ConfigFactory::parseString).toList();
    }

    private static String line(Config line) {
        return line.getString("what") + (line.hasPath("old_path") ? " " + line.getString("old_path") : "")
                + (line.hasPath("path") ? " " + line.getString("path") : "");
    }

    private List<String> since(String seq, String... more) {
        var words = new ArrayList<>(List.of("changes", "--since", seq));
        words.addAll(List.of(more));
        return lines(says(b, words.toArray(String[]::new))).stream().map(ChangesAndFindTest::line).toList();
    }

    @Test
    void what_happens_on_one_machine_is_told_on_the_other() throws Exception {
        var dir = Files.createDirectories(a.resolve("dir/below"));
        var file = Files.writeString(dir.resolve("file"), "first");
        Files.writeString(dir.resolve("other"), "first");
        var first = lines(says(b, "changes"));
        assertThat(first).extracting(ChangesAndFindTest::line).contains("created dir/below/file", "created dir/below/other");
        var seq = first.getLast().getString("seq");
        assertThat(since(seq)).isEmpty();

        Files.writeString(file, "second");
        Files.move(dir.resolve("other"), a.resolve("moved"));
        Files.createFile(b.resolve("new"));
        assertThat(since(seq)).contains("contents dir/below/file", "renamed dir/below/other moved", "created new");
        assertThat(since(seq, a.resolve("dir").toString())).contains("contents dir/below/file", "renamed dir/below/other moved").doesNotContain("created new");
        Files.delete(file);
        Files.delete(dir);
        var news = lines(says(b, "changes", "--since", seq));
        assertThat(news).extracting(ChangesAndFindTest::line).contains("deleted dir/below/file", "deleted dir/below");

        // From the middle on, and from before what has been forgotten.
        var rest = since(news.getFirst().getString("seq"));
        assertThat(rest).containsSubsequence(news.stream().skip(1).map(ChangesAndFindTest::line).toList());
        Scratch.refused(cairn(b, "changes", "--forget", "--since", seq), "leave out --since");
        assertThat(says(b, "changes", "--forget", "--dry-run")).contains("The whole volume forgets");
        assertThat(since(seq)).contains("deleted dir/below/file", "deleted dir/below");
        says(b, "changes", "--forget");
        assertThat(cairn(b, "changes", "--since", seq).code()).isEqualTo(4);
        assertThat(since(news.getLast().getString("seq"))).isEmpty();
    }

    @Test
    void a_follower_hears_what_comes_and_an_idle_volume_stays_idle() throws Exception {
        var out = new ByteArrayOutputStream();
        var follower = Thread.ofPlatform().start(() -> Commands.run(new Environment(new PrintStream(out, true, StandardCharsets.UTF_8), new PrintStream(OutputStream.nullOutputStream()), Map.of(), b, AdminIoctl::call),
                "changes", "--follow"));
        for (var name : List.of("first", "second")) {
            Files.createFile(a.resolve(name));
            Awaitility.await().atMost(Duration.ofSeconds(30)).until(() -> out.toString(StandardCharsets.UTF_8).contains("\"" + name + "\""));
        }
        // Each question about the horizon gives the mounts new seqs.
        var before = new long[1];
        Awaitility.await().atMost(Duration.ofSeconds(60)).during(Duration.ofSeconds(5)).until(() -> before[0] == (before[0] = mounts.a.client.status().transactionSeq()));
        follower.interrupt();
        assertThat(follower.join(Duration.ofSeconds(20))).isTrue();
    }

    // ---- find

    private static final List<String> EXPRESSIONS = List.of("", "-name *.java", "-iname *READ*", "-name [A-F]*[!a-m]", "-name ?*.[[:alpha:]]d", "-name .*", "-name .",
            "-path */cli/*Find*", "-path ./docs*", "-type f", "-type d,l", "-type p", "-size +10k", "-size -3", "-size 0", "-size 1k", "-size +100c -size -2000c",
            "-links +1 -type f", "-links 1", "-links -3", "-empty", "! -empty -type d", "-user root", "-user 1234", "-group daemon", "-newer reference", "! -newer reference",
            "-mmin -30", "-mmin +30", "-mmin 91", "-mtime 2", "-mtime +1", "-mtime -2", "-mtime 0", "-cmin -60", "-cmin +60", "-maxdepth 0", "-maxdepth 1", "-maxdepth 2 -type d",
            "( -name *a* -o -name *b* ) -a ! -type d", "-name docs -o -name *.md -type f", "! ( -type f -o -type d )");

    @Test
    void files_are_found_as_find_finds_them() throws IOException {
        TestVolume.shell("""
                cd '%s'; tar c docs node/src filesystem/src README.md | tar x -C '%s'; cd '%2$s'
                ln -s docs/guides/archive.md link; ln README.md docs/again.md; mkfifo docs/fifo; mkdir empty .hidden; : > .hidden/nothing
                touch -d '90 minutes ago 30 seconds ago' docs/operations/tuning.md; touch -d '50 hours ago' docs/reference/configuration.md; touch -d '20 minutes ago' reference
                chown 1234:daemon docs/reference/benchmarks.md; truncate -s 5G docs/sparse
                """.formatted(TestVolume.repositoryRoot(), a)).orFail();
        for (var expression : EXPRESSIONS) same(b, ".", expression);
        for (var start : List.of("docs", "./docs/", b + "/node/src/main", "README.md", "node/..")) for (var expression : List.of("", "-name docs", "-path *s/a*", "-maxdepth 1 -type f"))
            same(b, start, expression);
        for (var expression : List.of("-name *.md -o -print0", "-type d -o -name *.md -print0", "-type l -print0 -o -type p",
                "( -type l -o -type p ) -print0", "-type l -print0 -o -type f -o -name f* -print0")) {
            var found = TestVolume.shell("cd '" + b + "'; set -f; words='" + expression + "'; find . $words | tr '\\0' '\\n'").orFail();
            var printed = says(b, ("find . " + expression).split(" "));
            assertThat(printed.split("\0")).as(expression).containsExactlyInAnyOrder(found.out().split("\n"));
        }
        var seq = lines(says(b, "changes")).getLast().getString("seq");
        Files.writeString(a.resolve("docs/new"), "x");
        assertThat(says(b, "find", "-changed-since", seq, "-type", "f")).isEqualTo("./docs/new\n");
        assertThat(says(b, "find", "docs", "-changed-since", seq, "-print0")).isEqualTo("docs\0docs/new\0");
        assertThat(says(b, "find", "node", "-changed-since", seq)).isEmpty();
        assertThat(says(b, "find", "-offline")).isEmpty();
        assertThat(says(b, "find", "--json", "-name", "new")).contains("\"path\":\"./docs/new\"").contains("\"size\":1");
        for (var wrong : List.of("-name", "(", "-type x", "-size 1x", "-mmin x", "-newer missing", ")", "-exec rm"))
            assertThat(cairn(b, ("find . " + wrong).split(" ")).code()).as(wrong).isEqualTo(2);
        assertThat(cairn(b, "find", "-name", "keep", "-o", "-delete").err()).contains("not a supported test").doesNotContain("-print0");
        var advised = cairn(b, "find", "docs", "-name", "new", "-printf", "%s bytes in %p\\n").err().replaceFirst("(?s).* write (.*\\\\n).*", "$1");
        assertThat(TestVolume.shell("cd '" + b + "'; '" + TestVolume.launcher() + "' find docs -name new " + advised).orFail().out())
                .isEqualTo("1 bytes in docs/new\n");
    }

    private static void same(Path cwd, String start, String expression) {
        var words = new ArrayList<>(List.of("find", start));
        if (!expression.isEmpty()) words.addAll(List.of(expression.split(" ")));
        var quoted = words.stream().map(word -> "'" + word + "'").toList();
        var expected = TestVolume.shell("cd '" + cwd + "'; " + String.join(" ", quoted)).orFail().out();
        assertThat(says(cwd, words.toArray(String[]::new)).lines().sorted()).as(String.join(" ", words)).isEqualTo(expected.lines().sorted().toList());
    }
}
