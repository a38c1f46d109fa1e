package dev.cairn.quorum.history;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.JournalSummary;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.state.ServerState;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;

/// **Nothing writes to a disk that is ahead of the journal or belongs to another history, until the operator has given one of them up.**
///
/// The rule holds the points that disks show against one journal. Nodes and servers ask [#refused]; commands, which can be told to give
/// something up, ask [#admit]. No clock, no I/O.
@NullMarked
public record HistoryRule(JournalSummary journal) {
    /// What the operator has allowed.
    ///
    /// @param givenUp    names of histories
    /// @param acceptLoss give up what the journal's ancestors have done after it has left them
    public record Consent(Set<String> givenUp, boolean acceptLoss) {
        public static final Consent NONE = new Consent(Set.of(), false);

        public boolean givesUp(HistoryRule rule, JournalPoint point) {
            return givenUp.contains(rule.name(point)) || (acceptLoss && rule.isInLineage(point));
        }
    }

    /// @param conflicts the command must change nothing unless this is empty
    /// @param givenUp   the points whose changes are lost if the command goes on
    /// @param stamps    to write before the disks are used; each names its disk
    public record Verdict(List<JournalPoint> conflicts, List<JournalPoint> givenUp, List<JournalPoint> stamps) {}

    public static HistoryRule of(ServerState state) {
        return new HistoryRule(JournalPoints.summary(state).build());
    }

    /// A server of version 0.4 tells no lineage, and counts as one of the first history.
    public static HistoryRule of(CopiesReport report) {
        return new HistoryRule(report.getJournal().toBuilder().setLags(!report.hasJournal())
                .addAllDevices(report.getDevicesList().stream().map(CopiesReport.Device::getDevice).toList()).build());
    }

    /// For the journal of one slot among several. A disk of the same history may be ahead of it, and is left to the server.
    public HistoryRule lagging() {
        return new HistoryRule(journal.toBuilder().setLags(true).build());
    }

    /// The name of the journal's history.
    public String name() {
        return name(journal.getEnd());
    }

    /// The first history is named after its volume.
    public String name(JournalPoint point) {
        return "%08x".formatted((id(point) == 0 ? journal.getFsid() : id(point)) >>> Integer.SIZE);
    }

    private static long id(JournalPoint point) {
        return point.getHistory().getId();
    }

    public boolean isOwn(JournalPoint point) {
        return id(point) == id(journal.getEnd());
    }

    /// Whether the point is of the journal's history or of one that has led to it.
    public boolean isInLineage(JournalPoint point) {
        return isOwn(point) || successorOf(id(point)).isPresent();
    }

    /// Whether the point's history was begun to take the place of the journal's.
    public boolean isSupersededBy(JournalPoint point) {
        return point.getHistory().getAncestorsList().contains(id(journal.getEnd()));
    }

    /// The points that keep their disks from being written.
    public List<JournalPoint> refused(List<JournalPoint> points) {
        return points.stream().filter(point -> !contains(point)).toList();
    }

    /// Whether the journal has all that has happened up to the point.
    public boolean contains(JournalPoint point) {
        if (!isInLineage(point)) {
            return false;
        }
        // A disk that was removed and is being added again has an empty record.
        var recorded = journal.getDevicesList().stream()
                .filter(device -> device.getUuid().equals(point.getDisk()) && device.getOpening() != 0).findFirst();
        if (point.getSource() == JournalPoint.Source.UNSTAMPED) {
            return recorded.filter(device -> device.hasRecoveredAt() && point.getDiskGeneration() > device.getGeneration()).isEmpty();
        }
        var fork = successorOf(id(point)).or(() -> recorded.flatMap(HistoryRule::unnamedRecovery).filter(_ -> id(point) == 0));
        if (fork.isEmpty()) {
            return journal.getLags() || recorded.map(device -> compareUse(point, device) <= 0)
                    .orElse(point.getEventNr() <= journal.getEnd().getEventNr());
        }
        if (reaches(fork.get(), point.getEventNr(), point.getContents())) {
            return true;
        }
        // The replicas lag behind a stamp's event number, but not behind its count.
        return recorded.filter(device -> point.getSource() == JournalPoint.Source.STAMP ? compareUse(point, device) <= 0
                : !device.hasRecoveredAt() && point.getDiskUseCount() == 0 && compareUse(point, device) < 0).isPresent();
    }

