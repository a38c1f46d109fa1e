package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.TestSeeds;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.Libc;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.text.Json;
import dev.cairn.trees.mirror.MirrorTarget;
import dev.cairn.trees.mirror.MirrorVolume;
import dev.cairn.trees.mirror.Pull;
import dev.cairn.trees.mirror.PullObserver;
import dev.cairn.trees.mirror.SourceAddress;
import dev.cairn.trees.tree.FileHandle;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A mishap costs what has changed, and not the whole archive.
@Tag("slow")
@Tag("embedded")
class MirrorMishapsTest {
    private static final int MIB = 1 << 20;
    private TwoSites sites;
    private Path mirror;

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        sites = new TwoSites(directory);
        sites.grantNoSnapshotLeases();
        mirror = sites.target.resolve("copy");
        sites.shell("cd source; mkdir docs films; echo 1 >docs/notes; for n in 1 2 3; do head -c 2M /dev/urandom >films/$n; done");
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
        assertEqual();
        return pulled;
    }

    private void assertEqual() {
        assertThat(TwoSites.describe(mirror)).isEqualTo(TwoSites.describe(sites.served));
    }

    private void assertReadsNoFilm(Runnable pull) {
        long before = sites.readBytes();
        pull.run();
        assertThat(sites.readBytes() - before).isLessThan(MIB);
        assertEqual();
    }

    private void resyncWithoutFilms(String name) {
        assertReadsNoFilm(() -> tryPull("--resync", "--name", name).orFail());
    }

    private void promoteAndTurn() {
        sites.cairn("mirror", "promote", mirror).orFail();
        var former = sites.served;
        sites.served = mirror;
        mirror = former;
    }

    @Test
    void a_touched_mirror_and_a_drill_read_only_what_differs() throws IOException {
        var first = pull("--name", "far").getSnapshot();
        sites.shell("cd target/copy; echo 2 >docs/notes; touch -r ../../source/docs/notes docs/notes; mv films/3 docs/3");
        sites.shell("cd source; mv films/1 x; mv films/2 films/1; mv x films/2; ln films/2 a-link");
        resyncWithoutFilms("far");

        sites.cairn("mirror", "promote", "--snapshot", first, mirror).orFail();
        sites.shell("mv source/films source/videos; echo drill >target/copy/docs/notes");
        pull("--resync");
        sites.cairn("mirror", "promote", mirror).orFail();
        sites.shell("mv source/videos source/z; echo drill >target/copy/docs/notes");
        resyncWithoutFilms("far");
    }

    @Test
    void the_way_back_reads_only_what_differs() throws IOException {
        sites.shell("ln source/films/1 source/films/link; chattr -R -p 9 source/films");
        pull("--name", "far");
        promoteAndTurn();
        sites.shell("echo lost >source/docs/notes; mv target/copy/films target/copy/videos; echo new >target/copy/new");
        resyncWithoutFilms("back");
        sites.shell("head -c 2M /dev/urandom >target/copy/videos/4");
        pull();
        promoteAndTurn();
        resyncWithoutFilms("far");
        sites.cairn("mirror", "forget", "back", sites.target).orFail();
        assertReadsNoFilm(() -> tryPull().orFail());
    }

    @Test
    void random_changes_at_both_sites_are_made_equal_in_either_direction() throws IOException {
        var random = new Random(TestSeeds.chosenOr(1, 1).sum());
        sites.shell("mkdir source/served");
        TwoSites.change(sites.source, random.nextInt(), 60);
        pull("--name", "far");
        for (var name : List.of("back", "far", "back", "far")) {
            promoteAndTurn();
            TwoSites.change(sites.served, random.nextInt(), 25);
            TwoSites.change(mirror, random.nextInt(), 25);
            assertThat(pull("--resync", "--name", name).getComparedAll()).isFalse();
        }
    }

    @Test
    void a_full_comparison_goes_on_after_an_interruption_but_reads_changed_files_again() throws IOException {
        pull();
        try (var volume = new MirrorVolume(sites.target); var locked = MirrorTarget.lock(volume, "copy")) {
            var options = new Pull.Options(new SourceAddress("host", sites.served), null, false, false, null, null, null);
            // Each chunk and each end of a file is a step, so half of the second film is left.
            var comparison = new Pull(locked, options, TwoSites.killAt(PullObserver.Step.FETCHING, 14)).comparingAll(true);
            assertThatThrownBy(() -> comparison.run(() -> sites.connect(in -> in))).isInstanceOf(TwoSites.Killed.class);
        }
        pull();
        sites.shell("echo 2 >source/docs/notes; echo x 1<>target/copy/films/1");
        long resumedBytes = pull("--compare-all", "--resync").getSentBytes();
        var whole = pull("--compare-all");
        assertThat(whole.getComparedAll()).isTrue();
        assertThat(whole.getSentBytes() - resumedBytes).as("the requests for four chunks").isBetween(4 * 50L, 4 * 70L);
    }

    @Test
    void a_site_of_the_last_release_works_with_a_new_one_in_either_role() {
        var old = Release.V0_8.launcher();
        var oldPull = "%s mirror pull --name far --resync --ssh 'bash ssh' host:%s %s".formatted(old, sites.source, mirror);
        sites.shell(oldPull);
        sites.shell("echo 2 >source/docs/notes");
        tryPull().orFail();
        sites.cairn("mirror", "promote", "--snapshot", "pulled-far-1", mirror).orFail();
        assertReadsNoFilm(() -> sites.cairn("mirror", "pull", "--resync", "--ssh",
                "sh -c 'exec %s mirror serve %s'".formatted(old, sites.source), "host:" + sites.source, mirror).orFail());
        sites.shell("rm target/copy/docs/notes; " + oldPull);
        assertEqual();
    }

    @Test
    void a_pull_fetches_again_what_another_machine_has_found_damaged() throws Exception {
        pull();
        var mounts = sites.targetMounts();
        try (var film = new FileHandle(mirror.resolve("films/2"), Libc.O_RDONLY)) {
            var extent = film.ask(AdminRequest.newBuilder().setMapExtents(MapExtents.getDefaultInstance())).getMapExtents().getRows(0);
            mounts.volume.data.write(extent.getPhysical() * Sizes.BLOCK_BYTES, Arena.ofAuto().allocate(Sizes.BLOCK_BYTES));
        }
        try (var _ = Scrubber.open(mounts.b.client, () -> false, sites.dir.resolve("scrub.json"), new SimpleMeterRegistry(), "b",
                _ -> new CompletableFuture<>())) {
            assertThatThrownBy(() -> Files.readAllBytes(sites.dir.resolve("target-too/copy/films/2"))).isInstanceOf(IOException.class);
            Scratch.eventually(() -> assertThat(sites.cairn("mirror", "status", sites.target).out()).contains("damaged files"));
        }
        assertThat(sites.cairn("mirror", "promote", "--dry-run", mirror).orFail().out()).contains("damaged files");
        sites.shell("mv source/films source/videos; echo more >>source/videos/2");
        var pulled = pull();
        assertThat(pulled.getRepairedFiles()).isEqualTo(1);
        assertThat(pulled.getContentBytes()).isEqualTo(MIB / 4 + 5);
        sites.shell("cmp source/videos/2 target-too/.snapshots/%s/copy/videos/2".formatted(pulled.getSnapshot()));
        sites.cairn("mirror", "status", sites.target).orFail();
        assertReadsNoFilm(() -> tryPull().orFail());
    }

    @Test
    void a_full_mirror_names_the_snapshot_and_the_folder_that_the_source_has_restored() throws IOException {
        var good = pull().getSnapshot();
        sites.cairn("snapshot", "create", "good", sites.source).orFail();
        sites.shell("cd source; rm films/1; for f in films/*; do head -c 2M /dev/urandom >$f; touch -r .snapshots/good/$f $f; done");
        pull();
        sites.shell("fallocate -l %d target/filler".formatted(sites.target.toFile().getUsableSpace() - 12 * MIB));
        sites.cairn("snapshot", "restore", "good", "source/films").orFail();
        Scratch.refused(tryPull(), "'cairn snapshot restore %s %s/films'".formatted(good, mirror), "--resync");
        sites.cairn("snapshot", "restore", good, mirror.resolve("films")).orFail();
        assertThat(pull("--resync").getContentBytes()).isZero();
    }

    @Test
    void earlier_losses_at_both_sites_stop_no_pull_and_are_left_for_the_next_sync() throws Exception {
        LossTest.loseChange(sites.sourceMounts().a);
        LossTest.loseChange(sites.targetMounts().a);

        pull();
        assertThat(List.of(sites.source, sites.target)).allMatch(mount -> sites.cairn("sync", mount).err().contains("were lost"));
    }

    @Test
    void pulls_go_on_beside_held_snapshots_and_delete_them_after_their_release() throws IOException {
        pull("--name", "far", "--keep-last", "1", "--keep-daily", "0");
        var held = List.of(TwoSites.snapshots(sites.source, "mirror-").getFirst(), TwoSites.snapshots(sites.target, "pulled-").getFirst());
        held.forEach(one -> sites.cairn("snapshot", "hold", one.getFileName(), one.getParent().getParent()).orFail());
        for (int round = 0; round < 2; round++) {
            sites.shell("echo more >>source/docs/notes");
            assertThat(pull().getComparedAll()).isFalse();
        }
        assertThat(TwoSites.snapshots(sites.source, "")).hasSize(2).contains(held.getFirst());
        assertThat(TwoSites.snapshots(sites.target, "")).hasSize(2).contains(held.getLast());

        held.forEach(one -> sites.cairn("snapshot", "release", one.getFileName(), one.getParent().getParent()).orFail());
        pull();
        assertThat(TwoSites.snapshots(sites.source, "")).hasSize(1);
        assertThat(TwoSites.snapshots(sites.target, "")).hasSize(1);
    }

    @Test
    void the_dry_run_of_a_promotion_says_what_its_restore_needs() throws IOException {
        var good = pull().getSnapshot();
        sites.shell("echo junk 1<>source/films/1");
        pull();

        assertThat(sites.cairn("mirror", "promote", "--dry-run", "--snapshot", good, mirror).orFail().out())
                .contains("take back 2M", "of metadata").doesNotContain("films/1");
    }

    private TestVolume.Ran limit(String tree) {
        return sites.cairn("quota", "set", "--tree", tree, "--size", "50M", sites.target);
    }

    private String project(String path) {
        return sites.shell("lsattr -dp " + path).split(" ")[0];
    }

    @Test
    void each_tree_gets_a_quota_of_its_own_after_a_promotion() throws IOException {
        sites.shell("mkdir target/earlier target/later source/films/raw source/one source/two; chattr -p 7 source/one source/two");
        limit("target/earlier").orFail();
        sites.shell("chattr -R -p $(stat -c %i target/earlier) source/docs; chattr -R -p $(stat -c %i target/later) source/films");
        pull();
        sites.cairn("mirror", "promote", mirror).orFail();
        limit("target/copy/films").orFail();
        sites.cairn("quota", "remove", "--tree", "target/later", sites.target).orFail();
        limit("target/copy/docs").orFail();
        limit("target/later").orFail();
        limit("target/later").orFail();

        var trees = List.of("/earlier", "/later", "/copy/docs", "/copy/films");
        assertThat(trees).map(tree -> project("target" + tree)).doesNotHaveDuplicates();
        assertThat(project("target/copy/films")).isEqualTo(project("source/films"));
        assertThat(sites.cairn("quota", "list", sites.target).orFail().out()).contains(trees).hasLineCount(5);
        Scratch.refused(limit("target/copy/films/raw"), "belongs to project");
        Scratch.refused(limit("target/copy/one"), "shares project 7");
    }
}
