package dev.cairn.it.stress;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountCalls;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// Keeps a working directory and a mount below the volume. The kernel gives up both when it drops one of their path's names.
final class PathSteps {
    private PathSteps() {}

    static void besideChanges(Run run) throws Exception {
        keptThrough(run, run.anyNode(), _ -> {
            for (int i = 0; i < 5; i++) {
                run.anyOf(List.<Steps.Action>of(NameSteps::create, NameSteps::rename, NameSteps::exchangeDirectories)).play(run);
            }
        });
    }

    /// Plays `action`, and has another machine make names beside the two.
    static void keptThrough(Run run, int node, Steps.Action action) throws Exception {
        var name = run.newName();
        var home = Files.createDirectory(run.side(node).resolve(name));
        var work = Files.createDirectory(home.resolve("work"));
        var point = Files.createDirectory(home.resolve("point"));
        var program = new ProcessBuilder("cat").directory(work.toFile()).start();
        int unmounted;
        try {
            assertThat(MountCalls.mount("scratch", point.toString(), "tmpfs", 0, "size=1m")).as("mount").isZero();
            Files.writeString(point.resolve("file"), "kept");
            action.play(run);
            Files.createFile(run.side(run.nodes.after(node)).resolve(name).resolve("neighbour"));
            Files.delete(home.resolve("neighbour"));
            assertThat(point.resolve("file")).as("a file in the mount below the volume").hasContent("kept");
            assertThat(Files.readSymbolicLink(Path.of("/proc/" + program.pid() + "/cwd"))).isEqualTo(work);
        } finally {
            program.destroyForcibly().waitFor();
            unmounted = MountCalls.umount2(point.toString(), MountCalls.MNT_DETACH);
        }
        assertThat(unmounted).as("umount").isZero();
        for (var directory : List.of(point, work, home)) {
            Files.delete(directory);
        }
    }
}
