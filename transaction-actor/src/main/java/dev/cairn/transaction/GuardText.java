package dev.cairn.transaction;

import dev.cairn.proto.GuardChange;
import dev.cairn.proto.Loosening;
import dev.cairn.proto.MassChange;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Words what the guard of snapshots has to say, in the same way for the server, the commands and the conditions.
@NullMarked
public final class GuardText {
    public static final String CANCEL = "'cairn snapshot guard --cancel DIR'";
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm 'UTC'", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

    private GuardText() {}

    public static String days(int days) {
        return days + (days == 1 ? " day" : " days");
    }

    public static String time(long unixSeconds) {
        return TIME.format(Instant.ofEpochSecond(unixSeconds));
    }

    /// A noun phrase, such as "the deletion of snapshot monday".
    public static String of(GuardChange change) {
        int value = change.getValue();
        var users = change.hasUid() ? "uid " + Integer.toUnsignedString(change.getUid()) : "all users";
        return switch (change.getSetting()) {
            case DAYS -> value == 0 ? "the end of the guard" : "a guard of only " + days(value);
            case HOURLY, DAILY, MONTHLY ->
                    "a count of %d %s snapshots".formatted(value, change.getSetting().name().toLowerCase(Locale.ROOT));
            case PAUSE -> value == 0 ? "the end of the pause, which deletes snapshots," : "the pause of the schedule";
            case LIMIT -> value == 0 ? "the usual alarm limit for " + users : "an alarm limit of %d files for %s".formatted(value, users);
            case RELEASE -> "the release of snapshot " + change.getSnapshot();
            case DELETE -> "the deletion of snapshot " + change.getSnapshot();
            case SETTING_UNSPECIFIED, UNRECOGNIZED -> "a change of a later version";
        };
    }

    public static String of(Loosening loosening) {
        return "%s waits until %s".formatted(of(loosening.getChange()), time(loosening.getDueSeconds()));
    }

    /// The answer to a request.
    public static String waits(List<Loosening> deferred) {
        return "the snapshots are guarded, so %s; %s takes the request back"
                .formatted(deferred.stream().map(GuardText::of).collect(Collectors.joining(", and ")), CANCEL);
    }

    /// Who has done what. It names no path.
    public static String of(MassChange alarm) {
        var changed = alarm.getChanged();
        var uid = "uid " + Integer.toUnsignedString(changed.getUid());
        return "%s%s overwritten or deleted %d old files, with %s on %s; the alarm is from %s, and %s".formatted(
                changed.getUser().isEmpty() ? uid : "%s (%s)".formatted(changed.getUser(), uid),
                alarm.getFurtherUsers() ? " and further users have" : " has", changed.getFiles(),
                changed.getPid() == 0 ? "an unknown program" : "%s (process %d)".formatted(changed.getProgram(), changed.getPid()),
                changed.getNode(), time(alarm.getRaisedSeconds()),
                alarm.getSnapshot().isEmpty() ? "has found no snapshot to hold" : "holds snapshot " + alarm.getSnapshot());
    }
}
