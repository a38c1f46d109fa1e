package dev.cairn.filesystem.values;

/// Linux' flags of rename, setxattr, fallocate and lseek, as they come from the kernel.
public final class Flags {
    public static final int RENAME_NOREPLACE = 1, RENAME_EXCHANGE = 2, RENAME_WHITEOUT = 4;
    public static final int XATTR_CREATE = 1, XATTR_REPLACE = 2;
    public static final int FALLOC_KEEP_SIZE = 1, FALLOC_PUNCH_HOLE = 2, FALLOC_ZERO_RANGE = 16;
    public static final int SEEK_DATA = 3, SEEK_HOLE = 4;

    private Flags() {}
}
