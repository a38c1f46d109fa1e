package dev.cairn.transaction;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.block.ShutOutException;
import dev.cairn.proto.RunRef;
import dev.cairn.transaction.run.InlineRun;
import dev.cairn.transaction.run.RunWriter;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;

/// The I/O of a commit, on I/O threads: data flushed, run written and flushed, both at once. Only what it hands on has
/// reached the devices' media; only then may the server journal it.
///
/// History that goes wrong with another order: the journal has the commit, the power goes, and the run's blocks or the file's
/// data were still in a device's cache.
final class CommitWriter {
    /// What came of it. `run` is null when the transaction has no items, or after an error.
    ///
    /// @param dataLost the error was one of file data
    record Written(RunRef run, Exception error, boolean dataLost) {}

    private final long fsid;
    private final long rid;
    private final BlockDevice metadata;
    private final TrackedDevice data;
    private final Executor io;

    CommitWriter(long fsid, long rid, BlockDevice metadata, TrackedDevice data, Executor io) {
        this.fsid = fsid;
        this.rid = rid;
        this.metadata = metadata;
        this.data = data;
        this.io = io;
    }

    /// @param items in key order; none only when they go inline
    /// @param space blocks for the run, enough by [RunWriter#blocksNeededAtMost]; null: encode the items inline
    /// @param then  called once, on an I/O thread
    void write(long transactionSeq, Iterable<Item> items, List<Extent> space, Consumer<Written> then) {
        // One thread for all of it, and for what follows: waking another costs as much as a fast disk's flush.
        if (space == null) {
            io.execute(() -> then.accept(both(flushData(), inline(transactionSeq, items))));
            return;
        }
        CompletableFuture.supplyAsync(this::flushData, io)
                .thenCombine(CompletableFuture.supplyAsync(() -> run(transactionSeq, items, space), io), CommitWriter::both)
                .thenAccept(then);
    }

    private static Written both(Exception dataError, Written run) {
        // A node that is shut out has lost nothing in a cache. Its mount is given up, and the next one has to work.
        return dataError == null ? run : new Written(null, dataError, !(dataError instanceof ShutOutException));
    }

    /// @return what went wrong, or null
    private Exception flushData() {
        try {
            data.flushIfWritten();
            return null;
        } catch (DeviceException | RuntimeException e) {
            return e;
        }
    }

    private Written inline(long transactionSeq, Iterable<Item> items) {
        try {
            return new Written(items.iterator().hasNext() ? InlineRun.of(items, transactionSeq, rid) : null, null, false);
        } catch (RuntimeException e) {
            return new Written(null, e, false);
        }
    }

    private Written run(long transactionSeq, Iterable<Item> items, List<Extent> space) {
        try (var writer = new RunWriter(metadata, fsid, transactionSeq, space)) {
            for (var item : items) writer.add(item.key(), item.seq(), item.value());
            var run = writer.finish(rid, 0);
            metadata.flush();
            return new Written(run, null, false);
        } catch (DeviceException | RuntimeException e) {
            return new Written(null, e, false);
        }
    }
}
