package dev.cairn.quorum.server.replication;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.GatesWanted;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.JournalPoints;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.Incarnations;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.map.VerificationState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Puts owned devices out and in, and fences mounts at their gates.
///
///     in --[its node is silent, has restarted or reports a failure; a mount or a fence waits for it]--> out --[its gate has risen]--> in
///
/// A gate refuses calls under older versions of the map, and confirms a version when no such call is running. Nobody calls a device under
/// a version in which it is out. So when a device comes in, no call that was abandoned can land any more. A mount that is given up hears
/// of no newer version, so it is fenced when each device has confirmed one or is out.
public final class DeviceDesk {
    private static final Logger LOG = LoggerFactory.getLogger(DeviceDesk.class);
    /// A device that mounts wait for stays out for so long, and twice as long each time that this happens again soon.
    private static final Duration HOLD_MIN = Duration.ofSeconds(5);
    private static final Duration HOLD_MAX = Duration.ofMinutes(5);
    /// A gate that has not confirmed a fence by then has a call that hangs, or does not hear the server.
    private static final Duration FENCE_MAX = Duration.ofSeconds(5);
    /// An image of a device that is younger than this may pass for the device.
    private static final Duration GENERATION_EVERY = Duration.ofSeconds(5);

    /// Times are counted in ticks, so that a pause of the server is nobody's silence.
    private static final class Watch {
        long gateVersion;
        boolean busy;
        boolean prompt;
        /// Until then the device counts as needed. Finding that out visits all chunks, and every waiting mount asks.
        long neededUntilTick;
        long heldUntilTick;
        long holdTicks;
        long generationAtTick;
        /// The count of `writes` that the noted generation covers, and that the generation which has been asked for will cover.
        long generationWrites;
        long askedWrites;
    }

    /// @param version the first one that the mount cannot know
    private record Fence(long version, long sinceTick) {}

    private final NodeTable nodes;
    private final ServerState state;
    private final LongPredicate works;
    private final MapDesk maps;
    private final DeviceFaults faults;
    private final Duration tick;
    private final LongSupplier unixSeconds;
    private final Map<Integer, Watch> watches = new HashMap<>();
    /// By rid of a mount that is given up.
    private final Map<Long, Fence> fences = new HashMap<>();
    /// The rids with which the term has begun.
    private final Set<Long> formerMounts;
    private long gateVersion;
    private long ticks;
    private boolean hasHeardADisk;
    /// Begins at 1, for the last commits of the former term.
    private long writes = 1;

    DeviceDesk(ServerState state, MapDesk maps, NodeTable nodes, ServerSettings settings, LongPredicate works, LongSupplier unixSeconds) {
        this.state = state;
        this.works = works;
        this.maps = maps;
        this.unixSeconds = unixSeconds;
        tick = settings.tick();
        faults = new DeviceFaults(state, tick);
        this.nodes = nodes;
        formerMounts = Set.copyOf(state.mounts().keySet());
    }

    private Watch watch(VolumeDevice device) {
        return watches.computeIfAbsent(device.getNr(), _ -> new Watch());
    }

    private List<VolumeDevice> ownedAndIn() {
        return maps.map().devices().stream().filter(device -> ChunkMap.isOwned(device) && Availability.isIn(device)).toList();
    }

    /// Whether no disk has been reported in this term, although disks keep the journal. A mount that has lived through a failover
    /// need not wait for the first report.
    public boolean lacksAllDisks(long rid) {
        return !hasHeardADisk && maps.map().devices().stream().anyMatch(VolumeDevice::getJournalReady)
                && (!formerMounts.contains(rid) || ownedAndIn().isEmpty());
    }

    public void expectNoReports() {
        hasHeardADisk = true;
    }

    /// A commit, a merge or a copy job relies on something that it has written.
    public void written() {
        writes++;
    }

    public void tick(DecisionDraft draft) {
        ticks++;
        faults.tick(unixSeconds.getAsLong());
        for (var device : ownedAndIn()) {
            if (nodes.isOut(device)) {
                putOut(draft, device, "its node is silent");
            } else if (fences.values().stream().anyMatch(
                    fence -> watch(device).gateVersion < fence.version && ticks - fence.sinceTick > FENCE_MAX.dividedBy(tick))) {
                putOut(draft, device, "it has not confirmed a fence");
            }
        }
        refuseOutdatedReads();
    }

