package dev.cairn.allocator;

import dev.cairn.block.Extent;
import dev.cairn.proto.ServerRequest;
import java.util.List;

/// What an [AllocatorCore] has decided: messages to the coordinator and to the data device. Each receiver gets them in order.
public sealed interface AllocatorEffect {
    sealed interface ToCoordinator extends AllocatorEffect {}

    /// Blocks for the [MountShare], and the terms on which operations may take them. One supply answers each commit.
    record Supply(List<Extent> metadata, List<Extent> data, SpaceTerms terms, boolean answersCommit) implements ToCoordinator {}

    /// The next commit returns to the server what the share has above these levels. If `urgent`, a commit is made for that alone.
    record Recall(long metadataBlocksKept, long dataBlocksKept, boolean urgent) implements ToCoordinator {}

    /// A request with only its body set. The coordinator's session numbers it, and repeats it until a server answers.
    record AskServer(ServerRequest body) implements ToCoordinator {}

    /// Ends with [AllocatorEvent.Discarded]. `DeviceGate` describes this effect and the following ones.
    record Discard(List<Extent> blocks) implements AllocatorEffect {}

    record ForgoDiscard() implements AllocatorEffect {}

    record DeferDiscards() implements AllocatorEffect {}

    record EndDiscards(Runnable then) implements AllocatorEffect {}
}
