package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.NameHash;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Items;
import java.util.List;

/// An inode as a tier's catalogue has it.
///
/// @param source for the report, such as "the catalogue of tier tape"
/// @param seq    it has every change up to this seq
/// @param inode  with attributes, size and data_version, but without counts
/// @param xattrs with the notes that say where the tier's copy is
/// @param target of a symbolic link, otherwise empty
public record Catalogued(String source, long seq, Inode inode, List<Name> names, List<Xattrs.Note> xattrs, byte[] target) {
    /// One name of the inode.
    public record Name(long dir, byte[] name) {}

    /// Whether a volume could have these items. Whoever can write to the bucket chooses them.
    public boolean isWellFormed() {
        for (Cursor all = Range.ALL.in(items()); all.next(); ) {
            if (!Losses.isWellFormed(all.key(), all.value()) || all.value().length > Item.VALUE_BYTES_MAX) {
                return false;
            }
        }
        return true;
    }

    /// Its items. A catalogue has no positions, so the back references count down from -1.
    Items items() {
        var items = new MemoryStore();
        items.put(Keys.inode(inode.ino), inode.encode());
        if (target.length > 0) {
            items.put(Keys.symlink(inode.ino), target);
        }
        long pos = -1;
        for (Name name : names) {
            items.put(Keys.backref(inode.ino, name.dir, pos), new Entry(inode.ino, inode.type(), pos--, name.name, -1).encode());
        }
        for (Xattrs.Note xattr : xattrs) {
            List<byte[]> parts = new Xattrs.Stored(0, xattr.name(), xattr.value()).parts();
            for (int part = 0; part < parts.size(); part++) {
                items.put(Keys.xattr(inode.ino, NameHash.of(xattr.name()), 0, part), parts.get(part));
            }
        }
        return new StoredItems(items);
    }
}
