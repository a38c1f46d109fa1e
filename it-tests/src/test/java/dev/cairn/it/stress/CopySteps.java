package dev.cairn.it.stress;

import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.TestVolume;
import dev.cairn.it.posix.Linux;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.DiskScrub;
import dev.cairn.replication.io.ReedSolomon;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// Changes the machines, disks and copies of a cluster. Copies move in the background, beside the steps that follow.
final class CopySteps {
    private static final int MIB = 1 << 20;
    /// Each round of a conversion waits for the planner, for the map to settle, and for a verification.
    private static final Duration ROUND = Duration.ofSeconds(5);
    private static final Map<String, String> NEXT_FORM = Map.of("2", "2+1", "2+1", "3", "3", "2");

    private CopySteps() {}

    private static OwnedNodes nodes(Run run) {
        return (OwnedNodes) run.nodes;
    }

    /// A round converts half of the free space. From two replicas to 2+1 it frees a third of that, so the next round is a sixth larger.
    private static long conversionRounds(Run run) throws IOException {
        double leftBytes = nodes(run).copies().getConversion().getBytesLeft();
        double roundBytes = Math.max(MIB, Files.getFileStore(run.nodes.mount(0)).getUsableSpace() / 2);
        return (long) Math.ceil(Math.log1p(leftBytes / roundBytes / 6) / Math.log1p(1.0 / 6));
    }

    /// Returns when all machines run and no copy moves. A step that harms a node or a disk begins with this.
    static void makeWhole(Run run) throws IOException {
        if (!(run.nodes instanceof OwnedNodes nodes) || !nodes.isCluster()) {
            return;
        }
        comeBack(run);
        Run.awaiting("all copies").atMost(Run.WAIT_MAX.plus(ROUND.multipliedBy(conversionRounds(run)))).untilAsserted(() -> {
            var copies = nodes.copies();
            if (copies.getLacksRoom() || copies.getConversion().getWaitsFor().equals("room")) {
                SpaceSteps.makeRoom(run);
            }
            assertThat(copies.getDevicesList()).extracting(ClusterDevice::getState).as("%s", copies).containsOnly("in");
            assertThat(copies.getSurvivesMachines() == 1 && copies.getUnderprotectedBytes() == 0 && !copies.hasRepair()
                    && !copies.hasConversion()).as("at rest: %s", copies).isTrue();
        });
        Run.awaiting("a scrub after the rebuild").untilAsserted(() -> {
            long latest = 0;
            for (int node = 0; node < nodes.count(); node++) {
                var report = nodes.orders(node).scrub("status");
                assertThat(report.getVerificationsList()).as("verifications").allMatch(DiskScrub::getFinished);
                latest = report.getVerificationsList().stream().mapToLong(DiskScrub::getStartedSec)
                        .reduce(Math.max(latest, report.getStartedSec()), Math::max);
            }
            assertThat(latest).as("start of the latest scrub or verification").isGreaterThanOrEqualTo(nodes.rebuildSecond);
        });
        nodes.rebuildSecond = 0;
    }

    /// A machine is killed, and the steps that follow run on the other two.
    static void leave(Run run) throws IOException {
        makeWhole(run);
        kill(run, run.random.nextInt(nodes(run).firstMortal(), nodes(run).count()));
        ReadSteps.compareTree(run, run.anyNode());
    }

    /// The machine stays away until [#comeBack].
    static void kill(Run run, int victim) throws IOException {
        var nodes = nodes(run);
        run.note(nodes.machines.get(victim).name);
        ReadSteps.closeHeld(run);
        run.commit();
        nodes.kill(victim);
        nodes.away = nodes.machines.remove(victim);
        if (victim == 0) {
            run.startAgent();
        }
    }

