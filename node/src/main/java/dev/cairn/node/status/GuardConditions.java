package dev.cairn.node.status;

import dev.cairn.node.config.Advice;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.MassChange;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.text.Redaction;
import dev.cairn.transaction.ChangedPaths;
import dev.cairn.transaction.GuardText;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// The conditions about the guard of snapshots and its alarm.
@NullMarked
public final class GuardConditions {
    private static final int REPORTS_MAX = 20;

    private GuardConditions() {}

    public static List<Condition> of(GuardReport guard) {
        var found = new ArrayList<Condition>();
        guard.getAlarmsList().forEach(alarm -> found.add(of(alarm)));
        if (guard.getLooseningCount() > 0) {
            var listed = guard.getLooseningsList().stream()
                    .map(one -> "%s, as %s has asked (request %d)".formatted(GuardText.of(one), one.getNode(), one.getNr()))
                    .collect(Collectors.joining("; "));
            int more = guard.getLooseningCount() - guard.getLooseningsCount();
            // Each request has a new number, and the list always has the newest one. So each is mailed.
            found.add(new Condition(Name.GUARD_LOOSENING, listed + (more > 0 ? "; and %d more".formatted(more) : ""))
                    .about(guard.getLooseningsList().stream().map(one -> Subject.Kind.REQUEST.named(one.getNr())).toList()));
        }
        if (guard.getIgnoringSlotsCount() > 0) {
            found.add(new Condition(Name.GUARD_IGNORED, "slot %d runs a Cairn before 0.10, which ignores the guard if it becomes the server"
                    .formatted(guard.getIgnoringSlots(0))));
        }
        return found;
    }

    /// Only a server that does not know the guard shows its stored form.
    public static Optional<Condition> ofOlderServer(MountsSeen seen) {
        return Optional.of(seen.getSnapshots().getSchedule()).filter(SnapshotSchedule::hasStoredGuard).map(_ ->
                new Condition(Name.GUARD_IGNORED, "the server runs a Cairn before 0.10, so the snapshots are not guarded now"));
    }

    /// Whenever the directory becomes a larger one, the command of the last mail is outdated. A further subject brings a new mail.
    private static Condition of(MassChange alarm) {
        var changed = alarm.getChanged();
        var user = changed.getUser().isEmpty() ? Integer.toUnsignedString(changed.getUid()) : changed.getUser();
        // The time tells the alarm from an earlier one that has just been dismissed.
        var name = "%s at %s".formatted(user, Instant.ofEpochSecond(alarm.getRaisedSeconds()));
        var subjects = IntStream.rangeClosed(Math.max(0, alarm.getWidenings() - REPORTS_MAX), alarm.getWidenings())
                .mapToObj(nr -> Subject.Kind.USER.named(nr == 0 ? name : "%s (report %d)".formatted(name, nr + 1))).toList();
        var remedy = restoreCommand(alarm).map(command -> command + " brings the files back, and only prints its plan with --dry-run");
        return new Condition(Name.MASS_CHANGE, Redaction.withDetails(GuardText.of(alarm), "the files are below " + changed.getPath()),
                Redaction.withDetails(Name.MASS_CHANGE.action, remedy.orElse(""))).about(subjects);
    }

    /// It is empty for a viewer who may not see the directory.
    static Optional<String> restoreCommand(MassChange alarm) {
        var path = alarm.getChanged().getPath();
        return alarm.getSnapshot().isEmpty() || path.isEmpty() ? Optional.empty()
                : Optional.of("'cairn snapshot restore --delete %s DIR%s'".formatted(alarm.getSnapshot(),
                        path.equals(ChangedPaths.ROOT) ? "" : "/" + Advice.quote(path.substring(1))));
    }
}
