package dev.cairn.filesystem;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.cairn.block.TestSeeds;
import dev.cairn.filesystem.feed.Changes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.names.RemovedNames;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.proto.ChangesPlace;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.ListChangesReply.What;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Whoever does what the feed says has the same tree in the end, with the same contents: whatever happens while it reads, and however
/// often it dies and goes on from the last line that it has dealt with.
class ChangesTest {
    private static final int ALL = 1 << 20;

    private SplittableRandom random = new SplittableRandom(1);
    private MemoryVolume volume = new MemoryVolume(3000, 1);
    /// The seq with which another mount will write. It may have been given it long ago.
    private long othersSeq;

    /// A copy of the volume's names, kept by what the feed tells.
    private final class Reader {
        final Map<String, Long> names = new TreeMap<>();
        final Map<Long, Long> contents = new HashMap<>();
        final Map<Long, Integer> modes = new HashMap<>();
        long since, from = 1;
        ChangesPlace at;
        long horizon;

        /// @return false when a pass has ended
        boolean page(int bytes) {
            if (at == null) horizon = askHorizon();
            var items = volume.committed();
            var asked = ListChanges.newBuilder().setSince(since).setFrom(from);
            if (at != null) asked.setAt(at);
            var reply = Changes.list(items, asked.build(), horizon, Inode.ROOT_INO, bytes);
            if (reply.getGap() != 0) {
                names.clear();
                contents.clear();
                modes.clear();
                since = 0;
                from = 1;
                at = null;
                return true;
            }
            for (var row : reply.getRowsList()) {
                if (random.nextInt(30) == 0) {
                    from = row.getSeq();
                    at = null;
                    return true;
                }
                hears(row, items);
            }
            at = reply.hasMore() ? reply.getMore() : null;
            if (at != null) return true;
            since = reply.getNextSince();
            from = reply.getNextFrom();
            return false;
        }

        void hears(Row row, CommittedItems items) {
            long ino = row.getIno();
            if (row.getOldDir() != 0) names.remove(row.getOldDir() + "/" + last(row.getOldPath().toStringUtf8()), ino);
            if (row.getDir() != 0) names.put(row.getDir() + "/" + last(row.getPath().toStringUtf8()), ino);
            if (row.getWhat() == What.RENAMED || row.getWhat() == What.DELETED) return;
            var inode = Inode.decode(ino, items.get(Keys.inode(ino)));
            if (!modes.containsKey(ino)) assertEquals(What.CREATED, row.getWhat(), "what is told first of inode " + ino);
            modes.put(ino, inode.mode);
            if (row.getWhat() != What.ATTRIBUTES) contents.put(ino, inode.dataVersion);
        }
    }

    /// What a mount has changed is committed before another one changes it.
    private void othersTurn() {
        volume.commit();
        long next = Math.max(volume.seq, othersSeq) + 1 + random.nextInt(100);
        volume.seq = othersSeq;
        othersSeq = next;
    }

    /// Everybody commits, and goes on with new seqs.
    private long askHorizon() {
        volume.commit();
        long horizon = Math.max(volume.seq, othersSeq);
        volume.seq = horizon + 1 + random.nextInt(100);
        othersSeq = volume.seq + 1 + random.nextInt(100);
        return horizon;
    }

    private static String last(String path) {
        return path.substring(path.lastIndexOf('/') + 1);
    }

    private static byte[] bytes(String name) {
        return name.getBytes(StandardCharsets.UTF_8);
    }

    static IntStream seeds() {
        return TestSeeds.chosenOr(1, Boolean.getBoolean("cairn.long") ? 200 : 40);
    }

