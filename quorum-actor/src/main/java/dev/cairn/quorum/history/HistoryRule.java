package dev.cairn.quorum.history;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.JournalEpoch;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.JournalSummary;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.state.Epochs;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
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
    /// A replica lags by ten seconds at most, and the clocks of two machines may differ.
    public static final Duration LAG_MAX = Duration.ofSeconds(30);

    /// What the operator has allowed.
    ///
    /// @param givenUp    names of histories
    /// @param acceptLoss give up the last seconds on disks that a recovery has gone without
    public record Consent(Set<String> givenUp, boolean acceptLoss) {
        public static final Consent NONE = new Consent(Set.of(), false);

        public boolean givesUp(HistoryRule rule, JournalPoint point) {
            return givenUp.contains(rule.name(point)) || (acceptLoss && rule.isWithinLag(point)
                    && rule.recorded(point).filter(VolumeDevice::hasRecoveredAt).isPresent());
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
        if (!isInLineage(point) || diverges(point)) {
            return false;
        }
        var recorded = recorded(point);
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

    /// A disk that was removed and is being added again has an empty record.
    private Optional<VolumeDevice> recorded(JournalPoint point) {
        return journal.getDevicesList().stream()
                .filter(device -> device.getUuid().equals(point.getDisk()) && device.getOpening() != 0).findFirst();
    }

    /// The last event of this history that the journal has.
    private long lastEventNrOf(long historyId) {
        return successorOf(historyId).map(VolumeHistory::getForkEventNr).orElse(journal.getEnd().getEventNr());
    }

    private Epochs epochs() {
        return new Epochs(journal.getEpochsList());
    }

    private static long committedEventNr(JournalPoint point) {
        return point.getSource() == JournalPoint.Source.JOURNAL ? point.getCommittedEventNr() : point.getEventNr();
    }

    /// A point without epochs shows only that an older server has made its own event.
    private static Epochs epochsOf(JournalPoint point) {
        return new Epochs(point.getEpochsCount() > 0 ? point.getEpochsList()
                : List.of(JournalEpoch.newBuilder().setFirstEventNr(committedEventNr(point)).build()));
    }

    /// Whether a point of the lineage comes from a copy of the journal that has gone its own way, as in a restore drill. So does an old
    /// image whose epoch the journal has forgotten, because nothing proves the contrary.
    public boolean diverges(JournalPoint point) {
        long eventNr = committedEventNr(point);
        if (eventNr == 0 || (journal.getLags() && isOwn(point))) {
            return false;
        }
        long lastEventNr = lastEventNrOf(id(point));
        if (epochs().differAt(Math.min(eventNr, lastEventNr), epochsOf(point))) {
            return true;
        }
        // Where the epochs say nothing, the point has to fit the journal's record of its disk. A higher count is merely ahead.
        var device = recorded(point).orElse(null);
        boolean isStamp = point.getSource() == JournalPoint.Source.STAMP;
        if (device == null || compareUse(point, device) > 0) {
            return false;
        }
        if (eventNr <= lastEventNr) {
            return isStamp && !journal.getLags() && epochs().hasForgotten(eventNr) && !isCurrent(point, device);
        }
        boolean sameRecord = compareUse(point, device) == 0 && hasOpening(point, device)
                && point.getDiskGeneration() <= device.getGeneration();
        // A later history may have recorded an opening, and crashed before the disk got its stamp.
        return !sameRecord && (isOwn(point) || (isStamp && point.getStoredGeneration() != device.getGeneration()));
    }

    private static boolean hasOpening(JournalPoint point, VolumeDevice device) {
        return point.getDiskOpening() == 0 || point.getDiskOpening() == device.getOpening();
    }

    /// A disk stores a generation durably before the journal hears of it, so it may be one ahead, but is never behind.
    private static boolean isCurrent(JournalPoint stamp, VolumeDevice device) {
        return stamp.getStoredGeneration() >= device.getGeneration() && stamp.getDiskGeneration() <= device.getGeneration();
    }

    /// Whether the rule takes the stamp's disk for an image from another time, whose copies are written anew.
    public boolean isStale(JournalPoint point) {
        return point.getSource() == JournalPoint.Source.STAMP && point.getEventNr() > 0 && isOwn(point) && !journal.getLags()
                && contains(point) && recorded(point).filter(device -> !isCurrent(point, device)).isPresent();
    }

    /// The stale points, unless some disk is up to date. Without such a disk the journal's files are on none of them, and the journal
    /// is more likely to be the copy.
    public List<JournalPoint> unbacked(List<JournalPoint> points) {
        boolean backed = points.stream().anyMatch(point -> point.getSource() != JournalPoint.Source.JOURNAL && contains(point)
                && recorded(point).filter(device -> isCurrent(point, device)).isPresent());
        return backed ? List.of() : points.stream().filter(this::isStale).toList();
    }

    /// As [#refused], for all disks of a machine that is about to start. If the volume has further disks, those may back the journal.
    public List<JournalPoint> refusedAtStart(List<JournalPoint> points) {
        var refused = refused(points);
        var disks = points.stream().map(JournalPoint::getDisk).toList();
        return refused.isEmpty() && journal.getDevicesList().stream().map(VolumeDevice::getUuid).allMatch(disks::contains)
                ? unbacked(points) : refused;
    }

    /// Whether the point is no further ahead than a replica of the journal can lag. A generation is the time of a write.
    public boolean isWithinLag(JournalPoint point) {
        long generation = Math.max(point.getStoredGeneration(), point.getDiskGeneration());
        return isInLineage(point) && !diverges(point) && recorded(point)
                .filter(device -> hasOpening(point, device) && generation - device.getGeneration() <= LAG_MAX.toSeconds()).isPresent();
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
        if (epochs().differAt(Math.min(history.getForkEventNr(), lastEventNrOf(parent(history))), new Epochs(point.getEpochsList()))) {
            return false;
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
        boolean followsStamp = !isOwn(point) && replica.getEventNr() >= point.getEventNr()
                && !epochsOf(replica).hasForgotten(point.getEventNr())
                && !new Epochs(replica.getEpochsList()).differAt(point.getEventNr(), epochsOf(point));
        return replica.getSource() == JournalPoint.Source.JOURNAL && hasFilesOf(replica) && id(replica) == id(point)
                && (point.getSource() == JournalPoint.Source.UNSTAMPED || followsStamp);
    }

    /// Makes a disk one of the journal's history, and claims no progress.
    public JournalPoint firstStamp(ByteString disk, boolean givenUp) {
        return journal.getEnd().toBuilder().clearEventNr().setSource(JournalPoint.Source.STAMP).setDisk(disk).setGivenUp(givenUp).build();
    }
}
