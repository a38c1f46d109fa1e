package dev.cairn.maintenance.compaction;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Mapping;
import dev.cairn.maintenance.scrub.ScrubView;
import dev.cairn.proto.CompactionRound;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.Waiting;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.transaction.mount.Submitter;
import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/// Runs the real compactor on a fiber of a simulation, while its mount has a round.
public final class SimulatedCompactor {
    private final ScrubView view;
    private final Compactor compactor;
    private final Executor fibers;
    private final Runnable moved;
    private boolean running;

    public SimulatedCompactor(Submitter mount, Supplier<MountStatus> status, ChunkIo io, Waiting time, Executor fibers, Runnable moved) {
        view = new ScrubView(mount, status, io, time, () -> false);
        compactor = new Compactor(view, Runnable::run, _ -> moved.run());
        this.fibers = fibers;
        this.moved = moved;
    }

    /// Moves these parts of a file as a round would, on a volume that has no rounds.
    public static void move(MountClient mount, long ino, List<Mapping> parts) {
        var view = new ScrubView(mount, mount::status, mount.reading(), Waiting.SYSTEM, () -> false);
        var compactor = new Compactor(view, Runnable::run, _ -> {});
        for (var left = new ArrayDeque<>(parts); !left.isEmpty(); ) {
            compactor.moveNext(ino, left);
        }
        view.close();
    }

    public void tick() {
        if (!running && view.chunks().compaction.pending().isPresent()) {
            running = true;
            fibers.execute(() -> {
                while (running) {
                    running = step();
                }
            });
        }
    }

    /// Works through a round that no server has given, on the caller's fiber. Returns how many steps have failed at a device.
    public int carryOut(CompactionRound round) {
        var own = new Compactor(view, Runnable::run, _ -> moved.run());
        int failed = 0;
        for (boolean more = true; more; ) {
            try {
                more = own.advance(round);
            } catch (DeviceException _) {
                failed++;
            }
        }
        return failed;
    }

    /// A step may fail when the mount is given up, and the next tick tries again.
    private boolean step() {
        try {
            return compactor.step();
        } catch (DeviceException | Errno.Failure | IllegalStateException _) {
            return false;
        }
    }
}