    @Tag("simulation")
    @ParameterizedTest
    @MethodSource("seeds")
    void a_copy_kept_by_the_feed_is_the_volume(int seed) {
        random = new SplittableRandom(seed);
        volume = new MemoryVolume(3000, seed);
        othersSeq = volume.seq + 5;
        var readers = List.of(new Reader(), new Reader());
        for (int step = 0; step < 400; step++) {
            try {
                change();
            } catch (Errno.Failure e) {
                // Names are missing, or there already.
            }
            if (random.nextInt(12) == 0) othersTurn();
            if (random.nextInt(6) == 0) readers.get(random.nextInt(2)).page(300 + random.nextInt(2000));
        }
        volume.commit();
        var names = new TreeMap<String, Long>();
        volume.items.forEach((key, value) -> {
            if (key.zone() != Keys.ZONE_FS || key.type() != Keys.ENTRY) return;
            var entry = Entry.decode(key.first(), value, -1);
            names.put(key.first() + "/" + new String(entry.name(), StandardCharsets.UTF_8), entry.ino());
        });
        for (var reader : readers) {
            // The pass that it is in, and one that begins now.
            for (int pass = 0; pass < 2; pass++) while (reader.page(ALL)) {}
            assertEquals(names, reader.names);
            for (long ino : names.values()) {
                var inode = volume.inode(ino);
                assertEquals(inode.mode, reader.modes.get(ino), () -> "mode of " + ino);
                if (inode.isRegular()) assertEquals(inode.dataVersion, reader.contents.get(ino), () -> "contents of " + ino);
            }
        }
        Checker.check(volume);
    }

    private long any(boolean directory) {
        var found = new ArrayList<Long>();
        volume.items.forEach((key, value) -> {
            if (key.zone() == Keys.ZONE_FS && key.type() == Keys.INODE && Inode.decode(key.first(), value).isDirectory() == directory) found.add(key.first());
        });
        return found.isEmpty() ? 0 : found.get(random.nextInt(found.size()));
    }

    private void change() {
        long dir = any(true), other = any(true), file = any(false);
        byte[] name = bytes("n" + random.nextInt(5)), newName = bytes("n" + random.nextInt(5));
        switch (file == 0 ? 0 : random.nextInt(14)) {
            case 0, 1, 2 -> volume.doing(tx -> Namespace.create(tx, dir, name, 0644, Creator.ROOT, volume.now()));
            case 3 -> volume.doing(tx -> Namespace.mkdir(tx, dir, name, 0755, Creator.ROOT, volume.now()));
            case 4 -> volume.doing(tx -> Namespace.unlink(tx, dir, name, volume.now()));
            case 5 -> volume.doing(tx -> Namespace.rmdir(tx, dir, name, volume.now()));
            case 6, 7, 8 -> volume.doing(tx -> Namespace.rename(tx, dir, name, other, newName, new int[] {0, 0, 0, 2, 4}[random.nextInt(5)],
                    Creator.ROOT, volume.now()));
            case 9 -> volume.doing(tx -> Namespace.link(tx, file, dir, name, volume.now()));
            case 10, 11 -> volume.write(file, 0, new byte[10]);
            case 12 -> volume.setattr(random.nextBoolean() ? file : dir, SetAttr.NONE.mode(random.nextInt(512)));
            default -> {
                if (random.nextInt(10) == 0) volume.doing(tx -> RemovedNames.forget(tx, random.nextLong(volume.seq)));
                for (long orphan = 0; (orphan = next(orphan)) != 0; ) delete(orphan);
            }
        }
    }

    private long next(long after) {
        return volume.calling(tx -> Orphans.next(tx, after));
    }

    private void delete(long ino) {
        for (long[] from = {0}; from[0] != Outcome.STEPS_DONE; ) from[0] = volume.calling(tx -> Orphans.deleteStep(tx, ino, from[0]));
    }

    // ---- what is told, by example

    private List<String> told(long since, long below) {
        var asked = ListChanges.newBuilder().setSince(since).setBelow(true).build();
        var reply = Changes.list(volume.committed(), asked, volume.seq - 1, below, ALL);
        assertEquals(0, reply.getGap());
        return reply.getRowsList().stream().map(ChangesTest::line).toList();
    }

    private static String line(ListChangesReply.Row row) {
        return row.getWhat().name().toLowerCase() + " " + (row.getOldDir() == 0 ? "" : row.getOldPath().toStringUtf8() + " ")
                + (row.getDir() == 0 ? "" : row.getPath().toStringUtf8());
    }

    private long make(long dir, String name, boolean directory) {
        return volume.calling(tx -> directory ? Namespace.mkdir(tx, dir, bytes(name), 0755, Creator.ROOT, volume.now())
                : Namespace.create(tx, dir, bytes(name), 0644, Creator.ROOT, volume.now())).ino;
    }

