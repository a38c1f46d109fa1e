package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceException;
import dev.cairn.proto.Damage;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.proto.SoundBlocks;
import dev.cairn.proto.SweepStep;
import dev.cairn.proto.Swept;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.replication.io.Waiting;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.transaction.mount.Submitter;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;

/// Carries out what the scrub's cores decide, on the fibers of a simulation.
public final class SimulatedScrubber {
    /// Each method may block its fiber.
    public interface Reading {
        Swept sweep(SweepStep order);

        /// Returns whether a block is undecided.
        boolean inspect(ScrubSuspect suspect) throws DeviceException;

        default void record(SoundBlocks sound) {}
    }

    private final String node;
    private final Supplier<MountChunks> chunks;
    private final Waiting time;
    private final Executor fibers;
    private final Reading reading;
    private final VerificationCore core;
    private final Map<Integer, DiskPassCore> running = new HashMap<>();

    public SimulatedScrubber(String node, Supplier<MountChunks> chunks, Waiting time, Executor fibers, Reading reading,
            List<DiskScrub> saved) {
        this.node = node;
        this.chunks = chunks;
        this.time = time;
        this.fibers = fibers;
        this.reading = reading;
        core = new VerificationCore(node, saved);
    }

    /// The real sweeps and inspections. They leave no notes in the files, because those have the time of day.
    ///
    /// @param mount has to wait for the end of each operation
    public static Reading of(Submitter mount, Supplier<MountStatus> status, ChunkIo io, Waiting time, Consumer<Damage> found,
            Consumer<SweepStep> beforeSweep) {
        var view = new ScrubView(mount, status, io, time, () -> true);
        var sweeps = new Sweeps(view);
        var inspection = new Inspection(view, new Repair(view, _ -> List.of()), found);
        return new Reading() {
            private boolean busy;

            /// These classes hold monitors while they read, and a fiber that blocked on one would stop the simulation.
            private void enter() {
                while (busy) {
                    time.park(1);
                }
                busy = true;
            }

            @Override
            public Swept sweep(SweepStep order) {
                beforeSweep.accept(order);
                enter();
                try {
                    return sweeps.step(Sweeps.SERVICE, order);
                } finally {
                    busy = false;
                }
            }

            @Override
            public boolean inspect(ScrubSuspect suspect) throws DeviceException {
                enter();
                try {
                    return inspection.inspect(suspect).undecided;
                } finally {
                    busy = false;
                }
            }

            @Override
            public void record(SoundBlocks sound) {
                inspection.record(sound);
            }
        };
    }

    public List<DiskScrub> states() {
        return core.states();
    }

    /// Returns whether a device was reported as verified.
    public boolean tick() {
        if (chunks.get().isBehind()) {
            return false;
        }
        var devices = new TreeMap<Integer, VolumeDevice>();
        chunks.get().look(map -> List.copyOf(map.devices())).forEach(device -> devices.put(device.getNr(), device));
        var effects = core.reconcile(devices, false, time.nowNanos(), seconds());
        for (var effect : effects) {
            switch (effect) {
                case VerificationCore.Start(var from) -> {
                    var pass = new DiskPassCore(node, from, time.nowNanos(), seconds());
                    running.put(from.getDevice(), pass);
                    fibers.execute(() -> verify(from.getDevice(), pass));
                }
                case VerificationCore.Cancel(int device) -> running.remove(device);
                case VerificationCore.ReportVerified(int device, long version) -> chunks.get().verified(device, version);
            }
        }
        return effects.stream().anyMatch(VerificationCore.ReportVerified.class::isInstance);
    }

    private long seconds() {
        return TimeUnit.NANOSECONDS.toSeconds(time.nowNanos());
    }

    private void verify(int device, DiskPassCore pass) {
        for (boolean works = true; pass.equals(running.get(device)); works = advance(pass)) {
            core.progressed(pass.state(), !works);
            if (!works || pass.state().getFinished()) {
                return;
            }
        }
    }

    /// An operator's scrub of one device. Blocks the fiber, and returns whether the pass is complete.
    public boolean scrub(int device) {
        var pass = new DiskPassCore(node, DiskScrub.newBuilder().setDevice(device).build(), time.nowNanos(), seconds());
        while (!pass.state().getFinished()) {
            if (!advance(pass)) {
                return false;
            }
        }
        return !pass.state().hasSkippedFrom();
    }

    /// Returns false when the pass has failed, as it may when its mount is given up.
    private boolean advance(DiskPassCore pass) {
        while (chunks.get().isBehind()) {
            time.park(1);
        }
        try {
            switch (pass.next(chunks.get().look(map -> map.device(pass.state().getDevice())), 0, time.nowNanos())) {
                case DiskPassCore.Wait(var rest) -> time.park(rest.toNanos());
                case DiskPassCore.Read read when read.byOwner() -> pass.ownerFailed();
                case DiskPassCore.Read read -> pass.swept(read, reading.sweep(read.order()));
                case DiskPassCore.Inspect(var device, var suspect) ->
                        pass.inspected(reading.inspect(suspect), chunks.get().hasGoneOut(device));
                case DiskPassCore.RecordSound(var step) -> {
                    step.getSoundList().forEach(reading::record);
                    pass.recorded();
                }
            }
            return true;
        } catch (DeviceException | Errno.Failure | IllegalStateException _) {
            return false;
        }
    }
}
