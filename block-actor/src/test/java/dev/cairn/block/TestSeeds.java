package dev.cairn.block;

import java.util.stream.IntStream;

/// The seeds of a test that is tagged `simulation`. `./test search` changes the seed within one JVM, so no constant may keep it.
public final class TestSeeds {
    private TestSeeds() {}

    /// Returns the seed of `-Dcairn.seed` alone, or else the test's usual seeds, including the last.
    public static IntStream chosenOr(int first, int last) {
        return isChosen() ? IntStream.of(Integer.parseInt(System.getProperty("cairn.seed"))) : IntStream.rangeClosed(first, last);
    }

    /// A single history need not meet every case that the usual seeds meet together.
    public static boolean isChosen() {
        return System.getProperty("cairn.seed") != null;
    }

    /// Whether `./test search` is running. It discards what histories print.
    public static boolean isSearch() {
        return Boolean.getBoolean("cairn.test.search");
    }
}
