package dev.cairn.filesystem.values;

/// Ends an attempt that needs blocks which are offline. Whoever runs the operation waits until their contents have come, holding
/// nothing, and runs it again. A call needs no more than what it reads, and the rest of blocks that it writes in part.
public final class Offline extends RuntimeException {
    private static final long serialVersionUID = 1;

    public final long ino, block, count;
    /// The data_version that the contents had when they were released.
    public final long version;
    /// How many more blocks are offline directly behind these; 0 if nobody has looked.
    public final long following;

    public Offline(long ino, long block, long count, long version, long following) {
        super("%d blocks at %d of inode %d are offline".formatted(count, block, ino), null, false, false);
        this.ino = ino;
        this.block = block;
        this.count = count;
        this.version = version;
        this.following = following;
    }
}
