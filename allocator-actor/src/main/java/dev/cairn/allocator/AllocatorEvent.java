package dev.cairn.allocator;

import dev.cairn.block.Extent;
import dev.cairn.proto.GiveBackSpace;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.SpaceReport;
import java.util.List;

/// The messages to an [Allocator]. The device ends a discard; the coordinator sends all others. The server's answers come through
/// the coordinator's session, which takes each answer once.
public sealed interface AllocatorEvent {
    /// The free blocks in the [MountShare] when the message was sent.
    record Level(long metadataBlocks, long dataBlocks) {}

    /// The server answers the registration or a refill, with blocks and low flags.
    record Refilled(SpaceGrant grant) implements AllocatorEvent {}

    /// The server has journalled a commit together with this grant.
    ///
    /// @param freed   the data blocks that the commit has freed and no snapshot keeps
    /// @param awaited a caller has waited for the commit
    /// @param quarantined these and earlier freed blocks stay untouched until a commit without this flag
    record Committed(SpaceGrant grant, List<Extent> freed, boolean awaited, boolean quarantined, Level level) implements AllocatorEvent {}

    record Reported(SpaceReport report) implements AllocatorEvent {}

    /// The server cannot fill another mount to its low mark.
    record OthersShort(GiveBackSpace wanted) implements AllocatorEvent {}

    /// An operation has left the share below a low mark, or has run while a low flag is set.
    record RunningLow(Level level) implements AllocatorEvent {}

    /// Comes several times a second. `idle` means that a commit was due and there was nothing to commit.
    record Tick(Level level, boolean idle) implements AllocatorEvent {}

    /// The blocks can be written again, also when the device could not discard them.
    record Discarded(List<Extent> blocks) implements AllocatorEvent {}

    /// The mount is about to say farewell. `then` runs, on any thread, when no discard can wipe one of its blocks any more.
    record Stop(Runnable then) implements AllocatorEvent {}

    enum Signal implements AllocatorEvent { VOLUME_GREW, REPORT_OUTDATED, COMMIT_LACKS_METADATA, OPERATION_NEEDS_FREED_BLOCKS }
}
