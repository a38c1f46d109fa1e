package dev.cairn.transaction.mount;

import dev.cairn.block.Extent;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import java.util.List;

/// Everything that can happen to a [MountCore]: what its users ask ([Operation], and the records of [Coordinator]), what the server says,
/// and the end of what a [MountEffect] has begun.
public sealed interface MountEvent extends Coordinator.Command permits Operation, Coordinator.Commit, Coordinator.FindUsers,
        Coordinator.FileLocking, Coordinator.Ask, Coordinator.StopWaiting, Coordinator.Cancel, Coordinator.Stop, MountEvent.Start,
        MountEvent.Connected, MountEvent.Heard, MountEvent.Tick, MountEvent.CommitWritten, MountEvent.MergeEnded, MountEvent.Discarded,
        MountEvent.Resume, MountEvent.Broken {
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
    /// @param dataLost the error was one of file data
    record CommitWritten(RunRef run, Exception error, boolean dataLost) implements MountEvent {}

    /// @param report what the server has to be told
    record MergeEnded(ServerRequest.Builder report) implements MountEvent {}

    /// The blocks can be written again, also when the device could not discard them.
    record Discarded(List<Extent> blocks) implements MountEvent {}

    /// A wait has ended, and the part that began it goes on.
    record Resume(Runnable step) implements MountEvent {}

    /// An effect could not be begun.
    record Broken(RuntimeException cause) implements MountEvent {}
}
