package dev.cairn.tier.copy;

import dev.cairn.proto.PointProgress;
import dev.cairn.text.Reason;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.TierContext;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Counts the work on one restore point, for `cairn tier status` and the agent's log. All threads of an upload call it.
@NullMarked
final class PointMeter {
    private static final Logger LOG = LoggerFactory.getLogger(PointMeter.class);
    private static final long PUBLISH_EVERY_SECONDS = 5;
    private static final long LOG_EVERY_SECONDS = 60;

    private final TierContext context;
    private final PointProgress.Builder progress;
    private long loggedSeconds;

    PointMeter(TierContext context, long startedSeconds) {
        this.context = context;
        progress = PointProgress.newBuilder().setStartedSec(startedSeconds).setUpdatedSec(startedSeconds);
    }

    synchronized void described() {
        progress.setFiles(progress.getFiles() + 1);
        publishIfDue();
    }

    synchronized void lacks(long bytes) {
        progress.setLackingBytes(progress.getLackingBytes() + bytes);
    }

    /// A part that is sent again is counted again, so the sum is capped.
    synchronized void uploaded(long bytes) {
        progress.setUploadedBytes(Math.min(progress.getLackingBytes(), progress.getUploadedBytes() + bytes));
        publishIfDue();
    }

    private void publishIfDue() {
        long now = context.nowSeconds();
        if (Math.abs(now - progress.getUpdatedSec()) < PUBLISH_EVERY_SECONDS) {
            return;
        }
        var published = progress.setUpdatedSec(now).build();
        if (Math.abs(now - loggedSeconds) >= LOG_EVERY_SECONDS) {
            loggedSeconds = now;
            LOG.info("{}", PointFile.describe(published));
        }
        try {
            new PointFile(context.state()).writeProgress(published);
        } catch (IOException e) {
            LOG.warn("the restore point goes on, but the status cannot show its progress: {}", Reason.of(e));
        }
    }
}
