package dev.cairn.tier.store;

import static dev.cairn.tier.store.StoreFixture.failure;
import static dev.cairn.tier.store.StoreFixture.files;
import static dev.cairn.tier.store.StoreFixture.keys;
import static dev.cairn.tier.store.StoreFixture.noise;
import static dev.cairn.tier.store.StoreFixture.put;
import static dev.cairn.tier.store.StoreFixture.read;
import static dev.cairn.tier.store.StoreFixture.text;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.github.luben.zstd.ZstdInputStream;
import com.google.crypto.tink.InsecureSecretKeyAccess;
import com.google.crypto.tink.streamingaead.AesGcmHkdfStreamingKey;
import com.google.crypto.tink.subtle.Hkdf;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.CatalogueName;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.SequenceInputStream;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Encryption and compression over a directory, where a test can see and change every stored byte.
@Tag("optimised")
class LayersTest {
    private static final String KEY = "files/7/1.1";
    private static final int SEGMENT = Keyring.SEGMENT_BYTES;
    /// What the first segment holds.
    private static final int FIRST = SEGMENT - 56;

    @TempDir
    Path dir;
    private Path root;

    private Bucket bucket(boolean encrypted, boolean compressed) throws IOException {
        root = dir.resolve("store");
        var key = encrypted ? KeyFile.create(dir.resolve("key")).path().toString() : "";
        return Stores.prepare(Bucket.directory(root).withKey(key).withCompression(compressed));
    }

    @ParameterizedTest
    @CsvSource({"false,false", "true,false", "false,true", "true,true"})
    void every_range_of_every_size_comes_back(boolean encrypted, boolean compressed) throws IOException {
        var bucket = bucket(encrypted, compressed);
        var random = new SplittableRandom(1);
        for (int size : new int[] {0, 1, FIRST - 1, FIRST, FIRST + 1, FIRST + SEGMENT - 16, 256 << 10, (256 << 10) + 1, 1_000_000}) {
            byte[] bytes = size % 2 == 0 ? text(size) : noise(size);
            var key = "packs/1." + size;
            put(Stores.open(bucket), key, bytes);
            var store = Stores.open(bucket);
            for (int i = 0; i < 10 && size > 0; i++) {
                int from = i == 1 ? size - 1 : random.nextInt(size);
                int to = random.nextInt(from, size) + 1;
                assertThat(read(store, key, from, to - from)).isEqualTo(Arrays.copyOfRange(bytes, from, to));
            }
            assertThat(read(store, key, 0, size)).isEqualTo(bytes);
            assertThat(store.size(key)).isEqualTo(size);
            assertThat(failure(() -> read(store, key, size, 1)).kind()).isEqualTo(Kind.DAMAGED);
            assertThat(keys(store, "")).containsExactly(key);
            assertThat(store.thaw(key)).isEqualTo(ObjectStore.Thaw.READY);
            store.delete(List.of(key));
            assertThat(root.resolve("packs")).isEmptyDirectory();
        }
    }

    @Test
    void an_object_of_many_parts_keeps_their_order_and_each_can_be_fetched_alone() throws IOException {
        var bucket = bucket(true, true);
        byte[] bytes = text(5 * ObjectStore.PART_BYTES + 3);
        put(Stores.open(bucket), KEY, bytes);
        assertThat(Arrays.mismatch(read(Stores.open(bucket), KEY, 0, bytes.length), bytes)).isEqualTo(-1);

        byte[] stored = Files.readAllBytes(root.resolve(KEY + ".zst"));
        assertThat(stored.length).isLessThan(bytes.length / 10);
        Arrays.fill(stored, Ciphertext.HEADER_BYTES, stored.length / 2, (byte) 0);
        Files.write(root.resolve(KEY + ".zst"), stored);
        assertThat(read(Stores.open(bucket), KEY, bytes.length - 9, 9))
                .isEqualTo(Arrays.copyOfRange(bytes, bytes.length - 9, bytes.length));
    }

