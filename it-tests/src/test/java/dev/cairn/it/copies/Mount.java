package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.MILLI;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Extent;
import dev.cairn.block.FencedException;
import dev.cairn.block.Formats;
import dev.cairn.block.PartialBlockException;
import dev.cairn.block.WritesLostException;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.replication.io.AsyncWrites;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.CopyWorker;
import dev.cairn.replication.io.DeviceDirectory;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.replication.io.TransferMemory;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.transaction.mount.FollowingSession;
import dev.cairn.transaction.mount.MountEffect;
import dev.cairn.transaction.mount.MountEvent;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/// The real chunk layer of one mount, under scripted [Programs]. It takes no notice of its lease, so it goes on writing when it has been
/// given up, until the server tells it so.
final class Mount extends Link.Caller {
    @FunctionalInterface
    interface Io {
        void run() throws DeviceException;
    }

    final ScriptedNode node;
    final long rid;
    final MountChunks chunks = new MountChunks();
    final ChunkIo io;
    /// Goes by another view than `chunks` only when a rule is omitted.
    final ChunkIo reader;
    final FollowingSession session;
    final Programs programs;
    final Reader checked;
    private final History history;
    private final Map<Integer, Link> links = new HashMap<>();
    private final Map<Role, AsyncWrites> asyncWrites = new EnumMap<>(Role.class);
    private final List<MemorySegment> awaitedBytes = new ArrayList<>();
    private final List<Runnable> scheduled = new ArrayList<>();
    private long registeredTerm;
    private long registeringNr;
    private boolean renewing;
    private final Set<Thread> jobThreads = new HashSet<>();
    /// The disk from which a job has last read a replica, and one whose reads fail for this job.
    private Disk lastSource;
    private Disk shunnedSource;
    private int ticks;

    Mount(History history, ScriptedNode node, long refusedRid) {
        this.history = history;
        this.node = node;
        rid = history.newRid(this);
        DeviceDirectory directory = device -> links.computeIfAbsent(device.getNr(),
                _ -> new Link(history, this, history.disk(device.getUuid()), 0));
        var user = new DeviceUser(rid, 1);
        io = new ChunkIo(chunks, directory, user, () -> !dead, history.time);
        boolean twoViews = history.omits(Omission.REPORT_COUNTS_BEFORE_ITS_ANSWER) || history.omits(Omission.WRITE_SKIPS_MISSING_BLOCKS);
        reader = twoViews ? new ChunkIo(new MountChunks(), directory, user, () -> !dead, history.time) : io;
        session = new FollowingSession(History.FSID, rid, io, history.time::nowNanos, this::carryOut, history.copyJobsMax);
        checked = new Reader(history, this);
        programs = new Programs(history, this);
        Runnable register = () -> history.time.after(history.latency(), this, () -> register(refusedRid));
        if (refusedRid == 0) {
            register.run();
        } else {
            history.fence(refusedRid, register);
        }
    }

    private RegisterMount.Builder identity() {
        return RegisterMount.newBuilder().setNodeId(node.id).setNodeIncarnation(node.incarnation).setFormatMax(Formats.NEWEST);
    }

    private void register(long refusedRid) {
        session.ask(ServerRequest.newBuilder().setRegisterMount(identity().setRefusedRid(refusedRid)), reply -> {
            session.registered();
            programs.start(reply.getRegistered());
        });
        tick();
    }

