package dev.cairn.it;

import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Lock files, locks and mappings on two mounts. The cases are in `coherence.py`: this JVM serves the mounts, so it must not wait on them.
@Tag("slow")
class CoherenceTest extends OnTwoMounts {
    private static final boolean LONG = System.getProperty("cairn.long") != null;

    static Stream<String> cases() {
        return Stream.of("emptied_volume", "stale_names", "deleted_while_used", "replaced_files", "removed_names", "lock_files",
                "open_file_locks", "copies_of_mappings", "growing_mappings", "rewritten_files", "listings_beside_lookups",
                "direct_writes_beside_mappings", "appends_read_back", "unchanged_names", "cached_names", "names_in_busy_directories");
    }

    @ParameterizedTest
    @MethodSource("cases")
    void programs_see_one_file_system(String name) {
        TestVolume.python(Duration.ofSeconds(LONG ? 600 : 240), "coherence.py", name, a, b, LONG ? 1500 : 100).orFail();
    }
}
