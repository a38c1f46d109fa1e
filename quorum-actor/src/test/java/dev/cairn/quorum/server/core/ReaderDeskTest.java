package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.block.TestSeeds;
import dev.cairn.link.RandomMessages;
import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.AwaitContents;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ContentsAnswer;
import dev.cairn.proto.ContentsCame;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.Farewell;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.ManageClients;
import dev.cairn.proto.Park;
import dev.cairn.proto.RaiseFormat;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.StandIn;
import dev.cairn.proto.StandInLent;
import dev.cairn.proto.TakeWaits;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.NewHistory;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.Errno;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class ReaderDeskTest extends ServerWithReader {
    // ---- what a reader gets

    @Test
    void a_reader_gets_no_space_and_changes_no_figure_of_df() {
        var before = state.report();
        var registered = register(READER + 1).getRegistered();
        assertThat(registered.getSpace().toBuilder().clearReport().build().getAllFields()).isEmpty();
        assertThat(List.of(registered.getFirstSeq(), registered.getSecondSeq(), registered.getInodes().getGroups())).containsOnly(0L);
        assertThat(state.report()).isEqualTo(before);
    }

    @Test
    void a_reader_that_is_alone_gets_only_a_read_lock() {
        send(WRITER, ServerRequest.newBuilder().setFarewell(Farewell.getDefaultInstance()));
        assertThat(replies.get(acquire(READER, LOCK, LockMode.LOCK_READ)).getLockGranted().getMode()).isEqualTo(LockMode.LOCK_READ);
    }

    @Test
    void a_writer_deletes_what_a_reader_has_closed_last() {
        var found = ask(READER, ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addInos(7))).getUsersFound();
        assertThat(found.getInosList()).as("the reader must not try to delete it").containsExactly(7L);
        pass(Duration.ofSeconds(2), () -> false);
        assertThat(pushed).filteredOn(ServerMessage::hasReapOrphans).extracting(ServerMessage::getRid).containsExactly(WRITER);
    }

    @Test
    void the_empty_share_of_a_reader_costs_a_silent_writer_nothing() {
        running.remove(WRITER);
        pass(Duration.ofSeconds(20), () -> false);
        assertThat(state.mounts()).containsKey(WRITER);
    }

    // ---- a reader in the way

    @Test
    void a_reader_that_keeps_nobody_waiting_stays() {
        acquire(READER, LOCK, LockMode.LOCK_READ);
        lockFile(READER, 5, LockFile.Kind.TRY);
        lockFile(WRITER, 5, LockFile.Kind.TRY);
        pass(EVICTED_WITHIN.multipliedBy(2), () -> false);
        assertThat(state.mounts()).containsKey(READER);
    }

    @Test
    void a_reader_that_keeps_a_lock_is_evicted() {
        acquire(READER, LOCK, LockMode.LOCK_READ);
        long wanted = acquire(WRITER, LOCK, LockMode.LOCK_WRITE);
        assertEvictedUntil(() -> replies.containsKey(wanted));
    }

    @Test
    void a_reader_that_is_always_in_the_way_for_a_moment_stays() {
        for (long ino = 1; nowNanos < Duration.ofMinutes(2).toNanos(); ino++) {
            lockFile(READER, ino, LockFile.Kind.TRY);
            lockFile(WRITER, ino, LockFile.Kind.WAIT);
            pass(ServerSettings.DEFAULT.tick(), () -> false);
            lockFile(READER, ino, LockFile.Kind.UNLOCK);
        }
        assertThat(clients().getFirst().getEvictions()).isZero();
    }

    @Test
    void a_reader_that_names_an_old_version_holds_no_format_back_and_is_shut_out() {
        long old = READER + 1;
        running.add(old);
        ask(old, ServerRequest.newBuilder().setRegisterMount(mount(old).setFormatMax(Formats.V4)));
        assertThat(state.mounts()).containsKey(old);
        var raise = ServerRequest.newBuilder().setRaiseFormat(RaiseFormat.newBuilder().setFormat(Formats.V5));
        assertThat(ask(OPERATOR, raise).getFormatRaised().getFormat()).isEqualTo(Formats.V5);
        pass(Duration.ofSeconds(15), () -> false);
        assertThat(state.mounts()).containsOnlyKeys(WRITER, READER);
    }

    @Test
    void a_reader_that_does_not_end_a_revoked_file_lock_is_evicted() {
        lockFile(READER, 5, LockFile.Kind.TRY);
        long wanted = lockFile(WRITER, 5, LockFile.Kind.WAIT);
        pass(ReaderDesk.UNLOCKS_WITHIN, () -> false);
        assertEvictedUntil(() -> replies.containsKey(wanted));
    }

    @Test
    void a_reader_that_does_not_say_what_it_has_open_is_evicted() {
        long asked = send(WRITER, ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addInos(7)));
        assertEvictedUntil(() -> replies.containsKey(asked));
    }

    @Test
    void a_reader_that_tells_a_new_server_nothing_is_evicted() {
        startServer();
        send(WRITER, ServerRequest.newBuilder().setRegisterMount(mount(WRITER).setAgain(true).setTerm(state.term())));
        assertEvictedUntil(() -> !state.mounts().containsKey(READER));
    }

    @Test
    void a_reader_that_does_not_follow_the_map_stays_while_no_repair_waits() {
        readerSettles = false;
        var map = ChunkMapDelta.newBuilder().setWhole(true).setVersion(5);
        state = ServerState.restore(state.snapshot().toBuilder().setChunkMap(map).build());
        startServer();
        for (long rid : running) {
            send(rid, ServerRequest.newBuilder().setRegisterMount(mount(rid).setAgain(true).setTerm(state.term())));
        }
        pass(EVICTED_WITHIN, () -> false);
        assertThat(state.mounts()).containsKey(READER);
    }

    @Test
    void a_reader_cannot_prolong_its_pause() {
        assertThat(park(READER, Park.Step.PAUSE)).isTrue();
        long wanted = lockFile(WRITER, 5, LockFile.Kind.TRY);
        assertThat(pass(Duration.ofMinutes(5), () -> replies.containsKey(wanted) || !park(READER, Park.Step.PAUSE)))
                .isBetween(ReaderDesk.WAIT_MAX, ReaderDesk.WAIT_MAX.plusSeconds(1));
        assertThat(replies).containsKey(wanted);
    }

    @Test
    void a_writer_that_waits_gets_the_next_turn_to_restart() {
        assertThat(park(READER, Park.Step.TAKE_TURN)).isTrue();
        assertThat(park(WRITER, Park.Step.TAKE_TURN)).isFalse();
        park(READER, Park.Step.END);
        assertThat(park(READER, Park.Step.TAKE_TURN)).isFalse();
        assertThat(park(WRITER, Park.Step.TAKE_TURN)).isTrue();
    }

    // ---- memory

    private long answered(LongStream requests) {
        return requests.filter(replies::containsKey).count();
    }

    @Test
    @Tag("slow")
    void what_a_key_holds_in_the_server_is_bounded() {
        var outcomes = LongStream.range(0, 6000).mapToObj(ino -> outcome(lockFile(READER, ino, LockFile.Kind.TRY))).toList();
        assertThat(outcomes.subList(0, ReaderQuotas.FILE_LOCKS_MAX)).containsOnly(FileLockAnswer.Outcome.DONE);
        assertThat(outcomes.subList(ReaderQuotas.FILE_LOCKS_MAX + 100, 6000)).containsOnly(FileLockAnswer.Outcome.TOO_MANY);
        LongStream.range(0, 2000).forEach(ino -> awaitContents(READER, ino));
        assertThat(replies.get(requestNr).getContents().getErrno()).isEqualTo(Errno.EBUSY.number());
        assertThat(core.archive(nowNanos).waits()).isEqualTo(ReaderQuotas.OTHER_WAITS_MAX);
        assertThat(whyNoMount()).isEmpty();
        LongStream.range(0, 100).forEach(nr -> register(ReaderFilter.rid(KEY, 2 + nr)));
        assertThat(replies.get(requestNr).getRefused().getWhy()).contains("16 mounts already");
        assertThat(whyNoMount()).contains("16 mounts already");
        assertThat(state.mounts()).hasSize(1 + ReaderDesk.MOUNTS_OF_KEY_MAX);
        long share = ServerSettings.DEFAULT.locks() / state.mounts().size();
        assertThat(answered(LongStream.range(0, 3 * share)
                .map(nr -> acquire(READER, group(nr), LockMode.LOCK_READ))))
                .isBetween(2 * share, 2 * share + 5000);
    }

    @Test
    void a_key_follows_the_queue_of_recalls_only_a_few_times_at_once() {
        var follow = ListWaits.newBuilder().setFollow(true);
        long[] listings = LongStream.range(0, 100).map(_ -> send(READER, ServerRequest.newBuilder().setListWaits(follow))).toArray();
        assertThat(answered(LongStream.of(listings))).isEqualTo(100 - ReaderQuotas.LISTINGS_MAX);
        assertThat(replies.get(requestNr).getContents().getErrno()).isEqualTo(Errno.EBUSY.number());
    }

    /// The first request is told to look again, and the second one joins the queue.
    private void awaitContents(long rid, long ino) {
        var wait = ContentsWait.newBuilder().setRange(BlockRange.newBuilder().setIno(ino).setCount(1));
        var request = ServerRequest.newBuilder().setAwaitContents(AwaitContents.newBuilder().setWaiter(ino).setWait(wait));
        send(rid, request);
        send(rid, request);
    }

    @Test
    void recalls_of_a_reader_that_never_end_keep_no_writer_from_an_agent() {
        var take = ServerRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(7).setMore(1000));
        LongStream.range(0, 200).forEach(ino -> awaitContents(READER, ino));
        assertThat(ask(WRITER, take).getWaitsTaken().getWaitsCount()).isEqualTo(ArchiveDesk.HELD_OF_KEY_MAX);
        awaitContents(WRITER, 0);
        awaitContents(WRITER, 1000);
        assertThat(ask(WRITER, take).getWaitsTaken().getWaitsList()).map(wait -> wait.getRange().getIno()).containsExactly(0L, 1000L);
    }

    @Test
    void the_age_that_a_reader_claims_for_a_recall_warns_nobody_else() {
        var wait = ContentsWait.newBuilder().setRange(BlockRange.newBuilder().setCount(1)).setWaitedMillis(3_600_000);
        var request = ServerRequest.newBuilder().setAwaitContents(AwaitContents.newBuilder().setWait(wait));
        send(READER, request);
        send(READER, request);
        assertThat(core.archive(nowNanos).waits()).isOne();
        assertThat(core.archive(nowNanos).longestWaitWithSecret()).isZero();
    }

    @Test
    void a_writer_that_lends_no_stand_in_is_passed_over() {
        register(WRITER + 1);
        var wait = AwaitContents.newBuilder().setWaiter(3).setSnapshotNr(1)
                .setWait(ContentsWait.newBuilder().setRange(BlockRange.newBuilder().setIno(7).setCount(1)));
        long asked = send(READER, ServerRequest.newBuilder().setAwaitContents(wait));
        requestNr--;
        send(READER, ServerRequest.newBuilder().setAwaitContents(wait));
        var orders = pushed.stream().filter(ServerMessage::hasLendStandIn).toList();
        assertThat(orders).map(ServerMessage::getRid).containsExactly(WRITER, WRITER + 1);
        assertThat(orders.getLast().getLendStandIn().getLenders()).isEqualTo(2);
        assertThat(ask(WRITER, ServerRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(7).setMore(1)))).isNull();

        var answer = ContentsAnswer.newBuilder().setStandIn(StandIn.newBuilder().setIno(8)).build();
        send(WRITER + 1, ServerRequest.newBuilder().setContentsCame(ContentsCame.newBuilder()
                .setLent(StandInLent.newBuilder().setOrder(orders.getLast().getLendStandIn()).setAnswer(answer))));
        assertThat(replies.get(asked).getContents()).isEqualTo(answer);
    }

    // ---- keys

    @Test
    void a_revoked_key_loses_its_mount_and_gets_no_other() {
        assertThat(manage(ManageClients.newBuilder().setRevoke("render8")).getRefused().getWhy()).contains("no key render8");
        manage(ManageClients.newBuilder().setRevoke("render7"));
        assertThat(ask(READER, ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance()))).isNull();
        assertThat(pass(Duration.ofMinutes(1), () -> !state.mounts().containsKey(READER))).isLessThan(Duration.ofSeconds(10));
        startServer();
        assertThat(register(READER + 1)).isNull();
        assertThat(clients()).isEmpty();
    }

    @Test
    void a_name_is_given_once_for_each_secret() {
        assertThat(add("render7", KEY).hasClientsReport()).as("a repeat").isTrue();
        assertThat(add("render7", 5L << 32).getRefused().getWhy()).contains("exists already");
        assertThat(add("a/b", 5L << 32).getRefused().getWhy()).contains("letters");
        assertThat(add("other", KEY + 1).getRefused().getWhy()).contains("repeat the command");
        manage(ManageClients.newBuilder().setSecretId(SECRET + 2));
        assertThat(clients()).isEmpty();
    }

    @Test
    void a_repair_keeps_the_valid_keys() {
        add("render8", 5L << 32);
        manage(ManageClients.newBuilder().setRevoke("render7"));
        assertThat(NewHistory.now(VolumeHistory.Cause.REPAIR, "a").begin(state, state).clientKeys().names()).containsExactly("render8");
    }

    @Test
    void no_earlier_state_and_no_older_server_brings_a_revoked_key_back() {
        var before = ServerState.restore(state.snapshot());
        journal.clear();
        manage(ManageClients.newBuilder().setRevoke("render7"));
        var recovered = NewHistory.now(VolumeHistory.Cause.RECOVERY, "a").begin(before, before);
        assertThat(recovered.clientKeys().all()).isEmpty();
        assertThat(HistoryRule.of(recovered).journal().getHadClientKeys()).isTrue();
        // An older server knows neither field, and builds its snapshot anew.
        var older = ServerState.restore(before.snapshot().toBuilder().clearClientKeys().build());
        journal.forEach(event -> older.apply(event.toBuilder().clearClientKeys().build()));
        assertThat(ServerState.restore(older.snapshot()).clientKeys().all()).isEmpty();
    }

    // ---- any request

    /// All but the mounts, the parking, and the counters that rise with every lock and every term.
    private ServerSnapshot lastingState() {
        var snapshot = state.snapshot().toBuilder().clearEventNr().clearSeqEnd().clearClockSeconds().clearParking().clearTerm()
                .clearEpochs();
        var writers = snapshot.getMountsList().stream().filter(mount -> !ReaderFilter.isReader(mount.getNodeId())).toList();
        snapshot.getChunkMapBuilder().clearVersion();
        return snapshot.clearMounts().addAllMounts(writers).build();
    }

    @Tag("slow")
    @Test
    @Tag("simulation")
    void nothing_that_passes_the_filter_changes_the_volume_or_breaks_the_server() {
        var kinds = RandomMessages.kinds(ServerRequest.getDefaultInstance());
        var random = new SplittableRandom(TestSeeds.chosenOr(1, 1).findFirst().orElseThrow());
        var messages = new RandomMessages(random);
        pass(Duration.ofSeconds(5), () -> false);
        var before = lastingState();
        var passed = new LinkedHashSet<ServerRequest.BodyCase>();
        running.remove(READER);
        for (int i = 1; i <= 20_000; i++) {
            var envelope = ServerRequest.newBuilder().setProtocol(1).setFsid(GEOMETRY.getFsid()).setRequestNr(++requestNr)
                    .setRid(ReaderFilter.rid(KEY, 4L * (i / 1000) + random.nextInt(4))).build();
            if (!state.mounts().containsKey(envelope.getRid())) {
                send(envelope.getRid(), ServerRequest.newBuilder().setRegisterMount(mount(envelope.getRid())));
            }
            var request = messages.ofKind(envelope, kinds.get(random.nextInt(kinds.size())));
            request = random.nextInt(4) == 0 ? request : ReaderFilter.stripped(request);
            request = random.nextInt(4) == 0 ? messages.mutated(request) : request;
            if (ReaderFilter.refusal(request, KEY).isEmpty()) {
                passed.add(request.getBodyCase());
                hear(core.decide(ReaderFilter.confined(request, "render7"), nowNanos));
            }
            if (i % 20 == 0) {
                pass(ServerSettings.DEFAULT.tick(), () -> false);
            }
            if (i % 2500 == 0) {
                startServer();
                send(WRITER, ServerRequest.newBuilder().setRegisterMount(mount(WRITER).setAgain(true).setTerm(state.term())));
            }
        }
        assertThat(lastingState()).isEqualTo(before);
        assertThat(passed).contains(ServerRequest.BodyCase.LOCK_FILE, ServerRequest.BodyCase.PARK, ServerRequest.BodyCase.FOLLOW_MAP);
        assertThat(replies.values()).noneMatch(reply -> reply.getLockGranted().getMode() == LockMode.LOCK_WRITE);
    }
}
