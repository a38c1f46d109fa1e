package dev.cairn.trees.mirror;

import java.io.IOException;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A failure that the next pull would meet again, so the target raises `mirror-broken` at once. A source that cannot be reached may
/// come back, and `--warn-after` says how long that may take.
@NullMarked
final class PullObstacle extends IOException {
    private static final long serialVersionUID = 1;
    /// ssh has one exit code for all of its failures.
    private static final Pattern SSH_REFUSAL = Pattern.compile("Permission denied \\(|Host key verification failed");
    private static final int RECORDED_CHARS_MAX = 600;

    PullObstacle(String message) {
        super(message);
    }

    /// Puts a pull's failure into the mirror's record, if it needs an operator.
    static void record(MirrorTarget target, IOException failure, String why) throws IOException {
        var record = target.record();
        boolean lasts = Stream.<Throwable>iterate(failure, Objects::nonNull, Throwable::getCause).anyMatch(PullObstacle.class::isInstance)
                || record.getPlanFailed() || SSH_REFUSAL.matcher(why).find() || target.volume.freeBytes() < FrameRules.CHUNK_BYTES;
        if (lasts && !MirrorPhases.isPromoted(record)) {
            target.save(record.toBuilder().setObstacle(why.substring(0, Math.min(why.length(), RECORDED_CHARS_MAX))).build());
        }
    }
}
