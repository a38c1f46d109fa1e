package dev.cairn.it;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.Formats;
import dev.cairn.block.simulated.Recording;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.SummaryRule;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.transaction.mount.Loss;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.MountListener;
import dev.cairn.transaction.mount.Operation;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// A whole volume on simulated devices in one JVM: the real server core, mount client and file system; a journal that is a
/// list. Everything that reaches the devices or the journal is numbered in one order, so that a test can cut the power
/// at any instant and start a new volume from what is left.
final class SimulatedVolume implements AutoCloseable {
    static final long FSID = 0x5eed_cafe_0000_0001L;
    private static final long METADATA_FIRST = 4, DATA_FIRST = 64;

    /// An event of the journal, durable since the instant `at` of the recording.
    record Journalled(long at, ServerEvent event) {}

    final SimulatedDevice metadata;
    final SimulatedDevice data;
    final List<Journalled> journal = new CopyOnWriteArrayList<>();
    final LongAdder serverRequests = new LongAdder();
    /// Those of them that a mount sends periodically.
    final LongAdder heartbeats = new LongAdder();
    private final ActorTestKit kit = ActorTestKit.create();
    /// Otherwise the server's date stays at the start of 1970.
    volatile boolean hasRealDate;
    /// The server then ticks whenever a request comes and a tick is due.
    volatile boolean hasTicks;
    /// Readers get leases that outlast a test, and no deletion waits for them.
    volatile boolean breaksSnapshotLeases;
    /// Above the last snapshot's number: the volume acts as if it had made and deleted so many.
    volatile int agedSnapshotNr;
    /// Otherwise readers ask the server after each read, and no deletion has to wait.
    volatile boolean grantsSnapshotLeases = true;
    private final Recording recording;
    private final Map<Integer, DeviceGate> gates = new HashMap<>();
    final MountClient mount;
    private final CompletableFuture<String> failed = new CompletableFuture<>();

    private SimulatedVolume(Map<Integer, SimulatedDevice> devices, List<ServerEvent> past, long incarnation,
            long cacheBytes, long dirtyBytes) {
        this.metadata = devices.get(ChunkMap.METADATA_DEVICE);
        this.data = devices.get(ChunkMap.DATA_DEVICE);
        this.recording = metadata.recording();
        var state = new ServerState();
        past.forEach(state::apply);
        kit.spawn(server(state), "server");
        devices.forEach((nr, device) -> gates.put(nr, DeviceGate.start(kit.system(), device)));
        mount = mount(incarnation, cacheBytes, dirtyBytes, () -> {});
        run(Operation.Hold.ALLOCATE, tx -> {
            Namespace.makeRoot(tx, now(), 0, 0);
            return null;
        });
    }

    private MountClient mount(long incarnation, long cacheBytes, long dirtyBytes, Runnable registered) {
        return mount(incarnation, cacheBytes, dirtyBytes, new MountListener() {
            @Override
            public void registered() {
                registered.run();
            }

            @Override
            public void failed(String why) {
                failed.complete(why);
            }

            @Override
            public void revoked(long first, long last, boolean keepsReading, Runnable then) {
                then.run();
            }

            @Override
            public void leaseOver() {}

            @Override
            public void lost(Loss loss) {}

            @Override
            public long[] inUse(long[] inos) {
                return new long[0];
            }

            @Override
            public void reapOrphans() {}
        });
    }

    private MountClient mount(long incarnation, long cacheBytes, long dirtyBytes, MountListener listener) {
        return MountClient.start(kit.system(), new MountClient.Options(FSID, "node", incarnation, device -> gates.get(device.getNr()),
                rid -> CompletableFuture.allOf(gates.values().stream().map(gate -> gate.fence(rid, Long.MAX_VALUE).toCompletableFuture())
                        .toArray(CompletableFuture<?>[]::new)),
                () -> CompletableFuture.completedFuture(null), cacheBytes,
                dirtyBytes, Duration.ofHours(1), 2, SummaryRule.INSTANCE, new SimpleMeterRegistry(), listener, false));
    }

    /// Another mount of a fresh volume.
    MountClient mount(MountListener listener) {
        return mount(1, 16 << 20, 32 << 20, listener);
    }

    /// Another mount of a fresh volume, that does nothing of its own accord.
    MountClient idleMount() {
        var registered = new CompletableFuture<Void>();
        var idle = mount(1, 1 << 20, 1 << 20, () -> registered.complete(null));
        await(registered);
        return idle;
    }

    static SimulatedVolume fresh(long metadataBlocks, long dataBlocks) {
        var recording = new Recording();
        return new SimulatedVolume(SimulatedDisks.pair(SimulatedDevice.create("metadata", 65536, metadataBlocks, recording),
                SimulatedDevice.create("data", 4096, dataBlocks, recording)), List.of(), 1, 16 << 20, 32 << 20);
    }

    /// A new incarnation of the node on what a crash has left.
    static SimulatedVolume after(SimulatedDevice metadata, SimulatedDevice data, List<ServerEvent> past) {
        return after(SimulatedDisks.pair(metadata, data), past, 1 << 20);
    }

