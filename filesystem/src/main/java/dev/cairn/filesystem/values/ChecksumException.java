package dev.cairn.filesystem.values;

import dev.cairn.block.DeviceException;

/// A block of file data does not match its checksum.
public final class ChecksumException extends DeviceException {
    private static final long serialVersionUID = 1;

    private final long ino;
    private final long offset;

    public ChecksumException(long ino, long offset, String device, long block, int found, int expected) {
        this(ino, offset, "block %d of %s has checksum %08x instead of %08x".formatted(block, device, found, expected));
    }

    private ChecksumException(long ino, long offset, String message) {
        super(message);
        this.ino = ino;
        this.offset = offset;
    }

    /// The same damage, under the number that the file has in a snapshot.
    public ChecksumException inFile(long node) {
        return new ChecksumException(node, offset, getMessage());
    }

    public long ino() {
        return ino;
    }

    /// Where the block begins in the file, in bytes.
    public long offset() {
        return offset;
    }
}
