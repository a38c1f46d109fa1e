package dev.cairn.fuse.calls;

import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.linux.Libc;
import dev.cairn.proto.SavedMount;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.Operation.Hold;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.LinkedHashMap;
import java.util.Optional;
import java.util.SequencedMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Names the files whose stores through a mapping were lost, in the log and for `status`. The kernel writes such pages back by itself,
/// so only a program that checks msync, fsync or close hears of the error.
public final class FailedWriteBacks {
    private static final Logger LOG = LoggerFactory.getLogger(FailedWriteBacks.class);
    /// An operator who looks once a day sees the failure.
    public static final Duration SHOWN_FOR = Duration.ofDays(1);
    private static final Duration LOGGED_EVERY = Duration.ofMinutes(1);
    private static final int FILES_MAX = 1000;

    /// @param text names the file by its inode number
    /// @param path empty if it is not known
    public record Latest(String text, String path) {}

    private static final class Failure {
        final Instant at;
        final Errno cause;
        final String file;
        volatile String path = "";

        Failure(Instant at, Errno cause, String file) {
            this.at = at;
            this.cause = cause;
            this.file = file;
        }

        String text() {
            return "stores through a mapping of %s were lost at %s, because their write-back failed: %s"
                    .formatted(file, at.truncatedTo(ChronoUnit.SECONDS), reason());
        }

        private String reason() {
            return switch (cause) {
                case ENOSPC -> "the volume is full (ENOSPC)";
                case EDQUOT -> "a quota is used up (EDQUOT)";
                case EPERM -> "the file is retained (EPERM)";
                default -> Libc.reason(cause.number());
            };
        }
    }

    private final String mount;
    private final VolumeClient client;
    /// By inode, the oldest first.
    private final SequencedMap<Long, Failure> failures = new LinkedHashMap<>();

    FailedWriteBacks(String mount, VolumeClient client) {
        this.mount = mount;
        this.client = client;
    }

    /// Does not wait: finding the path takes locks, and their holders may be waiting for this very write-back.
    void add(long ino, Errno cause, Instant now) {
        var failure = new Failure(now, cause, "inode " + ino + " of " + mount);
        if (!isNews(ino, failure)) return;
        var _ = client.start("name a file", Hold.READ, null, tx -> Indexes.path(tx, ino, 0, 0)).whenComplete((path, _) -> {
            // A deleted file has only its number, and so has every file of a failed mount.
            if (path != null) failure.path = mount + "/" + new String(path.bytes(), StandardCharsets.UTF_8);
            LOG.error("{}; check or restore {}", failure.text(), path == null ? "the file" : failure.path);
        });
    }

    private synchronized boolean isNews(long ino, Failure failure) {
        Failure before = failures.get(ino);
        if (before != null && before.cause == failure.cause && failure.at.isBefore(before.at.plus(LOGGED_EVERY))) return false;
        failures.putLast(ino, failure);
        if (failures.size() > FILES_MAX) failures.pollFirstEntry();
        return true;
    }

    /// Describes the latest failure of the last day, and counts the other files.
    public synchronized Optional<Latest> recent(Instant now) {
        failures.values().removeIf(failure -> now.isAfter(failure.at.plus(SHOWN_FOR)));
        if (failures.isEmpty()) return Optional.empty();
        int others = failures.size() - 1;
        var latest = failures.lastEntry().getValue();
        return Optional.of(new Latest(latest.text() + (others == 0 ? "" : "; other files with this loss: " + others), latest.path));
    }

    synchronized void save(SavedMount.Builder saved) {
        failures.forEach((ino, failure) -> saved.addFailedWriteBacksBuilder().setIno(ino).setErrno(failure.cause.number())
                .setUnixSeconds(failure.at.getEpochSecond()).setPath(failure.path));
    }

    synchronized void restore(SavedMount saved) {
        for (var was : saved.getFailedWriteBacksList()) {
            var failure = new Failure(Instant.ofEpochSecond(was.getUnixSeconds()), Errno.of(was.getErrno()),
                    "inode " + was.getIno() + " of " + mount);
            failure.path = was.getPath();
            failures.put(was.getIno(), failure);
        }
    }
}
