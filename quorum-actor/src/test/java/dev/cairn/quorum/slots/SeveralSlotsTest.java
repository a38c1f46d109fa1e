package dev.cairn.quorum.slots;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.block.TestPorts;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.GetMounts;
import dev.cairn.proto.GetSpaceReport;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.TotalCounts;
import dev.cairn.quorum.journal.MemoryLabels;
import dev.cairn.quorum.server.persistence.TermJournal;
import dev.cairn.quorum.state.ServerState;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Down;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.io.TempDir;

/// Three slots of one volume in this process: each with an actor system, a journal peer and mounts of its own.
@Tag("slow")
class SeveralSlotsTest {
    @TempDir
    Path temporary;
    private final List<QuorumSlot> slots = IntStream.range(0, 3)
            .mapToObj(number -> new QuorumSlot(number, "127.0.0.1", TestPorts.reserve())).toList();
    private final TestNode[] nodes = new TestNode[3];

    private void start(int slot) {
        // So that a test can end a node without a word.
        nodes[slot] = new TestNode(temporary.resolve("slot" + slot), false, slots, slot, "pekko.coordinated-shutdown.run-by-actor-system-terminate = off");
    }

    private void kill(int slot) {
        var killed = nodes[slot];
        nodes[slot] = null;
        if (killed != null) killed.stop(false);
    }

    @AfterEach
    void killAll() {
        IntStream.range(0, 3).parallel().forEach(this::kill);
    }

    /// The slot that hosts the server, once these slots agree on it.
    private int server(int... among) {
        await().atMost(Duration.ofSeconds(30)).until(() -> IntStream.of(among).mapToObj(slot -> nodes[slot].node.quorum().server())
                .distinct().toList() instanceof List<?> seen && seen.size() == 1 && nodes[among[0]].node.quorum().server().isPresent());
        return nodes[among[0]].node.quorum().server().getAsInt();
    }

    private static ServerReply report(TestNode.Mount mount) throws Exception {
        return mount.ask(mount.request().setGetSpaceReport(GetSpaceReport.getDefaultInstance()).build());
    }

    @Test
    void any_majority_serves_whoever_comes_first_and_another_goes_on_when_the_server_dies(TestReporter reporter) throws Exception {
        start(2);
        assertThat(nodes[2].node.quorum().missing()).hasValueSatisfying(why -> assertThat(why).contains("slot 0", "2 of its 3 slots"));
        start(1);
        int first = server(1, 2);
        start(0);
        await().atMost(Duration.ofSeconds(20)).until(() -> IntStream.range(0, 3).allMatch(slot -> nodes[slot].node.quorum().missing().isEmpty()));
        await().until(() -> nodes[0].node.quorum().term() == 1);

        int other = first == 0 ? 1 : 0;
        var mount = nodes[other].mount(11);
        assertThat(mount.ask(mount.request().setRegisterMount(RegisterMount.newBuilder().setNodeId("node").setNodeIncarnation(1)).build())
                .hasRegistered()).isTrue();
        for (int rid = 100; rid < 110; rid++) {
            var wordy = nodes[other].mount(rid);
            wordy.ask(wordy.request().setRegisterMount(RegisterMount.newBuilder().setNodeId("n".repeat(450_000) + rid)).build());
        }
        assertThat(mount.ask(mount.request().setGetMounts(GetMounts.getDefaultInstance()).build()).getSerializedSize())
                .as("an answer that is larger than a frame").isGreaterThan(4 << 20);

        long killedAt = System.nanoTime();
        kill(first);
        await().atMost(Duration.ofSeconds(20)).pollInterval(Duration.ofMillis(20)).until(() -> nodes[other].node.quorum().term() == 2);
        reporter.publishEntry("another server after ms", Long.toString((System.nanoTime() - killedAt) / 1_000_000));
        await().untilAsserted(() -> assertThat(nodes[other].node.quorum().missing()).hasValueSatisfying(why -> assertThat(why).contains("slot " + first, "served without it")));
        assertThat(nodes[3 - first - other].node.quorum().server()).isNotEqualTo(first);
        var again = nodes[other].mount(11);
        again.nr = 1000;
        assertThat(report(again).getSpaceReport().getMetadata().getHeld()).as("the mount's share is known to the successor").isPositive();
    }

