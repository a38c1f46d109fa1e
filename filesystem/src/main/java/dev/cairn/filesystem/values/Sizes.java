package dev.cairn.filesystem.values;

import dev.cairn.block.DeviceLabel;

/// The size of a data block, and the largest of everything that a volume holds.
public final class Sizes {
    public static final int BLOCK_BYTES = DeviceLabel.DATA_BLOCK_BYTES;
    public static final int NAME_BYTES_MAX = 255;
    public static final int SYMLINK_BYTES_MAX = 4095;
    public static final int XATTR_BYTES_MAX = 65_536;
    /// What listxattr can return at the most: the kernel's XATTR_LIST_MAX.
    public static final int XATTR_LIST_BYTES_MAX = 65_536;
    public static final int LINKS_MAX = Integer.MAX_VALUE;
    /// 2^62: far beyond any device, and no sum of two offsets overflows.
    public static final long FILE_BYTES_MAX = 1L << 62;

    private Sizes() {}
}
