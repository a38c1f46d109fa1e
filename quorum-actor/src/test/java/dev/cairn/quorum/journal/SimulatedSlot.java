package dev.cairn.quorum.journal;

import dev.cairn.block.SlotMark;
import dev.cairn.quorum.journal.SimulatedGroup.Fault;
import dev.cairn.quorum.journal.SlotCore.Holding;
import dev.cairn.quorum.journal.SlotCore.Phase;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/// One process of a slot: a small Raft with Ratis' habits (it works from its cache and fsyncs later), ruled by the real [SlotCore].
/// An entry is just its term: with the index, that identifies it as long as each term has one leader.
final class SimulatedSlot {
    /// What a power cut leaves.
    record Files(long term, int votedFor, List<Long> log, boolean recovering) {
        static final Files EMPTY = new Files(0, -1, List.of(), false);
    }

    /// What outlives a process.
    static final class Disk {
        Optional<Files> files = Optional.empty();
        Optional<SlotMark> mark = Optional.empty();
        boolean failing;
    }

    private static final int IMAGE_FROM_ENTRIES = 3;

    final SlotCore core;
    private final SimulatedGroup group;
    private final int self;
    private final Disk disk;
    private final List<Long> log;
    private final Set<Integer> votes = new TreeSet<>();
    private final Map<Integer, Integer> matched = new TreeMap<>();
    private final Map<Integer, Integer> next = new TreeMap<>();
    private final Map<Integer, Holding> answers = new TreeMap<>();
    private long term;
    private int votedFor;
    private int fsynced;
    private int committed = -1;
    private boolean leads;

    SimulatedSlot(SimulatedGroup group, int self, Disk disk) {
        this.group = group;
        this.self = self;
        this.disk = disk;
        var files = disk.files.orElse(Files.EMPTY);
        term = files.term;
        votedFor = files.votedFor;
        log = new ArrayList<>(files.log);
        fsynced = log.size() - 1;
        boolean ignoresMark = group.has(disk.files.isEmpty() ? Fault.EMPTY_SLOT_VOTES : Fault.OLDER_FILES_VOTE);
        boolean recovering = files.recovering && !group.has(Fault.RESTART_ENDS_RECOVERY);
        core = new SlotCore(disk.files.map(_ -> new Holding(term, last(), recovering)), ignoresMark ? Optional.empty() : disk.mark);
        disk.files = Optional.of(new Files(term, votedFor, files.log, core.phase() == Phase.SURVEYING));
        if (disk.mark.isEmpty() || (ignoresMark && !recovering)) disk.mark = Optional.of(SlotMark.STARTED);
    }

    private LogPosition at(int index) {
        return index < 0 ? LogPosition.NONE : new LogPosition(log.get(index), index);
    }

    private LogPosition last() {
        return at(log.size() - 1);
    }

    int committed() {
        return committed;
    }

    boolean leads() {
        return leads && core.phase() != Phase.FAILED;
    }

    private Files stored() {
        return disk.files.orElseThrow();
    }

    private boolean store(List<Long> entries) {
        if (!disk.failing) disk.files = Optional.of(new Files(term, votedFor, List.copyOf(entries), stored().recovering));
        else if (!group.has(Fault.FULL_DISK_ACKNOWLEDGES)) core.diskFailed();
        return !disk.failing;
    }

    private boolean storeVote() {
        return group.has(Fault.VOTE_NOT_SYNCED) || store(stored().log);
    }

    private void fsync() {
        if (store(log)) fsynced = log.size() - 1;
    }

    private boolean accepts(long seen) {
        if (seen <= term) return seen == term;
        term = seen;
        votedFor = -1;
        leads = false;
        votes.clear();
        return storeVote();
    }

    void stand() {
        if (leads || !(core.mayStandForElection() || group.has(Fault.RECOVERING_SLOT_STANDS)) || !accepts(term + 1)) return;
        votedFor = self;
        if (!storeVote()) return;
        votes.add(self);
        long asked = term;
        var last = last();
        for (int other : group.others(self)) group.send(self, other, slot -> slot.vote(self, asked, last));
    }

    private void vote(int candidate, long asked, LogPosition last) {
        if (!(core.mayVote(asked, last) || group.has(Fault.RECOVERING_SLOT_VOTES)) || !accepts(asked)) return;
        if (last.isBefore(last()) || (votedFor >= 0 && votedFor != candidate)) return;
        votedFor = candidate;
        if (storeVote()) group.send(self, candidate, slot -> slot.voted(self, asked));
    }

    private void voted(int voter, long asked) {
        if (asked != term || leads || votes.isEmpty()) return;
        votes.add(voter);
        if (votes.size() < group.majority()) return;
        leads = true;
        group.elected(self, term, log);
        matched.clear();
        for (int other : group.others(self)) next.put(other, log.size());
        write();
    }

