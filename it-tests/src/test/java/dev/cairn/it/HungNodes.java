package dev.cairn.it;

import dev.cairn.linux.MountCalls;
import dev.cairn.linux.MountTable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.PreInterruptCallback;
import org.junit.jupiter.api.extension.PreInterruptContext;

/// Kills this JVM's nodes when a test runs out of time, because no interrupt ends a call into a mount. It first prints their logs' ends.
public final class HungNodes implements PreInterruptCallback {
    private static final int LINES = 8;
    private static final List<Path> DIRECTORIES = new CopyOnWriteArrayList<>();

    /// A new directory for the states and mounts of nodes.
    static Path directory() throws IOException {
        var directory = Files.createTempDirectory("cairn-it-");
        DIRECTORIES.add(directory);
        return directory;
    }

    @Override
    public void beforeThreadInterrupt(PreInterruptContext interrupt, ExtensionContext test) throws IOException {
        var nodes = DIRECTORIES.stream().flatMap(directory -> Scratch.processesNaming(directory)).toList();
        try {
            for (var node : nodes) {
                printEnd(Path.of("/proc/" + node.pid() + "/fd/2"));
            }
            Stream.of(interrupt.getThreadToInterrupt().getStackTrace()).filter(frame -> frame.getClassName().startsWith("dev.cairn."))
                    .forEach(frame -> System.out.println("hung: the test waits at " + frame));
        } finally {
            nodes.forEach(ProcessHandle::destroyForcibly);
            // A killed node can itself wait for a page that the test's call has locked.
            MountTable.read().entries().stream().map(entry -> entry.dir()).filter(dir -> DIRECTORIES.stream().anyMatch(dir::startsWith))
                    .forEach(dir -> MountCalls.umount2(dir.toString(), MountCalls.MNT_FORCE | MountCalls.MNT_DETACH));
        }
    }

    private static void printEnd(Path descriptor) throws IOException {
        var log = Files.readSymbolicLink(descriptor);
        if (log.toString().endsWith(".log")) {
            var lines = new String(Files.readAllBytes(descriptor), StandardCharsets.UTF_8).lines().toList();
            System.out.println("hung: the end of " + log);
            lines.subList(Math.max(0, lines.size() - LINES), lines.size()).forEach(line -> System.out.println("hung: " + line));
        }
    }
}
