package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.CopiesPoll;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.mount.Operation;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// A mount costs the others only what its programs ask for. It prints the figures of docs/design/many-mounts.md.
@Tag("slow")
@Tag("background")
class CrowdHistoryTest {
    private static final int CLIENTS = 70;
    private static final long IDLE_BYTES_PER_SECOND_MAX = 1000;

    private static Crowd largeSite(long seed) {
        return new Crowd(seed, Crowd.MACHINES, Crowd.DISKS_PER_MACHINE);
    }

    private static void assertAtMost(String what, double found, double limit) {
        System.out.printf("%-70s %10.2f%n", what, found);
        assertThat(found).as(what).isLessThanOrEqualTo(limit);
    }

    private static long most(List<CrowdMount> mounts, ToLongFunction<CrowdMount.Counts> count) {
        return mounts.stream().map(mount -> mount.counts).mapToLong(count).max().orElseThrow();
    }

    /// Counts anew, and returns the seconds that the work has taken.
    private static double measure(Crowd crowd, Runnable work) {
        assertThat(most(crowd.mounts.stream().filter(mount -> mount.name.startsWith("client")).toList(), counts -> counts.jobs))
                .as("merges, copy jobs, verifications and searches for orphans of a client").isZero();
        crowd.mounts.forEach(mount -> mount.counts = new CrowdMount.Counts());
        long beganNanos = crowd.time.nowNanos();
        work.run();
        return (double) (crowd.time.nowNanos() - beganNanos) / Scheduler.SECOND;
    }

    private static void startCreating(Crowd crowd, List<CrowdMount> writers) {
        writers.forEach(CrowdMount::startCreating);
        crowd.await("each writer has a directory", 60, () -> writers.stream().allMatch(mount -> mount.directory != 0));
        writers.forEach(mount -> mount.creates = true);
    }

    private static void snapshot(Crowd crowd, String name) {
        var change = ChangeSnapshots.newBuilder();
        change.getCutBuilder().setName(name);
        var answer = crowd.mounts.getFirst().run(Operation.Hold.READ, tx -> tx.ask(ServerRequest.newBuilder().setChangeSnapshots(change)));
        assertThat(answer.getSnapshotsChanged().getRefused()).isEmpty();
    }

    /// Every mount has the server's map and manifest, and finds the last file of some writer.
    private static void assertAllAgree(Crowd crowd, List<CrowdMount> writers) {
        writers.forEach(mount -> mount.creates = false);
        measure(crowd, () -> crowd.pass(6));
        var found = new ArrayList<Boolean>();
        long version = crowd.state.runs().version();
        for (var mount : crowd.mounts) {
            var writer = writers.get(crowd.random.nextInt(writers.size()));
            mount.start(Operation.Hold.READ, tx -> tx.committed().version() >= version - 1, found::add);
            mount.start(Operation.Hold.READ, tx -> Namespace.find(tx, writer.directory, CrowdMount.fileName(writer.created - 1)) != null,
                    found::add);
        }
        crowd.await("the lookups end", 10, () -> found.size() == 2 * crowd.mounts.size());
        assertThat(found).containsOnly(true);
        crowd.await("all mounts have the map", 5, () -> {
            var map = crowd.state.chunks().toMessage();
            return crowd.mounts.stream().allMatch(mount -> mount.hasMap(map));
        });
        assertAtMost("delayed calls", (double) writers.stream().mapToLong(CrowdMount::delayedCalls).sum(), 0);
        crowd.state.verify();
    }

    @Tag("simulation")
    @Test
    void idle_slow_and_silent_clients_cost_nothing_through_a_rebuild_snapshots_and_a_failover() {
        TestSeeds.chosenOr(1, Boolean.getBoolean("cairn.long") ? 20 : 1).forEach(seed -> {
            try (var crowd = largeSite(seed)) {
                play(crowd);
            } catch (AssertionError e) {
                throw new AssertionError("seed %d: %s".formatted(seed, e.getMessage()), e);
            }
        });
    }

    private static void play(Crowd crowd) {
        var idle = new ArrayList<>(crowd.addClients(15, CrowdMount.Kind.READ_ONLY));
        idle.addAll(crowd.addClients(15, CrowdMount.Kind.READER));
        assertThat(crowd.state.mountCount()).as("mounts with a share").isEqualTo(Crowd.MACHINES);
        idle.addAll(crowd.addClients(25, CrowdMount.Kind.CLIENT));
        var sleepers = new ArrayList<>(crowd.addClients(4, CrowdMount.Kind.CLIENT));
        sleepers.addAll(crowd.addClients(4, CrowdMount.Kind.READER));
        var busy = crowd.addClients(5, CrowdMount.Kind.CLIENT);
        // The last one is remounted writable.
        var writers = Stream.of(busy, crowd.addClients(2, CrowdMount.Kind.OLD), List.of(crowd.mounts.getFirst(), idle.removeFirst()))
                .flatMap(List::stream).toList();
        startCreating(crowd, writers);
        sleepers.forEach(mount -> crowd.time.after(crowd.random.nextLong(20 * Scheduler.SECOND), crowd.time.always,
                () -> mount.silent = true));
        crowd.pass(12);

        double seconds = measure(crowd, crowd::rebuild);
        assertAtMost("disks that are verified whole", crowd.verifiedWhole.size(), 16);
        assertAtMost("map deltas a second to an idle client in a rebuild", most(idle, counts -> counts.mapDeltas) / seconds, 2);
        assertAtMost("the same to a writing client", most(busy, counts -> counts.mapDeltas - counts.answers) / seconds, 2);

        snapshot(crowd, "before");
        measure(crowd, () -> {
            crowd.time.after(crowd.random.nextLong(Scheduler.SECOND), crowd.time.always, crowd::failOver);
            snapshot(crowd, "during");
            crowd.pass(4);
        });
        assertAtMost("pages of the map to a client after a failover", (double) most(idle, counts -> counts.mapPages), 0);
        sleepers.forEach(mount -> mount.silent = false);
        sleepers.forEach(CrowdMount::connected);
        crowd.awaitMounts();
        measure(crowd, () -> busy.getFirst().appendAndUnlink(busy.getFirst().directory));
        assertAtMost("messages to an idle client for an append and an unlink", (double) most(idle, counts -> counts.questions), 0);
        assertAllAgree(crowd, writers);
    }

