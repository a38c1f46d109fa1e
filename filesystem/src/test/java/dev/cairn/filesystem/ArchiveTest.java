package dev.cairn.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Restored;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

/// Released, staged and moved blocks, one rule at a time. That no call can tell where contents are is in [DifferentialTest].
class ArchiveTest {
    private static final int BLOCK = 4096;

    private final MemoryVolume volume = new MemoryVolume(8000, 1);
    private final List<String> wanted = new ArrayList<>();

    private long file(String name, int size) {
        long ino = volume.calling(tx -> Namespace.create(tx, 1, CallsTest.n(name), 0644, Creator.ROOT, volume.now())).ino;
        for (int done = 0; done < size; ) done += (int) volume.write(ino, done, contents(done, size));
        return ino;
    }

    /// Bytes of a file, each telling its place.
    private static byte[] contents(int from, int to) {
        var bytes = new byte[to - from];
        for (int i = 0; i < bytes.length; i++) bytes[i] = (byte) ((from + i) / 100 + 1);
        return bytes;
    }

    /// Every byte that is missing comes from such contents, and is noted as `block+count@version`.
    private void archiveOf(int size) {
        volume.archive = offline -> {
            wanted.add("%d+%d@%d".formatted(offline.block, offline.count, offline.version));
            int first = (int) offline.block * BLOCK;
            volume.stage(offline.ino, offline.version, first, contents(first, (int) Math.min(size, first + offline.count * BLOCK)));
        };
    }

    private static void fails(Errno errno, Runnable call) {
        assertEquals(errno, assertThrows(Errno.Failure.class, call::run).errno());
    }

    @Test
    void a_slow_agent_does_not_replace_a_copy_that_it_has_not_seen() {
        long file = file("f", 100), version = volume.inode(file).dataVersion;
        var none = List.of(new Xattrs.Note(CallsTest.n("cairn.hide.copy.a"), null));
        var copy = List.of(new Xattrs.Note(CallsTest.n("cairn.hide.copy.a"), new byte[] {1}));
        volume.doing(tx -> Archive.note(tx, file, version, 0, none, copy, volume.now()));
        fails(Errno.ESTALE, () -> volume.doing(tx -> Archive.note(tx, file, version, 0, none, copy, volume.now())));
        volume.doing(tx -> Archive.note(tx, file, version, 0, copy, none, volume.now()));
    }

    @Test
    void released_blocks_are_free_and_the_file_is_what_it_was() {
        long file = file("f", 10 * BLOCK + 100);
        volume.commit();
        int free = volume.free();
        volume.release(file, volume.inode(file).dataVersion, 0, 11 * BLOCK);
        volume.commit();
        var inode = volume.inode(file);
        assertEquals(free + 11, volume.free());
        assertEquals(10 * BLOCK + 100, inode.size);
        assertEquals(11, inode.offlineBlocks);
        assertEquals(0, inode.onlineBlocks);
        assertEquals(88, inode.sectors());
        assertEquals(1, inode.extents);
        assertEquals(0L, (long) volume.calling(tx -> FileData.lseek(tx, file, 0, Flags.SEEK_DATA)), "archived data is data");
        Checker.check(volume);
    }

