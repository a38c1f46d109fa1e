package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.TierReport;
import dev.cairn.proto.TiersReport;
import dev.cairn.text.Json;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// What an operator sees of an archive: `undelete`, `tier status`, and paths that are not short text.
@Tag("slow")
@Timeout(300)
class ArchiveCommandsTest extends OnTwoMounts {
    private static final String LATIN = FileNames.text(new byte[] {'c', 'a', 'f', (byte) 0xe9});

    private S3Server server;
    private TestTier tier;

    @BeforeEach
    void addTier() throws Exception {
        server = new S3Server(directory.resolve("s3"));
        tier = TestTier.make(a, server);
    }

    @AfterEach
    void stopServer() throws Exception {
        if (server != null) server.close();
    }

    private String shell(String script) {
        return TestVolume.run(Duration.ofSeconds(60), Map.of(), "bash", "-ec", "umask 022; cd '" + a + "'; " + script).orFail().out();
    }

    private void runAgent() {
        TestVolume.cairn("tier", "run", "--once", "cold", a.toString()).orFail();
    }

    /// Files join the list a moment after their last name has gone.
    private void awaitDeleted(int files) {
        Awaitility.await().atMost(Duration.ofSeconds(60))
                .untilAsserted(() -> assertThat(cairn(a, "undelete", "--list").orFail().out()).hasLineCount(files));
    }

    @Test
    void a_tree_comes_back_whole_with_the_permissions_that_it_had_last() throws Exception {
        shell("""
                mkdir -p p/spool p/$'caf\\351'; echo secret > p/a; ln p/a p/$'caf\\351'/b; ln -s a p/link; mkfifo p/fifo
                touch p/empty p/later; echo shared > outside; ln outside p/shared""");
        runAgent();
        var list = "find p ! -name later -printf '%p %y %m %U:%G %n %l\\n' | cat -v | sort";
        var before = shell("chmod 2710 p; chown -hR 7:8 p; echo new > p/later; " + list);
        // As a shell that stands in it.
        try (var _ = Files.newDirectoryStream(a.resolve("p/spool"))) {
            shell("rm -r p");
            awaitDeleted(4);
            assertThat(cairn(a, "undelete", "-r", "p").orFail().err()).hasLineCount(1).contains("p/later: no tier has a copy");
        }
        assertThat(shell(list)).isEqualTo(before);

        shell("rm -r p; mkdir p");
        awaitDeleted(4);
        assertThat(cairn(a, "undelete", "p/empty").err()).contains("had mode 2710", "more open now");
        assertThat(shell("ls p; chmod 700 p; ln -s .. p/$'caf\\351'")).isEmpty();
        cairn(a, "undelete", "p/empty").orFail();
        assertThat(cairn(a, "undelete", "-r", "p").err()).contains("is no longer a directory");
        assertThat(shell("ls; rm -r p")).isEqualTo("outside\np\n");

        tier.policy("deleted.keep = 0s");
        tier.confirm();
        awaitDeleted(4);
        runAgent();
        awaitDeleted(0);
    }

    @Test
    void paths_may_have_any_bytes_and_any_length() throws Exception {
        var name = "x".repeat(200);
        var deep = LATIN + ("/" + name).repeat(45);
        var ino = shell("for d in $'caf\\351'" + (" " + name).repeat(45) + "; do mkdir $d; cd -P $d; done; echo deep > f; stat -c %i f");
        var exact = Base64.getEncoder().encodeToString(FileNames.bytes(deep + "/f")).replace("=", "");
        assertThat(cairn(a, "find", "--json", deep, "-type", "f").orFail().out()).contains(exact);
        assertThat(cairn(a, "changes").orFail().out()).contains(exact);
        assertThat(cairn(a, "ino-path", ino.strip()).orFail().out()).endsWith(("/" + name).repeat(45) + "/f\n");
        assertThat(cairn(a, "find", "-name", LATIN).orFail().out()).hasLineCount(1);
        assertThat(cairn(a, "find", "-type", "f", "-name", "f").orFail().out()).endsWith(name + "/f\n");
        assertThat(shell("cd $'caf\\351'; '" + TestVolume.launcher() + "' find ../$'caf\\351' -maxdepth 0 | cat -v"))
                .isEqualTo("../cafM-i\n");
        runAgent();
        assertThat(cairn(a, "tier", "status", deep).orFail().out()).contains("copied     1 files");
        shell("rm -r caf*");
        awaitDeleted(1);
        assertThat(cairn(a, "undelete", deep + "/f").orFail().err()).isEmpty();
        assertThat(cairn(a, "stat", "-s", "offline_blocks", deep + "/f").orFail().out()).isEqualTo("1\n");
        cairn(a, "retain", "--until", "2200-01-01", "-r", LATIN).orFail();
        assertThat(cairn(a, "find", "-type", "f", "-retained").orFail().out()).hasLineCount(1);
        assertThat(cairn(a, "stat", deep + "/none").err()).endsWith("none: no such file or directory\n");
    }

