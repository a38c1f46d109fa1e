package dev.cairn.node.notify;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.APPEND;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.EventRecord;
import dev.cairn.proto.FaultRecord;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SharedEvent;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The recent events of the cluster, as this node has seen them. Nothing depends on them, so no fault of their file stops anything.
///
/// `events.jsonl` in the state directory has an `EventRecord` on each line. New lines are appended without an fsync, and a line that
/// cannot be parsed is left out. The file is replaced when it has such a line, or twice as many as are kept.
@NullMarked
public final class EventLog {
    private static final Logger LOG = LoggerFactory.getLogger(EventLog.class);
    static final String FILE = "events.jsonl";
    static final int EVENTS_MAX = 200;
    /// A condition that comes and goes all night must not push out everything else.
    static final int SUBJECT_EVENTS_MAX = 20;
    static final Duration RETRY_AFTER = Duration.ofMinutes(1);
    private static final int WHAT_CHARS_MAX = 500;
    private static final int FILE_BYTES_MAX = 4 << 20;

    private final StateDirectory state;
    private final EventRules rules;
    /// In the order in which they were found. Readers take no lock, because a writer may be waiting for the disk.
    private volatile List<EventRecord> records = List.of();
    private volatile List<FaultRecord> faults = List.of();
    private int fileLines;
    private boolean isFileSound;
    private boolean isFailing;
    private long failedNanos;
    private boolean isClosed;

    public EventLog(StateDirectory state) {
        this.state = state;
        var stored = read();
        rules = new EventRules(stored);
        keep(stored);
    }

    private List<EventRecord> read() {
        String text;
        try (var file = Files.newInputStream(state.dir().resolve(FILE))) {
            text = new String(file.readNBytes(FILE_BYTES_MAX), UTF_8);
        } catch (NoSuchFileException _) {
            return List.of();
        } catch (IOException e) {
            LOG.warn("cannot read {} ({}); only the log tells of earlier events", state.dir().resolve(FILE), Reason.of(e));
            return List.of();
        }
        var lines = text.lines().toList();
        var stored = lines.stream().limit(4L * EVENTS_MAX).flatMap(line -> parse(line).stream()).toList();
        fileLines = lines.size();
        isFileSound = stored.size() == fileLines && text.endsWith("\n");
        return stored;
    }

    private static Optional<EventRecord> parse(String line) {
        try {
            return Optional.of(Json.read(line, EventRecord.newBuilder()).build()).filter(record -> record.getEvent().getAtSec() > 0
                    && record.getEvent().getAtSec() <= Instant.MAX.getEpochSecond());
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    /// The oldest first.
    public List<ClusterEvent> events() {
        return eventsWith(new SharedEventFile(state).read());
    }

    /// For a running node, which has the shared events in memory.
    public List<ClusterEvent> eventsWith(List<SharedEvent> shared) {
        return Stream.concat(records.stream().map(EventRecord::getEvent), shared.stream().map(SharedEvent::getEvent))
                .sorted(Comparator.comparingLong(ClusterEvent::getAtSec)).toList();
    }

    /// See [EventRules#observe].
    public synchronized void observe(String self, List<NodeSummary> nodes, Optional<CopiesReport> copies, long nowNanos, Instant now) {
        add(rules.observe(self, nodes, copies, nowNanos, now.getEpochSecond()), nowNanos);
        faults = rules.faults();
    }

    /// Adds to the cluster's conditions when they began for each subject.
    public NodeReport.Builder withBeginnings(NodeReport.Builder report) {
        var begun = Faults.byKey(faults);
        for (var row : report.getClusterBuilder().getConditionsBuilderList()) {
            var scope = new Faults.Scope(row.getName(), ClusterConditions.isShared(row.getName()) ? "" : row.getNodes(0));
            for (var subject : row.getSubjectsBuilderList()) {
                var fault = begun.get(new Faults.Key(scope, subject.getKind(), subject.getName()));
                if (fault != null && fault.getSubject().hasSinceSec()) {
                    subject.setSinceSec(fault.getSubject().getSinceSec());
                }
            }
        }
        return report;
    }

    /// Records what this node itself does, which the summaries do not show.
    ///
    /// @param severity empty, or that of a condition
    public synchronized void addOwn(String severity, String what) {
        add(List.of(EventRecord.newBuilder().setSubject("this node")
                .setEvent(EventRules.event("node", severity, what).setAtSec(Instant.now().getEpochSecond())).build()), System.nanoTime());
    }

    /// Records the node's last event. The file may then belong to a successor.
    public synchronized void close(String severity, String what) {
        addOwn(severity, what);
        isClosed = true;
    }

    private void add(List<EventRecord> found, long nowNanos) {
        if (isClosed || (found.isEmpty() && !isFailing)) {
            return;
        }
        var fresh = found.stream().map(EventLog::shortened).toList();
        keep(fresh);
        if (isFailing && nowNanos - failedNanos < RETRY_AFTER.toNanos()) {
            return;
        }
        try {
            write(fresh);
            isFailing = false;
        } catch (IOException e) {
            if (!isFailing) {
                LOG.warn("cannot write {} ({}); the next start may lack the latest events", state.dir().resolve(FILE), Reason.of(e));
            }
            isFileSound = false;
            isFailing = true;
            failedNanos = nowNanos;
        }
    }

    private static EventRecord shortened(EventRecord record) {
        return record.toBuilder().setEvent(record.getEvent().toBuilder().setWhat(shortened(record.getEvent().getWhat()))).build();
    }

    static String shortened(String text) {
        var what = Notification.printable(text);
        if (what.codePointCount(0, what.length()) > WHAT_CHARS_MAX) {
            what = what.substring(0, what.offsetByCodePoints(0, WHAT_CHARS_MAX)) + " ...";
        }
        return what;
    }

    private void keep(List<EventRecord> fresh) {
        var kept = new ArrayList<>(records);
        for (var record : fresh) {
            var same = kept.stream().filter(other -> other.getSubject().equals(record.getSubject())).toList();
            if (same.size() >= SUBJECT_EVENTS_MAX) {
                kept.remove(same.getFirst());
            } else if (kept.size() >= EVENTS_MAX) {
                kept.removeFirst();
            }
            kept.add(record);
        }
        records = List.copyOf(kept);
    }

    private void write(List<EventRecord> fresh) throws IOException {
        var file = state.dir().resolve(FILE);
        if (isFileSound && fileLines + fresh.size() <= 2 * EVENTS_MAX && Files.exists(file)) {
            Files.write(file, lines(fresh).getBytes(UTF_8), APPEND);
            fileLines += fresh.size();
        } else {
            state.store(FILE, lines(records));
            fileLines = records.size();
            isFileSound = true;
        }
    }

    private static String lines(List<EventRecord> records) {
        return records.stream().map(record -> Json.sparse(record) + "\n").collect(Collectors.joining());
    }
}
