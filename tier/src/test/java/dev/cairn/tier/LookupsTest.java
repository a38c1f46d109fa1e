package dev.cairn.tier;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.KeyFile;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.ObjectStore.Contents;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A copy that a cut has made unreadable must not be confirmed, because its file is released then.
class LookupsTest {
    @TempDir
    Path dir;

    private ObjectStore store(String key) throws IOException {
        return Stores.open(Stores.prepare(Bucket.directory(dir.resolve("store")).withKey(key)));
    }

    private void cut(String object) throws IOException {
        try (var file = new RandomAccessFile(dir.resolve("store").resolve(object).toFile(), "rw")) {
            file.setLength(file.length() - 10);
        }
    }

    @Test
    void a_cut_in_an_encrypted_pack_spoils_the_files_of_its_last_segment() throws IOException {
        try (var store = store(KeyFile.create(dir.resolve("key")).path().toString())) {
            store.put("packs/1.1", Contents.of(new byte[20_000]));
            var sum = PartSums.of(MemorySegment.ofArray(new byte[1000]));
            var early = new TierCopy(1, 1000, "packs/1.1", 0, sum);
            var late = new TierCopy(1, 1000, "packs/1.1", 18_000, sum);
            assertThat(new Lookups(store).confirm(late)).isNull();
            cut("packs/1.1");
            var lookups = new Lookups(store);
            assertThat(StoredCopy.readBack(store, late)).isNotNull();
            assertThat(lookups.confirm(late)).isNotNull();
            assertThat(StoredCopy.readBack(store, early)).isNull();
            assertThat(lookups.confirm(early)).isNull();
        }
    }

    @Test
    void cut_sums_spoil_a_large_file() throws IOException {
        try (var store = store("")) {
            var contents = new byte[PartSums.PART_BYTES + 1];
            var layout = Layout.dense(contents.length);
            var sums = PartSums.table(layout);
            PartSums.sum(sums, layout, 0, MemorySegment.ofArray(contents));
            store.put("files/2/1.1", Contents.of(contents));
            store.put("files/2/1.1.sums", Contents.of(sums));
            var copy = new TierCopy(1, contents.length, "files/2/1.1", 0, PartSums.whole(sums));
            assertThat(new Lookups(store).confirm(copy)).isNull();
            cut("files/2/1.1.sums");
            assertThat(new Lookups(store).confirm(copy).why()).contains("files/2/1.1.sums");
        }
    }
}
