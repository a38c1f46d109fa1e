package dev.cairn.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.filesystem.names.DeletedFiles;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.names.RemovedNames;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply.Row;
import dev.cairn.transaction.Errno;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/// What an archive has a copy of is gone when it is deleted, and can come back with everything that it had.
class DeletedFilesTest {
    private static final int BLOCK = 4096;
    private static final String COPY = "cairn.hide.copy.tape", OBJECT = "cairn.hide.srch.totl.pack-7.1.0.0", PLACE = "cairn.hide.indx.here.5.100";

    private final MemoryVolume volume = new MemoryVolume(1000, 1);

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private long file(long dir, String name, String... copies) {
        long ino = volume.calling(tx -> Namespace.create(tx, dir, bytes(name), 0640, new Creator(7, 8, 0), volume.now())).ino;
        volume.write(ino, 0, bytes("x".repeat(2 * BLOCK + 5)));
        for (var copy : copies) set(ino, copy, "%d %d object 0 sum".formatted(volume.inode(ino).dataVersion, 2 * BLOCK + 5));
        return ino;
    }

    private void set(long ino, String name, String value) {
        volume.doing(tx -> Xattrs.set(tx, ino, bytes(name), bytes(value), 0, false, volume.now()));
    }

    private String get(long ino, String name) {
        return new String(volume.calling(tx -> Xattrs.get(tx, ino, bytes(name))), StandardCharsets.UTF_8);
    }

    private void unlink(long dir, String name) {
        free(volume.calling(tx -> Namespace.unlink(tx, dir, bytes(name), volume.now())).ino);
    }

    /// When its last user has gone.
    private void free(long ino) {
        for (long from = 0; from != Outcome.STEPS_DONE; ) {
            long at = from;
            from = volume.calling(tx -> Orphans.deleteStep(tx, ino, at));
        }
        volume.commit();
        Checker.check(volume);
    }

    private List<Row> deleted(long top, String below) {
        var rows = new ArrayList<Row>();
        var asked = ListDeleted.newBuilder().setBelow(ByteString.copyFromUtf8(below));
        while (true) {
            var reply = DeletedFiles.list(volume.committed(), asked.build(), top, 500);
            rows.addAll(reply.getRowsList());
            if (!reply.getMore()) return rows;
            asked.setSeq(reply.getSeq()).setIno(reply.getIno());
        }
    }

    private List<String> paths(long top, String below) {
        return deleted(top, below).stream().map(row -> row.getPath().toStringUtf8()).toList();
    }

    private List<Long> having(String attribute) {
        var found = new ArrayList<Long>();
        volume.doing(tx -> {
            found.clear();
            Indexes.search(tx, bytes(attribute), 0, found::add);
        });
        return found;
    }

    private static void fails(Errno errno, Runnable call) {
        assertEquals(errno, assertThrows(Errno.Failure.class, call::run).errno());
    }

    @Test
    void a_file_with_many_attributes_is_forgotten_in_steps() {
        long ino = file(Inode.ROOT_INO, "file", COPY);
        for (int i = 0; i < 200; i++) set(ino, "user." + i, "x".repeat(5000));
        unlink(Inode.ROOT_INO, "file");
        assertEquals(Outcome.STEPS_DONE, (long) volume.calling(tx -> DeletedFiles.shedStep(tx, ino, List.of(), false, 0)),
                "its copy stays");
        long next = volume.calling(tx -> DeletedFiles.shedStep(tx, ino, List.of(bytes(COPY)), false, 0));
        volume.doing(tx -> DeletedFiles.shedStep(tx, ino, List.of(bytes(COPY)), false, next));
        for (int gone : new int[] {-1, 1, 0}) {
            assertEquals(gone, (int) volume.calling(tx -> DeletedFiles.forgetOldest(tx, 10)));
            volume.commit();
            Checker.check(volume);
        }
    }