    static SimulatedVolume after(Map<Integer, SimulatedDevice> devices, List<ServerEvent> past, long cacheBytes) {
        return new SimulatedVolume(devices, past, 2, cacheBytes, 32 << 20);
    }

    private Behavior<ServerProtocol.FromMount> server(ServerState state) {
        return Behaviors.setup(context -> {
            var core = new ServerCore(state, ServerSettings.DEFAULT, state::geometry, () -> hasRealDate ? System.currentTimeMillis() : 0);
            core.expectNoOtherSlots();
            var tickedNanos = new AtomicLong(System.nanoTime());
            var mounts = new HashMap<Long, ActorRef<ServerProtocol.ToMount>>();
            var geometry = VolumeGeometry.newBuilder().setFormat(Formats.NEWEST).setFsid(FSID).setMetadataBlocks(metadata.blocks())
                    .setMetadataFirst(METADATA_FIRST).setDataBlocks(data.blocks()).setDataFirst(DATA_FIRST).build();
            carryOut(core, core.startTerm(state.initialized() ? state.geometry() : geometry, 0, System.nanoTime()), mounts);
            context.getSystem().receptionist().tell(
                    Receptionist.register(ServerProtocol.serviceKey(FSID), context.getSelf()));
            return Behaviors.receive(ServerProtocol.FromMount.class).onAnyMessage(message -> {
                // As over the network: only bytes arrive.
                var request = ServerRequest.parseFrom(message.request().toByteArray());
                if ((breaksSnapshotLeases || !grantsSnapshotLeases) && request.hasGetSnapshots())
                    request = request.toBuilder().setGetSnapshots(request.getGetSnapshots().toBuilder().clearLease()).build();
                if (agedSnapshotNr > state.snapshots().lastNr()) {
                    state.apply(ServerEvent.newBuilder().setNr(state.eventNr() + 1)
                            .setSnapshotCreated(SnapshotInfo.newBuilder().setNr(agedSnapshotNr)).build());
                    state.apply(ServerEvent.newBuilder().setNr(state.eventNr() + 1).setSnapshotDeleted(agedSnapshotNr).build());
                }
                serverRequests.increment();
                if (request.hasRenewLease() || request.hasGetSpaceReport()) heartbeats.increment();
                mounts.put(request.getRid(), message.replyTo());
                carryOut(core, core.decide(request, System.nanoTime()), mounts);
                if (hasTicks && System.nanoTime() - tickedNanos.get() >= ServerSettings.DEFAULT.tick().toNanos()) {
                    tickedNanos.set(System.nanoTime());
                    carryOut(core, core.tick(System.nanoTime()), mounts);
                }
                return Behaviors.same();
            }).build();
        });
    }

    private void carryOut(ServerCore core, Decision decision, Map<Long, ActorRef<ServerProtocol.ToMount>> mounts) throws IOException {
        long at = recording.now();
        for (var event : decision.events()) journal.add(new Journalled(at, event));
        for (var send : decision.sends()) {
            if (breaksSnapshotLeases && send.getReply().hasSnapshots())
                send = send.toBuilder().setReply(send.getReply().toBuilder().setSnapshotLeaseMillis(Integer.MAX_VALUE)).build();
            var mount = mounts.get(send.getRid());
            if (mount != null) mount.tell(new ServerProtocol.ToMount(ServerMessage.parseFrom(send.toByteArray())));
        }
        // An earlier incarnation's devices are gone: nothing of it can come.
        for (var mount : decision.fences()) carryOut(core, core.fenced(mount.rid()), mounts);
    }

    List<ServerEvent> journalAt(long instant) {
        var events = new ArrayList<ServerEvent>();
        for (var entry : journal) if (entry.at() <= instant) events.add(entry.event());
        return events;
    }

    // ---- operations, each waited for

    <T> T run(Operation.Hold hold, Function<Tx, T> body) {
        return run(mount, hold, null, body);
    }

    private <T> T run(MountClient through, Operation.Hold hold, DataPin pin, Function<Tx, T> body) {
        var outcome = new CompletableFuture<T>();
        through.submit(new Operation() {
            private T result;
            // The kernel's next request may be in the same object by then.
            private boolean over;

            @Override
            public String name() {
                if (over) throw new IllegalStateException("the operation has ended and belongs to its maker again");
                return "test";
            }

            @Override
            public Hold hold() {
                if (over) throw new IllegalStateException("the operation has ended and belongs to its maker again");
                return hold;
            }

            @Override
            public DataPin pin() {
                return pin;
            }

            @Override
            public void run(Tx tx) {
                result = body.apply(tx);
            }

            @Override
            public void done() {
                over = true;
                outcome.complete(result);
            }

            @Override
            public void failed(Errno errno) {
                over = true;
                outcome.completeExceptionally(errno.failure());
            }
        });
        return await(outcome);
    }

