package dev.cairn.quorum.journal;

import dev.cairn.block.SlotMark;
import java.util.Collection;
import java.util.Optional;

/// Decides what a slot may promise to the others, from one start of its Raft peer to its end. Raft assumes a disk that never fails
/// and never forgets; these rules cover the disks that do. No clock, no I/O: [PeerGate] applies them to Ratis' messages.
///
///     start --files hold all that the mark says--> VOTING
///       '--files missing or older--> SURVEYING --all others answered--> RECOVERING --has their log--> next start
///     any phase --a write failed--> FAILED --the disk works--> next start
///
/// A slot that has lost files no longer knows its votes and acknowledgements. The survey bounds both: it cannot have voted in a
/// later term, or acknowledged a later entry, than some other slot has seen.
/// Once it has their log, it records a vote in the highest term, so that it cannot vote twice.
final class SlotCore {
    enum Phase { VOTING, SURVEYING, RECOVERING, FAILED }

    /// What a slot holds.
    ///
    /// @param lost it has lost files and has not recovered yet
    record Holding(long term, LogPosition last, boolean lost) {}

    private static final int TICKS_WITHOUT_LEADER_MAX = 40;

    private final LogPosition marked;
    private final LogPosition lastAtStart;
    private Phase phase;
    private long termFloor;
    private int ticksWithoutLeader;
    private LogPosition target = LogPosition.NONE;

    /// @param files empty if the slot has no journal directory
    /// @param mark  empty if the slot has never run
    SlotCore(Optional<Holding> files, Optional<SlotMark> mark) {
        marked = mark.map(found -> new LogPosition(found.entryTerm(), found.entryIndex())).orElse(LogPosition.NONE);
        lastAtStart = files.map(Holding::last).orElse(LogPosition.NONE);
        long markedTerm = mark.map(SlotMark::term).orElse(0L);
        boolean lost = files.map(found -> found.lost || found.term < markedTerm || found.last.isBefore(marked)).orElse(mark.isPresent());
        phase = lost ? Phase.SURVEYING : Phase.VOTING;
    }

    synchronized Phase phase() {
        return phase;
    }

    /// Memory and disk may differ from now on, so only a new start can tell what the slot has.
    synchronized void diskFailed() {
        phase = Phase.FAILED;
    }

    /// Ends the survey if the answers are certain to include every committed entry.
    ///
    /// @param slots      of the volume, including this one
    /// @param answers    of the other slots, given since this start
    /// @param acceptLoss the operator wants the best journal that is left, even if it lacks entries
    synchronized void surveyed(int slots, Collection<Holding> answers, boolean acceptLoss) {
        // All must answer: a single leader or candidate may still be counting a promise that this slot has forgotten.
        if (phase != Phase.SURVEYING || answers.size() < slots - 1) {
            return;
        }
        var trusted = answers.stream().filter(answer -> acceptLoss || !answer.lost).toList();
        var best = trusted.stream().map(Holding::last).reduce(LogPosition.NONE, LogPosition::max);
        boolean majorityLost = slots - trusted.size() > slots / 2;
        if (!acceptLoss && (majorityLost || best.isBefore(marked))) {
            return;
        }
        termFloor = answers.stream().mapToLong(Holding::term).max().orElse(0);
        target = best;
        phase = Phase.RECOVERING;
    }

    /// A deposed leader must not find a majority in a slot that has forgotten electing its successor.
    ///
    /// @return whether this slot may follow that leader
    synchronized boolean hearLeader(long leaderTerm) {
        boolean follows = phase == Phase.VOTING || (phase == Phase.RECOVERING && leaderTerm >= termFloor);
        if (follows) {
            ticksWithoutLeader = 0;
        }
        return follows;
    }

    /// A survey can go out of date: a leader may crash before it has fsynced entries that it has shown to this slot. No candidate
    /// is good enough then.
    ///
    /// @return whether the recovery has stalled, and must begin again with a new start
    synchronized boolean tick() {
        return phase == Phase.RECOVERING && ++ticksWithoutLeader > TICKS_WITHOUT_LEADER_MAX;
    }

    /// Entries in Ratis' cache do not count, though Ratis confirms them when a leader sends them twice.
    synchronized boolean mayAcknowledge(long index, long fsyncedIndex) {
        return phase != Phase.FAILED && index <= fsyncedIndex;
    }

    /// A recovering slot supports only a candidate that has all that the survey found. Two slots would never get a leader otherwise.
    synchronized boolean mayVote(long term, LogPosition candidateLast) {
        return phase == Phase.VOTING || (phase == Phase.RECOVERING && term > termFloor && !candidateLast.isBefore(target));
    }

    synchronized boolean mayStandForElection() {
        return phase == Phase.VOTING;
    }

    /// Whether Raft's own rules suffice again, once the slot has recorded a vote in [#termFloor]. Its old files may be enough:
    /// if they are ahead of all others, it would refuse every candidate and wait for a leader for ever.
    ///
    /// @param committed the latest committed entry that this slot has fsynced
    synchronized boolean hasRecovered(LogPosition committed) {
        return phase == Phase.RECOVERING && !committed.max(lastAtStart).isBefore(target);
    }

    /// The latest term in which this slot may have cast a vote that it has forgotten.
    synchronized long termFloor() {
        return termFloor;
    }

    /// A message proves only that the logs agree up to its own last entry. Ratis 3.3 takes "no previous entry" for entry 0.
    ///
    /// @param previousIndex -1 if the message names no previous entry
    static long provenCommitIndex(long leaderCommit, long previousIndex, int entries) {
        return Math.min(leaderCommit, previousIndex + entries);
    }
}