    private void rename(long from, String name, long to, String newName) {
        volume.doing(tx -> Namespace.rename(tx, from, bytes(name), to, bytes(newName), 0, Creator.ROOT, volume.now()));
    }

    @Test
    void what_came_and_went_between_two_commits_is_not_told() {
        long kept = make(1, "kept", false);
        volume.commit();
        long since = volume.seq - 1;
        make(1, "temporary", false);
        volume.doing(tx -> Namespace.unlink(tx, 1, bytes("temporary"), volume.now()));
        make(1, "new", false);
        rename(1, "new", 1, "kept");
        delete(kept);
        rename(1, "kept", 1, "for a moment");
        rename(1, "for a moment", 1, "kept");
        volume.commit();
        assertEquals(List.of("deleted kept ", "attributes ", "created kept"), told(since, 1));
    }

    @Test
    void what_was_in_a_removed_directory_has_its_last_path() {
        long dir = make(1, "dir", true), below = make(dir, "below", true), file = make(below, "file", false);
        volume.commit();
        long since = volume.seq - 1;
        volume.doing(tx -> Namespace.unlink(tx, below, bytes("file"), volume.now()));
        volume.commit();
        volume.doing(tx -> Namespace.rmdir(tx, dir, bytes("below"), volume.now()));
        volume.commit();
        rename(1, "dir", 1, "moved");
        volume.commit();
        volume.doing(tx -> Namespace.rmdir(tx, 1, bytes("moved"), volume.now()));
        for (long ino : new long[] {dir, below, file}) delete(ino);
        volume.commit();
        assertEquals(List.of("deleted moved/below/file ", "deleted moved/below ", "deleted dir ", "deleted moved ", "attributes "), told(since, 1));
    }

    @Test
    void below_a_directory_is_what_came_and_what_left() {
        long a = make(1, "a", true), b = make(1, "b", true);
        make(a, "leaves", false);
        make(b, "comes", false);
        make(b, "elsewhere", false);
        volume.commit();
        long since = volume.seq - 1;
        rename(a, "leaves", b, "left");
        rename(b, "comes", a, "came");
        volume.commit();
        assertEquals(List.of("renamed a/leaves b/left", "renamed b/comes a/came", "attributes a", "attributes a/came"), told(since, a));
    }

    @Test
    void where_metadata_is_scarce_deleting_goes_on_and_the_feed_says_that_it_has_a_gap() {
        make(1, "a", false);
        make(1, "b", false);
        volume.commit();
        long since = volume.seq - 1;
        volume.metadataScarce = true;
        int items = volume.items.size();
        for (var name : List.of("a", "b")) volume.doing(tx -> Namespace.unlink(tx, 1, bytes(name), volume.now()));
        assertTrue(volume.items.size() <= items - 2 * 3 + 3, "names, for two orphans and a gap");
        volume.commit();
        long gap = volume.items.lastKey().first();
        for (long from : new long[] {since, gap - 1, gap}) {
            var reply = Changes.list(volume.committed(), ListChanges.newBuilder().setSince(from).build(), volume.seq - 1, 1, ALL);
            assertEquals(from < gap ? gap : 0, reply.getGap());
        }
        assertEquals(List.of("created "), told(0, 1));
    }

    @Test
    void no_more_names_are_kept_than_was_said() {
        for (int i = 0; i < 40; i++) make(1, "n" + i, false);
        volume.commit();
        for (int i = 0; i < 40; i++) {
            var name = bytes("n" + i);
            volume.doing(tx -> Namespace.unlink(tx, 1, name, volume.now()));
            volume.commit();
        }
        assertEquals(0, RemovedNames.surplus(volume.committed(), 40));
        long through = RemovedNames.surplus(volume.committed(), 10);
        volume.doing(tx -> RemovedNames.forget(tx, through));
        volume.commit();
        assertEquals(10, volume.items.keySet().stream().filter(key -> key.zone() == Keys.ZONE_REMOVED).count());
        assertEquals(0, RemovedNames.surplus(volume.committed(), 10));
    }
}
