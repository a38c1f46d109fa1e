package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.MirrorPulled;
import dev.cairn.text.Json;
import dev.cairn.trees.mirror.PullObserver;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Whatever stops a pull or a promotion, the next plain command succeeds, or names the one that does.
@Tag("slow")
@Tag("embedded")
class MirrorFailureTest {
    private TwoSites sites;
    private Path mirror;

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        sites = new TwoSites(directory);
        sites.grantNoSnapshotLeases();
        mirror = sites.target.resolve("copy");
        sites.shell("mkdir source/photos; for n in $(seq 5); do echo $n >source/photos/$n; done; mib 4 urandom >source/large");
    }

    @AfterEach
    void stop() throws IOException {
        if (sites != null) {
            sites.close();
        }
    }

    private TestVolume.Ran tryPull(String... options) {
        return sites.overSsh(Stream.concat(Stream.of("mirror", "pull", "--json", "--name", "far", "host:" + sites.served, mirror),
                Stream.of(options)).toArray());
    }

    private MirrorPulled pull(String... options) throws IOException {
        var pulled = Json.read(tryPull(options).orFail().out(), MirrorPulled.newBuilder()).build();
        assertThat(TwoSites.describe(mirror)).isEqualTo(TwoSites.describe(sites.served));
        return pulled;
    }

    private TestVolume.Ran promote(String... options) {
        return sites.cairn(Stream.concat(Stream.of("mirror", "promote", mirror), Stream.of(options)).toArray());
    }

    private static void assertFails(TestVolume.Ran ran, String... says) {
        assertThat(ran.code()).as(ran.toString()).isEqualTo(1);
        assertThat(ran.out() + ran.err()).contains(says);
    }

    private void exceedQuota() {
        sites.cairn("quota", "set", "--user", "1234", "--size", "1M", sites.target).orFail();
        sites.shell("cd source; mv photos pictures; mkdir dump; for n in 1 2 3; do mib 1 zero >dump/$n; done; chown 1234 dump/*");
        assertFails(tryPull(), "cannot update dump/", "quota", "pull again");
    }

    @Test
    void a_plan_that_a_quota_stops_gives_way_to_a_pull_that_reads_only_what_has_changed() throws IOException {
        sites.shell("echo old >source/edited");
        pull();
        exceedQuota();
        assertThat(mirror.resolve("pictures/5")).exists();
        for (int round = 0; round < 2; round++) {
            sites.shell("echo %d >source/later".formatted(round));
            assertFails(tryPull(), "a new one replaces it", "cannot update dump/");
            assertThat(mirror.resolve("later")).as("the other files still arrive").hasContent("" + round);
        }
        sites.shell("rm -r source/dump; echo new 1<>source/edited");
        assertThat(pull().getSentBytes()).as("no checksums of the large file").isLessThan(500);
        assertThat(TwoSites.snapshots(sites.target, "before-resync-")).isEmpty();
        sites.cairn("mirror", "status", sites.target).orFail();
    }

    @Test
    void a_repair_keeps_a_strangers_changes_in_a_snapshot_and_takes_them_back() throws IOException {
        pull();
        exceedQuota();
        sites.shell("rm -r source/dump; echo mine 1<>target/copy/large");
        pull();
        assertThat(sites.shell("head -c 4 target/.snapshots/before-resync-*/copy/large")).isEqualTo("mine");
    }

    @Test
    void a_plan_that_a_quota_stops_gives_way_to_the_last_snapshot_at_a_promotion() throws IOException {
        var held = pull().getSnapshot();
        var files = TwoSites.describe(sites.source);
        exceedQuota();
        assertThat(promote("--dry-run").orFail().err()).contains("goes back to snapshot " + held);
        assertThat(promote().orFail().err()).contains("goes back to snapshot " + held);
        assertThat(TwoSites.describe(mirror)).isEqualTo(files);
    }

    @Test
    void a_promotion_finishes_a_failed_plan_once_the_cause_is_gone() {
        exceedQuota();
        assertFails(promote("--dry-run"), "no complete pull");
        assertFails(promote(), "no complete pull", "quota");
        sites.cairn("quota", "set", "--user", "1234", "--size", "9M", sites.target).orFail();
        assertThat(promote().orFail().out()).containsOnlyOnce("moment     ");
        assertThat(TwoSites.describe(mirror)).isEqualTo(TwoSites.describe(sites.source));
    }

    @Test
    void the_dry_run_of_a_promotion_tells_a_half_applied_plan_from_a_strangers_file() throws IOException {
        pull();
        sites.shell("cd source; mv photos pictures; mv pictures/1 one; mv large huge");
        assertThatThrownBy(() -> sites.pull(mirror, TwoSites.killAt(PullObserver.Step.ATTACHING, 0), () -> sites.connect(in -> in)))
                .isInstanceOf(TwoSites.Killed.class);
        promote("--dry-run").orFail();
        sites.shell("echo mine >target/copy/stray");
        assertFails(promote("--dry-run"), "stray", "--snapshot");
    }

    @Test
    void a_refused_promotion_leaves_the_mirror_as_it_was() throws IOException {
        sites.shell("mib 30 zero >source/film");
        var earlier = pull().getSnapshot();
        // The reader keeps the blocks in a live file, so the restore would have to copy them.
        try (var _ = Files.newInputStream(sites.target.resolve("copy/film"))) {
            sites.shell("rm source/film");
            pull();
            sites.shell("fallocate -l %d target/filler".formatted(sites.target.toFile().getUsableSpace() - (24 << 20)));
            assertFails(promote("--dry-run", "--snapshot", earlier), "no room for a copy", "not promoted",
                    "cairn snapshot hold " + earlier);
            assertFails(promote("--snapshot", earlier), "no room for a copy", "not promoted");
        }
        sites.cairn("mirror", "status", sites.target).orFail();
        pull();
        promote().orFail();
    }

    @Test
    void a_promotion_and_its_dry_run_are_refused_if_the_volume_can_make_no_snapshot() throws IOException {
        var earlier = pull().getSnapshot();
        sites.shell("echo new >source/photos/1");
        pull();
        int made = 0;
        while (sites.cairn("snapshot", "create", "own-" + made, sites.target).code() == 0) {
            made++;
        }
        assertFails(promote("--dry-run", "--snapshot", earlier), "delete", "not promoted");
        assertFails(promote("--snapshot", earlier), "delete", "not promoted");
        sites.cairn("mirror", "status", sites.target).orFail();

        sites.shell("echo newer >source/photos/1");
        assertFails(tryPull(), "delete");
        assertFails(promote("--dry-run"), "delete", "not promoted");
        assertFails(promote(), "delete", "not promoted");
        sites.cairn("snapshot", "delete", "own-0", sites.target).orFail();
        promote().orFail();
        assertThat(TwoSites.describe(mirror)).isEqualTo(TwoSites.describe(sites.source));
    }

    @Test
    void a_projects_quota_refuses_the_promotion_and_its_dry_run() throws IOException {
        sites.shell("chattr -R -p 9 source/photos");
        pull();
        sites.cairn("quota", "set", "--project", "9", "--files", "5", sites.target).orFail();
        assertFails(promote("--dry-run"), "quota of project 9 is 1 files too small");
        assertFails(promote(), "quota of project 9");
        pull();
        sites.cairn("quota", "set", "--project", "9", "--files", "6", sites.target).orFail();
        promote().orFail();
    }

    @Test
    void a_promotion_that_stops_halfway_is_a_problem_and_can_be_repeated() throws IOException {
        sites.shell("chattr -R -p 9 source/photos");
        assertThatThrownBy(() -> sites.pull(mirror, TwoSites.killAt(PullObserver.Step.ATTACHING, 0), () -> sites.connect(in -> in)))
                .isInstanceOf(TwoSites.Killed.class);
        sites.cairn("quota", "set", "--project", "9", "--files", "1", sites.target).orFail();
        assertFails(promote(), "quota", "mirror promote " + mirror);
        assertFails(sites.cairn("mirror", "status", sites.target), "promotion has not finished");
        assertFails(tryPull(), "mirror promote " + mirror);
        sites.cairn("quota", "set", "--project", "9", "--files", "6", sites.target).orFail();
        promote().orFail();
    }

    @Test
    void the_files_of_a_failed_plan_do_not_keep_the_repair_from_fetching() throws IOException {
        sites.shell("mkdir target/copy; chattr -p 7 target/copy");
        pull();
        sites.cairn("quota", "set", "--project", "7", "--files", "30", sites.target).orFail();
        sites.shell("cd source; mv photos pictures; mkdir tmp; touch tmp/{1..50}");
        assertFails(tryPull(), "quota");
        assertThat(mirror.resolve("pictures/5")).exists();
        sites.shell("rm -r source/tmp; echo new >source/later");
        pull();
        assertThat(TwoSites.snapshots(sites.target, "before-resync-")).isEmpty();
    }

    @Test
    void after_the_way_back_pulled_files_inherit_no_retention_and_a_retained_one_is_named() throws IOException {
        sites.cairn("retain", "--until", "2099-01-01", "-r", "source/photos").orFail();
        pull();
        promote().orFail();
        pull("--resync");
        sites.shell("cd source; mkdir photos/new; echo half | tee photos/scan photos/new/scan linked; ln linked photos; mv large photos");
        pull();
        for (var name : new String[] {"scan", "new", "new/scan", "linked", "large"}) {
            assertThat(sites.cairn("retain", "--show", mirror.resolve("photos/" + name)).orFail().out()).doesNotContain("2099");
        }

        sites.cairn("retain", "--end", "source/photos/1").orFail();
        sites.shell("echo more >>source/photos/1");
        assertFails(tryPull(), "retain --end -r " + mirror.resolve("photos/1"));
        sites.cairn("retain", "--end", "-r", mirror.resolve("photos/1")).orFail();
        pull();
        promote().orFail();
        assertThat(sites.cairn("retain", "--show", mirror.resolve("photos/scan")).orFail().out()).contains("2099");
    }

    @Test
    void a_deleted_mirror_starts_over_as_advised_and_keeps_the_forgotten_snapshots() throws IOException {
        var forgotten = pull().getSnapshot();
        sites.shell("rm -r target/copy");
        assertFails(tryPull(), "mirror forget far " + sites.target, "at the source");
        assertThat(mirror).doesNotExist();
        var status = sites.cairn("mirror", "status", sites.target);
        assertFails(status, "mirror forget far " + sites.target, "at the source");
        assertThat(status.out()).doesNotContain("--resync");
        sites.cairn("mirror", "forget", "far", sites.target).orFail();
        sites.cairn("mirror", "forget", "far", sites.source).orFail();
        pull("--keep-last", "1", "--keep-daily", "0");
        assertThat(tryPull("--keep-last", "+1").code()).isEqualTo(2);
        var newest = pull().getSnapshot();
        assertThat(TwoSites.snapshots(sites.target, "pulled-")).extracting(path -> path.getFileName().toString())
                .containsExactly(forgotten, newest);
    }

    @Test
    void a_read_only_mount_shows_the_status_and_refuses_a_dry_run_of_the_promotion() throws IOException {
        pull();
        var readOnly = sites.dir.resolve("target-too");
        sites.shell("mount -i -o remount,bind,ro target-too");
        assertThat(sites.cairn("mirror", "status", readOnly).orFail().out()).contains("idle");
        assertFails(sites.cairn("mirror", "promote", "--dry-run", readOnly.resolve("copy")), "read-only");
    }
}
