package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.AllocatorCore;
import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.SummaryRule;
import dev.cairn.filesystem.client.AwaitedOperation;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Time;
import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.FileGrew;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.access.CopiesPoller;
import dev.cairn.quorum.state.RecentMapChanges;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.VerificationState;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.GroupFilter;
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
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.mount.TrackedDevice;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;

/// One node of a [Crowd]: the real cores of its mount and its allocator, its poll of the copies, and its link to the server.
final class CrowdMount implements MountListener {
    /// Frame, TLS record, and the headers of TCP and IP.
    private static final int MESSAGE_OVERHEAD_BYTES = 90;
    /// 8 Mbit/s.
    private static final long SLOW_NANOS_PER_BYTE = 1000;

    /// An `OLD` client says that it runs Cairn 0.8, and fails at a message that this version would not understand.
    /// A `READER` has a client key.
    enum Kind { MACHINE, CLIENT, READ_ONLY, READER, OLD }

    static final class Counts {
        long bytes;
        long mapDeltas;
        long mapPages;
        long jobs;
        /// Questions about open files, and revocations.
        long questions;
        long longestCreateNanos;
        /// The answers to commits and the like, each of which may bring a delta of the map along.
        long answers;
    }

    final String name;
    Counts counts = new Counts();
    /// Nothing gets through its link.
    boolean silent;
    boolean creates;
    long created;
    long directory;
    int evictions;
    private final Crowd crowd;
    private final Scheduler time;
    private final Kind kind;
    private final boolean slow;
    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private final CopiesPoller poller = new CopiesPoller(false);
    private final long[] linkBusyUntil = new long[2];
    private final long keyId;
    private Session session;
    private long named;

    CrowdMount(Crowd crowd, String name, Kind kind, boolean slow) {
        this.crowd = crowd;
        this.name = name;
        this.kind = kind;
        this.slow = slow;
        time = crowd.time;
        keyId = kind == Kind.READER ? crowd.addKey(name) : 0;
        session = new Session();
        session.post(new MountEvent.Start(0));
        crowd.every(250 * Scheduler.MILLI, () -> session.take(new MountEvent.Tick()));
        crowd.every(Scheduler.SECOND, this::pollAndVerify);
    }

    boolean serves() {
        return session.core.status(time.nowNanos()).serving() && !session.chunks.isBehind();
    }

    void connected() {
        session.post(new MountEvent.Connected());
    }

    long delayedCalls() {
        return (long) meters.get("cairn.operation.slowed").counter().count();
    }

    /// Whether the mount has the server's map, apart from the generations.
    boolean hasMap(ChunkMapDelta servers) {
        return comparable(session.chunks.look(ChunkMap::toMessage)).equals(comparable(servers));
    }

    private static ChunkMapDelta comparable(ChunkMapDelta map) {
        return map.toBuilder().clearVersion().clearDevices()
                .addAllDevices(map.getDevicesList().stream().map(RecentMapChanges::withoutGeneration).toList()).build();
    }

    /// Waits for the operation's result.
    <T> T run(Operation.Hold hold, Function<Tx, T> attempt) {
        var results = new ArrayList<T>();
        start(hold, attempt, results::add);
        crowd.await("a call of " + name + " ends", 30, () -> !results.isEmpty());
        return results.getFirst();
    }

    <T> void start(Operation.Hold hold, Function<Tx, T> attempt, Consumer<T> then) {
        var result = new AtomicReference<T>();
        var operation = new AwaitedOperation() {
            @Override
            protected void end(Errno outcome) {
                time.after(0, time.always, () -> {
                    assertThat(outcome).as("the error of a call of " + name).isNull();
                    then.accept(result.get());
                });
            }
        };
        operation.prepare("simulated", hold, null, tx -> result.getAndSet(attempt.apply(tx)));
        session.post(operation);
    }

    static byte[] fileName(Object name) {
        return name.toString().getBytes(StandardCharsets.UTF_8);
    }