    /// A slow or sleeping reader would read a dropped copy's place. The gates refuse that, so nobody has to wait for it or evict it.
    private void refuseOutdatedReads() {
        long version = maps.dropThatReadersLack();
        if (version > 0 && maps.map().hasOwnedDevices()) {
            gateVersion = Math.max(gateVersion, version);
            if (ownedAndIn().stream().allMatch(device -> watch(device).gateVersion >= version)) {
                maps.gated(version);
            }
        }
    }

    public void processEnded(DecisionDraft draft, List<ProcessEnded.Node> ended) {
        for (var device : ownedAndIn()) {
            if (ended.stream().anyMatch(node -> node.getId().equals(device.getNodeId())
                    && node.getIncarnation() == device.getNodeIncarnation())) {
                putOut(draft, device, "its node has ended");
            }
        }
    }

    /// A mount has waited too long for these. A device that has the only copy of something stays in, because all would wait for it then.
    /// So does a busy one: its writers have to slow down, or their data would lack a copy.
    /// A client that waits for a prompt device has only its own link to blame.
    public void slow(DecisionDraft draft, List<Integer> numbers, boolean ofClient) {
        for (var device : numbers.isEmpty() ? List.<VolumeDevice>of() : ownedAndIn()) {
            var watch = watch(device);
            if (!numbers.contains(device.getNr()) || watch.busy || (ofClient && watch.prompt) || ticks < watch.neededUntilTick) {
                continue;
            }
            if (maps.map().isNeeded(device.getNr())) {
                watch.neededUntilTick = ticks + maps.map().chunkCount() / PlacementDesk.CHUNKS_PER_TICK;
            } else {
                boolean again = watch.holdTicks > 0 && ticks - watch.heldUntilTick < HOLD_MAX.dividedBy(tick);
                watch.holdTicks = again ? Math.min(2 * watch.holdTicks, HOLD_MAX.dividedBy(tick)) : HOLD_MIN.dividedBy(tick);
                watch.heldUntilTick = ticks + watch.holdTicks;
                failed(draft, device, "it has not answered a mount");
            }
        }
    }

    /// A copy job could not write to the device. The device stays in unless it is faulted, because it can still be read.
    void refusedWrite(DecisionDraft draft, int nr, String why) {
        ownedAndIn().stream().filter(device -> device.getNr() == nr).findFirst()
                .flatMap(device -> faults.failed(device, unixSeconds.getAsLong())).ifPresent(lost -> putOutFaulted(draft, lost, why));
    }

    private void failed(DecisionDraft draft, VolumeDevice device, String why) {
        faults.failed(device, unixSeconds.getAsLong())
                .ifPresentOrElse(lost -> putOutFaulted(draft, lost, why), () -> putOut(draft, device, why));
    }

    private void putOutFaulted(DecisionDraft draft, VolumeDevice lost, String why) {
        putOut(draft, lost, "it keeps failing: " + why);
    }

    private void putOut(DecisionDraft draft, VolumeDevice device, String why) {
        if (Availability.isIn(device)) {
            LOG.warn("{} is out, because {}", ChunkIo.describe(device), why);
        }
        maps.change(draft, DeviceTransitions.putOut(device, why, maps.nextVersion(), unixSeconds.getAsLong()));
    }

    public GatesWanted heard(DecisionDraft draft, DevicesHeard report) {
        // What a clone cannot reach must not get its original expelled.
        if (report.getDevicesCount() == 0 || report.getDevicesList().stream().anyMatch(heard -> known(heard.getDevice()).isPresent())) {
            nodes.misses(report.getNodeId(), report.getUnreachedList());
        }
        var wanted = GatesWanted.newBuilder();
        var admitted = new ArrayList<Integer>();
        var generations = new TreeMap<Integer, Long>();
        for (var heard : report.getDevicesList()) {
            known(heard.getDevice()).ifPresent(device -> {
                if (heard.getDevice().getOpening() == device.getOpening() || admits(draft, device, heard, wanted)) {
                    follow(draft, device, heard, generations);
                    reserveJournalArea(draft, maps.map().device(device.getNr()), heard.getDevice());
                    admitted.add(device.getNr());
                }
            });
        }
        if (!generations.isEmpty()) {
            var change = ChunkMapDelta.newBuilder();
            generations.forEach((nr, generation) -> change.addDevices(
                    maps.map().device(nr).toBuilder().setGeneration(generation).setUseCount(maps.map().device(nr).getUseCount() + 1)));
            maps.change(draft, change);
        }
        admitted.forEach(nr -> addGate(wanted, maps.map().device(nr)));
        return wanted.build();
    }

