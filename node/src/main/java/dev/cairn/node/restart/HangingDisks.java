package dev.cairn.node.restart;

import dev.cairn.linux.BlockedThreads;
import dev.cairn.util.Poll;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// execve(2) waits for every thread of the process, and no signal ends a wait for a disk. The mount would stand still as long.
@NullMarked
final class HangingDisks {
    private static final Duration LOOK_AGAIN = Duration.ofMillis(20);

    private HangingDisks() {}

    /// Names a disk for which the process waits all this time, whoever owns the disk. The pause ends the waits for /dev/fuse.
    static Optional<String> of(long pid, Duration patience) {
        var blocked = new BlockedThreads(pid);
        return new Poll(patience, LOOK_AGAIN).until(() -> blocked.awaitedFiles().stream().filter(file -> !file.equals("/dev/fuse"))
                .findFirst(), Optional::isEmpty).map(disk -> disk + " does not answer, and a restart would freeze the mount "
                        + "until it does. If the disk is dead, pull it, or write 1 to its device/delete in /sys/block");
    }
}
