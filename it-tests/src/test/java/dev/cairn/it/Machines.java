package dev.cairn.it;

import static dev.cairn.it.Networks.address;
import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// Machines with one volume, played on this one: each node has a network of its own, which can be unplugged. The first three have a
/// quorum slot each and a way of their own to the devices, which the others can close; the last one has only the secret. Needs root.
///
/// This JVM never touches a mount.
final class Machines implements AutoCloseable {
    static final int SLOTS = 3, COUNT = SLOTS + 1;
    private static final Duration LIMIT = Duration.ofSeconds(120);
    private static final Pattern SERVER = Pattern.compile("server on (?:this node|slot (\\d+))");

    final Scratch scratch = new Scratch();
    private final Networks networks = new Networks();
    private final List<Path> meta, data;
    private final Path fence = scratch.dir.resolve("fence");

    Machines() throws IOException {
        try {
            meta = waysTo(scratch.file("meta", 512 << 20));
            data = waysTo(scratch.file("data", 2L << 30));
            networks.create(COUNT);
            for (int machine = 0; machine < COUNT; machine++) {
                scratch.folder("m" + machine);
                scratch.tmpfs("state" + machine, 96);
            }
            Files.writeString(fence, IntStream.range(0, SLOTS).mapToObj(slot -> """
                    if [ "$2" = "$(cat '%s')" ]; then exec blockdev --setro %3$s %4$s; fi
                    if [ "$1 $2" = "%2$d --join" ]; then exec blockdev --setrw %3$s %4$s; fi
                    """.formatted(state(slot).resolve("node_id"), slot, meta.get(slot), data.get(slot))).collect(Collectors.joining()) + "exit 1\n");
            cairn(0, Stream.concat(Stream.of("mkfs", "-A"), Stream.concat(IntStream.range(0, SLOTS).boxed()
                    .flatMap(slot -> Stream.of("-Q", "%d,%s,12345".formatted(slot, address(slot)))), Stream.of(meta.getFirst(), data.getFirst()))).toArray()).orFail();
            var mounted = IntStream.range(0, SLOTS).mapToObj(slot -> CompletableFuture.supplyAsync(() -> mount(slot), task -> Thread.ofPlatform().start(task))).toList();
            for (var one : mounted) one.join().orFail();
            mount(SLOTS).orFail();
        } catch (Throwable e) {
            keepLogs();
            close();
            throw e;
        }
    }

    /// Whether this user and this kernel can play machines.
    static boolean arePossible() {
        return TestVolume.shell("losetup --find").code() == 0 && Networks.arePossible();
    }

    private List<Path> waysTo(Path shared) {
        return IntStream.range(0, SLOTS).mapToObj(_ -> scratch.loop(shared)).toList();
    }

    Path dir(int machine) {
        return scratch.dir.resolve("m" + machine);
    }

    Path state(int machine) {
        return scratch.dir.resolve("state" + machine);
    }

    TestVolume.Ran cairn(int machine, Object... arguments) {
        var command = new ArrayList<>(List.of("nsenter", networks.option(machine), TestVolume.launcher()));
        for (var argument : arguments) command.add(argument.toString());
        return TestVolume.run(LIMIT, TestVolume.SHORT_LIVED, command.toArray(String[]::new));
    }

    /// Starts the machine's node; also after it has been killed.
    TestVolume.Ran mount(int machine) {
        return machine < SLOTS ? cairn(machine, "mount", "-o", "quorum_slot_nr=%d,metadev_path=%s,state=%s,fence=sh %s %d"
                .formatted(machine, meta.get(machine), state(machine), fence, machine), data.get(machine), dir(machine))
                : cairn(machine, "mount", "-o", "secret=%s,state=%s".formatted(state(0).resolve("secret"), state(machine)), address(0) + "," + address(1) + ":/", dir(machine));
    }

    /// Which machine has the volume's server.
    int server() {
        for (int machine = 0; machine < SLOTS; machine++) {
            var found = SERVER.matcher(cairn(machine, "status", "--state", state(machine)).out());
            if (found.find()) return found.group(1) == null ? machine : Integer.parseInt(found.group(1));
        }
        throw new AssertionError("nobody knows a server");
    }

    void awaitHealth() {
        for (int each = 0; each < COUNT; each++) {
            int machine = each;
            Scratch.await(LIMIT, "health of machine " + machine, () -> {
                var status = cairn(machine, "status", "--state", state(machine));
                if (status.out().contains("crash-loop")) cairn(machine, "acknowledge", "--state", state(machine));
                return status.code() == 0 && !status.out().contains("given up");
            });
        }
    }

    void signal(int machine, String name) {
        long pid = ConfigFactory.parseFile(state(machine).resolve("running.json").toFile()).getLong("pid");
        TestVolume.shell("kill -%s %d".formatted(name, pid)).orFail();
        if (name.equals("KILL") || name.equals("TERM")) Scratch.await(LIMIT, "the end of " + pid,
                () -> ProcessHandle.of(pid).flatMap(node -> node.info().command()).isEmpty());
    }

    /// What others send to it is lost, and what it sends: nobody is told.
    void cut(int machine) {
        networks.run(COUNT, "ip link set port%d nomaster".formatted(machine));
    }

    void plug(int machine) {
        networks.run(COUNT, "ip link set port%d master switch".formatted(machine));
    }

    /// Resets every connection in the machine's network, as a firewall does that has lost its state.
    void reset(int machine) {
        networks.run(machine, "ss --kill --tcp state established dst 10.77.0.0/24");
    }

    boolean isShutOut(int slot) {
        return TestVolume.shell("blockdev --getro " + data.get(slot)).orFail().out().strip().equals("1");
    }

    /// Leaves no room on the disk under the slot's journal.
    void fill(int slot) {
        assertThat(TestVolume.shell("head -c 100M /dev/zero >> '%s/filler'".formatted(state(slot))).code()).isNotZero();
    }

    void makeRoom(int slot) throws IOException {
        Files.delete(state(slot).resolve("filler"));
    }

    /// What is wrong with the volume is in the message.
    void check() {
        assertThat(cairn(0, "check", "--state", state(0)).orFail().out()).isNotEmpty();
    }

    /// The nodes' logs, for whoever has to find out why a test has failed.
    void keepLogs() throws IOException {
        var kept = Files.createDirectories(Path.of("target/machines"));
        for (int machine = 0; machine < COUNT; machine++) {
            var log = state(machine).resolve("node.log");
            if (Files.exists(log)) Files.copy(log, kept.resolve(machine + ".log"), StandardCopyOption.REPLACE_EXISTING);
        }
        System.out.println("the nodes' logs are in " + kept.toAbsolutePath());
    }

    @Override
    public void close() throws IOException {
        networks.close();
        scratch.close();
    }
}
