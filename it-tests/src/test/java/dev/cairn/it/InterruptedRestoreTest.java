package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.RestoreHoldChange.Outcome;
import dev.cairn.trees.restore.RestoreHolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Restores that are killed, or meet damage, where they remove a file before its replacement. The tests share one real node, because
/// holds need a server with a clock. Each test has its own directory and snapshot.
@Tag("slow")
class InterruptedRestoreTest {
    private static final String AS_USER = "setpriv --reuid=1234 --regid=1234 --clear-groups $launcher ";
    private static TestVolume volume;

    @BeforeAll
    static void up() throws IOException {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        volume = TestVolume.create("256M", "256M");
        shell("chmod 755 ..; cairn upgrade --format 6 .");
    }

    @AfterAll
    static void down() {
        if (volume != null) {
            volume.close();
        }
    }

    /// Returns both outputs.
    private static String shell(String script) {
        try {
            var start = "exec 2>&1; launcher='%s'; state='%s'; cairn() { '%s' \"$@\"; }; "
                    .formatted(TestVolume.launcher(), volume.state, ResidentCommands.script());
            return TestVolume.run(Duration.ofMinutes(3), Map.of(), "env", "-C", volume.mount.toString(), "bash", "-euc", start + script)
                    .orFail().out();
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }

    private static String status() {
        return TestVolume.cairn("status", "--state", volume.state.toString()).out();
    }

    /// A descriptor with O_PATH is no open file, but delays the file's blocks. So the restore waits where the name is missing.
    private static String whileTheNameIsMissing(String words, String file, String script) throws IOException {
        try (var _ = HeldFile.open(volume.mount.resolve(file))) {
            return shell("$launcher snapshot restore %s & while [ -e %s ]; do kill -0 $!; sleep .05; done; %s"
                    .formatted(words, file, script));
        }
    }

    @Test
    void an_expired_snapshot_outlasts_the_kills_of_its_restore_and_of_the_node_until_the_next_run() throws IOException {
        var sum = shell("mkdir t u; head -c 1M /dev/urandom | tee u/file >t/file; md5sum t/file");
        shell("cairn snapshot schedule --hourly 2 .");
        Scratch.eventually(() -> assertThat(shell("cairn snapshot list .")).contains("hourly-"));
        var hourly = shell("ls .snapshots | grep -m 1 ^hourly").strip();
        shell("echo junk 1<>t/file; rm u/file; sync t/file");

        assertThat(whileTheNameIsMissing("--no-snapshot " + hourly + " t", "t/file", """
                cairn snapshot schedule --hourly 0 .; cairn snapshot delete --force %s . || cairn sync .; kill -9 $!; wait
                """.formatted(hourly))).contains("is held by a restore").doesNotContain("deleting " + hourly);
        volume.kill(volume.pid());
        volume.up();
        Scratch.eventually(() -> assertThat(status())
                .contains("restore-interrupted", "files may be missing", hourly + ": restore of /t by uid 0"));

        shell("cairn snapshot restore --no-snapshot %s u".formatted(hourly));
        assertThat(shell("cairn snapshot delete --force %s . || :".formatted(hourly))).contains("held by an interrupted restore");
        shell("cairn snapshot restore --no-snapshot %s t".formatted(hourly));
        assertThat(shell("md5sum t/file; ls -A t")).isEqualTo(sum + "file\n");
        Scratch.eventually(() -> assertThat(shell("cairn snapshot list .") + status()).doesNotContain(hourly, "restore-interrupted"));
    }

    @Test
    void a_run_right_after_a_kill_needs_no_copy_and_leaves_no_hold() throws IOException {
        shell("""
                mkdir again; head -c 24M /dev/urandom >again/file; cairn snapshot create again .
                dd if=/dev/zero of=again/file bs=1M count=12 conv=notrunc,fsync status=none
                """);
        whileTheNameIsMissing("again again", "again/file", "kill -9 $!; wait; ls again/.cairn-*");
        Scratch.eventually(() -> assertThat(shell("cairn snapshot restore --dry-run again again")).contains("copy 0B"));

        assertThat(shell("cairn snapshot restore again again; diff -r again .snapshots/again/again; cairn snapshot delete again ."))
                .contains("copied 0B");
    }

    /// The first run stalls where it waits for blocks. The test's own hold stands for a later run over a part of its files.
    @Test
    void a_stalled_run_stops_when_it_resumes_beside_a_later_one() throws IOException {
        shell("mkdir -p stalled/sub; head -c 1M /dev/urandom >stalled/file; cairn snapshot create stalled .; echo junk 1<>stalled/file");
        long pid = Long.parseLong(whileTheNameIsMissing("--no-snapshot stalled stalled >../said 2>&1", "stalled/file",
                "kill -STOP $!; echo $!").strip());
        var first = ProcessHandle.of(pid).orElseThrow();
        var names = List.of(Path.of("stalled"), Path.of("sub"));
        try (var later = new RestoreHolder(volume.mount.resolve(".snapshots/stalled"), names, false, 2, _ -> {})) {
            shell("kill -CONT " + pid);
            Scratch.eventually(() -> assertThat(shell("cat ../said")).containsAnyOf("restored ", "stays held"));
            assertThat(shell("ls stalled")).isEqualTo("sub\n");
            Scratch.eventually(() -> assertThat(shell("cat ../said")).contains("has begun meanwhile"));
            later.end(Outcome.COMPLETE);
        } finally {
            first.destroyForcibly();
        }
        shell("cairn snapshot restore --no-snapshot stalled stalled; diff -r stalled .snapshots/stalled/stalled");
        shell("cairn snapshot delete stalled .");
    }

    /// The linked file goes before any temporary file is made.
    @Test
    void an_undo_brings_back_all_names_that_a_killed_restore_has_removed() throws IOException {
        shell("""
                mkdir undone; head -c 16M /dev/urandom >undone/one; ln undone/one undone/two; cairn snapshot create undone .
                echo junk 1<>undone/one; sync undone/one; fallocate -l $(($(stat -f -c %a .) * 4096 - (8 << 20))) filler
                """);
        var said = whileTheNameIsMissing("undone undone", "undone/two", "kill -9 $!; wait; rm -f undone/.cairn-*");
        var before = said.replaceFirst("(?s).*?(before-restore-\\S+).*", "$1");
        shell("rm filler");

        Scratch.eventually(() -> shell("cairn snapshot restore --dry-run --undo undone %s undone".formatted(before)));
        shell("cairn snapshot restore --undo undone %s undone; diff -r undone .snapshots/%1$s/undone"
                .formatted(before));
        shell("cairn snapshot delete undone% .");
    }

    @Test
    void a_user_sees_a_foreign_hold_without_its_path_and_only_an_operator_gives_it_up() throws IOException {
        shell("mkdir secret; head -c 1M /dev/urandom >secret/file; cairn snapshot create foreign .; echo junk 1<>secret/file");
        whileTheNameIsMissing("foreign secret", "secret/file", "kill -9 $!; wait");

        assertThat(shell("%ssnapshot list .; %1$ssnapshot list --json .; %1$ssnapshot release foreign . || :".formatted(AS_USER)))
                .contains("held by the restore by uid 0", "not permitted").doesNotContain("secret");
        assertThat(shell("cairn snapshot release foreign .; cairn snapshot delete foreign ."))
                .contains("restore of /secret by uid 0", "may have removed files");
    }

    @Test
    void a_quota_makes_a_users_restore_remove_no_file_whose_earlier_version_is_damaged() throws IOException {
        shell("""
                mkdir quota; cd quota; { yes rotten-block | head -c 4096; head -c 4M /dev/urandom; } >rotten; head -c 4M /dev/urandom >sound
                chown -R 1234:1234 .; cairn snapshot create quota ..
                for name in rotten sound; do head -c 4M /dev/urandom | dd of=$name conv=notrunc status=none; done
                cairn quota set --user 1234 --size 10M ..
                """);
        var newer = shell("md5sum quota/rotten");
        TestVolume.cairn("down", "--state", volume.state.toString()).orFail();
        TestVolume.shell("cd '%s'; printf X | dd of=data.img bs=1 conv=notrunc seek=$(grep -abom 1 rotten-block data.img | cut -d : -f 1)"
                .formatted(volume.state)).orFail();
        volume.up();

        assertThat(shell(AS_USER + "snapshot restore --no-snapshot quota quota || echo exit $?"))
                .contains("files are removed before", "rotten was not restored", "exit 1");
        assertThat(shell("cmp quota/sound .snapshots/quota/quota/sound; md5sum quota/rotten")).isEqualTo(newer);
        assertThat(shell("cairn snapshot list .")).doesNotContain("snapshot quota is held");
    }
}
