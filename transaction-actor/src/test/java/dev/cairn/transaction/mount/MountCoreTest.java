package dev.cairn.transaction.mount;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.AllocatorCore;
import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.block.FencedException;
import dev.cairn.block.WritesLostException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.Extent;
import dev.cairn.proto.LeaseRenewed;
import dev.cairn.proto.LockGranted;
import dev.cairn.proto.LogCommitted;
import dev.cairn.proto.MountRegistered;
import dev.cairn.proto.Refused;
import dev.cairn.proto.RevokeLock;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.VolumeGrew;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.BlockCache;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Short scripts of events and their effects. `ClusterTest` plays the long histories.
class MountCoreTest {
    private static final long RID = 7;
    private static final long SECOND = 1_000_000_000;
    private static final SpaceReport FULL = SpaceReport.newBuilder().setMetadata(Space.newBuilder().setTotal(4096))
            .setData(Space.newBuilder().setTotal(1 << 20)).build();

    /// What callers were told, in its order.
    private final List<String> answers = new ArrayList<>();
    private final List<MountEvent> inbox = new ArrayList<>();
    private final MountCore core = new MountCore(settings(), inbox::add, 0);
    private final AllocatorCore allocator = new AllocatorCore();
    private final List<AllocatorEvent> toAllocator = new ArrayList<>();
    private boolean allocatorLags;
    private long nowNanos;

    private static MountSettings settings() {
        var device = SimulatedDevice.create("device", 65_536, 16);
        var meters = new SimpleMeterRegistry();
        var deaf = (MountListener) Proxy.newProxyInstance(Tx.class.getClassLoader(), new Class<?>[] {MountListener.class},
                (_, method, arguments) -> {
                    if (method.getName().equals("revoked")) {
                        ((Runnable) arguments[3]).run();
                    }
                    return method.getReturnType() == boolean.class ? false : null;
                });
        return new MountSettings(1, RID, "node", 1, ChunkIo.of(new ChunkMap(), device, device), device,
                new TrackedDevice(device), _ -> {}, () -> {},
                new BlockCache(device, 1, 1 << 20, meters, Tags.empty()), null,
                Runnable::run, Runnable::run, 1 << 20, Duration.ofHours(1), 100,
                new CoordinatorMeters(meters), deaf, _ -> 1);
    }

    private Operation read(String name, boolean nonBlocking, Consumer<Tx> body) {
        return operation(name, Operation.Hold.READ, nonBlocking, body);
    }

    private Operation operation(String name, Operation.Hold hold, boolean nonBlocking, Consumer<Tx> body) {
        return new Operation() {
            @Override
            public String name() {
                return name;
            }

            @Override
            public Hold hold() {
                return hold;
            }

            @Override
            public boolean isNonBlocking() {
                return nonBlocking;
            }

            @Override
            public void run(Tx tx) {
                body.accept(tx);
            }

            @Override
            public void done() {
                answers.add(name);
            }

            @Override
            public void failed(Errno errno) {
                answers.add(name + " " + errno);
            }
        };
    }

    private Operation stat(boolean nonBlocking) {
        return read("stat", nonBlocking, tx -> tx.lockInode(1, LockMode.READ));
    }

    private List<MountEffect> on(MountEvent event) {
        var effects = new ArrayList<MountEffect>();
        for (var effect : core.on(event, nowNanos)) {
            if (effect instanceof MountEffect.ToAllocator(var message)) {
                toAllocator.add(message);
            } else {
                effects.add(effect);
            }
        }
        if (!allocatorLags) {
            effects.addAll(runAllocator());
        }
        return effects;
    }

    private List<MountEffect> runAllocator() {
        var effects = new ArrayList<MountEffect>();
        while (!toAllocator.isEmpty()) {
            for (var effect : allocator.on(toAllocator.removeFirst(), nowNanos)) {
                if (effect instanceof AllocatorEffect.ToCoordinator message) {
                    effects.addAll(on(new MountEvent.FromAllocator(message)));
                }
            }
        }
        return effects;
    }

    /// The one effect of the event.
    private ServerRequest sentOn(MountEvent event) {
        var effects = on(event);
        assertThat(effects).hasSize(1);
        return ((MountEffect.Send) effects.getFirst()).request();
    }

    private static MountEvent answer(ServerRequest request, ServerReply.Builder reply) {
        return new MountEvent.Heard(
                ServerMessage.newBuilder().setRid(RID).setTerm(1).setReply(reply.setRequestNr(request.getRequestNr())).build());
    }

