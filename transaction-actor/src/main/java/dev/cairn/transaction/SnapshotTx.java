package dev.cairn.transaction;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.Extent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;

/// Shows a snapshot to the code that reads the live volume. It is for one thread that may wait: it reads missing blocks itself, and
/// throws [CommittedItems.Unreadable] when it cannot. Every change gets EROFS.
///
/// Nothing pins a snapshot. After reading file data, the caller makes sure that the snapshot still exists.
public record SnapshotTx(CommittedItems committed, long seq, BlockDevice device, SpaceReport space, long volumeSeconds)
        implements Tx, DataPin {
    @Override
    public byte[] get(Key key) {
        return committed.get(key);
    }

    @Override
    public Cursor scan(Key first, Key last) {
        return committed.scan(first, last);
    }

    @Override
    public void lockInode(long ino, LockMode mode) {
        if (mode == LockMode.WRITE) throw Errno.EROFS.failure();
    }

    @Override
    public void want(Key key) {}

    @Override
    public void release() {}

    @Override
    public long horizon() {
        return seq;
    }

    @Override
    public DataPin pinData(int itemsOfFinish) {
        return this;
    }

    @Override
    public boolean hasLimits() {
        return false;
    }

    @Override
    public TotalCounts limited(Total total) {
        return null;
    }

    @Override
    public boolean metadataLow() {
        return false;
    }

    @Override
    public boolean metadataScarce() {
        return false;
    }

    @Override
    public ServerReply ask(ServerRequest.Builder question) {
        throw Errno.EOPNOTSUPP.failure();
    }

    @Override
    public void lockRename() {
        throw Errno.EROFS.failure();
    }

    @Override
    public void put(Key key, byte[] value) {
        throw Errno.EROFS.failure();
    }

    @Override
    public void create(Key key, byte[] value) {
        throw Errno.EROFS.failure();
    }

    @Override
    public void delete(Key key) {
        throw Errno.EROFS.failure();
    }

    @Override
    public long newInodeGroup() {
        throw Errno.EROFS.failure();
    }

    @Override
    public long numberOfFile(long dir, long next) {
        throw Errno.EROFS.failure();
    }

    @Override
    public void add(Total total, long... counts) {
        throw Errno.EROFS.failure();
    }

    @Override
    public void requireRoom(Total total, long blocks) {
        throw Errno.EROFS.failure();
    }

    @Override
    public Extent reserveData(long count, long goal) {
        throw Errno.EROFS.failure();
    }

    @Override
    public void referData(Extent reserved) {
        throw Errno.EROFS.failure();
    }

    @Override
    public void returnData(Extent reserved) {
        throw Errno.EROFS.failure();
    }

    @Override
    public void freeData(Extent blocks) {
        throw Errno.EROFS.failure();
    }
}
