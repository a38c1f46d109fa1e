package dev.cairn.node.status;

import dev.cairn.node.config.Advice;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.ConditionSubject;
import java.util.List;
import java.util.Locale;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// Nodes before version 0.9 name a condition's subjects only in its text. No other class reads the text of a condition.
@NullMarked
public final class OlderReports {
    private static final Pattern LABEL =
            Pattern.compile("\\b((device|slot) \\d+|(serial|tier|mirror) [\\w.-]+|crashed [a-z ]+[\\dT:-]+Z)");

    private OlderReports() {}

    /// The parts of a text by which those nodes tell one subject from another, such as "device 3".
    public static List<String> labelsIn(String what) {
        return LABEL.matcher(Advice.beforeCommands(what)).results().map(MatchResult::group).distinct().toList();
    }

    /// The subjects in a report of any version.
    public static List<ConditionSubject> subjects(ConditionReport report) {
        return report.getSubjectsCount() > 0 ? report.getSubjectsList() : subjects(report.getName(), labelsIn(report.getWhat()));
    }

    /// Only the labels count that are the subjects of this condition today. Otherwise an upgrade would look like a new fault.
    public static List<ConditionSubject> subjects(String condition, List<String> labels) {
        var kind = Name.of(condition).map(OlderReports::kindOf).orElse(Subject.Kind.UNKNOWN);
        var found = labels.stream().filter(label -> label.startsWith(kind.name().toLowerCase(Locale.ROOT)))
                .map(label -> kind.named(label.substring(label.lastIndexOf(' ') + 1)).message()).toList();
        return found.isEmpty() ? List.of(Subject.UNKNOWN.message()) : found;
    }

    private static Subject.Kind kindOf(Name name) {
        return switch (name) {
            case DEVICE_OUT, BAD_BLOCKS, DATA_UNREADABLE -> Subject.Kind.DEVICE;
            case SLOT_DOWN, SLOT_OUT, SLOT_RECOVERING, SLOT_BEHIND, SLOTS_CUT -> Subject.Kind.SLOT;
            case DISK_DECAYING, SMART_UNREADABLE -> Subject.Kind.SERIAL;
            case COPY_DAMAGED, TIER_TROUBLE, TIER_BEHIND, TIER_UNPROTECTED, TIER_POINT_OVERDUE, VERIFY_OVERDUE, LOCKS_EXPIRING ->
                Subject.Kind.TIER;
            case MIRROR_BEHIND, MIRROR_UNCOMPARED -> Subject.Kind.MIRROR;
            case NODE_CRASHED -> Subject.Kind.CRASH;
            default -> Subject.Kind.UNKNOWN;
        };
    }
}
