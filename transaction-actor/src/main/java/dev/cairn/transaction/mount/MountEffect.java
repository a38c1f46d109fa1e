package dev.cairn.transaction.mount;

import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.block.Extent;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.MergeJob;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.run.LoadResult;
import dev.cairn.transaction.run.Needs;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;

/// What a [MountCore] has decided. The `Coordinator` carries effects out in their order, and so does the simulation of a cluster.
/// The event that ends an effect goes to the core that asked for it, also when another one has taken its place.
public sealed interface MountEffect {
    /// To the server, if there is one. The request may be lost.
    record Send(ServerRequest request) implements MountEffect {}

    record After(Duration time, MountEvent then) implements MountEffect {}

    /// Reads metadata blocks into the cache.
    record Load(Needs needs, Function<LoadResult, MountEvent> then) implements MountEffect {}

    /// For the [CommitWriter]; ends with [MountEvent.CommitWritten].
    ///
    /// @param items in key order; none only when they go inline
    /// @param space enough blocks for the run; null: encode the items inline
    record WriteCommit(long transactionSeq, Iterable<Item> items, List<Extent> space, boolean withSummary) implements MountEffect {}

    /// For the [MergeWorker]; ends with [MountEvent.MergeEnded].
    record Merge(MergeJob job) implements MountEffect {}

    /// The allocator gets these in their order, and answers with [MountEvent.FromAllocator].
    record ToAllocator(AllocatorEvent event) implements MountEffect {}

    /// For the [dev.cairn.replication.io.CopyWorker]; ends with [MountEvent.CopyEnded].
    record Copy(CopyJob job, long term) implements MountEffect {}

    /// Flushes both spaces, so that earlier writes can be reported. `then` comes whatever the outcome.
    record Settle(MountEvent then) implements MountEffect {}

    /// This mount cannot go on. A new core takes these operations over; what is still under way here ends with EIO.
    ///
    /// @param leaseLeft the new core registers only after this time. Its registration frees this mount's locks, and the kernel may answer
    ///                  from its cache until the lease ends
    record MountAgain(List<Operation> operations, Duration leaseLeft) implements MountEffect {}
}
