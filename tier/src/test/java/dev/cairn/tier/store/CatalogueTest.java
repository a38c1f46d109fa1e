package dev.cairn.tier.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.CatalogueName;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.TreeMap;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CatalogueTest {
    private static final int DIRECTORY = 040755, FILE = 0100644;

    @TempDir
    Path scratch;
    private final MemoryStore store = new MemoryStore();
    private final Catalogue catalogue = new Catalogue(store, "c0ffee");

    private static CatalogueInode inode(long ino, long seq, int mode, Object... dirsAndNames) {
        var inode = CatalogueInode.newBuilder().setIno(ino).setSeq(seq).setMode(mode);
        for (int i = 0; i < dirsAndNames.length; i += 2)
            inode.addNames(CatalogueName.newBuilder().setDir((Integer) dirsAndNames[i]).setName((String) dirsAndNames[i + 1]));
        return inode.build();
    }

    private static CatalogueInode gone(long ino, long seq) {
        return CatalogueInode.newBuilder().setIno(ino).setSeq(seq).setCtimeSec(Instant.now().getEpochSecond()).build();
    }

    /// Paths and inode numbers.
    private Map<String, Long> tree() throws IOException {
        var found = new TreeMap<String, Long>();
        try (var tree = CatalogueTree.read(catalogue, scratch, (_, _) -> {})) {
            walk(tree, CatalogueTree.ROOT, "", found);
        }
        assertThat(Files.list(scratch)).as("nothing is left").isEmpty();
        return found;
    }

    private static void walk(CatalogueTree tree, long dir, String path, Map<String, Long> found) throws IOException {
        tree.list(dir, (name, inode) -> {
            found.put(path + "/" + name, inode.getIno());
            walk(tree, inode.getIno(), path + "/" + name, found);
        });
    }

    @Test
    void the_last_that_was_seen_of_each_inode_is_the_tree() throws IOException {
        catalogue.write(List.of(inode(1, 5, DIRECTORY), inode(2, 5, DIRECTORY, 1, "a"), inode(3, 5, FILE, 2, "old name", 1, "link"), inode(4, 5, FILE, 2, "gone")));
        catalogue.write(List.of(inode(3, 7, FILE, 1, "link", 1, "new name"), gone(4, 7)));
        assertThat(tree()).isEqualTo(Map.of("/a", 2L, "/link", 3L, "/new name", 3L));
    }

    @Test
    void names_may_be_any_bytes() throws IOException {
        var names = List.of("a b", "ä€𝄞", "line\nbreak", "\"{}\\", new String(new byte[] {(byte) 0xff, 'a', (byte) 0xc3}, StandardCharsets.ISO_8859_1));
        for (int i = 0; i < names.size(); i++) {
            byte[] bytes = names.get(i).getBytes(i < 4 ? StandardCharsets.UTF_8 : StandardCharsets.ISO_8859_1);
            assertThat(Catalogue.bytes(Catalogue.text(ByteString.copyFrom(bytes)))).isEqualTo(bytes);
            catalogue.write(List.of(inode(i + 2, 1, FILE, 1, Catalogue.text(ByteString.copyFrom(bytes)))));
        }
        assertThat(tree()).hasSize(5).containsKeys("/ä€𝄞", "/line\nbreak", "/\0\u00ffa\u00c3");
    }

    /// Agents are slow, are killed and do things again: whatever the order and however often, the same tree comes out, before and after its
    /// objects are put together, and also when one comes late.
    @RepeatedTest(20)
    void order_and_repetition_do_not_matter(RepetitionInfo run) throws IOException {
        var random = new SplittableRandom(run.getCurrentRepetition());
        var last = new HashMap<Long, CatalogueInode>();
        var batches = new ArrayList<List<CatalogueInode>>();
        for (int seq = 1; seq < 40; seq++) {
            var batch = new ArrayList<CatalogueInode>();
            for (int i = random.nextInt(1, 6); i > 0; i--) {
                long ino = random.nextInt(2, 12);
                var seen = random.nextInt(3) == 0 ? gone(ino, seq) : inode(ino, seq, FILE, 1, ino + "." + seq);
                batch.removeIf(other -> other.getIno() == ino);
                batch.add(seen);
                last.put(ino, seen);
            }
            batches.add(batch);
            if (random.nextInt(3) == 0) batches.add(batch);
        }
        var expected = new TreeMap<String, Long>();
        last.values().forEach(inode -> inode.getNamesList().forEach(name -> expected.put("/" + name.getName(), inode.getIno())));
        Collections.shuffle(batches, new Random(random.nextLong()));
        var late = batches.removeLast();
        for (var batch : batches) {
            catalogue.write(batch);
            if (random.nextInt(10) == 0) catalogue.compact(scratch);
        }
        catalogue.compact(scratch);
        assertThat(store.objects).hasSize(1);
        catalogue.write(late);
        assertThat(tree()).isEqualTo(expected);
    }

    @Test
    void each_volume_has_its_own() throws IOException {
        catalogue.write(List.of(inode(2, 1, FILE, 1, "a")));
        new Catalogue(store, "beef").write(List.of(inode(2, 1, FILE, 1, "b")));
        assertThat(Catalogue.volumes(store)).containsOnlyKeys("beef", "c0ffee");
        assertThat(tree()).isEqualTo(Map.of("/a", 2L));
    }

    @Test
    void what_is_gone_for_a_day_is_forgotten() throws IOException {
        catalogue.write(List.of(inode(2, 1, FILE, 1, "a")));
        catalogue.write(List.of(gone(2, 2).toBuilder().setCtimeSec(1).build(), gone(3, 2)));
        catalogue.compact(scratch);
        try (var tree = CatalogueTree.read(catalogue, scratch, (_, _) -> {})) {
            assertThat(tree.size()).isEqualTo(1);
        }
    }

    @Test
    void nobody_gets_out_of_the_volume_by_a_name() throws IOException {
        for (var name : List.of("..", "", "a/b", "/etc/shadow", "\0../a", "a\0b")) {
            catalogue.write(List.of(inode(2, 1, FILE, 1, name)));
            assertThatThrownBy(this::tree).as(name).hasMessageContaining("is not a valid file name");
            store.objects.clear();
        }
    }

    @Test
    void a_damaged_object_is_named() throws IOException {
        catalogue.write(List.of(inode(2, 1, FILE, 1, "a")));
        var key = store.objects.firstKey();
        store.objects.get(key)[30] ^= 1;
        assertThatThrownBy(this::tree).hasMessageStartingWith("memory/" + key + " cannot be read: ");
    }
}
