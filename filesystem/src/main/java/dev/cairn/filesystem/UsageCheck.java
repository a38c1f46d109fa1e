package dev.cairn.filesystem;

import dev.cairn.proto.TreeCounts;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Counts the inodes of each group by their directories, and compares that with the stored usage.
@NullMarked
final class UsageCheck {
    private static final int TREES_MAX = 20_000;

    private final KnownItems items;
    private final CheckProblems problems;
    /// Of the inode group that is being passed: what its inodes count, by their homes.
    private final Map<Long, long[]> homes = new TreeMap<>();
    private long group;
    /// Sums of directories that no item has been seen for yet.
    private long sums;
    final List<TreeCounts> trees = new ArrayList<>();
    long unlistedTrees;

    UsageCheck(KnownItems items, CheckProblems problems) {
        this.items = items;
        this.problems = problems;
    }

    /// Inodes have to come in ascending order.
    void add(Inode found, boolean hasLosses) {
        var usage = found.usage();
        if (found.ino / Inodes.GROUP != group) endGroup(hasLosses);
        group = found.ino / Inodes.GROUP;
        if (usage.home() != 0) {
            TreeUsage.add(homes.computeIfAbsent(usage.home(), _ -> TreeUsage.none()), TreeUsage.counts(found, usage, 1));
        }
    }

    void countStoredSum() {
        sums--;
    }

    void endGroup(boolean hasLosses) {
        if (hasLosses) homes.clear();
        homes.forEach((home, counted) -> {
            byte[] said;
            try {
                said = items.get(Keys.tree(home, group));
            } catch (KnownItems.Unknown _) {
                return;
            }
            if (said != null) sums++;
            if (said == null || !Arrays.equals(said, TreeUsage.encode(counted))) wrongTree(home, group);
        });
        homes.clear();
    }

    private void wrongTree(long home, long group) {
        problems.add("the usage of directory %d is wrong about the inodes from %d on: 'cairn recount DIR' mends it",
                home, group * Inodes.GROUP);
        problems.findings.usage(group);
        if (trees.size() == TREES_MAX) unlistedTrees++;
        else trees.add(TreeCounts.newBuilder().setDir(home).setGroup(group).build());
    }

    /// This walk is slow, so it runs only if there are more stored sums than counted ones.
    void findNeedlessSums() {
        if (sums == 0) return;
        for (var sum = items.scan(Keys.tree(0, 0), Keys.tree(-1, -1)); sum.next(); )
            if (!TreeUsage.countedByHome(items, sum.key().second()).containsKey(sum.key().first()))
                wrongTree(sum.key().first(), sum.key().second());
    }
}
