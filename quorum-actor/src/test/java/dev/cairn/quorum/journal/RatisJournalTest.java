package dev.cairn.quorum.journal;

import static dev.cairn.quorum.journal.Journals.ID;
import static dev.cairn.quorum.journal.Journals.append;
import static dev.cairn.quorum.journal.Journals.claim;
import static dev.cairn.quorum.journal.Journals.flip;
import static dev.cairn.quorum.journal.Journals.snapshot;
import static dev.cairn.quorum.journal.Journals.submit;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.block.TestPorts;
import dev.cairn.proto.JournalReply.Outcome;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerRpcWithProxy;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Three slots in one process, each with its own directory and port.
@Tag("slow")
class RatisJournalTest {
    @TempDir
    Path temporary;
    private SlotTable table = SlotTable.of(IntStream.range(0, 3).mapToObj(slot -> new QuorumSlot(slot, "127.0.0.1", TestPorts.reserve())).toList());
    private final MemoryLabels labels = new MemoryLabels(table);
    private final Journal[] slots = new Journal[3];

    private Path directory(int slot) {
        return temporary.resolve("slot" + slot);
    }

    private void start(int... which) {
        labels.write(table);
        for (int slot : which)
            slots[slot] = Journal.open(new Journal.Settings(directory(slot), Journals.FSID, slot, table, Duration.ofSeconds(10), labels));
    }

    private void stop(int slot) {
        if (slots[slot] != null) slots[slot].close();
        slots[slot] = null;
    }

    @AfterEach
    void stopAll() {
        IntStream.range(0, 3).parallel().forEach(this::stop);
    }

    @Test
    void a_peer_has_its_numeric_address_whatever_name_the_resolver_knows() {
        var two = SlotTable.of(List.of(new QuorumSlot(0, "127.0.0.1", 5000), new QuorumSlot(1, "::1", 5000)));
        assertThat(RatisJournal.peers(two)).extracting(RaftPeer::getAddress).containsExactly("127.0.0.1:5001", "[0:0:0:0:0:0:0:1]:5001");
    }

    @Test
    void any_majority_goes_on_and_a_slot_that_comes_back_with_nothing_is_told_everything() throws Exception {
        start(1, 2);
        long epoch = claim(slots[1]).getEpoch();
        assertThat(submit(slots[1], append(epoch, 1, 3, 1000)).getOutcome()).isEqualTo(Outcome.DONE);
        start(0);
        assertThat(claim(slots[0]).getHighestSequenceNr()).isEqualTo(3);
        assertThat(submit(slots[1], append(epoch, 4, 1, 10)).getOutcome()).as("it has been replaced").isEqualTo(Outcome.STALE_EPOCH);
        assertThat(slots[1].confirm(ID).toCompletableFuture().get()).isFalse();
        assertThat(slots[0].confirm(ID).toCompletableFuture().get()).isTrue();
        submit(slots[0], append(slots[0].claimed(ID), 4, 1, 10));

        int leader = slots[0].leadership().leader().orElseThrow(), next = (leader + 1) % 3, last = (leader + 2) % 3;
        stop(leader);
        assertThat(claim(slots[next]).getHighestSequenceNr()).isEqualTo(4);
        submit(slots[next], append(slots[next].claimed(ID), 5, 1, 10));
        submit(slots[next], snapshot(5, 0, 1, 100));
        FileTree.delete(directory(leader));
        start(leader);
        await().atMost(Duration.ofSeconds(60)).until(() -> slots[leader].slotTroubles().isEmpty());
        await().untilAsserted(() -> assertThat(slots[leader].state().image()).isEqualTo(slots[next].state().image()));

        // It counts now: with it, another one may be missing.
        stop(last);
        assertThat(claim(slots[leader]).getHighestSequenceNr()).isEqualTo(5);
    }

