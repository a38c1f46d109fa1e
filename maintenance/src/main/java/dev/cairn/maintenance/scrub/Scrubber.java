package dev.cairn.maintenance.scrub;

import dev.cairn.block.BadBlock;
import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.link.Link;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.Damage;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubFindings;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.ScrubReport.State;
import dev.cairn.proto.ScrubReportOrBuilder;
import dev.cairn.proto.ScrubSummary;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.journal.FileTree;
import dev.cairn.replication.io.Urgency;
import dev.cairn.replication.map.Availability;
import dev.cairn.text.Json;
import dev.cairn.text.Redaction;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.util.RateLimit;
import dev.cairn.util.Worker;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/// Takes the orders for the scrub of one mount, and keeps the list of the damage that scrubs, verifications and readers have found.
/// A scrub that is running when the node ends goes on with the next mount.
///
/// Threads of its own do all reading and repairing without this monitor: orders are answered at once, also when a device hangs.
public final class Scrubber implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Scrubber.class);
    private static final Duration TEND_EVERY = Duration.ofMillis(250);
    private static final Duration TEND_IDLE_EVERY = Duration.ofSeconds(1);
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

    final Sweeps sweeps;
    private final MountClient client;
    private final DiskPass.Surroundings around;
    private final ScrubView mount;
    private final Repair repair;
    private final UnwrittenExtents unwritten;
    private final FindingsHandover handover;
    private final Path stateFile;
    private final Counter repaired;
    private final Worker repairer = new Worker("damage", TIDY_EVERY, this::work);
    /// Apart from the repairer, which may wait for a tier.
    private final Worker tender = new Worker("scrub", TEND_EVERY, this::tendPasses);
    private final Object saving = new Object();
    private ScrubReport saved;
    private volatile boolean closed;
    /// The damaged blocks have been looked for in the snapshots up to this one. Only the repairer uses these three.
    private int examinedSnapshot;
    private long tidiedNanos = System.nanoTime();
    private long retriedNanos = tidiedNanos;

    // Guarded by this.
    private final Verifications verifications;
    private final Map<Place, Damage> damage = new LinkedHashMap<>();
    /// Data blocks that wait to be examined.
    private final SequencedSet<Suspect> suspects = new LinkedHashSet<>();
    private final Deque<BadBlock.OfRun> suspectRuns = new ArrayDeque<>();
    private Pass pass;
    private boolean reviewing;
    private long devicesIn = Long.MAX_VALUE;
    private long unlisted;
    private long inherited;
    private long scheduledSinceSeconds;

    private Scrubber(MountClient client, BooleanSupplier readOnly, Path stateFile, MeterRegistry meters, String node,
            Function<VolumeDevice, CompletionStage<Link>> links) {
        this.client = client;
        mount = new ScrubView(client, readOnly);
        repair = new Repair(mount);
        unwritten = new UnwrittenExtents(mount);
        this.stateFile = stateFile;
        saved = load(stateFile);
        saved.getDamageList().forEach(one -> damage.put(Place.of(one), one));
        unlisted = saved.getDamageUnlisted();
        inherited = saved.getDamageInherited();
        handover = new FindingsHandover(mount, node, this, saved.equals(ScrubReport.getDefaultInstance()));
        scheduledSinceSeconds = saved.getScheduledSinceSec();
        sweeps = new Sweeps(mount);
        around = new DiskPass.Surroundings(node, mount, sweeps, links, new RateLimit(System.nanoTime()), tender::wake);
        pass = new Pass(around, this::newInspection, saved);
        verifications = new Verifications(around, this::newInspection, saved.getVerificationsList());
        repaired = Counter.builder("cairn.data.repaired.blocks").description("Damaged blocks replaced from a tier").register(meters);
    }

    /// Resumes the scrub that `stateFile` describes, if it was running.
    ///
    /// @param links to the node that owns a device
    public static Scrubber open(MountClient client, BooleanSupplier readOnly, Path stateFile, MeterRegistry meters,
                                String node, Function<VolumeDevice, CompletionStage<Link>> links) {
        var scrubber = new Scrubber(client, readOnly, stateFile, meters, node, links);
        Gauge.builder("cairn.damage", scrubber, self -> (double) unrepaired(self.status()))
                .description("Damaged blocks and files that this node has found and not repaired").register(meters);
        Gauge.builder("cairn.scrub.finished.timestamp.seconds", scrubber, self -> (double) self.status().getFinishedSec())
                .description("When this node last finished a scrub; 0: never").register(meters);
        scrubber.retryRepairs();
        scrubber.repairer.start();
        scrubber.tender.start();
        return scrubber;
    }

    /// Starts a pass, resumes a stopped one, or changes the rate of one that runs.
    ///
    /// @param bytesPerSecond 0: the rate of the pass that resumes, or the default
    /// @param fromBeginning  do not resume
    public ScrubReport start(long bytesPerSecond, boolean fromBeginning) {
        synchronized (this) {
            var last = pass.status();
            if (fromBeginning || last.getState() == State.NEVER_RUN || last.getState() == State.FINISHED) {
                pass.cancel();
                pass = new Pass(around, this::newInspection, ScrubReport.newBuilder().setProgress(ScrubProgress.getDefaultInstance())
                        .setStartedSec(Instant.now().getEpochSecond()).setFinishedSec(last.getFinishedSec()).build());
                unlisted = 0;
                damage.values().removeIf(one -> isRepaired(one) || one.getKind() != Damage.Kind.DATA_BLOCK);
            }
            retryRepairs();
            // The known damage is looked at first, so that the scrub does not end with entries that no longer hold.
            reviewing = !suspects.isEmpty();
            pass.resume(bytesPerSecond);
        }
        repairer.wake();
        tender.wake();
        return save();
    }

    private Inspection newInspection() {
        return new Inspection(mount, repair, this::found);
    }

    public ScrubReport stop() {
        synchronized (this) {
            pass.stop();
        }
        return save();
    }

    public synchronized ScrubReport status() {
        return pass.status().addAllDamage(damage.values()).setDamageUnlisted(unlisted).addAllVerifications(verifications.states())
                .setScheduledSinceSec(scheduledSinceSeconds).setDamageInherited(inherited).build();
    }

    /// @param isGone tells the nodes whose findings this one takes over; empty while that is another node's job
    public void inheritFrom(Optional<Predicate<String>> isGone) {
        handover.isGone = isGone.orElse(null);
    }

    /// The last complete scrub of this node, or of one whose findings it has taken over.
    public ScrubSummary recordedScrub() {
        return handover.lastScrub;
    }

    /// Examines the blocks again, because their files may have been restored since. A scrub has to find the other places.
    void adopt(ScrubFindings findings) {
        long places = findings.getOtherPlaces();
        for (var block : findings.getBlocksList()) {
            try {
                examined(new Suspect(block.getIno(), block.getOffset()), repair.examine(block.getIno(), block.getOffset()));
            } catch (Errno.Failure _) {
                mount.requireWorking();
                places++;
            }
        }
        if (places > 0) {
            start(0, true);
            synchronized (this) {
                inherited += places;
            }
        }
        save();
    }

    /// Whether the scrub has finished and has skipped nothing.
    public static boolean isComplete(ScrubReportOrBuilder report) {
        return report.getState() == State.FINISHED && report.getProgress().getAwayBlocks() == 0
                && report.getDisksList().stream().noneMatch(DiskScrub::hasSkippedFrom);
    }

    /// A volume that no scrub has read counts its days from the first such call.
    public synchronized void beginSchedule(long nowSeconds) {
        if (scheduledSinceSeconds == 0 || scheduledSinceSeconds > nowSeconds) scheduledSinceSeconds = nowSeconds;
    }

    /// Gives verification and compaction the urgency of the repair that the server reports.
    public void follow(CopiesReport report) {
        mount.chunks().setUrgency(Urgency.of(report));
    }

    private synchronized void suspect(BadBlock block) {
        if (suspects.size() + suspectRuns.size() >= LISTED_MAX) return;
        switch (block) {
            case BadBlock.OfRun run -> suspectRuns.add(run);
            case BadBlock.OfFile(long ino, long offset, var what) -> {
                // A snapshot's bad block stays bad after a repair, so each read reports it again. Such a report is a duplicate if
                // it has the same description, which includes the block's address. A repaired live block is a new suspect.
                boolean isKnown = damage.values().stream().filter(one -> one.getKind() == Damage.Kind.DATA_BLOCK)
                        .filter(one -> one.getIno() == ino && one.getOffset() == offset)
                        .anyMatch(one -> one.getSnapshot() == 0 ? !isRepaired(one) : one.getWhat().equals(what));
                if (!isKnown) suspects.add(new Suspect(ino, offset));
            }
        }
        repairer.wake();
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
        var passes = new ArrayList<DiskPass>();
        synchronized (this) {
            closed = true;
            passes.addAll(pass.cancel());
            passes.addAll(verifications.cancel());
        }
        tender.close();
        repairer.close();
        mount.close();
        try {
            long endNanos = System.nanoTime() + ENDS_WITHIN.toNanos();
            boolean ended = repairer.close(ENDS_WITHIN);
            for (var one : passes) ended &= one.join(Duration.ofNanos(endNanos - System.nanoTime()));
            if (!ended) log.warn("the scrub still waits for a device, a tier or the server; unmounting anyway");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        save();
    }

    // ---- on the threads

    private void work() throws DeviceException {
        try {
            long now = System.nanoTime();
            if (now - retriedNanos > RETRY_EVERY.toNanos()) {
                retriedNanos = now;
                retryRepairs();
            }
            if (now - tidiedNanos >= TIDY_EVERY.toNanos()) {
                tidiedNanos = now;
                save();
                sweeps.forgetUnused();
                if (status().getState() != State.RUNNING) repair.forgetCopies();
                reviewChangedFiles();
            }
            examineSuspects();
            for (var run = nextSuspectRun(); run != null; run = nextSuspectRun()) newInspection().inspectInSnapshots(run);
        } finally {
            endReview();
        }
        handover.step();
    }

    private synchronized void endReview() {
        reviewing &= !suspects.isEmpty();
    }

    private void tendPasses() {
        mount.chunks().takeBadBlocks().forEach(this::suspect);
        if (tend()) {
            save();
            repairer.wake();
        }
        if (isIdle()) tender.sleepAfterStep(TEND_IDLE_EVERY);
    }

    private synchronized boolean isIdle() {
        return verifications.isIdle() && pass.status().getState() != State.RUNNING;
    }

    /// Returns whether the scrub's state has changed, or a verification has begun.
    private synchronized boolean tend() {
        var chunks = mount.chunks();
        // Each registration of the mount has its own view of the chunks.
        chunks.findUnwrittenWith(unwritten::among);
        if (closed || chunks.isBehind()) return false;
        var devices = new TreeMap<Integer, VolumeDevice>();
        chunks.look(map -> List.copyOf(map.devices())).forEach(device -> devices.put(device.getNr(), device));
        long in = devices.values().stream().filter(Availability::isIn).count();
        // A device that has returned may have a good copy.
        if (in > devicesIn) retryRepairs();
        devicesIn = in;
        var before = status();
        verifications.tend(devices, unrepaired(before) > 0);
        if (!reviewing) pass.tend(devices, client.status().space());
        if (inherited > 0 && isComplete(pass.status())) inherited = 0;
        return pass.status().getState() != before.getState()
                || !versions(verifications.states()).equals(versions(before.getVerificationsList()));
    }

    private static List<Long> versions(List<DiskScrub> verifications) {
        return verifications.stream().map(DiskScrub::getVerifyVersion).toList();
    }

    private synchronized void retryRepairs() {
        for (var one : damage.values()) {
            if (one.getKind() == Damage.Kind.DATA_BLOCK && !isRepaired(one)) suspects.add(Suspect.of(one));
        }
    }

    private synchronized BadBlock.OfRun nextSuspectRun() {
        return suspectRuns.poll();
    }

    private void examineSuspects() {
        List<Suspect> blocks;
        synchronized (this) {
            blocks = new ArrayList<>(suspects);
            suspects.clear();
        }
        if (blocks.isEmpty()) return;
        repair.forgetCopies();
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
        else if (!isRepaired(one)) unlisted++;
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
