package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Acls;
import dev.cairn.filesystem.CopyNote;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.NameHash;
import dev.cairn.filesystem.Tags;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;

/// Mends the extended attributes of one inode.
final class XattrRepair {
    private static final byte[] SECURITY = "security.".getBytes(StandardCharsets.US_ASCII);
    private static final int PART_MASK = 0xff;
    private static final int NUMBER_SHIFT = 8;

    private final Round round;
    private final Draft items;
    private final Inode inode;
    private final Range range;
    /// The hashes of the names of attributes that are known to be lost.
    private final Set<Long> lost = new HashSet<>();
    /// Attributes of unknown names may be lost as well.
    private boolean open;
    private int count;

    private XattrRepair(Round round, Inode inode) {
        this.round = round;
        this.inode = inode;
        items = round.items();
        range = Range.ofType(inode.ino, Keys.XATTR);
    }

    static void mend(Round round, Inode inode) {
        new XattrRepair(round, inode).mend();
    }

    private void mend() {
        round.losses().forEach(range, key -> lost.add(key.second()));
        removeBroken();
        boolean rebuilt = round.suspects().has(inode.ino, Suspects.Fact.REBUILT);
        open = rebuilt ? round.losses().hasGap(range) : count + lost.size() < inode.xattrs;
        if (open || !lost.isEmpty()) {
            boolean proven = false;
            boolean hasOlder = false;
            for (Versions.Version version : round.versions().of(inode)) {
                restore(version, proven || hasOlder);
                proven |= version.provesItems() && version.items().isWhole(range);
                // What a still older version has besides was removed since.
                hasOlder |= open && version.inode() != null && count >= version.inode().xattrs && version.items().isWhole(range);
            }
            restoreReferences();
            if (!lost.isEmpty() || (open && (rebuilt || count < inode.xattrs))) {
                giveUp(proven);
            }
        }
        inode.xattrs = count;
        index();
    }

    private void removeBroken() {
        Key end = range.first();
        for (Cursor all = range.in(items); all.next(); ) {
            Key key = all.key();
            Xattrs.Stored xattr = (key.third() & PART_MASK) == 0 ? Xattrs.Stored.read(items, key) : null;
            if (xattr != null && isSound(key, xattr)) {
                count++;
                inode.nextXattrId = Math.max(inode.nextXattrId, xattr.id() + 1);
                end = Keys.xattr(inode.ino, key.second(), key.third() >>> NUMBER_SHIFT, xattr.parts().size());
            } else if (key.compareTo(end) >= 0) {
                items.delete(key);
                lost.add(key.second());
            }
        }
    }

    private boolean isSound(Key key, Xattrs.Stored xattr) {
        long n = key.third() >>> NUMBER_SHIFT;
        return NameHash.of(xattr.name()) == key.second() && (n == 0 || items.get(Keys.xattr(inode.ino, key.second(), n - 1, 0)) != null)
                && (!CopyNote.isNamed(xattr.name()) || CopyNote.of(xattr.value()) != null);
    }

    /// @param onlyNotes a better version has given all other attributes
    private void restore(Versions.Version version, boolean onlyNotes) {
        boolean tookCopy = false;
        for (Cursor old = range.in(version.items()); old.next(); ) {
            Xattrs.Stored xattr = absent(version, old.key());
            if (xattr == null || !(open || lost.contains(old.key().second()))) {
                continue;
            }
            if (Tags.isNote(xattr.name())) {
                // The object of a former note may be gone, and an agent releases a file on the word of a note with its version.
                if (version.origin() != Versions.Origin.FORMER_VALUES || (inode.offlineBlocks > 0 && inode.onlineBlocks == 0)
                        || round.suspects().has(inode.ino, Suspects.Fact.NEW_VERSION)) {
                    add(xattr.name(), xattr.value());
                    tookCopy |= CopyNote.isNamed(xattr.name());
                    round.verdicts().add(inode.ino, Verdict.RESTORED, "its archive's notes are from " + version.source());
                }
            } else if (version.provesItems()) {
                add(xattr.name(), xattr.value());
                round.verdicts().add(inode.ino, Verdict.RESTORED, "its extended attributes are from " + version.source());
            } else if (!onlyNotes && (!grantsRights(xattr.name()) || round.settings().trustsOlder())) {
                add(xattr.name(), xattr.value());
                round.verdicts().add(inode.ino, Verdict.ATTRIBUTES_LOST, "its attribute %s is from %s, and may be outdated"
                        .formatted(new String(xattr.name(), StandardCharsets.UTF_8), version.source()));
            }
        }
        for (Cursor old = range.in(version.items()); tookCopy && old.next(); ) {
            Xattrs.Stored xattr = absent(version, old.key());
            if (xattr != null && isReference(xattr.name())) {
                add(xattr.name(), xattr.value());
            }
        }
    }

