package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.SlotNode;
import dev.cairn.quorum.SlotReach;
import dev.cairn.quorum.journal.SimulatedVoter;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.slots.SimulatedMember;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Plays deaths, returns, cuts and overload on one thread, so that a seed repeats how the timeouts of election, joining, [SlotReach] and
/// [NodeTable] meet. Three or five machines have a slot and a disk, the next one has only a disk, and the last one has neither.
class LivenessSimulationTest {
    private static final int SEEDS = Boolean.getBoolean("cairn.long") ? 500 : 12;
    private static final int STEPS_PER_SECOND = 10;

    @Tag("simulation")
    @Test
    void deathsAndReturnsExpelNobody() {
        forEachSeed(history -> {
            history.turmoil(false);
            var victim = history.any();
            history.kill(victim);
            history.settle();
            history.assertOut(List.of(victim));
            history.heal();
            assertThat(history.everExpelled).isEmpty();
        });
    }

    @Tag("slow")
    @Tag("simulation")
    @Test
    void exactlyOneSideOfALastingCutIsExpelledUntilItEnds() {
        forEachSeed(history -> {
            history.turmoil(true);
            var pair = history.cutAny();
            history.settle();
            history.everExpelled.clear();
            history.live(20 * STEPS_PER_SECOND);
            assertThat(history.everExpelled).hasSize(1).isSubsetOf(pair);
            history.assertOut(List.copyOf(history.everExpelled));
            assertThat(history.volume.report().getUnreachableBytes()).isZero();
            history.heal();
        });
    }

    @Tag("simulation")
    @Tag("slow")
    @Test
    void afterOverloadAllSlotsAreInOneClusterWhoseServerStays() {
        forEachSeed(history -> {
            for (int round = 0; round < 4; round++) {
                history.overload();
                history.heal();
                var term = history.term;
                history.live(40 * STEPS_PER_SECOND);
                assertThat(history.term).isSameAs(term);
            }
        });
    }

    private static void forEachSeed(Consumer<History> play) {
        for (int seed : TestSeeds.chosenOr(0, SEEDS - 1).toArray()) {
            try {
                play.accept(new History(new Random(new SplittableRandom(seed).nextLong())));
            } catch (AssertionError e) {
                throw new AssertionError("seed " + seed + ": " + e.getMessage(), e);
            }
        }
    }

    private static final class Machine {
        final int nr;
        final SlotNode node;
        final SimulatedVoter voter;
        /// For each machine, whether this one believes in its link there, and the step at which it notices a change.
        final boolean[] linked = new boolean[7];
        final long[] noticedAt = new long[7];
        int disk = -1;
        boolean up = true;
        long stalledUntil;
        Duration lag = Duration.ZERO;
        SimulatedMember member;
        SlotReach reach = SlotReach.UNKNOWN;

        Machine(int nr, Random random) {
            this.nr = nr;
            node = SlotNode.newBuilder().setSlot(nr).setNodeId(Character.toString('a' + nr)).setIncarnation(nr + 1).build();
            voter = new SimulatedVoter(random, Duration.ofMillis(random.nextInt(4) == 0 ? 1500 : 5));
            member = new SimulatedMember(nr, voter, 0);
        }

        @Override
        public String toString() {
            return node.getNodeId();
        }
    }

    private static final class History {
        final PlacedVolume volume = new PlacedVolume(GIB);
        final Set<Machine> everExpelled = new HashSet<>();
        private final Random random;
        private final List<Machine> machines;
        private final List<Machine> slots;
        private boolean[][] cut = new boolean[7][7];
        private SimulatedMember term;
        private Machine server;
        private NodeTable table;
        private DeviceDesk devices;
        private long step;

        History(Random random) {
            this.random = random;
            machines = IntStream.range(0, random.nextBoolean() ? 5 : 7).mapToObj(nr -> new Machine(nr, random)).toList();
            slots = machines.subList(0, machines.size() - 2);
            for (var machine : machines.subList(0, machines.size() - 1)) {
                machine.disk = machine.nr == 0 ? 0 : volume.add(machine.toString(), GIB);
                volume.maps.change(volume.draft, ChunkMapDelta.newBuilder()
                        .addDevices(volume.map.device(machine.disk).toBuilder().setNodeIncarnation(machine.node.getIncarnation())));
            }
            volume.settle();
        }

        Machine any() {
            return machines.get(random.nextInt(machines.size()));
        }

        void kill(Machine machine) {
            machine.up = false;
            machine.voter.crash();
            machine.reach = SlotReach.UNKNOWN;
            Arrays.fill(machine.linked, false);
        }

        private void start(Machine machine) {
            if (!machine.up) {
                machine.up = true;
                machine.member = new SimulatedMember(machine.nr, machine.voter, nanos());
            }
        }

        List<Machine> cutAny() {
            var one = any();
            var other = machines.get((one.nr + random.nextInt(1, machines.size())) % machines.size());
            cut[one.nr][other.nr] = true;
            cut[other.nr][one.nr] = true;
            return List.of(one, other);
        }

        void turmoil(boolean withCuts) {
            for (int fault = 0; fault < 6; fault++) {
                live(random.nextInt(withCuts ? 0 : 5 * STEPS_PER_SECOND, 12 * STEPS_PER_SECOND));
                switch (random.nextInt(withCuts ? 4 : 2)) {
                    case 0 -> kill(any());
                    case 1 -> machines.forEach(this::start);
                    default -> cutAny();
                }
            }
            live(5 * STEPS_PER_SECOND);
            heal();
        }

