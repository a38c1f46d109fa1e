package dev.cairn.text;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/// Lengths of time for people.
public final class Ages {
    private static final Pattern PARTS =
            Pattern.compile("(?:(\\d{1,10}) *d *)?(?:(\\d{1,10}) *h *)?(?:(\\d{1,10}) *min *)?(?:(\\d{1,10}) *s)?");
    private static final List<ChronoUnit> UNITS = List.of(ChronoUnit.DAYS, ChronoUnit.HOURS, ChronoUnit.MINUTES, ChronoUnit.SECONDS);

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

    /// Reads what [#text] writes, with or without the spaces. A bare number is seconds.
    public static Optional<Duration> parse(String text) {
        var parts = PARTS.matcher(text.strip().matches("\\d+") ? text.strip() + "s" : text.strip());
        if (text.isBlank() || !parts.matches()) {
            return Optional.empty();
        }
        var sum = Duration.ZERO;
        for (int i = 0; i < UNITS.size(); i++) {
            sum = parts.group(i + 1) == null ? sum : sum.plus(Long.parseLong(parts.group(i + 1)), UNITS.get(i));
        }
        return Optional.of(sum);
    }
}
