package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.MILLI;

import dev.cairn.allocator.AllocatorCore;
import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.SummaryRule;
import dev.cairn.filesystem.client.AwaitedOperation;
import dev.cairn.maintenance.compaction.SimulatedCompactor;
import dev.cairn.maintenance.scrub.SimulatedScrubber;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.CopyWorker;
import dev.cairn.replication.io.DeviceDirectory;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.CommitWriter;
import dev.cairn.transaction.mount.CoordinatorMeters;
import dev.cairn.transaction.mount.Loss;
import dev.cairn.transaction.mount.MergeWorker;
import dev.cairn.transaction.mount.MountCore;
import dev.cairn.transaction.mount.MountEffect;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.MountListener;
import dev.cairn.transaction.mount.MountSettings;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.mount.Operation.Hold;
import dev.cairn.transaction.mount.Submitter;
import dev.cairn.transaction.mount.TrackedDevice;
import dev.cairn.transaction.run.BlockCache;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;

/// The real cores of a node's mount, with its allocator and its scrubber. Fibers take the place of the coordinator's threads.
final class RealMount extends Link.Caller implements Submitter, MountListener {
    final Quorum quorum;
    final SimulatedScrubber scrubber;
    final SimulatedCompactor compactor;
    private final ClusterHistory world;
    private final Machine machine;
    private final DeviceDirectory disks;
    private final BlockCache cache;
    private Registration current;

    RealMount(ClusterHistory world, Machine machine) {
        this.world = world;
        this.machine = machine;
        quorum = machine.directory.quorum;
        disks = Link.directory(world, this);
        var reading = ChunkIo.reading(this::chunks, disks, new DeviceUser(0, 1), () -> dead, world.time);
        cache = new BlockCache(reading.device(Role.METADATA), World.FSID, 1 << 20, new SimpleMeterRegistry(), Tags.empty());
        current = new Registration();
        scrubber = new SimulatedScrubber(machine.id, this::chunks, world.time, this::spawn,
                SimulatedScrubber.of(this, this::status, reading, world.time, damage -> world.say(() -> "the scrub finds " + damage),
                        world::beforeSweep),
                machine.directory.verifications);
        compactor = new SimulatedCompactor(this, this::status, reading, world.time, this::spawn, () -> world.count("compaction moves"));
        later(new MountEvent.Start(0));
        later(new MountEvent.Connected());
        world.time.after(0, this, this::tick);
    }

    @Override
    Node node() {
        return machine;
    }

    @Override
    void sending(Link.Transfer transfer) {
        world.sending(transfer);
    }

    @Override
    public MountChunks chunks() {
        return current.chunks;
    }

    long rid() {
        return current.rid;
    }

    MountStatus status() {
        return current.core.status(world.time.nowNanos());
    }

    void spawn(Runnable task) {
        world.time.spawn(this, task);
    }

    void later(MountEvent event) {
        world.time.after(0, this, () -> current.take(event));
    }

    private void tick() {
        current.take(new MountEvent.Tick());
        compactor.tick();
        if (scrubber.tick()) {
            world.count("verifications");
        }
        machine.directory.verifications = scrubber.states();
        world.time.after(250 * MILLI, this, this::tick);
    }

    /// Blocks the fiber until the event has told its outcome, and returns that: null, or an error.
    Errno await(Function<Consumer<Errno>, MountEvent> event) {
        var outcome = new ArrayList<Errno>();
        current.take(event.apply(errno -> {
            outcome.add(errno);
            world.time.signal(this);
        }));
        world.time.await(() -> !outcome.isEmpty());
        return outcome.getFirst();
    }

    /// Runs an operation, and blocks the fiber until its end. Returns null, or the error.
    ///
    /// @param effect runs at the instant at which the operation takes effect
    Errno run(Hold hold, DataPin pin, Consumer<Tx> attempt, Runnable effect) {
        return await(ended -> {
            var operation = new AwaitedOperation() {
                @Override
                protected void end(Errno outcome) {
                    if (outcome == null) {
                        effect.run();
                    }
                    ended.accept(outcome);
                }
            };
            operation.prepare("simulated", hold, pin, tx -> {
                attempt.accept(tx);
                return null;
            });
            return operation;
        });
    }

    /// For the scrub, whose own wait would block all fibers.
    @Override
    public void submit(MountEvent event) {
        var operation = (Operation) event;
        var error = run(operation.hold(), operation.pin(), operation::run, operation::done);
        if (error != null) {
            operation.failed(error);
        }
    }

    @Override
    public void registered() {}