        /// Machines stand still for seconds, and get their answers late.
        void overload() {
            for (int stall = 0; stall < 30; stall++) {
                var machine = slots.get(random.nextInt(slots.size()));
                machine.stalledUntil = step + random.nextInt(8 * STEPS_PER_SECOND);
                machine.lag = Duration.ofSeconds(random.nextInt(20));
                live(random.nextInt(6 * STEPS_PER_SECOND));
            }
            machines.forEach(machine -> machine.lag = Duration.ZERO);
        }

        private boolean runs(Machine machine) {
            return machine.up && step >= machine.stalledUntil;
        }

        void heal() {
            cut = new boolean[7][7];
            machines.forEach(this::start);
            settle();
            assertOut(List.of());
            assertThat(machines).noneMatch(machine -> table.isExpelled(machine.toString()));
            assertThat(slots).allMatch(slot -> term.isJoinedWith(slot.member) && slot.reach.cuts().isEmpty());
        }

        void settle() {
            live(45 * STEPS_PER_SECOND);
            assertThat(server).as("the server").isNotNull();
            assertThat(slots).as("the dead slots are those that do not run").allMatch(slot -> table.isDead(slot.node) != slot.up);
        }

        void assertOut(List<Machine> expected) {
            assertThat(machines).filteredOn(machine -> machine.disk >= 0).as("only the disks of %s are out", expected)
                    .allMatch(machine -> volume.map.device(machine.disk).getOut() == expected.contains(machine));
        }

        private long nanos() {
            return step * 1_000_000_000 / STEPS_PER_SECOND;
        }

        private boolean passes(Machine from, Machine to) {
            return runs(from) && runs(to) && !cut[from.nr][to.nr];
        }

        private boolean answers(Machine from, Machine to) {
            return passes(from, to) && (from.equals(to) || from.linked[to.nr]);
        }

        private boolean reachesServer(Machine from) {
            if (!slots.contains(from)) {
                return slots.stream().anyMatch(slot -> answers(from, slot) && reachesServer(slot));
            }
            var relay = from.reach.relayFor(from.nr).map(slots::get).orElse(from);
            return server != null && (from.equals(server) || (answers(from, relay) && answers(relay, server)));
        }

        void live(int steps) {
            for (long end = step + steps; step < end; step++) {
                machines.forEach(this::followLinks);
                slots.stream().filter(this::runs).forEach(this::elect);
                placeServer();
                machines.stream().filter(this::runs).forEach(this::report);
                if (server != null && nanos() % ServerSettings.DEFAULT.tick().toNanos() == 0) {
                    table.tick();
                    devices.tick(volume.draft);
                    volume.draft.take();
                    machines.stream().filter(machine -> table.isExpelled(machine.toString())).forEach(everExpelled::add);
                }
            }
        }

        /// A link ends after some silence, and comes back at the client's next attempt.
        private void followLinks(Machine from) {
            for (var to : machines) {
                if (from.linked[to.nr] == passes(from, to)) {
                    from.noticedAt[to.nr] = step + random.nextInt(3 * STEPS_PER_SECOND);
                } else if (step >= from.noticedAt[to.nr]) {
                    from.linked[to.nr] = passes(from, to);
                }
            }
        }

        private void elect(Machine slot) {
            var reached = slots.stream().filter(other -> passes(slot, other)).toList();
            int majority = slots.size() / 2 + 1;
            slot.voter.step(reached.stream().map(other -> other.voter).toList(), majority, nanos());
            if (slot.member.hasEnded()) {
                slot.member = new SimulatedMember(slot.nr, slot.voter, nanos());
            } else if (step % 2 == 0) {
                slot.member.step(reached.stream().map(other -> other.member).toList(), majority, slot.lag, nanos());
            }
        }

        /// Each server begins with an empty table. Rivals take the journal in turn.
        private void placeServer() {
            var hosts = slots.stream().filter(slot -> runs(slot) && slot.member.hostsServer() && slot.voter.hasLeader()).toList();
            server = hosts.isEmpty() ? null : hosts.get(Math.floorMod(step / (3 * STEPS_PER_SECOND), hosts.size()));
            if (server != null && !server.member.equals(term)) {
                server.member.depose(term == null ? server.member : term);
                term = server.member;
                table = new NodeTable(volume.state, ServerSettings.DEFAULT);
                devices = new DeviceDesk(volume.state, volume.maps, table, ServerSettings.DEFAULT, _ -> true,
                        () -> step / STEPS_PER_SECOND);
            }
        }

        private void report(Machine machine) {
            long phase = (step + 3L * machine.nr) % STEPS_PER_SECOND;
            if (phase == 0 && slots.contains(machine)) {
                var others = slots.stream().filter(other -> !other.equals(machine)).toList();
                machine.reach = machine.reach.next(machine.nr, others.stream().filter(other -> answers(machine, other))
                        .collect(Collectors.toMap(other -> other.nr, other -> Optional.of(other.reach.answering()))));
                if (reachesServer(machine)) {
                    table.heard(volume.draft, machine.reach.report(machine.node, others.stream().map(other -> other.node).toList()));
                }
            }
            if (phase % 5 == 0 && reachesServer(machine)) {
                var heard = DevicesHeard.newBuilder().setNodeId(machine.toString());
                machines.stream().filter(other -> !machine.linked[other.nr])
                        .forEach(other -> heard.addUnreached(other.node.getIncarnation()));
                if (machine.disk >= 0) {
                    heard.addDevicesBuilder().setDevice(volume.map.device(machine.disk)).setGateVersion(volume.map.version());
                }
                devices.heard(volume.draft, heard.build());
            }
        }
    }
}
