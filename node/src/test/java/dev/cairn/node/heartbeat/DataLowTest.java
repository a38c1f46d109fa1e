package dev.cairn.node.heartbeat;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.SpaceReport;
import org.junit.jupiter.api.Test;

class DataLowTest {
    @Test
    void a_tier_promises_no_blocks_that_snapshots_have() {
        assertThat(VolumeHealth.waitForTier(SpaceReport.getDefaultInstance())).contains("is freeing blocks");
        assertThat(VolumeHealth.waitForTier(SpaceReport.newBuilder().setSnapshotCount(1).build()))
                .contains("only blocks that no snapshot has").doesNotContain("is freeing");
    }
}
