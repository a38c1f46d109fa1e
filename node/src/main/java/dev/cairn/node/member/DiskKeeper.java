package dev.cairn.node.member;

import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceHealth;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Disk;
import dev.cairn.block.DiskActivity;
import dev.cairn.block.DiskIdentity;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.DiskStamp;
import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.GatesWanted;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.Member;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeDevice.Medium;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.server.persistence.DiskEvidence;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps one of the node's disks open, on a thread of its own, so that a disk that hangs holds up nothing else.
///
///     not open --> open, gate closed --the server names a version--> serving --a flush fails--> failed --after a rest--> not open
final class DiskKeeper {
    private static final Logger LOG = LoggerFactory.getLogger(DiskKeeper.class);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(500);
    private static final Duration PROBE_EVERY = Duration.ofSeconds(10);
    /// For a disk that shows no progress. Mounts that wait report such a disk sooner.
    private static final Duration STALLED_AFTER = Duration.ofSeconds(20);
    /// A disk without error recovery control tries a sector for minutes. One that takes longer is dead, and goes out with a last copy too.
    private static final Duration DEAD_AFTER = Duration.ofMinutes(5);
    /// Once an hour.
    private static final int PROBES_PER_LABEL = 360;
    /// A disk that has failed rests for so long, and twice as long each further time.
    private static final Duration REST_MIN = Duration.ofSeconds(5);
    private static final Duration REST_MAX = Duration.ofMinutes(5);
    /// Stands for a boot area that was seen to change. Zeros there, as after `sgdisk --zap-all`, do not make the copies sound again.
    private static final int OVERWRITTEN = -1;

    /// What all disks of the node have in common.
    ///
    /// @param paths of all of them: the kernel may give disks each other's names
    /// @param mark  of the node's slot, which each disk follows; empty before there is one
    /// @param news  runs when the server should hear of the disk at once
    record Surroundings(long fsid, Optional<QuorumSlot> slot, Supplier<List<Path>> paths, Supplier<Optional<SlotMark>> mark,
            Runnable news) {}

    /// The disk from one time that it is opened until it is closed.
    static final class Opening {
        final long id = new SecureRandom().nextLong() | 1;
        final Disk disk;
        final Path path;
        final String serial;
        final long endByte;
        private final Medium medium;
        private final String drive;
        private volatile long generation;
        private volatile long wantedGeneration;
        private volatile long gateVersion;
        private volatile String failure;
        /// What the disk said when it was opened.
        private volatile List<JournalPoint> points = List.of();
        /// Nothing is written before the server has admitted the disk. The node's own journal may lag, and pass a drill's original.
        private volatile boolean admitted;
        private volatile boolean refused;
        private volatile Optional<JournalPoint> wantedStamp = Optional.empty();
        private volatile boolean stamped;
        private volatile int wantedFormat;
        private volatile long farLabelByte;
        private volatile long keptFarLabelByte;
        /// The label or the stamp is only at the disk's end.
        private volatile boolean startIsLost;
        /// The [Disk#bootAreaChecksum] at the opening. Empty once a read has failed, because each further one could stall the disk.
        private OptionalInt bootArea = OptionalInt.empty();
        /// The label has at least this format.
        private volatile int format = Formats.V4;
        /// Guarded by the keeper.
        private long askedVersion;
        private volatile Optional<SlotMark> mark = Optional.empty();

        private Opening(Disk disk, Path path, long endByte) {
            this.disk = disk;
            this.path = path;
            serial = DiskSearch.isUnstable(path) ? DiskSearch.serial(path) : "";
            this.endByte = endByte;
            medium = DiskIdentity.medium(path);
            drive = DiskIdentity.sharedDrive(path);
        }

        boolean isAdmitted() {
            return admitted && !startIsLost;
        }

        boolean serves() {
            return gateVersion > 0 && failure == null;
        }

        void fail(DeviceException why) {
            if (failure == null) {
                LOG.error("a disk has failed, and is opened again after a while: {}", why.getMessage());
                failure = why.getMessage();
            }
        }
    }

