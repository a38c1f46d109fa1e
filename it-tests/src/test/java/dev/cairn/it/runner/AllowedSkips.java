package dev.cairn.it.runner;

import dev.cairn.it.runner.Outcome.Result;
import java.util.List;

/// The skips that a run accepts. Any other skip is a failure, so that a missing tool cannot turn a test off unnoticed.
///
/// @param lines each is `JOB TEST: REASON`, where `*` stands for anything, or a comment that begins with `#`
record AllowedSkips(List<String> lines) {
    static final AllowedSkips ANY = new AllowedSkips(List.of("*"));

    Outcome judge(String job, Outcome outcome) {
        String skip = job + " " + outcome.test() + ": " + outcome.reason();
        if (outcome.result() != Result.SKIPPED || lines.stream().anyMatch(line -> Plan.matchesPattern(line, skip))) {
            return outcome;
        }
        return new Outcome(Result.FAILED, outcome.test(),
                "the test was skipped: provide what it needs, or add this line to the file of --skips\n" + skip, outcome.took());
    }
}
