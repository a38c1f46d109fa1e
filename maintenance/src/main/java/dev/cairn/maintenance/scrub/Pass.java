package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.ScrubReport.State;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.transaction.run.RunScrub;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The scrub that this node leads: a [DiskPass] for each device, all at once. No method waits.
///
///     NEVER_RUN, FINISHED --start--> RUNNING --> FINISHED --a skipped device is in again--> RUNNING
///     STOPPED, FAILED --start, resumes--^ '--> STOPPED, FAILED
final class Pass {
    private static final Logger LOG = LoggerFactory.getLogger(Pass.class);
    /// A disk that goes out whenever it is read must not be read for ever.
    private static final int RETURNS_MAX = 3;

    private final DiskPass.Surroundings around;
    private final Supplier<Inspection> inspections;
    private final ScrubReport.Builder report;
    /// Empty until the pass runs, and again after a failure. The report has their last states.
    private final List<DiskPass> disks = new ArrayList<>();
    private Inspection inspection;
    private long countedNanos = System.nanoTime();

    Pass(DiskPass.Surroundings around, Supplier<Inspection> inspections, ScrubReport from) {
        this.around = around;
        this.inspections = inspections;
        report = from.toBuilder().clearDamage().clearRemainingSeconds().clearVerifications();
    }

    synchronized void resume(long bytesPerSecond) {
        if (bytesPerSecond > 0) {
            report.setRateBytesPerSecond(bytesPerSecond);
        }
        report.setState(State.RUNNING).clearFailure();
        countedNanos = System.nanoTime();
        around.limit().restart(countedNanos);
        disks.forEach(disk -> disk.run(report.getRateBytesPerSecond()));
    }

    synchronized void stop() {
        if (report.getState() == State.RUNNING || (report.getState() == State.FINISHED && !Scrubber.isComplete(report))) {
            report.setState(State.STOPPED);
            disks.forEach(DiskPass::pause);
        }
    }

    /// Returns the passes, whose threads end soon.
    synchronized List<DiskPass> cancel() {
        gather();
        var ending = List.copyOf(disks);
        ending.forEach(DiskPass::cancel);
        disks.clear();
        return ending;
    }

