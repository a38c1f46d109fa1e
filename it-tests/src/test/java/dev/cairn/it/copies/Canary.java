package dev.cairn.it.copies;

import org.junit.jupiter.api.Test;

/// A simulation with a known fault, which `./test search` has to find. Its name keeps it out of the suites.
class Canary {
    @Test
    void writes_are_acknowledged_too_early() {
        long seed = Long.getLong("cairn.seed", 1);
        new Seeds((nr, _, log) -> new History(nr, Omission.WRITE_WAITS_FOR_EACH_COPY, log)).assertSound(seed, seed);
    }
}