    @Test
    void a_file_with_a_copy_comes_back_with_all_that_it_had() {
        volume.notReady = 20;
        long dir = volume.calling(tx -> Namespace.mkdir(tx, 1, bytes("dir"), 0755, Creator.ROOT, volume.now())).ino;
        int free = volume.free();
        long ino = file(dir, "f", COPY);
        set(ino, "user.long", "long ".repeat(2000));
        set(ino, "cairn.srch.seen", "");
        set(ino, OBJECT, "8197");
        set(ino, PLACE, "");
        long inodes = volume.totals.inodes();
        var before = volume.inode(ino);
        unlink(dir, "f");
        assertEquals(free, volume.free());
        assertEquals(inodes - 1, volume.totals.inodes());
        fails(Errno.ESTALE, () -> volume.inode(ino));
        assertEquals(List.of(), having("cairn.srch.seen"), "it is gone for everybody");
        assertEquals(List.of(ino), having(OBJECT), "but the archive knows who needs its object");

        var row = deleted(1, "").getFirst();
        assertEquals(List.of("dir/f", ino, 2L * BLOCK + 5), List.of(row.getPath().toStringUtf8(), row.getIno(), row.getSize()));
        assertThat(row.getNotesList()).extracting(note -> note.getName().toStringUtf8()).containsExactlyInAnyOrder(COPY, OBJECT, PLACE);
        long back = volume.calling(tx -> DeletedFiles.undelete(tx, ino, dir, bytes("again"), volume.now())).ino;
        volume.commit();
        Checker.check(volume);
        var after = volume.inode(back);
        assertEquals(List.of(before.mode, before.uid, before.gid, before.mtimeSec, before.crtimeSec, before.size, before.dataVersion),
                List.of(after.mode, after.uid, after.gid, after.mtimeSec, after.crtimeSec, after.size, after.dataVersion));
        assertEquals(3, after.offlineBlocks);
        assertEquals("long ".repeat(2000), get(back, "user.long"));
        assertEquals(List.of(back), having("cairn.srch.seen"));
        assertEquals(List.of(back), having(OBJECT));
        volume.archive = offline -> volume.stage(offline.ino, offline.version, 0, bytes("x".repeat(2 * BLOCK + 5)));
        assertArrayEquals(bytes("x".repeat(2 * BLOCK + 5)), volume.read(back, 0, 3 * BLOCK));
        assertEquals(List.of(), deleted(1, ""));
        fails(Errno.ESTALE, () -> volume.doing(tx -> DeletedFiles.undelete(tx, ino, dir, bytes("twice"), volume.now())));
    }

    @Test
    void only_the_last_name_counts_and_a_replaced_file_waits_as_well() {
        long ino = file(1, "a", COPY);
        volume.doing(tx -> Namespace.link(tx, ino, 1, bytes("b"), volume.now()));
        unlink(1, "a");
        assertEquals(List.of(), paths(1, ""));
        file(1, "new");
        free(volume.calling(tx -> Namespace.rename(tx, 1, bytes("new"), 1, bytes("b"), 0, Creator.ROOT, volume.now())).ino);
        assertEquals(List.of("b"), paths(1, ""));
        fails(Errno.EEXIST, () -> volume.doing(tx -> DeletedFiles.undelete(tx, ino, 1, bytes("b"), volume.now())));
        unlink(1, "b");
        assertEquals(List.of("b"), paths(1, ""), "the new one has no copy");
        long nameless = volume.calling(tx -> Namespace.tmpfile(tx, 1, 0600, Creator.ROOT, volume.now())).ino;
        set(nameless, COPY, "1 5 object 0 sum");
        free(nameless);
        assertEquals(List.of("b"), paths(1, ""));
    }

    @Test
    void what_was_below_a_directory_is_found_when_that_is_gone_too() {
        long dir = volume.calling(tx -> Namespace.mkdir(tx, 1, bytes("dir"), 0755, Creator.ROOT, volume.now())).ino;
        long below = volume.calling(tx -> Namespace.mkdir(tx, dir, bytes("below"), 0755, Creator.ROOT, volume.now())).ino;
        file(dir, "f", COPY);
        file(below, "g", COPY);
        file(1, "dirt", COPY);
        volume.commit();
        unlink(dir, "f");
        unlink(below, "g");
        unlink(1, "dirt");
        free(volume.calling(tx -> Namespace.rmdir(tx, dir, bytes("below"), volume.now())).ino);
        assertEquals(List.of("f", "below/g"), paths(dir, ""));
        free(volume.calling(tx -> Namespace.rmdir(tx, 1, bytes("dir"), volume.now())).ino);
        assertEquals(List.of("dir/f", "dir/below/g"), paths(1, "dir"));
        long again = volume.calling(tx -> Namespace.mkdir(tx, 1, bytes("dir"), 0755, Creator.ROOT, volume.now())).ino;
        volume.commit();
        assertEquals(List.of("f", "below/g"), paths(again, ""), "another directory of this name");
        assertEquals(List.of("below/g"), paths(again, "below"));
        free(volume.calling(tx -> Namespace.rmdir(tx, 1, bytes("dir"), volume.now())).ino);
        while (volume.calling(tx -> RemovedNames.forget(tx, tx.horizon()))) {}
        volume.commit();
        assertEquals(List.of("dir/below/g"), paths(1, "dir/below/g"), "long after other names have been forgotten");
        volume.doing(tx -> DeletedFiles.forgetOldest(tx, 10));
        while (volume.calling(tx -> RemovedNames.forget(tx, tx.horizon()))) {}
        volume.items.keySet().removeIf(key -> key.zone() == Keys.ZONE_GAP);
        assertEquals(2, volume.items.size(), () -> "left: " + volume.items.keySet());
    }

