package dev.cairn.quorum.server;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class FailedTermsTest {
    @Test
    void theThirdFailureWithinTenMinutesIsReportedUntilTheFirstIsOlder() {
        var terms = new FailedTerms();
        terms.add("one", 0);
        terms.add("two", MINUTES.toNanos(4));
        assertThat(terms.trouble(MINUTES.toNanos(5))).isEmpty();
        terms.add("the entry is too large", MINUTES.toNanos(8));
        assertThat(terms.trouble(MINUTES.toNanos(9))).contains("3 times", "the entry is too large");
        assertThat(terms.trouble(MINUTES.toNanos(11))).isEmpty();
    }
}
