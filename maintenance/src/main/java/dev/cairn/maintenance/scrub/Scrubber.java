package dev.cairn.maintenance.scrub;

import static dev.cairn.maintenance.scrub.DamageList.isRepaired;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.BadBlock;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.data.KnownDamage;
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
import dev.cairn.proto.UncheckedBlocks;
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
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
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
    /// For so long a search for the owners of blocks keeps the repairer from its other work.
    private static final Duration SEARCH_SLICE = Duration.ofSeconds(1);
    /// How often the state is saved, and damaged files are looked at for whether they have been replaced.
    private static final Duration TIDY_EVERY = Duration.ofSeconds(5);
    /// A bucket may be back, or a cold object thawed.
    private static final Duration RETRY_EVERY = Duration.ofHours(1);
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(5);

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
    private final BlockChecker checker;
    private final Worker checking = new Worker("block-check", TEND_EVERY, this::tendCheck);
    private final Object saving = new Object();
    private ScrubReport saved;
    private volatile boolean closed;
    private volatile boolean rereadsChangedFiles;

    // Only the repairer uses these.
    /// The damaged blocks have been looked for in the snapshots up to this one.
    private int examinedSnapshot;
    /// The bad blocks that a live file seemed to have at the last look, although only snapshots were listed.
    private Set<Long> strayBlocks = Set.of();
    private DamageList.Wanted wanted;
    private OwnerSearch search;
    private long tidiedNanos = System.nanoTime();
    private long retriedNanos = tidiedNanos;

    // Guarded by this.
    private final Verifications verifications;
    private final DamageList damage;
    /// Data blocks that wait to be examined.
    private final SequencedSet<FileBlock> suspects = new LinkedHashSet<>();
    private final Deque<BadBlock.OfRun> suspectRuns = new ArrayDeque<>();
    private Pass pass;
    private boolean reviewing;
    private long devicesIn = Long.MAX_VALUE;
    private long scheduledSinceSeconds;

    private Scrubber(MountClient client, BooleanSupplier readOnly, Path stateFile, MeterRegistry meters, String node,
            Function<VolumeDevice, CompletionStage<Link>> links) {
        this.client = client;
        mount = new ScrubView(client, readOnly);
        repair = new Repair(mount, this::servedByTiers);
        unwritten = new UnwrittenExtents(mount);
        this.stateFile = stateFile;
        saved = load(stateFile);
        damage = new DamageList(saved);
        rereadsChangedFiles = saved.getRereadsChangedFiles() || (saved.getDisksCount() > 0 && !saved.hasBlockCheck());
        handover = new FindingsHandover(mount, node, this, saved.equals(ScrubReport.getDefaultInstance()));
        scheduledSinceSeconds = saved.getScheduledSinceSec();
        sweeps = new Sweeps(mount);
        around = new DiskPass.Surroundings(node, mount, sweeps, links, new RateLimit(System.nanoTime()), tender::wake,
                Sweeps.SERVICE, () -> rereadsChangedFiles);
        checker = new BlockChecker(new DiskPass.Surroundings(node, mount, sweeps, links, new RateLimit(System.nanoTime()), checking::wake,
                Sweeps.CHECK_SERVICE, () -> false), this::newInspection, saved.getBlockCheck(), this::save);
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
        scrubber.reexamine(DamageList::isBadBlock);
        scrubber.repairer.start();
        scrubber.checking.start();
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
                rereadsChangedFiles = false;
                damage.beginScrub();
            }
            reexamine(DamageList::isBadBlock);
            // The known damage is looked at first, so that the scrub does not end with entries that no longer hold.
            reviewing = !suspects.isEmpty();
            pass.resume(bytesPerSecond);
        }
        repairer.wake();
        tender.wake();
        return save();
    }

    private Inspection newInspection() {
        return new Inspection(mount, repair, this::inspected);
    }

    /// A snapshot may have a live file's block in another file, of which a tier has a copy.
    private synchronized void inspected(Damage one) {
        found(one);
        if (one.getSnapshot() == 0 && DamageList.isBadBlock(one)) {
            damage.want(one);
            repairer.wake();
        }
    }

    public ScrubReport stop() {
        synchronized (this) {
            pass.stop();
        }
        return save();
    }

    public synchronized ScrubReport status() {
        return damage.addTo(pass.status()).addAllVerifications(verifications.states()).setScheduledSinceSec(scheduledSinceSeconds)
                .setBlockCheck(checker.state()).setRereadsChangedFiles(rereadsChangedFiles).build();
    }

    public UncheckedBlocks uncheckedBlocks() {
        return checker.unchecked();
    }

    /// @param isChosen       this node checks the blocks that files have received unread
    /// @param hasOlderWriter see [ScrubSchedule#hasOlderWriter]
    public synchronized void checkBlocks(boolean isChosen, boolean hasOlderWriter) {
        checker.isChosen = isChosen;
        rereadsChangedFiles |= hasOlderWriter;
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
                adopted(block, repair.examine(block.getIno(), block.getOffset()));
            } catch (Errno.Failure _) {
                mount.requireWorking();
                places++;
            }
        }
        if (places > 0 || findings.getUnlistedBlocksCount() > 0) {
            start(0, true);
            synchronized (this) {
                damage.inherit(places, KnownDamage.unlisted(findings));
            }
        }
        save();
    }

    /// The block may have gone to another file while no node had it listed.
    private synchronized void adopted(ScrubFindings.Block block, List<Damage> left) {
        if (block.hasBlock()) {
            damage.add(Damage.newBuilder().setIno(block.getIno()).setOffset(block.getOffset()).setBlock(block.getBlock())
                    .setWhat("another node has found block %d bad".formatted(block.getBlock())).build());
        }
        examined(new FileBlock(block.getIno(), block.getOffset()), left);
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
        if (suspects.size() + suspectRuns.size() >= DamageList.LISTED_MAX) return;
        switch (block) {
            case BadBlock.OfRun run -> suspectRuns.add(run);
            case BadBlock.OfFile(long ino, long offset, var what) -> {
                // A snapshot's bad block stays bad after a repair, so each read reports it again. Such a report is a duplicate if
                // it has the same description, which includes the block's address. A repaired live block is a new suspect.
                boolean isKnown = damage.owned(one -> DamageList.isBadBlock(one) && FileBlock.of(one).equals(new FileBlock(ino, offset)))
                        .stream().anyMatch(one -> one.getSnapshot() == 0 || one.getWhat().equals(what));
                if (!isKnown) suspects.add(new FileBlock(ino, offset));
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
        passes.addAll(checker.close());
        checking.close();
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
            searchOwners();
            for (var run = nextSuspectRun(); run != null; run = nextSuspectRun()) newInspection().inspectInSnapshots(run);
        } finally {
            endReview();
        }
        handover.step();
    }

    private void tendCheck() {
        if (!checker.step()) checking.sleepAfterStep(TEND_IDLE_EVERY);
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
        if (isComplete(pass.status())) damage.completeScrub();
        return pass.status().getState() != before.getState()
                || !versions(verifications.states()).equals(versions(before.getVerificationsList()));
    }

    private static List<Long> versions(List<DiskScrub> verifications) {
        return verifications.stream().map(DiskScrub::getVerifyVersion).toList();
    }

    private void retryRepairs() {
        reexamine(one -> DamageList.isBadBlock(one) && !isRepaired(one));
    }

    private synchronized void reexamine(Predicate<Damage> which) {
        owned(which).forEach(one -> suspects.add(FileBlock.of(one)));
    }

    private synchronized List<Damage> owned(Predicate<Damage> which) {
        return damage.owned(which);
    }

    private List<Damage> servedByTiers(long block) {
        return owned(one -> DamageList.isServedByTier(one) && one.hasBlock() && one.getBlock() == block);
    }

    private synchronized BadBlock.OfRun nextSuspectRun() {
        return suspectRuns.poll();
    }

    private void examineSuspects() {
        List<FileBlock> blocks;
        synchronized (this) {
            blocks = new ArrayList<>(suspects);
            suspects.clear();
        }
        examine(blocks);
    }

    private void examine(List<FileBlock> blocks) {
        if (blocks.isEmpty()) return;
        repair.forgetCopies();
        for (var block : blocks) examined(block, repair.examine(block.ino(), block.offset()));
        repair.forgetCopies();
        save();
    }

    /// One step for those who ask: the condition does not end between a deleted file and the snapshots that still have its block.
    private synchronized void examined(FileBlock block, List<Damage> left) {
        left.forEach(this::found);
        damage.examined(block.ino(), block.offset(), left);
    }

    /// Lists all owners of the blocks that the list wants.
    private void searchOwners() {
        if (search == null) {
            synchronized (this) {
                wanted = damage.takeWanted();
            }
            if (wanted.blocks().isEmpty()) return;
            search = new OwnerSearch(mount, wanted.blocks());
            // The search waits for all mounts to commit, and restores have to know of the damage before.
            handover.step();
        }
        for (long endNanos = System.nanoTime() + SEARCH_SLICE.toNanos(); search.step(); ) {
            if (System.nanoTime() - endNanos > 0) {
                repairer.wake();
                return;
            }
        }
        var listed = owned(DamageList::isBadBlock).stream().map(FileBlock::of).collect(Collectors.toSet());
        examine(search.found.stream().filter(owner -> !listed.contains(owner)).toList());
        // An owner in a snapshot may have led to a tier's copy.
        examine(owned(one -> one.getSnapshot() == 0 && DamageList.isBadBlock(one) && wanted.blocks().contains(one.getBlock(), 1)
                && servedByTiers(one.getBlock()).stream().anyMatch(other -> other.getIno() != one.getIno()))
                .stream().map(FileBlock::of).toList());
        search = null;
        synchronized (this) {
            damage.searched(wanted);
            // Snapshots share a block that has been repaired in its place.
            reexamine(one -> one.getSnapshot() != 0 && DamageList.isBadBlock(one) && wanted.blocks().contains(one.getBlock(), 1)
                    && !owned(other -> !DamageList.isBadBlock(other) && other.hasBlock() && other.getBlock() == one.getBlock()).isEmpty());
        }
        save();
        repairer.wake();
    }

    /// Deleting or overwriting a damaged file ends its entry, and so does deleting a snapshot. A new snapshot has the live file's damage.
    private void reviewChangedFiles() {
        var listed = owned(_ -> true);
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
                if (one.getKind() == Damage.Kind.DATA_BLOCK && !isRepaired(one)) suspects.add(FileBlock.of(one));
                else damage.disown(one);
            }
        }
        reviewStrayBlocks();
    }

    /// A live file may have got a block that is listed only for snapshots: by move-blocks, or by a restore that knew nothing of it.
    private void reviewStrayBlocks() {
        var bad = owned(one -> DamageList.isBadBlock(one) && one.hasBlock());
        var blocks = new ExtentSet();
        bad.forEach(one -> blocks.include(new Extent(one.getBlock(), 1)));
        bad.stream().filter(one -> one.getSnapshot() == 0).forEach(one -> blocks.exclude(new Extent(one.getBlock(), 1)));
        mount.keptAmong(blocks.toList()).forEach(blocks::exclude);
        var stray = bad.stream().filter(one -> blocks.contains(one.getBlock(), 1)).toList();
        synchronized (this) {
            stray.stream().filter(one -> !strayBlocks.contains(one.getBlock())).forEach(damage::want);
        }
        strayBlocks = stray.stream().map(Damage::getBlock).collect(Collectors.toSet());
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
        boolean isNew = damage.add(one);
        if (isRepaired(one) && one.getSnapshot() == 0) {
            repaired.increment();
            log.warn("{}", describe(one));
        } else if (isNew) {
            log.atLevel(isRepaired(one) ? Level.WARN : Level.ERROR).log("{}", describe(one));
        }
        // Restores on other machines go by the record that the repairer writes.
        if (isNew) repairer.wake();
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
