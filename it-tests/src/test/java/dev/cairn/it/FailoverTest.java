package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.History.Op;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Machines die, are paused, cut off, reset and run out of journal space while all of them work: what was acknowledged is there, and the
/// history of two shared files is linearizable. The server's machine is hit first.
///
/// `-Dcairn.long` ends ten servers and plays fifty histories; `-Dcairn.kills=N` and `-Dcairn.histories=N` say how many, and
/// `-Dcairn.seed=N` which.
@Tag("slow")
@Tag("cluster")
class FailoverTest {
    private static final boolean LONG = System.getProperty("cairn.long") != null;
    private static final int KILLS = Integer.getInteger("cairn.kills", LONG ? 10 : 1);
    private static final int HISTORIES = Integer.getInteger("cairn.histories", LONG ? 50 : 1);
    private static final Duration LIMIT = Duration.ofMinutes(2);

    private enum Fault { KILLED, STOPPED, PAUSED, CUT_OFF, RESET, JOURNAL_FULL }

    private final SplittableRandom random = new SplittableRandom(Long.getLong("cairn.seed", 1));
    private final List<Process> started = new ArrayList<>();
    private Machines machines;

    /// A program of `failover.py`.
    private final class Program {
        private final Path out = machines.scratch.dir.resolve("out" + started.size()), err = Path.of(out + ".err");
        private final Process process;

        Program(String name, Path dir) throws IOException {
            run("mkdir", "-p", dir.toString());
            process = new ProcessBuilder("python3", "src/test/resources/failover.py", name, dir.toString(), "" + started.size())
                    .redirectOutput(out.toFile()).redirectError(err.toFile()).start();
            started.add(process);
        }

        List<List<String>> steps() throws IOException {
            var text = Files.readString(out);
            return text.substring(0, text.lastIndexOf('\n') + 1).lines().map(line -> List.of(line.split(" "))).toList();
        }

        void awaitSteps(int count) throws IOException {
            int before = steps().size();
            Scratch.await(LIMIT, "work in " + out, () -> !process.isAlive() || steps().size() >= before + count);
        }

        List<List<String>> end() throws Exception {
            process.getOutputStream().close();
            assertThat(process.waitFor(LIMIT.toSeconds(), TimeUnit.SECONDS)).as("the program of %s ends", out).isTrue();
            assertThat(process.exitValue()).as(Files.readString(err)).isZero();
            return steps();
        }
    }

    private static List<String> run(String... command) {
        return TestVolume.run(LIMIT, Map.of(), command).orFail().out().lines().toList();
    }

    @Test
    void the_volume_outlives_its_machines() throws Exception {
        DebianTool.assumeThere("ss", "iproute2");
        DebianTool.assumeInstalled("sqlite3", "sqlite3");
        assumeTrue(Machines.arePossible(), "needs root, loop devices and network namespaces");
        try (var all = new Machines()) {
            machines = all;
            try {
                if (KILLS > 0) endServers();
                for (int history = 0; history < HISTORIES; history++) play(history);
                machines.check();
            } catch (Throwable e) {
                machines.keepLogs();
                throw e;
            } finally {
                started.forEach(Process::destroyForcibly);
            }
        }
    }

    private void begin(Fault fault, int machine) throws Exception {
        switch (fault) {
            case KILLED -> machines.signal(machine, "KILL");
            case STOPPED -> machines.signal(machine, "TERM");
            case PAUSED -> machines.signal(machine, "STOP");
            case CUT_OFF -> machines.cut(machine);
            case RESET -> {
                var held = "held-" + random.nextInt(Integer.MAX_VALUE);
                run("sh", "-ec", "mkdir $0; sync $0", machines.dir(machine).resolve(held).toString());
                machines.signal(machine, "STOP");
                machines.reset(machine);
                run("touch", machines.dir(Machines.SLOTS).resolve(held).toString());
                assertThat(machines.isShutOut(machine)).as("fenced before its lock went to another machine").isTrue();
            }
            case JOURNAL_FULL -> {
                var ballast = new Program("ballast", machines.dir(Machines.SLOTS).resolve("ballast"));
                Scratch.await(LIMIT, "a full journal", () -> {
                    machines.fill(machine);
                    return machines.cairn(machine, "status", "--state", machines.state(machine)).out().contains("cannot be written");
                });
                ballast.end();
            }
        }
    }

