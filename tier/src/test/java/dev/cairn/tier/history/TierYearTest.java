package dev.cairn.tier.history;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;

/// Plays each [Year] to its end.
@Tag("slow")
class TierYearTest extends BusyProgramsTest {
    /// The default policy, and a random one with locks.
    @Override
    LongStream usualSeeds() {
        return LongStream.of(1, 4);
    }

    @Override
    int days() {
        return 366;
    }
}
