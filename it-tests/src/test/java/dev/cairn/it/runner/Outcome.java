package dev.cairn.it.runner;

/// How one test ended. A [Fork] writes it as one line.
///
/// @param test    `CLASS#METHOD`, or `CLASS` when the class as a whole failed or was skipped
/// @param message why the test failed or was skipped, or how much a search has played
record Outcome(Result result, String test, String message) {
    enum Result { PASSED, FAILED, SKIPPED }

    private static final String NEWLINE = "\u001e";

    String line() {
        return result + "\t" + test + "\t" + message.replaceAll("\\R", NEWLINE);
    }

    static Outcome parse(String line) {
        String[] fields = line.split("\t", 3);
        return new Outcome(Result.valueOf(fields[0]), fields[1], fields[2].replace(NEWLINE, "\n"));
    }
}