    /// The attribute that begins at this key of a version, if it is whole and the inode lacks it.
    private Xattrs.Stored absent(Versions.Version version, Key key) {
        boolean wanted = key.third() == 0 && items.get(key) == null;
        Xattrs.Stored xattr = wanted ? Xattrs.Stored.read(version.items(), key) : null;
        // The parts of former values may be of different times.
        boolean mixed = xattr != null && version.origin() == Versions.Origin.FORMER_VALUES && xattr.parts().size() > 1
                && !round.losses().hasGap(Range.of(key));
        return xattr != null && !mixed && isSound(key, xattr) ? xattr : null;
    }

    private static boolean grantsRights(byte[] name) {
        return Acls.isAcl(name) || Arrays.mismatch(name, SECURITY) == SECURITY.length;
    }

    /// By such a note an archive knows that the file needs one of its objects.
    private static boolean isReference(byte[] name) {
        Tags tags = Tags.of(name);
        return tags != null && tags.hidden() && tags.searched() && tags.total() != null;
    }

    /// The search index has the names of references. Without them a tier would delete the file's copy.
    private void restoreReferences() {
        for (Cursor named = round.suspects().indexed(Keys.ZONE_SEARCH, inode.ino); named.next(); ) {
            byte[] name = named.value();
            long hash = NameHash.of(name);
            if ((open || lost.contains(hash)) && isReference(name) && items.get(Keys.xattr(inode.ino, hash, 0, 0)) == null) {
                add(name, Long.toString(inode.size).getBytes(StandardCharsets.US_ASCII));
            }
        }
    }

    private void add(byte[] name, byte[] value) {
        List<byte[]> parts = new Xattrs.Stored(inode.nextXattrId++, name, value).parts();
        for (int part = 0; part < parts.size(); part++) {
            items.put(Keys.xattr(inode.ino, NameHash.of(name), 0, part), parts.get(part));
        }
        lost.remove(NameHash.of(name));
        count++;
    }

    /// @param onlyNotes all other attributes are proven to be there
    private void giveUp(boolean onlyNotes) {
        if (onlyNotes) {
            inode.xattrs = count;
            boolean needsNote = inode.offlineBlocks > 0 && CopyNote.newest(Xattrs.notes(items, inode)) == null;
            if (needsNote || !lost.isEmpty()) {
                round.verdicts().add(inode.ino, needsNote ? Verdict.ATTRIBUTES_LOST : Verdict.RESTORED,
                        "hidden notes of an archive are lost");
            }
            return;
        }
        round.verdicts().add(inode.ino, Verdict.ATTRIBUTES_LOST,
                open ? "extended attributes may be lost" : lost.size() + " of its extended attributes are lost");
        boolean aclLost = open || lost.contains(NameHash.of(Acls.ACCESS)) || lost.contains(NameHash.of(Acls.DEFAULT));
        if (aclLost && !round.settings().trustsOlder() && !inode.isSymlink() && (inode.mode & 077) != 0) {
            // With an ACL the group's bits were only a mask, and named users may have had less than all others.
            round.verdicts().add(inode.ino, Verdict.ATTRIBUTES_LOST,
                    "an ACL may be lost, so its mode %04o is closed to group and others".formatted(inode.mode & Inode.PERMISSIONS));
            inode.mode &= ~077;
        }
    }

    private void index() {
        var positions = new TreeMap<Key, Integer>();
        for (Cursor all = range.in(items); all.next(); ) {
            Xattrs.Tagged xattr = (all.key().third() & PART_MASK) == 0 ? Xattrs.tagged(all.value()) : null;
            if (xattr == null || (inode.deleted() && !xattr.tags().outliveFile())) {
                continue;
            }
            if (xattr.tags().searched()) {
                items.put(Keys.search(NameHash.of(xattr.name()), inode.ino, xattr.id()), xattr.name());
            }
            long[] position = xattr.tags().position();
            if (position != null) {
                positions.merge(Keys.position(position[0], position[1], inode.ino), 1, Integer::sum);
            }
        }
        positions.forEach((key, times) -> items.put(key, ByteBuffer.allocate(Integer.BYTES).putInt(times).array()));
    }
}
