package dev.cairn.text;

import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.Locale;

/// The reader of all points in time. A time without an offset is in the zone of `now`, and a date means the end of that day.
public final class Times {
    public static final String EXAMPLES = "2027-01-31T18:00, 2027-01-31T17:00:00Z, 2027-01-31, yesterday or \"3 hours ago\"";

    private Times() {}

    /// A whole second means the end of that second. Throws IllegalArgumentException.
    public static Instant past(String text, ZonedDateTime now) {
        var words = words(text, now);
        var time = parse(text, now, EXAMPLES).minusSeconds(isDate(words) ? 1 : 0);
        // The store's clock may be a little ahead.
        if (time.isAfter(now.toInstant().plus(Duration.ofMinutes(15)))) {
            throw new IllegalArgumentException("'" + text + "' means " + time + ", which is in the future: give an earlier time");
        }
        return words.endsWith("ago") || words.matches(".*[.,].*") ? time : time.plusMillis(999);
    }

    /// Throws IllegalArgumentException.
    ///
    /// @param examples what the message offers for a text that is no time
    public static Instant parse(String text, ZonedDateTime now, String examples) {
        var words = words(text, now);
        try {
            if (words.endsWith(" ago")) {
                return Ages.shift(now, -1, words.replaceFirst(" ago$", ""));
            }
            if (words.startsWith("in ")) {
                return Ages.shift(now, 1, words.replaceFirst("in ", ""));
            }
            if (words.matches("@[0-9]{1,12}")) {
                return Instant.ofEpochSecond(Long.parseLong(words.substring(1)));
            }
            return isDate(words) ? LocalDate.parse(words).plusDays(1).atStartOfDay(now.getZone()).toInstant()
                    : dateAndTime(words.toUpperCase(Locale.ROOT), now.getZone());
        } catch (DateTimeException e) {
            var cause = words.matches("[0-9]{1,2}[-./][0-9]{1,2}[-./].*") ? "is ambiguous, because the day or the month may come first"
                    : "is not a time";
            throw new IllegalArgumentException("'%s' %s: want one like %s".formatted(text, cause, examples), e);
        }
    }

    private static String words(String text, ZonedDateTime now) {
        return text.replaceAll("\\h+", " ").strip().toLowerCase(Locale.ROOT).replaceFirst("^yesterday$", "1d ago")
                .replaceFirst("^now$", "0s ago").replaceFirst("^yesterday ", now.toLocalDate().minusDays(1) + " ")
                .replaceFirst("^(today )?(?=[0-9]{1,2}:)", now.toLocalDate() + " ");
    }

    private static boolean isDate(String words) {
        return words.matches("[-+0-9]+");
    }

    private static Instant dateAndTime(String text, ZoneId zone) {
        // Names of restored versions have the time without colons.
        var iso = text.replaceFirst("(?<=-[0-9]{2}) ", "T").replace(" ", "").replaceFirst("(UTC|GMT)$", "Z").replace(',', '.')
                .replaceFirst("T([0-9]{2})([0-9]{2})([0-9]{2})", "T$1:$2:$3")
                .replaceFirst("T(?=[0-9]:)", "T0").replaceFirst("([-+][0-9]{2})([0-9]{2})$", "$1:$2");
        if (iso.matches(".*T.*[-+Z].*")) {
            return OffsetDateTime.parse(iso).toInstant();
        }
        var local = LocalDateTime.parse(iso);
        var change = zone.getRules().getTransition(local);
        if (change != null) {
            throw new IllegalArgumentException("'%s' is ambiguous, because the clocks change then: add the offset %s or %s"
                    .formatted(text, change.getOffsetBefore(), change.getOffsetAfter()));
        }
        return local.atZone(zone).toInstant();
    }
}