    /// Makes a directory, and 40 files a second in it for as long as [#creates] is set.
    void startCreating() {
        var now = new Time(1, 0);
        start(Operation.Hold.ALLOCATE, tx -> {
            Namespace.makeRoot(tx, now, 0, 0);
            return Namespace.mkdir(tx, Inode.ROOT_INO, fileName(name), 0755, Creator.ROOT, now).ino;
        }, ino -> directory = ino);
        crowd.every(25 * Scheduler.MILLI, () -> {
            if (creates) {
                var file = fileName(named++);
                long beganNanos = time.nowNanos();
                start(Operation.Hold.ALLOCATE, tx -> Namespace.create(tx, directory, file, 0644, Creator.ROOT, now), _ -> {
                    created++;
                    counts.longestCreateNanos = Math.max(counts.longestCreateNanos, time.nowNanos() - beganNanos);
                });
            }
        });
    }

    /// Makes a file, and asks what the FUSE bridge asks for an append and for an unlink.
    void appendAndUnlink(long dir) {
        var file = fileName("doomed");
        var now = new Time(1, 0);
        long ino = run(Operation.Hold.ALLOCATE, tx -> Namespace.create(tx, dir, file, 0644, Creator.ROOT, now).ino);
        findUsers(FindUsers.newBuilder().setGrew(FileGrew.newBuilder().setIno(ino).setSize(1)));
        run(Operation.Hold.MODIFY, tx -> Namespace.unlink(tx, dir, file, now));
        findUsers(FindUsers.newBuilder().addInos(ino));
    }

    private void findUsers(FindUsers.Builder question) {
        var answer = run(Operation.Hold.READ, tx -> tx.ask(ServerRequest.newBuilder().setFindUsers(question)));
        assertThat(answer.getUsersFound().getInosList()).isEmpty();
    }

    private void pollAndVerify() {
        if (silent) {
            return;
        }
        var report = poller.poll(question -> {
            var request = Server.request().setManageCopies(question);
            var answer = crowd.ask(request);
            counts.bytes += request.build().getSerializedSize() + answer.getSerializedSize() + 2 * MESSAGE_OVERHEAD_BYTES;
            return CompletableFuture.completedFuture(answer.getCopiesReport());
        }).toCompletableFuture().join();
        for (var found : report.getDevicesList()) {
            var disk = found.getDevice();
            if (disk.getVerifier().equals(name)) {
                counts.jobs++;
                session.chunks.verified(disk.getNr(), disk.getVerifyVersion());
                if (VerificationState.of(disk).suspectsAll()) {
                    crowd.verifiedWhole.add(disk.getNr());
                }
            }
        }
    }

    private void travel(int direction, int bytes, Runnable arrive) {
        if (!silent) {
            counts.bytes += bytes + MESSAGE_OVERHEAD_BYTES;
            linkBusyUntil[direction] = Math.max(linkBusyUntil[direction], time.nowNanos()) + bytes * (slow ? SLOW_NANOS_PER_BYTE : 1);
            time.at(linkBusyUntil[direction] + (slow ? 40 : 1) * Scheduler.MILLI, time.always, arrive);
        }
    }

    private void later(Runnable task) {
        time.after(crowd.random.nextLong(5 * Scheduler.MILLI), time.always, task);
    }

    /// A mount that is given up goes on as another one of these.
    private final class Session {
        final long rid = ReaderFilter.rid(keyId, crowd.newRid());
        final MountChunks chunks = new MountChunks();
        final AllocatorCore allocator = new AllocatorCore();
        final MountSettings settings = new MountSettings(World.FSID, rid, name, 1,
                new ChunkIo(chunks, _ -> DeviceAccess.direct(crowd.metadata), new DeviceUser(rid, 1), () -> true, time), crowd.metadata,
                new TrackedDevice(SimulatedDevice.create("data", Role.DATA.blockBytes(), 1)), _ -> {}, () -> {}, crowd.cache,
                SummaryRule.INSTANCE, CrowdMount.this::later, CrowdMount.this::later, 16 << 20, Duration.ofSeconds(5), 100,
                new CoordinatorMeters(meters), CrowdMount.this, _ -> 1);
        final MountCore core = new MountCore(settings, this::post, time.nowNanos());

        void take(MountEvent event) {
            core.on(event, time.nowNanos()).forEach(this::carryOut);
        }

