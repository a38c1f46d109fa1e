package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.node.cluster.RowStates.SlotState;
import dev.cairn.node.config.Advice;
import dev.cairn.node.status.Condition.Name;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/// A running volume of one kind, on which [AdviceTrials] raise conditions and follow their advice.
///
/// Each machine's state is on a file system of its own, and all disks are on a further one. A trial can fill or freeze those.
final class TrialVolume implements AutoCloseable {
    enum Kind {
        /// Plain `cairn up`.
        PAIR,
        /// Three disks in one machine.
        OWN_DISKS,
        /// Three machines with one disk each.
        CLUSTER
    }

    static final long DISK_BYTES = 256 << 20;

    final Kind kind;
    final OwnedCluster cluster = new OwnedCluster();
    final Machine main = cluster.machine("a");
    final List<Machine> others = new ArrayList<>();
    /// The image files that hold file data.
    final List<Path> images = new ArrayList<>();
    final Path dir = cluster.scratch.dir;
    final Path disks = dir.resolve("disks");
    final MovedClock clock = new MovedClock(cluster.scratch, dir.resolve("no-store"));
    /// The conditions that a trial has seen begin, and then end.
    final Set<Name> ended = EnumSet.noneOf(Name.class);
    /// The main machine's first disk. A pair has no block device.
    Path loop;

    private final Set<Name> begun = EnumSet.noneOf(Name.class);
    private int madeDisks;

    TrialVolume(Kind kind) throws IOException {
        this.kind = kind;
    }

    void start() throws IOException {
        shell("""
                cd ..; mkdir bin
                for name in disks a.home %s; do
                    truncate -s 3G $name.ext4; mkfs.ext4 -q -m 0 -E lazy_itable_init,lazy_journal_init $name.ext4
                    mkdir -p $name; mount -o loop,noinit_itable $name.ext4 $name
                done
                """.formatted(kind == Kind.CLUSTER ? "b.home c.home" : ""));
        program("mail", "exit 0");
        smartctl("{\"serial_number\": \"Z1\", \"smart_status\": {\"passed\": true}}");
        cluster.addToEnvironment(clock.environment());
        cluster.addToEnvironment(Map.of("PATH", dir + "/bin:" + TestVolume.asUser(Map.of()).get("PATH")));
        var notify = "notify=" + dir.resolve("bin/mail");
        if (kind == Kind.PAIR) {
            main.up("--meta-size", "128M", "--data-size", "128M", "-o", notify).orFail();
            main.cairn("down", main.mount).orFail();
            images.add(disks.resolve("data.img"));
            shell("cd ..; for f in meta.img data.img; do cp --sparse=always %1$s/$f disks; mount --bind disks/$f %1$s/$f; done"
                    .formatted(main.state.dir()));
            main.up().orFail();
            return;
        }
        loop = cluster.scratch.loop(newDisk());
        if (kind == Kind.OWN_DISKS) {
            main.found("--device", loop, "--device", newDisk(), "--device", newDisk(), "-o", notify);
            return;
        }
        main.found("--device", loop, "-o", notify);
        for (var name : List.of("b", "c")) {
            others.add(cluster.machine(name));
            others.getLast().join(main.invite(), "--device", newDisk()).orFail();
        }
        main.awaitSurvivesOneMachine();
    }

    List<Machine> machines() {
        return Stream.concat(Stream.of(main), others.stream()).toList();
    }

    private void onAllMachines(Function<Machine, TestVolume.Ran> command) {
        machines().stream().map(machine -> meanwhile(() -> command.apply(machine))).toList().forEach(ran -> ran.join().orFail());
    }

    void stopAll() {
        onAllMachines(machine -> machine.cairn("down", "--state", machine.state.dir()));
    }

    void startAll() {
        onAllMachines(Machine::up);
    }

    /// Starts a scrub on each machine, or changes the rate of the one that runs there.
    void scrubAt(String rate) {
        machines().forEach(machine -> machine.cairn("scrub", "start", "--rate", rate, machine.mount).orFail());
    }

    /// A blank disk.
    Path newDisk() throws IOException {
        images.add(cluster.scratch.file("disks/" + madeDisks++, DISK_BYTES));
        return images.getLast();
    }

