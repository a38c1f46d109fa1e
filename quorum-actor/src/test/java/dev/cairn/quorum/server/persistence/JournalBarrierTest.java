package dev.cairn.quorum.server.persistence;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.TextFormat;
import dev.cairn.proto.ServerEvent;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// `WholeClusterTest` shows the harm that these rules prevent.
class JournalBarrierTest {
    private final JournalBarrier barrier = new JournalBarrier(0);

    /// Each event is a batch, and the first one has the number 1.
    private void add(String... events) throws TextFormat.ParseException {
        barrier.add(List.of(), 0, true);
        for (int nr = 1; nr <= events.length; nr++) {
            barrier.add(List.of(TextFormat.parse(events[nr - 1], ServerEvent.class)), nr, true);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"log_recorded { data_freed {} }", "merge_applied {}", "snapshot_deleted: 1", "term_started {}",
            "chunk_map_changed { chunks {} }"})
    void whateverLetsBlocksBeReusedWaitsForTwoReplicas(String event) throws TextFormat.ParseException {
        add(event);
        assertThat(barrier.isPassed(List.of(1L, 0L, 0L), 2)).isFalse();
        assertThat(barrier.isPassed(List.of(1L, 0L, 1L), 2)).isTrue();
        assertThat(barrier.isPassed(List.of(1L, 0L, 1L), 3)).as("with two parity fragments").isFalse();
    }

    @Test
    void onlyTheFirstChangeOfATermWaitsForTheDisks() throws TextFormat.ParseException {
        add("log_recorded { run {} }", "log_recorded { run {} }");
        assertThat(barrier.isPassed(List.of(0L, 0L), 2)).isFalse();
        assertThat(barrier.isPassed(List.of(1L, 1L), 2)).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"log_recorded {}, true", "log_recorded { ends_quarantine: true }, false", "mount_gone {}, false",
        "log_recorded { rid: 2 ends_quarantine: true }, true", "mount_gone { rid: 2 }, true"})
    void blocksInQuarantineWaitForTheDisksOnlyWhenItOrTheirMountEnds(String next, boolean passes) throws TextFormat.ParseException {
        add("log_recorded { data_freed {} quarantines: true }", next);
        assertThat(barrier.isPassed(List.of(0L, 0L), 2)).isEqualTo(passes);
        assertThat(barrier.isPassed(List.of(1L, 1L), 2)).isTrue();
    }
}
