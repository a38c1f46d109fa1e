package dev.cairn.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestPorts;
import dev.cairn.it.stress.ProductionSite;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A production site is mirrored through sshd while git and SQLite work, and is destroyed in the middle of a pull.
@Tag("slow")
@Tag("cluster")
class SecondSiteTest {
    private static final String PROGRAMS = """
            git init -q repo; cd repo
            sqlite3 ../bank.db 'pragma journal_mode = wal; create table moves(amount, note)'
            for ((n = 1; ; n++)); do
                echo $n >file$((n % 5)); git add .; git -c user.name=a -c user.email=a@example.org -c gc.auto=0 commit -qm $n
                sqlite3 ../bank.db "begin; insert into moves values($n, randomblob(5000)); insert into moves values(-$n, ''); commit"
                touch ../round$n; sleep 0.2
            done""";
    private final List<Process> children = new ArrayList<>();

    @Test
    void the_promoted_mirror_is_sound() throws Exception {
        DebianTool.assumeThere("/usr/sbin/sshd", "openssh-server");
        DebianTool.assumeInstalled("sqlite3", "sqlite3");
        try (var site = ProductionSite.start()) {
            try {
                mirrorAndDestroy(site);
            } finally {
                children.forEach(Process::destroyForcibly);
            }
        }
    }

    private void mirrorAndDestroy(ProductionSite site) throws Exception {
        var far = site.spareMachine();
        far.up("--data-size", "2G").orFail();
        var mirror = far.mount.resolve("archive");
        var ssh = startSshd(site);
        var work = Files.createDirectory(site.mount().resolve("work"));
        var programs = start(site, "bash", "-euc", "cd " + work + "\n" + PROGRAMS);
        site.await("the first commit", () -> assertThat(work.resolve("round1")).exists());
        var pull = new ArrayList<Object>(List.of("mirror", "pull", "--name", "far", "--warn-after", "30 minutes", "--ssh", ssh,
                "source:" + site.mount(), mirror));
        site.run(pull.toArray()).orFail();
        assertThat(far.cairn("find", site.mount(), "-offline").orFail().out()).contains("/offline");

        site.advance(Duration.ofHours(1));
        for (var machine : List.of(site.machines().getLast(), far)) {
            site.await("the warning", () -> assertThat(machine.status()).contains("mirror-behind"));
            try (var metrics = URI.create("http://" + machine.state.running().orElseThrow().http() + "/metrics").toURL().openStream()) {
                assertThat(new String(metrics.readAllBytes(), UTF_8))
                        .contains("cairn_mirror_age_seconds{mirror=\"far\"", "cairn_mirror_age_limit_seconds{mirror=\"far\"");
            }
        }
        int rounds = Integer.parseInt(shell("ls %s | grep -c round", work));
        site.run(pull.toArray()).orFail();
        site.await("the end of the warning", () ->
                assertThat(site.machines().getLast().status() + far.status()).doesNotContain("mirror-behind"));
        site.run("mirror", "verify", "--ssh", ssh, mirror.resolve("work")).orFail();

        shell("cd %s; mv aged renamed; head -c 16M /dev/urandom >a-large-file", site.mount());
        pull.addFirst(TestVolume.launcher());
        pull.add("--rate=300K");
        var doomed = start(site, pull.toArray());
        site.await("the first contents", () -> assertThat(shell("find %s/.cairn -path '*/staged/*' -type f", far.mount)).isNotEmpty());
        assertThat(programs.isAlive()).as("git and SQLite have met no error").isTrue();
        children.getFirst().descendants().forEach(ProcessHandle::destroyForcibly);
        site.destroy();
        assertThat(doomed.waitFor()).isEqualTo(1);

        site.run((Object[]) RecoveryPage.words("cairn mirror promote MIRROR", mirror)).orFail();
        site.assertFilesIn(mirror);
        assertThat(mirror.resolve("a-large-file")).doesNotExist();
        assertThat(shell("cd %s/work/repo && git fsck --full --no-dangling >&2 && git rev-list --count HEAD", mirror)).asInt()
                .isGreaterThanOrEqualTo(rounds);
        assertThat(shell("sqlite3 %s/work/bank.db 'pragma integrity_check; select sum(amount), max(amount) >= " + rounds + " from moves'",
                mirror)).isEqualTo("ok\n0|1");
        far.cairn("check", far.mount).orFail();
    }

    /// Returns the command that connects to it.
    private String startSshd(ProductionSite site) throws IOException {
        var dir = site.folder("ssh");
        var serve = new StringBuilder("CAIRN_JAVA=" + System.getProperty("java.home"));
        site.environment().forEach((name, value) -> serve.append(" %s='%s'".formatted(name, value)));
        start(site, "env", "-u", "LD_PRELOAD", "bash",
                TestVolume.repositoryRoot().resolve("it-tests/src/test/resources/dev/cairn/it/sshd.sh"), dir, TestPorts.reserve(),
                "%s %s mirror serve %s".formatted(serve, TestVolume.launcher(), site.mount()));
        site.await("sshd", () -> assertThat(dir.resolve("pid")).exists());
        return "ssh -F " + dir.resolve("config");
    }

    private Process start(ProductionSite site, Object... words) throws IOException {
        var builder = new ProcessBuilder(Stream.of(words).map(Object::toString).toList()).inheritIO();
        builder.environment().putAll(site.environment());
        children.add(builder.start());
        return children.getLast();
    }

    private static String shell(String script, Path path) {
        return TestVolume.shell(script.replace("%s", path.toString())).orFail().out().strip();
    }
}
