package dev.cairn.filesystem;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.data.FileDiff;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.DiffFileReply;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.SpaceReport;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.InlineRun;
import dev.cairn.transaction.run.RunSet;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/// The volume commits only at a snapshot, so it reuses no block that the snapshot has. `WriteHistoryTest` has the histories.
class FileDiffTest {
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    /// The bit of an item's seq with which a run marks a lost value.
    private static final long LOST = 1L << 63;
    /// The polynomial of CRC32C. In place of zeros it leaves a CRC as it is.
    private static final byte[] POLYNOMIAL = HexFormat.of().parseHex("f176ec0501");

    private final MemoryVolume volume = new MemoryVolume(4000, 1);
    private final long file = volume.calling(tx -> Namespace.create(tx, 1, CallsTest.n("f"), 0644, Creator.ROOT, volume.now())).ino;

    static ReadTx view(MemoryVolume volume, Set<Key> lost) {
        var items = volume.items.entrySet().stream()
                .map(item -> new Item(item.getKey(), lost.contains(item.getKey()) ? LOST | 1 : 1, item.getValue())).toList();
        var runs = RunSet.of(Manifest.newBuilder().addRuns(InlineRun.of(items, 1, 1)).build());
        return new SnapshotTx(new CommittedItems(runs, null), 1, null, SpaceReport.getDefaultInstance(), 0, volume.format);
    }

    static List<DiffFileReply.Range> ranges(ReadTx from, ReadTx to, long ino) {
        var ranges = new ArrayList<DiffFileReply.Range>();
        long block = 0;
        do {
            var page = FileDiff.page(from, to, ino, block);
            ranges.addAll(page.getRangesList());
            block = page.getNextBlock();
        } while (block != 0);
        return ranges;
    }

    private ReadTx snapshot() {
        volume.commit();
        return view(volume, Set.of());
    }

    private List<String> since(ReadTx snapshot, Key... lost) {
        return ranges(snapshot, view(volume, Set.of(lost)), file).stream()
                .map(range -> (range.getHole() ? "hole " : "") + range.getFirstBlock() + ".." + range.getEndBlock()).toList();
    }

    private void write(int offset, int length) {
        var bytes = new byte[length];
        Arrays.fill(bytes, (byte) 7);
        assertThat(volume.write(file, offset, bytes)).isEqualTo(length);
    }

    private void release(int firstBlock, int endBlock) {
        volume.release(file, volume.inode(file).dataVersion, (long) firstBlock * BLOCK, (long) (endBlock - firstBlock) * BLOCK);
    }

    @Test
    void an_append_in_the_middle_of_a_file_is_a_change_even_if_the_crc_stays() {
        write(0, 200 * BLOCK + 100);
        write(400 * BLOCK, 100);
        var snapshot = snapshot();
        volume.write(file, 200 * BLOCK + 100, POLYNOMIAL);
        var now = view(volume, Set.of());
        assertThat(Checksums.crc(Checksums.get(now, file, 200))).isEqualTo(Checksums.crc(Checksums.get(snapshot, file, 200)));
        assertThat(Extents.at(now, volume.inode(file), 200)).isEqualTo(Extents.at(snapshot, volume.inode(file), 200));
        assertThat(since(snapshot)).containsExactly("200..201");
    }

    @Test
    void bytes_that_a_truncation_hides_are_a_change_although_their_block_and_its_checksum_stay() {
        write(0, 300 * BLOCK);
        var snapshot = snapshot();
        volume.setattr(file, SetAttr.NONE.size(130 * BLOCK + 9));
        volume.setattr(file, SetAttr.NONE.size(500 * BLOCK));
        assertThat(since(snapshot)).containsExactly("130..131", "hole 131..300");
    }

    @Test
    void a_preallocated_block_changes_with_its_first_write_and_with_each_further_sector() {
        volume.fallocate(file, 0, 0, 10 * BLOCK);
        write(2 * BLOCK, 512);
        write(8 * BLOCK, BLOCK);
        var snapshot = snapshot();
        write(2 * BLOCK + 512, 512);
        write(5 * BLOCK, 512);
        volume.fallocate(file, Flags.FALLOC_ZERO_RANGE, 8 * BLOCK, 4 * BLOCK);
        assertThat(since(snapshot)).containsExactly("2..3", "5..6", "hole 8..9");
    }

    @Test
    void blocks_without_checksums_change_only_by_moving() {
        volume.format = Formats.V2;
        write(0, 5 * BLOCK + 100);
        volume.format = Formats.V3;
        var snapshot = snapshot();
        volume.doing(tx -> {
            tx.lockInode(file, LockMode.WRITE);
            Checksums.put(tx, Inodes.load(tx, file), 1, new long[] {Checksums.sum(BLOCK, 1)});
        });
        write(5 * BLOCK + 100, 100);
        assertThat(since(snapshot)).containsExactly("5..6");
    }

    @Test
    void a_release_is_no_change_but_a_write_before_it_is() {
        write(0, 10 * BLOCK);
        release(0, 2);
        write(9 * BLOCK, 1);
        var snapshot = snapshot();
        release(2, 4);
        write(5 * BLOCK, 1);
        release(5, 6);
        assertThat(since(snapshot)).containsExactly("5..6");
    }

    @Test
    void a_hole_in_offline_contents_is_a_change_without_a_new_version() {
        write(0, 10 * BLOCK);
        var snapshot = snapshot();
        var before = ContentsStamp.of(volume.inode(file));
        release(0, 10);
        assertThat(ContentsStamp.of(volume.inode(file))).isEqualTo(before);
        volume.doing(tx -> Archive.punch(tx, file, before.dataVersion(), 3 * BLOCK, BLOCK));
        assertThat(volume.inode(file).dataVersion).isEqualTo(before.dataVersion());
        assertThat(ContentsStamp.of(volume.inode(file)).hasChangedSince(before)).isTrue();
        assertThat(since(snapshot)).containsExactly("hole 3..4");
    }

    @Test
    void nothing_is_proven_of_lost_blocks_and_of_blocks_whose_checksums_are_lost() {
        write(0, 300 * BLOCK);
        var snapshot = snapshot();
        volume.doing(tx -> {
            tx.lockInode(file, LockMode.WRITE);
            var inode = Inodes.load(tx, file);
            Extents.free(tx, inode, 7, 9, 10);
            Extents.add(tx, inode, Mapping.lost(7, 2));
            Inodes.storeContents(tx, inode);
        });
        assertThat(since(snapshot, Keys.checksums(file, 1))).containsExactly("7..9", "128..256");
    }

    @Test
    void many_ranges_come_in_pages() {
        write(0, 600 * BLOCK);
        var snapshot = snapshot();
        var expected = new ArrayList<String>();
        for (int block = 0; block < 600; block += 2) {
            write(block * BLOCK, 1);
            expected.add(block + ".." + (block + 1));
        }
        assertThat(FileDiff.page(snapshot, view(volume, Set.of()), file, 0).getNextBlock()).isPositive();
        assertThat(since(snapshot)).isEqualTo(expected);
    }
}
