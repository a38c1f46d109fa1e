package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.MirrorPulled;
import dev.cairn.text.Json;
import dev.cairn.trees.mirror.PullObserver;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The commands of version 0.7 make mirrors with wrong bytes, and ordinary pulls heal them.
@Tag("slow")
@Tag("embedded")
class MirrorHealingTest {
    private static final int CHUNK_BYTES = 256 << 10;
    private final Path old = Release.V0_7.launcher();
    private TwoSites sites;
    private Path mirror;

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        sites = new TwoSites(directory);
        sites.grantNoSnapshotLeases();
        mirror = sites.target.resolve("copy");
    }

    @AfterEach
    void stop() throws IOException {
        if (sites != null) {
            sites.close();
        }
    }

    private String oldSource() {
        return "sh -c 'exec %s mirror serve %s'".formatted(old, sites.served);
    }

    private void pullWithOldVersion() {
        sites.shell("%s mirror pull --ssh \"%s\" host:%s %s".formatted(old, oldSource(), sites.served, mirror));
    }

    private MirrorPulled pull(String... options) throws IOException {
        return read(sites.overSsh(Stream.concat(Stream.of("mirror", "pull", "--json", "host:" + sites.served, mirror), Stream.of(options))
                .toArray()));
    }

    private MirrorPulled pullFromOldSource() throws IOException {
        return read(sites.cairn("mirror", "pull", "--json", "--ssh", oldSource(), "host:" + sites.served, mirror));
    }

    private static MirrorPulled read(TestVolume.Ran ran) throws IOException {
        return Json.read(ran.orFail().out(), MirrorPulled.newBuilder()).build();
    }

    /// Leaves a partly written block in the middle of the file.
    private void beginDownload(String file, int offset) {
        sites.shell("head -c %d /dev/urandom >%s; echo end | dd of=%s bs=1 seek=%d".formatted(offset, file, file, offset + 500_000));
    }

    /// Version 0.7 does not notice this write.
    private void continueDownload(String file, int offset) {
        sites.shell("printf more | dd of=%s bs=4 seek=%d oflag=seek_bytes conv=notrunc".formatted(file, offset));
    }

    private void assertEqual() {
        assertThat(TwoSites.describe(mirror)).isEqualTo(TwoSites.describe(sites.served));
    }

    private TestVolume.Ran status() {
        return sites.cairn("mirror", "status", sites.target);
    }

    @Test
    void pulls_heal_a_mirror_bit_by_bit_while_they_keep_it_current() throws IOException {
        sites.shell("mkdir source/z; for n in $(seq 12); do echo $n >source/$n; done; truncate -s 1G target/unrelated");
        beginDownload("source/z/image", 40_010_000);
        beginDownload("source/z/small", 10_000);
        sites.shell("cd source; ln z/small link; chattr -p 9 z/image; chmod 4755 z/small");
        pullWithOldVersion();
        continueDownload("source/z/image", 40_010_000);
        continueDownload("source/z/small", 10_000);
        pullWithOldVersion();
        assertThat(sites.shell("diff -rq source target/copy -x '.[cs]*' || true")).contains("image", "small");
        assertThat(status().code()).isEqualTo(1);
        assertThat(status().out()).contains("wrong bytes", "0 %");
        assertThat(sites.cairn("mirror", "promote", "--dry-run", mirror).orFail().out()).contains("warning", "wrong bytes");

        long repaired = 0;
        long contentBytes = 0;
        int pulls = 0;
        for (var dir = "z"; status().code() != 0; dir += "z") {
            assertThat(++pulls).as("each pull goes on where the last one has stopped").isLessThan(9);
            sites.shell("cd source; mv %s %sz; echo %d >news".formatted(dir, dir, pulls));
            var pulled = pull("--compare-for", "1ms");
            assertThat(mirror.resolve("news")).hasContent("" + pulls);
            repaired += pulled.getRepairedFiles();
            contentBytes += pulled.getContentBytes();
        }
        assertThat(pulls).isGreaterThan(3);
        assertThat(repaired).isEqualTo(2);
        assertThat(contentBytes).isLessThan(2 * CHUNK_BYTES);
        assertEqual();
        assertThat(TwoSites.snapshots(sites.target, "")).as("one for each pull").hasSize(2 + pulls);
        assertThat(pull().hasComparedPercent()).isFalse();
        assertThat(sites.cairn("mirror", "promote", mirror).orFail().out()).doesNotContain("warning");
        assertThat(sites.shell("lsattr -p target/copy/z*/image")).startsWith("9 ");
    }

    @Test
    void an_old_source_loses_no_write_and_a_downgrade_begins_the_comparison_again() throws IOException {
        beginDownload("source/download", 10_000);
        pullFromOldSource();
        status().orFail();
        continueDownload("source/download", 10_000);
        assertThat(pullFromOldSource().getContentBytes()).isBetween(4L, 16_384L);
        assertEqual();
        status().orFail();

        continueDownload("source/download", 10_004);
        pullWithOldVersion();
        assertThat(status().out()).contains("wrong bytes");
        assertThat(pullFromOldSource().getRepairedFiles()).isEqualTo(1);
        assertEqual();
        status().orFail();
    }

    /// A sector of zeros has the checksum of a hole, so it does not travel. Version 0.7 then misses the next sector of that block.
    @Test
    void a_missed_write_is_found_where_the_mirror_has_a_hole() throws IOException {
        sites.shell("cd source; for image in near far later; do echo end | dd of=$image bs=1 seek=1M; done; truncate -s 2M near later;"
                + "echo end | dd of=far bs=1 seek=8T");
        pullWithOldVersion();
        var sector = "dd if=/dev/%s of=source/%s bs=512 seek=%d count=1 conv=notrunc";
        var sectors = Map.of("near", 800L, "far", 1L << 32, "later", 800L);
        sectors.forEach((image, nr) -> sites.shell(sector.formatted("zero", image, nr)));
        pullWithOldVersion();
        List.of("near", "far").forEach(image -> sites.shell(sector.formatted("urandom", image, sectors.get(image) + 1)));
        pullWithOldVersion();

        assertThat(pull().getRepairedFiles()).isEqualTo(2);
        status().orFail();
        sites.shell("cmp source/near target/copy/near; cmp -i 2T -n 1M source/far target/copy/far");

        sites.shell(sector.formatted("urandom", "later", 801) + "; truncate -s 50M source/later");
        assertThat(pullFromOldSource().getContentBytes()).isLessThan(2 * CHUNK_BYTES);
        sites.shell("cmp source/later target/copy/later");
    }

    @Test
    void a_killed_comparison_goes_on_and_an_unreadable_file_waits_without_holding_the_others_up() throws Exception {
        var bucket = new MemoryBucket();
        try (var tiered = new TieredVolume(sites.dir, 9, bucket)) {
            sites.served = tiered.mount;
            tiered.useRealDate();
            tiered.change("noise 600000 1 >a-film");
            pullWithOldVersion();
            tiered.archive();
            assertThat(tiered.agent.stat("a-film").getOnlineBlocks()).isZero();
            sites.shell("mib 40 urandom >%s/large".formatted(tiered.mount));
            pullWithOldVersion();
            var recovery = bucket.loseAll();
            assertThatThrownBy(() -> sites.pull(mirror, TwoSites.killAt(PullObserver.Step.FETCHING, 100), () -> sites.connect(in -> in)))
                    .isInstanceOf(TwoSites.Killed.class);
            assertThat(pull().getSentBytes()).as("fewer than the checksums of the large file's 160 chunks").isLessThan(130 * 62);
            assertThat(status().out()).contains("wrong bytes", "cannot read a-film");
            assertThat(pull().getSentBytes()).as("only the postponed file").isLessThan(600);
            recovery.run();
            assertThat(pull().getComparedPercent()).isEqualTo(100);
            assertThat(tiered.agent.stat("a-film").getOnlineBlocks()).isZero();
            status().orFail();
        }
    }
}
