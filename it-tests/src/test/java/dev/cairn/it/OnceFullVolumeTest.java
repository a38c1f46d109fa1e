package dev.cairn.it;

import static dev.cairn.it.posix.Posix.SELF;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.posix.Linux;
import dev.cairn.it.stress.Descriptor;
import dev.cairn.linux.Libc;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// One machine whose disks were full, and have all their free space in short gaps. Its files consist of pieces, of which every second
/// one is punched out. Most pieces are only preallocated, which is far quicker.
@Tag("slow")
class OnceFullVolumeTest {
    private static final int BLOCK_BYTES = 4096;
    private static final int PIECE_BYTES = 200 << 10;
    private static final int PIECES_PER_FILE = 32;
    private static final int WRITTEN_EVERY = 16;

    private final List<Path> disks = new ArrayList<>();
    private OwnedCluster cluster;
    private Machine machine;
    private int pieceCount;
    private int snapshotNr;

    @AfterEach
    void stop() throws IOException {
        cluster.close();
    }

    private static byte[] contents(int nr) {
        var bytes = new byte[PIECE_BYTES];
        new SplittableRandom(nr).nextBytes(bytes);
        return bytes;
    }

    private Path fileOf(String dir, int pieceNr) {
        return machine.mount.resolve(dir).resolve("f" + pieceNr / PIECES_PER_FILE);
    }

    private static long offsetOf(int pieceNr) {
        return (long) (pieceNr % PIECES_PER_FILE) * PIECE_BYTES;
    }

    private void fill(String form, int diskCount) throws IOException {
        cluster = new OwnedCluster();
        machine = cluster.machine("a");
        var options = new ArrayList<Object>(List.of("--data", form));
        for (int nr = 0; nr < diskCount; nr++) {
            disks.add(machine.disk("d" + nr, 128 << 20));
            options.addAll(List.of("--device", disks.getLast()));
        }
        machine.found(options.toArray());
        Scratch.eventually(() -> assertThat(status()).contains("would fit", "health     ok"));
        long room = Files.getFileStore(machine.mount).getUsableSpace() / PIECE_BYTES - 10;
        for (; pieceCount + PIECES_PER_FILE <= room; pieceCount += PIECES_PER_FILE) {
            try (var file = Descriptor.open(fileOf("", pieceCount), Linux.O_CREAT | Linux.O_WRONLY)) {
                assertThat(SELF.fallocate(file.fd(), 0, 0, (long) PIECES_PER_FILE * PIECE_BYTES)).isZero();
            }
        }
        for (int nr = 1; nr < pieceCount; nr += WRITTEN_EVERY) {
            try (var file = new RandomAccessFile(fileOf("", nr).toFile(), "rw")) {
                file.seek(offsetOf(nr));
                file.write(contents(nr));
            }
        }
        order("sync");
    }

    private void perforate() throws IOException {
        for (int first = 0; first < pieceCount; first += PIECES_PER_FILE) {
            try (var file = Descriptor.open(fileOf("", first), Linux.O_WRONLY)) {
                for (int nr = 0; nr < PIECES_PER_FILE; nr += 2) {
                    assertThat(SELF.fallocate(file.fd(), Linux.PUNCH_HOLE | Linux.KEEP_SIZE, offsetOf(nr), PIECE_BYTES)).isZero();
                }
            }
        }
        order("sync");
    }

    private void assertFilesIn(String dir) throws IOException {
        var found = new byte[PIECE_BYTES];
        for (int nr = 1; nr < pieceCount; nr += WRITTEN_EVERY) {
            try (var file = new RandomAccessFile(fileOf(dir, nr).toFile(), "r")) {
                file.seek(offsetOf(nr));
                file.readFully(found);
            }
            assertThat(Arrays.mismatch(found, contents(nr))).as("the first wrong byte of piece %d", nr).isEqualTo(-1);
        }
    }

    private String order(String words) {
        return machine.cairn((Object[]) (words + " " + machine.mount).split(" ")).orFail().out();
    }

    private String status() {
        return machine.status();
    }

    private void rollSnapshots() {
        order("snapshot create s" + ++snapshotNr);
        order("snapshot delete s" + (snapshotNr - 1));
    }

