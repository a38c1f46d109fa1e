package dev.cairn.it;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;

/// For tests that need changes to stay uncommitted for seconds.
public final class Trickle {
    private static final int CHANGES = 7;
    private static final Duration PAUSE = Duration.ofMillis(500);

    private Trickle() {}

    /// Uses up the mount's budget of early commits, so that only its periodic commit comes in the next six seconds. This changes nothing
    /// but the directory's ctime.
    public static void spendEarlyCommits(Path directory) throws IOException {
        for (int i = 0; i < CHANGES; i++) {
            Files.setPosixFilePermissions(directory, Files.getPosixFilePermissions(directory));
            LockSupport.parkNanos(PAUSE.toNanos());
        }
    }
}
