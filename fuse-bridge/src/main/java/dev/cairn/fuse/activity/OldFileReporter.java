package dev.cairn.fuse.activity;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Paths;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.linux.NameService;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ChangedFiles;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.ChangedPaths;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.Operation;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Gatherers;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Tells the server what [OldFileCounter] has counted, with the users' names and the directories. Safe for all threads.
@NullMarked
public final class OldFileReporter {
    private static final Logger LOG = LoggerFactory.getLogger(OldFileReporter.class);
    /// Each report is an event in the journal.
    private static final Duration GATHER = Duration.ofSeconds(2);
    private static final int REPORT_USERS_MAX = 64;
    private static final int NAMES_MAX = 4096;

    public final OldFileCounter counter = new OldFileCounter(ProcessTable::identify, System::nanoTime, this::reportSoon);
    private final VolumeClient client;
    private final Executor background;
    private final AtomicBoolean isPlanned = new AtomicBoolean();
    /// By uid. Guarded by this, which also keeps the reports in their order.
    private final Map<Long, String> names = new HashMap<>();

    public OldFileReporter(VolumeClient client, Executor background) {
        this.client = client;
        this.background = background;
    }

    private void reportSoon() {
        if (isPlanned.compareAndSet(false, true)) {
            CompletableFuture.delayedExecutor(GATHER.toMillis(), TimeUnit.MILLISECONDS).execute(this::reportNow);
        }
    }

    /// It does not block.
    public void reportNow() {
        if (isPlanned.get()) {
            background.execute(this::report);
        }
    }

    private synchronized void report() {
        isPlanned.set(false);
        counter.take().entrySet().stream().gather(Gatherers.windowFixed(REPORT_USERS_MAX)).forEach(users -> {
            lookUp(users.stream().map(user -> Integer.toUnsignedLong(user.getKey())).toList());
            var reported = ChangeGuard.Reported.newBuilder();
            users.forEach(user -> reported.addUsers(describe(user.getKey(), user.getValue())));
            var request = ServerRequest.newBuilder()
                    .setChangeSnapshots(ChangeSnapshots.newBuilder().setGuard(ChangeGuard.newBuilder().setReported(reported)));
            try {
                client.run("report_changes", Operation.Hold.READ, null, tx -> tx.ask(request));
            } catch (Errno.Failure e) {
                LOG.warn("the alarm about mass changes does not hear of the changes of {} users: {}", users.size(), e.errno());
            }
        });
    }

    private void lookUp(List<Long> uids) {
        if (names.size() > NAMES_MAX) {
            names.clear();
        }
        var unknown = uids.stream().filter(uid -> !names.containsKey(uid)).toList();
        unknown.forEach(uid -> names.put(uid, ""));
        names.putAll(NameService.names("passwd", unknown));
    }

    private ChangedFiles describe(int uid, OldFileCounter.Batch batch) {
        return ChangedFiles.newBuilder().setUid(uid).setUser(names.getOrDefault(Integer.toUnsignedLong(uid), ""))
                .setProgram(batch.caller.getProgram()).setPid(batch.caller.getPid()).setFiles(batch.files).setSnapshotNr(batch.snapshotNr)
                .setPath(batch.inos.size() < batch.files ? ChangedPaths.ROOT : directory(batch)).build();
    }

    /// The restore needs the files' places in the snapshot, because an attack may have moved them since.
    private String directory(OldFileCounter.Batch batch) {
        var found = new ArrayList<String>();
        try {
            client.snapshots.read(batch.snapshotNr, (snapshot, _) -> {
                var paths = new Paths(snapshot, Inode.ROOT_INO, _ -> {});
                batch.inos.longStream().sorted().mapToObj(paths::ofHome).distinct()
                        .map(path -> path == null ? "" : new String(path, StandardCharsets.UTF_8)).forEach(found::add);
            });
        } catch (Errno.Failure | CommittedItems.Unreadable e) {
            LOG.warn("the alarm about mass changes gets the volume's root in place of a directory: {}", e.toString());
            return ChangedPaths.ROOT;
        }
        return ChangedPaths.printable(found.stream().reduce(ChangedPaths::common).orElse(ChangedPaths.ROOT));
    }
}
