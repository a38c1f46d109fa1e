package dev.cairn.maintenance.scrub;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.proto.SweepStep;
import dev.cairn.proto.Swept;
import dev.cairn.proto.VolumeDevice;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The two cores that together permit the server to drop a replica.
class VerificationRulesTest {
    private static final int WINDOWS = 4;
    private static final long SECOND = 1_000_000_000;
    private static final VolumeDevice ASKED = VolumeDevice.newBuilder().setNr(2).setNodeId("b").setVerifier("a").setVerifyVersion(1)
            .build();

    /// A disk with one suspect in each window, and a node that verifies it.
    private static final class Trial {
        final SplittableRandom random;
        /// The windows whose suspects have been settled since the server's last request.
        final Set<Long> settled = new TreeSet<>();
        VolumeDevice device = ASKED;
        VerificationCore verifications = new VerificationCore("a", List.of());
        DiskPassCore pass;
        long seconds;

        Trial(long seed) {
            random = new SplittableRandom(seed);
        }

        boolean faults(int oneIn) {
            return seconds < 600 && random.nextInt(oneIn) == 0;
        }

        /// Returns whether the device is reported as verified.
        boolean step() {
            seconds += random.nextInt(8);
            device = device.toBuilder().setOut(device.getOut() ? random.nextInt(8) > 0 : faults(10)).build();
            if (faults(60)) {
                device = device.toBuilder().setVerifyVersion(device.getVerifyVersion() + 1).build();
                settled.clear();
            } else if (faults(30)) {
                verifications = new VerificationCore("a", verifications.states());
                pass = null;
            }
            for (var effect : verifications.reconcile(Map.of(2, device), false, seconds * SECOND, 0)) {
                if (effect instanceof VerificationCore.ReportVerified) {
                    return true;
                }
                pass = effect instanceof VerificationCore.Start(var from) ? new DiskPassCore("a", from, 0, 0) : null;
            }
            if (pass != null && !pass.state().getFinished()) {
                carryOut(pass.next(device, 0, seconds * SECOND));
                boolean fails = faults(30);
                verifications.progressed(pass.state(), fails);
                pass = fails ? null : pass;
            }
            return false;
        }

        void carryOut(DiskPassCore.Action action) {
            switch (action) {
                case DiskPassCore.Wait _ -> assertThat(device.getOut()).isTrue();
                case DiskPassCore.Read read when read.byOwner() && faults(5) -> pass.ownerFailed();
                case DiskPassCore.Read read -> pass.swept(read, sweep(read.order()));
                case DiskPassCore.Inspect(var _, var suspect) -> {
                    boolean undecided = faults(8);
                    boolean wentOut = faults(8);
                    if (!undecided && !wentOut && !device.getOut()) {
                        settled.add(suspect.getIno());
                    }
                    pass.inspected(undecided, wentOut);
                }
                case DiskPassCore.RecordSound _ -> pass.recorded();
            }
        }
    }

    private static Swept sweep(SweepStep order) {
        var from = order.getDisk().getResume();
        var swept = Swept.newBuilder().setEndsWindow(true).setFinished(from.getIno() + 1 == WINDOWS);
        swept.getReachedBuilder().setIno(from.getIno() + 1).setAwayBlocks(from.getAwayBlocks() + (order.getSkips() ? 1 : 0));
        return (order.getSkips() ? swept : swept.addSuspects(ScrubSuspect.newBuilder().setIno(from.getIno()))).build();
    }

    @Tag("simulation")
    @Test
    void aDeviceIsVerifiedOnlyWhenEverySuspectIsSettledWhateverFails() {
        long first = Long.getLong("cairn.seed", 1);
        for (long seed = first; seed < first + 500; seed++) {
            var trial = new Trial(seed);
            while (!trial.step()) {
                assertThat(trial.seconds).as("seed %d ends", seed).isLessThan(2000);
            }
            assertThat(trial.settled).as("seed %d", seed).hasSize(WINDOWS);
        }
    }

    @Test
    void aPassOverTheLeavingChunksDoesNotVerifyTheWholeDevice() {
        var done = DiskScrub.newBuilder().setDevice(2).setVerifyVersion(1).setLeavingOnly(true).setFinished(true).build();
        assertThat(new VerificationCore("a", List.of(done)).reconcile(Map.of(2, ASKED.toBuilder().setVerifyAll(true).build()), false, 0, 0))
                .singleElement().isInstanceOf(VerificationCore.Start.class);
    }

    @Test
    void anUndecidedPassIsRepeatedOnlyWhenTheOtherReplicaReturns() {
        var core = new VerificationCore("a", List.of());
        var other = VolumeDevice.newBuilder().setNr(3).setOut(true);
        core.reconcile(Map.of(2, ASKED, 3, other.build()), false, 0, 0);
        core.progressed(core.states().getFirst().toBuilder().setFinished(true).setUndecided(true)
                .setSkippedFrom(ScrubProgress.getDefaultInstance()).build(), false);
        assertThat(core.reconcile(Map.of(2, ASKED, 3, other.build()), true, 3600 * SECOND, 0)).isEmpty();
        assertThat(core.reconcile(Map.of(2, ASKED, 3, other.setOut(false).build()), true, 3600 * SECOND, 0))
                .singleElement().isInstanceOf(VerificationCore.Start.class);
    }

    @Test
    void aReaderThatTakesOverAgainDoesNotContinueItsFormerSweep() {
        var pass = new DiskPassCore("a", DiskScrub.newBuilder().setDevice(2).build(), 0, 0);
        var reads = new ArrayList<DiskPassCore.Read>();
        for (int window = 0; window < WINDOWS; window++) {
            if (window % 2 == 1) {
                pass.ownerFailed();
            }
            reads.add((DiskPassCore.Read) pass.next(ASKED, 0, 0));
            pass.swept(reads.getLast(), Swept.newBuilder().setEndsWindow(true).build());
            pass.recorded();
        }
        assertThat(reads).extracting(DiskPassCore.Read::byOwner).containsExactly(true, false, true, false);
        assertThat(reads).extracting(read -> read.order().getId()).doesNotHaveDuplicates();
    }
}
