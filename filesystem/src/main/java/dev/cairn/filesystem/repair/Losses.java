package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Format1Items;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.NameHash;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.List;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Supplier;

/// What a volume has lost: items whose keys are known, and gaps, in which unknown items may be missing.
final class Losses {
    private static final int PROGRESS_ITEMS = 1 << 14;

    private final SortedStore keys;
    private final SortedStore formerValues;
    /// From the first key of each gap to its last. There are no more gaps than damaged blocks.
    private final TreeMap<Key, Key> gaps = new TreeMap<>();

    Losses(Supplier<SortedStore> scratch) {
        keys = scratch.get();
        formerValues = scratch.get();
    }

    /// Walks all items, and deletes from the draft those that are lost or cannot be decoded. It converts the items of format 1.
    void survey(CommittedItems items, Draft draft, LongConsumer progress) {
        var all = items.scan(Key.MIN, Key.MAX).withLost();
        Key previous = Key.MIN;
        long lastOldGroup = -1;
        long lastSharedGroup = -1;
        for (long count = 1; all.next(); count++) {
            Key key = all.key();
            if (all.gapBefore()) {
                addGap(previous, key);
            }
            if (all.lost()) {
                add(key, all.formerValue(), draft);
            } else if (isOfFormat1(key, all.value())) {
                convert(key, all.value(), draft);
                lastOldGroup = key.first() / Inodes.GROUP;
            } else if (!isWellFormed(key, all.value())) {
                add(key, null, draft);
            } else if (isDirectoryWithinGroup(key, all.value())) {
                lastSharedGroup = key.first() / Inodes.GROUP;
            }
            if (count % PROGRESS_ITEMS == 0) {
                progress.accept(count);
            }
            previous = key;
        }
        if (all.gapBefore()) {
            addGap(previous, Key.MAX);
        }
        if (Math.max(lastOldGroup, lastSharedGroup) > Format1Items.lastGroup(draft)) {
            draft.delete(Range.ofZone(Keys.ZONE_FORMAT_1));
            draft.put(Format1Items.marker(Math.max(lastOldGroup, lastSharedGroup)), Inodes.EMPTY);
        }
    }

    private static boolean isOfFormat1(Key key, byte[] value) {
        return key.zone() == Keys.ZONE_FS && (key.type() == Keys.INODE || Format1Items.isXattrHead(key)) && Format1Items.isOld(value);
    }

    /// Only format 1 made such directories, so they show how far it reached if its marker is lost.
    private static boolean isDirectoryWithinGroup(Key key, byte[] value) {
        return key.zone() == Keys.ZONE_FS && key.type() == Keys.INODE && key.first() % Inodes.GROUP != 0
                && key.first() != Inode.ROOT_INO && Inode.isDirectory(key.first(), value);
    }

    private void convert(Key key, byte[] value, Draft draft) {
        try {
            if (key.type() == Keys.INODE) {
                draft.put(key, Format1Items.converted(draft, key.first(), value).encode());
            } else {
                Format1Items.convertXattr(draft, key, draft::put);
            }
        } catch (Errno.Failure _) {
            add(key, null, draft);
        }
    }

    static boolean isWellFormed(Key key, byte[] value) {
        try {
            switch (key.zone()) {
                case Keys.ZONE_FS -> {
                    return isWellFormedOfInode(key, value);
                }
                case Keys.ZONE_CHECKSUMS -> Checksums.decode(key.first(), value);
                case Keys.ZONE_DELETED, Keys.ZONE_FORMER -> Entry.decode(key.first(), value, -1);
                case Keys.ZONE_ORPHAN, Keys.ZONE_REMOVED -> {
                    if (value.length > 0) {
                        Entry.decode(key.first(), value, -1);
                    }
                }
                case Keys.ZONE_DIGEST -> Digests.dataVersion(key.first(), value);
                case Keys.ZONE_POSITION -> {
                    return value.length == Integer.BYTES;
                }
                default -> {}
            }
            return true;
        } catch (Errno.Failure _) {
            return false;
        }
    }

    private static boolean isWellFormedOfInode(Key key, byte[] value) {
        return switch (key.type()) {
            case Keys.INODE -> key.equals(Keys.inode(Inode.decode(key.first(), value).ino));
            case Keys.EXTENT -> key.equals(Keys.extent(key.first(), Extents.decode(key, value).end() - 1));
            case Keys.XATTR -> !Format1Items.isXattrHead(key) || Xattrs.isWellFormed(key.first(), value);
            case Keys.SYMLINK -> value.length > 0;
            case Keys.ENTRY -> NameHash.of(Entry.decode(key.first(), value, -1).name()) == key.second();
            case Keys.READDIR -> key.equals(Keys.readdir(key.first(), Entry.decode(key.first(), value, -1).pos()));
            case Keys.BACKREF -> {
                Entry entry = Entry.decode(key.first(), value, -1);
                yield key.equals(Keys.backref(entry.ino(), key.second(), entry.pos()));
            }
            default -> false;
        };
    }

    /// Gives an item up.
    ///
    /// @param formerValue null when none is left
    void add(Key key, byte[] formerValue, Draft draft) {
        draft.deleteLost(key);
        keys.put(key, Inodes.EMPTY);
        if (formerValue != null && !isOfFormat1(key, formerValue) && isWellFormed(key, formerValue)) {
            formerValues.put(key, formerValue);
        }
    }

    private void addGap(Key first, Key last) {
        var before = gaps.lastEntry();
        gaps.put(before != null && before.getValue().equals(first) ? before.getKey() : first, last);
    }

    boolean hasGap(Range range) {
        var gap = gaps.floorEntry(range.last());
        return gap != null && gap.getValue().compareTo(range.first()) >= 0;
    }

    List<Range> gaps() {
        return gaps.entrySet().stream().map(gap -> new Range(gap.getKey(), gap.getValue())).toList();
    }

    /// Whether anything in the range is lost, or may be.
    boolean affects(Range range) {
        Key key = keys.ceiling(range.first());
        return (key != null && key.compareTo(range.last()) <= 0) || hasGap(range);
    }

    /// Whether this item is lost, and certainly existed.
    boolean existed(Key key) {
        return keys.get(key) != null && !hasGap(Range.of(key));
    }

    /// Visits the lost items that certainly existed.
    void forEach(Range range, Consumer<Key> visitor) {
        range.forEach(keys, key -> {
            if (!hasGap(Range.of(key))) {
                visitor.accept(key);
            }
        });
    }

    /// The values that the lost items had before their last change. They are not of one moment.
    Items formerValues() {
        return new StoredItems(formerValues);
    }
}
