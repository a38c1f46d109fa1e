package dev.cairn.block;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.ServerSocket;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/// Ports that stay free until a test listens on them, also while its node restarts. They lie below the ports of outgoing connections and
/// those that `cairn up` chooses, and a file lock keeps the tests of other JVMs away.
public final class TestPorts {
    private static final int FIRST = 13_000;
    private static final int BLOCKS = 2_000;
    /// A quorum slot takes three ports.
    private static final int BLOCK_PORTS = 3;
    /// The locks end with the JVM.
    private static final List<FileLock> HELD = new ArrayList<>();
    private static FileChannel lockFile;

    private TestPorts() {}

    /// Returns the first of three ports in a row.
    public static synchronized int reserve() {
        try {
            if (lockFile == null) {
                Path file = Path.of(System.getProperty("java.io.tmpdir"), "cairn-test-ports-" + System.getProperty("user.name") + ".lock");
                lockFile = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
            }
            int start = ThreadLocalRandom.current().nextInt(BLOCKS);
            for (int i = 0; i < BLOCKS; i++) {
                int port = FIRST + (start + i) % BLOCKS * BLOCK_PORTS;
                if (lock(port) && isFree(port)) {
                    return port;
                }
            }
            throw new IOException("all ports from " + FIRST + " on are taken");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static boolean lock(int port) throws IOException {
        try {
            FileLock lock = lockFile.tryLock(port, 1, false);
            return lock != null && HELD.add(lock);
        } catch (OverlappingFileLockException _) {
            return false;
        }
    }

    private static boolean isFree(int port) {
        try (var _ = new ServerSocket(port); var _ = new ServerSocket(port + 1); var _ = new ServerSocket(port + 2)) {
            return true;
        } catch (IOException _) {
            return false;
        }
    }
}