    @Test
    void a_large_state_gets_one_image_when_the_log_outweighs_it() throws Exception {
        start(0, 1);
        long epoch = claim(slots[0]).getEpoch();
        submit(slots[0], append(epoch, 1, 1, 10));
        for (int part = 0; part < 20; part++) submit(slots[0], snapshot(1, part, 20, 1 << 20));
        for (int nr = 2; nr < 12; nr++) submit(slots[0], append(epoch, nr, 1, 1 << 20));
        var images = RaftFiles.of(directory(0), Journals.FSID).group().resolve("sm");
        await().atMost(Duration.ofSeconds(60)).until(() -> !SnapshotFile.list(images).isEmpty());
        // A part that is sent again after a late answer is twice in the log, so the image may come a few parts before the last one.
        assertThat(SnapshotFile.list(images).getLast().path().toFile().length() >> 20).isBetween(17L, 20L);
        start(2);
        await().atMost(Duration.ofSeconds(60)).until(() -> slots[2].state().image().equals(slots[0].state().image()));
    }

    @Test
    void a_bare_majority_commits_after_a_large_image_has_crossed_a_slow_link_that_breaks() throws Exception {
        start(0, 1, 2);
        long epoch = claim(slots[2]).getEpoch();
        stop(2);
        submit(slots[0], append(epoch, 1, 1, 10));
        for (int part = 0; part < 20; part++) submit(slots[0], snapshot(1, part, 20, 1 << 20));
        var sender = RaftFiles.of(directory(0), Journals.FSID).group();
        await("the log's start is purged").atMost(Duration.ofSeconds(60))
                .until(() -> FileTree.names(sender.resolve("current"), Pattern.compile("log_0-.*")).isEmpty());
        stop(1);

        // Slot 2 listens at another port, and the link takes the one that the others know.
        var hidden = new QuorumSlot(2, "127.0.0.1", TestPorts.reserve());
        var own = SlotTable.of(List.of(table.all().get(0), table.all().get(1), hidden));
        slots[2] = Journal.open(new Journal.Settings(directory(2), Journals.FSID, 2, own, Duration.ofSeconds(10), new MemoryLabels(own)));
        try (var link = new SlowLink(table.all().get(2).journalPort(), hidden.journalPort(), 4 << 20, 2 << 20)) {
            await().atMost(Duration.ofSeconds(90)).ignoreExceptions().until(() -> claim(slots[0]).getHighestSequenceNr() == 1);
            assertThat(link.hasBroken()).isTrue();
        }
        assertThat(Journals.bytesIn(RaftFiles.of(directory(2), Journals.FSID).group().resolve("tmp"))).as("unfinished images").isZero();
    }

    @Test
    void a_slot_that_has_never_had_an_entry_counts_for_the_majority() throws Exception {
        start(0, 2);
        submit(slots[0], append(claim(slots[0]).getEpoch(), 1, 3, 1000));
        stopAll();
        start(0, 1);
        assertThat(claim(slots[1]).getHighestSequenceNr()).isEqualTo(3);
    }

    @Test
    void a_poll_confirms_only_the_latest_claim_and_only_with_a_majority() throws Exception {
        start(0, 1);
        var wrong = new AtomicInteger();
        claim(slots[0]);
        claim(slots[1]);
        poll(0, wrong);
        var right = new AtomicInteger();
        await().atMost(Duration.ofSeconds(60)).until(() -> poll(1, right) > 0);
        stop(0);
        await().atMost(Duration.ofSeconds(60)).until(() -> poll(1, wrong) > 0 || slots[1].leadership().leader().isEmpty());
        assertThat(wrong).hasValue(0);
    }

    @Test
    void elections_follow_the_patience() throws Exception {
        start(0);
        var peer = ((RatisJournal) slots[0]).keeper.peer();
        for (int term = 0; term < 6; term++) peer.patience.observe(term, false, System.nanoTime());
        peer.syncTerm();
        var division = peer.server.getDivision(peer.server.getGroupIds().iterator().next());
        var timeout = division.getClass().getDeclaredMethod("getRandomElectionTimeout");
        timeout.setAccessible(true);
        assertThat(((TimeDuration) timeout.invoke(division)).toLong(TimeUnit.SECONDS)).isGreaterThan(8);
    }

    @Test
    void a_peer_connects_anew_when_it_is_told_to() throws Exception {
        start(0);
        var rpc = (RaftServerRpcWithProxy<?, ?>) ((RatisJournal) slots[0]).keeper.peer().server.getServerRpc();
        var other = RatisJournal.peerId(table.all().get(1));
        Object before = rpc.getProxies().getProxy(other);
        rpc.handleException(other, new IOException("silent"), true);
        assertThat((Object) rpc.getProxies().getProxy(other)).isNotSameAs(before);
    }

