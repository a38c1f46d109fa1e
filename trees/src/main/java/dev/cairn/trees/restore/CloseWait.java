package dev.cairn.trees.restore;

import dev.cairn.util.Poll;
import java.io.IOException;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// Waits for programs to close files. The kernel reports a close late, and many programs open a file only for a moment. The waits
/// share one budget, so that thousands of files which stay open do not take hours.
@NullMarked
final class CloseWait {
    private static final Duration EVERY = Duration.ofMillis(5);

    private final Duration forOneFile;
    private Duration left;

    CloseWait(Duration forOneFile, Duration inAll) {
        this.forOneFile = forOneFile;
        left = inAll;
    }

    /// Whether the attempt has found the file closed in time. Even without a budget it is repeated once.
    boolean untilClosed(Poll.Attempt<Boolean, IOException> attempt) throws IOException {
        if (attempt.run()) {
            return true;
        }
        long beganNanos = System.nanoTime();
        boolean isClosed = new Poll(left.isPositive() ? forOneFile : EVERY, EVERY).until(attempt);
        // Files that do get closed cost nothing, or a busy tree would use the budget up.
        left = isClosed ? left : left.minusNanos(System.nanoTime() - beganNanos);
        return isClosed;
    }
}
