package dev.cairn.quorum.slots;

import dev.cairn.quorum.journal.SimulatedVoter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// One actor system of a slot: a model of Pekko's membership, in which the real [Joining] decides.
public final class SimulatedMember {
    private final int nr;
    private final Joining joining;
    private final SimulatedVoter voter;
    /// All members share the list. The oldest one is first, and hosts the server.
    private List<SimulatedMember> cluster = List.of();
    private boolean ended;
    /// The cluster that has let this member in. The member hears of it later, or never if it founds a cluster meanwhile.
    private List<SimulatedMember> welcome = List.of();
    private long welcomeNanos;
    private boolean serves;
    private long retaken;

    public SimulatedMember(int nr, SimulatedVoter voter, long nowNanos) {
        this.nr = nr;
        this.voter = voter;
        joining = new Joining(nr, nowNanos);
    }

    public boolean hasEnded() {
        return ended;
    }

    public boolean hostsServer() {
        return !ended && cluster.indexOf(this) == 0;
    }

    public boolean isJoinedWith(SimulatedMember other) {
        return cluster.contains(other) && other.cluster.equals(cluster) && !other.ended;
    }

    /// This member's server claims the journal.
    public void depose(SimulatedMember former) {
        former.serves = false;
        serves = true;
        retaken++;
    }

    private static OptionalInt find(List<SimulatedMember> members, Predicate<SimulatedMember> which) {
        return members.stream().filter(which).mapToInt(member -> member.nr).findFirst();
    }

    private void join(Joining.View view, List<SimulatedMember> reached, Duration lag, long nowNanos) {
        var others = reached.stream().map(other -> other.nr).filter(other -> other != nr).toList();
        if (welcome.isEmpty() && !others.isEmpty()) {
            int contact = joining.contact(view, others);
            reached.stream().filter(other -> other.nr == contact && !other.ended && !other.cluster.isEmpty()).forEach(seed -> {
                welcome = seed.cluster;
                welcomeNanos = nowNanos + lag.toNanos();
                welcome.removeIf(former -> former.voter == voter);
                welcome.add(this);
            });
        } else if (nowNanos >= welcomeNanos) {
            cluster = welcome;
        }
    }

    /// @param reached this member among them
    /// @param lag     of the answers that this member gets from other slots, apart from Raft's
    public void step(List<SimulatedMember> reached, int majority, Duration lag, long nowNanos) {
        var view = new Joining.View(reached.stream().filter(this::isJoinedWith).map(other -> other.nr).collect(Collectors.toSet()),
                majority, find(reached, other -> voter.follows(other.voter)),
                find(reached, other -> lag.isZero() && other.nr != nr && other.serves && other.hostsServer()), retaken);
        var action = joining.tick(view, nowNanos);
        if (cluster.isEmpty()) {
            join(view, reached, lag, nowNanos);
        } else if (isJoinedWith(cluster.getFirst())) {
            joining.serverPlaced();
        }
        switch (action) {
            case FOUND -> cluster = new ArrayList<>(List.of(this));
            case GIVE_UP, GIVE_UP_APART, GIVE_UP_UNPLACED, GIVE_UP_DEPOSED -> ended = true;
            case WAIT -> {}
        }
        boolean groupAnswers = voter.leads() && reached.size() >= majority;
        var lost = cluster.stream()
                .filter(other -> groupAnswers && Joining.isLost(!reached.contains(other), voter.silence(other.voter, nowNanos)));
        for (var dead : joining.confirmed(lost.collect(Collectors.toSet()))) {
            dead.ended = true;
            cluster.remove(dead);
        }
    }
}
