package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.replication.map.VerificationState;
import dev.cairn.replication.planner.Spread;
import java.util.HashSet;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// 30 machines with 12 small disks each, laid out by the planner.
@Tag("slow")
@Tag("background")
class LargeRebuildTest {
    private static final long DISK_BYTES = PlacedVolume.GIB;

    @ParameterizedTest
    @CsvSource({"0, 0.85, false, 16", "0, 0.85, true, 16", "4, 0.85, false, 16", "0, 0.97, false, 100"})
    void one_dead_disk_has_few_others_verified_whole(int k, double full, boolean removed, int verifiedMax) {
        var volume = new PlacedVolume(DISK_BYTES);
        for (int disk = 1; disk < 360; disk++) {
            volume.add(disk < 12 ? "a" : "machine" + disk / 12, DISK_BYTES);
        }
        volume.order(ManageCopies.newBuilder().setPolicy(CopyPolicy.newBuilder().setDataK(k).setDataCopies(k == 0 ? 2 : 3)));
        volume.layOut();
        volume.fill(full);
        long sizeBytes = volume.totalBytes(Role.DATA);
        var suspects = new HashSet<Integer>();
        volume.verifies = false;
        volume.afterTick = () -> List.copyOf(volume.map.devices()).forEach(disk -> {
            if (VerificationState.of(disk).suspectsAll()) {
                suspects.add(disk.getNr());
            }
            volume.verified(disk);
        });
        volume.setOut(100, true);
        if (removed) {
            assertThat(volume.order(ManageCopies.newBuilder().addRemove(100)).hasRefused()).isFalse();
        }
        volume.nowNanos += Spread.REBUILD_AFTER.toNanos();
        volume.settle();

        assertThat(volume.report().getUnderprotectedBytes()).isZero();
        assertThat(suspects).hasSizeBetween(8, verifiedMax);
        assertThat(volume.totalBytes(Role.DATA)).isGreaterThan(sizeBytes - DISK_BYTES);
    }
}
