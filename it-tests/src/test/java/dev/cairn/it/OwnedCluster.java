package dev.cairn.it;

import dev.cairn.linux.MountCalls;
import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/// A cluster of real nodes with disks of their own, made by the commands that an operator types. Closing it ends and removes them all.
public final class OwnedCluster implements AutoCloseable {
    static final Duration COMMAND_WITHIN = Duration.ofMinutes(2);
    private static final Map<String, String> SMALL_JVM = Map.of("CAIRN_HEAP", "384m " + TestVolume.QUICK_START);

    public final Scratch scratch = new Scratch();
    private final List<Machine> machines = new ArrayList<>();
    private final Map<String, String> environment = new HashMap<>(SMALL_JVM);

    public OwnedCluster() throws IOException {}

    /// The nodes that start from now on get these variables.
    public void addToEnvironment(Map<String, String> variables) {
        environment.putAll(variables);
    }

    /// One machine, with everything that it has below one directory.
    public final class Machine {
        public final String name;
        public final String listen;
        public final Path home;
        public final Path mount;
        public final StateDirectory state;
        private final List<String> prefix;

        private Machine(String name, String listen, List<String> prefix) throws IOException {
            this.name = name;
            this.listen = listen;
            this.prefix = prefix;
            home = scratch.folder(name + ".home");
            mount = scratch.dir.resolve(name);
            state = new StateDirectory(home.resolve("state"));
        }

        /// A blank disk.
        public Path disk(String file, long bytes) throws IOException {
            return scratch.file(home.getFileName() + "/" + file, bytes);
        }

        /// Runs a command on this machine. It runs in this JVM, unless the machine has a network of its own.
        public TestVolume.Ran cairn(Object... words) {
            var arguments = Stream.of(words).map(Object::toString).toList();
            if (prefix.isEmpty() && !arguments.getFirst().equals("up") && !arguments.getFirst().equals("mount")) {
                return OnTwoMounts.cairn(scratch.dir, arguments.toArray(String[]::new));
            }
            // A command in this JVM passes only the heap on to its node.
            if (prefix.isEmpty() && environment.equals(SMALL_JVM)) {
                return TestVolume.cairn(COMMAND_WITHIN, SMALL_JVM, words);
            }
            return TestVolume.run(COMMAND_WITHIN, environment,
                    Stream.of(prefix, List.of(TestVolume.launcher()), arguments).flatMap(List::stream).toArray(String[]::new));
        }

        /// `cairn up` with these options.
        public TestVolume.Ran up(Object... options) {
            return cairn(Stream.concat(Stream.of("up", "--state", state.dir(), mount), Stream.of(options)).toArray());
        }

        /// Returns the token that the command has printed.
        public String found(Object... options) {
            var out = up(Stream.concat(Stream.of("--listen", listen), Stream.of(options)).toArray()).orFail().out();
            return out.replaceAll("(?s).*--join (\\S+).*", "$1");
        }

        /// Makes a volume with 4+2 on six new disks.
        public void foundWithParity(long diskBytes) throws IOException {
            var options = new ArrayList<Object>(List.of("--data", "4+2"));
            for (int i = 0; i < 6; i++) {
                options.addAll(List.of("--device", disk("disk" + i, diskBytes)));
            }
            found(options.toArray());
        }

        public TestVolume.Ran join(String token, Object... options) {
            return up(Stream.concat(Stream.of("--join", token, "--listen", listen), Stream.of(options)).toArray());
        }

        public String invite() {
            return cairn("invite", mount).orFail().out().strip();
        }

        public String status() {
            var ran = cairn("status", "--state", state.dir());
            return ran.out() + ran.err();
        }

        public long pid() {
            return state.running().orElseThrow().pid();
        }

        /// Kills the node and takes its mount away, which ends every call that waits there.
        public void kill() {
            ProcessHandle.of(pid()).ifPresent(ProcessHandle::destroyForcibly);
            MountCalls.umount2(mount.toString(), MountCalls.MNT_FORCE | MountCalls.MNT_DETACH);
            Scratch.await(COMMAND_WITHIN, "the end of " + name, () -> !state.nodeAlive());
        }

        /// Kills the node if it runs, and deletes its state and its disks.
        public void destroy() throws IOException {
            if (state.nodeAlive()) {
                kill();
            }
            keepLog();
            TestVolume.deleteTree(home);
        }

        /// Kills the node if it runs, and deletes its state.
        public void loseState() throws IOException {
            if (state.nodeAlive()) {
                kill();
            }
            keepLog();
            TestVolume.deleteTree(state.dir());
        }

        public void awaitSurvivesOneMachine() {
            Scratch.await(COMMAND_WITHIN, "copies on two machines", () -> status().matches("(?s).*survives +any one machine.*"));
        }

        /// For the person who reads a failure.
        private void keepLog() throws IOException {
            if (Files.exists(state.log())) {
                var kept = Files.createDirectories(Path.of("target", "clusters", scratch.dir.getFileName().toString()));
                Files.copy(state.log(), kept.resolve(name + "-" + System.currentTimeMillis() + ".log"),
                        StandardCopyOption.REPLACE_EXISTING);
            }
        }
    }

    /// A machine at a free port of the loopback address. Nothing runs there yet.
    public Machine machine(String name) throws IOException {
        return machine(name, "127.0.0.1:" + Scratch.freePort(), List.of());
    }

    /// @param prefix runs a command on that machine, as `nsenter --net=FILE` does
    public Machine machine(String name, String listen, List<String> prefix) throws IOException {
        machines.add(new Machine(name, listen, prefix));
        return machines.getLast();
    }

    @Override
    public void close() throws IOException {
        try (scratch) {
            for (var machine : machines) {
                machine.keepLog();
            }
        }
    }
}