    @Test
    void only_the_first_unlink_in_the_root_asks_the_other_mounts() {
        try (var crowd = new Crowd(1, 3, 6)) {
            var idle = crowd.addClients(5, CrowdMount.Kind.READER);
            startCreating(crowd, crowd.mounts.subList(0, 3));
            crowd.pass(3);
            crowd.mounts.getFirst().appendAndUnlink(Inode.ROOT_INO);
            measure(crowd, () -> crowd.mounts.getFirst().appendAndUnlink(Inode.ROOT_INO));
            assertThat(most(idle, counts -> counts.questions)).isZero();
        }
    }

    @Test
    void neither_a_snapshot_nor_a_rebuild_waits_for_a_sleeping_reader_or_evicts_it() {
        try (var crowd = new Crowd(1, 3, 6)) {
            var writers = List.copyOf(crowd.mounts);
            var reader = crowd.addClients(1, CrowdMount.Kind.READER).getFirst();
            startCreating(crowd, writers);
            reader.silent = true;
            assertAtMost("seconds for a snapshot beside a sleeping reader", measure(crowd, () -> snapshot(crowd, "one")), 0.5);
            crowd.rebuild();
            crowd.pass(10);
            reader.silent = false;
            reader.connected();
            assertAllAgree(crowd, writers);
            assertThat(reader.evictions).isZero();
        }
    }

    @Test
    void no_program_pauses_while_a_snapshot_waits_for_a_silent_writer() {
        try (var crowd = new Crowd(1, 3, 6)) {
            var writers = List.copyOf(crowd.mounts);
            var client = crowd.addClients(1, CrowdMount.Kind.CLIENT).getFirst();
            startCreating(crowd, writers);
            client.silent = true;
            measure(crowd, () -> snapshot(crowd, "one"));
            assertAtMost("seconds for a create meanwhile", most(writers, counts -> counts.longestCreateNanos) / 1e9, 0.1);
        }
    }

    @Test
    void no_call_is_delayed_when_a_hundred_mounts_create_forty_files_a_second() {
        try (var crowd = largeSite(1)) {
            crowd.addClients(CLIENTS, CrowdMount.Kind.CLIENT);
            startCreating(crowd, crowd.mounts);
            crowd.pass(12);
            snapshot(crowd, "all-at-once");
            crowd.pass(12);
            assertThat(crowd.mounts).allMatch(mount -> mount.created >= 40 * 24);
            assertAtMost("commit logs that a lookup asks beside 100 writers", crowd.logsMax, 400);
            assertAllAgree(crowd, crowd.mounts);
        }
    }

    private static long visitsOfRebuild(int clients) {
        try (var crowd = largeSite(1)) {
            crowd.addClients(clients, CrowdMount.Kind.READ_ONLY);
            crowd.time.sleep(10 * Scheduler.SECOND - crowd.time.nowNanos());
            long before = crowd.server.visitedMapEntries();
            long beganNanos = crowd.time.nowNanos();
            crowd.rebuild();
            long visits = crowd.server.visitedMapEntries() - before;
            System.out.printf("%d clients: %d visits in %d s%n", clients, visits, (crowd.time.nowNanos() - beganNanos) / Scheduler.SECOND);
            return visits;
        }
    }

    @Test
    void clients_add_no_work_to_a_rebuild() {
        assertAtMost("visited chunks and copies, against those without clients", (double) visitsOfRebuild(CLIENTS) / visitsOfRebuild(0),
                1.1);
    }

    /// The other half of the 2 kB/s is for the nodes' summaries, which `ManyMountsTest` includes.
    @ParameterizedTest
    @CsvSource({"3, 6", "30, 12"})
    void the_traffic_of_an_idle_client_does_not_grow_with_disks_or_writers(int machines, int disksPerMachine) {
        try (var crowd = new Crowd(1, machines, disksPerMachine)) {
            startCreating(crowd, List.copyOf(crowd.mounts.subList(0, Math.min(10, machines))));
            var idle = crowd.addClients(5, CrowdMount.Kind.READ_ONLY);
            crowd.pass(12);
            double seconds = measure(crowd, () -> crowd.pass(20));
            assertAtMost("bytes a second of an idle client at %d disks".formatted(machines * disksPerMachine),
                    most(idle, counts -> counts.bytes) / seconds, IDLE_BYTES_PER_SECOND_MAX);
        }
    }

    @Test
    void a_hundred_scrapes_count_the_usage_once() {
        try (var crowd = largeSite(1)) {
            long before = crowd.server.visitedMapEntries();
            var question = ManageCopies.newBuilder().setWantsUsage(true).setPoll(CopiesPoll.getDefaultInstance());
            for (int scrape = 0; scrape < 100; scrape++) {
                assertThat(crowd.ask(Server.request().setManageCopies(question)).getCopiesReport().getDevicesList()).hasSize(360)
                        .allMatch(disk -> disk.getUsedBytes() > 0);
            }
            assertThat(crowd.server.visitedMapEntries() - before).isEqualTo(crowd.state.chunks().chunkCount());
        }
    }
}
