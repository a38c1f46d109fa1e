package dev.cairn.node.scrub;

import dev.cairn.filesystem.Attributes;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.ScrubReport.State;
import dev.cairn.quorum.journal.FileTree;
import dev.cairn.text.Json;
import dev.cairn.text.Redaction;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.client.MountClient;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/// Runs the scrub of one mount at a bounded rate, and keeps the list of the damage that the scrub and readers have found.
///
///     NEVER_RUN, FINISHED --start--> RUNNING --> FINISHED        a scrub that is RUNNING when the node ends goes on with the next mount
///     STOPPED, FAILED --start, resumes--^ '--> STOPPED, FAILED
///
/// One thread does all reading and repairing, and holds no monitor meanwhile: orders are answered at once, also when a device hangs.
public final class Scrubber implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Scrubber.class);
    /// About half of what one hard disk reads.
    private static final long DEFAULT_BYTES_PER_SECOND = 100 << 20;
    /// A step that only looks at an inode takes time from users too.
    private static final long STEP_BYTES_MIN = 4096;
    private static final int LISTED_MAX = 1000;
    /// How often the state is saved, and damaged files are looked at for whether they have been replaced.
    private static final Duration TIDY_EVERY = Duration.ofSeconds(5);
    /// A bucket may be back, or a cold object thawed.
    private static final Duration RETRY_EVERY = Duration.ofHours(1);
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(5);

    /// Tells one damage from another. `what` is empty for a data block.
    private record Place(int snapshot, long ino, long offset, String what) {
        static Place of(Damage damage) {
            return new Place(damage.getSnapshot(), damage.getIno(), damage.getOffset(),
                    damage.getKind() == Damage.Kind.DATA_BLOCK ? "" : damage.getWhat());
        }
    }

    /// A block of a file, in the live volume and in all snapshots.
    private record Suspect(long ino, long offset) {
        static Suspect of(Damage damage) {
            return new Suspect(damage.getIno(), damage.getOffset());
        }
    }

    private final ScrubView mount;
    private final Repair repair;
    private final Path stateFile;
    private final Counter repaired;
    private final Counter failedReads;
    private final Thread thread = Thread.ofPlatform().name("cairn-scrub").daemon().unstarted(this::work);
    private final Object saving = new Object();
    private ScrubReport saved;
    private volatile boolean closed;
    /// The damaged blocks have been looked for in the snapshots up to this one. Only the thread uses it.
    private int examinedSnapshot;

    // Guarded by this.
    private final ScrubReport.Builder report;
    private final Map<Place, Damage> damage = new LinkedHashMap<>();
    /// Data blocks that wait to be examined.
    private final SequencedSet<Suspect> suspects = new LinkedHashSet<>();
    private Pass pass;
    private long stepDueNanos;
    private long countedNanos;

    private Scrubber(MountClient client, BooleanSupplier readOnly, Path stateFile, MeterRegistry meters) {
        mount = new ScrubView(client, readOnly);
        repair = new Repair(mount);
        this.stateFile = stateFile;
        saved = load(stateFile);
        saved.getDamageList().forEach(one -> damage.put(Place.of(one), one));
        report = saved.toBuilder().clearDamage().clearRemainingSeconds();
        repaired = Counter.builder("cairn.data.repaired.blocks").description("Damaged blocks replaced from a tier").register(meters);
        failedReads = Counter.builder("cairn.data.checksum.errors").description("Requests that met a wrong checksum").register(meters);
    }

    /// Resumes the scrub that `stateFile` describes, if it was running.
    public static Scrubber open(MountClient client, BooleanSupplier readOnly, Path stateFile, MeterRegistry meters) {
        var scrubber = new Scrubber(client, readOnly, stateFile, meters);
        Gauge.builder("cairn.damage", scrubber, self -> (double) unrepaired(self.status()))
                .description("Damaged blocks and files that this node has found and not repaired").register(meters);
        Gauge.builder("cairn.scrub.finished.timestamp.seconds", scrubber, self -> (double) self.status().getFinishedSec())
                .description("When this node last finished a scrub; 0: never").register(meters);
        if (scrubber.report.getState() == State.RUNNING) scrubber.resume();
        scrubber.retryRepairs();
        scrubber.thread.start();
        return scrubber;
    }

    /// Starts a pass, resumes a stopped one, or changes the rate of one that runs.
    ///
    /// @param bytesPerSecond 0: the rate of the pass that resumes, or the default
    /// @param fromBeginning  do not resume
    public ScrubReport start(long bytesPerSecond, boolean fromBeginning) {
        synchronized (this) {
            if (fromBeginning || report.getState() == State.NEVER_RUN || report.getState() == State.FINISHED) {
                pass = null;
                report.setProgress(ScrubProgress.getDefaultInstance()).setStartedSec(Instant.now().getEpochSecond()).clearRunningMillis()
                        .clearDamageUnlisted().setRateBytesPerSecond(DEFAULT_BYTES_PER_SECOND);
                damage.values().removeIf(one -> isRepaired(one) || one.getKind() != Damage.Kind.DATA_BLOCK);
            }
            if (bytesPerSecond > 0) report.setRateBytesPerSecond(bytesPerSecond);
            retryRepairs();
            resume();
        }
        LockSupport.unpark(thread);
        return save();
    }

    private synchronized void resume() {
        if (pass == null) pass = new Pass(mount, repair, report.getProgress(), this::found);
        report.setState(State.RUNNING).clearFailure();
        stepDueNanos = System.nanoTime();
        countedNanos = stepDueNanos;
    }

    public ScrubReport stop() {
        synchronized (this) {
            if (report.getState() == State.RUNNING) report.setState(State.STOPPED);
        }
        return save();
    }

    public synchronized ScrubReport status() {
        var status = report.clone().addAllDamage(damage.values());
        if (report.getState() == State.RUNNING) {
            long done = report.getProgress().getDoneBytes();
            double secondsPerByte = Math.max(1.0 / report.getRateBytesPerSecond(), done == 0 ? 0 : report.getRunningMillis() / 1e3 / done);
            status.setRemainingSeconds(Math.round(Math.max(0, report.getProgress().getTotalBytes() - done) * secondsPerByte));
        }
        return status.build();
    }

    /// A request has met a wrong checksum in the block at this offset. Does not wait.
    public synchronized void suspect(long ino, long offset) {
        failedReads.increment();
        var place = SnapshotNodes.isInSnapshot(ino) ? new Place(SnapshotNodes.nr(ino), SnapshotNodes.ino(ino), offset, "")
                : new Place(0, ino, offset, "");
        var known = damage.get(place);
        // In a snapshot a repair leaves the block as it is, so every read meets it again.
        boolean isNew = known == null || (isRepaired(known) && place.snapshot == 0);
        if (isNew && suspects.size() < LISTED_MAX) suspects.add(new Suspect(place.ino, offset));
        LockSupport.unpark(thread);
    }

    /// One line about the damage that is not repaired, if there is any.
    public Optional<String> trouble() {
        var status = status();
        long count = unrepaired(status);
        if (count == 0) return Optional.empty();
        var left = status.getDamageList().stream().filter(one -> !isRepaired(one)).toList();
        var snapshots = left.stream().map(Damage::getSnapshotName).filter(name -> !name.isEmpty()).distinct().toList();
        return left.stream().findFirst()
                .map(first -> Redaction.withDetails((first.getIno() == 0 ? "metadata" : "inode " + first.getIno()) + " is damaged"
                        + (count == 1 ? "" : " (and %d more)".formatted(count - 1))
                        + (snapshots.isEmpty() ? "" : "; damaged snapshots: " + String.join(", ", snapshots)),
                        describe(first.toBuilder().clearPathBase64().build())))
                .or(() -> Optional.of(count + " damaged places are not listed; scrub again"));
    }

    public static long unrepaired(ScrubReport report) {
        return report.getDamageUnlisted() + report.getDamageList().stream().filter(one -> !isRepaired(one)).count();
    }

    private static boolean isRepaired(Damage damage) {
        return !damage.getRepairedFrom().isEmpty();
    }

    public static String describe(Damage damage) {
        var file = damage.hasPathBase64() ? FileNames.text(damage.getPathBase64().toByteArray()) : damage.getPath();
        if (file.isEmpty()) {
            file = (damage.getIno() == 0 ? "metadata" : "inode " + damage.getIno())
                    + (damage.getSnapshotName().isEmpty() ? "" : " of snapshot " + damage.getSnapshotName());
        }
        if (damage.getKind() != Damage.Kind.DATA_BLOCK) return file + ": " + damage.getWhat();
        var outcome = !isRepaired(damage) ? "not repaired: " + damage.getNotRepairedBecause()
                : (damage.getSnapshot() == 0 ? "repaired from tier " : "readers get it from tier ") + damage.getRepairedFrom();
        return "%s at offset %d: %s; %s".formatted(file, damage.getOffset(), damage.getWhat(), outcome);
    }

    @Override
    public void close() {
        closed = true;
        mount.close();
        LockSupport.unpark(thread);
        try {
            if (!thread.join(ENDS_WITHIN)) log.warn("the scrub still waits for a device, a tier or the server; unmounting anyway");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        save();
    }

    // ---- on the thread

    private void work() {
        long tidied = System.nanoTime();
        long retried = tidied;
        while (!closed) {
            try {
                long now = System.nanoTime();
                if (now - retried > RETRY_EVERY.toNanos()) {
                    retried = now;
                    retryRepairs();
                }
                if (now - tidied >= TIDY_EVERY.toNanos()) {
                    tidied = now;
                    save();
                    reviewChangedFiles();
                }
                examineSuspects();
                LockSupport.parkNanos(Math.min(step(), TIDY_EVERY.toNanos()));
            } catch (CancellationException ended) {
                return;
            } catch (IOException | RuntimeException e) {
                failed(e);
            }
        }
    }

    private synchronized void failed(Exception why) {
        log.error("scrubbing or repairing failed", why);
        if (report.getState() == State.RUNNING) report.setState(State.FAILED).setFailure(String.valueOf(why.getMessage()));
        // Its step may be half done.
        pass = null;
    }

    /// Makes a step of the pass if one is due. Returns the nanoseconds until the next one.
    private long step() throws IOException {
        Pass current;
        long began = System.nanoTime();
        synchronized (this) {
            if (!suspects.isEmpty()) return 0;
            if (report.getState() != State.RUNNING) return Long.MAX_VALUE;
            if (stepDueNanos - began > 0) return stepDueNanos - began;
            current = pass;
        }
        long before = movedBytes(current.progress());
        boolean more = current.step();
        synchronized (this) {
            if (current != pass) return 0;
            long bytes = Math.max(STEP_BYTES_MIN, movedBytes(current.progress()) - before);
            stepDueNanos = began + TimeUnit.SECONDS.toNanos(bytes) / report.getRateBytesPerSecond();
            long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - countedNanos);
            countedNanos += TimeUnit.MILLISECONDS.toNanos(millis);
            report.setProgress(current.progress()).setRunningMillis(report.getRunningMillis() + millis);
            if (more) return 0;
            pass = null;
            report.setState(State.FINISHED).setFinishedSec(Instant.now().getEpochSecond())
                    .getProgressBuilder().setTotalBytes(current.progress().getDoneBytes());
        }
        repair.forgetCopies();
        log.info("the scrub has read {} files; {} places are damaged", current.progress().getFiles(), unrepaired(save()));
        return 0;
    }

    private static long movedBytes(ScrubProgress progress) {
        return progress.getDoneBytes() + progress.getDefragmentedBytes();
    }

    private synchronized void retryRepairs() {
        for (var one : damage.values()) {
            if (one.getKind() == Damage.Kind.DATA_BLOCK && !isRepaired(one)) suspects.add(Suspect.of(one));
        }
    }

    private void examineSuspects() {
        List<Suspect> blocks;
        synchronized (this) {
            blocks = new ArrayList<>(suspects);
            suspects.clear();
        }
        if (blocks.isEmpty()) return;
        for (var block : blocks) examined(block, repair.examine(block.ino, block.offset));
        repair.forgetCopies();
        save();
    }

    /// One step for those who ask: the condition does not end between a deleted file and the snapshots that still have its block.
    private synchronized void examined(Suspect block, List<Damage> left) {
        var places = left.stream().map(Place::of).toList();
        damage.values().removeIf(one -> one.getKind() == Damage.Kind.DATA_BLOCK && !isRepaired(one) && Suspect.of(one).equals(block)
                && !places.contains(Place.of(one)));
        left.forEach(this::found);
    }

    /// Deleting or overwriting a damaged file ends its entry, and so does deleting a snapshot. A new snapshot has the live file's damage.
    private void reviewChangedFiles() {
        var listed = status().getDamageList();
        if (listed.isEmpty()) return;
        var snapshots = mount.snapshotNrs();
        if (!snapshots.isEmpty() && snapshots.getLast() > examinedSnapshot) {
            examinedSnapshot = snapshots.getLast();
            retryRepairs();
        }
        for (var one : listed) {
            if (one.getSnapshot() != 0 ? snapshots.contains(one.getSnapshot()) : !hasChanged(one)) continue;
            synchronized (this) {
                // A snapshot that is newer than the list above may have the block.
                if (one.getKind() == Damage.Kind.DATA_BLOCK && !isRepaired(one)) suspects.add(Suspect.of(one));
                else damage.remove(Place.of(one));
            }
        }
    }

    private boolean hasChanged(Damage live) {
        if (live.getIno() == 0 || live.getKind() == Damage.Kind.METADATA || isRepaired(live)) return false;
        try {
            return mount.get(tx -> Attributes.get(tx, live.getIno())).dataVersion != live.getDataVersion();
        } catch (Errno.Failure e) {
            return e.errno() == Errno.ESTALE;
        }
    }

    private synchronized void found(Damage one) {
        var place = Place.of(one);
        var known = damage.get(place);
        boolean isNew = known == null || isRepaired(known) != isRepaired(one);
        if (isRepaired(one) && one.getSnapshot() == 0) {
            repaired.increment();
            log.warn("{}", describe(one));
        } else if (isNew) {
            log.atLevel(isRepaired(one) ? Level.WARN : Level.ERROR).log("{}", describe(one));
        }
        if (known == null && !isRepaired(one) && !hasRoomFor(one)) damage.values().removeIf(Scrubber::isRepaired);
        if (known != null || hasRoomFor(one)) damage.put(place, one);
        else if (!isRepaired(one)) report.setDamageUnlisted(report.getDamageUnlisted() + 1);
    }

    /// Many snapshots of one damaged file do not crowd out the live files, and every damaged snapshot is named.
    private boolean hasRoomFor(Damage one) {
        boolean live = one.getSnapshot() == 0;
        return damage.values().stream().filter(other -> (other.getSnapshot() == 0) == live).count() < LISTED_MAX
                || damage.values().stream().noneMatch(other -> other.getSnapshot() == one.getSnapshot());
    }

    // ---- the saved state

    /// After a repair: takes the live volume's damaged metadata blocks out of a stopped node's report.
    public static void forgetMetadataDamage(Path stateFile) throws IOException {
        var report = load(stateFile);
        var left = report.getDamageList().stream().filter(one -> one.getKind() != Damage.Kind.METADATA || one.getSnapshot() != 0).toList();
        if (left.size() < report.getDamageCount()) write(stateFile, report.toBuilder().clearDamage().addAllDamage(left).build());
    }

    private static void write(Path stateFile, ScrubReport report) throws IOException {
        FileTree.replace(stateFile, stateFile.getFileName() + ".new", (Json.pretty(report) + "\n").getBytes(StandardCharsets.UTF_8));
    }

    private static ScrubReport load(Path file) {
        if (!Files.exists(file)) return ScrubReport.getDefaultInstance();
        try {
            return Json.read(Files.readString(file), ScrubReport.newBuilder()).build();
        } catch (IOException e) {
            log.warn("cannot read {} ({}); the next scrub starts from the beginning", file, e.getMessage());
            return ScrubReport.getDefaultInstance();
        }
    }

    private ScrubReport save() {
        synchronized (saving) {
            var status = status();
            if (status.equals(saved)) return status;
            try {
                write(stateFile, status);
                saved = status;
            } catch (IOException e) {
                log.warn("cannot write {} ({}); after a restart the scrub repeats some of its work", stateFile, e.getMessage());
            }
            return status;
        }
    }
}