    @Test
    void compression_may_be_turned_on_and_off_and_any_zstd_reads_it() throws IOException {
        var plain = Stores.open(bucket(false, false));
        var compressing = Stores.open(bucket(false, true));
        put(plain, "packs/1.1", text(600_000));
        put(compressing, "packs/1.2", text(600_000));
        put(compressing, "packs/1.3", noise(600_000));
        for (var store : List.of(plain, compressing)) {
            for (var key : List.of("packs/1.1", "packs/1.2")) {
                assertThat(read(store, key, 0, 600_000)).isEqualTo(text(600_000));
                assertThat(store.size(key)).isEqualTo(600_000);
            }
            assertThat(store.size("packs/1.4")).isEqualTo(-1);
            assertThat(failure(() -> read(store, "packs/1.4", 0, 1)).kind()).isEqualTo(Kind.GONE);
        }
        assertThat(Files.size(root.resolve("packs/1.3.zst"))).isLessThan(600_100);
        try (var in = new ZstdInputStream(new SequenceInputStream(Files.newInputStream(root.resolve("packs/1.2.zst")),
                Files.newInputStream(root.resolve("packs/1.2.seek"))))) {
            assertThat(in.readAllBytes()).isEqualTo(text(600_000));
        }
    }

    @ParameterizedTest
    @CsvSource({"true,false", "false,true", "true,true"})
    void a_changed_cut_or_missing_object_is_an_error(boolean encrypted, boolean compressed) throws IOException {
        var bucket = bucket(encrypted, compressed);
        int size = 300_000;
        put(Stores.open(bucket), KEY, noise(size));
        for (var file : files(root.resolve("files"))) {
            byte[] sound = Files.readAllBytes(file);
            for (int at : new int[] {0, 9, 13, sound.length / 2, sound.length - 1}) {
                byte[] changed = sound.clone();
                changed[at] ^= 4;
                Files.write(file, changed);
                assertThat(failure(() -> read(Stores.open(bucket), KEY, 0, size)).kind()).as("%s at %d", file, at).isEqualTo(Kind.DAMAGED);
            }
            for (int length : new int[] {0, 20, Math.min(SEGMENT, sound.length / 2), sound.length - 1}) {
                Files.write(file, Arrays.copyOf(sound, length));
                assertThat(failure(() -> read(Stores.open(bucket), KEY, 0, size)).kind()).isEqualTo(Kind.DAMAGED);
                assertThat(Stores.open(bucket).size(KEY)).as("so nothing is released").isLessThan(size);
            }
            Files.delete(file);
            assertThat(failure(() -> read(Stores.open(bucket), KEY, 0, size)).kind()).isEqualTo(Kind.GONE);
            assertThat(Stores.open(bucket).size(KEY)).isEqualTo(-1);
            Files.write(file, sound);
        }
        assertThat(read(Stores.open(bucket), KEY, 0, size)).isEqualTo(noise(size));
    }

    @ParameterizedTest
    @ValueSource(strings = {"another object", "the clear text", "swapped segments", "whole segments only"})
    void an_encrypted_object_cannot_be_replaced_by(String what) throws IOException {
        var bucket = bucket(true, false);
        int size = 4 * SEGMENT;
        put(Stores.open(bucket), KEY, text(size));
        put(Stores.open(bucket), "files/8/1.1", noise(size));
        byte[] stored = Files.readAllBytes(root.resolve(KEY));
        byte[] swapped = stored.clone();
        System.arraycopy(stored, SEGMENT, swapped, 2 * SEGMENT, SEGMENT);
        System.arraycopy(stored, 2 * SEGMENT, swapped, SEGMENT, SEGMENT);
        Files.write(root.resolve(KEY), switch (what) {
            case "another object" -> Files.readAllBytes(root.resolve("files/8/1.1"));
            case "the clear text" -> text(stored.length);
            case "swapped segments" -> swapped;
            default -> Arrays.copyOf(stored, 2 * SEGMENT);
        });
        var store = Stores.open(bucket);
        assertThat(failure(() -> read(store, KEY, 0, (int) store.size(KEY)))).hasMessageContaining("fails its authentication")
                .extracting(StoreException::kind).isEqualTo(Kind.DAMAGED);
    }

