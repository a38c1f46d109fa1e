package dev.cairn.quorum.slots;

import java.time.Duration;
import java.util.List;
import java.util.Set;

/// When a slot founds the volume's cluster, whom it puts out, and when it gives up the one that it is in. No clock, no actor.
///
///     looking for a cluster --another slot has one--> member --too few members for long--> gives up, and looks again
///         '--leads the journal, and nobody has one--> member
///
/// The slot that leads the journal has a majority of the slots behind it, and there is one such slot at a time. So a lone slot
/// founds nothing, whatever its number. Two clusters can still come about: the leader has founded one and is cut off before
/// anybody has joined it, or a slot that would join has not been let in yet. Then the leader's counts, and the others give up theirs.
///
/// Sharding can wait for ever, for a member that has gone or for two that cannot reach each other. The cluster holds nothing that the
/// volume needs, so its members give it up then, too.
final class Joining {
    enum Action { WAIT, FOUND, GIVE_UP, GIVE_UP_UNPLACED }

    /// A cluster that remembers this slot from before lets it in after two seconds or so.
    static final Duration LOOKED = Duration.ofSeconds(3), TOO_FEW = Duration.ofSeconds(6);
    /// Many times as long as a failover on a busy machine.
    static final Duration UNPLACED = Duration.ofSeconds(20);

    /// Longer than [JournalLease#HELD]: who may still answer has no successor.
    static final Duration SILENT = Duration.ofMillis(1_250);

    private Set<?> suspects = Set.of();
    private long since;
    private long placedNanos;

    Joining(long nowNanos) {
        since = nowNanos;
        placedNanos = nowNanos;
    }

    /// Some member hosts the server, which may take any time to start.
    void serverPlaced(long nowNanos) {
        placedNanos = nowNanos;
    }

    /// @param silence towards the journal's leader; null for a slot that does not vote, of which the leader hears nothing
    static boolean isLost(boolean unreachable, Duration silence) {
        return unreachable && (silence == null || silence.compareTo(SILENT) > 0);
    }

    /// Returns the members to put out. A machine that was stopped for a while and goes on finds that it leads and that everybody else has
    /// been silent. So the journal's group is asked first: it answers a leader only. Who was stopped as well has until the second time.
    ///
    /// @param lost at the group's answer; none if it has not answered
    <M> List<M> confirmed(Set<M> lost) {
        var twice = lost.stream().filter(suspects::contains).toList();
        suspects = lost;
        return twice;
    }

    /// @param members  of the cluster that this slot is in, itself included; 0: it is in none
    /// @param majority of the slots that the volume has at present
    /// @param leads    the journal
    Action tick(int members, int majority, boolean leads, long nowNanos) {
        if (members == 0) placedNanos = nowNanos;
        if (nowNanos - placedNanos >= UNPLACED.toNanos()) {
            placedNanos = nowNanos;
            return Action.GIVE_UP_UNPLACED;
        }
        if (members >= majority || leads == members > 0) since = nowNanos;
        long passed = nowNanos - since;
        // The only one who votes has nobody to look for.
        var step = members == 0 && leads && (majority == 1 || passed >= LOOKED.toNanos()) ? Action.FOUND
                : members > 0 && passed >= TOO_FEW.toNanos() ? Action.GIVE_UP : Action.WAIT;
        if (step != Action.WAIT) since = nowNanos;
        return step;
    }
}