        void post(MountEvent event) {
            after(0, event);
        }

        void after(long nanos, MountEvent event) {
            time.after(nanos, time.always, () -> take(event));
        }

        void send(ServerRequest.Builder request) {
            if (request.hasRegisterMount()) {
                request.getRegisterMountBuilder().setServed(kind != Kind.MACHINE).setVersion(kind == Kind.OLD ? "0.8.0" : "0.9.0");
            }
            var sent = keyId == 0 ? request.build() : ReaderFilter.confined(ReaderFilter.stripped(request.build()), name);
            travel(0, sent.getSerializedSize(),
                    () -> crowd.decide(sent, message -> travel(1, message.getSerializedSize(), () -> heard(message))));
        }

        void heard(ServerMessage message) {
            if (kind == Kind.OLD && message.getMapDelta().getFromVersion() + message.getManifestDelta().getWithheldVersion() > 0) {
                throw new AssertionError("a client of Cairn 0.8 gets " + message);
            }
            var reply = message.getReply();
            counts.mapDeltas += message.hasMapDelta() ? 1 : 0;
            counts.questions += message.hasAskInUse() || message.hasRevokeLock() ? 1 : 0;
            counts.mapPages += reply.getMapFollowed().hasPage() || reply.getMapFollowed().hasMap() ? 1 : 0;
            counts.answers += reply.hasCommitted() || reply.hasLockGranted() || reply.hasRefilled() ? 1 : 0;
            take(new MountEvent.Heard(message));
        }

        void carryOut(MountEffect effect) {
            switch (effect) {
                case MountEffect.Send(var request) -> send(request.toBuilder());
                case MountEffect.After(var delay, var then) -> after(delay.toNanos(), then);
                case MountEffect.Load(var needs, var then) -> crowd.cache.load(needs, settings.io(), result -> post(then.apply(result)));
                case MountEffect.WriteCommit commit -> CommitWriter.start(settings, commit, this::post);
                case MountEffect.Merge(var job) -> {
                    counts.jobs++;
                    // As long as it takes to rewrite the first level of a large volume.
                    MergeWorker.start(settings, job, end -> after(crowd.random.nextLong(2 * Scheduler.SECOND, 5 * Scheduler.SECOND), end));
                }
                case MountEffect.Copy(var job, _) -> {
                    counts.jobs++;
                    after(crowd.random.nextLong(Scheduler.SECOND), new MountEvent.CopyEnded(
                            CopyJobEnded.newBuilder().setId(job.getId()).addAllCopied(job.getTarget().getBlocksList()).build()));
                }
                case MountEffect.Settle(var then) -> post(then);
                case MountEffect.ToAllocator(var event) -> allocator.on(event, time.nowNanos()).stream()
                        .filter(AllocatorEffect.ToCoordinator.class::isInstance)
                        .forEach(message -> post(new MountEvent.FromAllocator((AllocatorEffect.ToCoordinator) message)));
                case MountEffect.MountAgain(var operations, var leaseLeft) -> {
                    session = new Session();
                    operations.forEach(session::take);
                    session.after(leaseLeft.toNanos(), new MountEvent.Start(rid));
                }
            }
        }
    }

    @Override
    public boolean beginsReadOnly() {
        return kind == Kind.READ_ONLY;
    }

    @Override
    public void registered() {}

    @Override
    public void failed(String why) {
        later(() -> {
            throw new AssertionError("the mount of %s has failed: %s".formatted(name, why));
        });
    }

    @Override
    public void revoked(long first, long last, boolean keepsReading, Runnable then) {
        later(then);
    }

    @Override
    public void lost(Loss loss) {
        evictions++;
    }

    @Override
    public void leaseOver() {}

    @Override
    public long[] inUse(long[] inos) {
        return new long[0];
    }

    @Override
    public void findUsedGroups(Consumer<GroupFilter> then) {
        if (kind != Kind.OLD) {
            var groups = new GroupFilter();
            groups.addInode(directory);
            later(() -> then.accept(groups));
        }
    }

    @Override
    public boolean mayUseRootFiles() {
        return kind == Kind.OLD;
    }

    @Override
    public void reapOrphans() {
        counts.jobs++;
    }
}