    private void end(Fault fault, int machine) throws IOException {
        switch (fault) {
            case KILLED, STOPPED -> machines.mount(machine).orFail();
            case PAUSED, RESET -> machines.signal(machine, "CONT");
            case CUT_OFF -> machines.plug(machine);
            case JOURNAL_FULL -> machines.makeRoom(machine);
        }
    }

    /// Each machine works in a directory of its own, and the last one runs SQLite, too.
    private void endServers() throws Exception {
        var database = new Program("rows", machines.dir(Machines.SLOTS).resolve("sqlite"));
        var workers = new ArrayList<Program>();
        for (int machine = 0; machine < Machines.COUNT; machine++) {
            workers.add(new Program("files", machines.dir(machine).resolve("of-" + machine)));
        }
        for (int kill = 0; kill < KILLS; kill++) {
            for (var worker : workers) worker.awaitSteps(2);
            var fault = Fault.values()[kill % 4];
            int server = machines.server();
            // The programs read the same clock, CLOCK_MONOTONIC.
            long begun = System.nanoTime(), longest = 0;
            begin(fault, server);
            for (var worker : workers) {
                if (worker == workers.get(server)) continue;
                worker.awaitSteps(2);
                for (var step : worker.steps()) {
                    var numbers = numbers(step.stream());
                    if (numbers.get(2) > begun) longest = Math.max(longest, numbers.get(2) - numbers.get(1));
                }
            }
            System.out.printf("server on machine %d %s: the others paused for up to %d ms%n", server, fault, longest / 1_000_000);
            end(fault, server);
            machines.awaitHealth();
        }
        database.awaitSteps(1);
        var rows = database.end().stream().map(List::getFirst).toList();
        var file = machines.dir(0).resolve("sqlite/rows").toString();
        assertThat(run("sqlite3", file, "pragma integrity_check")).containsExactly("ok");
        assertThat(run("sqlite3", file, "select n from acknowledged")).containsAll(rows);
        for (int machine = 0; machine < Machines.COUNT; machine++) {
            var done = numbers(workers.get(machine).end().stream().map(List::getFirst));
            var seen = machines.scratch.dir.resolve("seen" + machine);
            run("cp", "-r", machines.dir((machine + 1) % Machines.COUNT).resolve("of-" + machine).toString(), seen.toString());
            assertThat(numbers(Files.readAllLines(seen.resolve("list")).stream())).containsAll(done).doesNotHaveDuplicates().isSorted();
            for (long number : done) assertThat(seen.resolve("" + number)).hasContent((number + " ").repeat((int) (number % 500) + 1));
        }
    }

    private static List<Long> numbers(Stream<String> words) {
        return words.map(Long::valueOf).toList();
    }

    /// One client on each machine: what it has not synced may be lost with the machine, and nobody else has seen that.
    private void play(int number) throws Exception {
        run("sh", "-ec", "cd $0; head -c 8 /dev/zero > register; : > log; sync log", machines.dir(0).toString());
        var clients = new ArrayList<Program>();
        for (int machine = 0; machine < Machines.COUNT; machine++) clients.add(new Program("history", machines.dir(machine)));
        var faults = number == 0 ? List.of(Fault.RESET, Fault.JOURNAL_FULL)
                : random.ints(2, 2, Fault.values().length).mapToObj(one -> Fault.values()[one]).toList();
        for (var client : clients) client.awaitSteps(10);
        int machine = machines.server();
        for (var fault : faults) {
            boolean timed = fault == Fault.PAUSED || fault == Fault.CUT_OFF;
            int hit = timed ? machine : machine % Machines.SLOTS;
            begin(fault, hit);
            if (timed) Thread.sleep(random.nextInt(300, 9_000));
            else clients.getLast().awaitSteps(10);
            end(fault, hit);
            for (var client : clients) client.awaitSteps(10);
            machines.awaitHealth();
            machine = random.nextInt(Machines.COUNT);
        }
        Map<String, List<Op>> ops = Map.of("register", new ArrayList<>(), "log", new ArrayList<>());
        for (var client : clients) {
            for (var step : client.end()) {
                var said = numbers(step.stream().skip(1));
                ops.get(step.getFirst())
                        .add(new Op("m" + clients.indexOf(client), said.get(0), said.get(1), said.get(2), said.subList(3, said.size())));
            }
        }
        System.out.printf("history %d: %s; %d operations%n", number, faults, ops.get("register").size() + ops.get("log").size());
        assertThat(History.wrongForRegister(ops.get("register"))).as("register after %s", faults).isEmpty();
        assertThat(History.wrongForLog(ops.get("log"))).as("log after %s", faults).isEmpty();
    }
}
