package dev.cairn.quorum.server.replication;

import dev.cairn.proto.CopiesReportOrBuilder;
import dev.cairn.proto.ProtectionEstimate;
import dev.cairn.proto.Verification;
import dev.cairn.replication.planner.Spread;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Estimates the time until full protection: for compaction, copying and verification, the bytes that are left at the speed that the
/// stage has had lately. A stage that has not begun borrows the speed at which copy jobs fill one disk.
/// Soft state; no clock, no I/O.
@NullMarked
final class ProtectionEstimator {
    /// Half the speed of a hard disk. It counts until the first job has ended.
    private static final double ASSUMED_BYTES_PER_SECOND = 100e6;
    private static final Duration STALLED_AFTER = Duration.ofMinutes(1);

    /// The mean over the last minutes in which a stage had work.
    private static final class Speed {
        private static final double MEMORY_SECONDS = 300;
        private static final double MEASURED_SECONDS_MIN = 3;
        private static final double WARM_UP_SECONDS = 60;

        private double bytes;
        private double seconds;

        void add(long moreBytes, double moreSeconds) {
            double kept = Math.min(1, MEMORY_SECONDS / (seconds + moreSeconds));
            bytes = (bytes + (double) Math.max(0, moreBytes)) * kept;
            seconds = (seconds + moreSeconds) * kept;
        }

        double bytesPerSecondOr(double assumed) {
            return seconds >= MEASURED_SECONDS_MIN && bytes >= seconds ? bytes / seconds : assumed;
        }

        /// For a stage that begins slowly, as a verification does with the metadata. The measurement replaces the assumption gradually.
        double bytesPerSecondFrom(double assumed) {
            return seconds < WARM_UP_SECONDS ? (bytes + assumed * (WARM_UP_SECONDS - seconds)) / WARM_UP_SECONDS
                    : bytesPerSecondOr(assumed);
        }
    }

    private final double tickSeconds;
    private Speed compaction = new Speed();
    private Speed copying = new Speed();
    private Speed oneDisk = new Speed();
    private Speed verification = new Speed();
    /// By device number, what its pass has reported.
    private final Map<Integer, Long> readBytes = new HashMap<>();
    private final Map<Integer, Long> backlogBytes = new HashMap<>();
    private boolean hasParity;
    private boolean verifies;
    private long lastCopiedBytes;
    private long lastCompactionBytes;

    ProtectionEstimator(Duration tick) {
        tickSeconds = (double) tick.toMillis() / 1e3;
    }

    /// Updates how much the verifications have to read. With parity, progress is the sum of all read bytes divided by the sum of
    /// the backlog. A finished pass stays in the first sum while other passes run, so it has to stay in the backlog too.
    ///
    /// @param bytes by device number, all that the pending verifications read on that device, including what they have read already
    void expectVerification(Map<Integer, Long> bytes, boolean withParity) {
        hasParity = withParity;
        if (!verifies || !withParity || bytes.isEmpty()) {
            backlogBytes.clear();
        }
        bytes.forEach((nr, more) -> backlogBytes.merge(nr, more, Math::max));
    }

    void progressed(Verification pass) {
        long beforeBytes = unverifiedBytes();
        // A pass's first report may include days of work under an earlier server.
        if (readBytes.put(pass.getDevice(), Math.max(0, pass.getReadBytes())) != null) {
            verification.add(beforeBytes - unverifiedBytes(), 0);
        }
    }

    /// What the busiest disk has yet to read, because the disks work side by side. With parity each pass reads many disks.
    private long unverifiedBytes() {
        double done = sum(readBytes) / Math.max(1, sum(backlogBytes));
        return backlogBytes.entrySet().stream().mapToLong(device -> Math.max(1, hasParity ? (long) ((double) device.getValue() * (1 - done))
                : device.getValue() - readBytes.getOrDefault(device.getKey(), 0L))).max().orElse(0);
    }

    private static double sum(Map<Integer, Long> bytes) {
        return bytes.values().stream().mapToDouble(Long::doubleValue).sum();
    }

    /// @param latest      the last report
    /// @param copiedBytes by all jobs of this server
    void tick(CopiesReportOrBuilder latest, long copiedBytes, int targetDisks, boolean passesRun) {
        if (latest.getRepairBytesLeft() > 0) {
            copying.add(copiedBytes - lastCopiedBytes, tickSeconds);
            oneDisk.add(copiedBytes - lastCopiedBytes, targetDisks * tickSeconds);
        }
        if (lastCompactionBytes > 0) {
            compaction.add(lastCompactionBytes - latest.getCompactionBytesLeft(), tickSeconds);
        }
        verifies = passesRun;
        if (verifies) {
            verification.add(0, tickSeconds);
        } else {
            readBytes.clear();
        }
        lastCopiedBytes = copiedBytes;
        lastCompactionBytes = latest.getCompactionBytesLeft();
        if (isDone(latest)) {
            // The last repair may have healed a few blocks, and its speeds say nothing about the next one.
            compaction = new Speed();
            copying = new Speed();
            oneDisk = new Speed();
            verification = new Speed();
        }
    }

    private boolean isDone(CopiesReportOrBuilder report) {
        return report.getRepairBytesLeft() == 0 && report.getUnplacedBytes() == 0 && backlogBytes.isEmpty();
    }

    /// Empty when nothing is left, when the repair waits for a disk or an operator, and in the rounds of a conversion.
    ///
    /// @param copyBytesPerSecondMax the operator's limit
    Optional<ProtectionEstimate> estimate(CopiesReportOrBuilder report, long copyBytesPerSecondMax) {
        boolean compacts = report.getLacksRoom() && report.getCompactionBytesLeft() > 0;
        boolean waits = (report.getUnplacedBytes() > 0 && !compacts) || report.getUnreachableBytes() > 0
                || report.getDevicesList().stream().anyMatch(device -> device.getUnreadableBytes() > 0)
                || (report.getRepairStalledSeconds() >= STALLED_AFTER.toSeconds() && !verifies);
        if (isDone(report) || waits || (report.hasUnconvertedBytes() && report.getUnderprotectedBytes() == 0)) {
            return Optional.empty();
        }
        double disk = oneDisk.bytesPerSecondOr(ASSUMED_BYTES_PER_SECOND);
        return Optional.of(ProtectionEstimate.newBuilder()
                .setCompactionSeconds(seconds(compacts ? bytesToCompact(report) : 0, compaction.bytesPerSecondOr(disk)))
                .setCopySeconds(seconds(report.getRepairBytesLeft() + report.getUnplacedBytes(),
                        Math.min((double) copyBytesPerSecondMax, copying.bytesPerSecondOr(disk))))
                .setVerificationSeconds(seconds(unverifiedBytes(), verification.bytesPerSecondFrom(disk))).build());
    }

    /// Further rounds may follow the present one. An emptied chunk frees the places of all its copies, for chunks that are as full.
    private static long bytesToCompact(CopiesReportOrBuilder report) {
        var code = Spread.code(report.getPolicy());
        return Math.max(report.getCompactionBytesLeft(), report.getUnplacedBytes() * code.k() / code.width());
    }

    private static long seconds(long bytes, double bytesPerSecond) {
        return (long) Math.ceil((double) bytes / bytesPerSecond);
    }
}