    @Test
    void a_call_needs_no_more_than_it_touches() {
        int size = 100 * BLOCK + 50;
        long file = file("f", size);
        long version = volume.inode(file).dataVersion;
        volume.release(file, version, 0, size);
        archiveOf(size);
        assertArrayEquals(contents(5000, 9000), volume.read(file, 5000, 4000));
        wants("1+2@" + version);
        volume.write(file, 10 * BLOCK, new byte[3 * BLOCK]);
        wants();
        volume.write(file, 20 * BLOCK + 1, new byte[2 * BLOCK]);
        wants("20+1@" + version, "22+1@" + version);
        volume.write(file, 100 * BLOCK, new byte[50]);
        wants();
        volume.setattr(file, SetAttr.NONE.size(90 * BLOCK + 7));
        wants();
        volume.setattr(file, SetAttr.NONE.size(95 * BLOCK));
        wants("90+1@" + version);
        volume.fallocate(file, Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE, 30 * BLOCK - 1, 10 * BLOCK + 1);
        wants("29+1@" + version);
        volume.fallocate(file, Flags.FALLOC_ZERO_RANGE, 50 * BLOCK, 10 * BLOCK + 1);
        wants("60+1@" + version);
        volume.fallocate(file, 0, 70 * BLOCK, 10 * BLOCK);
        wants();
        assertThat(volume.inode(file).offlineBlocks).isEqualTo(91 - 2 - 3 - 3 - 1 - 11 - 11);
        var expected = contents(0, 95 * BLOCK);
        for (int[] zeros : new int[][] {{10 * BLOCK, 13 * BLOCK}, {20 * BLOCK + 1, 22 * BLOCK + 1}, {30 * BLOCK - 1, 40 * BLOCK},
            {50 * BLOCK, 60 * BLOCK + 1}, {90 * BLOCK + 7, 95 * BLOCK}}) Arrays.fill(expected, zeros[0], zeros[1], (byte) 0);
        assertArrayEquals(expected, volume.read(file, 0, size));
        Checker.check(volume);
    }

    private void wants(String... blocks) {
        assertEquals(List.of(blocks), wanted);
        wanted.clear();
    }

    /// An archive has copied a file; before it releases it, somebody writes.
    @Test
    void stale_copies_neither_release_nor_stage() {
        long file = file("f", 8 * BLOCK);
        long old = volume.inode(file).dataVersion;
        volume.write(file, 0, new byte[1]);
        fails(Errno.ESTALE, () -> volume.release(file, old, 0, 8 * BLOCK));
        volume.release(file, old + 1, 0, 4 * BLOCK);
        fails(Errno.ESTALE, () -> volume.stage(file, old, 0, new byte[BLOCK]));
        // What is offline keeps its version, whatever is written beside it.
        volume.write(file, 4 * BLOCK, new byte[BLOCK]);
        fails(Errno.ESTALE, () -> volume.stage(file, old + 2, 0, new byte[BLOCK]));
        volume.release(file, old + 2, 0, 8 * BLOCK);
        assertEquals(2, volume.inode(file).extents);
        volume.stage(file, old + 1, 0, contents(0, 4 * BLOCK));
        volume.stage(file, old + 2, 4 * BLOCK, contents(4 * BLOCK, 8 * BLOCK));
        assertArrayEquals(contents(0, 8 * BLOCK), volume.read(file, 0, 8 * BLOCK));
        Checker.check(volume);
    }

    @Test
    void staging_leaves_alone_what_was_written_meanwhile() {
        long file = file("f", 8 * BLOCK);
        long version = volume.inode(file).dataVersion;
        volume.release(file, version, 0, 8 * BLOCK);
        volume.write(file, 3 * BLOCK, new byte[BLOCK]);
        volume.fallocate(file, Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE, 5 * BLOCK, BLOCK);
        volume.stage(file, version, 0, contents(0, 8 * BLOCK));
        var expected = contents(0, 8 * BLOCK);
        Arrays.fill(expected, 3 * BLOCK, 4 * BLOCK, (byte) 0);
        Arrays.fill(expected, 5 * BLOCK, 6 * BLOCK, (byte) 0);
        assertArrayEquals(expected, volume.read(file, 0, 8 * BLOCK));
        volume.stage(file, version, 0, new byte[8 * BLOCK]);
        assertArrayEquals(expected, volume.read(file, 0, 8 * BLOCK), "staged twice");
        volume.commit();
        Checker.check(volume);
    }

    /// History that goes wrong otherwise: the tail of an object is missing, and a file has zeros, or worse, in its place.
    @Test
    void contents_that_are_too_short_are_refused() {
        long file = file("f", 8 * BLOCK);
        long version = volume.inode(file).dataVersion;
        volume.release(file, version, 0, 8 * BLOCK);
        long scratch = file("scratch", 5000);
        fails(Errno.EINVAL, () -> volume.calling(tx -> Archive.stage(tx, scratch, 0, file, 0, 2 * BLOCK, version, volume.now())));
        fails(Errno.EINVAL, () -> volume.calling(tx -> Archive.stage(tx, scratch, 0, file, 0, 5000, version, volume.now())));
        volume.setattr(scratch, SetAttr.NONE.size(2 * BLOCK));
        fails(Errno.EINVAL, () -> volume.calling(tx -> Archive.stage(tx, scratch, 0, file, 0, 2 * BLOCK, version, volume.now())));
        volume.stage(file, version, 0, contents(0, BLOCK));
        assertEquals(7, volume.inode(file).offlineBlocks);
        Checker.check(volume);
    }