    final UUID uuid;
    final DeviceGate gate;
    /// Done when the disk is open, or has been tried in vain.
    final CompletableFuture<Void> tried = new CompletableFuture<>();
    /// Where the disk was last.
    private volatile Path path;
    /// The search passes over a clone, which may be somebody's backup.
    private volatile String serial;
    /// The [Disk#bootAreaChecksum] with which the server has last admitted the disk. With any other, the copies have to be verified.
    private volatile int admittedBootArea;
    private final Surroundings node;
    private final Worker worker;
    /// Whether the worker waits for its next probe. The disk's reports wake it earlier if there is work.
    private final AtomicBoolean sleeps = new AtomicBoolean();
    private Duration rest = REST_MIN;
    private volatile Opening opening;
    private volatile String notOpen;
    private volatile boolean missing;
    /// Whoever empties a disk under its running node may still be at work, so only a start or a command takes that disk back.
    private volatile boolean acceptsFarLabel = true;
    /// The latest [#probe], so that a disk that hangs costs one thread.
    private volatile CompletableFuture<Boolean> lostItsPath = CompletableFuture.completedFuture(false);
    private volatile DeviceHealth.Ongoing probing;
    private volatile Optional<DiskActivity> activity = Optional.empty();
    /// Guarded by this.
    private boolean gateShut;

    DiskKeeper(Member.Disk recorded, Path path, Surroundings node, ActorSystem<?> system) {
        uuid = MemberFile.uuid(recorded);
        this.path = path;
        serial = recorded.getSerial();
        admittedBootArea = recorded.getBootAreaChecksum();
        this.node = node;
        gate = DeviceGate.start(system, new ReopenedDevice(path.toString(), () -> opening));
        gate.requireMap(DeviceCall.ANY_MAP);
        worker = new Worker("disk " + path, LOOK_AGAIN, this::openAndTend).endingWith(gate::close);
    }

    void start() {
        worker.start();
    }

    private void openAndTend() {
        probing = new DeviceHealth.Ongoing(path + ": opening it", System.nanoTime());
        var open = open();
        probing = null;
        missing = open == null;
        tried.complete(null);
        if (open == null) {
            worker.pause(REST_MIN);
            return;
        }
        try {
            tend(open);
        } finally {
            worker.pause(rest);
            rest = rest.multipliedBy(2).compareTo(REST_MAX) < 0 ? rest.multipliedBy(2) : REST_MAX;
            shut(open);
        }
    }

    /// Null when no path leads to the disk.
    private Opening open() {
        String why;
        try {
            return openAt(DiskSearch.locate(path, uuid, serial));
        } catch (DeviceException e) {
            why = e.getMessage();
        }
        for (var other : node.paths.get().stream().filter(one -> !one.equals(path)).toList()) {
            try {
                return openAt(other);
            } catch (DeviceException e) {
                LOG.debug("the disk of {} is not at {} either: {}", path, other, e.getMessage());
            }
        }
        if (!why.equals(notOpen)) {
            LOG.error("a disk cannot be opened, and is tried again: {}", why);
        }
        notOpen = why;
        return null;
    }

    private Opening openAt(Path at) throws DeviceException {
        activity = DiskActivity.of(at);
        var disk = Disk.open(at, node.fsid);
        try {
            var bootArea = disk.bootAreaChecksum();
            if (bootArea.orElse(admittedBootArea) != admittedBootArea && disk.hasLabelOf(uuid)) {
                admittedBootArea = OVERWRITTEN;
            }
            var part = Optional.of(disk.part()).filter(found -> found.uuid().equals(uuid))
                    .orElseThrow(() -> new DeviceException("%s: is not disk %s, which this node had there".formatted(at, uuid)));
            boolean labelLost = disk.hasLostLabel();
            if (labelLost && !acceptsFarLabel) {
                throw new DeviceException(at + ": has lost its label while it was in use. If that was a mistake, 'cairn restart --state "
                        + "STATE' takes the disk back with its contents");
            }
            var open = new Opening(disk, at, part.bytes());
            var stamp = DiskStamp.ofDisk(disk.device(), node.fsid);
            open.generation = stamp.generation();
            open.startIsLost = labelLost || disk.generation() != stamp.generation();
            open.mark = readMark(disk);
            open.bootArea = bootArea;
            stamp.point().ifPresent(disk::stampWith);
            boolean overwritten = labelLost || admittedBootArea == OVERWRITTEN;
            // Reading a replica takes a hard disk seconds, and a stamp is enough to refuse.
            open.points = points(open, stamp.point().filter(point -> point.getSource() == JournalPoint.Source.STAMP).isEmpty()).stream()
                    .map(point -> overwritten ? point.toBuilder().setLabelLost(true).build() : point).toList();
            acceptsFarLabel = false;
            synchronized (this) {
                gateShut = false;
                opening = open;
            }
            path = at;
            serial = open.serial;
            notOpen = null;
            node.news.run();
            return open;
        } catch (DeviceException | RuntimeException e) {
            disk.close();
            throw e;
        }
    }

