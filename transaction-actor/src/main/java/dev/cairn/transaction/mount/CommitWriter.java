package dev.cairn.transaction.mount;

import dev.cairn.block.DeviceException;
import dev.cairn.block.FencedException;
import dev.cairn.block.ShutOutException;
import dev.cairn.block.UnreachableException;
import dev.cairn.transaction.mount.MountEffect.WriteCommit;
import dev.cairn.transaction.mount.MountEvent.CommitWritten;
import dev.cairn.transaction.run.InlineRun;
import dev.cairn.transaction.run.RunWriter;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The I/O of a commit, on I/O threads: data flushed, run written and flushed, both at once. Only what it hands on has
/// reached the devices' media; only then may the server journal it.
///
/// History that goes wrong with another order: the journal has the commit, the power goes, and the run's blocks or the file's
/// data were still in a device's cache.
public final class CommitWriter {
    private static final Logger log = LoggerFactory.getLogger(CommitWriter.class);

    private CommitWriter() {}

    /// @param then called once, on an I/O thread
    public static void start(MountSettings settings, WriteCommit commit, Consumer<? super CommitWritten> then) {
        var io = settings.io();
        // One thread for all of it, and for what follows: waking another costs as much as a fast disk's flush.
        if (commit.space() == null) {
            io.execute(() -> then.accept(both(flushData(settings), inline(settings, commit))));
            return;
        }
        CompletableFuture.supplyAsync(() -> flushData(settings), io)
                .thenCombine(CompletableFuture.supplyAsync(() -> run(settings, commit), io), CommitWriter::both)
                .thenAccept(then);
    }

    /// See [MountEffect.Settle]. A failed flush fails the next one too, which a commit then reports.
    public static void settle(MountSettings settings, Runnable then) {
        settings.io().execute(() -> {
            try {
                settings.data().flush();
                settings.metadata().flush();
            } catch (DeviceException | RuntimeException e) {
                log.debug("earlier writes cannot be flushed: {}", e.toString());
            }
            then.run();
        });
    }

    private static CommitWritten both(Exception dataError, CommitWritten run) {
        if (dataError == null) return run;
        // Such a flush has not reached the device, so the kernel has dropped nothing. The mount tries again, or begins anew.
        boolean keptOut = dataError instanceof ShutOutException || dataError instanceof FencedException
                || dataError instanceof UnreachableException;
        return new CommitWritten(null, dataError, !keptOut);
    }

    /// @return what went wrong, or null
    private static Exception flushData(MountSettings settings) {
        try {
            settings.data().flushIfWritten();
            return null;
        } catch (DeviceException | RuntimeException e) {
            return e;
        }
    }

    private static CommitWritten inline(MountSettings settings, WriteCommit commit) {
        try {
            var run = commit.items().iterator().hasNext() ? InlineRun.of(commit.items(), commit.transactionSeq(), settings.rid()) : null;
            return new CommitWritten(run, null, false);
        } catch (RuntimeException e) {
            return new CommitWritten(null, e, false);
        }
    }

    private static CommitWritten run(MountSettings settings, WriteCommit commit) {
        var summaryRule = commit.withSummary() ? settings.summaryRule() : null;
        try (var writer = new RunWriter(settings.metadata(), settings.fsid(), commit.transactionSeq(), commit.space(), summaryRule)) {
            for (var item : commit.items()) writer.add(item.key(), item.seq(), item.value());
            var run = writer.finish(settings.rid(), 0);
            settings.metadata().flush();
            return new CommitWritten(run, null, false);
        } catch (DeviceException | RuntimeException e) {
            return new CommitWritten(null, e, false);
        }
    }
}
