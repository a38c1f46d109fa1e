package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.MountTable;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Checks do not read the holes of a sparse image, and a hole equals written zeros.
@Tag("slow")
@Tag("embedded")
@Timeout(120)
class SparseImageTest {
    private static final int MIB = 1 << 20;
    private TwoSites sites;

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        sites = new TwoSites(directory);
        sites.grantNoSnapshotLeases();
    }

    @AfterEach
    void stop() throws IOException {
        if (sites != null) {
            sites.close();
        }
    }

    /// The image has 1 TiB, of which 8 KiB are data. It begins and ends with a hole.
    private void makeImage(String directory) {
        sites.shell("mkdir %s; truncate -s 1T %<s/image".formatted(directory));
        write(directory, "5G", "seq 1000");
        write(directory, "700G", "seq 900");
    }

    /// Only the contents show the change.
    private void write(String directory, String offset, String bytes) {
        sites.shell("%s | dd of=%s/image bs=1M seek=%s oflag=seek_bytes conv=notrunc; touch -d @1 %2$s %2$s/image"
                .formatted(bytes, directory, offset));
    }

    private void assertComparesOnlyData(String source, String copy) {
        makeImage(source);
        makeImage(copy);
        write(source, "300G", "head -c 2M /dev/zero");
        write(copy, "900G", "head -c 5000 /dev/zero");
        assertThat(sites.cairn("compare", source, copy).orFail().out()).contains("equal")
                .containsPattern("source .* [\\d.]+[KM] read");
        write(source, String.valueOf((1L << 40) - 1), "printf x");
        assertThat(sites.cairn("compare", source, copy).out()).contains("image: contents");
        write(copy, String.valueOf((1L << 40) - 1), "printf x");
        sites.cairn("compare", source, copy).orFail();
        write(copy, "123456789012", "printf x");
        assertThat(sites.cairn("compare", source, copy).out()).contains("image: contents");
    }

    @Test
    void twoVolumesAreCompared() {
        assertComparesOnlyData("source/images", "target/images");
    }

    @Test
    void aLocalFileSystemIsComparedWithAVolume() {
        assumeTrue(MountTable.read().containing(sites.dir).orElseThrow().type().matches("ext4|xfs"), "needs ext4 or XFS");
        assertComparesOnlyData("old", "target/images");
    }

    /// The zeros have to be hashed, so these files are smaller.
    @Test
    void aSumIsThatOfAllBytes() {
        sites.shell("""
                cd source; truncate -s 50000001 hollow tail; truncate -s 30M head; echo data | tee -a head 1<>middle
                echo data 1<>tail; fallocate -o 1M -l 9M middle; echo data | dd of=middle bs=1 seek=20971519 conv=notrunc
                truncate -s 60M middle""");
        long before = sites.readBytes();
        var sums = sites.cairn("sum", "source/hollow", "source/head", "source/middle", "source/tail").orFail().out().strip();
        assertThat(sites.readBytes() - before).isLessThan(10 * MIB);
        assertThat(sums).isEqualTo(sites.shell("sha256sum source/{hollow,head,middle,tail}"));
    }

    /// The second file has a SHA-256, for which its zeros have to be hashed, so it is smaller.
    @Test
    void aStageFromAnArchiveReadsNoHolesAndSeesDataInThem() {
        makeImage("source/images");
        sites.shell("truncate -s 70M source/summed; seq 1000 | dd of=source/summed bs=1M seek=30 conv=notrunc; mkdir archive");
        sites.cairn("sum", "source/summed").orFail();
        for (var file : List.of("source/images/image", "source/summed")) {
            sites.shell("cp --sparse=always %s archive/file".formatted(file));
            var version = sites.cairn("stat", "-s", "data_version", file).orFail().out().strip();
            sites.cairn("release", "-V", version, file).orFail();
            long before = sites.readBytes();
            sites.cairn("stage", "-V", version, "archive/file", file).orFail();
            assertThat(sites.readBytes() - before).isLessThan(5 * MIB);
            assertThat(sites.cairn("stat", "-s", "offline_blocks", file).orFail().out().strip()).isEqualTo("0");
            sites.shell("cmp -i 29M -n 3M archive/file %s; cmp -i 5G -n 1M archive/file %<s".formatted(file));

            sites.cairn("release", "-V", version, file).orFail();
            sites.shell("printf x | dd of=archive/file bs=1 seek=50000000 conv=notrunc");
            assertThat(sites.cairn("stage", "-V", version, "archive/file", file).err()).contains("byte 50000000 is not offline");
        }
    }

    @Test
    void aMirrorIsPulledComparedAndVerified() throws IOException {
        makeImage("source/images");
        var mirror = sites.target.resolve("copy");
        long before = sites.readBytes();
        assertThat(pull(mirror).getContentBytes()).isEqualTo(8192);
        write("source/images", "9G", "seq 10");
        assertThat(pull(mirror).getContentBytes()).isEqualTo(4096);
        assertThat(pull(mirror, "--compare-all").getContentBytes()).isZero();
        write("target/copy/images", "800G", "printf x");
        assertThat(pull(mirror, "--resync").getContentBytes()).isZero();
        assertThat(sites.overSsh("mirror", "verify", mirror).orFail().out()).contains("equal");
        assertThat(sites.readBytes() - before).isLessThan(20 * MIB);
    }

    private MirrorPulled pull(Path mirror, String... options) throws IOException {
        var words = Stream.concat(Stream.of("mirror", "pull", "--json", "host:" + sites.served, mirror), Stream.of(options));
        return Json.read(sites.overSsh(words.toArray()).orFail().out(), MirrorPulled.newBuilder()).build();
    }
}
