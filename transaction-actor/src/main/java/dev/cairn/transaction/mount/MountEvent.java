package dev.cairn.transaction.mount;

import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.block.WritesLostException;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Errno;
import java.util.List;
import java.util.function.Consumer;

/// Everything that can happen to a [MountCore]: what its users ask, what the server says,
/// and the end of what a [MountEffect] has begun.
public sealed interface MountEvent permits Operation, MountEvent.Commit, MountEvent.FindUsers, MountEvent.FileLocking, MountEvent.Ask,
        MountEvent.Tell, MountEvent.StopWaiting, MountEvent.Cancel, MountEvent.Stop, MountEvent.Start, MountEvent.Connected,
        MountEvent.Heard, MountEvent.Tick, MountEvent.CommitWritten, MountEvent.WritesLost, MountEvent.MergeEnded, MountEvent.FromAllocator,
        MountEvent.CopyEnded, MountEvent.Resume, MountEvent.Broken, MountEvent.HoldChanges, MountEvent.ListFileLocks {
    /// Commits everything done so far (fsync, sync, umount). `done` is called once, with null or the error, when all of it is durable.
    record Commit(Consumer<Errno> done) implements MountEvent {}

    /// Which of these inodes without a name are in use on other machines, which then delete them.
    record FindUsers(long[] inos, Consumer<long[]> then) implements MountEvent {}

    /// A program locks bytes of a file, or unlocks them. `then` gets null when the mount ends before the server has answered.
    record FileLocking(LockFile request, Consumer<FileLockAnswer> then) implements MountEvent {}

    /// The locks that programs hold through this mount.
    record ListFileLocks(Consumer<List<FileLock>> then) implements MountEvent {}

    /// Asks the server for an answer that may come late. `then` gets null when the mount ends before.
    ///
    /// @param body a request with only its body set
    record Ask(ServerRequest body, Consumer<ServerReply> then) implements MountEvent {}

    /// A request that gets no answer, and may be lost.
    record Tell(ServerRequest body) implements MountEvent {}

    /// See [LockFile#getWaiter].
    record StopWaiting(long waiter) implements MountEvent {}

    /// A caller has been killed. Its request for a file lock ends, and so do cancelled operations that wait for the server or a lock.
    record Cancel(long waiter) implements MountEvent {}

    /// While the server is about to go, changes wait as they do without a lease: they could not be committed any more.
    record HoldChanges(boolean held) implements MountEvent {}

    /// Commits, says farewell to the server; `done` as for [Commit]. No operation may come any more.
    record Stop(Consumer<Errno> done) implements MountEvent {}

    /// Begins to look for the server. Operations may come earlier: they wait.
    ///
    /// @param refusedRid of the mount that was given up before this one, whose I/O the devices now refuse; 0 if there was none
    record Start(long refusedRid) implements MountEvent {}

    /// There is a way to a server, perhaps a new one.
    record Connected() implements MountEvent {}

    record Heard(ServerMessage message) implements MountEvent {}

    /// Comes several times a second.
    record Tick() implements MountEvent {}

    /// @param run      null when the transaction has no items, or after an error
    /// @param dataLost the error was one of file data, and another try would not bring that back
    record CommitWritten(RunRef run, Exception error, boolean dataLost) implements MountEvent {}

    /// A device has lost writes of this mount, and refuses all its flushes from now on.
    record WritesLost(WritesLostException cause) implements MountEvent {}

    /// @param report what the server has to be told
    record MergeEnded(ServerRequest.Builder report) implements MountEvent {}

    record CopyEnded(CopyJobEnded outcome) implements MountEvent {}

    record FromAllocator(AllocatorEffect.ToCoordinator message) implements MountEvent {}

    /// A wait has ended, and the part that began it goes on.
    record Resume(Runnable step) implements MountEvent {}

    /// An effect could not be begun.
    record Broken(RuntimeException cause) implements MountEvent {}
}
