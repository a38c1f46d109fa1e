package dev.cairn.transaction.mount;

import dev.cairn.proto.SpaceReport;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;

/// How a mount is doing, for `cairn status`, `/health` and metrics; published a few times a second.
///
/// @param serving         registered with a server, the lease is valid, nothing has failed
/// @param leaseEndNanos   until when the mount's locks count, as [System#nanoTime]
/// @param failure         why the mount has stopped working for good, or null
/// @param commitFailure   why the last commit failed (it is tried again), or null
/// @param transactionSeq  the open transaction
/// @param dirtyHeapBytes  memory that uncommitted items take
/// @param waits           what operations, commits and locks that others want wait for
/// @param slowDownPercent how many of a hundred allocating operations are delayed because merging lags behind
/// @param locks           cluster locks that this mount holds
/// @param space           what `statfs(2)` and `cairn df` on this mount say; empty before it is registered
public record MountStatus(long rid, long term, boolean serving, long leaseEndNanos, String failure, String commitFailure, long transactionSeq,
                          long dirtyHeapBytes, List<Wait> waits, int slowDownPercent, int locks, SpaceReport space, Durability durability) {
    /// Both times are those of [System#nanoTime].
    ///
    /// @param lastCommitNanos when the last commit with changes began
    /// @param untilNanos      all changes before this time are durable
    public record Durability(OptionalLong lastCommitNanos, OptionalLong untilNanos) {
        static final Durability UNKNOWN = new Durability(OptionalLong.empty(), OptionalLong.empty());
    }

    /// @param who    the operation that has waited longest, or "commit"
    /// @param what   it waits for
    /// @param number of those who wait for the same
    public record Wait(String who, String what, int number, Duration lasts) {
        /// "setxattr has waited for 34 s for a commit to pass, and 11 more with it".
        public String text() {
            var others = number > 1 ? ", and %d more with it".formatted(number - 1) : "";
            return "%s has waited for %d s for %s%s".formatted(who, lasts.toSeconds(), what, others);
        }
    }

    public static MountStatus unknown(long rid) {
        return new MountStatus(rid, 0, false, System.nanoTime(), null, null, 0, 0, List.of(), 0, 0, SpaceReport.getDefaultInstance(),
                Durability.UNKNOWN);
    }
}
