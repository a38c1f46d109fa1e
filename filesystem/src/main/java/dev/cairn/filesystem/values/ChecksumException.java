package dev.cairn.filesystem.values;

import dev.cairn.block.DeviceException;

/// A block of file data does not match its checksum.
public final class ChecksumException extends DeviceException {
    private static final long serialVersionUID = 1;

    private final long ino;
    private final long offset;

    public ChecksumException(long ino, long offset, String device, long block, int found, int expected) {
        super("block %d of %s has checksum %08x instead of %08x".formatted(block, device, found, expected));
        this.ino = ino;
        this.offset = offset;
    }

    public long ino() {
        return ino;
    }

    /// Where the block begins in the file, in bytes.
    public long offset() {
        return offset;
    }
}
