package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.TreeUsage;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;

/// Mends the items that only repeat what inodes and their attributes say.
final class IndexRepair {
    private final Round round;
    private final Draft items;
    private final Suspects suspects;

    IndexRepair(Round round) {
        this.round = round;
        items = round.items();
        suspects = round.suspects();
    }

    /// Removes an item outside the inodes that the check has objected to. Mending its inode puts it back if it belongs there.
    void withdraw(Key key) {
        byte[] value = items.get(key);
        switch (key.zone()) {
            case Keys.ZONE_META_SEQ, Keys.ZONE_DATA_SEQ, Keys.ZONE_DELETED -> {
                suspects.addIndexed(key, value);
                items.delete(key);
            }
            case Keys.ZONE_ORPHAN, Keys.ZONE_CHECKSUMS, Keys.ZONE_DIGEST -> suspects.add(key.first());
            default -> items.delete(key);
        }
    }

    /// Makes suspects of the inodes whose losses the check cannot see.
    void suspectLosses() {
        round.losses().forEach(Range.ALL, key -> {
            switch (key.zone()) {
                case Keys.ZONE_FS, Keys.ZONE_CHECKSUMS, Keys.ZONE_ORPHAN -> suspects.add(key.first());
                case Keys.ZONE_DELETED -> suspects.addIndexed(key, Inodes.EMPTY);
                default -> {}
            }
        });
        // A gap may hide all items of a file.
        for (Cursor former = Range.ALL.in(round.losses().formerValues()); former.next(); ) {
            if (former.key().zone() == Keys.ZONE_FS) {
                suspects.add(former.key().first());
            } else if (former.key().zone() == Keys.ZONE_DELETED) {
                suspects.addIndexed(former.key(), former.value());
            }
        }
        Range zone = Range.ofZone(Keys.ZONE_CHECKSUMS);
        for (Range gap : round.losses().gaps()) {
            if (gap.first().compareTo(zone.last()) > 0 || gap.last().compareTo(zone.first()) < 0) {
                continue;
            }
            long first = gap.first().zone() == Keys.ZONE_CHECKSUMS ? gap.first().first() : 0;
            long last = gap.last().zone() == Keys.ZONE_CHECKSUMS ? gap.last().first() : -1;
            for (Cursor all = items.scan(Keys.inode(first), Keys.inode(last)); all.next(); ) {
                if (all.key().type() == Keys.INODE && Inode.decode(all.key().first(), all.value()).onlineBlocks > 0) {
                    suspects.add(all.key().first());
                }
            }
        }
    }

    /// Removes the items that tags have made for the suspects. [XattrRepair] makes them anew.
    ///
    /// @param ofAll makes suspects of all inodes that have such items
    void withdrawTags(boolean ofAll) {
        for (Cursor all = Range.ofZone(Keys.ZONE_SEARCH).in(items); all.next(); ) {
            if (ofAll || suspects.contains(all.key().second())) {
                suspects.addIndexed(all.key(), all.value());
                items.delete(all.key());
            }
        }
        for (Cursor all = Range.ofZone(Keys.ZONE_POSITION).in(items); all.next(); ) {
            if (ofAll || suspects.contains(all.key().third())) {
                suspects.add(all.key().third());
                items.delete(all.key());
            }
        }
    }

    /// Counts the usage anew in every inode group that has a suspect or a wrong sum.
    void recountTrees(SortedStore groups) {
        suspects.forEach(ino -> groups.put(Keys.tree(0, ino / Inodes.GROUP), Inodes.EMPTY));
        for (Cursor all = Range.ofZone(Keys.ZONE_TREE).in(items); all.next(); ) {
            if (groups.get(Keys.tree(0, all.key().second())) != null) {
                items.delete(all.key());
            }
        }
        Range.ALL.forEach(groups, key -> TreeUsage.countedByHome(items, key.second())
                .forEach((home, counts) -> items.put(Keys.tree(home, key.second()), TreeUsage.encode(counts))));
    }

    /// Pairs each removed directory with its last name, and tells the readers of changes if they have missed removed names.
    void mendRemovedNames(SortedStore paired) {
        boolean missed = round.verdicts().namesChanged()
                || round.losses().affects(new Range(Range.ofZone(Keys.ZONE_REMOVED).first(), Range.ofZone(Keys.ZONE_GAP).last()));
        for (byte zone : new byte[] {Keys.ZONE_REMOVED, Keys.ZONE_LASTING}) {
            for (Cursor all = Range.ofZone(zone).in(items); all.next(); ) {
                Key former = Keys.former(all.key().second());
                if (zone == Keys.ZONE_REMOVED && all.key().type() != Keys.DIRECTORY) {
                    continue;
                }
                if (items.get(former) == null || paired.get(former) != null) {
                    items.delete(all.key());
                    missed = true;
                }
                paired.put(former, Inodes.EMPTY);
            }
        }
        for (Cursor all = Range.ofZone(Keys.ZONE_FORMER).in(items); all.next(); ) {
            if (paired.get(all.key()) == null) {
                items.put(Keys.lasting(round.settings().seq(), all.key().first()), Inodes.EMPTY);
            }
        }
        if (missed) {
            items.put(Keys.gap(round.settings().seq()), Inodes.EMPTY);
        }
    }
}