    private void tick() {
        session.resend(Duration.ofSeconds(1));
        if (programs.hasStarted()) {
            if (++ticks % 4 == 0 && !renewing) {
                renewing = true;
                session.ask(ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance()), _ -> renewing = false);
            }
            session.tick();
            checked.tick();
            if (chunks.hasLostWrites()) {
                lostWrites("no copy has a write any more");
            }
        }
        history.time.after(400 * MILLI, this, this::tick);
    }

    /// Blocks the fiber.
    ServerReply await(ServerRequest.Builder request, Runnable whenJournalled) {
        var answer = new ServerReply[1];
        long nr = session.ask(request, reply -> answer[0] = reply);
        history.oracle.expect(rid, nr, whenJournalled);
        history.time.await(() -> answer[0] != null);
        return answer[0];
    }

    void heard(ServerMessage sent) {
        long version = chunks.version();
        boolean wasBehind = chunks.isBehind();
        var message = history.omits(Omission.NONE) ? sent : altered(sent);
        if (!session.heard(message)) {
            return;
        }
        if (programs.hasStarted() && message.getTerm() > registeredTerm) {
            session.forget(registeringNr);
            var again = identity().setAgain(true).setTerm(message.getTerm());
            registeringNr = session.ask(ServerRequest.newBuilder().setRegisterMount(programs.tellHoldings(again)), _ -> {});
            session.resend(Duration.ZERO);
        }
        registeredTerm = message.getTerm();
        if (message.hasReply()) {
            checked.answered(message.getReply());
            var refused = session.replied(message.getReply());
            if (refused != null) {
                refused(refused, message.getReply());
            }
        } else if (programs.hasStarted()) {
            programs.heard(message);
        }
        history.time.signal(this);
        if (version != chunks.version() || wasBehind != chunks.isBehind()) {
            history.time.unparkAll(this);
        }
    }

    private ServerMessage altered(ServerMessage message) {
        var altered = message.toBuilder();
        if (reader != io) {
            reader.chunks().require(message.getMapVersion(), message.getTerm());
            reader.chunks().follow(message.hasMapDelta() ? message.getMapDelta() : message.getReply().getMapFollowed().getMap());
        }
        if (history.omits(Omission.HEAR_THE_VERSION) && programs.hasStarted() && !message.getReply().hasLeaseRenewed()) {
            altered.clearMapVersion();
        }
        if (history.omits(Omission.WRITE_SKIPS_MISSING_BLOCKS) && message.hasMapDelta() && node.nr > 0) {
            altered.setMapDelta(ChunkMapDelta.newBuilder(message.getMapDelta()).clearMissed());
        }
        return altered.build();
    }

    private void refused(ServerRequest request, ServerReply reply) {
        switch (reply.getRefused().getKind()) {
            case UNKNOWN_MOUNT -> mountAgain();
            case WRITES_LOST -> lostWrites("the server has refused a report");
            default -> throw new AssertionError(request + " is refused: " + reply);
        }
    }

    private void lostWrites(String why) {
        history.failed("mount %x: %s".formatted(rid, why));
        history.count("mounts that lost writes");
        mountAgain();
    }

    void mountAgain() {
        if (!dead) {
            history.say(() -> "mount %x begins anew".formatted(rid));
            dead = true;
            chunks.end();
            node.mount = new Mount(history, node, rid);
        }
    }

    /// Returns whether the I/O has succeeded. A fiber whose mount has ended by it never goes on.
    boolean attempt(Io call) {
        try {
            call.run();
            return true;
        } catch (WritesLostException e) {
            lostWrites(e.getMessage());
        } catch (PartialBlockException _) {
            history.count("refused appends");
        } catch (FencedException e) {
            mountAgain();
        } catch (DeviceException e) {
            if (!history.oracle.isGone(rid)) {
                history.failed("mount %x: %s".formatted(rid, e.getMessage()));
            }
        }
        history.time.await(() -> !dead);
        return false;
    }

    private void carryOut(MountEffect effect) {
        if (effect instanceof MountEffect.Send(var request)) {
            checked.asking(request);
            history.toServer(node.nr, request);
        } else if (effect instanceof MountEffect.Copy(var job, long term)) {
            history.time.spawn(this, () -> copy(job, term));
        } else if (effect instanceof MountEffect.Settle(MountEvent.Resume(var then))) {
            history.time.spawn(this, () -> {
                programs.flush();
                session.run(then);
            });
        } else {
            throw new AssertionError("the map's follower asks for " + effect);
        }
    }

    /// Events take the write's steps, and the fiber only waits for its result.
    void writeAsync(Role space, long byteOffset, int[] ints, boolean durable) throws DeviceException {
        var writes = asyncWrites.computeIfAbsent(space, _ -> new AsyncWrites(io, space, this::schedule));
        try (var memory = new TransferMemory((long) ints.length * Integer.BYTES)) {
            var bytes = memory.segment().copyFrom(MemorySegment.ofArray(ints));
            awaitedBytes.add(bytes);
            var result = writes.write(new DeviceOperation.Write(byteOffset, bytes, durable), memory);
            var _ = result.whenComplete((_, _) -> history.time.signal(this));
            try {
                history.time.await(result::isDone);
            } finally {
                if (!result.isDone()) {
                    endWrites();
                }
            }
            awaitedBytes.remove(bytes);
            if (result.isCompletedExceptionally() && result.exceptionNow() instanceof DeviceException failure) {
                throw failure;
            }
            result.join();
        }
    }

    private void schedule(long nanos, Runnable task) {
        scheduled.add(task);
        history.time.after(nanos == 0 ? 0 : Math.max(nanos, Scheduler.PARK_NANOS_MIN), this, () -> {
            scheduled.remove(task);
            task.run();
        });
    }

    /// The history is over, and asynchronous writes need one more step to give their buffers back.
    private void endWrites() {
        chunks.end();
        List.copyOf(scheduled).forEach(Runnable::run);
    }

    @Override
    Node node() {
        return node;
    }

    @Override
    void sending(Link.Transfer transfer) {
        checked.sending(transfer);
        if (transfer.ofJob && transfer.call.operation() instanceof DeviceOperation.Read) {
            lastSource = transfer.disk();
            if (Objects.equals(lastSource, shunnedSource)) {
                transfer.complete(new DeviceException("a sector cannot be read"));
            }
        }
    }

    @Override
    void callIsHeld() {
        history.faults.callIsHeld(this);
    }

    @Override
    boolean awaits(DeviceOperation operation) {
        return operation instanceof DeviceOperation.Write write
                && awaitedBytes.stream().anyMatch(bytes -> bytes.asOverlappingSlice(write.from()).isPresent());
    }

    @Override
    boolean isInJob() {
        return jobThreads.contains(Thread.currentThread());
    }

    private void copy(CopyJob job, long term) {
        jobThreads.add(Thread.currentThread());
        if (jobThreads.size() > 1) {
            history.count("further jobs");
        }
        var target = Copy.of(job.getTarget().getCopy());
        var todo = new ExtentSet(Extent.of(job.getTarget().getBlocksList()));
        var skipped = new ExtentSet();
        if (history.omits(Omission.REPAIR_COPIES_SHARES)) {
            var pools = history.server.state.pools();
            pools.holders().stream().flatMap(holder -> (target.space() == Role.DATA ? pools.dataShare(holder)
                    : pools.metadataShare(holder)).toList().stream()).forEach(share -> todo.removeWithin(share).forEach(skipped::add));
        }
        history.jobBegins(target);
        var ended = CopyWorker.run(io, job.toBuilder().setTarget(ChunkMap.message(target, todo.toList())).build(), term);
        if (history.omits(Omission.PARITY_CONVERSION_READS_ONCE) && target.isFragment() && job.getAlsoCount() >= target.k()) {
            shunnedSource = lastSource;
            CopyWorker.run(io, job.toBuilder().removeAlso(history.random.nextInt(job.getAlsoCount())).build(), term);
            shunnedSource = null;
        }
        history.copiedBytes += (1 + job.getAlsoCount()) * target.bytes(Extent.blocks(Extent.of(ended.getCopiedList())));
        jobThreads.remove(Thread.currentThread());
        session.jobEnded(ended.toBuilder().addAllCopied(Extent.messages(skipped.toList())).build());
    }
}
