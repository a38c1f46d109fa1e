package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.Extent;
import dev.cairn.proto.FenceMount;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.GetMounts;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.HeldLock;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.MendTotals;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.ReadState;
import dev.cairn.proto.Refill;
import dev.cairn.proto.Refused;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.Resize;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.StatePart;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.MountRecord;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ServerCoreTest {
    private static final VolumeGeometry GEOMETRY = ScriptedMounts.GEOMETRY;
    private static final long SECOND = 1_000_000_000L;

    private final ServerState state = new ServerState();
    private final ServerCore core = new ServerCore(state, ServerSettings.DEFAULT);
    private long now = 1;

    @BeforeEach
    void begin() {
        core.startTerm(GEOMETRY, 0, now);
    }

    private static ServerRequest.Builder request(long rid, long nr) {
        return ServerRequest.newBuilder().setProtocol(1).setFsid(77).setRid(rid).setRequestNr(nr);
    }

    private ServerReply ask(ServerRequest.Builder request) {
        return core.decide(request.build(), now).sends().stream().filter(message -> message.hasReply()
                && message.getRid() == request.getRid()).map(ServerMessage::getReply).findFirst().orElseThrow();
    }

    private SpaceGrant register(long rid, String node, long incarnation) {
        return ask(request(rid, 1).setRegisterMount(RegisterMount.newBuilder().setNodeId(node).setNodeIncarnation(incarnation)))
                .getRegistered().getSpace();
    }

    @Test
    void anybody_may_ask_who_has_mounted_the_volume() {
        register(1, "archive-1", 1);
        register(2, "archive-2", 1);
        now += 4 * SECOND;
        var seen = ask(request(99, 1).setGetMounts(GetMounts.getDefaultInstance())).getMountsSeen().getMountsList();
        assertThat(seen).extracting(MountsSeen.Mount::getNode).containsExactlyInAnyOrder("archive-1", "archive-2");
        assertThat(seen).allMatch(mount -> mount.getSilentMillis() == 4_000 && !mount.getGivenUp());
    }

    @Test
    void an_exclusive_volume_has_one_mount_until_that_has_gone() {
        var exclusive = new ServerCore(new ServerState(), ServerSettings.DEFAULT);
        exclusive.startTerm(GEOMETRY.toBuilder().setExclusive(true).build(), 0, now);
        assertThat(registers(exclusive, 1, "a", 1).hasRegistered()).isTrue();
        assertThat(registers(exclusive, 2, "b", 1).getRefused().getKind()).isEqualTo(Refused.Kind.IN_USE);
        assertThat(registers(exclusive, 3, "a", 2).hasRegistered()).as("its node has started again").isTrue();
    }

    private ServerReply registers(ServerCore core, long rid, String node, long incarnation) {
        return core.decide(request(rid, 1).setRegisterMount(RegisterMount.newBuilder().setNodeId(node).setNodeIncarnation(incarnation)).build(), now)
                .sends().stream().filter(message -> message.hasReply() && message.getRid() == rid).findFirst().orElseThrow().getReply();
    }

    private void refusedWithoutTrace(ServerRequest.Builder request, Refused.Kind kind, String why) {
        var before = state.snapshot();
        var decision = core.decide(request.build(), now);
        assertThat(decision.events()).isEmpty();
        assertThat(decision.sends()).hasSize(1);
        assertThat(decision.sends().getFirst().getReply().getRefused().getKind()).isEqualTo(kind);
        assertThat(decision.sends().getFirst().getReply().getRefused().getWhy()).contains(why);
        assertThat(state.snapshot()).isEqualTo(before);
    }

    @Test
    void a_journal_of_another_volume_is_not_taken_over() {
        assertThatThrownBy(() -> new ServerCore(state, ServerSettings.DEFAULT)
                .startTerm(GEOMETRY.toBuilder().setFsid(78).build(), 0, now)).isInstanceOf(IllegalStateException.class);
    }

    @Test
    void a_volume_grows_by_one_event_and_only_as_far_as_its_devices_reach() {
        var capacity = GEOMETRY.toBuilder().setMetadataBlocks(2048).setDataBlocks(9000).build();
        var grown = new ServerState();
        var server = new ServerCore(grown, ServerSettings.DEFAULT, () -> capacity, () -> 0);
        server.startTerm(GEOMETRY, 0, now);
        server.decide(request(1, 1).setRegisterMount(RegisterMount.newBuilder().setNodeId("a").setNodeIncarnation(1)).build(), now);
        for (var wrong : List.of(Resize.newBuilder().setMetadataBlocks(1000), Resize.newBuilder().setDataBlocks(1),
                Resize.newBuilder().setMetadataBlocks(1500).setDataBlocks(9001), Resize.newBuilder().setMetadataBlocks(-1))) {
            var decision = server.decide(request(99, 1).setResize(wrong).build(), now);
            assertThat(decision.events()).isEmpty();
            assertThat(decision.sends().getFirst().getReply().hasRefused()).isTrue();
        }
        var before = grown.report();
        for (int round = 0; round < 2; round++) {
            var decision = server.decide(request(99, 1).setResize(Resize.newBuilder().setMetadataBlocks(2000)).build(), now);
            assertThat(decision.events()).hasSize(1 - round);
            assertThat(decision.sends().stream().filter(ServerMessage::hasVolumeGrew).map(ServerMessage::getRid).toList())
                    .isEqualTo(round == 0 ? List.of(1L) : List.of());
            var reply = decision.sends().getLast();
            assertThat(reply.getRid()).isEqualTo(99);
            assertThat(reply.getReply().getResized().getMetadataBlocks()).isEqualTo(2000);
            assertThat(reply.getReply().getResized().getDataBlocks()).isEqualTo(8192);
        }
        assertThat(grown.report().getMetadata().getTotal()).isEqualTo(2000);
        assertThat(grown.report().getMetadata().getUsed()).isEqualTo(before.getMetadata().getUsed());
        assertThat(grown.report().getMetadata().getFree()).isGreaterThan(before.getMetadata().getFree());
        grown.verify();
        // After a crash the labels may still be behind; labels that are ahead belong to a journal that lost its end.
        new ServerCore(grown, ServerSettings.DEFAULT, () -> capacity, () -> 0).startTerm(GEOMETRY, 0, now);
        assertThatThrownBy(() -> new ServerCore(grown, ServerSettings.DEFAULT, () -> capacity, () -> 0)
                .startTerm(capacity, 0, now)).isInstanceOf(IllegalStateException.class);
    }

    @Test
    void an_event_that_is_missing_is_noticed_and_one_that_comes_again_is_passed_over() {
        var first = ServerEvent.newBuilder().setNr(state.eventNr()).setTermStarted(ServerEvent.TermStarted.newBuilder().setTerm(99)).build();
        state.apply(first);
        assertThat(state.term()).isEqualTo(1);
        assertThatThrownBy(() -> state.apply(first.toBuilder().setNr(state.eventNr() + 2).build()))
                .isInstanceOf(IllegalStateException.class);
    }

    @Test
    void strangers_are_refused() {
        refusedWithoutTrace(request(1, 1).setProtocol(2).setCommitLog(CommitLog.getDefaultInstance()), Refused.Kind.WRONG_PROTOCOL, "2");
        refusedWithoutTrace(request(1, 1).setFsid(5).setCommitLog(CommitLog.getDefaultInstance()), Refused.Kind.WRONG_VOLUME, "volume");
        refusedWithoutTrace(request(1, 1).setCommitLog(CommitLog.getDefaultInstance()), Refused.Kind.UNKNOWN_MOUNT, "not registered");
    }

    @Test
    void a_commit_that_contradicts_the_account_changes_nothing() {
        var grant = register(1, "a", 1);
        register(2, "b", 1);
        long mine = grant.getMetadata(0).getStart(), data = grant.getData(0).getStart();
        var run = RunRef.newBuilder().setRunId(1024).setOwnerRid(1).setMinSeq(1).setMaxSeq(1).setDataBlocks(1)
                .setFirstKey(ScriptedMounts.key(1)).setLastKey(ScriptedMounts.key(2)).addExtents(extent(mine, 1));
        for (var bad : List.of(run.clone().setOwnerRid(2), run.clone().setLevel(1), run.clone().setDataBlocks(2),
                run.clone().clearExtents().addExtents(extent(900, 1)), run.clone().setLastKey(ScriptedMounts.key(0)),
                run.clone().setDataBlocks(2).addExtents(extent(mine, 1)), run.clone().clearFirstKey(),
                run.clone().clearExtents().addExtents(extent(-1, 1))))
            refusedWithoutTrace(request(1, 2).setCommitLog(CommitLog.newBuilder().setRun(bad)), Refused.Kind.INVALID, "");
        for (var bad : List.of(
                CommitLog.newBuilder().addDataAllocated(extent(data, 4)).addDataAllocated(extent(data + 3, 1)),
                CommitLog.newBuilder().addDataAllocated(extent(8000, 4)),
                CommitLog.newBuilder().addDataFreed(extent(data, 4)),
                CommitLog.newBuilder().addDataFreed(extent(0, 1)),
                CommitLog.newBuilder().addDataFreed(extent(8191, 2)),
                CommitLog.newBuilder().addDataAllocated(extent(data, 4)).addDataFreed(extent(data, 2)).addDataFreed(extent(data + 1, 2)),
                CommitLog.newBuilder().addDataAllocated(extent(data, 4)).addDataFreed(extent(data, 5))))
            refusedWithoutTrace(request(1, 2).setCommitLog(bad), Refused.Kind.INVALID, "");
        var good = CommitLog.newBuilder().setRun(run).addDataAllocated(extent(data, 4)).addDataFreed(extent(data, 2));
        assertThat(ask(request(1, 2).setCommitLog(good)).hasCommitted()).isTrue();
        state.verify();
        assertThat(state.report().getData().getUsed()).isEqualTo(3);
        refusedWithoutTrace(request(1, 3).setCommitLog(CommitLog.newBuilder().addDataFreed(extent(data, 1))), Refused.Kind.INVALID, "not in use");
    }

    @Test
    void a_new_incarnation_of_a_node_ends_the_mounts_of_the_old_one_at_once() {
        register(1, "a", 1);
        register(2, "a", 1);
        register(3, "b", 1);
        var lock = AcquireLock.newBuilder().setMode(LockMode.LOCK_WRITE)
                .setName(LockName.newBuilder().setKind(LockName.Kind.RENAME));
        assertThat(ask(request(1, 2).setAcquireLock(lock)).hasLockGranted()).isTrue();
        assertThat(core.decide(request(3, 2).setAcquireLock(lock).build(), now).sends()).singleElement()
                .satisfies(message -> assertThat(message.hasRevokeLock()).isTrue());
        var held = state.report().getMetadata().getHeld();
        var decision = core.decide(request(4, 1).setRegisterMount(
                RegisterMount.newBuilder().setNodeId("a").setNodeIncarnation(2)).build(), now);
        assertThat(decision.fences()).extracting(Fencing.Mount::rid).containsExactly(1L, 2L);
        assertThat(state.mounts().keySet()).as("until the storage refuses them").contains(1L, 2L);
        decision = core.fenced(1).then(core.fenced(2));
        assertThat(decision.sends()).anySatisfy(message -> assertThat(message.getReply().hasLockGranted()).isTrue());
        assertThat(state.mounts().keySet()).containsExactly(3L, 4L);
        assertThat(state.report().getMetadata().getHeld()).isLessThan(held);
        state.verify();
    }

    @Test
    void a_silent_mount_is_given_up_but_not_for_the_servers_own_pauses() {
        register(1, "a", 1);
        for (int i = 0; i < 5; i++) assertThat(tick(SECOND / 2).fences()).isEmpty();
        assertThat(tick(3600 * SECOND).fences()).isEmpty();
        for (int i = 0; i < 2 * ServerSettings.SILENCE_MAX.toSeconds() - 7; i++) assertThat(tick(SECOND / 2).fences()).isEmpty();
        int ticks = 0;
        Decision decision;
        do decision = tick(SECOND / 2);
        while (decision.fences().isEmpty() && ++ticks < 10);
        assertThat(decision.fences()).containsExactly(new Fencing.Mount(1, "a", 1, false, false, false, Set.of()));
        refusedWithoutTrace(request(1, 2).setRefill(Refill.getDefaultInstance()), Refused.Kind.UNKNOWN_MOUNT, "given up");
        assertThat(state.report().getMetadata().getHeld()).isPositive();
        core.fenced(1);
        assertThat(state.report().getMetadata().getHeld()).isZero();
    }

    @Test
    void the_end_of_a_process_gives_up_its_mounts_and_no_others() {
        register(1, "a", 1);
        register(2, "b", 1);
        var ended = ProcessEnded.newBuilder().addNodes(ProcessEnded.Node.newBuilder().setId("a").setIncarnation(1))
                .addNodes(ProcessEnded.Node.newBuilder().setId("b").setIncarnation(9));
        assertThat(core.decide(request(99, 1).setProcessEnded(ended).build(), now).fences()).containsExactly(new Fencing.Mount(1, "a", 1, false, true, false, Set.of()));
        assertThat(knows(1)).isFalse();
        assertThat(knows(2)).isTrue();
    }

    private boolean knows(long rid) {
        return ask(request(99, 1).setFindMount(FindMount.newBuilder().setRid(rid))).getMountFound().getKnown();
    }

    @Test
    void an_operator_says_that_a_machine_is_off_where_nobody_else_can() {
        register(1, "a", 1);
        register(2, "b", 1);
        var fence = request(99, 1).setFenceMount(FenceMount.newBuilder().setRid(1));
        refusedWithoutTrace(fence, Refused.Kind.IN_USE, "still answers");
        while (core.tick(now += SECOND / 2).fences().isEmpty()) core.decide(request(2, 0).setRenewLease(RenewLease.getDefaultInstance()).build(), now);
        var silent = new IllegalStateException("its node does not answer");
        assertThat(core.notFenced(1, silent)).hasValueSatisfying(text -> assertThat(text).contains("cairn fence 0000000000000001"));
        assertThat(core.notFenced(1, silent)).as("said once").isEmpty();
        assertThat(ask(request(99, 1).setGetMounts(GetMounts.getDefaultInstance())).getMountsSeen().getMountsList())
                .extracting(MountsSeen.Mount::getInTheWay).satisfiesExactly(text -> assertThat(text).contains("does not answer"), text -> assertThat(text).isEmpty());
        assertThat(ask(fence).hasMountFenced()).isTrue();
        assertThat(state.mounts()).containsOnlyKeys(2L);
        assertThat(core.inTheWay()).isEmpty();
        assertThat(core.notFenced(1, silent)).as("the last attempt ends late").isEmpty();
        refusedWithoutTrace(request(99, 1).setFenceMount(FenceMount.newBuilder().setRid(3)), Refused.Kind.INVALID, "no mount");
    }

    @Test
    void who_checks_the_volume_gets_the_state_in_parts_as_of_the_first() throws Exception {
        for (int rid = 1; rid <= 40; rid++) register(rid, "n".repeat(100_000) + rid, 1);
        var before = state.snapshot();
        var read = ByteString.EMPTY;
        var part = StatePart.getDefaultInstance();
        do {
            part = ask(request(99, 1).setReadState(ReadState.newBuilder().setOffset(read.size()).setEventNr(part.getEventNr()))).getStatePart();
            read = read.concat(part.getBytes());
            register(100 + read.size(), "late", 1);
        } while (part.getMore());
        assertThat(read.size()).isGreaterThan(4_000_000);
        assertThat(ServerSnapshot.parseFrom(read)).isEqualTo(before);
    }

    /// Fencing fails, since its node was paused; now it is there and has done it itself.
    @Test
    void a_mount_that_comes_back_proves_that_the_old_one_writes_no_more() {
        register(1, "a", 1);
        register(2, "b", 1);
        core.decide(request(99, 1).setProcessEnded(ProcessEnded.newBuilder().addNodes(ProcessEnded.Node.newBuilder().setId("a").setIncarnation(1))).build(), now);
        assertThat(state.mounts()).containsKey(1L);
        var again = RegisterMount.newBuilder().setNodeId("a").setNodeIncarnation(1);
        // Only its own node can know.
        ask(request(3, 1).setRegisterMount(again.setRefusedRid(2)));
        assertThat(state.mounts()).containsKeys(1L, 2L, 3L);
        ask(request(4, 1).setRegisterMount(again.setRefusedRid(1)));
        assertThat(state.mounts()).doesNotContainKey(1L).containsKeys(2L, 3L, 4L);
    }

    /// The command was for a mount that a node had served: it shuts out what is mounted at that node, too.
    @Test
    void a_node_that_is_shut_out_loses_its_mounts() {
        register(1, "a", 1);
        register(2, "b", 2);
        assertThat(core.shutOut(Set.of()).fences()).isEmpty();
        core.shutOut(Set.of(2L));
        assertThat(knows(2)).isFalse();
        core.fenced(2);
        assertThat(state.mounts()).containsOnlyKeys(1L);
    }

    private Decision tick(long nanos) {
        now += nanos;
        return core.tick(now);
    }

    @Test
    void requests_older_than_the_answers_that_are_kept_are_refused() {
        register(1, "a", 1);
        for (int nr = 2; nr < 2 + MountRecord.REPLIES_KEPT; nr++) ask(request(1, nr).setCommitLog(CommitLog.newBuilder().addTotals(files(1))));
        refusedWithoutTrace(request(1, 1).setRegisterMount(RegisterMount.newBuilder().setNodeId("a").setNodeIncarnation(1)),
                Refused.Kind.INVALID, "older");
        assertThat(state.totals().inodes()).isEqualTo(MountRecord.REPLIES_KEPT);
        assertThat(ask(request(1, 2).setCommitLog(CommitLog.newBuilder().addTotals(files(1)))).hasCommitted()).isTrue();
        assertThat(state.totals().inodes()).isEqualTo(MountRecord.REPLIES_KEPT);
    }

    private static TotalCounts files(long count) {
        return TotalCounts.newBuilder().setKind(TotalCounts.Kind.USER).setId(7).addCounts(count).build();
    }

    /// Both have counted the same volume, and found the same file missing.
    @Test
    void totals_are_mended_once_while_commits_go_on() {
        register(1, "a", 1);
        ask(request(1, 2).setCommitLog(CommitLog.newBuilder().addTotals(files(3))));
        var mend = MendTotals.newBuilder().setEventNr(state.eventNr()).addMissing(files(1));
        ask(request(1, 3).setCommitLog(CommitLog.newBuilder().addTotals(files(5))));
        assertThat(ask(request(99, 1).setMendTotals(mend)).hasTotalsMended()).isTrue();
        refusedWithoutTrace(request(98, 1).setMendTotals(mend), Refused.Kind.INVALID, "mended since");
        var all = GetTotals.newBuilder().setLast(files(0)).setMost(10);
        assertThat(ask(request(1, 4).setGetTotals(all)).getTotalsRead().getTotalsList()).containsExactly(files(9));
        assertThat(ServerState.restore(state.snapshot()).snapshot()).isEqualTo(state.snapshot());
    }

    @Test
    void a_commit_is_told_to_who_needs_it_and_to_all_others_together_at_the_next_tick() {
        for (long rid = 1; rid <= 3; rid++) register(rid, "node-" + rid, 1);
        long registered = state.runs().version();
        assertThat(commits(1, 2, 1024)).isEmpty();
        assertThat(commits(1, 3, 1025)).isEmpty();
        var acquire = AcquireLock.newBuilder().setName(LockName.newBuilder().setKind(LockName.Kind.RENAME)).setMode(LockMode.LOCK_READ);
        var granted = core.decide(request(2, 2).setAcquireLock(acquire).build(), now).sends();
        assertThat(granted).extracting(ServerMessage::getRid).containsExactly(2L, 2L);
        assertThat(granted.getFirst().getManifestDelta().getUpsertedList()).as("before the lock").extracting(RunRef::getRunId).containsExactly(1024L, 1025L);
        assertThat(granted.getLast().getReply().getLockGranted().getManifestVersion()).isEqualTo(registered + 2);

        var late = core.tick(now).sends().stream().filter(ServerMessage::hasManifestDelta).toList();
        assertThat(late).extracting(ServerMessage::getRid).containsExactly(3L);
        assertThat(late.getFirst().getManifestDelta().getFromVersion()).isEqualTo(registered);
        assertThat(late.getFirst().getManifestDelta().getToVersion()).isEqualTo(registered + 2);
        assertThat(core.tick(now).sends()).noneMatch(ServerMessage::hasManifestDelta);
    }

    /// @return who is told of it
    private List<Long> commits(long rid, long nr, long runId) {
        var run = RunRef.newBuilder().setRunId(runId).setOwnerRid(rid).setMinSeq(1).setMaxSeq(1).setItems(1).setDataBlocks(1)
                .setFirstKey(ByteString.copyFrom(new byte[26])).setLastKey(ByteString.copyFrom(new byte[26])).setInlineBlock(ByteString.copyFromUtf8("items"));
        return core.decide(request(rid, nr).setCommitLog(CommitLog.newBuilder().setRun(run)).build(), now).sends().stream()
                .filter(ServerMessage::hasManifestDelta).map(ServerMessage::getRid).toList();
    }

    /// The next server must not take the word of a mount that has not heard yet: somebody else has the lock since.
    @Test
    void a_commit_gives_locks_back_with_it_also_for_the_next_server() {
        var name = LockName.newBuilder().setKind(LockName.Kind.RENAME).build();
        var acquire = AcquireLock.newBuilder().setName(name).setMode(LockMode.LOCK_WRITE);
        register(1, "a", 1);
        register(2, "b", 1);
        long first = ask(request(1, 2).setAcquireLock(acquire)).getLockGranted().getSeq();
        core.decide(request(2, 2).setAcquireLock(acquire).build(), now);
        var release = ReleaseLock.newBuilder().setName(name).setKeep(LockMode.LOCK_NONE).setSeq(first);
        var sends = core.decide(request(1, 3).setCommitLog(CommitLog.newBuilder().setTransactionSeq(1).addReleased(release)).build(), now).sends();
        long second = sends.stream().filter(message -> message.getRid() == 2 && message.getReply().hasLockGranted()).findFirst().orElseThrow()
                .getReply().getLockGranted().getSeq();

        var next = new ServerCore(state, ServerSettings.DEFAULT);
        next.startTerm(GEOMETRY, 0, now);
        var held = HeldLock.newBuilder().setName(name).setMode(LockMode.LOCK_WRITE);
        next.decide(again(2, "b", held.clone().setSeq(second)), now);
        next.decide(again(1, "a", held.setSeq(first).setReleasedBy(3)), now);
        assertThat(next.decide(request(1, 5).setAcquireLock(acquire).build(), now).sends()).singleElement()
                .matches(message -> message.getRid() == 2 && message.getRevokeLock().getSeq() == second);
    }

    private ServerRequest again(long rid, String node, HeldLock.Builder held) {
        return request(rid, 4).setRegisterMount(RegisterMount.newBuilder().setAgain(true).setTerm(state.term()).setNodeId(node).setNodeIncarnation(1).addHeld(held)).build();
    }

    @Test
    void every_later_seq_is_greater_whoever_gets_it_and_after_a_new_term_too() {
        register(1, "a", 1);
        long last = 0;
        for (int nr = 2; nr < 30; nr++) {
            var name = LockName.newBuilder().setKind(LockName.Kind.INODE_GROUP).setGroup(1_000_000 + nr);
            long seq = nr % 2 == 0
                    ? ask(request(1, nr).setCommitLog(CommitLog.getDefaultInstance())).getCommitted().getNextSeq()
                    : ask(request(1, nr).setAcquireLock(AcquireLock.newBuilder().setName(name).setMode(LockMode.LOCK_WRITE)))
                            .getLockGranted().getSeq();
            assertThat(seq).isGreaterThan(last);
            last = seq;
        }
        var next = new ServerCore(ServerState.restore(state.snapshot()), ServerSettings.DEFAULT);
        next.startTerm(GEOMETRY, 0, now);
        assertThat(next.decide(request(1, 40).setCommitLog(CommitLog.getDefaultInstance()).build(), now).sends().getFirst()
                .getReply().getCommitted().getNextSeq()).isGreaterThan(last);
    }

    @Test
    void data_is_low_only_when_the_share_cannot_be_filled() {
        var grant = register(1, "a", 1);
        long nr = 1;
        while (!grant.getDataLow()) {
            var commit = CommitLog.newBuilder().addAllDataAllocated(grant.getDataList());
            grant = ask(request(1, ++nr).setCommitLog(commit)).getCommitted().getSpace();
            state.verify();
        }
        assertThat(state.report().getData().getFree()).isZero();
        assertThat(grant.getWhy()).contains("low mark");
        // What a commit frees, the same commit's answer can give again.
        grant = ask(request(1, ++nr).setCommitLog(CommitLog.newBuilder().addDataFreed(extent(1, 2000)))).getCommitted().getSpace();
        assertThat(grant.getDataLow()).isFalse();
    }

    private static Extent extent(long start, long count) {
        return Extent.newBuilder().setStart(start).setCount(count).build();
    }

    @Test
    void a_server_that_is_resumed_an_hour_later_leaves_the_epoch_of_its_original() {
        var resumed = new ServerState();
        var unixMillis = new AtomicLong();
        var server = new ServerCore(resumed, ServerSettings.DEFAULT, resumed::geometry, unixMillis::get, new AtomicLong()::incrementAndGet);
        server.startTerm(GEOMETRY, 0, now);
        var original = resumed.epochs();

        unixMillis.set(Duration.ofHours(1).toMillis());
        server.tick(now);
        server.decide(request(9, 1).setRegisterMount(RegisterMount.newBuilder().setNodeId("a").setNodeIncarnation(1)).build(), now);

        assertThat(resumed.epochs().differAt(resumed.eventNr(), original)).isTrue();
    }
}