    @Test
    void the_wait_of_a_killed_reader_ends_and_another_reader_gets_the_contents() throws Exception {
        // Only a volume for one machine lets the kernel read ahead in offline files.
        try (var volume = TestVolume.create("256M", "64M")) {
            var file = volume.mount.resolve("f").toString();
            var copy = directory.resolve("copy").toString();
            shell("head -c 100000 /dev/urandom | tee " + copy + " > " + file);
            var version = cairn(a, "stat", "-s", "data_version", file).orFail().out().strip();
            cairn(a, "release", "-V", version, file).orFail();
            shell("dd if=" + file + " iflag=nocache count=0");
            var compare = new ProcessBuilder("cmp", file, copy).redirectErrorStream(true).redirectOutput(Redirect.DISCARD);
            var readers = new ArrayList<>(List.of(compare.start()));
            try {
                awaitOnlyWaiter(volume, readers.getFirst());
                readers.add(compare.start());
                readers.getFirst().destroyForcibly();
                awaitOnlyWaiter(volume, readers.getLast());
                TestVolume.cairn("stage", "-V", version, copy, file).orFail();
                assertThat(readers.getLast().onExit().get(60, TimeUnit.SECONDS).exitValue()).isZero();
            } finally {
                readers.forEach(Process::destroyForcibly);
            }
        }
    }

    private static void awaitOnlyWaiter(TestVolume volume, Process reader) {
        var list = AdminRequest.newBuilder().setListWaits(ListWaits.getDefaultInstance()).build();
        Awaitility.await().atMost(Duration.ofSeconds(60)).untilAsserted(() ->
                assertThat(AdminIoctl.call(volume.mount, list).getWaitsListed().getWaitsList())
                        .isNotEmpty().allMatch(wait -> wait.getPid() == reader.pid()));
    }

    private TierReport cold() throws IOException {
        return Json.read(cairn(b, "tier", "status", "--json").out(), TiersReport.newBuilder()).getTiersList().getLast();
    }

    @Test
    void status_says_what_is_not_copied_and_what_cannot_be_read() throws Exception {
        shell("echo 12345 > f; ln f g; echo no > x.draft");
        assertThat(cold()).returns(false, TierReport::getAllCopied).returns(6L, TierReport::getUncopiedBytes);
        tier.policy("release.after = 0s");
        runAgent();
        assertThat(cairn(b, "tier", "status").orFail().out()).contains("only what the policy selects is copied", "left out   1 file");

        cairn(a, "tier", "add", "bad", "s3://archive/bad", "--endpoint", server.endpoint(),
                "--credentials", server.credentials().toString()).orFail();
        shell("echo 'deleted.keep = 90' >> .cairn/tiers/bad/policy.conf");
        var ran = cairn(b, "tier", "status");
        assertThat(ran.code()).isEqualTo(1);
        assertThat(ran.out()).contains("bad/policy.conf: line", "deleted.keep is '90'", "only what the policy selects is copied");
        // As an older version made it.
        shell("rm .cairn/tiers/bad/strict-policy");
        assertThat(cairn(b, "tier", "status").orFail().out()).contains("it is read as forever");

        shell("rm -r '" + server.file("volume/packs") + "'");
        var agent = new ProcessBuilder(TestVolume.launcher(), "tier", "run", "cold", a.toString())
                .redirectErrorStream(true).redirectOutput(directory.resolve("agent.log").toFile()).start();
        try {
            assertThat(shell("! cat '" + b + "/f' 2>&1")).contains("Input/output error");
            Awaitility.await().atMost(Duration.ofSeconds(60)).until(() -> cold().getUnreadableFiles() == 1);
        } finally {
            agent.destroyForcibly().waitFor(Duration.ofSeconds(20));
        }
        assertThat(cairn(b, "tier", "status").out()).contains("damaged    " + b.resolve("f"), "put their objects back");
        assertThat(cold().getAllCopied()).isFalse();
    }
}
