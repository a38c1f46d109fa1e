package dev.cairn.node.status;

import dev.cairn.proto.AlarmLimit;
import dev.cairn.proto.GuardReport;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.AlarmLimits;
import dev.cairn.transaction.GuardText;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// The lines about the guard of snapshots, which `status` and the guard's commands share.
@NullMarked
public final class GuardLines {
    private static final int RETURNING_DAYS_MAX = 7;

    public record Line(String topic, String text) {}

    private GuardLines() {}

    public static List<Line> of(GuardReport guard) {
        var lines = new ArrayList<Line>();
        lines.add(new Line("guard", guard.getDays() == 0 ? "off; 'cairn snapshot guard 7d DIR' turns it on, with the alarm"
                : "%s, for %d %s".formatted(GuardText.days(guard.getDays()), guard.getGuardedSnapshots(),
                        guard.getGuardedSnapshots() == 1 ? "snapshot" : "snapshots")));
        if (guard.getReturningCount() > 0) {
            lines.add(new Line("", "expiring snapshots return " + returning(guard)));
        }
        guard.getLooseningsList().forEach(one ->
                lines.add(new Line("", "%s, as %s has asked".formatted(GuardText.of(one), one.getNode()))));
        if (guard.getLooseningCount() > guard.getLooseningsCount()) {
            lines.add(new Line("", "%d more requests wait".formatted(guard.getLooseningCount() - guard.getLooseningsCount())));
        }
        if (guard.getLooseningCount() > 0) {
            lines.add(new Line("", GuardText.CANCEL + " takes back all that wait"));
        }
        for (var alarm : guard.getAlarmsList()) {
            lines.add(new Line("alarm", GuardText.of(alarm)));
            GuardConditions.restoreCommand(alarm).ifPresent(command -> lines.add(new Line("", command + " brings the files back")));
        }
        if (guard.getDays() > 0 || guard.getLimitsCount() > 0) {
            lines.add(new Line(guard.getAlarmsCount() == 0 ? "alarm" : "", (guard.getAlarmsCount() == 0 ? "none; " : "") + limits(guard)));
        }
        if (guard.getUncountedNodesCount() > 0) {
            lines.add(new Line("", "the alarm does not see changes through %s: upgrade to Cairn 0.10 there"
                    .formatted(String.join(", ", guard.getUncountedNodesList()))));
        }
        return lines;
    }

    private static String limits(GuardReport guard) {
        return "a user may change fewer than %d old files in ten minutes".formatted(AlarmLimits.ofOthers(guard.getLimitsList()))
                + guard.getLimitsList().stream().filter(AlarmLimit::hasUid)
                .map(limit -> ", uid %s fewer than %d".formatted(Integer.toUnsignedString(limit.getUid()), limit.getFiles()))
                .collect(Collectors.joining());
    }

    /// Such as "3G on 2027-01-11, 20G on 2027-01-12". It is empty if nothing is known to return.
    public static String returning(GuardReport guard) {
        var days = guard.getReturningList();
        var listed = days.stream().limit(RETURNING_DAYS_MAX).map(day -> Bytes.human(day.getBytes()) + " on " + date(day))
                .collect(Collectors.joining(", "));
        return days.size() <= RETURNING_DAYS_MAX ? listed : "%s, and %s more by %s".formatted(listed,
                Bytes.human(days.stream().skip(RETURNING_DAYS_MAX).mapToLong(GuardReport.Returning::getBytes).sum()), date(days.getLast()));
    }

    private static LocalDate date(GuardReport.Returning day) {
        return LocalDate.ofInstant(Instant.ofEpochSecond(day.getDaySeconds()), ZoneOffset.UTC);
    }
}