    /// Starts what has to run, and notices what has ended.
    synchronized void tend(Map<Integer, VolumeDevice> devices, SpaceReport space) {
        Predicate<DiskScrub> canReturn = disk -> disk.getFinished() && disk.hasSkippedFrom() && disk.getReturns() < RETURNS_MAX
                && !around.live().chunks().look(Pass::hasFragmentsOut)
                && !(disk.getIsOut() && devices.containsKey(disk.getDevice()) && Availability.isOut(devices.get(disk.getDevice())));
        if (report.getState() == State.FINISHED && report.getDisksList().stream().anyMatch(canReturn)) {
            resume(0);
        }
        if (report.getState() != State.RUNNING) {
            return;
        }
        if (report.getDisksCount() == 0) {
            begin(devices.keySet(), space);
        }
        if (disks.isEmpty()) {
            inspection = inspections.get();
            report.getDisksList().forEach(disk -> disks.add(start(disk)));
        }
        disks.replaceAll(disk -> canReturn.test(disk.state()) ? start(DiskPassCore.returning(disk.state())) : disk);
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - countedNanos);
        countedNanos += TimeUnit.MILLISECONDS.toNanos(millis);
        report.setRunningMillis(report.getRunningMillis() + millis);
        var failure = disks.stream().flatMap(disk -> disk.failure().stream()).findFirst();
        if (failure.isPresent()) {
            end(State.FAILED);
            report.setFailure(String.valueOf(failure.get().getMessage()));
        } else if (disks.stream().map(DiskPass::state).allMatch(disk -> disk.getFinished() && !canReturn.test(disk))) {
            end(State.FINISHED);
        }
    }

    /// A sweep reads the fragments on other devices too, and would skip them again.
    private static boolean hasFragmentsOut(ChunkMap map) {
        return map.hasParity() && map.chunks(Role.DATA).stream().flatMap(chunk -> chunk.copies().stream())
                .anyMatch(copy -> copy.isFragment() && !map.isIn(copy));
    }

    /// A scrub that version 0.3 has begun has one place for all devices.
    private void begin(Set<Integer> devices, SpaceReport space) {
        var from = report.getProgress().getAwayBlocks() == 0 ? report.getProgress() : ScrubProgress.getDefaultInstance();
        for (int nr : devices) {
            report.addDisksBuilder().setDevice(nr).setResume(from).setReached(from).setStartedSec(report.getStartedSec());
            from = from.toBuilder().clearDoneBytes().clearFiles().build();
        }
        report.getProgressBuilder()
                .setTotalBytes(space.getMetadata().getUsed() * RunScrub.BLOCK_BYTES + space.getData().getUsed() * Sizes.BLOCK_BYTES);
    }

    private DiskPass start(DiskScrub from) {
        return new DiskPass(around, inspection, from, this::count).run(report.getRateBytesPerSecond());
    }

    private void end(State state) {
        cancel();
        inspection = null;
        report.setState(state).setEndedSec(Instant.now().getEpochSecond());
        if (Scrubber.isComplete(report)) {
            report.setFinishedSec(report.getEndedSec()).getProgressBuilder().setTotalBytes(report.getProgress().getDoneBytes());
        }
        LOG.info("{}{}", around.service() == Sweeps.CHECK_SERVICE ? "the check of unread blocks has ended"
                : "the scrub has read %d files".formatted(report.getProgress().getFiles()),
                Scrubber.isComplete(report) ? "" : ", and is incomplete");
    }

    private synchronized void count(ScrubProgress more) {
        var all = report.getProgressBuilder();
        all.setHealedBlocks(all.getHealedBlocks() + more.getHealedBlocks())
                .setChecksummedBlocks(all.getChecksummedBlocks() + more.getChecksummedBlocks())
                .setUnverifiedBlocks(all.getUnverifiedBlocks() + more.getUnverifiedBlocks())
                .setDefragmentedBytes(all.getDefragmentedBytes() + more.getDefragmentedBytes());
    }

    private void gather() {
        if (disks.isEmpty()) {
            return;
        }
        var states = disks.stream().map(DiskPass::state).toList();
        var at = states.reversed().stream().filter(disk -> !disk.getFinished()).findFirst().orElse(states.getLast()).getReached();
        report.clearDisks().addAllDisks(states).getProgressBuilder().setDoneBytes(sum(ScrubProgress::getDoneBytes))
                .setFiles(sum(ScrubProgress::getFiles)).setAwayBlocks(sum(ScrubProgress::getAwayBlocks))
                .setHorizon(at.getHorizon()).setLastRun(at.getLastRun()).setRun(at.getRun()).setRunBlock(at.getRunBlock())
                .setIno(at.getIno()).setOffset(at.getOffset())
                .setSnapshot(at.getSnapshot()).setNewerSnapshot(at.getNewerSnapshot()).setLastSnapshot(at.getLastSnapshot());
    }

    private long sum(ToLongFunction<ScrubProgress> field) {
        return report.getDisksList().stream().map(DiskScrub::getReached).mapToLong(field).sum();
    }

    synchronized ScrubReport.Builder status() {
        gather();
        var status = report.build().toBuilder();
        if (report.getState() == State.RUNNING) {
            long done = report.getProgress().getDoneBytes();
            long limit = report.getRateBytesPerSecond();
            double secondsPerByte = Math.max(limit == 0 ? 0 : 1.0 / limit, done == 0 ? 0 : report.getRunningMillis() / 1e3 / done);
            status.setRemainingSeconds(Math.round(Math.max(0, report.getProgress().getTotalBytes() - done) * secondsPerByte));
        }
        return status;
    }
}
