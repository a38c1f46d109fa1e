package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// No command or move ends a tree's quota without saying so.
class NestedQuotasTest extends OnTwoMounts {
    @BeforeEach
    void limitTheInnerTree() {
        shell("mkdir -p projects/team/alpha/below other; echo text | tee projects/team/plain projects/team/alpha/below/file");
        run("quota set --tree projects/team/alpha --size 5M");
    }

    private String shell(String script) {
        return TestVolume.shell("cd '%s'; %s".formatted(a, script)).orFail().out();
    }

    /// Returns the warnings.
    private String run(String line) {
        return cairn(a, line.split(" ", -1)).orFail().err();
    }

    private boolean fits(String dir, int mebibytes) {
        return !shell("dd if=/dev/zero of=%s/large bs=1M count=%d 2>&1 || true; rm %1$s/large".formatted(dir, mebibytes)).contains("quota");
    }

    private String list() {
        return cairn(a, "quota", "list").orFail().out();
    }

    @Test
    void an_outer_quota_leaves_the_inner_one_in_force() {
        shell("ln projects/team/alpha/below/file projects/team/alpha/second");
        assertThat(run("quota set --tree projects --size 30M")).contains("alpha keeps its own quota");
        assertThat(fits("projects/team/alpha/below", 20)).isFalse();
        assertThat(fits("projects/team", 20)).isTrue();
        assertThat(fits("projects/team", 40)).isFalse();
        assertThat(list()).containsPattern("/projects *\n").contains("/projects/team/alpha");
        run("quota change --tree projects/team/alpha --size 6M");

        Scratch.refused(cairn(a, "quota", "set", "--tree", "projects/team", "--size", "10M"), "cairn project 0 -r");
        assertThat(run("project 0 -r projects/team")).contains("alpha keeps its own quota", "no longer count for the quota of project");
        run("quota set --tree projects/team --size 10M");
        assertThat(fits("projects/team/alpha/below", 8)).isFalse();
        assertThat(fits("projects/team", 8)).isTrue();

        var warning = run("quota remove --tree projects/team/alpha");
        assertThat(fits("projects/team/alpha", 20)).isTrue();
        run(warning.replaceFirst("(?s).*'cairn (project [^']*)'.*", "$1"));
        assertThat(fits("projects/team/alpha", 20)).isFalse();
    }

    @Test
    void a_file_with_a_name_in_two_trees_stays_with_the_first_quota() {
        shell("mkdir one two; head -c 3M /dev/zero >one/file; ln one/file two/file");
        run("quota set --tree one --size 4M");
        assertThat(run("quota set --tree two --size 4M")).contains("keep the quota of project");
        assertThat(fits("one", 2)).isFalse();
    }

    @Test
    void a_tree_takes_its_quota_along() {
        shell("mkdir empty");
        run("quota set --tree empty --size 5M");
        run("quota set --tree other --size 100M");
        shell("mv projects/team/alpha empty other");
        assertThat(fits("other/alpha/below", 20)).isFalse();
        assertThat(fits("other/empty", 20)).isFalse();
        assertThat(list()).contains("/other/alpha", "/other/empty");
    }

    @Test
    void a_tree_that_comes_back_is_listed_with_its_path() {
        run("snapshot create monday");
        shell("rm -r projects");
        run("snapshot restore --no-snapshot monday projects");
        assertThat(list()).contains("/projects/team/alpha");
        assertThat(fits("projects/team/alpha/below", 20)).isFalse();
        assertThat(run("project 7 -r projects")).contains("alpha keeps its own quota");
    }

    @Test
    void so_is_a_tree_that_comes_back_from_a_tier() {
        run("tier add cold ../store");
        shell("echo 'copy.after = 0' >>.cairn/tiers/cold/policy.conf");
        run("tier run --once cold");
        shell("rm -r projects/team/alpha");
        Scratch.eventually(() -> assertThat(cairn(a, "undelete", "--list").out()).contains("file"));
        run("undelete -r projects/team/alpha");
        assertThat(list()).contains("/projects/team/alpha");
    }
}