    private void addGate(GatesWanted.Builder wanted, VolumeDevice device) {
        var watch = watch(device);
        boolean stores = Availability.isIn(device) && watch.generationWrites != writes
                && ticks - watch.generationAtTick >= GENERATION_EVERY.dividedBy(tick);
        if (stores && watch.askedWrites == watch.generationWrites) {
            watch.askedWrites = writes;
        }
        wanted.addGatesBuilder().setUuid(device.getUuid()).setNr(device.getNr()).setVersion(Math.max(gateVersion, device.getSinceVersion()))
                .setStoreGeneration(stores).setStamp(JournalPoints.stamp(state, device)).setFormat(state.format())
                .setFarLabelByte(JournalArea.farLabelByte(device));
    }

    private boolean admits(DecisionDraft draft, VolumeDevice device, DevicesHeard.Device heard, GatesWanted.Builder wanted) {
        var rule = HistoryRule.of(state);
        // A node before version 0.6 leaves the generation out.
        var points = heard.getPointsList().stream()
                .map(point -> point.toBuilder().setStoredGeneration(heard.getDevice().getGeneration()).build()).toList();
        if (!rule.refused(points).isEmpty()) {
            keepOut(draft, device, "it has changes that the journal lacks");
            wanted.addGatesBuilder().setUuid(device.getUuid()).setNr(device.getNr()).setRefused(true);
            return false;
        }
        // The disk may be a drill's original, unless another one backs the journal or an operator has given up all others.
        var others = maps.map().devices().stream()
                .filter(other -> other.getNr() != device.getNr() && Removal.of(other) != Removal.ABANDONED).toList();
        if (points.stream().anyMatch(rule::isStale) && !others.isEmpty()
                && others.stream().noneMatch(other -> Availability.isIn(other) && watch(other).gateVersion > 0)) {
            keepOut(draft, device, "it is from another time than the journal, and no disk that is up to date is in");
            return false;
        }
        return true;
    }

    private void keepOut(DecisionDraft draft, VolumeDevice device, String why) {
        if (!why.equals(device.getWhyOut())) {
            putOut(draft, device, why);
        }
    }

    /// For a disk of version 0.3, or of a pair. [PlacementDesk] has the copies moved that lie there.
    private void reserveJournalArea(DecisionDraft draft, VolumeDevice device, VolumeDevice reported) {
        if (device.getJournalBytes() == 0 && reported.getJournalBytes() > 0) {
            maps.change(draft, ChunkMapDelta.newBuilder().addDevices(
                    device.toBuilder().setEndByte(reported.getEndByte()).setJournalBytes(reported.getJournalBytes())));
        }
    }

    private Optional<VolumeDevice> known(VolumeDevice reported) {
        return maps.map().devices().stream().filter(device -> device.getUuid().equals(reported.getUuid())
                && !reported.getNodeId().isEmpty() && !isClone(device, reported)).findFirst();
    }

    /// A node at another place has a clone of the device while the owner reports it, and is not listened to. An older clone would cost
    /// the device its copies, so that one is refused also while only the owner's mount is heard.
    private boolean isClone(VolumeDevice device, VolumeDevice reported) {
        // The record of a new volume's disk has no address yet.
        boolean elsewhere = !device.getNodeId().equals(reported.getNodeId())
                || (device.getOpening() != 0 && !device.getLinkAddress().equals(reported.getLinkAddress()))
                || Incarnations.areCopies(device.getNodeIncarnation(), reported.getNodeIncarnation());
        return elsewhere && (Availability.isIn(device) || !nodes.isOut(device) || (reported.getGeneration() < device.getGeneration()
                && state.mounts().values().stream().anyMatch(mount -> mount.nodeId.equals(device.getNodeId())
                        && mount.nodeIncarnation == device.getNodeIncarnation() && works.test(mount.rid))));
    }