    /// A write has been planned, and the blocks that it was to change in place are released before its end, or come and go.
    @Test
    void writes_and_zeros_under_way_get_into_what_was_released_meanwhile() {
        int size = 4 * BLOCK;
        long file = file("f", size);
        archiveOf(size);
        int[] times = {0};
        Runnable releases = () -> {
            if (times[0]++ == 0) volume.release(file, volume.inode(file).dataVersion, 0, size);
        };
        volume.writeHooked(file, 100, new byte[50], releases);
        assertEquals(2, times[0]);
        var expected = contents(0, size);
        Arrays.fill(expected, 100, 150, (byte) 0);
        assertArrayEquals(expected, volume.read(file, 0, size));

        long other = file("g", size);
        times[0] = 0;
        volume.fallocateHooked(other, Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE, 100, 2 * BLOCK, () -> {
            long version = volume.inode(other).dataVersion;
            volume.release(other, version, 0, size);
            volume.stage(other, version, 0, contents(0, size));
        });
        expected = contents(0, size);
        Arrays.fill(expected, 100, 2 * BLOCK + 100, (byte) 0);
        assertArrayEquals(expected, volume.read(other, 0, size));
        Checker.check(volume);
    }

    @Test
    void what_was_only_allocated_becomes_a_hole() {
        long file = file("f", BLOCK);
        volume.fallocate(file, 0, 0, 10 * BLOCK);
        volume.fallocate(file, Flags.FALLOC_KEEP_SIZE, 10 * BLOCK, 10 * BLOCK);
        volume.release(file, volume.inode(file).dataVersion, 0, 10 * BLOCK);
        assertEquals(1, volume.inode(file).offlineBlocks);
        assertEquals(1, volume.inode(file).extents);
        assertArrayEquals(new byte[9 * BLOCK], volume.read(file, BLOCK, 10 * BLOCK));
        Checker.check(volume);
    }

    /// Else releasing, which is never refused otherwise, could use up what deleting needs.
    @Test
    void with_scarce_metadata_nothing_is_released_within_an_extent() {
        volume.fragmentMax = 1 << 20;
        long file = file("f", 32 * BLOCK);
        long version = volume.inode(file).dataVersion;
        volume.metadataLow = volume.metadataScarce = true;
        fails(Errno.ENOSPC, () -> volume.release(file, version, 3 * BLOCK, BLOCK));
        volume.release(file, version, 0, 32 * BLOCK);
        fails(Errno.ENOSPC, () -> volume.fallocate(file, Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE, 3 * BLOCK, BLOCK));
        assertEquals(1, volume.inode(file).extents);
        Checker.check(volume);
    }

    @Test
    void a_file_begins_offline_as_a_catalogue_has_it() {
        long file = file("f", 0);
        var archived = new Restored(7L, 3L * BLOCK + 5, true, new Time(1000, 5), new Time(900, 0), 42L, null);
        volume.doing(tx -> Archive.restore(tx, file, archived));
        var inode = volume.inode(file);
        assertEquals(List.of(7L, 3L * BLOCK + 5, 4L, 1000L, 5, 900L, 42L),
                List.of(inode.dataVersion, inode.size, inode.offlineBlocks, inode.ctimeSec, inode.ctimeNsec, inode.crtimeSec, inode.project));
        volume.inSteps(2 * BLOCK, (tx, done) -> Archive.punch(tx, file, 7, BLOCK + done, 2 * BLOCK - done));
        fails(Errno.ESTALE, () -> volume.calling(tx -> Archive.punch(tx, file, 8, 0, BLOCK)));
        archiveOf(3 * BLOCK + 5);
        var expected = contents(0, 3 * BLOCK + 5);
        Arrays.fill(expected, BLOCK, 3 * BLOCK, (byte) 0);
        assertArrayEquals(expected, volume.read(file, 0, 100_000));
        fails(Errno.EINVAL, () -> volume.calling(tx -> Archive.punch(tx, file, 7, 0, BLOCK)));
        fails(Errno.EINVAL, () -> volume.doing(tx -> Archive.restore(tx, file, archived)));
        long empty = file("g", 0);
        fails(Errno.EINVAL, () -> volume.doing(tx -> Archive.restore(tx, empty, new Restored(0L, 5L, true, null, null, null, null))));
        fails(Errno.EINVAL, () -> volume.doing(tx -> Archive.restore(tx, empty, new Restored(1L, null, true, null, null, null, null))));
        Checker.check(volume);
    }