    /// What a kernel says of a process holds for that one, and not for the next one in its slot.
    @Test
    void who_has_ended_is_not_waited_for_and_its_successor_stays(TestReporter reporter) throws Exception {
        IntStream.range(0, 3).parallel().forEach(this::start);
        int first = server(0, 1, 2);
        for (int dead = first, term = 1; term <= 2; term++) {
            int ended = dead, next = term + 1;
            var others = IntStream.range(0, 3).filter(slot -> slot != ended).toArray();
            await().atMost(Duration.ofSeconds(20)).until(() -> IntStream.range(0, 3).allMatch(slot -> nodes[slot].node.quorum().missing().isEmpty()));
            var systems = IntStream.of(others).mapToObj(slot -> nodes[slot].cluster().system()).toList();
            long killedAt = System.nanoTime();
            kill(ended);
            for (int slot : others) nodes[slot].cluster().processEnded(ended);
            await().atMost(Duration.ofSeconds(20)).pollInterval(Duration.ofMillis(20)).until(() -> nodes[others[0]].node.quorum().term() == next);
            reporter.publishEntry("another server after ms", Long.toString((System.nanoTime() - killedAt) / 1_000_000));
            dead = server(others);
            assertThat(IntStream.of(others).mapToObj(slot -> nodes[slot].cluster().system()).toList()).isEqualTo(systems);
            start(ended);
        }
    }

    @Test
    void who_was_taken_for_dead_joins_again_and_who_lost_the_majority_answers_nothing() throws Exception {
        start(0);
        start(1);
        int server = server(0, 1), other = 1 - server;
        var mounts = nodes[other].node.system();
        var cluster = Cluster.get(nodes[server].cluster().system());
        var before = nodes[other].cluster().system();
        cluster.manager().tell(new Down(Cluster.get(before).selfMember().address()));
        await().atMost(Duration.ofSeconds(20)).until(() -> nodes[other].cluster().system() != before && nodes[other].node.quorum().missing()
                .filter(why -> why.contains("slot " + server) || why.contains("slot " + other)).isEmpty());
        assertThat(nodes[other].node.system()).as("mounts noticed nothing").isSameAs(mounts);
        int now = server(0, 1);
        var mount = nodes[now].mount(12);
        assertThat(report(mount).hasSpaceReport()).isTrue();

        kill(1 - now);
        await().atMost(Duration.ofSeconds(10)).until(() -> {
            mount.tell(mount.request().setGetSpaceReport(GetSpaceReport.getDefaultInstance()).build());
            return mount.heard.poll(500, TimeUnit.MILLISECONDS) == null;
        });
    }

    @Test
    void commits_of_many_mounts_are_answered_when_durable_and_count_once() throws Exception {
        var durableCommits = new AtomicLong();
        var journal = new TermJournal() {
            @Override
            public ServerState recover(ServerState recovered, int labelledFormat, boolean born) {
                return recovered;
            }

            @Override
            public Append append(ServerState state, List<ServerEvent> events, boolean tick) {
                long commits = state.report().getInodeCount();
                return new Append(events, true, () -> events, () -> durableCommits.set(commits));
            }
        };
        for (int slot = 0; slot < 3; slot++)
            nodes[slot] = new TestNode(temporary.resolve("slot" + slot), false, new MemoryLabels(SlotTable.of(slots)), slot, "", _ -> (_, _) -> journal);
        int first = server(0, 1, 2), other = (first + 1) % 3;
        // Together they write enough for a snapshot.
        var writers = IntStream.rangeClosed(1, 20).<Callable<Void>>mapToObj(rid -> () -> {
            var mount = nodes[first].mount(rid);
            var registered = mount.ask(mount.request().setRegisterMount(RegisterMount.newBuilder().setNodeId("node" + rid)).build()).getRegistered();
            var seqs = new ArrayDeque<>(List.of(registered.getFirstSeq(), registered.getSecondSeq()));
            for (int i = 0; i < 800; i++) {
                var committed = mount.ask(mount.request().setCommitLog(CommitLog.newBuilder().setTransactionSeq(seqs.remove())
                        .addTotals(TotalCounts.newBuilder().setKind(TotalCounts.Kind.USER).addCounts(1))).build()).getCommitted();
                assertThat(committed.getInodeCount()).isBetween(1L, durableCommits.get());
                seqs.add(committed.getNextSeq());
            }
            return null;
        }).toList();
        try (var threads = Executors.newCachedThreadPool()) {
            for (var writer : threads.invokeAll(writers)) writer.get();
        }
        kill(first);
        await().atMost(Duration.ofSeconds(60)).until(() -> nodes[other].node.quorum().term() >= 2);
        assertThat(report(nodes[other].mount(99)).getSpaceReport().getInodeCount()).isEqualTo(16_000);
    }
}
