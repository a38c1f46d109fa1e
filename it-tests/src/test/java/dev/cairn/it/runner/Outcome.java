package dev.cairn.it.runner;

import java.time.Duration;
import java.util.List;

/// How one test ended. A [Fork] writes it as one line.
///
/// @param test    `CLASS#METHOD`, or `CLASS` when the class as a whole failed or was skipped
/// @param message why the test failed or was skipped, or how much a search has played
record Outcome(Result result, String test, String message, Duration took) {
    enum Result {
        PASSED, FAILED, SKIPPED;

        long countIn(List<Outcome> outcomes) {
            return outcomes.stream().filter(outcome -> outcome.result() == this).count();
        }
    }

    private static final String NEWLINE = "\u001e";

    Outcome(Result result, String test, String message) {
        this(result, test, message, Duration.ZERO);
    }

    String reason() {
        return message.lines().findFirst().orElse("").replaceFirst("^Assumption failed: ", "");
    }

    String line() {
        return result + "\t" + test + "\t" + took + "\t" + message.replaceAll("\\R", NEWLINE);
    }

    static Outcome parse(String line) {
        String[] fields = line.split("\t", 4);
        return new Outcome(Result.valueOf(fields[0]), fields[1], fields[3].replace(NEWLINE, "\n"), Duration.parse(fields[2]));
    }
}
