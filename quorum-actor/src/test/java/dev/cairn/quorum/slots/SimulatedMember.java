package dev.cairn.quorum.slots;

import dev.cairn.quorum.journal.SimulatedVoter;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/// One actor system of a slot: a model of Pekko's membership, in which the real [Joining] decides.
public final class SimulatedMember {
    private final Joining joining;
    private final SimulatedVoter voter;
    /// All members share the list. The oldest one is first, and hosts the server.
    private List<SimulatedMember> cluster = List.of();
    private boolean ended;

    public SimulatedMember(SimulatedVoter voter, long nowNanos) {
        this.voter = voter;
        joining = new Joining(nowNanos);
    }

    public boolean hasEnded() {
        return ended;
    }

    public boolean hostsServer() {
        return !ended && cluster.indexOf(this) == 0;
    }

    public boolean isJoinedWith(SimulatedMember other) {
        return cluster.contains(other);
    }

    /// @param reached this member among them
    public void step(List<SimulatedMember> reached, int majority, long nowNanos) {
        if (cluster.isEmpty()) {
            reached.stream().filter(other -> !other.ended && !other.cluster.isEmpty()).findFirst().ifPresent(seed -> {
                cluster = seed.cluster;
                cluster.removeIf(former -> former.voter == voter);
                cluster.add(this);
            });
        } else if (!cluster.getFirst().ended) {
            joining.serverPlaced(nowNanos);
        }
        switch (joining.tick((int) cluster.stream().filter(reached::contains).count(), majority, voter.leads(), nowNanos)) {
            case FOUND -> cluster = new ArrayList<>(List.of(this));
            case GIVE_UP, GIVE_UP_UNPLACED -> ended = true;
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
