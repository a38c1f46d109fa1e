package dev.cairn.transaction.items;

/// Walks the live items of a key range in ascending order: the newest version of each key, deletions left out.
/// Belongs to one attempt of one operation. [#next] throws [NotReady] when blocks have to be fetched first; when it has
/// answered true, and until it is called again, there are a key and a value.
///
/// [#next] fails with EIO where a damaged block has cost an item, unless the caller has asked for [#withLost].
public interface Cursor {
    /// Moves to the next item; false when the range is done.
    boolean next();

    Key key();

    /// The value; not to be changed.
    byte[] value();

    /// The item's seq if it is committed. 0 if it is not, or if this cursor cannot tell.
    default long committedSeq() {
        return 0;
    }

    /// Makes this cursor pass damage instead of failing. Call it before the first [#next].
    default Cursor withLost() {
        return this;
    }

    /// Whether the item's value is lost; [#value] then fails with EIO. A lost key at either end of a gap need not have existed.
    default boolean lost() {
        return false;
    }

    /// Whether unknown keys may be missing between the previous item and this one, or the end of the range.
    default boolean gapBefore() {
        return false;
    }
}
