package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.O_RDONLY;
import static dev.cairn.it.posix.Linux.SIGCONT;
import static dev.cairn.it.posix.Linux.SIGSTOP;
import static dev.cairn.it.posix.Posix.SELF;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.TestVolume;
import dev.cairn.it.TestVolume.Ran;
import dev.cairn.proto.SnapshotList;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/// Restores an [Accident] beside readers, a lack of room, expiry, a mirror and kills.
final class RestoreSteps {
    private enum Fate { GOES_ON, IS_KILLED, LOSES_A_NODE }

    private static final String INTERRUPTED = "restore-interrupted";

    private RestoreSteps() {}

    private static Accident prepare(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        CopySteps.makeWhole(run);
        return new Accident(run, run.random.nextInt(20, 40));
    }

    /// The source is a scheduled snapshot, which expires in the middle of the restore.
    static void besideSchedule(Run run) throws Exception {
        var accident = prepare(run);
        // With a count of 1, the turn of the hour could end the snapshot before the restore has begun.
        schedule(run, 2);
        Run.await("the scheduled snapshot", () -> !accident.snapshots().isEmpty());
        accident.source = accident.snapshots().getFirst();
        accident.happen();
        interrupt(run, accident, () -> schedule(run, 0));
        schedule(run, 0);
        Run.await("the expiry after the hold", () -> accident.snapshots().stream().noneMatch(name -> name.startsWith("hourly")));
        accident.remove();
    }

    private static void schedule(Run run, int hourly) {
        run.nodes.cairn(run.anyNode(), "snapshot", "schedule", "--hourly", hourly).orFail();
    }

    /// The source is the base of a mirror, whose next pull comes in the middle of the restore. The mirror follows all of it.
    static void besideMirror(Run run) throws Exception {
        var accident = prepare(run);
        try (var far = TestVolume.create("256M", "256M")) {
            var mirror = far.mount.resolve("mirror");
            var served = accident.directory(0);
            Task.Work pull = () -> run.nodes.cairn(0, "mirror", "pull", "--name", accident.name, "--ssh",
                    "sh -c 'exec %s mirror serve %s'".formatted(TestVolume.launcher(), served), "host:" + served, mirror).orFail();
            pull.run();
            accident.source = accident.snapshots().getFirst();
            accident.happen();
            interrupt(run, accident, pull);
            pull.run();
            run.nodes.cairn(0, "compare", served, mirror).orFail();
            run.nodes.cairn(0, "mirror", "forget", accident.name, run.nodes.mount(0)).orFail();
        }
        accident.remove();
    }

    /// The volume has less room than the files need, and programs have some of them open.
    static void withoutRoom(Run run) throws IOException {
        var accident = prepare(run);
        accident.makeSource();
        accident.happen();
        int node = run.anyNode();
        SpaceSteps.fillAllBut(run, node, run.random.nextLong(60, 250) * Run.BLOCK);
        var readers = openSome(run, accident);
        var ran = accident.restore(node);
        accident.assertEnded(ran, ran.err().contains("nothing has been changed") ? accident.files : List.copyOf(readers.keySet()));
        close(readers);
        accident.remove();
        SpaceSteps.makeRoom(run);
    }

    private static Map<Accident.File, Descriptor> openSome(Run run, Accident accident) {
        var readers = new LinkedHashMap<Accident.File, Descriptor>();
        int oneIn = run.anyOf(List.of(1, 3));
        for (var file : accident.files) {
            if (file.later != null && run.oneIn(oneIn)) {
                readers.put(file, Descriptor.open(accident.directory(run.anyNode()).resolve(file.laterName), O_RDONLY));
            }
        }
        run.note(readers.size() + " readers");
        return readers;
    }

    /// A reader keeps the version that it has opened.
    private static void close(Map<Accident.File, Descriptor> readers) {
        readers.forEach((file, reader) -> {
            try (reader) {
                Answers.same("what the reader of " + reader.path() + " gets", reader.readAll(), file.later);
            }
        });
    }