    @Test
    void an_object_that_could_not_be_decrypted_again_is_refused() throws IOException {
        var store = Stores.open(bucket(true, false));
        assertThat(failure(() -> store.put(KEY, numbered(32L << 40))).kind()).isEqualTo(Kind.TOO_LARGE);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("slow")
    void offsets_beyond_four_gibibytes_work(boolean compressed) throws IOException {
        var store = Stores.open(bucket(true, compressed));
        long last = 257L * ObjectStore.PART_BYTES;
        store.put(KEY, numbered(last + 8));
        assertThat(store.size(KEY)).isEqualTo(last + 8);
        for (long offset : new long[] {129L * ObjectStore.PART_BYTES, last}) {
            assertThat(ByteBuffer.wrap(read(store, KEY, offset, 8)).getLong()).isEqualTo(offset);
        }
    }

    @ParameterizedTest
    @ValueSource(longs = {1L << 31, 1L << 32, 5L << 30})
    void an_encrypted_object_is_read_across_the_offset(long boundary) throws Exception {
        var bucket = bucket(true, false);
        var keyring = new Keyrings(new DirectoryStore(root, "", new Waits())).open(KeyFile.read(Path.of(bucket.key())), null).keyring();
        var key = (AesGcmHkdfStreamingKey) keyring.keyset().getPrimary().getKey();
        // Only the last segments are written, by the description of the format. The header has a salt and a nonce prefix of zeros.
        var derived = new SecretKeySpec(Hkdf.computeHkdf("HmacSha256",
                key.getInitialKeyMaterial().toByteArray(InsecureSecretKeyAccess.get()), new byte[32], KEY.getBytes(ISO_8859_1), 32), "AES");
        int each = SEGMENT - 16;
        long first = boundary / each - 1;
        byte[] tail = noise(3 * each);
        Files.createDirectories(root.resolve(KEY).getParent());
        try (var file = new RandomAccessFile(root.resolve(KEY).toFile(), "rw")) {
            file.write(Ciphertext.HEADER_BYTES);
            file.seek(first * SEGMENT);
            for (int i = 0; i < 3; i++) {
                var cipher = Cipher.getInstance("AES/GCM/NoPadding");
                byte[] nonce = ByteBuffer.allocate(12).putInt(7, (int) first + i).put(11, (byte) (i / 2)).array();
                cipher.init(Cipher.ENCRYPT_MODE, derived, new GCMParameterSpec(128, nonce));
                file.write(cipher.doFinal(tail, i * each, each));
            }
        }
        long from = first * each - Ciphertext.HEADER_BYTES;
        assertThat(Ciphertext.storedBytes(from + tail.length)).isEqualTo(Files.size(root.resolve(KEY)));
        assertThat(Stores.open(bucket).size(KEY)).isEqualTo(from + tail.length);
        assertThat(read(Stores.open(bucket), KEY, from, tail.length)).isEqualTo(tail);
    }

    /// Each part begins with its offset.
    private static ObjectStore.Contents numbered(long size) {
        return new ObjectStore.Contents() {
            @Override
            public long size() {
                return size;
            }

            @Override
            public void read(long offset, MemorySegment into) {
                into.asByteBuffer().putLong(offset);
            }
        };
    }

    private static void write(Catalogue catalogue, long ino) throws IOException {
        catalogue.write(List.of(CatalogueInode.newBuilder().setIno(ino).setMode(0100600)
                .addNames(CatalogueName.newBuilder().setDir(1).setName("secret name " + ino)).build()));
    }

    @Test
    void an_encrypted_bucket_shows_no_contents_and_no_catalogue() throws IOException {
        var store = Stores.open(bucket(true, false));
        put(store, KEY, text(200_000));
        put(store, KEY + ".sums", text(64));
        write(new Catalogue(store, "1"), 2);
        for (var file : files(root)) {
            assertThat(file + Files.readString(file, ISO_8859_1)).doesNotContain("secret", "\u001f\u008b\u0008\0\0\0");
        }
    }

    @Test
    void a_missing_object_of_an_encrypted_catalogue_is_an_error_and_not_an_older_tree() throws IOException {
        var catalogue = new Catalogue(Stores.open(bucket(true, false)), "1");
        write(catalogue, 2);
        write(catalogue, 3);
        catalogue.compact(dir);
        write(catalogue, 4);
        assertThat(files(root.resolve("receipts"))).hasSize(2);
        for (var file : files(root.resolve("catalogue"))) {
            var away = Files.move(file, dir.resolve("away"));
            assertThatThrownBy(() -> CatalogueTree.read(catalogue, dir, (_, _) -> {})).hasMessageStartingWith(file + " is missing");
            var missed = new ArrayList<IOException>();
            try (var rest = CatalogueTree.read(catalogue, dir, (_, _) -> {}, (_, why) -> missed.add(why))) {
                assertThat(rest.size()).isBetween(1L, 2L);
                assertThat(missed).hasSize(1);
            }
            Files.move(away, file);
        }
    }

    @Test
    void a_compaction_spares_an_object_whose_receipt_is_on_its_way() throws IOException {
        var catalogue = new Catalogue(Stores.open(bucket(true, false)), "1");
        write(catalogue, 2);
        var receipt = files(root.resolve("receipts")).getFirst();
        var late = Files.move(receipt, dir.resolve("late"));
        catalogue.compact(dir);
        Files.move(late, receipt);
        try (var tree = CatalogueTree.read(catalogue, dir, (_, _) -> {})) {
            assertThat(tree.inode(2)).isNotNull();
        }
    }
}
