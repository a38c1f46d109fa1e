package dev.cairn.text;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZonedDateTime;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class TimesTest {
    private static final ZonedDateTime NOW = ZonedDateTime.parse("2027-02-02T12:00:00.5+01:00");

    @ParameterizedTest
    @CsvSource({"2027-01-31 18:00, 2027-01-31T17:00:00.999Z", "2027-01-31, 2027-01-31T22:59:59.999Z", "yesterday, 2027-02-01T11:00:00.5Z",
        "2027-01-31T17:00:00.000Z, 2027-01-31T17:00:00Z", "2027-01-31 12:00:00.25 -0500, 2027-01-31T17:00:00.25Z",
        "yesterday 18:00, 2027-02-01T17:00:00.999Z", "9:30, 2027-02-02T08:30:00.999Z", "today 09:30, 2027-02-02T08:30:00.999Z",
        "2027-01-31 9:30, 2027-01-31T08:30:00.999Z", "2 weeks ago, 2027-01-19T11:00:00.5Z", "now, 2027-02-02T11:00:00.5Z",
        "2027-01-31T170000.123Z, 2027-01-31T17:00:00.123Z", "2027-01-31 17:00 GMT, 2027-01-31T17:00:00.999Z",
        "1 month ago, 2027-01-02T11:00:00.5Z", "5 mins ago, 2027-02-02T10:55:00.5Z", "2027-01-31T17:00 UTC, 2027-01-31T17:00:00.999Z",
        "3 hours ago, 2027-02-02T08:00:00.5Z", "@60, 1970-01-01T00:01:00.999Z"})
    void a_time_is_read(String text, Instant meant) {
        assertThat(Times.past(text, NOW)).isEqualTo(meant);
    }

    @ParameterizedTest
    @CsvSource({"6 months ago, 2026-06-30T12:00", "in 6 months, 2027-06-30T12:00", "in 2 months, 2027-02-28T12:00",
        "in 10 years, 2036-12-30T12:00", "1.5 years ago, 2025-06-30T12:00", "1y 1mo 2d ago, 2025-11-28T12:00",
        "in 0.5 months, 2027-01-15T00:00"})
    void months_and_years_are_those_of_the_calendar(String text, LocalDateTime meant) {
        var now = ZonedDateTime.parse("2026-12-30T12:00+01:00[Europe/Berlin]");
        assertThat(Times.parse(text, now, "")).isEqualTo(meant.atZone(now.getZone()).toInstant());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "3", "3 ago", "6m ago", "2027-02-30", "2027-02-02", "01/02/2027", "18:00", "6:00 pm", "1e99 years ago"})
    void a_doubtful_or_future_time_is_refused(String text) {
        assertThatThrownBy(() -> Times.past(text, NOW)).isInstanceOf(IllegalArgumentException.class);
    }
}