    private List<JournalPoint> points(Opening open, boolean withReplica) {
        return DiskEvidence.read(open.disk.device(), MemberFile.bytes(uuid),
                withReplica ? List.of(JournalArea.ofDisk(open.endByte)) : List.of(), node.fsid).points();
    }

    /// What the disk says of its history; nothing while it is not open.
    List<JournalPoint> points(boolean withReplica) {
        return Optional.ofNullable(opening).map(open -> withReplica ? points(open, true) : open.points).orElse(List.of());
    }

    /// The disk's points, if the server has refused it.
    List<JournalPoint> refused() {
        return Optional.ofNullable(opening).filter(open -> open.refused).map(open -> open.points).orElse(List.of());
    }

    private Optional<SlotMark> readMark(Disk disk) {
        try {
            return node.slot.isEmpty() ? Optional.empty() : SlotMark.read(disk.device(), node.fsid, node.slot.get());
        } catch (DeviceException e) {
            LOG.warn("the slot's mark cannot be read, and is written anew: {}", e.getMessage());
            return Optional.empty();
        }
    }

    /// Returns when the disk has failed, or the node ends.
    private void tend(Opening open) {
        long probedNanos = System.nanoTime();
        long probes = 0;
        while (!worker.isClosed() && open.failure == null) {
            if (!open.admitted) {
                worker.pause(LOOK_AGAIN);
                continue;
            }
            probing = new DeviceHealth.Ongoing(open.path + ": a probe", System.nanoTime());
            try {
                admittedBootArea = open.bootArea.orElse(admittedBootArea);
                if (open.startIsLost) {
                    open.disk.restoreFromFarLabel();
                    open.startIsLost = false;
                }
                stampOnce(open);
                followFormat(open);
                open.keptFarLabelByte = open.stamped ? open.farLabelByte : 0;
                open.disk.keepFarLabelAt(open.keptFarLabelByte);
                followMark(open);
                long wanted = Math.max(open.wantedGeneration, open.generation);
                boolean due = System.nanoTime() - probedNanos > PROBE_EVERY.toNanos();
                if (wanted > open.generation || due) {
                    requireSameBootArea(open);
                    open.disk.advanceGeneration(open.generation, wanted);
                    open.generation = wanted;
                }
                if (due && probes++ % PROBES_PER_LABEL == 0) {
                    open.disk.repairLabel();
                }
                probedNanos = due ? System.nanoTime() : probedNanos;
            } catch (DeviceException e) {
                open.fail(e);
            }
            probing = null;
            boolean isIdle = !hasWork(open);
            sleeps.set(isIdle);
            worker.pause(isIdle ? PROBE_EVERY.minusNanos(System.nanoTime() - probedNanos) : LOOK_AGAIN);
            sleeps.set(false);
        }
    }

    private boolean hasWork(Opening open) {
        return open.failure != null || !open.stamped || open.wantedGeneration > open.generation || open.wantedFormat > open.format
                || open.farLabelByte != open.keptFarLabelByte || !node.mark.get().or(() -> open.mark).equals(open.mark);
    }

