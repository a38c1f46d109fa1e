package dev.cairn.quorum.server.persistence;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DiskStamp;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.HistoryText;
import dev.cairn.quorum.history.NewHistory;
import dev.cairn.quorum.state.ServerState;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Chooses the state with which a stopped cluster goes on. A state wins only if the [HistoryRule] finds the other one's files in it.
/// Between states of which neither has the other's, the operator chooses. No clock, no I/O.
@NullMarked
public final class RecoveryChoice {
    /// More events than one batch has, and fewer than a recovery skips.
    private static final long BATCH_EVENTS_MAX = 1 << 16;

    private record Candidate(StoredReplica replica, JournalPoint point, HistoryRule rule) {
        Candidate(StoredReplica replica, ByteString disk) {
            this(replica, replica.point(disk), HistoryRule.of(replica.state()));
        }

        boolean covers(Candidate other) {
            return rule.hasFilesOf(other.point) || (rule.isOwn(other.point) && other.point.getDisk().isEmpty());
        }

        boolean beats(Candidate other) {
            return covers(other) && !(other.covers(this) && other.isNewerThan(this));
        }

        /// The files of a deposed server's slot may end with a batch that never counted, so the term decides between close ones.
        boolean isNewerThan(Candidate other) {
            if (!rule.isOwn(other.point)) {
                return rule.isInLineage(other.point);
            }
            long events = point.getEventNr() - other.point.getEventNr();
            long terms = Math.abs(events) < BATCH_EVENTS_MAX ? replica.state().term() - other.replica.state().term() : 0;
            return terms > 0 || (terms == 0 && events > 0);
        }
    }

    private final List<DiskEvidence> disks;
    private final List<JournalPoint> points;
    private final Set<String> givenUp;
    /// The states that no other one beats.
    private final List<Candidate> heads = new ArrayList<>();

    /// @param slot    the journal in the machine's state directory
    /// @param givenUp names of histories
    public RecoveryChoice(List<DiskEvidence> disks, Optional<StoredReplica> slot, Set<String> givenUp) {
        this.disks = List.copyOf(disks);
        this.givenUp = givenUp;
        points = DiskEvidence.points(disks);
        disks.forEach(disk -> disk.replica().ifPresent(replica -> consider(new Candidate(replica, disk.uuid()))));
        slot.map(replica -> new Candidate(replica, ByteString.EMPTY))
                .filter(candidate -> heads.isEmpty() || candidate.rule.unbacked(points).isEmpty()).ifPresent(this::consider);
    }

    /// The state with which an only slot goes on at a new address. A backup of its journal that is only seconds old passes the rule,
    /// and the new slot has no mark that would show it.
    public static ServerState atNewAddress(List<DiskEvidence> disks, StoredReplica slot) {
        var notOlder = disks.stream()
                .filter(disk -> disk.replica().filter(replica -> replica.state().term() >= slot.state().term()).isPresent()).toList();
        return new RecoveryChoice(notOlder, Optional.of(slot), Set.of()).chosen().state();
    }

    private void consider(Candidate next) {
        if (heads.stream().noneMatch(head -> head.beats(next))) {
            heads.removeIf(next::beats);
            heads.add(next);
        }
    }

    /// No other method may be called without a journal.
    public boolean hasJournal() {
        return !heads.isEmpty();
    }

    /// A restored state directory or a recovery by version 0.4 splits a history without naming the parts.
    private String name(Candidate head) {
        boolean split = heads.stream().filter(other -> head.rule.isOwn(other.point)).count() > 1;
        return head.rule.name() + (split ? "-" + (heads.indexOf(head) + 1) + "-" + head.point.getEventNr() : "");
    }

    /// With nothing to choose, the history's name means only what the disks have beyond its journal.
    private boolean isOnlyHistory() {
        return heads.size() == 1 && points.stream().allMatch(heads.getFirst().rule::isInLineage);
    }

    /// The name that gives up what a disk has beyond the chosen state, and keeps that state.
    private String nameBeyond(JournalPoint point) {
        return best().rule.name(point) + (best().rule.isOwn(point) && !isOnlyHistory() ? "-rest" : "");
    }

    private List<Candidate> kept() {
        return heads.stream().filter(head -> !isDropped(head)).toList();
    }

    private boolean isDropped(Candidate head) {
        return givenUp.contains(name(head)) && !isOnlyHistory();
    }

    private Candidate best() {
        return kept().isEmpty() ? heads.getFirst() : kept().getFirst();
    }

    /// Counts only while there are no [#rivals].
    public StoredReplica chosen() {
        return best().replica;
    }

    private boolean isGivenUp(JournalPoint point) {
        return givenUp.contains(nameBeyond(point))
                || heads.stream().anyMatch(head -> isDropped(head) && head.rule.contains(point));
    }

    /// The disks that are further than any state which can be read.
    private Stream<JournalPoint> beyondJournals() {
        return best().rule.admit(points, this::isGivenUp).conflicts().stream()
                .filter(point -> heads.stream().noneMatch(head -> head.rule.contains(point)));
    }

