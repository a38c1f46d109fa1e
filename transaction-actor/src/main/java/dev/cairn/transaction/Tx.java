package dev.cairn.transaction;

import dev.cairn.block.Extent;
import dev.cairn.proto.OldFileRule;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.RunSet;
import java.util.List;

/// What an [Operation] sees of the volume while it runs: the newest state of every item, its own changes included.
/// One thread, one attempt. Any method may throw [NotReady]; then the attempt leaves no trace and is made again later.
///
/// Locks come first: an operation takes the locks it needs, in ascending order of inode group, before it reads.
public interface Tx extends ReadTx {
    /// An inode group is so many consecutive inode numbers, under one lock.
    int GROUP_INODES = 1024;
    /// Of one [#claimData]: 64 MiB, whose checksums fit the margin that a transaction keeps for one operation.
    int CLAIM_BLOCKS_MAX = 16 << 10;
    /// The server grants no more at once, for the same reason.
    int CLAIM_EXTENTS_MAX = 512;

    // ---- locks

    /// The lock on the inode group of `ino`: everything that is keyed by the inode or names it, its data, its index items and its
    /// place among the orphans included.
    void lockInode(long ino, LockMode mode);

    @Override
    default void lockToRead(long ino) {
        lockInode(ino, LockMode.READ);
    }

    /// Whether [#lockInode] for writing would ask nobody. Always so where there is one mount alone.
    boolean holdsToWrite(long ino);

    /// The right to move directories, of which only one in the volume moves at a time.
    void lockRename();

    // ---- items

    /// The array becomes the item's; the caller does not change it any more. At most [Item#VALUE_BYTES_MAX] bytes.
    void put(Key key, byte[] value);

    /// As [#put], for a key that has no item, which the caller knows: it has looked, or nobody can have used the key before.
    /// An item that is deleted again before its transaction is committed then leaves no trace at all.
    void create(Key key, byte[] value);

    /// Deletes the item whether or not it exists.
    void delete(Key key);

    // ---- the transaction

    /// The seq of the open transaction. meta_seq and data_seq of what is changed now.
    long seq();

    /// The volume as a snapshot with this manifest has it, for use after the attempt: see [SnapshotTx].
    SnapshotTx snapshot(RunSet runs, long seq);

    /// The first number of a fresh group of inode numbers. This mount holds the group's lock to write, and nobody has to be
    /// asked for it.
    long newInodeGroup();

    /// If an inode was last changed below this seq, a mount may have changed it later and lost that change. Ask with the inode's lock.
    long lossSeq();

    /// Says whether a file is to stay the last one of its inode group.
    interface GroupEnd {
        /// @param foreign another mount may have made the file
        boolean isAt(long ino, boolean foreign);
    }

    /// A number for a file of a directory: `next`, if this mount holds the group of that to write and the group has not ended, or one of
    /// another group that it holds.
    long numberOfFile(long dir, long next, GroupEnd end);

    /// Adds to a total, in the same transaction as what it counts. An inode's own are added where its item is stored.
    /// EDQUOT beyond a hard limit, but for what was planned: that had room then.
    void add(Total total, long... counts);

    /// EDQUOT when so many blocks more would go beyond a hard limit.
    void requireRoom(Total total, long blocks);

    /// Whether not even root may shorten a retention.
    boolean compliance();

    /// Which files count for the alarm about mass changes. No file is old by the default instance.
    default OldFileRule oldFileRule() {
        return OldFileRule.getDefaultInstance();
    }

    /// What the server answers. One question in an operation.
    ServerReply ask(ServerRequest.Builder question);

    /// Whether nothing may be added any more: an operation of hold [Operation.Hold#MAY_ALLOCATE] that would, ends with ENOSPC.
    boolean metadataLow();

    /// Whether half of what is reserved for freeing and merging has been used up. What frees or changes, and is never refused,
    /// must not add items on the side from here on: were the rest used as well, not even deleting would go on.
    boolean metadataScarce();

    /// Whether an overwrite or a punch may split one more extent. While metadata is scarce only a limited number may.
    boolean maySplitExtent();

    // ---- data blocks (4 KiB)

    /// Takes up to `count` consecutive data blocks out of the mount's share, for the operation to write to before any
    /// item refers to them; near `goal` when possible (0: anywhere). At least one; ask again for the rest. They belong
    /// to the caller until [#referData] or [#returnData]; a crash in between returns them.
    /// Throws ENOSPC's failure when the volume has no data block left, and when this attempt has reserved all that is in hand:
    /// it ends with what it got, and the next one waits for more.
    ///
    /// For a file that has more to come: if possible, `room` blocks behind these, and `lead` before them when they
    /// are in a new place, are kept from other files for a while. Nothing has to be given back.
    Extent reserveData(long count, long goal, long lead, long room);

    /// As [#reserveData], for blocks that take the place of as many others. These may come from the overwrite reserve, so a full volume
    /// has them too. Null instead of ENOSPC.
    Extent reserveReplacement(long count, long goal);

    /// From here on this attempt's replacements may take the last blocks of the reserve, which are held back while there are snapshots.
    /// The caller knows that no snapshot needs the replaced blocks, so that the reserve gets as many again.
    void useScratchBlocks();

    /// What an attempt throws when it cannot get on with the blocks that it got: [NotReady] when more will come, else ENOSPC.
    RuntimeException lackOfData();

    /// Whether bytes may be added to a data block in its place. With parity that ends when the block leaves the mount's buffer.
    boolean mayAppendTo(long block);

    /// Whether these bytes of the data space cover only a part of a sector that blocks share, while the volume has room elsewhere.
    boolean avoidsWriteTo(long byteOffset, long bytes);

    /// Notes that a file has become shorter, for [#hasUncommittedCut].
    void cut(long ino);

    /// Whether a crash could bring back bytes behind the end of a file. Format 2 has no checksums that would tell.
    boolean hasUncommittedCut(long ino);

    /// Reserved blocks are referred to by items of this transaction from now on.
    void referData(Extent reserved);

    /// Takes data blocks of a snapshot back, and returns those that no live file has. The operation must make items refer to all of
    /// them, or fail. This is its one question to the server, so each attempt gets the first answer. Needs format 6.
    List<Extent> claimData(int snapshotNr, List<Extent> blocks);

    /// Reserved blocks were not needed.
    void returnData(Extent reserved);

    /// Blocks that items no longer refer to. They become free when this transaction has been committed and every
    /// [DataPin] taken before has been released.
    void freeData(Extent blocks);

    /// The file gives up blocks and keeps its data_version, which ends its [#tenure].
    default void blocksMoved(long ino) {}

    /// Blocks of a file are no longer offline, whatever has become of them: who waits for their contents looks again when the
    /// operation has ended.
    void contentsCame(long ino, long block, long count);

    /// Keeps all that the operation has looked up as it is until released, for the I/O that follows: blocks that are freed from
    /// now on stay out of other hands, and the locks stay with this mount. Take it as the last step of an attempt, when nothing
    /// can throw any more.
    ///
    /// @param itemsOfFinish how many items the operation that follows the I/O may put: room for them is set aside, so it is
    ///                      always let in ([Operation#pin]); 0 for a read, which has none
    DataPin pinData(int itemsOfFinish);

    @Override
    default DataPin pinToRead() {
        return pinData(0);
    }
}