    @Test
    void a_taken_port_does_not_end_the_process() throws Exception {
        try (var _ = new ServerSocket(table.all().getFirst().journalPort(), 1, InetAddress.getLoopbackAddress())) {
            assertThatThrownBy(() -> start(0)).isInstanceOf(JournalException.class);
        }
    }

    @Test
    void the_leaders_senders_are_paced_and_its_successor_needs_no_timeout() throws Exception {
        start(0, 1);
        claim(slots[0]);
        await().atMost(Duration.ofSeconds(60)).until(() -> Thread.getAllStackTraces().values().stream().flatMap(Stream::of)
                .anyMatch(frame -> frame.getClassName().startsWith(PacedAppender.class.getName()) && frame.getMethodName().equals("await")));
        // The leader goes on sending heartbeats, so no timeout can replace it.
        int leader = await().until(() -> slots[0].leadership().leader(), OptionalInt::isPresent).orElseThrow(), next = 1 - leader;
        await().atMost(Duration.ofSeconds(60)).until(() -> {
            slots[next].processEnded(leader);
            return slots[next].leadership().leader().equals(OptionalInt.of(next));
        });
    }

    @Test
    void a_group_goes_on_at_new_addresses() throws Exception {
        start(0, 1);
        submit(slots[0], append(claim(slots[0]).getEpoch(), 1, 3, 1000));
        stopAll();
        table = SlotTable.of(Journals.slots(3));
        start(0, 1);
        assertThat(claim(slots[1]).getHighestSequenceNr()).isEqualTo(3);
    }

    private int poll(int slot, AtomicInteger confirmations) {
        ((RatisJournal) slots[slot]).keeper.peer().poll.ask(table.all(), ID, slots[slot].claimed(ID), confirmations::incrementAndGet);
        return confirmations.get();
    }

    @Test
    void a_minority_says_that_nobody_answers() {
        slots[0] = Journal.open(new Journal.Settings(directory(0), Journals.FSID, 0, table, Duration.ofMillis(500), labels));
        assertThatThrownBy(() -> claim(slots[0])).hasMessageContaining("no majority of the quorum slots answers");
    }

    @Test
    void what_one_slot_kept_alone_is_the_beginning_of_the_journal_of_two() throws Exception {
        var two = SlotTable.of(List.of(table.all().get(0))).with(table.all().get(1));
        try (var alone = Journal.openAlone(new Journal.Settings(directory(0), Journals.FSID, 0, SlotTable.of(table.all().subList(0, 1)),
                Duration.ofSeconds(10), labels))) {
            long epoch = claim(alone).getEpoch();
            submit(alone, append(epoch, 1, 4, 600_000));
            assertThat(alone.change(two).toCompletableFuture().get()).isTrue();
            submit(alone, snapshot(2, 0, 1, 900_000));
            assertThat(alone.slots()).isEqualTo(two);
        }
        table = two;
        var before = Journals.copy(directory(0), temporary.resolve("before"));
        start(0);
        assertThat(claim(slots[0]).getHighestSequenceNr()).as("nobody else is there yet").isEqualTo(4);
        await().until(() -> Files.list(directory(0)).map(Path::getFileName).map(Path::toString).toList().equals(List.of("raft")));
        assertThatThrownBy(() -> Journals.open(directory(0))).as("no second history").isInstanceOf(JournalException.class)
                .hasMessageContaining("several quorum slots");

        start(1);
        awaitVoters(slots[1], 0, 1);
        assertThat(claim(slots[1]).getHighestSequenceNr()).isEqualTo(4);
        assertThat(slots[1].state().events(ID, 1, 9)).hasSize(2);
        submit(slots[1], append(slots[1].claimed(ID), 5, 1, 10));

        // Killed after the group had taken it, before its files were deleted.
        stop(0);
        Files.move(before.resolve("file"), directory(0).resolve("file-carried-over"));
        start(0);
        assertThat(claim(slots[0]).getHighestSequenceNr()).isEqualTo(5);
        assertThat(directory(0).resolve("file-carried-over")).doesNotExist();
    }

