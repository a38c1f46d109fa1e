package dev.cairn.transaction.mount;

import dev.cairn.proto.AskActivity;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.LendStandIn;
import dev.cairn.proto.LockUse;
import dev.cairn.proto.MountActivity;
import dev.cairn.transaction.GroupFilter;
import java.util.List;
import java.util.function.Consumer;

/// Told by a mount, on its thread: must not block.
public interface MountListener {
    /// The server knows the mount; operations run from now on.
    void registered();

    /// Whether programs are not expected to write, so that the mount registers without a share of the space.
    default boolean beginsReadOnly() {
        return false;
    }

    /// The mount has stopped working for good; every operation gets EIO.
    void failed(String why);

    /// Another mount gets the lock of the inodes from `first` to `last`, both included. Whatever the kernel caches of them has to
    /// be dropped, or, when the other one only reads (`keepsReading`), may stay.
    ///
    /// @param then to be run when it has been, on any thread: only then the lock goes
    void revoked(long first, long last, boolean keepsReading, Runnable then);

    /// Another mount waits for a lock or a commit of this one, so reads that are under way should give up their pins.
    default void othersWait() {}

    /// The mount goes on as a new one, without what it had not committed. No operation runs on the new mount before this returns.
    void lost(Loss loss);

    /// The lease is over: others may get this mount's locks, so nothing that the kernel caches is true any more.
    void leaseOver();

    /// Which of these inodes, none of which has a name, somebody uses here. The mount deletes them when that ends.
    long[] inUse(long[] inos);

    /// Finds the groups of all inodes that [#inUse] could name now.
    ///
    /// @param then runs on any thread, or never if the mount cannot tell yet
    default void findUsedGroups(Consumer<GroupFilter> then) {}

    /// Whether [#inUse] could name an inode of the root's group now.
    default boolean mayUseRootFiles() {
        return true;
    }

    /// A writer has waited too long for these locks of this read-only client. They end when this returns.
    default void fileLocksRevoked(List<FileLock> locks) {}

    /// See [dev.cairn.proto.FilesRead].
    default void readElsewhere(List<Long> inos) {}

    /// @param countsReaders otherwise the file has to be open for writing
    default boolean isOpen(long ino, boolean countsReaders) {
        return false;
    }

    /// A lock on this file is in another program's way. It may belong to a file that is closed already.
    ///
    /// @param then to be run, on any thread, when the unlocks for all earlier closes have been submitted
    default void awaitReleases(long ino, Runnable then) {
        then.run();
    }

    /// Another mount has made a file at least `size` bytes long.
    ///
    /// @param then gets the files of its inode group that are open for reading here, on any thread, once the kernel has the size
    default void grew(long ino, long size, Consumer<long[]> then) {
        then.accept(new long[0]);
    }

    /// A snapshot is about to be made: what programs have stored through mappings has to reach the mount.
    ///
    /// @param then to be run when it has, on any thread
    default void writeBackMappings(Runnable then) {
        then.run();
    }

    /// Another mount is about to retain these files, so what programs have stored through mappings has to reach this mount.
    ///
    /// @param then gets the files for which that takes too long, on any thread
    default void writeBackFiles(long[] inos, Consumer<long[]> then) {
        then.accept(new long[0]);
    }

    /// An operator wants to know who uses this mount.
    ///
    /// @param then gets the answer, on any thread. It need not be called
    default void describeActivity(AskActivity ask, List<LockUse> locks, Consumer<MountActivity> then) {}

    /// A reader needs a file that it cannot make itself. Without an answer the server asks another mount.
    default void lendStandIn(LendStandIn order) {}

    /// A mount of another machine has died: the files without a name that nobody uses any more are to be deleted.
    void reapOrphans();

    /// Comes before [#failed], and before any call has got its error.
    default void failing(String why) {}
}
