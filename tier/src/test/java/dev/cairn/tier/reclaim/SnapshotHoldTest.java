package dev.cairn.tier.reclaim;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.XattrPosition;
import org.junit.jupiter.api.Test;

class SnapshotHoldTest {
    private static final SnapshotList ONE = SnapshotList.newBuilder().addSnapshots(SnapshotInfo.getDefaultInstance()).setChanges(1).build();
    private static final XattrPosition FRONT = XattrPosition.getDefaultInstance();
    private static final XattrPosition ROW = XattrPosition.newBuilder().setMinor(7).setIno(9).build();

    private final SnapshotHold hold = new SnapshotHold();

    @Test
    void rounds_get_past_the_held_files_and_look_at_them_again_after_a_rest_or_a_deletion() {
        assertThat(hold.resumeAfter(ONE, true, -50)).isEqualTo(FRONT);
        hold.passed(ROW, 4096, 5);
        assertThat(hold.resumeAfter(ONE, true, -1)).isEqualTo(ROW);
        assertThat(hold.trouble(1, 0).orElseThrow()).contains("snapshots hold");
        assertThat(hold.trouble(0, 0)).isEmpty();
        assertThat(hold.resumeAfter(ONE, true, 0)).isEqualTo(FRONT);
        hold.passed(ROW, 4096, 5);
        assertThat(hold.resumeAfter(ONE.toBuilder().setChanges(3).build(), true, 1)).isEqualTo(FRONT);
        assertThat(hold.trouble(1, 0)).isEmpty();
    }
}