    /// By name, the histories of which the operator has to give up all but one. Empty if there is nothing to choose.
    public SortedMap<String, String> rivals() {
        var rivals = new TreeMap<String, String>();
        var rule = best().rule;
        var strangers = beyondJournals().filter(point -> !rule.isInLineage(point)).collect(Collectors.groupingBy(rule::name));
        if (kept().size() != 1 || !strangers.isEmpty()) {
            strangers.forEach((name, seen) -> rivals.put(name, new HistoryText(rule).others(seen) + ", whose journal is on other disks"));
            heads.forEach(head -> rivals.put(name(head), describe(head)));
        }
        return rivals;
    }

    private String describe(Candidate head) {
        var own = points.stream().filter(point -> head.rule.isOwn(point) && head.rule.contains(point)
                && (heads.size() == 1 || point.getSource() != JournalPoint.Source.UNSTAMPED)).map(JournalPoint::getPath).toList();
        return HistoryText.describe(name(head), head.point, own);
    }

    /// The chosen history, for an operator.
    public String describe() {
        return describe(best());
    }

    /// The histories that are given up, for an operator.
    public List<String> losses() {
        var strangers = points.stream().filter(point -> isGivenUp(point) && heads.stream().noneMatch(head -> head.rule.contains(point)));
        return Stream.concat(heads.stream().filter(this::isDropped).map(this::describe),
                Stream.of(new HistoryText(best().rule).others(strangers.toList()))).filter(text -> !text.isEmpty()).toList();
    }

    private Optional<DiskEvidence> disk(VolumeDevice device) {
        return disks.stream().filter(disk -> disk.uuid().equals(device.getUuid())).findFirst();
    }

    /// The disks with copies that are not among the given ones. They may have a later state.
    public List<VolumeDevice> absent() {
        var map = chosen().state().chunks();
        return map.devices().stream().filter(device -> disk(device).isEmpty() && Stream.of(Role.values())
                .flatMap(space -> map.chunks(space).stream()).anyMatch(chunk -> chunk.isOn(device.getNr()))).toList();
    }

    /// What shows that the volume has come further than the chosen state. Blocks of that state may have been used again then.
    public Optional<String> outdated() {
        if (chosen().damaged()) {
            return Optional.of("both copies of a later part of the journal are damaged");
        }
        var ahead = beyondJournals().toList();
        if (!ahead.isEmpty()) {
            return Optional.of("the disks have " + new HistoryText(best().rule).others(ahead));
        }
        // Without a stamp only the generation shows it, which is a time.
        return chosen().state().chunks().devices().stream().flatMap(device -> disk(device).map(DiskEvidence::stamp)
                        .filter(stamp -> stamp.point().isEmpty() && stamp.generation() > device.getGeneration()).stream())
                .map(DiskStamp::generation).max(Long::compare).map(Instant::ofEpochSecond)
                .filter(chosen().written().plus(HistoryRule.LAG_MAX)::isBefore).map(time -> "the disks were written until " + time);
    }

    /// The names that the operator has to give up as well, because the disks have more than the journal's lag explains.
    public List<String> namesNeeded() {
        return beyondJournals().filter(point -> !best().rule.isWithinLag(point)).map(this::nameBeyond).distinct().toList();
    }

    public boolean needsAcceptedLoss() {
        return outdated().isPresent() || !absent().isEmpty();
    }

    /// Several slots answer a commit before the disks have it, and only an orderly stop makes up for that.
    public boolean mayLackLastCommits() {
        return JournalBarrier.allowsLag(chosen().state());
    }

    /// The state with which the new history's only slot begins.
    ///
    /// @param state   the chosen one, or what a repair has made of it
    /// @param isLocal whether the node with this id has a disk from now on
    public ServerState firstState(ServerState state, NewHistory history, String nodeId, Predicate<ByteString> isLocal) {
        var fork = JournalPoint.newBuilder().setEventNr(best().point.getEventNr()).setContents(best().point.getContents());
        var devices = new ArrayList<VolumeDevice>();
        for (var device : chosen().state().chunks().devices()) {
            var next = device.toBuilder();
            if (isLocal.test(device.getUuid())) {
                var disk = disk(device).orElseThrow();
                next.setNodeId(nodeId).clearRecoveredAt();
                if (disk.points().stream().noneMatch(point -> best().rule.isInLineage(point) && best().rule.diverges(point))) {
                    next.setGeneration(Math.max(device.getGeneration(), disk.stamp().generation()));
                }
            } else if (disk(device).isEmpty() && !device.hasRecoveredAt()) {
                next.setRecoveredAt(fork);
            }
            devices.add(next.build());
        }
        return history.begin(chosen().state(), FirstState.afterLoss(state, devices, history.began()));
    }

    /// What the disks need before the first state accepts them: see [DiskEvidence#adopt]. A straight recovery needs nothing.
    public List<JournalPoint> stamps(ServerState first) {
        return HistoryRule.of(first).admit(points, _ -> true).stamps();
    }
}
