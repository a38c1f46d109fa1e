package dev.cairn.filesystem;

import dev.cairn.transaction.run.Summary;

/// Says which values a run keeps twice: those of directories, and every name by its position. A damaged block then hides no tree,
/// stops no work in a directory, and leaves the files that it has cost in the listings, where programs notice them.
public enum SummaryRule implements Summary.Rule {
    INSTANCE;

    @Override
    public boolean keepsValue(byte zone, byte type, byte[] bytes, int valueStart, int valueLength) {
        if (zone != Keys.ZONE_FS) {
            return zone == Keys.ZONE_TREE;
        }
        return switch (type) {
            case Keys.INODE -> Inode.encodesDirectory(bytes, valueStart, valueLength);
            case Keys.READDIR -> true;
            case Keys.ENTRY, Keys.BACKREF -> Entry.namesDirectory(bytes, valueStart, valueLength);
            default -> false;
        };
    }
}
