package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.MetadataBlock;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A mounted volume goes on with damaged metadata blocks, and loses no more than they held.
@Tag("slow")
class ContainedDamageTest {
    private static final int MAGIC = 'C' | ('M' << 8) | ('B' << 16) | ('1' << 24);
    private static final int KIND_AT = 10;
    private static final int ORDINAL_AT = 12;
    static final int ITEMS = 1;
    private static final int INDEX = 2;
    private static final int BLOOM = 3;
    private static final Duration PATIENCE = Duration.ofSeconds(90);

    /// Flips a bit in these kinds of blocks of every run, live or not. Of the items, only the first block of a run is hit.
    private static void flip(TestVolume volume, Set<Integer> kinds) throws IOException {
        flip(volume.state.resolve("meta.img"), kinds, 0, Long.MAX_VALUE);
    }

    static void flip(Path image, Set<Integer> kinds, int itemsOrdinal, long endByte) throws IOException {
        try (var file = new RandomAccessFile(image.toFile(), "rw")) {
            var start = ByteBuffer.allocate(128).order(ByteOrder.LITTLE_ENDIAN);
            for (long at = 0; at < Math.min(endByte, file.length()); at += MetadataBlock.BYTES) {
                file.seek(at);
                file.readFully(start.array());
                int kind = start.get(KIND_AT);
                if (start.getInt(0) == MAGIC && kinds.contains(kind) && (kind != ITEMS || start.getInt(ORDINAL_AT) == itemsOrdinal)) {
                    file.seek(at + 100);
                    file.write(start.get(100) ^ 1);
                }
            }
        }
    }

    private static List<String> lines(TestVolume volume, String script) {
        return TestVolume.shell("cd '" + volume.mount + "'; " + script).out().lines().toList();
    }

    /// Each file holds its path.
    private static int readable(TestVolume volume) {
        var files = lines(volume, "grep -s '' d{0..9}/f{0..499} || true");
        assertThat(files).allMatch(line -> line.matches("(.*):\\1"));
        return files.size();
    }

    private static double metric(TestVolume volume, String name) throws Exception {
        return LargeReadTest.metrics(volume).lines().filter(line -> line.startsWith(name + " "))
                .mapToDouble(line -> Double.parseDouble(line.substring(name.length()))).sum();
    }

    private static String status(TestVolume volume) {
        return TestVolume.cairn("status", "--state", volume.state.toString()).out();
    }

    @Test
    void a_filter_or_an_index_costs_nothing_and_a_block_of_items_only_its_files() throws Exception {
        try (var volume = TestVolume.create("256M", "256M")) {
            lines(volume, "for d in d{0..9}; do mkdir $d; for f in $d/f{0..499}; do echo $f >$f; done; done");
            volume.down();

            flip(volume, Set.of(INDEX, BLOOM));
            volume.up();
            assertThat(readable(volume)).isEqualTo(5000);
            Scratch.await(PATIENCE, "the runs to be written anew",
                    () -> TestVolume.cairn("check", volume.mount.toString()).code() == 0);
            Scratch.eventually(() -> assertThat(status(volume)).doesNotContain("damaged"));
            // Reading has moved access times, and each commit log would lose a block of its own.
            volume.sync();
            Scratch.await(PATIENCE, "all commit logs to be merged", () -> metric(volume, "cairn_commit_logs") == 0);
            volume.down();

            flip(volume, Set.of(ITEMS));
            volume.up();
            int left = readable(volume);
            assertThat(left).isBetween(3000, 4999);
            assertThat(lines(volume, "ls -f d{0..9} | grep ^f")).hasSize(5000);
            assertThat(lines(volume, "tar cf - . 2>/dev/null | tar tf - | grep /f")).hasSize(left);
            Scratch.await(PATIENCE, "a merge to mark the lost items", () -> metric(volume, "cairn_metadata_lost_items") > 100);
            volume.down();

            volume.up();
            assertThat(readable(volume)).isEqualTo(left);
            var found = TestVolume.cairn("find", volume.mount.toString(), "-type", "f");
            assertThat(found.out().lines().count()).isBetween((long) left, 4999L);
            assertThat(found.code()).isEqualTo(1);
            assertThat(found.err()).contains("damaged metadata");
            Scratch.eventually(() -> assertThat(status(volume)).contains("metadata-damaged", "cairn check --repair"));
            assertThat(lines(volume, "rm -rf d{0..9} 2>/dev/null || true; ls -f d* | grep ^f").size()).isBetween(1, 5000 - left);
            assertThat(lines(volume, "mkdir new; echo text >new/file; sync new/file; cat new/file")).containsExactly("text");
        }
    }

    private static TestVolume.Ran scrub(TestVolume volume) {
        return TestVolume.cairn("scrub", "start", "--wait", "--rate", "10G", volume.mount.toString());
    }

    @Test
    void a_rebuilt_label_asks_for_a_scrub_which_reports_only_losses_and_reads_all_other_files() throws Exception {
        try (var volume = TestVolume.create("64M", "64M")) {
            lines(volume, "mkdir d0; for f in d0/f{0..499}; do echo $f >$f; done");
            TestVolume.cairn("snapshot", "create", "before", volume.mount.toString()).orFail();
            volume.down();

            flip(volume, Set.of(INDEX, BLOOM));
            lines(volume, "dd if=/dev/zero of='%s' bs=256K count=1 conv=notrunc".formatted(volume.state.resolve("data.img")));
            assertThat(TestVolume.cairn("up", "--state", volume.state.toString(), volume.mount.toString()).orFail().err())
                    .contains("data.img had lost its label", "scrub start " + volume.mount);
            // It records the files' SHA-256, which the next flip may hit as well.
            scrub(volume).orFail();
            volume.down();

            flip(volume, Set.of(ITEMS));
            volume.up();
            lines(volume, "cat .snapshots/before/d0/* || true");
            Scratch.eventually(() -> assertThat(status(volume)).as("before any scrub").contains("damaged snapshots: before"));
            var scrubbed = Pattern.compile("(\\d+) files.*were skipped", Pattern.DOTALL).matcher(scrub(volume).out());
            assertThat(scrubbed.find()).isTrue();
            assertThat(Integer.parseInt(scrubbed.group(1))).isGreaterThanOrEqualTo(readable(volume));
        }
    }
}
