package dev.cairn.filesystem;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.diff.TreeDiff;
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.SpaceReport;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.run.InlineRun;
import dev.cairn.transaction.run.RunSet;
import java.util.List;
import org.junit.jupiter.api.Test;

/// The diff on hand-made manifests. `SnapshotRestoreTest` has the histories.
class TreeDiffTest {
    /// The bits of an item's seq with which a run marks a lost value, and unknown keys behind it.
    private static final long LOST = 1L << 63;
    private static final long GAP = 1L << 62;
    private static final long FILE = 2;
    private static final long POSITION = 3;

    private static Item inode(long ino, int mode, long seq) {
        var inode = new Inode(ino);
        inode.mode = mode;
        inode.nlink = inode.isDirectory() ? 2 : 1;
        inode.nextPosition = POSITION + 1;
        return new Item(Keys.inode(ino), seq, inode.encode());
    }

    private static ReadTx rootWithFileBelow(RunRef... newer) {
        byte[] entry = new Entry(FILE, Inode.S_IFREG >> 12, POSITION, new byte[] {'f'}, 0).encode();
        var oldest = InlineRun.of(List.of(inode(1, Inode.S_IFDIR, 1), new Item(Keys.readdir(1, POSITION), 1, entry),
                inode(FILE, Inode.S_IFREG, 1), new Item(Keys.backref(FILE, 1, POSITION), 1, entry)), 1, 1);
        var manifest = Manifest.newBuilder().addRuns(oldest).addAllRuns(List.of(newer)).build();
        return new SnapshotTx(new CommittedItems(RunSet.of(manifest), null), 1, null, SpaceReport.getDefaultInstance(), 0, Formats.NEWEST);
    }

    private static RunRef run(Item... items) {
        return InlineRun.of(List.of(items), 2, 1);
    }

    private static List<String> diff(ReadTx from, ReadTx to) {
        return TreeDiff.page(from, to, DiffSnapshots.getDefaultInstance(), Credentials.ROOT, 4096).getRowsList().stream()
                .map(row -> row.getWhat() + " " + (row.hasPath() ? row.getPath().toStringUtf8() : "?")).toList();
    }

    @Test
    void a_lost_item_is_an_error_with_its_path_and_never_a_deletion() {
        for (var key : List.of(Keys.inode(FILE), Keys.extent(FILE, 0), Keys.backref(FILE, 1, POSITION))) {
            var damaged = rootWithFileBelow(run(new Item(key, LOST, null)));
            assertThat(diff(rootWithFileBelow(), damaged)).containsExactly("UNREADABLE f");
            assertThat(diff(damaged, rootWithFileBelow())).containsExactly("UNREADABLE f");
        }
    }

    @Test
    void a_gap_of_unknown_keys_is_an_error() {
        var damaged = rootWithFileBelow(run(new Item(Keys.inode(FILE), LOST | GAP, null), new Item(Keys.inode(9), LOST, null)));
        assertThat(diff(rootWithFileBelow(), damaged)).contains("UNREADABLE f", "UNREADABLE ?").allMatch(row -> row.startsWith("UNREAD"));
    }

    @Test
    void a_part_of_a_run_that_only_one_side_has_is_compared() {
        var whole = run(inode(FILE, Inode.S_IFREG | 0600, 2), new Item(Keys.inode(9), 2, null));
        var rest = whole.toBuilder().setFirstKey(whole.getLastKey()).build();
        assertThat(diff(rootWithFileBelow(whole), rootWithFileBelow(rest))).containsExactly("CHANGED f");
    }
}