    @Test
    void a_slot_that_replaces_a_dead_one_votes_and_the_dead_one_does_not_when_it_comes_back() throws Exception {
        start(0, 1, 2);
        submit(slots[0], append(claim(slots[0]).getEpoch(), 1, 3, 1000));
        stop(2);
        var old = table;
        table = old.with(new QuorumSlot(2, "127.0.0.1", TestPorts.reserve()));
        assertThat(slots[1].change(table).toCompletableFuture().get()).isTrue();
        assertThat(slots[0].change(old.without(2)).toCompletableFuture().get()).as("another change of the same table").isFalse();
        awaitVoters(slots[0], 0, 1);

        Files.move(directory(2), temporary.resolve("old"));
        start(2);
        awaitVoters(slots[2], 0, 1, 2);
        assertThat(slots[2].slots()).isEqualTo(table);
        try (var returned = Journal.open(new Journal.Settings(temporary.resolve("old"), Journals.FSID, 2, old, Duration.ofSeconds(10), new MemoryLabels(old)))) {
            stop(0);
            assertThat(claim(slots[1]).getHighestSequenceNr()).isEqualTo(3);
            assertThat(returned.leadership().leader()).isEmpty();
        }
        stop(1);
        // On the machine and with the directory that it had, after its log was damaged.
        start(0);
        assertThat(claim(slots[2]).getHighestSequenceNr()).isEqualTo(3);
        table = table.with(table.all().get(1));
        assertThat(slots[2].change(table).toCompletableFuture().get()).isTrue();
        awaitVoters(slots[2], 0, 2);
        start(1);
        awaitVoters(slots[1], 0, 1, 2);
        assertThat(Files.list(directory(1))).containsExactly(directory(1).resolve("raft-2"));
    }

    @Test
    void who_has_gone_loses_its_vote_first_and_who_comes_gets_one_when_it_listens() {
        var peers = IntStream.range(0, 5).mapToObj(nr -> RaftPeer.newBuilder().setId("slot-" + nr).build()).toList();
        var now = peers.subList(0, 3);
        assertThat(RatisJournal.next(now, now, _ -> true)).isEqualTo(now);
        assertThat(RatisJournal.next(now, peers.subList(1, 5), _ -> true)).isEqualTo(peers.subList(1, 3));
        assertThat(RatisJournal.next(now, peers, _ -> false)).isEqualTo(now);
        assertThat(RatisJournal.next(now, peers, peers.get(4)::equals)).isEqualTo(List.of(peers.get(0), peers.get(1), peers.get(2), peers.get(4)));
    }

    private void awaitVoters(Journal seenBy, Integer... wanted) {
        await().atMost(Duration.ofSeconds(20)).until(() -> {
            for (var slot : slots) if (slot != null) slot.follow();
            return seenBy.voters().stream().map(QuorumSlot::nr).toList().equals(List.of(wanted));
        });
    }

    @Test
    void damage_to_a_log_is_an_error_that_names_file_and_position_and_a_torn_end_is_cut_off() throws Exception {
        start(0, 1, 2);
        long epoch = claim(slots[1]).getEpoch();
        for (int i = 1; i <= 20; i++) submit(slots[1], append(epoch, i, 1, 100));
        await().until(() -> slots[0].state().highestSequenceNr(ID) == 20);
        var state = slots[0].state().image();
        stopAll();
        assertThat(Journal.recorded(directory(0), Journals.FSID, ID).events()).hasSize(20);
        assertThat(RaftFiles.of(directory(0), Journals.FSID).read().image()).isEqualTo(state);

        var segment = Journals.find(directory(0), "log_inprogress_");
        var whole = Files.readAllBytes(segment);
        int end = whole.length;
        while (whole[end - 1] == 0) end--;
        for (int at = 0; at < end - 400; at += 3) {
            flip(segment, at);
            assertThatThrownBy(() -> RaftFiles.of(directory(0), Journals.FSID).mend()).as("byte %d", at)
                    .isInstanceOf(JournalException.class).hasMessageContaining(segment + " is damaged at byte ");
            flip(segment, at);
        }
        flip(segment, end - 10);
        start(0, 1, 2);
        assertThat(claim(slots[0]).getHighestSequenceNr()).isEqualTo(20);
        assertThat(slots[0].state().events(ID, 1, 30)).hasSize(20);
    }
}
