package dev.cairn.maintenance.scrub;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/// When the next step of a disk is due. Without a limit of rate a disk reads all the time while the volume is idle, and otherwise for
/// an eighth of the time, so the rate goes by the disk. No clock: instants are those of [System#nanoTime].
final class Pace {
    private static final int RESTS_PER_STEP = 7;
    /// A step that has waited for a lock or a bad sector has not kept the disk as busy.
    private static final Duration REST_MAX = Duration.ofSeconds(3);
    /// Fewer requests in a second come from monitoring, and not from work.
    private static final int WORK_REQUESTS = 8;
    private static final Duration WORK_HOLDS = Duration.ofSeconds(3);

    private long requests;
    private long countedNanos;
    private long idleFromNanos;
    private long dueNanos;
    private boolean othersWork;

    Pace(long nowNanos) {
        countedNanos = nowNanos;
        idleFromNanos = nowNanos;
        dueNanos = nowNanos;
    }

    /// @param total the requests that this node's mount has served so far
    synchronized void countRequests(long total, long nowNanos) {
        boolean works = total - requests >= WORK_REQUESTS;
        if (works) {
            idleFromNanos = nowNanos + WORK_HOLDS.toNanos();
        }
        if (works || nowNanos - countedNanos >= TimeUnit.SECONDS.toNanos(1)) {
            requests = total;
            countedNanos = nowNanos;
        }
    }

    synchronized boolean isIdleHere(long nowNanos) {
        return nowNanos - idleFromNanos >= 0;
    }

    synchronized void othersWork(boolean work) {
        othersWork = work;
    }

    /// Forgets what was read under another limit.
    synchronized void restart(long nowNanos) {
        dueNanos = nowNanos;
    }

    /// @param bytesPerSecond the limit for all disks together; 0: none
    synchronized long restNanos(long bytesPerSecond, long bytes, long beganNanos, long nowNanos) {
        if (bytesPerSecond == 0) {
            return isIdleHere(nowNanos) && !othersWork ? 0 : Math.min(REST_MAX.toNanos(), RESTS_PER_STEP * (nowNanos - beganNanos));
        }
        if (bytes == 0) {
            return 0;
        }
        dueNanos = beganNanos + Math.max(0, dueNanos - beganNanos) + TimeUnit.SECONDS.toNanos(bytes) / bytesPerSecond;
        return Math.max(0, dueNanos - nowNanos);
    }
}
