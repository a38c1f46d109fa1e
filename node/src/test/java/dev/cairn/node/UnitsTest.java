package dev.cairn.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.node.config.HeapSize;
import dev.cairn.text.Times;
import dev.cairn.tier.Policy;
import java.time.Duration;
import java.time.Period;
import java.time.ZonedDateTime;
import java.time.temporal.TemporalAmount;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Commands, policies and `CAIRN_HEAP` read the same forms, and name the cause when they refuse one.
class UnitsTest {
    private static final String URL = "bucket.url = \"s3://bucket\"\n";
    private static final ZonedDateTime NOW = ZonedDateTime.parse("2027-12-01T12:00+01:00[Europe/Berlin]");

    @ParameterizedTest
    @CsvSource({"10 minutes, PT10M", "1 day, P1D", "1h30m, PT90M", "1 year 6 months, P552D", "1.5 Weeks, PT252H", "0.125 d, PT3H"})
    void a_duration_means_the_same_everywhere(String text, Duration meant) {
        assertThat(Policy.parse(URL + "deleted.keep = " + text).keepDeleted()).isEqualTo(meant);
        // Points in time count months and years by the calendar.
        TemporalAmount step = text.contains("months") ? Period.of(1, 6, 0) : meant;
        assertThat(Times.past(text + " ago", NOW)).isEqualTo(NOW.minus(step).toInstant());
        assertThat(Times.parse("in " + text, NOW, "")).isEqualTo(NOW.plus(step).toInstant());
        var down = Commands.all().parseArgs("down", "--timeout", text).subcommand();
        assertThat(down.<Integer>matchedOptionValue("--timeout", 0)).isEqualTo(meant.toSeconds());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', value = {"verify.rate = 100Mb/s|may mean bits", "verify.rate = 100Mbit|in bytes", "verify.every = 0|never",
        "release.after = forever|or never", "history.keep = never|or forever", "history.keep = 1,5 years|comma",
        "history.keep = 1.000 days|thousands", "history.keep = 1y 6m|minutes or months", "copy.size-max = 1.500G|thousands"})
    void a_policy_names_the_line_and_the_cause(String setting, String cause) {
        assertThatThrownBy(() -> Policy.parse(URL + setting + "\n\ncopy.after = 5m\n")).hasMessageStartingWith("line 2: ")
                .hasMessageContaining(cause);
    }

    @ParameterizedTest
    @CsvSource({"2027-10-31 02:30, +02:00 or +01:00", "01/02/2027, the day or the month", "6m ago, minutes or months"})
    void an_ambiguous_time_is_refused_with_its_cause(String text, String cause) {
        assertThatThrownBy(() -> Times.past(text, NOW)).hasMessageContaining(cause);
    }

    @Test
    void the_heap_is_a_size_like_any_other() {
        assertThat(HeapSize.forJvm("4GB")).isEqualTo("4096m");
        assertThat(HeapSize.forJvm("1.5g")).isEqualTo("1536m");
        assertThatThrownBy(() -> HeapSize.forJvm("4")).hasMessageContaining("means 4 bytes");
    }
}