    private static MountEvent refusal(ServerRequest request, Refused.Kind kind) {
        return answer(request, ServerReply.newBuilder().setRefused(Refused.newBuilder().setKind(kind)));
    }

    @BeforeEach
    void register() {
        var request = sentOn(new MountEvent.Start(0));
        var registered = MountRegistered.newBuilder().setLeaseMillis(5000).setFirstSeq(10).setSecondSeq(11);
        assertThat(on(answer(request, ServerReply.newBuilder().setRegistered(registered)))).isEmpty();
    }

    @Test
    void a_lock_is_asked_for_once_and_then_an_operation_has_no_effects() {
        var acquire = sentOn(stat(false));
        assertThat(on(stat(false))).isEmpty();
        assertThat(on(stat(true))).isEmpty();
        assertThat(answers).containsExactly("stat EAGAIN");

        var asked = acquire.getAcquireLock();
        var grant = LockGranted.newBuilder().setName(asked.getName()).setMode(asked.getMode()).setSeq(12);
        assertThat(on(answer(acquire, ServerReply.newBuilder().setLockGranted(grant)))).isEmpty();
        assertThat(on(stat(true))).isEmpty();
        assertThat(answers).containsExactly("stat EAGAIN", "stat", "stat", "stat");
    }

    private static List<ServerRequest> lockRequests(List<MountEffect> effects) {
        return effects.stream().filter(MountEffect.Send.class::isInstance).map(effect -> ((MountEffect.Send) effect).request())
                .filter(ServerRequest::hasAcquireLock).toList();
    }

    private List<MountEffect> grant(ServerRequest request) {
        var asked = request.getAcquireLock();
        var grant = LockGranted.newBuilder().setName(asked.getName()).setMode(asked.getMode()).setSeq(100 + request.getRequestNr());
        return on(answer(request, ServerReply.newBuilder().setLockGranted(grant)));
    }

    private void beginRevoke(ServerRequest granted) {
        var revoke = RevokeLock.newBuilder().setName(granted.getAcquireLock().getName()).setSeq(100 + granted.getRequestNr());
        on(new MountEvent.Heard(ServerMessage.newBuilder().setRid(RID).setTerm(1).setRevokeLock(revoke).build()));
    }

    private void revoke(ServerRequest granted) {
        beginRevoke(granted);
        while (!inbox.isEmpty()) {
            on(inbox.removeFirst());
        }
    }

    @Test
    void a_listing_asks_all_writers_at_once_and_the_next_look_at_its_directory_does_so_too() {
        var directory = sentOn(read("list", false, tx -> {
            tx.lockToRead(1);
            List.of(2000, 3000).forEach(ino -> tx.wantLock(1, ino));
            List.of(2000, 3000).forEach(tx::lockToRead);
        }));
        var files = lockRequests(grant(directory));
        assertThat(files).hasSize(2);
        nowNanos += SECOND / 4;
        files.forEach(this::grant);
        assertThat(answers).containsExactly("list");

        nowNanos += SECOND;
        revoke(directory);
        files.forEach(this::revoke);
        var all = lockRequests(on(stat(false)));
        assertThat(all).hasSize(3);
        all.forEach(this::grant);

        nowNanos += SECOND;
        all.forEach(this::revoke);
        assertThat(lockRequests(on(stat(false)))).as("no listing has used the other locks").hasSize(1);
    }

    @Test
    void a_listing_gets_a_lock_again_that_was_just_being_given_back() {
        Consumer<Tx> list = tx -> {
            tx.wantLock(1, 2000);
            tx.lockToRead(2000);
        };
        var first = sentOn(read("first", false, list));
        grant(first);
        nowNanos += SECOND;
        beginRevoke(first);
        assertThat(on(read("second", false, list))).isEmpty();
        var again = lockRequests(on(inbox.removeFirst()));
        grant(sentOn(stat(false)));
        again.forEach(this::grant);
        assertThat(answers).containsExactly("first", "stat", "second");
    }

