package dev.cairn.filesystem;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Items;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;

/// Proves that each data block has exactly one owner. [BlockCoverage] says in which regions that fails, and only those take a further
/// walk, which names the blocks.
@NullMarked
final class OwnershipCheck {
    /// For one further walk. A claim takes some 20 bytes, so they fill a twelfth of the heap.
    private static final long CLAIMS_MAX = Runtime.getRuntime().maxMemory() / 256;

    private final Items all;
    private final VolumeCheck.Account account;
    private final CheckProblems problems;
    private final BlockCoverage data;

    OwnershipCheck(Items all, VolumeCheck.Account account, CheckProblems problems) {
        this.all = all;
        this.account = account;
        this.problems = problems;
        data = new BlockCoverage(new Extent(account.dataFirst(), account.dataBlocks() - account.dataFirst()));
    }

    boolean isOnDevice(Mapping mapping) {
        return !mapping.offline() && mapping.place() >= account.dataFirst() && mapping.place() <= account.dataBlocks() - mapping.count();
    }

    void addOwned(Extent blocks) {
        data.claim(blocks);
    }

    void finish(boolean hasLosses) {
        account.unusedData((owner, extent) -> {
            if (!data.claim(extent)) problems.addOfAccount("data blocks %s are %s, and lie outside the device", extent, owner);
        });
        data.forEachWrong(CLAIMS_MAX, regions -> {
            var unclaimed = new ExtentSet();
            regions.forEach(unclaimed::add);
            claimForFiles(regions, unclaimed);
            if (hasLosses) return;
            account.unusedData((owner, extent) -> {
                long twice = claim(extent, regions, unclaimed, problems.findings::ownedButUnused);
                if (twice >= 0) problems.addOfAccount("data block %d is %s, and has another place as well", twice, owner);
            });
            unclaimed.forEach((start, count) -> {
                problems.addOfAccount("data blocks %s are lost: no file has them and they are not free", new Extent(start, count));
                problems.findings.leaked(new Extent(start, count));
            });
        });
    }

    private void claimForFiles(ExtentSet regions, ExtentSet unclaimed) {
        long passed = 0;
        for (var cursor = all.scan(Keys.inode(0), Keys.extent(-1, -1)).withLost(); cursor.next(); ) {
            problems.progress(++passed);
            if (cursor.lost() || cursor.key().type() != Keys.EXTENT) continue;
            var key = cursor.key();
            problems.current = key;
            try {
                var mapping = Extents.decode(key, cursor.value());
                long twice = isOnDevice(mapping) ? claim(mapping.blocks(), regions, unclaimed, _ -> {}) : -1;
                if (twice >= 0) problems.add("data block %d belongs to inode %d, and to another place as well", twice, key.first());
            } catch (Errno.Failure _) {
                // The first walk has reported the item.
            }
        }
        problems.current = null;
    }

    /// Takes those of the blocks that lie in the regions.
    ///
    /// @return the first that was claimed already, or -1
    private static long claim(Extent blocks, ExtentSet regions, ExtentSet unclaimed, Consumer<Extent> claimedAlready) {
        long first = -1;
        for (var part : regions.within(blocks.start(), blocks.end(), Integer.MAX_VALUE)) {
            // Each step takes one extent: a list of all would be larger than the set.
            for (long at = part.start(); at < part.end(); ) {
                var next = unclaimed.within(at, part.end(), 1);
                long end = next.isEmpty() ? part.end() : next.getFirst().start();
                if (at < end) {
                    claimedAlready.accept(new Extent(at, end - at));
                    if (first < 0) first = at;
                }
                next.forEach(unclaimed::remove);
                at = end + Extent.blocks(next);
            }
        }
        return first;
    }
}