    /// A machine that mounts the volume over the network, with the secret in the file `secret` of its home.
    ///
    /// @param prefix see [OwnedCluster#machine(String, String, List)]
    Machine client(String name, String... prefix) throws IOException {
        var client = cluster.machine(name, "", List.of(prefix));
        Files.createDirectories(client.mount);
        Files.writeString(Files.createFile(client.home.resolve("secret"),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"))), run("secret DIR"));
        mount(client);
        return client;
    }

    void mount(Machine client) {
        client.cairn("mount", "-o", "notify=/bin/true,transport=dev-fuse,secret=%s/secret,state=%s".formatted(client.home,
                client.state.dir()), main.listen + ":/", client.mount).orFail();
    }

    /// For steps that wait, so each has a thread of its own.
    static <T> CompletableFuture<T> meanwhile(Supplier<T> step) {
        return CompletableFuture.supplyAsync(step, Thread.ofPlatform().daemon()::start);
    }

    String deviceNr(Path disk) {
        return attempt("device list DIR").out().lines().filter(line -> (line + " ").contains(disk + " ")).findFirst().orElseThrow().strip()
                .replaceFirst("\\D.*", "");
    }

    /// Puts a shell script on the nodes' PATH.
    void program(String name, String script) throws IOException {
        var file = Files.writeString(dir.resolve("bin").resolve(name), "#!/bin/sh\n" + script + "\n");
        assertThat(file.toFile().setExecutable(true)).isTrue();
    }

    void smartctl(String output) throws IOException {
        program("smartctl", "echo '" + output + "'");
    }

    /// Runs in the mount.
    String shell(String script) {
        return TestVolume.shell("mkdir -p '%s' 2>/dev/null || true; cd '%1$s'; %s".formatted(main.mount, script)).orFail().out();
    }

    /// Every write to that file system waits until the steps are over.
    <T> T whileFrozen(Path fileSystem, Supplier<T> steps) {
        TestVolume.shell("fsfreeze -f " + fileSystem).orFail();
        try {
            return steps.get();
        } finally {
            TestVolume.shell("fsfreeze -u " + fileSystem).orFail();
        }
    }

    /// Starts a script that runs until the trial destroys it.
    Process spawn(String script) throws IOException {
        return new ProcessBuilder("bash", "-ec", script).directory(dir.toFile()).inheritIO().start();
    }

    /// Runs a command on the main machine, and fills in DIR and STATE.
    TestVolume.Ran attempt(String words) {
        return type(Advice.NONE.withDir(main.mount).withState(main.state.dir()).command(words));
    }

    /// An agent in this JVM would stay registered after its run.
    private TestVolume.Ran type(String line) {
        return line.startsWith("cairn tier run") ? TestVolume.typed(line)
                : main.cairn((Object[]) line.substring("cairn ".length()).split(" ", -1));
    }

    String run(String words) {
        return attempt(words).orFail().out();
    }

    private static Config status(Machine machine) {
        return ConfigFactory.parseString(
                OnTwoMounts.cairn(machine.home, "status", "--json", "--state", machine.state.dir().toString()).out());
    }

    /// Whether a slot is outside the main machine's cluster.
    boolean haveSlotsParted() {
        return kind == Kind.CLUSTER && status(main).getConfigList("cluster.slots").stream()
                .anyMatch(slot -> slot.getString("state").equals(SlotState.DOWN.text()));
    }

    private static List<Config> conditions(Machine machine) {
        var status = status(machine);
        return Stream.of("conditions", "cluster.conditions").filter(status::hasPath)
                .<Config>flatMap(key -> status.getConfigList(key).stream()).toList();
    }

    private static List<String> names(List<Config> conditions) {
        return conditions.stream().map(one -> one.getString("name")).toList();
    }

    boolean has(Name name) {
        return has(main, name);
    }

    boolean has(Machine machine, Name name) {
        return names(conditions(machine)).contains(name.text());
    }

    /// Waits for the condition, and returns what `status` says about it.
    String await(Name name) {
        return await(main, name);
    }

    String await(Machine machine, Name name) {
        var text = new StringBuilder();
        Scratch.eventually(() -> {
            var all = conditions(machine);
            assertThat(names(all)).contains(name.text());
            var found = all.get(names(all).indexOf(name.text()));
            text.append(found.getString("what")).append("; ").append(found.getString("action"));
        });
        System.out.println(name.text() + ": " + text);
        begun.add(name);
        return text.toString();
    }

    /// Waits for the condition, or until it can no longer begin. Returns whether it has begun.
    boolean awaitUnless(Name name, BooleanSupplier isRuledOut) {
        Scratch.eventually(() -> {
            var all = names(conditions(main));
            if (all.contains(name.text())) {
                begun.add(name);
            } else {
                assertThat(isRuledOut.getAsBoolean()).as("%s is ruled out, because it is not among %s", name.text(), all).isTrue();
            }
        });
        return begun.contains(name);
    }

    /// Runs the command of the advice that begins with these words, as it is printed.
    ///
    /// @param blanks words such as PATH, each followed by what the operator puts there
    String follow(String advice, String words, Object... blanks) {
        var commands = Advice.commandsIn(advice.replaceAll("'/\\S*/cairn ", "'cairn "));
        assertThat(commands).as(advice).anyMatch(command -> command.startsWith("cairn " + words));
        var line = commands.stream().filter(command -> command.startsWith("cairn " + words)).findFirst().orElseThrow();
        for (int i = 0; i < blanks.length; i += 2) {
            line = line.replace(" " + blanks[i] + " ", " " + blanks[i + 1] + " ");
        }
        return type(line).orFail().out();
    }

    void awaitEnd(Name... names) {
        awaitEnd(main, names);
    }

    /// A node that does not run or answer shows no other condition, which proves nothing.
    void awaitEnd(Machine machine, Name... names) {
        assertThat(begun).contains(names);
        var gone = Stream.concat(Stream.of(names), Stream.of(Name.NOT_RUNNING, Name.NOT_ANSWERING, Name.STARTING)).map(Name::text).toList();
        Scratch.eventually(() -> assertThat(conditions(machine).stream().filter(one -> gone.contains(one.getString("name")))
                .map(one -> one.getString("name") + ": " + one.getString("what"))).isEmpty());
        List.of(names).forEach(begun::remove);
        ended.addAll(List.of(names));
    }

    /// A trial's fault may have put a disk out in passing.
    void awaitAllCopies() {
        Scratch.eventually(() -> assertThat(names(conditions(main))).doesNotContain(Name.DEVICE_OUT.text(), Name.TOO_FEW_COPIES.text()));
    }

    @Override
    public void close() throws IOException {
        cluster.close();
    }
}
