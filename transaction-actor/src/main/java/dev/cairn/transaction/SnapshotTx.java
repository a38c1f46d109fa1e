package dev.cairn.transaction;

import dev.cairn.block.BlockDevice;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;

/// Shows a snapshot to the code that reads the live volume. It is for one thread that may wait: it reads missing blocks itself, and
/// throws [CommittedItems.Unreadable] when it cannot.
///
/// A lease on a snapshot can end at any moment. So after reading, the caller makes sure that the snapshot still exists.
public record SnapshotTx(CommittedItems committed, long seq, BlockDevice device, SpaceReport space, long volumeSeconds, int format)
        implements ReadTx, DataPin {
    @Override
    public byte[] get(Key key) {
        return committed.get(key);
    }

    @Override
    public Cursor scan(Key first, Key last) {
        return committed.scan(first, last);
    }

    @Override
    public void lockToRead(long ino) {}

    @Override
    public Object tenure(long ino) {
        return committed.runs;
    }

    @Override
    public void answerAfterCommit(long committedSeq) {}

    @Override
    public void want(Key key) {}

    @Override
    public void release() {}

    @Override
    public Object view() {
        return committed.runs;
    }

    @Override
    public long horizon() {
        return seq;
    }

    @Override
    public DataPin pinToRead() {
        return this;
    }

    /// Limits bind writers only, so statfs shows the whole volume.
    @Override
    public boolean hasLimits() {
        return false;
    }

    @Override
    public TotalCounts limited(Total total) {
        return null;
    }
}
