package dev.cairn.node.heartbeat;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.SpaceReport;
import org.junit.jupiter.api.Test;

class HeapLowTest {
    @Test
    void theWarningNamesAHeapThatEndsIt() {
        var space = SpaceReport.newBuilder().setFreeExtents(50_000_000);
        assertThat(VolumeHealth.ofHeap(space.build(), 1L << 30)).isEmpty();
        space.setSnapshotExtents(5_000_000);
        assertThat(VolumeHealth.ofHeap(space.build(), 1L << 30).orElseThrow().what()).contains("CAIRN_HEAP=2g");
        assertThat(VolumeHealth.ofHeap(space.build(), 2L << 30)).isEmpty();
    }
}
