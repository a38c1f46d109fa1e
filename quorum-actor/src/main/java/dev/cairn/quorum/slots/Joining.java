package dev.cairn.quorum.slots;

import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;

/// When a slot founds the volume's cluster, which one it joins, whom it puts out, and when it begins anew. No clock, no actor.
///
///     looking for a cluster --is let in--> member --the cluster disagrees with the journal--> gives up, and looks again
///         '--leads the journal, and nobody has one--> member
///
/// **The cluster of the journal's leader counts.** That slot has a majority behind it, so only that slot founds a cluster. Two can still
/// come about when a join is slow, and Pekko can wait for ever for a member that has gone. A cluster holds nothing that the volume
/// needs, so a slot replaces its actor system then, whatever the reason is.
///
/// A new actor system costs seconds of CPU time. So all times here count only while this slot gets to run.
final class Joining {
    enum Action {
        WAIT(""),
        FOUND(""),
        GIVE_UP("has not been joined with a majority of the slots"),
        GIVE_UP_APART("has not been joined with the journal's leader"),
        GIVE_UP_UNPLACED("has been in a cluster that places no server"),
        GIVE_UP_DEPOSED("has competed with another server for the journal");

        final String reason;

        Action(String reason) {
            this.reason = reason;
        }
    }

    /// What a slot knows at one tick. The numbers are those of slots.
    ///
    /// @param joined  members that answer this slot and have seen its gossip, and this slot; none while it is in no cluster. That a
    ///                member's slot runs proves nothing, because the slot may be in another cluster by now
    /// @param leader  of the journal
    /// @param serving another slot that says that it has the server
    /// @param retaken how often this slot has taken the journal back from another server
    record View(Set<Integer> joined, int majority, OptionalInt leader, OptionalInt serving, long retaken) {}

    static final Duration TICK = Duration.ofMillis(200);
    /// A cluster that remembers this slot from before lets it in after two seconds or so.
    static final Duration LOOKED = Duration.ofSeconds(3), TOO_FEW = Duration.ofSeconds(6);
    /// Several times as long as a leader takes to replace its actor system and to join.
    static final Duration APART = Duration.ofSeconds(15);
    /// The members of other clusters have given up by then, so this slot's own actor system is in the way.
    static final Duration ALONE = APART.multipliedBy(2);
    /// Many times as long as a failover on a busy machine.
    static final Duration UNPLACED = Duration.ofSeconds(20);
    /// Longer than [JournalLease#HELD]: who may still answer has no successor.
    static final Duration SILENT = Duration.ofMillis(1_250);
    /// A server takes the journal once at its start, and once more if its predecessor has not ended yet. A third time shows a rival.
    static final int RETAKES_MAX = 2;
    private static final Duration RETAKES_FORGOTTEN = Duration.ofMinutes(1);
    /// Pekko ignores the answer of a slot that it has asked before the latest one.
    private static final Duration ASK_EACH = Duration.ofSeconds(1);

    private final int self;
    private Set<?> suspects = Set.of();
    private long tickedNanos;
    /// The clock of the times below, each of which says since when its state has lasted.
    private long runNanos;
    private long lookingNanos, tooFewNanos, apartNanos, unplacedNanos, retakenNanos;
    private boolean wasMember, led;
    private long retaken, retakenBefore;

    Joining(int self, long nowNanos) {
        this.self = self;
        tickedNanos = nowNanos;
    }

    /// Some member hosts the server, which may take any time to start.
    void serverPlaced() {
        unplacedNanos = runNanos;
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

    /// The slot that this one asks to let it in.
    ///
    /// @param others take turns while neither a leader nor a server is known elsewhere; not empty
    int contact(View view, List<Integer> others) {
        int leader = view.leader.orElse(self);
        return leader != self ? leader : view.serving.orElse(others.get(Math.floorMod(runNanos / ASK_EACH.toNanos(), others.size())));
    }

    /// Whether a majority is behind this slot's cluster, directly or through the leader. Otherwise the others may have their own server.
    boolean hasBacking(View view) {
        return view.joined.size() >= view.majority
                || view.leader.stream().anyMatch(leader -> leader != self && view.joined.contains(leader));
    }

    Action tick(View view, long nowNanos) {
        runNanos += Math.min(nowNanos - tickedNanos, 2 * TICK.toNanos());
        tickedNanos = nowNanos;
        boolean member = !view.joined.isEmpty(), leads = view.leader.equals(OptionalInt.of(self));
        boolean withLeader = !leads && view.leader.stream().anyMatch(view.joined::contains);
        boolean changed = member != wasMember || leads != led;
        wasMember = member;
        led = leads;

        // The server of a second cluster would depose one that works.
        if (member || !leads || view.serving.isPresent()) lookingNanos = runNanos;
        if (changed || hasBacking(view)) tooFewNanos = runNanos;
        if (changed || withLeader || leads || view.leader.isEmpty()) apartNanos = runNanos;
        if (!member) unplacedNanos = runNanos;
        if (view.retaken != retaken) retakenNanos = runNanos;
        retaken = view.retaken;
        if (!member || lasts(retakenNanos, RETAKES_FORGOTTEN)) retakenBefore = retaken;

        // The only one who votes has nobody to look for.
        if (!member && leads && (view.majority == 1 || lasts(lookingNanos, LOOKED))) {
            lookingNanos = runNanos;
            return Action.FOUND;
        }
        // The leader gives way last, to a rival of an earlier version.
        if (retaken - retakenBefore > (leads ? 2 * RETAKES_MAX : RETAKES_MAX)) return Action.GIVE_UP_DEPOSED;
        if (lasts(unplacedNanos, UNPLACED)) return Action.GIVE_UP_UNPLACED;
        if (lasts(apartNanos, member ? APART : ALONE)) return Action.GIVE_UP_APART;
        return (member || leads) && lasts(tooFewNanos, leads ? ALONE : TOO_FEW) ? Action.GIVE_UP : Action.WAIT;
    }

    private boolean lasts(long sinceNanos, Duration time) {
        return runNanos - sinceNanos >= time.toNanos();
    }
}
