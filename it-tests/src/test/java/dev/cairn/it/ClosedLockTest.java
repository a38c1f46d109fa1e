package dev.cairn.it;

import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A lock is refused or reported only while some program holds it, although close(2) does not wait for the node.
@Tag("exclusive")
class ClosedLockTest extends OnTwoMounts {
    static void takeTurns(Path holders, Path other) {
        System.out.println(TestVolume.python(Duration.ofMinutes(5), "closed-locks.py", holders, other, 200).orFail().out());
    }

    @Test
    void programs_that_take_turns_are_never_refused_and_a_holder_is_reported_at_once() {
        takeTurns(a, b);
    }
}
