package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.O_APPEND;
import static dev.cairn.it.posix.Linux.O_CREAT;
import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_RDONLY;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.nio.file.Path;

/// Reads a cached file ten times a second, and appends one durable line a second to its log. The first error ends it.
final class LightProgram {
    private static final int READS_PER_SECOND = 10;
    private static final byte[] SETTINGS = "a line of the program's settings\n".repeat(100).getBytes(UTF_8);

    private final Task task;
    private volatile boolean stopping;

    LightProgram(Path dir) {
        Descriptor.create(dir.resolve("settings"), SETTINGS);
        task = Task.start(() -> work(dir.resolve("settings"), dir.resolve("log")));
    }

    private void work(Path settings, Path log) throws InterruptedException {
        var logged = new ByteArrayOutputStream();
        try (var file = Descriptor.open(log, O_CREAT | O_WRONLY | O_APPEND)) {
            for (int nr = 0; !stopping; nr++) {
                var line = ("line " + nr + "\n").getBytes(UTF_8);
                file.writeAll(logged.size(), line);
                Answers.ok("fsync of the light program's log", file.fsync());
                logged.writeBytes(line);
                for (int i = 0; i < READS_PER_SECOND; i++) {
                    Answers.same("the light program's settings", Descriptor.readAll(settings, O_RDONLY), SETTINGS);
                    Thread.sleep(1000 / READS_PER_SECOND);
                }
            }
        }
        Answers.same("the light program's log", Descriptor.readAll(log, O_DIRECT), logged.toByteArray());
    }

    void assertNoError() {
        if (task.result().isDone()) {
            task.join();
        }
    }

    /// Fails if the program has met an error, hangs, or misses a line in its log.
    void stop() {
        stopping = true;
        Run.await("the end of the light program", task.result()::isDone);
        assertNoError();
    }
}
