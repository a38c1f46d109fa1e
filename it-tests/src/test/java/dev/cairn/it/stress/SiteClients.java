package dev.cairn.it.stress;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.Readers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;

/// The read-only clients of a [ProductionSite]: an idle one, a slow one, and one that mostly sleeps. Signals make them so.
final class SiteClients {
    /// Each script gets the node's pid, the file in its mount, and the true contents. The slow node runs for a quarter of the time.
    private static final String SLOW = "while kill -STOP $1; do sleep 0.3; kill -CONT $1; sleep 0.1; done";
    private static final String READS = "while dd if=$2 iflag=direct bs=1M status=none | cmp - $3; do sleep 2; done";
    private static final String SLEEPS = "while cmp $2 $3; do kill -STOP $1; sleep 40; kill -CONT $1; done";
    private static final String FILE = "clients/film";

    private final List<Machine> machines = new ArrayList<>();
    private final List<Process> programs = new ArrayList<>();
    private final ProductionSite site;
    private final Path contents;
    private final Path log;

    SiteClients(ProductionSite site) {
        this.site = site;
        contents = site.scratch().dir.resolve("film");
        log = site.scratch().dir.resolve("clients.log");
    }

    void start() throws IOException {
        var bytes = new byte[512 << 10];
        new SplittableRandom(1).nextBytes(bytes);
        Files.write(contents, bytes);
        Files.createDirectory(site.mount().resolve(FILE).getParent());
        Files.write(site.mount().resolve(FILE), bytes);
        mount("idle");
        mount("slow", SLOW, READS);
        mount("sleeping", SLEEPS);
    }

    private void mount(String name, String... scripts) throws IOException {
        var machine = site.newMachine();
        var key = machine.home.resolve("key");
        Readers.addKey(site.machines.getFirst(), name, key);
        Readers.mount(machine, "ro", key, site.machines).orFail();
        machines.add(machine);
        for (var script : scripts) {
            programs.add(new ProcessBuilder("sh", "-c", script, name, Long.toString(machine.pid()), machine.mount.resolve(FILE).toString(),
                    contents.toString()).redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile())).start());
        }
    }

    int fileCount() {
        return machines.isEmpty() ? 0 : 1;
    }

    void assertNoError() throws IOException {
        if (!programs.stream().allMatch(Process::isAlive)) {
            throw new AssertionError("a client's program has ended: " + Files.readString(log));
        }
    }

    void stop() throws IOException {
        for (var program : programs) {
            var children = program.descendants().toList();
            program.destroyForcibly();
            children.forEach(ProcessHandle::destroyForcibly);
        }
        programs.clear();
        while (!machines.isEmpty()) {
            machines.removeLast().destroy();
        }
    }
}
