package dev.cairn.maintenance.scrub;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Set;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Finds the files that have some data blocks, in the live volume and in all snapshots. No item leads from a block to its file, so it
/// walks over all committed extents without locks, in short steps. It skips the metadata that a snapshot shares with the view before.
///
/// A block may move behind the walk. So a second round covers what has changed in the live volume meanwhile, and the new snapshots.
@NullMarked
final class OwnerSearch {
    private static final Logger LOG = LoggerFactory.getLogger(OwnerSearch.class);
    private static final int ITEMS_PER_STEP = 4096;
    private static final int ROUNDS = 2;

    final Set<FileBlock> found = new LinkedHashSet<>();
    private final ScrubView live;
    private final ExtentSet blocks;
    private final Set<Integer> listedSnapshots = new HashSet<>();
    /// The views that are left of this round, by their snapshot numbers.
    private final ArrayDeque<Integer> views = new ArrayDeque<>();
    /// The live volume when the search began.
    private @Nullable CommittedItems first;
    /// The present view when its walk began, and the view before it.
    private @Nullable CommittedItems present;
    private @Nullable CommittedItems walked;
    private int rounds;
    private long nextIno = Inode.ROOT_INO;
    private long nextBlock;
    private boolean hasFailed;

    OwnerSearch(ScrubView live, ExtentSet blocks) {
        this.live = live;
        this.blocks = blocks;
    }

    /// Returns false when the search is complete.
    boolean step() {
        if (views.isEmpty()) {
            if (rounds == ROUNDS) {
                return false;
            }
            rounds++;
            views.add(0);
            walked = first;
        }
        var view = live.inOrNull(views.element());
        try {
            if (view == null || !walk(view.committed(present == null || hasFailed))) {
                nextView(view != null && !view.isDeleted());
            }
            hasFailed = false;
        } catch (CommittedItems.Unreadable | Errno.Failure e) {
            live.requireWorking();
            // A merge may have freed the block. Only the newest manifest proves damage, which is the scrub's to report.
            if (hasFailed) {
                LOG.warn("the search for the owners of bad blocks skips inode {}, which cannot be read: {}", nextIno, e.getMessage());
                goTo(nextIno + 1);
            }
            hasFailed = true;
        }
        return true;
    }

    private void nextView(boolean isComplete) {
        if (views.element() == 0) {
            live.snapshotNrs().reversed().stream().filter(listedSnapshots::add).forEach(views::add);
        }
        views.remove();
        walked = isComplete ? present : walked;
        present = null;
        goTo(Inode.ROOT_INO);
    }

    private void goTo(long ino) {
        nextIno = ino;
        nextBlock = 0;
    }

    /// Returns whether the view has more.
    private boolean walk(ReadTx items) {
        present = present == null ? items.committed() : present;
        first = first == null ? present : first;
        var candidates = items.committed().search(live.files, walked);
        for (int left = ITEMS_PER_STEP; left > 0; left--) {
            var next = candidates.skip(Keys.inode(nextIno));
            var inode = next == null ? null : Scrubbing.nextInode(items, next.first(), _ -> {});
            if (inode == null) {
                return false;
            }
            if (inode.ino != nextIno) {
                goTo(inode.ino);
            }
            var extents = Scrubbing.extentsFrom(items, inode, nextBlock);
            var extent = extents.get();
            for (; extent != null && left > 0; extent = extents.get()) {
                if (extent.online()) {
                    for (var hit : blocks.within(extent.place(), extent.blocks().end(), Integer.MAX_VALUE)) {
                        var part = extent.partAt(hit);
                        for (long block = part.first(); block < part.end(); block++) {
                            found.add(new FileBlock(inode.ino, block * Sizes.BLOCK_BYTES));
                        }
                    }
                }
                nextBlock = extent.end();
                left--;
            }
            if (extent == null) {
                goTo(inode.ino + 1);
            }
        }
        return true;
    }
}
