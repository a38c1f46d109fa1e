package dev.cairn.node.heartbeat;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition;
import dev.cairn.proto.SpaceReport;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Tx;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class NumbersLowTest {
    private static final long YEAR_SECONDS = Duration.ofDays(365).toSeconds();

    @Test
    void the_warning_comes_a_year_ahead_even_at_a_high_rate() {
        var half = SpaceReport.newBuilder().setInodeNumbers(1L << 43).setSnapshotNumbers(1 << 30);
        assertThat(VolumeHealth.ofNumbers(half.build())).isEmpty();
        var late = SpaceReport.newBuilder().setInodeNumbers(SnapshotNodes.INO_MAX - 136 * YEAR_SECONDS * Tx.GROUP_INODES)
                .setSnapshotNumbers((int) (SnapshotNodes.NR_MAX - 17 * YEAR_SECONDS));
        assertThat(VolumeHealth.ofNumbers(late.build())).extracting(Condition::what).containsExactly(
                "the volume has used 75% of the inode numbers that snapshots allow",
                "the volume has used 75% of the snapshot numbers that snapshots allow");
    }
}
