package dev.cairn.node.notify;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.notify.FaultTracker.Step;
import dev.cairn.node.notify.Ledger.Change;
import dev.cairn.node.notify.Ledger.Kind;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.FaultRecord;
import dev.cairn.text.Redaction;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Words one message: the bad news first, then the good news, and then everything else that is still wrong.
@NullMarked
final class NotificationText {
    private static final int HEADLINE_SUBJECTS_CHARS_MAX = 50;

    private final List<Change> changes;
    private final ClusterReport cluster;
    private final Observation seen;
    /// By condition, the faults that last and are not the news of this message.
    private final Map<String, List<FaultRecord>> lasting;
    private final List<String> lines = new ArrayList<>();

    /// @param told the ledger's faults before this message
    NotificationText(List<Change> changes, List<FaultRecord> told, ClusterReport cluster) {
        this.changes = changes.stream().sorted(Comparator.comparing(Change::kind)).toList();
        this.cluster = cluster;
        seen = Observation.of(cluster);
        var faults = Faults.byKey(Stream.concat(told.stream(), seen.faults().stream()).toList());
        var present = Faults.byKey(seen.faults());
        faults.values().removeIf(fault -> !present.containsKey(Faults.key(fault)) && seen.wouldShow(fault));
        changes.forEach(change -> change.faults(one -> one.isBadNews() || one.step() == Step.ENDED)
                .forEach(fault -> faults.remove(Faults.key(fault))));
        changes.stream().filter(change -> change.kind() == Kind.REMINDER).flatMap(change -> described(change).stream())
                .map(Faults::key).filter(present::containsKey).forEach(faults::remove);
        lasting = faults.values().stream()
                .collect(Collectors.groupingBy(FaultRecord::getCondition, LinkedHashMap::new, Collectors.toList()));
    }

    private static List<FaultRecord> described(Change change) {
        return change.kind() == Kind.REMINDER ? change.told().getFaultsList() : change.faults(one -> one.step() != Step.ENDED);
    }

    Notification with(String lastLine) {
        if (changes.stream().flatMap(change -> seen.rowsOf(described(change)).stream()).anyMatch(ClusterCondition::getConsequence)) {
            lines.addAll(List.of("cause: " + cluster.getOutage().getWhat(), "  what to do first: " + cluster.getOutage().getAction(), ""));
        }
        changes.forEach(this::add);
        addLasting();
        lines.add("health: " + cluster.getHealth());
        if (cluster.hasCopies()) {
            lines.add("survives: " + cluster.getCopies().getSurvives());
        }
        lines.add(lastLine);
        return Notification.of(headline(), lines);
    }

    private void add(Change change) {
        lines.add(word(change.kind()) + ": " + change.name());
        addIfAny("  new: ", Subject.list(Faults.located(change.faults(one -> one.step() == Step.BEGAN))));
        addIfAny("  changed: ", Subject.explain(Faults.located(change.faults(one -> one.step() == Step.CHANGED))));
        addIfAny("  over for: ", Subject.list(Faults.located(change.faults(one -> one.step() == Step.ENDED))));
        for (var row : seen.rowsOf(described(change))) {
            // A hundred clients may report a condition of the volume. Its commands have the paths of the first node.
            var nodes = row.getNodesList().stream().limit(ClusterConditions.isShared(row.getName()) ? 1 : Long.MAX_VALUE).toList();
            lines.add("  %s, from %s: %s".formatted(row.getSeverity(), String.join(", ", nodes), row.getWhat()));
            if (!row.getConsequence()) {
                var parts = Redaction.detailsApart(row.getAction());
                lines.add("  what to do: " + parts.getFirst());
                parts.stream().skip(1).forEach(details -> lines.add("    " + details));
            }
        }
        lines.add("");
    }

    private void addIfAny(String heading, String text) {
        if (!text.isEmpty()) {
            lines.add(heading + text);
        }
    }

    private void addLasting() {
        if (lasting.isEmpty()) {
            return;
        }
        lines.add("still wrong:");
        lasting.forEach((name, faults) -> {
            var subjects = Subject.explain(Faults.located(faults));
            lines.add("  " + name + (subjects.isEmpty() ? "" : ": " + subjects)
                    + (seen.rowsOf(faults).isEmpty() ? "; this cannot be checked now" : ""));
        });
        lines.add("");
    }

    /// "resolved" comes last, so a headline that is cut off never gives a false all-clear.
    private String headline() {
        var parts = new LinkedHashMap<String, List<String>>();
        for (var change : changes) {
            if (change.kind() == Kind.RESOLVED) {
                parts.putIfAbsent("still", lasting.keySet().stream()
                        .filter(name -> changes.stream().noneMatch(one -> one.kind() != Kind.RESOLVED && one.name().equals(name)))
                        .toList());
            }
            var news = Subject.list(Faults.subjects(change.faults(one -> one.isBadNews() || change.kind() == Kind.IMPROVED)));
            news = news.isEmpty() ? Subject.explain(Faults.subjects(change.faults(one -> one.step() == Step.CHANGED))) : news;
            boolean isShown = !news.isEmpty() && news.length() <= HEADLINE_SUBJECTS_CHARS_MAX && !Faults.isCrash(change.name());
            parts.computeIfAbsent(word(change.kind()), _ -> new ArrayList<>()).add(change.name() + (isShown ? " (" + news + ")" : ""));
        }
        return parts.entrySet().stream().filter(part -> !part.getValue().isEmpty())
                .map(part -> part.getKey() + " " + String.join(", ", part.getValue())).collect(Collectors.joining("; "));
    }

    private static String word(Kind kind) {
        return kind.name().toLowerCase(Locale.ROOT);
    }
}
