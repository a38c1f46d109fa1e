package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.MirrorPulled;
import dev.cairn.text.Json;
import dev.cairn.trees.compare.Comparison;
import dev.cairn.trees.mirror.MirrorVerification;
import dev.cairn.trees.mirror.MirrorVolume;
import dev.cairn.trees.mirror.PullObserver;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The commands of a mirror, in the cases that an operator meets.
@Tag("slow")
@Tag("embedded")
class MirrorTest {
    private static final int MIB = 1 << 20;
    private TwoSites sites;
    private Path mirror;

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        sites = new TwoSites(directory);
        sites.grantNoSnapshotLeases();
        mirror = sites.target.resolve("copy");
        sites.shell("mkdir source/photos; for n in $(seq 20); do echo $n >source/photos/$n; done; mib 4 urandom >source/large");
    }

    @AfterEach
    void stop() throws IOException {
        if (sites != null) {
            sites.close();
        }
    }

    private TestVolume.Ran tryPull(String... options) {
        return sites.overSsh(Stream.concat(Stream.of("mirror", "pull", "--json", "host:" + sites.served, mirror), Stream.of(options))
                .toArray());
    }

    private MirrorPulled pull(String... options) throws IOException {
        var pulled = Json.read(tryPull(options).orFail().out(), MirrorPulled.newBuilder()).build();
        assertThat(TwoSites.describe(mirror)).isEqualTo(TwoSites.describe(sites.served));
        return pulled;
    }

    private void deleteSnapshot(Path mount, String prefix) throws IOException {
        sites.cairn("snapshot", "delete", TwoSites.snapshots(mount, prefix).getLast().getFileName(), mount).orFail();
    }

    private void kill(PullObserver.Step step, int count) {
        assertThatThrownBy(() -> sites.pull(mirror, TwoSites.killAt(step, count), () -> sites.connect(in -> in)))
                .isInstanceOf(TwoSites.Killed.class);
    }

    @Test
    void only_changes_travel_and_within_the_rate() throws IOException {
        long began = System.nanoTime();
        pull("--rate", "2M");
        assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofMillis(1800));
        sites.shell("cd source; mv photos pictures; mv large pictures; chmod 600 pictures/large; ln pictures/large too");
        assertThat(pull().getReceivedBytes()).isLessThan(2000);
        sites.shell("dd if=/dev/urandom of=source/too bs=4k seek=100 count=1 conv=notrunc");
        var patched = pull();
        assertThat(patched.getContentBytes()).isEqualTo(4096);
        assertThat(patched.getSentBytes()).as("no checksums of the other ranges").isLessThan(400);

        sites.shell("truncate -s 1T source/sparse; echo end >>source/sparse");
        assertThat(tryPull().orFail().out()).contains("\"content_bytes\": 4,");
        assertThat(sites.overSsh("mirror", "verify", mirror).orFail().out()).contains("23 files", "equal");
        assertThat(sites.overSsh("mirror", "verify", mirror.resolve("pictures")).orFail().out()).contains("21 files");
    }

    @Test
    void after_a_lost_base_on_either_side_it_compares_everything_and_sends_what_differs() throws IOException {
        pull();
        sites.cairn("snapshot", "create", "mirror-1", sites.source).orFail();
        sites.cairn("snapshot", "delete", TwoSites.snapshots(sites.source, "").getFirst().getFileName(), sites.source).orFail();
        assertThat(sites.cairn("mirror", "status", sites.source).out()).contains("has been deleted").doesNotContain("in snapshot");
        sites.shell("cd source; cp -r photos new; touch -r photos/1 new; echo x >photos/1; touch -r new photos/1; rm photos/2");
        var pulled = pull();
        assertThat(pulled.getComparedAll()).isTrue();
        assertThat(pulled.getContentBytes()).isEqualTo(53);
        assertThat(sites.source.resolve(".snapshots/mirror-1")).exists();

        deleteSnapshot(sites.target, "pulled-");
        sites.shell("rm target/copy/photos/3");
        assertThat(pull().getContentBytes()).isEqualTo(2);
    }

    @Test
    void an_operators_snapshot_with_the_next_name_is_not_taken_for_a_pull() throws IOException {
        assertThat(pull("--name", "far").getSnapshot()).isEqualTo("pulled-far-1");
        sites.cairn("snapshot", "create", "pulled-far-3", sites.target).orFail();
        sites.shell("echo new >source/new");
        assertThat(pull().getSnapshot()).isEqualTo("pulled-far-4");

        sites.shell("echo newer >source/newer");
        kill(PullObserver.Step.ATTACHING, 0);
        sites.cairn("snapshot", "create", "pulled-far-5", sites.target).orFail();
        sites.cairn("mirror", "promote", mirror).orFail();
        assertThat(mirror.resolve("newer")).hasContent("newer");
        assertThat(sites.target.resolve(".snapshots/pulled-far-6/copy/newer")).hasContent("newer");
    }

    @Test
    void a_full_target_keeps_its_files_and_goes_on_once_the_large_file_is_deleted() throws IOException {
        pull();
        var before = TwoSites.describe(mirror);
        sites.shell("fallocate -l %d target/filler".formatted(sites.target.toFile().getUsableSpace() - 26 * MIB));
        sites.shell("cd source; mv photos pictures; mib 30 zero >huge; echo new >new");
        Scratch.refused(tryPull(), "huge", "volume is full");
        assertThat(TwoSites.describe(mirror)).isEqualTo(before);
        var status = sites.cairn("mirror", "status", sites.target);
        assertThat(status.code()).isEqualTo(1);
        assertThat(status.out()).contains("interrupted", "volume is full");
        sites.shell("rm source/huge");
        pull();
        sites.cairn("mirror", "status", sites.target).orFail();
    }

    @Test
    void a_target_without_a_free_block_says_so_and_can_be_promoted() throws IOException {
        pull();
        sites.shell("fallocate -l %d target/filler".formatted(sites.target.toFile().getUsableSpace() - 16 * MIB));
        // The blocks that the first pull has freed come back in the background.
        Scratch.eventually(() -> {
            sites.shell("dd if=/dev/zero bs=4k >>target/filler || true");
            assertThat(sites.overSsh("mirror", "verify", mirror).err()).contains("free block on the mirror's volume");
            Scratch.refused(tryPull(), "volume is full");
        });
        assertThat(sites.cairn("mirror", "status", sites.target).out()).contains("volume is full");
        sites.cairn("mirror", "promote", mirror).orFail();
    }

    @Test
    void a_pull_goes_on_within_a_file_even_if_that_has_changed_meanwhile() throws IOException {
        kill(PullObserver.Step.FETCHING, 11);
        assertThat(pull().getContentBytes()).isEqualTo(MIB + 51);
        sites.shell("mib 12 urandom >source/large");
        kill(PullObserver.Step.FETCHING, 43);
        sites.shell("echo changed 1<>source/large; fallocate -p -o 1M -l 1M source/large");
        assertThat(pull().getContentBytes()).isEqualTo(MIB + MIB / 4);
    }

    @Test
    void it_refuses_what_it_does_not_know_and_a_resync_keeps_the_former_files() throws Exception {
        sites.shell("mkdir target/copy; echo mine >target/copy/mine; echo outside >target/outside; ln target/outside target/copy/large");
        Scratch.refused(tryPull(), "not empty", "--resync");
        pull("--resync", "--name", "far");
        assertThat(sites.shell("cat target/.snapshots/before-resync-*/copy/mine target/outside")).isEqualTo("mine\noutside");

        sites.shell("echo x >target/copy/photos/7");
        Scratch.refused(tryPull(), "somebody has changed", "photos/7");
        assertThat(sites.cairn("mirror", "status", "--json", mirror).out()).contains("\"obstacle\"");
        Scratch.refused(sites.cairn("mirror", "promote", mirror), "somebody has changed", "--snapshot");
        assertThat(sites.overSsh("mirror", "verify", mirror).code()).isEqualTo(2);
        assertThat(pull("--resync").getContentBytes()).isEqualTo(2);
        assertThat(sites.cairn("mirror", "status", "--json", mirror).out()).doesNotContain("\"obstacle\"");

        kill(PullObserver.Step.PATCHING, 0);
        sites.shell("rm target/copy/photos/8");
        Scratch.refused(tryPull(), "photos/8 was removed");
        pull("--resync");

        // A source that was recovered to an earlier state has its earlier record.
        sites.shell("getfattr -n cairn.hide.mirror.source.far -e hex source >record");
        pull();
        sites.shell("setfattr --restore record");
        Scratch.refused(tryPull(), "another history");
        sites.served = sites.source.resolve("photos");
        Scratch.refused(tryPull(), "another directory");
        Scratch.refused(sites.overSsh("mirror", "pull", "host:" + sites.source, mirror), "forced command");
        sites.served = sites.addVolume("other");
        Scratch.refused(tryPull(), "another volume");
        assertThat(TwoSites.describe(mirror)).isEqualTo(TwoSites.describe(sites.source));
        Scratch.refused(sites.overSsh("mirror", "pull", "host:/archive", sites.dir.resolve("unmounted")), "not on a mounted");
    }

    @Test
    void a_file_that_changes_after_its_comparison_does_not_pass_for_the_sources() throws IOException {
        pull();
        deleteSnapshot(sites.target, "pulled-");
        kill(PullObserver.Step.FETCHING, 0);
        var writer = TwoSites.runAt(PullObserver.Step.FETCHING, 0, () -> sites.shell("echo late 1<>target/copy/large"));
        assertThatThrownBy(() -> sites.pull(mirror, writer, () -> sites.connect(in -> in)))
                .hasMessageContainingAll("copy/large", "stop the programs");
        assertThat(TwoSites.snapshots(sites.target, "before-resync-")).as("both attempts have begun with the same files").hasSize(1);
        pull();
        assertThat(sites.shell("head -qc 4 target/.snapshots/before-resync-*/copy/large | grep -ac late")).isEqualTo("1");
    }

    @Test
    void the_way_back_and_a_lost_base_leave_the_targets_offline_files_offline() throws Exception {
        try (var tiered = new TieredVolume(sites.dir, 9, new MemoryBucket())) {
            tiered.change("noise 600001 >film");
            tiered.archive();
            sites.shell("rm -r source/*; cp -a %s source".formatted(sites.dir.resolve("9/plain/film")));
            mirror = tiered.mount;
            assertThat(tryPull("--resync").orFail().out()).contains("\"content_bytes\": 0,");
            deleteSnapshot(sites.source, "");
            assertThat(tryPull().orFail().out()).contains("\"content_bytes\": 0,");
            assertThat(tiered.agent.stat("film").getOnlineBlocks()).isZero();
            sites.shell("echo changed 1<>source/film; echo longer >>source/film");
            pull("--resync");
        }
    }

    @Test
    void a_mirror_is_no_source_before_its_promotion() throws IOException {
        pull("--name", "far");
        sites.shell("echo newer >source/newer");
        sites.served = mirror;
        mirror = sites.source;
        Scratch.refused(tryPull("--resync"), "mirror far", "promote it first");
        assertThat(sites.source.resolve("newer")).exists();
        assertThat(sites.cairn("mirror", "status", sites.source).orFail().out()).doesNotContain("from host");
    }

    @Test
    void neither_a_mistyped_target_nor_a_drill_disturbs_the_pulls() throws IOException {
        pull("--name", "far");
        Scratch.refused(sites.overSsh("mirror", "pull", "host:" + sites.served, mirror.resolve("photos/copy")), "mirror far");
        var drill = TwoSites.runAt(PullObserver.Step.LISTING, 0, () -> sites.cairn("mirror", "promote", "--dry-run", mirror).orFail());
        sites.pull(mirror, drill, () -> sites.connect(in -> in));
    }

    @Test
    void a_fresh_mirror_and_its_snapshot_compare_equal_to_the_source_although_the_top_is_closed() throws IOException {
        sites.shell("chown 7:8 '%s'; chmod 751 '%1$s'".formatted(sites.served));
        pull();
        var saved = TwoSites.snapshots(sites.target, "pulled-").getLast();
        sites.cairn("compare", sites.served, mirror).orFail();
        sites.cairn("compare", saved.resolve(sites.target.relativize(mirror)), sites.served).orFail();
        sites.shell("chmod 755 '%s'".formatted(sites.served));
        assertThat(sites.cairn("compare", sites.served, mirror).out()).contains("differs    .: mode");
    }

    @Test
    void a_stray_pull_for_another_mirror_expires_no_snapshot() throws IOException {
        pull("--name", "far");
        pull();
        Scratch.refused(tryPull("--name", "other", "--keep-last", "1", "--keep-daily", "0"), "name is far");
        sites.served = sites.source.resolve("photos");
        Scratch.refused(tryPull("--keep-last", "1", "--keep-daily", "0"), "another directory");
        assertThat(TwoSites.snapshots(sites.target, "pulled-")).hasSize(2);
    }

    @Test
    void a_stray_file_from_an_interrupted_first_pull_enters_no_moment() throws IOException {
        kill(PullObserver.Step.PATCHING, 0);
        sites.shell("echo mine >target/copy/photos/stray");
        Scratch.refused(tryPull(), "photos/stray");
        var promotion = sites.cairn("mirror", "promote", mirror);
        assertThat(promotion.code()).isEqualTo(1);
        assertThat(promotion.err()).contains("photos/stray");
        sites.shell("mv target/copy/photos/stray target");
        pull();
    }

    @Test
    void a_promotion_without_the_last_snapshot_says_that_stray_changes_are_not_ruled_out() throws IOException {
        pull();
        assertThat(sites.cairn("mirror", "promote", "--dry-run", mirror).orFail().out()).doesNotContain("warning");
        deleteSnapshot(sites.target, "pulled-");
        assertThat(sites.cairn("mirror", "promote", mirror).orFail().out()).contains("warning", "has been deleted");
    }

    @Test
    void a_verification_finds_what_no_diff_shows() throws IOException {
        kill(PullObserver.Step.ATTACHING, 0);
        sites.shell("find target/.cairn -size +1M -type f -exec sh -c 'echo rot 1<>$0' {} ';'");
        tryPull().orFail();
        var verified = sites.overSsh("mirror", "verify", mirror);
        assertThat(verified.code()).isEqualTo(1);
        assertThat(verified.out()).contains("large: contents");
        pull("--resync");
    }

    @Test
    void pulls_go_on_beside_a_verification_and_keep_its_snapshots_until_it_ends() throws IOException {
        pull("--keep-last", "1", "--keep-daily", "0");
        try (var volume = new MirrorVolume(sites.target)) {
            var verified = MirrorVerification.run(volume, "copy", "", false, _ -> {
                sites.shell("rm -r source/photos");
                pull();
                pull();
                return sites.connect(in -> in);
            }, new Comparison(Set.of(), System.out::println));
            assertThat(verified.getResult()).isEqualTo("equal");
            assertThat(verified.getSource().getFiles()).isEqualTo(21);
        }
        pull();
        assertThat(TwoSites.snapshots(sites.source, "")).hasSize(1);
        assertThat(TwoSites.snapshots(sites.target, "")).hasSize(1);
    }

    @Test
    void a_snapshot_that_is_deleted_during_a_pull_is_not_blamed_on_its_files() throws IOException {
        assertThatThrownBy(() -> sites.pull(mirror, TwoSites.noKill(), () -> {
            var link = sites.connect(in -> in);
            return new TwoSites.Link(link.input(), new FilterOutputStream(link.output()) {
                @Override
                public void write(byte[] bytes, int offset, int length) throws IOException {
                    if (!TwoSites.snapshots(sites.source, "").isEmpty()) {
                        deleteSnapshot(sites.source, "");
                    }
                    out.write(bytes, offset, length);
                }
            }, link.socket());
        })).hasMessageContaining("was deleted during the pull");
        pull();
    }

    @Test
    void each_of_many_directories_has_a_mirror_while_the_targets_snapshots_suffice() throws IOException {
        for (int nr = 0; nr < 9; nr++) {
            sites.served = Files.createDirectory(sites.source.resolve("group" + nr));
            mirror = sites.target.resolve("group" + nr);
            tryPull("--name", "group" + nr, "--keep-daily", "1").orFail();
        }
        Scratch.refused(tryPull("--keep-daily", "30"), "leave 30 snapshots", "--keep-last");
    }

    @Test
    void skipped_files_cost_no_whole_moment_and_arrive_once_they_are_readable() throws Exception {
        var bucket = new MemoryBucket();
        try (var tiered = new TieredVolume(sites.dir, 9, bucket)) {
            sites.served = tiered.mount;
            tiered.run("mkdir d e; noise 5000 1 >d/changed; ln d/changed e/link").orFail();
            var whole = pull("--keep-last", "1", "--keep-daily", "0").getSnapshot();
            tiered.run("noise 9000 2 >d/changed; noise 5000 3 >new; ln new new-link").orFail();
            tiered.archive();
            var recovery = bucket.loseAll();
            for (var change : List.of("echo 1 >first", "mv d renamed; mv new e; echo 2 >second")) {
                tiered.run(change).orFail();
                var partial = tryPull("--skip-unreadable");
                assertThat(partial.code()).isEqualTo(1);
                assertThat(partial.out()).as(partial.err()).contains("\"skipped_files\": 2", "-partial", "\"content_bytes\": 2,");
            }
            assertThat(sites.shell("cd target/copy; find * | sort | xargs")).isEqualTo("e first renamed second");
            assertThat(sites.overSsh("mirror", "verify", mirror).out()).contains("differences: 4,").doesNotContain("differs");
            assertThat(sites.shell("cat target/.cairn/mirrors/*/skipped")).contains("new").hasLineCount(2);
            assertThat(sites.target.resolve(".snapshots/" + whole + "/copy/d/changed")).hasSize(5000);
            assertThat(sites.cairn("mirror", "status", sites.target).out()).contains("in snapshot " + whole, "unreadable files: 2");
            assertThat(sites.cairn("mirror", "status", tiered.mount).out()).contains("unreadable files: 2");
            Scratch.refused(sites.cairn("mirror", "promote", mirror), "--partial", "--snapshot " + whole);
            sites.cairn("mirror", "promote", "--partial", "--dry-run", mirror).orFail();
            recovery.run();
            assertThat(pull("--skip-unreadable").getContentBytes()).isEqualTo(14_000);
            assertThat(TwoSites.snapshots(sites.target, "")).hasSize(1);
            sites.cairn("mirror", "status", tiered.mount).orFail();
        }
    }

    @Test
    void releases_free_the_sources_space_after_the_next_pull_and_send_nothing() throws Exception {
        try (var tiered = new TieredVolume(sites.dir, 9, new MemoryBucket())) {
            sites.served = tiered.mount;
            tiered.useRealDate();
            tiered.change("for n in 1 2 3 4; do noise 4000000 $n >$n; done");
            long freeBytes = tiered.mount.toFile().getUsableSpace();
            for (int round = 0; round < 2; round++) {
                tryPull().orFail();
                tiered.archive();
            }
            assertThat(tiered.agent.stat("4").getOnlineBlocks()).isZero();
            assertThat(tryPull().orFail().out()).contains("\"content_bytes\": 0,");
            Scratch.eventually(() -> assertThat(tiered.mount.toFile().getUsableSpace()).isGreaterThan(freeBytes + 14 * MIB));
            sites.shell("diff -r 9/plain target/copy");
        }
    }

    @Test
    void an_offline_file_may_be_larger_than_the_sources_free_space() throws Exception {
        try (var tiered = new TieredVolume(sites.dir, 9, new MemoryBucket())) {
            sites.served = tiered.mount;
            tiered.change("noise 66000000 | dd of=film bs=1M iflag=fullblock");
            long freeBytes = tiered.mount.toFile().getUsableSpace();
            tiered.archive();
            Scratch.eventually(() -> assertThat(tiered.mount.toFile().getUsableSpace()).isGreaterThan(freeBytes + 60 * MIB));
            tiered.run("fallocate -l %d .cairn/filler".formatted(tiered.mount.toFile().getUsableSpace() - 40 * MIB)).orFail();
            tryPull().orFail();
            sites.shell("diff -r 9/plain target/copy");
        }
    }

    @Test
    void two_mirrors_keep_their_own_bases() throws Exception {
        var first = mirror;
        pull("--name", "a");
        mirror = sites.addVolume("other");
        Scratch.refused(tryPull("--name", "a"), "another mirror has the name a");
        sites.shell("rm source/photos/1");
        pull("--name", "a-1");
        pull();
        mirror = first;
        assertThat(pull().getComparedAll()).isFalse();
        assertThat(sites.cairn("mirror", "status", sites.source).orFail().out()).contains(" a, ", " a-1, ");
        sites.cairn("mirror", "forget", "a", sites.source).orFail();
        assertThat(TwoSites.snapshots(sites.source, "")).singleElement().asString().contains("mirror-a-1-");
    }

    @Test
    void a_promotion_opens_the_mirror_with_projects_and_retention_and_there_is_a_way_back() throws IOException {
        sites.shell("cd source; mknod -m 640 tape c 259 70000; chown 5:6 .; setfacl -m u:7:rwx .; mkdir photos/raw; touch photos/raw/1");
        pull();
        sites.shell("chattr -R -p 9 source/photos");
        sites.cairn("retain", "--until", "2099-01-01", "source/large").orFail();
        pull();
        sites.overSsh("mirror", "verify", mirror).orFail();
        sites.cairn("mirror", "promote", "--dry-run", mirror).orFail();
        assertThat(sites.shell("stat -c '%a %u' target/copy")).isEqualTo("700 0");
        sites.cairn("mirror", "promote", mirror).orFail();
        sites.cairn("compare", sites.source, mirror).orFail();
        assertThat(sites.shell("lsattr -p target/copy/photos/1")).startsWith("9 ");
        assertThatThrownBy(() -> Files.delete(mirror.resolve("large"))).hasMessageContaining("not permitted");
        Scratch.refused(tryPull(), "promoted");

        sites.shell("echo later >target/copy/photos/later");
        sites.served = mirror;
        mirror = sites.source;
        assertThat(pull("--resync").getContentBytes()).isEqualTo(6);
        sites.shell("mv target/copy/photos/raw target/copy/photos/cooked");
        assertThat(pull().getMoved()).isEqualTo(1);
        sites.cairn("mirror", "promote", mirror).orFail();
        sites.cairn("compare", sites.served, mirror).orFail();
        assertThat(sites.shell("lsattr -p source/photos/later")).startsWith("9 ");
    }

    @Test
    void an_emptied_source_leaves_the_earlier_moment_to_promote() throws IOException {
        sites.shell("chattr -R -p 9 source/photos");
        var good = pull().getSnapshot();
        var files = TwoSites.describe(mirror);
        sites.shell("rm -r source/*");
        pull();
        sites.cairn("mirror", "promote", "--snapshot", good, mirror).orFail();
        assertThat(TwoSites.describe(mirror)).isEqualTo(files);
        assertThat(sites.shell("lsattr -p target/copy/photos/1")).startsWith("9 ");
    }

    @Test
    void offline_files_stay_offline_and_an_unreadable_one_keeps_the_last_moment() throws Exception {
        var bucket = new MemoryBucket();
        try (var tiered = new TieredVolume(sites.dir, 9, bucket)) {
            tiered.change("noise 600000 1 >large; noise 5000 2 >small");
            tiered.archive();
            sites.served = tiered.mount;
            tryPull().orFail();
            sites.shell("diff -r 9/plain target/copy");
            assertThat(sites.overSsh("mirror", "verify", mirror).out()).contains("large: in the source: it is offline", "unproven");
            sites.overSsh("mirror", "verify", "--recall", mirror).orFail();
            assertThat(tiered.agent.stat("large").getOnlineBlocks() + tiered.agent.stat("small").getOnlineBlocks()).isZero();

            tiered.run("chmod 600 large; mv small renamed; noise 5000 3 >lost").orFail();
            tiered.archive();
            bucket.delete(List.of(tiered.agent.copyOf("lost").object(), tiered.agent.copyOf("large").object()));
            var failed = tryPull();
            assertThat(failed.code()).isEqualTo(1);
            assertThat(failed.err()).contains("cannot read lost").doesNotContain("large");
            sites.shell("diff -r 9/plain target/copy; cp -a 9/plain/small 9/plain/lost");
            assertThat(sites.cairn("compare", "--recall", "9/plain", tiered.mount).out()).contains("unverified lost: in the copy");
            tiered.run("rm lost").orFail();
            assertThat(tryPull().orFail().out()).contains("\"content_bytes\": 0,");
        }
    }

    @Test
    void a_tier_of_the_mirror_copies_and_releases_the_pulled_files() throws Exception {
        try (var tiered = new TieredVolume(sites.dir, 9, new MemoryBucket())) {
            tiered.useRealDate();
            mirror = tiered.mount.resolve("copy");
            pull();
            tiered.archive();
            tryPull().orFail();
            tiered.archive();
            assertThat(tiered.agent.stat("copy/large").getOnlineBlocks()).isZero();
            sites.shell("echo changed 1<>source/large");
            assertThat(pull().getContentBytes()).isEqualTo(4096);
        }
    }

    @Test
    void a_pull_by_hand_has_the_settings_of_the_earlier_ones() throws IOException {
        tryPull("--keep-last", "1", "--keep-daily", "0", "--warn-after", "2 hours").orFail();
        tryPull().orFail();
        assertThat(TwoSites.snapshots(sites.target, "")).hasSize(1);
        assertThat(sites.cairn("mirror", "status", "--json", sites.source).out()).contains("\"age_limit_seconds\": 7200");
    }

    @Test
    void paths_may_be_longer_than_the_kernel_takes() {
        sites.shell("cd source; for n in $(seq 20); do name=$(printf %0250d $n); mkdir $name; cd $name; done; echo 1 >a; ln a b");
        tryPull().orFail();
        sites.shell("cd source; for n in $(seq 20); do cd 0*; done; echo 2 >>a; mv a c");
        tryPull().orFail();
        assertThat(sites.overSsh("mirror", "verify", mirror).orFail().out()).contains("23 files");
    }
}