    @Test
    void a_refill_that_brings_nothing_is_not_asked_for_after_every_change() {
        var report = SpaceReport.newBuilder().setMetadata(Space.newBuilder().setTotal(4096)).setData(Space.newBuilder().setTotal(1 << 20));
        var metadata = SpaceGrant.newBuilder().setReport(report).addMetadata(Extent.newBuilder().setStart(100).setCount(1000));
        var grew = ServerMessage.newBuilder().setRid(RID).setTerm(1).setVolumeGrew(VolumeGrew.getDefaultInstance()).build();
        on(answer(sentOn(new MountEvent.Heard(grew)), ServerReply.newBuilder().setRefilled(metadata)));
        var change = operation("chmod", Operation.Hold.MODIFY, false, _ -> {});
        var refill = sentOn(change);
        assertThat(refill.getRefill().getData()).isTrue();

        on(answer(refill, ServerReply.newBuilder().setRefilled(SpaceGrant.newBuilder().setReport(report))));
        assertThat(on(change)).isEmpty();
    }

    @Test
    void a_stream_commits_for_its_refill_before_its_share_is_empty() {
        var report = SpaceReport.newBuilder().setMetadata(Space.newBuilder().setTotal(4096)).setData(Space.newBuilder().setTotal(1 << 20));
        var grant = SpaceGrant.newBuilder().setReport(report).addMetadata(Extent.newBuilder().setStart(100).setCount(1000))
                .addData(Extent.newBuilder().setStart(1000).setCount(1 << 16));
        var grew = ServerMessage.newBuilder().setRid(RID).setTerm(1).setVolumeGrew(VolumeGrew.getDefaultInstance()).build();
        on(answer(sentOn(new MountEvent.Heard(grew)), ServerReply.newBuilder().setRefilled(grant)));
        var write = operation("write", Operation.Hold.ALLOCATE, false, tx -> tx.referData(tx.reserveData(1 << 13, 0, 0, 0)));
        for (int eighths = 0; eighths < 6; eighths++) {
            assertThat(on(write)).noneMatch(MountEffect.WriteCommit.class::isInstance);
        }
        assertThat(on(write)).anyMatch(MountEffect.WriteCommit.class::isInstance);
    }

    /// Returns the request that makes the open transaction durable.
    private ServerRequest commitWithFullVolume() {
        var full = SpaceGrant.newBuilder().setReport(FULL).setDataLow(true).addMetadata(Extent.newBuilder().setStart(100).setCount(1000));
        var grew = ServerMessage.newBuilder().setRid(RID).setTerm(1).setVolumeGrew(VolumeGrew.getDefaultInstance()).build();
        on(answer(sentOn(new MountEvent.Heard(grew)), ServerReply.newBuilder().setRefilled(full)));
        on(operation("unlink", Operation.Hold.MODIFY, false, tx -> tx.freeData(new dev.cairn.block.Extent(5000, 1))));
        on(new MountEvent.Commit(error -> answers.add("fsync " + error)));
        on(inbox.removeFirst());
        answers.clear();
        allocatorLags = true;
        return sentOn(new MountEvent.CommitWritten(null, null, false));
    }

    @Test
    void a_revoke_during_the_commit_of_its_changes_causes_no_further_commit() {
        var space = SpaceGrant.newBuilder().setReport(FULL).addMetadata(Extent.newBuilder().setStart(100).setCount(1000));
        var grew = ServerMessage.newBuilder().setRid(RID).setTerm(1).setVolumeGrew(VolumeGrew.getDefaultInstance()).build();
        on(answer(sentOn(new MountEvent.Heard(grew)), ServerReply.newBuilder().setRefilled(space)));
        var lock = sentOn(operation("chmod", Operation.Hold.MODIFY, false, tx -> {
            tx.lockInode(1, LockMode.WRITE);
            tx.put(new Key((byte) 1, 1, (byte) 1, 0, 0), new byte[1]);
        }));
        grant(lock);
        on(new MountEvent.Commit(error -> answers.add("fsync " + error)));
        nowNanos = SECOND;
        revoke(lock);
        var commit = sentOn(new MountEvent.CommitWritten(null, null, false));

        assertThat(commit.getCommitLog().getReleasedCount()).isOne();
        assertThat(on(answer(commit, ServerReply.newBuilder().setCommitted(LogCommitted.newBuilder().setNextSeq(12)))))
                .noneMatch(MountEffect.WriteCommit.class::isInstance);
        assertThat(answers).containsExactly("chmod", "fsync null");
    }

    private boolean commitsAtTickAfter(Duration pause) {
        nowNanos += pause.toNanos();
        var effects = on(new MountEvent.Tick());
        for (var effect : effects) {
            if (effect instanceof MountEffect.Send(var request) && request.hasRenewLease()) {
                on(answer(request, ServerReply.newBuilder().setLeaseRenewed(LeaseRenewed.newBuilder().setLeaseMillis(3_600_000))));
            }
        }
        return effects.stream().anyMatch(MountEffect.WriteCommit.class::isInstance);
    }

