package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.ProtectionEstimate;
import dev.cairn.proto.Verification;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ProtectionEstimatorTest {
    private static final long MB = 1_000_000;

    private final ProtectionEstimator estimator = new ProtectionEstimator(Duration.ofSeconds(1));
    private final CopiesReport.Builder report = CopiesReport.newBuilder();

    private ProtectionEstimate estimate() {
        return estimator.estimate(report, Long.MAX_VALUE).orElseThrow();
    }

    private void verify(int seconds, long fromBytes, long bytesPerSecond) {
        estimator.progressed(Verification.newBuilder().setDevice(2).setReadBytes(fromBytes).build());
        for (int second = 1; second <= seconds; second++) {
            estimator.tick(report, 0, 0, true);
            estimator.progressed(Verification.newBuilder().setDevice(2).setReadBytes(fromBytes + second * bytesPerSecond).build());
        }
    }

    @Test
    void a_rebuild_includes_the_verification_of_its_fullest_disk_at_the_speed_of_one_disk() {
        estimator.expectVerification(Map.of(2, 1000 * MB, 3, 200 * MB), false);
        for (int second = 1; second <= 10; second++) {
            estimator.tick(report.setRepairBytesLeft((1000 - 20L * second) * MB), 20 * MB * second, 2, false);
        }
        assertThat(estimate()).isEqualTo(ProtectionEstimate.newBuilder().setCopySeconds(40).setVerificationSeconds(100).build());
        assertThat(estimator.estimate(report, MB).orElseThrow().getCopySeconds()).as("under a new limit").isEqualTo(800);
    }

    @Test
    void a_new_server_does_not_take_earlier_progress_for_speed() {
        estimator.expectVerification(Map.of(2, 1000 * MB), false);
        verify(100, 500 * MB, MB);
        assertThat(estimate().getVerificationSeconds()).isEqualTo(400);

        estimator.expectVerification(Map.of(), false);
        assertThat(estimator.estimate(report, MB)).isEmpty();
    }

    @Test
    void the_slow_first_seconds_of_a_verification_do_not_make_the_estimate_jump() {
        estimator.expectVerification(Map.of(2, 3000 * MB), false);
        long beforeSeconds = estimate().getVerificationSeconds();
        verify(5, 0, MB);
        assertThat(estimate().getVerificationSeconds()).isBetween(beforeSeconds, beforeSeconds + 5);
    }

    @Test
    void with_parity_one_pass_advances_all_disks() {
        estimator.expectVerification(Map.of(2, 400 * MB, 3, 400 * MB, 4, 400 * MB), true);
        verify(100, 0, 3 * MB);
        assertThat(estimate().getVerificationSeconds()).isEqualTo(300);
    }

    @Test
    void copies_without_a_place_have_an_estimate_only_while_compaction_makes_room() {
        assertThat(estimator.estimate(report.setUnplacedBytes(2000 * MB).setLacksRoom(true), MB)).isEmpty();
        for (int second = 0; second <= 10; second++) {
            estimator.tick(report.setCompactionBytesLeft((100 - 5L * second) * MB), 0, 0, false);
        }
        assertThat(estimate().getCompactionSeconds()).as("for all rounds").isEqualTo(200);
    }

    @Test
    void a_repair_that_stalls_or_lacks_a_source_promises_no_end() {
        report.setRepairBytesLeft(MB);
        assertThat(estimator.estimate(report, MB)).isPresent();
        assertThat(estimator.estimate(report.clone().setRepairStalledSeconds(60), MB)).isEmpty();
        assertThat(estimator.estimate(report.clone().setUnreachableBytes(1), MB)).isEmpty();
    }
}
