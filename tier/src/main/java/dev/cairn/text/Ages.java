package dev.cairn.text;

import java.time.Duration;

/// Lengths of time for people.
public final class Ages {
    private Ages() {}

    /// "3 d 4 h", "12 min" or "5 s".
    public static String text(Duration age) {
        if (age.toDays() > 0) {
            return "%d d %d h".formatted(age.toDays(), age.toHoursPart());
        }
        if (age.toHours() > 0) {
            return "%d h %d min".formatted(age.toHours(), age.toMinutesPart());
        }
        return age.toMinutes() > 0 ? age.toMinutes() + " min" : Math.max(0, age.toSeconds()) + " s";
    }
}