    @Test
    void blocks_move_between_files_without_a_copy() {
        long from = file("from", 5 * BLOCK + 10), to = file("to", 2 * BLOCK);
        int writes = volume.writes;
        volume.inSteps(4 * BLOCK + 10, (tx, done) ->
                Archive.move(tx, from, BLOCK + done, to, 2 * BLOCK + done, 4 * BLOCK + 10 - done, volume.now()));
        assertEquals(writes, volume.writes);
        var expected = Arrays.copyOf(contents(0, 2 * BLOCK), 6 * BLOCK + 10);
        System.arraycopy(contents(BLOCK, 5 * BLOCK + 10), 0, expected, 2 * BLOCK, 4 * BLOCK + 10);
        assertArrayEquals(expected, volume.read(to, 0, 100_000));
        assertArrayEquals(Arrays.copyOf(contents(0, BLOCK), 5 * BLOCK + 10), volume.read(from, 0, 100_000));
        fails(Errno.EINVAL, () -> volume.calling(tx -> Archive.move(tx, from, 0, to, 0, BLOCK, volume.now())));
        fails(Errno.EINVAL, () -> volume.calling(tx -> Archive.move(tx, from, 0, to, 7 * BLOCK, BLOCK, volume.now())));
        fails(Errno.EINVAL, () -> volume.calling(tx -> Archive.move(tx, from, 0, from, 7 * BLOCK, BLOCK, volume.now())));
        volume.release(from, volume.inode(from).dataVersion, 0, BLOCK);
        fails(Errno.ENODATA, () -> volume.calling(tx -> Archive.move(tx, from, 0, to, 8 * BLOCK, BLOCK, volume.now())));
        Checker.check(volume);
    }

    /// An agent has copied a file, and it changes before that is noted: the note would say that the new contents are safe.
    @Test
    void notes_are_about_one_version_and_all_or_none_are_written() {
        long file = file("f", 100), version = volume.inode(file).dataVersion;
        var copy = CallsTest.n("cairn.hide.copy.a");
        var position = CallsTest.n("cairn.hide.indx.a.7.1");
        volume.doing(tx -> Archive.note(tx, file, version, 1, List.of(),
                List.of(new Xattrs.Note(copy, new byte[] {1}), new Xattrs.Note(position, new byte[0])), volume.now()));
        volume.doing(tx -> Archive.note(tx, file, version, 1, List.of(),
                List.of(new Xattrs.Note(position, null), new Xattrs.Note(position, null)), volume.now()));
        volume.write(file, 0, new byte[1]);
        fails(Errno.ESTALE, () ->
                volume.doing(tx -> Archive.note(tx, file, version, 1, List.of(), List.of(new Xattrs.Note(copy, null)), volume.now())));
        fails(Errno.EINVAL, () -> volume.doing(tx -> Archive.note(tx, file, version + 1, 0, List.of(),
                List.of(new Xattrs.Note(copy, null), new Xattrs.Note(CallsTest.n("user.a"), new byte[0])), volume.now())));
        fails(Errno.ESTALE, () -> volume.doing(tx ->
                Archive.note(tx, file, version + 1, 9999, List.of(), List.of(new Xattrs.Note(copy, null)), volume.now())));
        byte[] notes = volume.calling(tx -> Xattrs.list(tx, file, true));
        assertEquals("cairn.hide.copy.a\0", new String(notes));
    }
}