    /// @param generations gets the device's new one, so that all disks of a report share one version of the map
    private void follow(DecisionDraft draft, VolumeDevice device, DevicesHeard.Device heard, Map<Integer, Long> generations) {
        var reported = heard.getDevice();
        var watch = watch(device);
        hasHeardADisk = true;
        nodes.heardDisk(device.getNr(), reported.getNodeId());
        watch.busy = heard.getBusy();
        watch.prompt = heard.getPrompt();
        if (reported.getOpening() != device.getOpening()) {
            watch.gateVersion = 0;
            openedAnew(draft, device, heard);
            return;
        }
        watch.gateVersion = Math.max(watch.gateVersion, heard.getGateVersion());
        if (!heard.getFailure().isEmpty()) {
            if (Availability.isIn(device) && !(heard.getStalled() && maps.map().isNeeded(device.getNr()))) {
                failed(draft, device, heard.getFailure());
            }
        } else if (nodes.isExpelled(device.getNodeId())) {
            var why = nodes.reason(device.getNodeId());
            if (!why.equals(device.getWhyOut())) {
                putOut(draft, device, why);
            }
        } else if (Availability.isOut(device)) {
            boolean risen = watch.gateVersion >= Math.max(gateVersion, device.getSinceVersion());
            boolean held = ticks < watch.heldUntilTick || faults.isFaulted(device);
            if (risen && (!held || maps.map().isNeeded(device.getNr()))) {
                maps.change(draft, DeviceTransitions.bringIn(device, maps.nextVersion()));
            }
        } else if (reported.getGeneration() > device.getGeneration()) {
            watch.generationAtTick = ticks;
            watch.generationWrites = watch.askedWrites;
            generations.put(device.getNr(), reported.getGeneration());
        }
    }

    /// The new opening enters the map while the device is out, so each mount knows of it before the gate lets that mount in.
    private void openedAnew(DecisionDraft draft, VolumeDevice device, DevicesHeard.Device heard) {
        var reported = heard.getDevice();
        // A disk that is added again brings the count of its former record.
        long useCount = heard.getPointsList().stream().mapToLong(JournalPoint::getDiskUseCount).reduce(device.getUseCount(), Math::max);
        boolean oldImage = reported.getGeneration() < device.getGeneration();
        putOut(draft, device.toBuilder().setOpening(reported.getOpening()).setGeneration(reported.getGeneration())
                .setNodeId(reported.getNodeId()).setNodeIncarnation(reported.getNodeIncarnation()).setHost(reported.getHost())
                .setLinkAddress(reported.getLinkAddress()).setLinkPort(reported.getLinkPort()).setPath(reported.getPath())
                .setMedium(reported.getMedium()).setDrive(reported.getDrive()).setUseCount(useCount + 1).build(),
                oldImage ? "it is older than it was" : faults.isFaulted(device) ? device.getWhyOut() : "its node has just opened it");
        if (oldImage) {
            LOG.warn("{} is an older image of itself, and is written anew once its partners are verified", ChunkIo.describe(device));
            outdated(draft, device.getNr(), _ -> true);
        } else if (heard.getPointsList().stream().anyMatch(JournalPoint::getGivenUp)) {
            // Most of its blocks are sound, so they do not yield to a device that may be as bad or never come back.
            outdated(draft, device.getNr(), other -> Availability.isIn(other) && !VerificationState.of(other).suspectsAll());
        } else if (heard.getPointsList().stream().anyMatch(JournalPoint::getLabelLost)) {
            maps.change(draft, DeviceTransitions.suspect(maps.map().device(device.getNr())));
        }
    }

    /// The device's copies miss whatever a trusted device has. The rest is left to the checksums.
    private void outdated(DecisionDraft draft, int nr, Predicate<VolumeDevice> isTrusted) {
        maps.markOutdated(draft, nr);
        var map = maps.map();
        var change = ChunkMapDelta.newBuilder().addDevices(DeviceTransitions.suspect(map.device(nr)));
        for (var chunk : Stream.of(Role.values()).flatMap(space -> map.chunks(space).stream()).toList()) {
            var others = chunk.copies().stream().filter(copy -> copy.device() != nr && isTrusted.test(map.device(copy.device()))).toList();
            chunk.copies().stream().filter(copy -> copy.device() == nr)
                    .forEach(copy -> change.addMissed(ChunkMap.message(copy, map.heldByAny(others, chunk.blocks()).toList())));
        }
        maps.change(draft, change);
    }

    // ---- fencing

    /// Whether no owned device takes a call of this mount any more. The mount has to be given up. The first question raises the gates.
    public boolean refuses(DecisionDraft draft, long rid) {
        if (!maps.map().hasOwnedDevices()) {
            return true;
        }
        if (!fences.containsKey(rid)) {
            maps.change(draft, ChunkMapDelta.newBuilder());
            gateVersion = maps.map().version();
            fences.put(rid, new Fence(gateVersion, ticks));
        }
        return ownedAndIn().stream().allMatch(device -> watch(device).gateVersion >= fences.get(rid).version);
    }

    /// The mounts whose fences have been asked for.
    public List<Long> fencing() {
        return fences.keySet().stream().sorted().toList();
    }

    public void drop(long rid) {
        fences.remove(rid);
    }
}
