package dev.cairn.transaction;

import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalCounts.Kind;
import java.util.Locale;
import java.util.function.IntToLongFunction;

/// Names one of the sums over many inodes that the server keeps. What changes an inode says in the same transaction what that
/// adds to its totals ([Tx#add]), so they are exact, need no lock, and cost nothing to read.
///
/// @param id uid, gid or project; of xattrs that are summed up, the first of their three numbers
public record Total(Kind kind, long id, long second, long third) implements Comparable<Total> {
    /// Places among the counts of an owner.
    public static final int FILES = 0, BYTES = 1, ONLINE = 2, OFFLINE = 3;

    public Total(Kind kind, long id) {
        this(kind, id, 0, 0);
    }

    public static Total of(TotalCounts counts) {
        return new Total(counts.getKind(), counts.getId(), counts.getSecond(), counts.getThird());
    }

    /// What a limit of the size applies to: an owner's blocks, or the sum of the values of xattrs.
    ///
    /// @param count by its place
    public long size(IntToLongFunction count) {
        return kind == Kind.XATTR ? count.applyAsLong(BYTES) : count.applyAsLong(ONLINE) + count.applyAsLong(OFFLINE);
    }

    /// Without counts.
    public TotalCounts message() {
        return TotalCounts.newBuilder().setKind(kind).setId(id).setSecond(second).setThird(third).build();
    }

    public String text() {
        return kind.name().toLowerCase(Locale.ROOT) + " " + Long.toUnsignedString(id)
                + (kind == Kind.XATTR ? "." + Long.toUnsignedString(second) + "." + Long.toUnsignedString(third) : "");
    }

    @Override
    public int compareTo(Total other) {
        int order = Integer.compare(kind.ordinal(), other.kind.ordinal());
        if (order == 0) order = Long.compareUnsigned(id, other.id);
        if (order == 0) order = Long.compareUnsigned(second, other.second);
        return order != 0 ? order : Long.compareUnsigned(third, other.third);
    }
}