    /// Event numbers would not do: a journal from a backup catches up with them while the disk is away.
    private static int compareUse(JournalPoint point, VolumeDevice recorded) {
        if (point.getSource() == JournalPoint.Source.STAMP || point.getDiskUseCount() > 0 || recorded.getUseCount() > 0) {
            return Long.compare(point.getDiskUseCount(), recorded.getUseCount());
        }
        // Version 0.4 has not counted.
        return point.getDiskGeneration() != recorded.getGeneration() ? Long.compare(point.getDiskGeneration(), recorded.getGeneration())
                : Long.compare(point.getDiskSinceVersion(), recorded.getSinceVersion());
    }

    private Optional<VolumeHistory> successorOf(long id) {
        return journal.getLineageList().stream().filter(history -> parent(history) == id).findFirst();
    }

    private static long parent(VolumeHistory history) {
        return history.getAncestorsCount() == 0 ? 0 : history.getAncestorsList().getLast();
    }

    /// A recovery by version 0.4 has left its point only in the records of the absent disks.
    private static Optional<VolumeHistory> unnamedRecovery(VolumeDevice device) {
        return Optional.of(device).filter(VolumeDevice::hasRecoveredAt).map(VolumeDevice::getRecoveredAt)
                .map(at -> VolumeHistory.newBuilder().setForkEventNr(at.getEventNr()).setForkContents(at.getContents()).build());
    }

    private static boolean reaches(VolumeHistory fork, long eventNr, ByteString contents) {
        return eventNr <= fork.getForkEventNr() || contents.equals(fork.getForkContents());
    }

    /// As [#contains], and also true for another history that has changed nothing since a point that the journal has.
    public boolean hasFilesOf(JournalPoint point) {
        var history = point.getHistory();
        if (isInLineage(point) || !point.getContents().equals(history.getForkContents())) {
            return contains(point);
        }
        return parent(history) == id(journal.getEnd()) ? history.getForkEventNr() <= journal.getEnd().getEventNr()
                : successorOf(parent(history)).filter(fork -> reaches(fork, history.getForkEventNr(), point.getContents())).isPresent();
    }

    /// Decides on all disks that a command brings into the volume.
    public Verdict admit(List<JournalPoint> points, Consent consent) {
        return admit(points, point -> consent.givesUp(this, point));
    }

    public Verdict admit(List<JournalPoint> points, Predicate<JournalPoint> isGivenUp) {
        var refused = refused(points);
        var changed = refused.stream().filter(point -> points.stream().noneMatch(replica -> showsNoChange(replica, point))).toList();
        var givenUp = changed.stream().filter(isGivenUp).toList();
        var stamps = new LinkedHashMap<ByteString, JournalPoint>();
        for (var point : points) {
            // A stamp lags, so the neighbours of a disk with lost changes may have some too.
            boolean suspect = !isInLineage(point) || givenUp.contains(point)
                    || (!isOwn(point) && givenUp.stream().anyMatch(other -> id(other) == id(point)));
            if (suspect || refused.contains(point)) {
                stamps.merge(point.getDisk(), firstStamp(point.getDisk(), suspect || point.getGivenUp()),
                        (one, other) -> one.getGivenUp() ? one : other);
            }
        }
        return new Verdict(changed.stream().filter(isGivenUp.negate()).toList(), givenUp, List.copyOf(stamps.values()));
    }

    /// A stamp shows only that its disk was in use. A replica that is as new shows whether anything has changed.
    private boolean showsNoChange(JournalPoint replica, JournalPoint point) {
        if (point.getSource() == JournalPoint.Source.JOURNAL) {
            return hasFilesOf(point);
        }
        return replica.getSource() == JournalPoint.Source.JOURNAL && hasFilesOf(replica) && id(replica) == id(point)
                && (point.getSource() == JournalPoint.Source.UNSTAMPED || (!isOwn(point) && replica.getEventNr() >= point.getEventNr()));
    }

    /// Makes a disk one of the journal's history, and claims no progress.
    public JournalPoint firstStamp(ByteString disk, boolean givenUp) {
        return journal.getEnd().toBuilder().clearEventNr().setSource(JournalPoint.Source.STAMP).setDisk(disk).setGivenUp(givenUp).build();
    }
}