    void write() {
        if (!leads()) return;
        log.add(term);
        for (int other : group.others(self)) replicate(other);
        fsync();
    }

    private void replicate(int other) {
        int first = next.get(other);
        var previous = at(first - 1);
        // A heartbeat, some entries, or an image of everything that is committed.
        boolean image = committed - first >= IMAGE_FROM_ENTRIES && group.chance(2);
        int end = image ? committed + 1 : group.chance(4) ? first : Math.min(log.size(), first + 2);
        var append = new Append(self, term, previous, List.copyOf(log.subList(first, end)), committed, image);
        group.send(self, other, slot -> slot.append(append));
    }

    private record Append(int leader, long term, LogPosition previous, List<Long> entries, int committed, boolean image) {}

    private void append(Append sent) {
        if (!core.hearLeader(sent.term) && !group.has(Fault.RECOVERING_SLOT_FOLLOWS_ANYBODY)) return;
        int previous = (int) sent.previous.index();
        if (!accepts(sent.term) || previous >= log.size() || !at(previous).equals(sent.previous)) {
            answer(sent, false, Math.max(-1, Math.min(previous, log.size()) - 1));
            return;
        }
        votes.clear();
        boolean truncated = false;
        int index = previous;
        for (long entry : sent.entries) {
            if (++index < log.size() && log.get(index) != entry) {
                group.require(index > committed, "a committed entry is replaced");
                log.subList(index, log.size()).clear();
                fsynced = Math.min(fsynced, index - 1);
                truncated = true;
            }
            if (index == log.size()) log.add(entry);
        }
        boolean early = (truncated && group.has(Fault.ACKNOWLEDGES_BEFORE_FSYNC_AFTER_TRUNCATION))
                || (disk.failing && group.has(Fault.FULL_DISK_ACKNOWLEDGES));
        if (sent.image && group.has(Fault.IMAGE_NOT_SYNCED)) {
            // The old files are deleted, and the new one is in the page cache.
            if (store(List.of())) fsynced = index;
        } else if (!early && index > fsynced && !group.chance(4)) {
            fsync();
        }
        int proven = group.has(Fault.NO_PREVIOUS_IS_ENTRY_0) ? Math.max(previous, 0) : previous;
        commit((int) Math.min(fsynced, SlotCore.provenCommitIndex(sent.committed, proven, sent.entries.size())));
        if (early || core.mayAcknowledge(index, fsynced)) answer(sent, true, index);
    }

    private void answer(Append sent, boolean success, int index) {
        long now = term;
        group.send(self, sent.leader, slot -> {
            if (slot.accepts(now) && slot.leads() && sent.term == now) slot.answered(self, success, index);
        });
    }

    private void answered(int follower, boolean success, int index) {
        next.put(follower, index + 1);
        if (success) {
            matched.merge(follower, index, Math::max);
            long copies = 1 + matched.values().stream().filter(match -> match >= index).count();
            if (copies >= group.majority() && index <= fsynced && at(index).term() == term) commit(index);
        }
        if (index + 1 < log.size()) replicate(follower);
    }

    private void commit(int index) {
        for (; committed < index; committed++) group.applied(committed + 1, log.get(committed + 1), term);
    }

    /// The work of [PeerKeeper].
    ///
    /// @return whether the peer has to start again
    boolean tick() {
        if (disk.failing) return false;
        if (core.phase() == Phase.SURVEYING) {
            for (int other : group.others(self)) group.send(self, other, slot -> slot.answerSurvey(this));
        }
        boolean recovered = core.hasRecovered(at(committed));
        if (recovered) {
            boolean spendsVote = term <= core.termFloor() && !group.has(Fault.RECOVERED_SLOT_VOTES_TWICE);
            disk.files = Optional.of(new Files(spendsVote ? core.termFloor() : term, spendsVote ? self : votedFor, stored().log, false));
        }
        if (recovered || core.phase() == Phase.VOTING) {
            var mark = recovered ? SlotMark.STARTED : disk.mark.orElseThrow();
            var entry = at(committed).max(new LogPosition(mark.entryTerm(), mark.entryIndex()));
            disk.mark = Optional.of(new SlotMark(stored().term, entry.term(), entry.index(), SlotMark.Health.SOUND));
        }
        return recovered || core.tick() || (core.phase() == Phase.FAILED && !group.has(Fault.FAILED_SLOT_STAYS_OUT));
    }

    private void answerSurvey(SimulatedSlot asker) {
        var holding = new Holding(term, last(), !core.mayStandForElection());
        group.send(self, asker.self, _ -> {
            asker.answers.put(self, holding);
            asker.core.surveyed(group.size(), asker.answers.values(), false);
        });
    }
}