    /// With an interval of an hour, a mount is idle after 144 s.
    @Test
    void a_mount_commits_when_its_changes_have_ended_although_programs_go_on_reading() {
        var space = SpaceGrant.newBuilder().setReport(FULL).addMetadata(Extent.newBuilder().setStart(100).setCount(1000));
        var grew = ServerMessage.newBuilder().setRid(RID).setTerm(1).setVolumeGrew(VolumeGrew.getDefaultInstance()).build();
        on(answer(sentOn(new MountEvent.Heard(grew)), ServerReply.newBuilder().setRefilled(space)));
        var pause = Duration.ofSeconds(100);
        assertThat(commitsAtTickAfter(pause)).isFalse();
        var pins = new ArrayList<DataPin>();
        grant(sentOn(operation("write", Operation.Hold.MODIFY, false, tx -> {
            tx.lockInode(1, LockMode.WRITE);
            tx.put(new Key((byte) 1, 1, (byte) 1, 0, 0), new byte[1]);
            pins.add(tx.pinData(1));
        })));
        assertThat(commitsAtTickAfter(pause.multipliedBy(2))).as("a write is under way").isFalse();
        pins.forEach(DataPin::release);
        assertThat(commitsAtTickAfter(pause)).isFalse();
        on(read("read", false, _ -> {}));
        assertThat(commitsAtTickAfter(pause)).isTrue();
    }

    @Test
    void a_change_that_has_waited_for_a_whole_interval_holds_up_no_early_commit() {
        var space = SpaceGrant.newBuilder().setReport(FULL).addMetadata(Extent.newBuilder().setStart(100).setCount(1000));
        var grew = ServerMessage.newBuilder().setRid(RID).setTerm(1).setVolumeGrew(VolumeGrew.getDefaultInstance()).build();
        on(answer(sentOn(new MountEvent.Heard(grew)), ServerReply.newBuilder().setRefilled(space)));
        on(operation("stuck", Operation.Hold.MODIFY, false, tx -> tx.lockInode(1L << 30, LockMode.WRITE)));
        for (int minutes = 0; minutes < 60; minutes += 10) {
            assertThat(commitsAtTickAfter(Duration.ofMinutes(10))).isFalse();
        }
        grant(sentOn(operation("write", Operation.Hold.MODIFY, false, tx -> {
            tx.lockInode(1, LockMode.WRITE);
            tx.put(new Key((byte) 1, 1, (byte) 1, 0, 0), new byte[1]);
        })));
        assertThat(commitsAtTickAfter(Duration.ofSeconds(200))).isTrue();
    }

    @Test
    void neither_fsync_nor_enospc_overtakes_the_blocks_that_a_commit_has_brought() {
        var commit = commitWithFullVolume();
        var grant = SpaceGrant.newBuilder().setReport(FULL).addData(Extent.newBuilder().setStart(10_000).setCount(60_000));
        on(answer(commit, ServerReply.newBuilder().setCommitted(LogCommitted.newBuilder().setNextSeq(12).setSpace(grant))));
        on(operation("write", Operation.Hold.ALLOCATE, false, tx -> tx.reserveData(1, 0, 0, 0)));
        assertThat(answers).isEmpty();
        runAllocator();
        assertThat(answers).containsExactly("fsync null", "write");
    }

    @Test
    void a_journalled_commit_is_reported_as_durable_when_the_allocator_breaks() {
        on(answer(commitWithFullVolume(), ServerReply.newBuilder().setCommitted(LogCommitted.newBuilder().setNextSeq(12))));
        on(new MountEvent.Broken(new IllegalStateException("a block is freed twice")));
        assertThat(answers).containsExactly("fsync null");
    }

    @Test
    void a_mount_that_has_stopped_writing_learns_that_merging_has_caught_up() {
        on(answer(commitWithFullVolume(), ServerReply.newBuilder()
                .setCommitted(LogCommitted.newBuilder().setNextSeq(12).setSlowDownPercent(25))));
        var shown = new ArrayList<Integer>();
        for (int percent : List.of(60, 10, 0, 40)) {
            nowNanos += 5 * SECOND;
            var renewed = LeaseRenewed.newBuilder().setLeaseMillis(5000).setSlowDownPercent(percent);
            for (var effect : on(new MountEvent.Tick())) {
                if (effect instanceof MountEffect.Send(var request) && request.hasRenewLease()) {
                    on(answer(request, ServerReply.newBuilder().setLeaseRenewed(renewed)));
                }
            }
            shown.add(core.status(nowNanos).slowDownPercent());
        }
        assertThat(shown).containsExactly(25, 10, 0, 0);
    }

