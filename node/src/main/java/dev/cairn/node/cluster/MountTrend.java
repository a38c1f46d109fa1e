package dev.cairn.node.cluster;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// The conditions that follow from a mount's counters over time. It has no clock and does no I/O.
@NullMarked
public final class MountTrend {
    private static final Duration COMMIT_WINDOW = Duration.ofMinutes(5);
    private static final Duration COMMIT_SLOW = Duration.ofSeconds(5);
    /// A single commit that has waited through an outage is no trend.
    private static final int SLOW_COMMITS_MIN = 5;
    private static final Duration LOSS_SHOWN_FOR = Duration.ofHours(1);

    /// The counters begin anew with each mount.
    public record Counts(long atNanos, long commits, Duration commitTime, long lostLocks) {}

    private final Deque<Counts> steps = new ArrayDeque<>();
    private Counts last = new Counts(0, 0, Duration.ZERO, 0);

    public List<Condition> observe(Counts now) {
        steps.removeIf(step -> now.atNanos - step.atNanos > LOSS_SHOWN_FOR.toNanos());
        steps.add(new Counts(now.atNanos, now.commits - last.commits, now.commitTime.minus(last.commitTime),
                Math.max(0, now.lostLocks - last.lostLocks)));
        last = now;
        var found = new ArrayList<Condition>();
        long lostLocks = steps.stream().mapToLong(Counts::lostLocks).sum();
        if (lostLocks > 0) {
            found.add(new Condition(Name.LOCKS_LOST, "file locks that programs have lost within the last hour: " + lostLocks));
        }
        var slow = steps.stream().filter(step -> step.commits > 0 && now.atNanos - step.atNanos <= COMMIT_WINDOW.toNanos())
                .map(step -> step.commitTime.dividedBy(step.commits)).filter(time -> time.compareTo(COMMIT_SLOW) > 0).toList();
        if (slow.size() >= SLOW_COMMITS_MIN) {
            found.add(new Condition(Name.COMMIT_SLOW,
                    "%d commits of the last five minutes were slow, and took up to %d s".formatted(slow.size(),
                            Collections.max(slow).toSeconds())));
        }
        return found;
    }
}
