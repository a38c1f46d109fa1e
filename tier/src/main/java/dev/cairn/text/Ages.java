package dev.cairn.text;

import java.time.Duration;
import java.time.Instant;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Locale;
import java.util.regex.Pattern;

/// Lengths of time for people.
public final class Ages {
    public static final String WANTED = "want a number with seconds, minutes, hours, days, weeks, months or years, as in 90 days";
    private static final Pattern PART = Pattern.compile("\\G\\h*([0-9]*\\.?[0-9]+(?:e[0-9]{1,3})?)\\h*([a-z]+|$)\\h*");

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

    /// The reader of all durations: numbers with units from the longest to the shortest, as in `1.5 years` or `1h30min`.
    /// Throws IllegalArgumentException with the cause, and [AmbiguousValue] for a number without a unit.
    public static Duration parse(String text) {
        var words = words(text);
        var units = new ArrayList<String>();
        double millis = 0;
        int end = 0;
        for (var part = PART.matcher(words); part.find(); end = part.end()) {
            var unit = part.group(2);
            if (unitNanos(unit) == 0 || (!units.isEmpty() && (unit.isEmpty() || unitNanos(unit) >= unitNanos(units.getLast())))) {
                break;
            }
            units.add(unit);
            millis += Double.parseDouble(part.group(1)) * unitNanos(unit) / 1e6;
        }
        if (units.isEmpty() || end < words.length()) {
            throw new IllegalArgumentException("'%s' is not a duration: %s"
                    .formatted(text, AmbiguousValue.hasComma(text) ? AmbiguousValue.NO_COMMA : WANTED));
        }
        long rounded = Math.round(millis);
        if (millis > 0 && units.contains("")) {
            throw new AmbiguousValue(text, "it has no unit; " + WANTED, rounded);
        }
        // Hours before it or seconds behind it show that m means minutes.
        if (millis > 0 && units.contains("m") && !units.contains("h") && !units.contains("s")) {
            throw new AmbiguousValue(text, "m may mean minutes or months, so write min or months", rounded);
        }
        AmbiguousValue.refuseThousands(text, rounded);
        return Duration.ofMillis(rounded);
    }

    /// Moves a time by a duration, whose whole months and years are those of the calendar. Throws as [#parse] does.
    ///
    /// @param sign 1 for later, -1 for earlier
    static Instant shift(ZonedDateTime from, int sign, String text) {
        var rest = parse(text);
        double months = 0;
        for (var part = PART.matcher(words(text)); part.find(); ) {
            long nanos = unitNanos(part.group(2));
            int monthsPerUnit = nanos == unitNanos("year") ? 12 : nanos == unitNanos("month") ? 1 : 0;
            if (monthsPerUnit > 0) {
                double whole = Math.floor(Double.parseDouble(part.group(1)) * monthsPerUnit);
                months += whole;
                rest = rest.minusMillis(Math.round(whole / monthsPerUnit * (nanos / 1e6)));
            }
        }
        return from.plusMonths(sign * (long) months).toInstant().plus(rest.multipliedBy(sign));
    }

    private static String words(String text) {
        return text.strip().toLowerCase(Locale.ROOT).replaceFirst("^\\+", "");
    }

    /// Months and years have their greatest length, so nothing expires before the calendar says so. An unknown unit gives 0.
    private static long unitNanos(String unit) {
        var length = switch (unit) {
            case "ns", "nano", "nanos", "nanosecond", "nanoseconds" -> Duration.ofNanos(1);
            case "us", "micro", "micros", "microsecond", "microseconds" -> Duration.ofNanos(1000);
            case "", "ms", "milli", "millis", "millisecond", "milliseconds" -> Duration.ofMillis(1);
            case "s", "sec", "secs", "second", "seconds" -> Duration.ofSeconds(1);
            case "m", "min", "mins", "minute", "minutes" -> Duration.ofMinutes(1);
            case "h", "hr", "hrs", "hour", "hours" -> Duration.ofHours(1);
            case "d", "day", "days" -> Duration.ofDays(1);
            case "w", "week", "weeks" -> Duration.ofDays(7);
            case "mo", "month", "months" -> Duration.ofDays(31);
            case "y", "yr", "yrs", "year", "years" -> Duration.ofDays(366);
            default -> Duration.ZERO;
        };
        return length.toNanos();
    }
}