    /// The machine that is away starts again. Or it has died with its disks, and a new one joins. Or it starts without a disk.
    static void comeBack(Run run) throws IOException {
        var nodes = nodes(run);
        var machine = nodes.away;
        if (machine == null) {
            return;
        }
        nodes.away = null;
        var way = run.anyOf(List.of("returns", "is replaced", "has a dead disk"));
        run.note("(" + machine.name, way + ")");
        if (way.equals("returns")) {
            machine.up().orFail();
            nodes.machines.add(machine);
        } else if (way.equals("is replaced")) {
            nodes.rebuildSecond = nodes.now().getEpochSecond();
            machine.destroy();
            nodes.join();
        } else {
            nodes.rebuildSecond = nodes.now().getEpochSecond();
            var dead = largest(run, machine);
            Files.delete(Path.of(dead.getPath()));
            var started = machine.up();
            assertThat(started.err()).contains(dead.getPath());
            nodes.machines.add(machine);
            replace(run, machine, dead);
        }
        ReadSteps.compareTree(run, nodes.count() - 1);
    }

    static void replaceMachine(Run run) throws IOException {
        leave(run);
        var nodes = nodes(run);
        nodes.rebuildSecond = nodes.now().getEpochSecond();
        nodes.away.destroy();
        nodes.away = null;
        nodes.join();
    }

    /// The volume is filled and thinned out until every chunk has only short gaps. Compaction has to make room for a rebuild again,
    /// although a node is killed meanwhile, and moves the blocks of the tree too.
    static void compact(Run run) throws IOException {
        makeWhole(run);
        SpaceSteps.makeRoom(run);
        for (var name : List.copyOf(run.snapshots.keySet())) {
            SnapshotSteps.delete(run, name);
        }
        var path = run.side(0).resolve(run.newName());
        try (var file = Descriptor.open(path, Linux.O_CREAT | Linux.O_WRONLY)) {
            long bytes = 0;
            while (SELF.fallocate(file.fd(), 0, bytes, MIB) == 0) {
                bytes += MIB;
            }
            for (long at = 0; at < bytes; at += MIB / 8) {
                ok("punch", SELF.fallocate(file.fd(), Linux.PUNCH_HOLE | Linux.KEEP_SIZE, at, MIB / 8 * 3 / 4));
            }
        }
        run.commit();
        var nodes = nodes(run);
        var before = Files.readAttributes(path, "unix:size,ctime,lastModifiedTime");
        // Three replicas on three disks need another disk, whatever is compacted.
        if (!nodes.copies().getRebuildForecast().equals("needs_device")) {
            // The machine must leave before the compaction ends.
            Run.awaiting("a compaction").pollInterval(Duration.ofMillis(100)).until(() -> nodes.copies().getCompactionBytesLeft() > 0);
            leave(run);
            makeWhole(run);
            Run.awaiting("room for a rebuild").untilAsserted(() -> assertThat(nodes.copies().getRebuildForecast()).isEqualTo("fits"));
        }
        path = run.side(0).resolve(path.getFileName());
        assertThat(Files.readAttributes(path, "unix:size,ctime,lastModifiedTime")).isEqualTo(before);
        ReadSteps.compareTree(run, run.anyNode());
        Run.unlink(path);
    }

    /// All machines stop in order and lose their state directories. Their disks bring everything back.
    static void recover(Run run) throws IOException {
        makeWhole(run);
        var nodes = nodes(run);
        var disks = new HashMap<Machine, List<String>>();
        for (var machine : nodes.machines) {
            disks.put(machine, nodes.devices(machine).stream().map(ClusterDevice::getPath).toList());
        }
        ReadSteps.closeHeld(run);
        run.agent.stopStaging();
        Collections.shuffle(nodes.machines, run.random);
        for (var machine : nodes.machines) {
            machine.cairn("down", "--lazy", "--state", machine.state.dir()).orFail();
            machine.loseState();
        }
        var latest = Collections.max(nodes.machines, Comparator.comparingLong(machine -> eventOfState(machine, disks.get(machine))));
        run.note("on", latest.name);
        recoverOn(latest, Stream.concat(Stream.of("--accept-loss"), disks.get(latest).stream())).orFail();
        latest.found();
        for (var machine : nodes.machines) {
            if (!machine.equals(latest)) {
                machine.join(latest.invite(), disks.get(machine).stream().flatMap(disk -> Stream.of("--device", disk)).toArray()).orFail();
            }
        }
        run.startAgent();
        ReadSteps.compareTree(run, run.anyNode());
        ScrubSteps.check(run);
    }

    private static TestVolume.Ran recoverOn(Machine machine, Stream<String> arguments) {
        return machine.cairn(Stream.concat(Stream.of("recover", "--state", machine.state.dir().toString()), arguments).toArray());
    }

