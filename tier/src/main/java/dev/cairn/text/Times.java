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

/// Points in the past, as people write them.
public final class Times {
    public static final String EXAMPLES = "2027-01-31T18:00, 2027-01-31T17:00:00Z, 2027-01-31, yesterday or \"3 hours ago\"";

    private Times() {}

    /// A time without an offset is in the zone of `now`. A date means the end of that day, and a whole second the end of that second.
    /// Throws IllegalArgumentException.
    public static Instant past(String text, ZonedDateTime now) {
        var words = text.strip().toLowerCase(Locale.ROOT).replaceFirst("^yesterday$", "1d ago").replaceFirst("^now$", "0s ago")
                .replaceFirst("^yesterday ", now.toLocalDate().minusDays(1) + " ")
                .replaceFirst("^(today +)?(?=[0-9]{1,2}:)", now.toLocalDate() + " ");
        Instant time;
        try {
            if (words.matches("[0-9]{1,4} *weeks? +ago")) {
                time = now.toInstant().minus(Duration.ofDays(7 * Long.parseLong(words.replaceAll("[^0-9]", ""))));
            } else if (words.matches("[0-9].*[a-z] +ago")) {
                var age = words.replaceAll(" +ago", "").replaceAll("days?", "d").replaceAll("hours?", "h").replaceAll("minutes?", "min")
                        .replaceAll("seconds?", "s");
                time = now.toInstant().minus(Ages.parse(age).orElseThrow(() -> new DateTimeException(age)));
            } else if (words.matches("@[0-9]{1,12}")) {
                time = Instant.ofEpochSecond(Long.parseLong(words.substring(1)));
            } else {
                time = absolute(words.toUpperCase(Locale.ROOT), now.getZone());
            }
        } catch (DateTimeException e) {
            throw new IllegalArgumentException("'" + text + "' is not a time: want one like " + EXAMPLES, e);
        }
        // The store's clock may be a little ahead.
        if (time.isAfter(now.toInstant().plus(Duration.ofMinutes(15)))) {
            throw new IllegalArgumentException("'" + text + "' means " + time + ", which is in the future: give an earlier time");
        }
        return words.endsWith("ago") || words.matches(".*[.,].*") ? time : time.plusMillis(999);
    }

    private static Instant absolute(String text, ZoneId zone) {
        var iso = text.replaceFirst(" +", "T").replace(" ", "").replace("UTC", "Z").replace(',', '.')
                .replaceFirst("T(?=[0-9]:)", "T0").replaceFirst("([-+][0-9]{2})([0-9]{2})$", "$1:$2");
        if (!iso.contains("T")) {
            return LocalDate.parse(iso).plusDays(1).atStartOfDay(zone).minusSeconds(1).toInstant();
        }
        return iso.matches(".*T.*[-+Z].*") ? OffsetDateTime.parse(iso).toInstant() : LocalDateTime.parse(iso).atZone(zone).toInstant();
    }
}
