package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The exit codes of `--point`, and the targets that it refuses.
@Tag("slow")
@SuppressWarnings("try") // Closing the mounts may be interrupted, which fails the test.
class PointChoiceTest {
    @TempDir
    Path dir;
    private Path mount;

    private TwoMounts volume(long fsid) throws Exception {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        mount = Files.createDirectory(dir.resolve("a" + fsid));
        var mounts = new TwoMounts(mount, Files.createDirectory(dir.resolve("b" + fsid)), 4096, fsid);
        mounts.volume.hasRealDate = true;
        return mounts;
    }

    private String sh(String script) {
        return TestVolume.run(Duration.ofMinutes(2), Map.of(), "bash", "-euc", "cd $0; " + script, mount.toString()).orFail().out();
    }

    private TestVolume.Ran tier(String words) {
        return OnTwoMounts.cairn(mount, ("tier " + words).split(" ", -1));
    }

    private String fails(String words) {
        var ran = tier(words);
        assertThat(ran.code()).as("%s", ran).isOne();
        return ran.out() + ran.err();
    }

    private void write(String day) {
        sh("mkdir -p db; { echo %s; seq 300000; } >db/table; echo %1$s >db/index".formatted(day));
    }

    private String daysIn(String target) {
        return sh("cd ../" + target + "/db; head -qn1 table index | xargs").strip();
    }

    private void makeMondaysPoint() {
        tier("add cold ../store").orFail();
        write("monday");
        sh("ln -s ./db// link; ln db/index second; mkfifo pipe; touch $'\\xff'");
        tier("run --once --point cold").orFail();
    }

    @Test
    void an_incomplete_point_has_to_be_asked_for_and_never_succeeds() throws Exception {
        try (var _ = volume(1)) {
            makeMondaysPoint();
            write("tuesday");
            sh("mv ../store/files ../aside; touch ../store/files");
            fails("run --once --point cold");
            sh("rm ../store/files; mv ../aside ../store/files");
            assertThat(tier("extract --list-points ../store").orFail().out()).containsSubsequence(" complete", "--allow-incomplete");
            assertThat(tier("extract --point --to ../good ../store").orFail().err()).contains("is passed over", "db/table");
            assertThat(daysIn("good")).isEqualTo("monday monday");
            assertThat(fails("extract --point --allow-incomplete --to ../mixed ../store")).contains("not of one moment");
            assertThat(daysIn("mixed")).isEqualTo("monday tuesday");
            tier("extract --point --to ../parts ../store db/index").orFail();
            assertThat(dir.resolve("parts/db/index")).hasContent("tuesday");
            assertThat(fails("extract --point --to ../parts ../store db/table")).contains("name a new directory");
            assertThat(tier("extract --allow-incomplete --list ../store").code()).isEqualTo(2);
        }
        try (var _ = volume(2)) {
            tier("add cold ../store").orFail();
            assertThat(fails("restore cold --point --allow-incomplete --dry-run")).contains("incomplete");
            assertThat(tier("restore cold --point").orFail().out()).contains("is passed over").doesNotContain("older");
            assertThat(mount.resolve("db/index")).hasSize("monday\n".length());
        }
    }

    @Test
    void a_file_that_the_policy_has_dropped_fails_the_point() throws Exception {
        var except = "echo 'copy.except = [table]' >>.cairn/tiers/cold/policy.conf";
        try (var _ = volume(1)) {
            makeMondaysPoint();
            write("tuesday");
            sh(except);
            tier("run --once --point cold").orFail();
            assertThat(fails("extract --point --to ../out ../store")).contains("/db/table: ", "that the policy left out");
            assertThat(dir.resolve("out/db/table")).doesNotExist();
            assertThat(tier("extract --list-points ../store").orFail().out().lines()).satisfiesExactly(
                    monday -> assertThat(monday).endsWith("  complete"),
                    tuesday -> assertThat(tuesday).contains("  partial: ").doesNotContain("complete"));
        }
        try (var _ = volume(2)) {
            tier("add cold ../store").orFail();
            sh(except);
            assertThat(fails("restore cold --point")).contains("db/table");
        }
    }

    @Test
    void a_target_holds_one_state() throws Exception {
        try (var _ = volume(1)) {
            makeMondaysPoint();
            sh("echo later >db/log; echo 'copy.after = 0' >>.cairn/tiers/cold/policy.conf");
            tier("run --once cold").orFail();
            tier("extract --to ../latest ../store").orFail();
            assertThat(fails("extract --point --to ../latest ../store")).contains("holds the latest state");
            sh("cp -a --no-preserve=xattr ../latest ../unmarked");
            assertThat(fails("extract --point --to ../unmarked ../store")).contains("db/log is not of this restore point");

            sh("find ../latest -mindepth 1 -delete");
            tier("extract --point --to ../latest ../store").orFail();
            sh("mv ../latest/db/table ../latest/db/.cairn-partial-$(stat -c %i db/table)");
            assertThat(tier("extract --point --to ../latest ../store").orFail().out()).contains("extracted  1 files", "5 were there");
            assertThat(fails("extract --to ../latest ../store")).contains("holds the restore point");
            sh("touch ../latest/db/log");
            assertThat(fails("extract --point --to ../latest ../store")).contains("db/log is not of this restore point");
        }
    }
}