    private static long eventOfState(Machine machine, List<String> disks) {
        var refusal = recoverOn(machine, disks.stream()).err();
        assertThat(refusal).contains("as it was at", "nothing has been changed");
        return Long.parseLong(refusal.replaceFirst("(?s).*up to event (\\d+).*", "$1"));
    }

    private static ClusterDevice largest(Run run, Machine machine) throws IOException {
        return nodes(run).devices(machine).stream().max(Comparator.comparingLong(ClusterDevice::getSizeBytes)).orElseThrow();
    }

    static void replace(Run run, Machine machine, ClusterDevice device) throws IOException {
        var disk = nodes(run).newDisk(machine, nodes(run).diskBytes());
        machine.cairn("device", "replace", "--no-wait", device.getNr(), disk, machine.mount).orFail();
    }

    static void replaceDevice(Run run) throws IOException {
        makeWhole(run);
        var machine = run.anyOf(nodes(run).machines);
        var device = largest(run, machine);
        run.note(machine.name, device.getNr());
        replace(run, machine, device);
    }

    /// A machine gets a second disk, or loses it again.
    static void addOrRemoveDevice(Run run) throws IOException {
        makeWhole(run);
        var nodes = nodes(run);
        var machine = run.anyOf(nodes.machines);
        var small = nodes.copies().getDevicesList().stream().filter(device -> device.getSizeBytes() < OwnedNodes.DISK_BYTES - MIB).toList();
        if (small.isEmpty()) {
            run.note("adds to", machine.name);
            machine.cairn("device", "add", nodes.newDisk(machine, run.random.nextLong(128, 400) * MIB), machine.mount).orFail();
        } else {
            run.note("removes", small.getFirst().getNr());
            doneIfItFits(run, machine.cairn("device", "remove", "--no-wait", small.getFirst().getNr(), machine.mount));
            if (run.random.nextBoolean()) {
                run.note("cancels");
                var cancelled = machine.cairn("device", "remove", "--cancel", small.getFirst().getNr(), machine.mount);
                // The removal may have been refused, or may have ended.
                assertThat(cancelled.out() + cancelled.err()).containsAnyOf("The volume keeps", "no removal of", "has no device");
            }
        }
    }

    static void changeCopies(Run run) throws IOException {
        makeWhole(run);
        var copies = NEXT_FORM.get(nodes(run).copies().getDataForm());
        int node = run.anyNode();
        run.note(copies);
        doneIfItFits(run, run.nodes.cairn(node, "copies", "--data", copies, run.nodes.mount(node)));
    }

    private static void doneIfItFits(Run run, TestVolume.Ran ran) {
        if (ran.code() != 0 && ran.err().contains("would not fit")) {
            run.note("does not fit");
        } else {
            ran.orFail();
        }
    }

    /// One copy of a block has a wrong bit. Every mount reads the right bytes, and the copy is rewritten.
    static void flipBit(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        makeWhole(run);
        var name = run.newName();
        var path = run.side(run.anyNode()).resolve(name);
        var bytes = run.anyBytes(Run.BLOCK);
        Descriptor.create(path, bytes);
        run.commit();
        var place = run.anyOf(run.nodes.places(path));
        run.note(place);
        var stored = new byte[bytes.length / place.k()];
        ReedSolomon.encode(place.k(), place.index(), MemorySegment.ofArray(bytes), MemorySegment.ofArray(stored));
        int at = run.random.nextInt(stored.length);
        try (var device = Descriptor.open(place.device(), Linux.O_RDWR)) {
            Answers.same("the copy", device.read(place.byteOffset(), stored.length), stored);
            device.writeAll(place.byteOffset() + at, new byte[] {(byte) (stored[at] ^ (1 << run.random.nextInt(Byte.SIZE)))});
            // Each machine reads its own copy first.
            IntStream.range(0, run.nodes.count()).forEach(node ->
                    Answers.same("the file", Descriptor.readAll(run.side(node).resolve(name), Linux.O_DIRECT), bytes));
            Run.await("the healed copy", () -> !run.nodes.places(path).contains(place)
                    || Arrays.equals(device.read(place.byteOffset(), stored.length), stored));
        }
        Run.unlink(path);
    }
}
