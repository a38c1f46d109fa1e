package dev.cairn.transaction;

import dev.cairn.proto.AlarmLimit;
import dev.cairn.proto.GuardChange;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// How many old files a user may change before the alarm about mass changes is raised.
@NullMarked
public final class AlarmLimits {
    /// A limit holds for this time.
    public static final Duration BURST = Duration.ofMinutes(10);
    /// The limit of a day is so many times as high.
    public static final int BURSTS_PER_DAY = 10;
    public static final int DEFAULT_FILES = 1000;

    private AlarmLimits() {}

    public static int of(List<AlarmLimit> limits, int uid) {
        return limits.stream().filter(limit -> limit.hasUid() && limit.getUid() == uid).findAny().map(AlarmLimit::getFiles)
                .orElseGet(() -> ofOthers(limits));
    }

    /// The limit of the users who have none of their own.
    public static int ofOthers(List<AlarmLimit> limits) {
        return limits.stream().filter(limit -> !limit.hasUid()).findAny().map(AlarmLimit::getFiles).orElse(DEFAULT_FILES);
    }

    public static List<AlarmLimit> after(List<AlarmLimit> limits, GuardChange change) {
        var after = new ArrayList<>(limits);
        after.removeIf(limit -> limit.hasUid() == change.hasUid() && limit.getUid() == change.getUid());
        if (change.getValue() != 0) {
            var limit = AlarmLimit.newBuilder().setFiles(change.getValue());
            after.add((change.hasUid() ? limit.setUid(change.getUid()) : limit).build());
        }
        return after;
    }

    public static boolean raises(List<AlarmLimit> limits, GuardChange change) {
        var after = after(limits, change);
        return change.hasUid() ? of(after, change.getUid()) > of(limits, change.getUid()) : ofOthers(after) > ofOthers(limits);
    }
}