    /// Stops the command while it has a temporary file or a name is missing, tries to delete its snapshot, and decides its fate.
    ///
    /// @param expiry would delete the source
    private static void interrupt(Run run, Accident accident, Task.Work expiry) throws Exception {
        int node = run.anyNode();
        int victim = run.anyNode();
        var fate = run.anyOf(List.of(Fate.GOES_ON, Fate.IS_KILLED, Fate.IS_KILLED, Fate.LOSES_A_NODE));
        boolean aimsAtName = run.takesBlocksBack && !run.oneIn(3);
        boolean expires = !run.oneIn(4);
        run.note("on m" + node, fate, expires ? "expires" : "");
        Map<Accident.File, Descriptor> readers = fate != Fate.LOSES_A_NODE && run.oneIn(2) ? openSome(run, accident) : Map.of();
        var out = run.nodes.scratch().dir.resolve("restore.out");
        var err = out.resolveSibling("restore.err");
        var command = new ProcessBuilder(Stream.concat(Stream.of(TestVolume.launcher()), accident.command(node).stream()).toList())
                .redirectOutput(out.toFile()).redirectError(err.toFile()).start();
        boolean isCaught;
        try {
            Run.awaiting("the restore's moment").pollInterval(Duration.ofMillis(1))
                    .until(() -> !command.isAlive() || (aimsAtName ? accident.lacksName(node) : accident.hasTemporaryFile(node)));
            SELF.kill(command.pid(), SIGSTOP);
            isCaught = accident.lacksName(node) || accident.hasTemporaryFile(node);
            run.note(!isCaught ? "too late" : accident.lacksName(node) ? "while a name is missing" : "with a temporary file");
            if (isCaught) {
                if (expires) {
                    expiry.run();
                }
                assertHeld(run, accident);
                accident.assertNoVersionIsLost();
            }
            if (isCaught && fate == Fate.IS_KILLED) {
                command.destroyForcibly();
            } else if (isCaught && fate == Fate.LOSES_A_NODE) {
                killNode(run, victim);
            }
            SELF.kill(command.pid(), SIGCONT);
            Run.await("the end of the restore", () -> !command.isAlive());
        } finally {
            command.destroyForcibly();
        }
        var ran = new Ran(command.exitValue(), Files.readString(out), Files.readString(err));
        run.note("exit code " + ran.code());
        close(readers);
        if (!isCaught || fate == Fate.GOES_ON || ran.code() == 0) {
            accident.assertEnded(ran, List.of());
        } else {
            accident.assertNoVersionIsLost();
            // A command that has outlived its node may have given up in order, with all names in place.
            if (fate == Fate.IS_KILLED || accident.lacksName(node) || isHeld(run, accident.source)) {
                finish(run, accident);
            }
        }
        Run.awaiting("a status without the hold").untilAsserted(() -> assertThat(run.nodes.status(node)).doesNotContain(INTERRUPTED));
    }

    private static void assertHeld(Run run, Accident accident) throws IOException {
        assertThat(accident.snapshots()).contains(accident.source);
        var deletion = run.nodes.cairn(run.anyNode(), "snapshot", "delete", "--force", accident.source);
        assertThat(deletion.code()).as("exit code of deleting the source of a restore: %s", deletion).isOne();
    }

    private static boolean isHeld(Run run, String name) throws IOException {
        return Json.read(run.nodes.cairn(0, "snapshot", "list", "--json").orFail().out(), SnapshotList.newBuilder()).getSnapshotsList()
                .stream().anyMatch(snapshot -> snapshot.getName().equals(name) && snapshot.getHeld());
    }

    private static void killNode(Run run, int victim) throws IOException {
        run.note("m" + victim, "is killed");
        ReadSteps.closeHeld(run);
        run.nodes.kill(victim);
        run.nodes.start(victim);
        if (victim == 0) {
            run.startAgent();
        }
    }

    /// The operator repeats the command at once, or when `status` has named the hold, or gives the restore up.
    private static void finish(Run run, Accident accident) throws IOException {
        int node = run.anyNode();
        boolean looks = run.oneIn(2);
        if (looks) {
            Run.awaiting("the hold in the status").untilAsserted(() ->
                    assertThat(run.nodes.status(node)).contains(INTERRUPTED, "restore of", accident.name));
            assertHeld(run, accident);
            accident.assertNoVersionIsLost();
        }
        if (looks && run.oneIn(3)) {
            run.note("gives up");
            run.nodes.cairn(node, "snapshot", "release", accident.source).orFail();
        } else {
            accident.assertEnded(accident.restore(node), List.of());
        }
    }
}