    @Test
    void metadata_grows_beside_a_snapshot_that_blocks_compaction() throws IOException {
        fill("4+2", 7);
        order("snapshot create s0");
        perforate();
        order("snapshot create --until 2200-01-01 audit");
        rollSnapshots();
        Scratch.eventually(() -> assertThat(status()).contains("rebuild-room-low", "blocked until you delete snapshot audit"));
        order("copies --reserve 0");
        Scratch.eventually(() -> assertThat(status()).contains("health     ok"));

        // The attributes need more than the 28 MiB of metadata that are free so far.
        var notes = Files.createDirectory(machine.mount.resolve("notes"));
        for (int nr = 0; nr < 500; nr++) {
            var note = notes.resolve("n" + nr);
            var value = Arrays.copyOf(contents(-nr), 60_000);
            Scratch.eventually(() -> assertThatCode(() -> Files.setAttribute(Files.write(note, new byte[0]), "user:note", value))
                    .doesNotThrowAnyException());
        }
        assertFilesIn(".snapshots/audit");
        assertThat(order("scrub start --wait")).contains("no damage found");
    }

    @Test
    void a_reserve_is_made_beside_rolling_snapshots_and_a_dead_disk_is_rebuilt() throws IOException {
        fill("4+2", 7);
        order("snapshot create s0");
        perforate();
        rollSnapshots();
        Scratch.eventually(() -> assertThat(status()).contains("rebuild-room-low").doesNotContain("compacting", "snapshots up to"));
        assertThat(order("copies --reserve 1 --rebuild-after 2")).contains("The size in df will be about");
        Scratch.eventually(() -> assertThat(status()).contains("the snapshots up to s1").doesNotContain("compacting"));
        assertFilesIn(".snapshots/s1");
        Scratch.eventually(() -> {
            if (status().contains("the snapshots up to s" + snapshotNr)) {
                rollSnapshots();
            }
            assertThat(status()).contains("health     ok", "would fit;");
        });
        Files.write(disks.get(5), new byte[0]);
        Scratch.eventually(() -> assertThat(status()).contains("device-out", "any two devices").doesNotContain("too-few-copies"));
        assertFilesIn(".snapshots/s" + snapshotNr);
        order("check");
    }

    @Test
    void compaction_makes_room_beside_a_mirror_and_no_moved_block_travels() throws IOException {
        assumeTrue(Libc.effectiveUid() == 0, "needs root");
        fill("4+2", 7);
        var far = cluster.machine("far");
        far.up().orFail();
        var mirror = far.mount.resolve("copy");
        var ssh = "sh -c 'exec %s mirror serve %s'".formatted(TestVolume.launcher(), machine.mount);
        Object[] pull = {"mirror", "pull", "--json", "--ssh", ssh, "a:" + machine.mount, mirror};
        far.cairn(pull).orFail();
        perforate();
        far.cairn(pull).orFail();
        order("copies --reserve 1");
        Scratch.eventually(() -> assertThat(status()).contains("the snapshots up to mirror-").doesNotContain("compacting"));
        // The files get new versions, so their moved blocks have to be compared.
        perforate();
        var outputs = new ArrayList<String>();
        Scratch.eventually(() -> {
            outputs.add(far.cairn(pull).out());
            assertThat(status()).contains("the rebuild of any one disk would fit;");
        });
        assertThat(outputs).allSatisfy(output -> assertThat(output).contains("\"content_bytes\": 0,"));
        assertFilesIn(mirror.toString());
    }

    @Test
    void the_damage_that_compaction_meets_is_reported() throws IOException {
        fill("2", 4);
        var heads = new HashSet<Long>();
        for (int nr = 1; nr < pieceCount; nr += 4 * WRITTEN_EVERY) {
            heads.add(ByteBuffer.wrap(contents(nr)).getLong());
        }
        for (var disk : disks) {
            var bytes = ByteBuffer.wrap(Files.readAllBytes(disk));
            try (var image = new RandomAccessFile(disk.toFile(), "rwd")) {
                for (int at = 0; at < bytes.limit(); at += BLOCK_BYTES) {
                    if (heads.contains(bytes.getLong(at))) {
                        image.seek(at);
                        image.write(new byte[Long.BYTES]);
                    }
                }
            }
        }
        assertThat(status()).doesNotContain("data-damaged");
        perforate();
        Scratch.eventually(() -> assertThat(status()).contains("data-damaged"));
    }
}
