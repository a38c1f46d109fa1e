package dev.cairn.it.stress;

import dev.cairn.it.posix.Linux;
import java.util.Arrays;

/// Assertions about what system calls answer. Their messages name an errno or the first wrong byte, never a whole array.
final class Answers {
    private Answers() {}

    static long ok(String call, long answer) {
        if (answer < 0) throw new AssertionError(call + ": " + Linux.answer(answer));
        return answer;
    }

    static void is(String call, long answer, long expected) {
        if (answer != expected) throw new AssertionError(call + ": " + Linux.answer(answer) + " instead of " + Linux.answer(expected));
    }

    static void same(String what, byte[] found, byte[] expected) {
        int at = Arrays.mismatch(found, expected);
        if (at < 0) return;
        throw new AssertionError("%s: %d bytes where the model has %d; from byte %d on %s instead of %s"
                .formatted(what, found.length, expected.length, at, excerpt(found, at), excerpt(expected, at)));
    }

    private static String excerpt(byte[] bytes, int from) {
        return Arrays.toString(Arrays.copyOfRange(bytes, from, Math.min(bytes.length, from + 4)));
    }
}
