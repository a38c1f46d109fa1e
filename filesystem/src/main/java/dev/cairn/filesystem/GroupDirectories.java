package dev.cairn.filesystem;

import dev.cairn.transaction.items.Items;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Finds the directories of an inode group, for one walk. A directory is the first inode of its group, except in the groups that
/// format 1 filled with directories. Each of those is read once.
final class GroupDirectories {
    private final Items items;
    private final long lastOldGroup;
    private final Map<Long, Map<Long, List<Long>>> byGroupAndParent = new HashMap<>();

    GroupDirectories(Items items) {
        this.items = items;
        lastOldGroup = Format1Items.lastGroup(items);
    }

    /// The subdirectories of `parent` in a group that has at least one.
    List<Long> in(long parent, long group) {
        if (group > lastOldGroup) return List.of(group * Inodes.GROUP);
        return byGroupAndParent.computeIfAbsent(group, this::read).getOrDefault(parent, List.of());
    }

    private Map<Long, List<Long>> read(long group) {
        var byParent = new HashMap<Long, List<Long>>();
        for (long ino = group * Inodes.GROUP; ino < (group + 1) * Inodes.GROUP; ino++) {
            byte[] value = items.get(Keys.inode(ino));
            if (value != null && Inode.isDirectory(ino, value)) {
                byParent.computeIfAbsent(Inode.decode(ino, value).counted.home(), _ -> new ArrayList<>()).add(ino);
            }
        }
        return byParent;
    }
}
