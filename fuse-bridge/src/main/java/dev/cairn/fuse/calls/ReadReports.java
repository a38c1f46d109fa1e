package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.cache.Reclaimer;
import dev.cairn.proto.FilesRead;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.mount.MountEvent;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.stream.Gatherers;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps a tier from taking the files that read-only mounts use for unused. Such a mount reports its reads, and the server passes them
/// to a writer, which moves the access times. A report may be lost, because the file's next read makes another one. Safe for all threads.
@NullMarked
public final class ReadReports {
    private static final Logger LOG = LoggerFactory.getLogger(ReadReports.class);
    /// Each report may cost all mounts their caches of an inode group.
    private static final Duration GATHER = Duration.ofSeconds(2);
    private static final int REPORT_INODES_MAX = 1024;
    private static final int QUEUED_INODES_MAX = 1 << 16;

    private final VolumeClient client;
    private final Reclaimer reclaimer;
    private final LongConsumer attributesChanged;
    // Guarded by this.
    private final Set<Long> unreported = new TreeSet<>();
    /// A file stays until its time has moved, so the queue is empty only while nothing works on it.
    private final SequencedSet<Long> queued = new LinkedHashSet<>();

    ReadReports(VolumeClient client, Reclaimer reclaimer, LongConsumer attributesChanged) {
        this.client = client;
        this.reclaimer = reclaimer;
        this.attributesChanged = attributesChanged;
    }

    /// Within an attempt of a read-only mount. A repeat is harmless.
    void read(ReadTx tx, long ino) {
        try {
            if (Attributes.accessDueForTier(tx, ino, Time.now().sec())) {
                gather(ino);
            }
        } catch (Errno.Failure e) {
            LOG.debug("inode {} is read without a report: {}", ino, e.errno());
        }
    }

    private synchronized void gather(long ino) {
        if (unreported.add(ino) && unreported.size() == 1) {
            CompletableFuture.delayedExecutor(GATHER.toMillis(), TimeUnit.MILLISECONDS).execute(() -> reclaimer.inBackground(this::send));
        }
    }

    private synchronized List<Long> takeUnreported() {
        var inos = List.copyOf(unreported);
        unreported.clear();
        return inos;
    }

    void send() {
        takeUnreported().stream().gather(Gatherers.windowFixed(REPORT_INODES_MAX)).forEach(inos -> client.submit(
                new MountEvent.Tell(ServerRequest.newBuilder().setFilesRead(FilesRead.newBuilder().addAllInos(inos)).build())));
    }

    /// On a writer. The numbers come from a client, and can be any.
    public synchronized void heard(List<Long> inos) {
        boolean wasIdle = queued.isEmpty();
        inos.stream().filter(ino -> ino > 0).limit((long) QUEUED_INODES_MAX - queued.size()).forEach(queued::add);
        if (wasIdle) {
            startNext();
        }
    }

    private synchronized void startNext() {
        if (!queued.isEmpty()) {
            long ino = queued.getFirst();
            reclaimer.inBackground(() -> moveAccessTime(ino));
        }
    }

    private void moveAccessTime(long ino) {
        try {
            if (client.run("note_access", OperationKind.NOTE_ACCESS.hold(), null,
                    tx -> Attributes.noteAccessForTier(tx, ino, Time.now()))) {
                attributesChanged.accept(ino);
            }
        } catch (Errno.Failure e) {
            LOG.debug("inode {} gets no new access time: {}", ino, e.errno());
        } finally {
            synchronized (this) {
                queued.remove(ino);
                startNext();
            }
        }
    }
}