    private <T> T await(CompletableFuture<T> outcome) {
        try {
            return outcome.get(60, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof Errno.Failure failure) throw failure;
            throw new AssertionError(e);
        } catch (TimeoutException | InterruptedException e) {
            throw new AssertionError("no answer; the mount's status is " + mount.status() + ", " + failed, e);
        }
    }

    void commit() {
        var outcome = new CompletableFuture<Errno>();
        Consumer<Errno> done = outcome::complete;
        mount.submit(new MountEvent.Commit(done));
        var error = await(outcome);
        if (error != null) throw error.failure();
    }

    long create(long dir, String name) {
        return run(Operation.Hold.ALLOCATE, tx -> Namespace.create(tx, dir, name.getBytes(), 0100644, Creator.ROOT, now())).ino;
    }

    boolean exists(long ino) {
        try {
            run(Operation.Hold.READ, tx -> Attributes.get(tx, ino));
            return true;
        } catch (Errno.Failure gone) {
            return false;
        }
    }

    long mkdir(long dir, String name) {
        return run(Operation.Hold.ALLOCATE, tx -> Namespace.mkdir(tx, dir, name.getBytes(), 0755, Creator.ROOT, now())).ino;
    }

    /// Removes a name, and the inode when that was its last.
    void unlink(long dir, String name) {
        var inode = run(Operation.Hold.MODIFY, tx -> Namespace.unlink(tx, dir, name.getBytes(), now()));
        if (inode.nlink == 0) deleteOrphan(inode.ino);
    }

    void rename(long dir, String from, String to) {
        var replaced = run(Operation.Hold.MODIFY,
                tx -> Namespace.rename(tx, dir, from.getBytes(), dir, to.getBytes(), 0, Creator.ROOT, now()));
        if (replaced != null && replaced.nlink == 0) deleteOrphan(replaced.ino);
    }

    private void deleteOrphan(long ino) {
        for (long from = 0; from != Outcome.STEPS_DONE; ) {
            long at = from;
            from = run(Operation.Hold.MODIFY, tx -> Orphans.deleteStep(tx, ino, at));
        }
    }

    /// What a mount does at its start with the orphans of dead ones.
    void deleteOrphans() {
        for (long ino = 0; ; ) {
            long after = ino;
            ino = run(Operation.Hold.READ, tx -> Orphans.next(tx, after));
            if (ino == 0) return;
            deleteOrphan(ino);
        }
    }

    void write(long ino, long offset, byte[] bytes) {
        write(mount, ino, offset, bytes);
    }

    void write(MountClient through, long ino, long offset, byte[] bytes) {
        var plan = new DataPlan();
        try (var arena = Arena.ofConfined()) {
            for (int done = 0; done < bytes.length; ) {
                int from = done;
                plan.release();
                if (run(through, Operation.Hold.ALLOCATE, null, tx ->
                        Writes.plan(tx, ino, offset + from, bytes.length - from, plan, Preallocation.DEFAULT)) == Outcome.AGAIN)
                    continue;
                var part = arena.allocate(plan.bytes(), 4096);
                MemorySegment.copy(bytes, from, part, ValueLayout.JAVA_BYTE, 0, (int) plan.bytes());
                DataIo.write(plan, part);
                if (run(through, Operation.Hold.MODIFY, plan.pin(), tx -> Writes.finish(tx, plan, now(), null)) == Outcome.DONE)
                    done += (int) plan.bytes();
            }
        } catch (IOException e) {
            throw new AssertionError(e);
        } finally {
            plan.release();
        }
    }

    byte[] read(long ino) {
        var plan = new DataPlan();
        try (var arena = Arena.ofConfined()) {
            long size = run(Operation.Hold.READ, tx -> Attributes.get(tx, ino)).size;
            var bytes = new byte[(int) size];
            for (int done = 0; done < size; ) {
                int from = done;
                plan.release();
                run(Operation.Hold.READ, tx -> {
                    FileData.planRead(tx, ino, from, size - from, plan);
                    return null;
                });
                var part = arena.allocate(plan.bytes(), 4096);
                DataIo.read(plan, part);
                MemorySegment.copy(part, ValueLayout.JAVA_BYTE, 0, bytes, done, (int) plan.bytes());
                done += (int) plan.bytes();
            }
            return bytes;
        } catch (IOException e) {
            throw new AssertionError(e);
        } finally {
            plan.release();
        }
    }

    /// name -> ino
    Map<String, Long> list(long dir) {
        return run(Operation.Hold.READ, tx -> {
            var names = new HashMap<String, Long>();
            Directories.readdir(tx, dir, 2, false, 1000, (ino, _, _, name, _) -> {
                names.put(new String(name), ino);
                return true;
            });
            return names;
        });
    }

    static Time now() {
        long nanos = System.currentTimeMillis() * 1_000_000;
        return new Time(nanos / 1_000_000_000, (int) (nanos % 1_000_000_000));
    }

    /// As a process that is killed: nothing is committed any more.
    @Override
    public void close() {
        kit.shutdownTestKit();
    }
}
