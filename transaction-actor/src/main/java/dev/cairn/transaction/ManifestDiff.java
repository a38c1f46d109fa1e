package dev.cairn.transaction;

import dev.cairn.transaction.items.Key;
import java.util.Arrays;
import org.jspecify.annotations.NullMarked;

/// Walks the keys of the runs that only one of two manifests has, in order. All other keys have the same value in both.
@NullMarked
public final class ManifestDiff {
    private final Side left;
    private final Side right;
    private Key key = Key.MIN;
    private boolean mayDiffer;
    private boolean lost;
    private boolean gapBefore;

    private static final class Side {
        final CommittedItems.Walk walk;
        boolean hasItem;

        Side(CommittedItems items, Key first, Key last) {
            walk = items.scan(first, last).withLost().withDeletions();
            hasItem = walk.next();
        }
    }

    public ManifestDiff(CommittedItems before, CommittedItems after, Key first, Key last) {
        left = new Side(before.notIn(after), first, last);
        right = new Side(after.notIn(before), first, last);
    }

    public boolean next() {
        lost = false;
        gapBefore = left.walk.gapBefore() || right.walk.gapBefore();
        if (!left.hasItem && !right.hasItem) {
            return false;
        }
        int order = !left.hasItem ? 1 : !right.hasItem ? -1 : left.walk.key().compareTo(right.walk.key());
        // A merge copies an item with its seq, so the shared runs hide that item on both sides or on neither.
        mayDiffer = order != 0 || left.walk.seq() != right.walk.seq() || !Arrays.equals(left.walk.formerValue(), right.walk.formerValue());
        if (order <= 0) {
            take(left);
        }
        if (order >= 0) {
            take(right);
        }
        return true;
    }

    private void take(Side side) {
        key = side.walk.key();
        lost |= side.walk.lost();
        side.hasItem = side.walk.next();
    }

    public Key key() {
        return key;
    }

    /// If so, the caller compares the key's values in the whole manifests.
    public boolean mayDiffer() {
        return mayDiffer || lost || gapBefore;
    }

    /// Whether one of the walked runs has lost the value of this key.
    public boolean lost() {
        return lost;
    }

    /// Whether damage may have cost unknown keys before this one, or before the end.
    public boolean gapBefore() {
        return gapBefore;
    }
}
