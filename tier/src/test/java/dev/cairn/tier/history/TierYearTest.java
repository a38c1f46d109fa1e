package dev.cairn.tier.history;

import org.junit.jupiter.api.Tag;

/// Plays each [Year] to its end.
@Tag("slow")
class TierYearTest extends BusyProgramsTest {
    @Override
    int usualSeeds() {
        return 1;
    }

    @Override
    int days() {
        return 366;
    }
}