    @Test
    void operations_wait_from_the_end_of_the_lease_until_it_is_renewed() {
        nowNanos = 5 * SECOND;
        on(read("waits", false, _ -> {}));
        on(read("cannot wait", true, _ -> {}));
        var renewal = sentOn(new MountEvent.Tick());
        assertThat(answers).containsExactly("cannot wait EAGAIN");

        on(answer(renewal, ServerReply.newBuilder().setLeaseRenewed(LeaseRenewed.newBuilder().setLeaseMillis(5000))));
        assertThat(answers).containsExactly("cannot wait EAGAIN", "waits");
    }

    @Test
    void without_a_server_nobody_waits_for_a_commit_that_only_gives_space_back() {
        var metadata = SpaceGrant.newBuilder().setReport(FULL).addMetadata(Extent.newBuilder().setStart(100).setCount(1000));
        var grew = ServerMessage.newBuilder().setRid(RID).setTerm(1).setVolumeGrew(VolumeGrew.getDefaultInstance()).build();
        on(answer(sentOn(new MountEvent.Heard(grew)), ServerReply.newBuilder().setRefilled(metadata)));
        on(new MountEvent.FromAllocator(new AllocatorEffect.Recall(500, 0, true)));
        on(new MountEvent.Commit(error -> answers.add("sync " + error)));
        on(new MountEvent.Tick());
        assertThat(answers).isEmpty();

        nowNanos = 5 * SECOND;
        on(new MountEvent.Tick());
        assertThat(answers).containsExactly("sync null");
    }

    @Test
    void without_a_server_an_fsync_of_changes_goes_on_waiting() {
        commitWithFullVolume();
        nowNanos = 5 * SECOND;
        on(new MountEvent.Tick());
        assertThat(answers).isEmpty();
    }

    @Test
    void a_mount_that_fails_answers_all_who_wait() {
        var acquire = sentOn(stat(false));
        sentOn(read("walk", false, Tx::horizon));
        sentOn(new MountEvent.FindUsers(new long[] {5}, used -> answers.add("in use: " + used.length)));

        assertThat(on(refusal(acquire, Refused.Kind.INVALID))).isEmpty();
        assertThat(answers).containsExactlyInAnyOrder("stat EIO", "walk EIO", "in use: 1");
    }

    @Test
    void a_mount_that_is_given_up_hands_its_waiting_operations_to_the_next() {
        var stat = stat(false);
        assertThat(on(refusal(sentOn(stat), Refused.Kind.UNKNOWN_MOUNT)))
                .containsExactly(new MountEffect.MountAgain(List.of(stat), Duration.ofSeconds(5)));
        assertThat(answers).isEmpty();
    }

    @Test
    void a_mount_whose_writes_a_restarted_node_has_lost_begins_again_when_its_lease_has_ended() {
        nowNanos = 2 * SECOND;
        assertThat(on(new MountEvent.CommitWritten(null, new WritesLostException("restarted"), true)))
                .containsExactly(new MountEffect.MountAgain(List.of(), Duration.ofSeconds(3)));
    }

    @Test
    void a_mount_whose_commit_meets_a_fence_begins_again() {
        nowNanos = 9 * SECOND;
        assertThat(on(new MountEvent.CommitWritten(null, new FencedException("fenced"), false)))
                .containsExactly(new MountEffect.MountAgain(List.of(), Duration.ZERO));
    }

    @Test
    void a_new_mount_asks_the_server_nothing_before_it_is_registered() {
        var next = new MountCore(settings(), _ -> {}, 0);
        assertThat(next.on(new MountEvent.FindUsers(new long[] {5}, _ -> {}), 0)).isEmpty();
        var request = ((MountEffect.Send) next.on(new MountEvent.Start(6), 0).getFirst()).request();
        var registered = MountRegistered.newBuilder().setLeaseMillis(5000).setFirstSeq(10).setSecondSeq(11);
        assertThat(next.on(answer(request, ServerReply.newBuilder().setRegistered(registered)), 0))
                .filteredOn(MountEffect.Send.class::isInstance).singleElement()
                .matches(effect -> ((MountEffect.Send) effect).request().hasFindUsers());
    }
}