    /// A partitioner can write to a disk that is open. The next opening finds out what it has left there.
    private void requireSameBootArea(Opening open) throws DeviceException {
        var now = open.bootArea.isPresent() ? open.disk.bootAreaChecksum() : open.bootArea;
        if (now.isPresent() && !now.equals(open.bootArea)) {
            admittedBootArea = OVERWRITTEN;
            throw new DeviceException(open.path + ": another program has written to its first sectors");
        }
        open.bootArea = now;
    }

    int admittedBootArea() {
        return admittedBootArea;
    }

    /// The stamp has to be durable before any write counts, and a range flush would leave it out.
    private void stampOnce(Opening open) throws DeviceException {
        var stamp = open.wantedStamp;
        if (open.stamped || stamp.isEmpty()) {
            return;
        }
        open.disk.requireGeneration(open.generation);
        new DiskStamp(open.generation, stamp).write(open.disk.device(), node.fsid);
        open.disk.device().flush();
        open.stamped = true;
        node.news.run();
    }

    private static void followFormat(Opening open) throws DeviceException {
        int wanted = open.wantedFormat;
        if (wanted > open.format) {
            open.disk.raiseFormat(wanted);
            open.format = wanted;
        }
    }

    /// The state directory may come back from a backup, and only the disks can show that.
    private void followMark(Opening open) throws DeviceException {
        var mark = node.mark.get();
        if (mark.isPresent() && !mark.equals(open.mark) && (open.mark.isEmpty() || hasTurn())) {
            // A mark on an emptied disk would keep it from being taken as a blank one.
            open.disk.requireGeneration(open.generation);
            mark.get().write(open.disk.device(), node.fsid, node.slot.orElseThrow());
            open.mark = mark;
        }
    }

    /// A mark costs a busy disk two seeks, and the furthest one counts. So the node's disks take turns.
    private boolean hasTurn() {
        var paths = node.paths.get();
        int place = paths.indexOf(path);
        return place < 0 || place == Math.floorMod(System.nanoTime() / LOOK_AGAIN.toNanos(), paths.size());
    }

    private void shut(Opening open) {
        CompletableFuture<Void> drained;
        synchronized (this) {
            gateShut = true;
            drained = gate.requireMap(DeviceCall.ANY_MAP).toCompletableFuture();
        }
        // The actor may have ended with the node, and then never answers.
        while (!worker.isClosed() && !drained.isDone()) {
            worker.pause(LOOK_AGAIN);
        }
        notOpen = open.failure;
        opening = null;
        open.disk.close();
    }

    /// For a disk that is missing or has failed: tries it at this path, at once.
    void lookAt(Path other) {
        acceptsFarLabel = true;
        serial = "";
        path = other;
        worker.wake();
    }

    /// Ends the rest of a failed disk, and waits until it has been opened anew or is known to be gone.
    void reopen(Duration within) {
        var failed = opening;
        if (failed != null && failed.failure != null) {
            new Poll(within, LOOK_AGAIN).until(() -> {
                var now = opening;
                if (failed.equals(now)) {
                    worker.wake();
                }
                return now == null ? missing : !failed.equals(now);
            });
        }
    }

    /// Says why the disk could not be closed and opened again now. A disk may answer reads from its cache, and hang on a flush.
    Optional<String> probe(Duration within) {
        var open = opening;
        if (lostItsPath.isDone()) {
            if (open == null || open.failure != null) {
                return Optional.empty();
            }
            // The gate reports a failed flush.
            var flush = gate.ask(new DeviceCall(new DeviceUser(0, 0), new DeviceOperation.Flush(), Duration.ZERO));
            lostItsPath = flush.handleAsync((_, failed) -> {
                var _ = open.disk.generation();
                return failed == null && !open.disk.isAtItsPath();
            }, Threads.each("cairn-disk-probe"));
        }
        if (!Threads.await(lostItsPath, within)) {
            return Optional.of(path + " does not answer; if the disk is dead, detach it");
        }
        return Optional.of(path + " no longer leads to the disk that the node has open; bring that name back")
                .filter(_ -> lostItsPath.join());
    }

    boolean isOpenAt(Path other) {
        var open = opening;
        return open != null && Disk.areSame(open.path, other);
    }

