package dev.cairn.transaction.mount;

import dev.cairn.block.DeviceException;
import dev.cairn.block.WritesLostException;
import dev.cairn.proto.AbandonMerge;
import dev.cairn.proto.MergeJob;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.run.MergeRun;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/// The I/O of a merge job that the server has cut.
public final class MergeWorker {
    private static final Logger log = LoggerFactory.getLogger(MergeWorker.class);

    private MergeWorker() {}

    /// @param then called once, on the background thread
    public static void start(MountSettings settings, MergeJob job, Consumer<MountEvent> then) {
        settings.background().execute(() -> then.accept(merge(settings, job)));
    }

    private static MountEvent merge(MountSettings settings, MergeJob job) {
        try {
            var done = MergeRun.merge(job, settings.metadata(), settings.fsid(), settings.summaryRule(), settings.cache().substitutes::found);
            return new MountEvent.MergeEnded(ServerRequest.newBuilder().setCompleteMerge(done)
                    .addAllWrites(settings.chunkIo().chunks().reports()));
        } catch (WritesLostException e) {
            return new MountEvent.WritesLost(e);
        } catch (DeviceException | RuntimeException e) {
            // An orderly stop ends a running merge, too.
            log.atLevel(e instanceof DeviceException && settings.chunkIo().chunks().hasEnded() ? Level.INFO : Level.ERROR)
                    .log("merge job {} is abandoned; its inputs stay as they are: {}", job.getJobId(), e.toString());
            return new MountEvent.MergeEnded(ServerRequest.newBuilder().setAbandonMerge(
                    AbandonMerge.newBuilder().setJobId(job.getJobId()).setWhy(e.toString())));
        }
    }
}