    @Override
    public void failed(String why) {
        world.time.after(0, this, () -> {
            throw new AssertionError("the mount of %s has failed: %s".formatted(machine.id, why));
        });
    }

    @Override
    public void revoked(long first, long last, boolean keepsReading, Runnable then) {
        world.time.after(0, this, then);
    }

    @Override
    public void lost(Loss loss) {
        world.count("mounts given up");
    }

    @Override
    public void leaseOver() {}

    @Override
    public long[] inUse(long[] inos) {
        return new long[0];
    }

    @Override
    public void reapOrphans() {}

    /// A mount that is given up goes on as another one of these.
    private final class Registration {
        final long rid = world.newRid();
        final MountChunks chunks = new MountChunks();
        final AllocatorCore allocator = new AllocatorCore();
        final ChunkIo io = new ChunkIo(chunks, disks, new DeviceUser(rid, 1), this::hasLease, world.time);
        long leaseEndNanos;
        boolean ended;
        int discards;
        final MountSettings settings = new MountSettings(World.FSID, rid, machine.id, machine.incarnation, io, io.device(Role.METADATA),
                new TrackedDevice(world.dataOfAMount(io.device(Role.DATA))), until -> leaseEndNanos = until, () -> ended = true, cache,
                SummaryRule.INSTANCE, RealMount.this::spawn, RealMount.this::spawn, 1 << 20, Duration.ofSeconds(5), 100,
                new CoordinatorMeters(new SimpleMeterRegistry()), RealMount.this, _ -> world.copyJobsMax);
        final MountCore core = new MountCore(settings, this::post, world.time.nowNanos());

        boolean hasLease() throws DeviceException {
            if (ended) {
                throw new DeviceException("the mount has ended, or was given up");
            }
            return world.time.nowNanos() < leaseEndNanos;
        }

        void take(MountEvent event) {
            core.on(event, world.time.nowNanos()).forEach(this::carryOut);
        }

        void post(MountEvent event) {
            after(Duration.ZERO, event);
        }

        void after(Duration delay, MountEvent event) {
            world.time.after(delay.toNanos(), RealMount.this, () -> take(event));
        }

        void carryOut(MountEffect effect) {
            switch (effect) {
                case MountEffect.Send(var request) -> machine.ask(RealMount.this, request, message -> take(new MountEvent.Heard(message)));
                case MountEffect.After(var delay, var then) -> after(delay, then);
                case MountEffect.Load(var needs, var then) -> cache.load(needs, settings.io(), result -> post(then.apply(result)));
                case MountEffect.WriteCommit commit -> CommitWriter.start(settings, commit, this::post);
                case MountEffect.Merge(var job) -> MergeWorker.start(settings, job, this::post);
                case MountEffect.Copy(var job, long term) ->
                        spawn(() -> post(new MountEvent.CopyEnded(CopyWorker.run(io, job, term))));
                case MountEffect.Settle(var then) -> CommitWriter.settle(settings, () -> post(then));
                case MountEffect.ToAllocator(AllocatorEvent.Committed passed) when world.omits(Omission.CLUSTER_QUARANTINE) ->
                        toAllocator(new AllocatorEvent.Committed(passed.grant(), passed.freed(), passed.awaited(), false, passed.level()));
                case MountEffect.ToAllocator(var event) -> toAllocator(event);
                case MountEffect.MountAgain(var operations, var leaseLeft) -> {
                    current = new Registration();
                    operations.forEach(current::take);
                    current.after(leaseLeft, new MountEvent.Start(rid));
                }
            }
        }

        void toAllocator(AllocatorEvent event) {
            for (var effect : allocator.on(event, world.time.nowNanos())) {
                switch (effect) {
                    case AllocatorEffect.ToCoordinator message -> post(new MountEvent.FromAllocator(message));
                    case AllocatorEffect.Discard(var blocks) -> {
                        discards++;
                        spawn(() -> discard(blocks));
                    }
                    case AllocatorEffect.ForgoDiscard _, AllocatorEffect.DeferDiscards _ -> {}
                    case AllocatorEffect.EndDiscards(var then) -> spawn(() -> {
                        world.time.await(() -> discards == 0);
                        then.run();
                    });
                }
            }
        }

        /// At once, which is the worst case for a recovery.
        void discard(List<Extent> blocks) {
            try {
                for (var extent : blocks) {
                    io.device(Role.DATA).discard(extent);
                }
            } catch (DeviceException e) {
                world.say(() -> "a discard has failed: " + e.getMessage());
            }
            discards--;
            world.time.signal(RealMount.this);
            toAllocator(new AllocatorEvent.Discarded(blocks));
        }
    }
}
