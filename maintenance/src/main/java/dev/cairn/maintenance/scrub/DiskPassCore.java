package dev.cairn.maintenance.scrub;

import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.proto.SweepStep;
import dev.cairn.proto.Swept;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Queue;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The rules of a [DiskPass], without thread, clock or I/O. The caller carries out each [Action], and reports its outcome.
///
///     Read --> Inspect, for each suspect --> RecordSound --> Read ...
///
/// While the device is out, `Wait` takes the place of `Read` and `Inspect`, for a while. Every suspect is inspected in the end, because
/// the sweep of a device that is out or removed still reads the fragments on other devices.
///
/// **The place moves on only when all that a step has found is dealt with, and whatever is left out is noted as a skip.** The server
/// drops replicas on the word of a pass that has finished without one.
@NullMarked
final class DiskPassCore {
    /// A disk that went out for one slow sector is back by then.
    static final Duration PATIENCE = Duration.ofSeconds(30);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(200);
    private static final int STEPS_PER_SECOND = 10;

    sealed interface Action {}

    record Wait(Duration time) implements Action {}

    /// Answered by [#swept] or [#ownerFailed].
    ///
    /// @param byOwner the device's node makes the step; otherwise this node does
    record Read(VolumeDevice device, SweepStep order, boolean byOwner) implements Action {}

    /// Answered by [#inspected].
    record Inspect(VolumeDevice device, ScrubSuspect suspect) implements Action {}

    /// The files get the results of the step. Answered by [#recorded].
    record RecordSound(Swept step) implements Action {}

    private final String node;
    private final long startUnixSeconds;
    private final DiskScrub.Builder state;
    private final Queue<ScrubSuspect> suspects = new ArrayDeque<>();
    /// The step whose findings are being dealt with.
    private @Nullable Swept step;
    private long sweepId;
    private long lastSweepId;
    private OptionalLong waitsSinceNanos = OptionalLong.empty();
    private boolean hasLooked;
    /// The device's node has failed in this window.
    private boolean standsIn;
    /// The device has been out for so long that the pass only counts its blocks.
    private boolean skips;
    /// The reader has seen the device out, perhaps before this node does.
    private boolean backsOff;

    /// @param sweepId random, so that no reader takes this pass for an earlier one
    DiskPassCore(String node, DiskScrub from, long sweepId, long unixSeconds) {
        this.node = node;
        this.sweepId = sweepId;
        lastSweepId = sweepId;
        startUnixSeconds = unixSeconds;
        state = from.toBuilder();
    }

    /// The same pass from the first place that it has skipped.
    static DiskScrub returning(DiskScrub ended) {
        return ended.toBuilder().setResume(ended.getSkippedFrom()).setReached(ended.getSkippedFrom()).clearSkippedFrom().clearFinished()
                .clearUndecided().setReturns(ended.getReturns() + 1).build();
    }

    DiskScrub state() {
        return state.build();
    }

    /// @param device         as the map has it now; null when it has been removed
    /// @param bytesPerSecond 0: no limit
    Action next(@Nullable VolumeDevice device, long bytesPerSecond, long nowNanos) {
        if (step != null && suspects.isEmpty()) {
            return new RecordSound(step);
        }
        if (device == null && step != null) {
            return new Inspect(VolumeDevice.newBuilder().setNr(state.getDevice()).build(), suspects.element());
        }
        if (device == null) {
            state.setFinished(true).setIsOut(false);
            return new Wait(Duration.ZERO);
        }
        if (awaits(device, nowNanos) || backsOff) {
            backsOff = false;
            return new Wait(LOOK_AGAIN);
        }
        if (step == null) {
            return read(device, bytesPerSecond);
        }
        if (skips) {
            noteSkip();
        }
        return new Inspect(device, suspects.element());
    }

    private boolean awaits(VolumeDevice device, long nowNanos) {
        long sinceNanos = waitsSinceNanos.orElse(nowNanos);
        boolean wasLongOut = !hasLooked && startUnixSeconds - device.getOutSinceUnixSeconds() > PATIENCE.toSeconds();
        hasLooked = true;
        skips = Availability.isOut(device) && (skips || wasLongOut || nowNanos - sinceNanos > PATIENCE.toNanos());
        waitsSinceNanos = Availability.isOut(device) ? OptionalLong.of(sinceNanos) : OptionalLong.empty();
        state.setIsOut(Availability.isOut(device));
        return Availability.isOut(device) && !skips;
    }

    /// Another reader gets another id: it may still have a sweep that stands elsewhere, or whose last answer was lost.
    private Read read(VolumeDevice device, long bytesPerSecond) {
        boolean byOwner = !standsIn && !skips && ChunkMap.isOwned(device) && !device.getNodeId().equals(node);
        long id = reader(device, byOwner).equals(state.getReader()) ? sweepId : ++lastSweepId;
        return new Read(device, SweepStep.newBuilder().setNode(node).setDisk(state).setSkips(skips).setId(id)
                .setBytesMax(Math.ceilDiv(bytesPerSecond, STEPS_PER_SECOND)).build(), byOwner);
    }

    private String reader(VolumeDevice device, boolean byOwner) {
        return byOwner ? device.getNodeId() : node;
    }

    void ownerFailed() {
        standsIn = true;
    }

    void swept(Read read, Swept found) {
        sweepId = read.order.getId();
        state.setReader(reader(read.device, read.byOwner));
        step = found;
        suspects.addAll(found.getSuspectsList());
    }

    /// @param undecided a block is bad in all replicas that are in, and has another one
    /// @param wentOut   the device has been out meanwhile, so the inspection may have done without its replica
    void inspected(boolean undecided, boolean wentOut) {
        suspects.remove();
        if (undecided && state.getVerifyVersion() != 0) {
            state.setUndecided(true);
            noteSkip();
        } else if (wentOut) {
            noteSkip();
        }
    }

    void recorded() {
        var done = Objects.requireNonNull(step);
        step = null;
        backsOff = done.getIsOut();
        if (done.getReached().getAwayBlocks() > 0) {
            noteSkip();
        }
        state.setReached(done.getReached()).setReadBytes(state.getReadBytes() + done.getReadBytes());
        if (done.getEndsWindow()) {
            state.setResume(done.getReached()).setFinished(done.getFinished());
            standsIn = false;
        }
    }

    private void noteSkip() {
        if (!state.hasSkippedFrom()) {
            state.setSkippedFrom(state.getResume());
        }
    }
}