    @Test
    void a_file_is_forgotten_with_its_last_copy() {
        long ino = file(1, "f", COPY, "cairn.hide.copy.other");
        set(ino, OBJECT, "5");
        unlink(1, "f");
        assertEquals(false, volume.calling(tx -> DeletedFiles.forget(tx, ino, List.of(), false)));
        assertEquals(false, volume.calling(tx -> DeletedFiles.forget(tx, ino, List.of(bytes(COPY), bytes(OBJECT)), false)));
        Checker.check(volume);
        assertEquals(List.of(), having(OBJECT));
        assertEquals(true, volume.calling(tx -> DeletedFiles.forget(tx, ino, List.of(bytes("cairn.hide.copy.other")), false)));
        assertEquals(true, volume.calling(tx -> DeletedFiles.forget(tx, ino, List.of(), false)), "asked again");
        volume.commit();
        Checker.check(volume);
        assertNull(volume.items.get(Keys.inode(ino)));
        long live = file(1, "g", COPY);
        volume.doing(tx -> DeletedFiles.forget(tx, live, List.of(), true));
        assertEquals(2 * BLOCK + 5, volume.inode(live).size, "only deleted files are forgotten");
    }

    /// The newest contents that any tier has come back, whatever was written later.
    @Test
    void it_comes_back_as_it_was_when_it_was_copied() {
        long ino = file(1, "f", COPY);
        long version = volume.inode(ino).dataVersion;
        set(ino, "cairn.hide.copy.older", (version - 1) + " 1 object 0 sum");
        set(ino, "cairn.hide.copy.odd", "what is this?");
        volume.write(ino, 0, new byte[10 * BLOCK]);
        unlink(1, "f");
        var back = volume.calling(tx -> DeletedFiles.undelete(tx, ino, 1, bytes("f"), volume.now()));
        assertEquals(List.of(version, 2L * BLOCK + 5), List.of(back.dataVersion, back.size));
        assertTrue(back.ino != ino, "who has known the old one does not take it for this");
        Checker.check(volume);
        long odd = file(1, "odd");
        set(odd, COPY, "5");
        unlink(1, "odd");
        fails(Errno.ENODATA, () -> volume.doing(tx -> DeletedFiles.undelete(tx, odd, 1, bytes("odd"), volume.now())));
    }

    @Test
    void the_oldest_go_first_to_make_room() {
        for (int n = 0; n < 5; n++) {
            file(1, "f" + n, COPY);
            unlink(1, "f" + n);
        }
        assertEquals(3, (int) volume.calling(tx -> DeletedFiles.forgetOldest(tx, 3)));
        volume.commit();
        assertEquals(List.of("f3", "f4"), paths(1, ""));
        assertEquals(2, (int) volume.calling(tx -> DeletedFiles.forgetOldest(tx, 3)));
        assertEquals(0, (int) volume.calling(tx -> DeletedFiles.forgetOldest(tx, 3)));
        Checker.check(volume);
    }

    @Test
    void a_marked_directory_comes_back_once_even_while_it_is_still_in_use() {
        long root = Inode.ROOT_INO;
        long first = volume.calling(tx -> Namespace.mkdir(tx, root, bytes("d"), 0710, new Creator(7, 8, 0), volume.now())).ino;
        set(first, "cairn.hide.srch.kept.tape", "0");
        volume.commit();
        volume.doing(tx -> Namespace.rmdir(tx, root, bytes("d"), volume.now()));
        volume.doing(tx -> DeletedFiles.undelete(tx, first, root, bytes("d"), volume.now()));
        free(first);
        assertEquals(List.of(), paths(root, ""));

        long second = volume.calling(tx -> Namespace.rmdir(tx, root, bytes("d"), volume.now())).ino;
        free(second);
        var back = volume.calling(tx -> DeletedFiles.undelete(tx, second, root, bytes("d"), volume.now()));
        assertEquals(List.of(040710, 7, 8), List.of(back.mode, back.uid, back.gid));
        file(back.ino, "f");
        volume.commit();
        Checker.check(volume);
    }

    @Test
    void a_file_that_was_deleted_in_a_short_lived_directory_is_found_by_its_former_name() {
        long root = Inode.ROOT_INO, ino = file(root, "f", COPY);
        volume.commit();
        var caller = new Creator(7, 8, 0);
        long trash = volume.calling(tx -> Namespace.mkdir(tx, root, bytes("trash"), 0700, caller, volume.now())).ino;
        volume.doing(tx -> Namespace.rename(tx, root, bytes("f"), trash, bytes("f"), 0, caller, volume.now()));
        volume.doing(tx -> Namespace.unlink(tx, trash, bytes("f"), volume.now()));
        volume.doing(tx -> Namespace.rmdir(tx, root, bytes("trash"), volume.now()));
        free(ino);
        var asked = ListDeleted.newBuilder().setNames(true).setBelow(ByteString.copyFromUtf8("f")).build();
        assertEquals(List.of(ino), DeletedFiles.list(volume.committed(), asked, root, 500).getRowsList().stream().map(Row::getIno)
                .toList());
    }
}