    /// Null while the disk is not open.
    Opening opening() {
        return opening;
    }

    Optional<SlotMark> mark() {
        return Optional.ofNullable(opening).flatMap(open -> open.mark);
    }

    /// Why the disk cannot be used.
    Optional<String> trouble() {
        return failure().or(() -> stalled(Optional.ofNullable(probing)));
    }

    /// As [#trouble], without the waits that may still end well.
    Optional<String> failure() {
        var open = opening;
        return Optional.ofNullable(open == null ? notOpen : open.failure);
    }

    private Optional<String> stalled(Optional<DeviceHealth.Ongoing> call) {
        return call.filter(one -> one.lasts().compareTo(STALLED_AFTER) > 0 && !gate.health().excuses(one, System.nanoTime()))
                .map(one -> one.what() + " has had no answer");
    }

    /// @param self has the fields about the node
    Optional<DevicesHeard.Device> report(VolumeDevice self) {
        if (activity.filter(DiskActivity::hasAdvanced).isPresent()) {
            gate.noteProgress();
        }
        if (Optional.ofNullable(opening).filter(this::hasWork).isPresent() && sleeps.getAndSet(false)) {
            worker.wake();
        }
        return Optional.ofNullable(opening).map(open -> DevicesHeard.Device.newBuilder()
                .setDevice(JournalArea.ofDisk(open.endByte).reserve(self.toBuilder()).setUuid(MemberFile.bytes(uuid))
                        .setPath(open.path.toString()).setFirstByte(Disk.GUARD_BYTES).setOpening(open.id).setGeneration(open.generation)
                        .setMedium(open.medium).setDrive(open.drive))
                .addAllPoints(open.gateVersion == 0 ? open.points : List.of())
                .setBusy(gate.health().isBusy(System.nanoTime()))
                .setPrompt(gate.health().oldest().stream().allMatch(call -> call.lasts().toSeconds() == 0))
                .setStalled(open.failure == null && Stream.concat(Stream.ofNullable(probing), gate.health().oldest().stream())
                        .allMatch(call -> call.lasts().compareTo(DEAD_AFTER) < 0))
                .setGateVersion(open.gateVersion).setFailure(trouble().or(() -> stalled(gate.health().oldest())).orElse("")).build());
    }

    /// An answer counts only for the opening that was reported: mounts must know of a new one before its gate lets them in.
    synchronized void follow(VolumeDevice reported, GatesWanted.Gate wanted) {
        var open = opening;
        if (open == null || gateShut || open.id != reported.getOpening()) {
            return;
        }
        open.farLabelByte = wanted.getFarLabelByte();
        open.refused = wanted.getRefused();
        open.admitted = !wanted.getRefused();
        open.wantedFormat = Math.min(wanted.getFormat(), Formats.NEWEST);
        boolean stores = wanted.getStoreGeneration() && open.wantedGeneration <= reported.getGeneration();
        if (wanted.hasStamp() && (stores || open.wantedStamp.isEmpty())) {
            open.disk.stampWith(wanted.getStamp());
            open.wantedStamp = Optional.of(wanted.getStamp());
        }
        if (wanted.hasStamp() && !open.stamped && open.askedVersion == 0) {
            // The gate stays closed until the disk says which history writes to it.
            if (open.failure == null) {
                worker.wake();
            }
            return;
        }
        if (stores) {
            // With a mere count, a disk that returns after an old image has stood in for it would look newer than that image.
            open.wantedGeneration = Math.max(reported.getGeneration() + 1, Instant.now().getEpochSecond());
        }
        long version = wanted.getVersion();
        if (version > open.askedVersion) {
            open.askedVersion = version;
            gate.requireMap(version).thenRun(() -> {
                open.gateVersion = Math.max(open.gateVersion, version);
                node.news.run();
            });
        }
    }

    /// Returns at once; see [#awaitClosed].
    void close() {
        worker.close();
    }

    void awaitClosed(Duration within) {
        if (!worker.close(within)) {
            LOG.warn("{} does not answer, and stays open until it does", path);
        }
    }
}
