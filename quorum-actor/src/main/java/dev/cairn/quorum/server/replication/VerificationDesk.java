package dev.cairn.quorum.server.replication;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.server.decision.BackgroundWorkers;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.VerificationState;
import dev.cairn.replication.planner.DropRule;
import dev.cairn.replication.planner.RebuildTargets;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Has copies held against their checksums: new ones, suspect ones, and those that stay while another one leaves. Only mounts know the
/// checksums, so the desk names a node in the device's record, and that node's scrubber answers.
final class VerificationDesk {
    /// Shorter than the time for which a pass waits for another fragment's device.
    private static final long SKIPPED_AFTER_SECONDS = 20;

    private final ServerState state;
    private final MapDesk maps;
    private final CopyDesk copies;
    private final LongPredicate works;
    private final LongSupplier unixSeconds;
    /// By rid of the mounts that have spoken in this term, whether their version can verify.
    private final Map<Long, Boolean> able = new HashMap<>();
    private Set<Integer> awaiting = Set.of();

    VerificationDesk(ServerState state, MapDesk maps, CopyDesk copies, LongPredicate works, LongSupplier unixSeconds) {
        this.state = state;
        this.maps = maps;
        this.copies = copies;
        this.works = works;
        this.unixSeconds = unixSeconds;
    }

    /// To be called after the damage in the same message has entered the map.
    void heard(DecisionDraft draft, long rid, FollowMap follow) {
        able.merge(rid, follow.getVerifies(), Boolean::logicalOr);
        for (var pass : follow.getVerifiedList()) {
            var device = maps.map().device(pass.getDevice());
            if (device != null && pass.getVersion() != 0 && pass.getVersion() == device.getVerifyVersion()) {
                maps.change(draft, DeviceTransitions.endPass(device,
                        !pass.getIncomplete() && !mayMissRestoredBlocks(device) && !state.claims().hasClaimWithoutSnapshot()));
            }
        }
    }

    /// False while all mounts run version 0.3. Copies are then dropped unverified, as that version does.
    boolean isPossible() {
        var rids = state.writers().keySet();
        return maps.map().hasOwnedDevices() && (rids.isEmpty() || rids.stream().anyMatch(rid -> able.getOrDefault(rid, true)));
    }

    boolean awaits(int deviceNr) {
        return awaiting.contains(deviceNr);
    }

    DropRule dropRule() {
        return new DropRule(maps.map(), unixSeconds.getAsLong());
    }

    /// To be called for a chunk whose leaving copies go. What they have not waited for is verified afterwards.
    void dropping(DecisionDraft draft, Chunk chunk) {
        // A rebuilt copy has the bytes of its source, so its own pass also shows that source's rot. The sources lie on nearly all disks.
        if (RebuildTargets.areFew(maps.map(), 1) && chunk.staying().stream().map(copy -> maps.map().device(copy.device()))
                .anyMatch(VerificationState::isRebuildTarget)) {
            return;
        }
        chunk.staying().stream().map(copy -> maps.map().device(copy.device()))
                .filter(Availability::isIn)
                .filter(device -> VerificationState.of(device) != VerificationState.VERIFIED && !VerificationState.of(device).suspectsAll())
                .forEach(device -> maps.change(draft, DeviceTransitions.suspect(device)));
    }

    void tick(DecisionDraft draft) {
        var map = maps.map();
        able.keySet().retainAll(state.mounts().keySet());
        map.devices().stream().map(VolumeDevice::getNr).toList().forEach(nr -> followPartners(draft, map.device(nr)));
        requestDeferred(draft);
        awaiting = new HashSet<>();
        if (isPossible() && !map.chunksWithLeavingCopies().isEmpty()) {
            map.chunksWithLeavingCopies().stream().map(dropRule()::unverified).forEach(awaiting::addAll);
        }
        map.devices().stream().filter(device -> VerificationState.of(device).suspectsAll() && isPossible())
                .forEach(device -> awaiting.add(device.getNr()));
        // Repair comes first, and a pass beside it would make the disks seek.
        boolean mayBegin = !awaiting.isEmpty() && !copies.hasWork();
        var nodes = new BackgroundWorkers(state, works.and(rid -> able.getOrDefault(rid, true))).all().stream()
                .map(rid -> state.mounts().get(rid).nodeId).toList();
        var change = ChunkMapDelta.newBuilder();
        for (var device : map.devices()) {
            boolean asked = VerificationState.of(device).isRunning();
            if ((VerificationState.of(device).hasBegun() && mayBeSkipped(device)) || (asked && mayMissRestoredBlocks(device))) {
                change.addDevices(DeviceTransitions.resetVerification(device));
            } else if (!awaits(device.getNr())) {
                if (asked) {
                    change.addDevices(DeviceTransitions.resetVerification(device));
                }
            } else if (Availability.isIn(device) && (asked || (mayBegin && copies.hasFilled(device.getNr())))) {
                verifier(device, nodes).filter(node -> !node.equals(device.getVerifier())).ifPresent(node -> change.addDevices(
                        DeviceTransitions.assignPass(device, node, maps.nextVersion())));
            }
        }
        if (change.getDevicesCount() > 0) {
            maps.change(draft, change);
        }
    }

    /// Asks for the passes that jobs for an outdated device have put off. A pass that is pending may still withhold further jobs, and
    /// each new request would withhold them again.
    private void requestDeferred(DecisionDraft draft) {
        var deferred = maps.map().devices().stream().filter(VerificationState::hasDeferredPass).map(DeviceTransitions::suspect).toList();
        boolean pending = maps.map().devices().stream()
                .anyMatch(device -> VerificationState.of(device).suspectsAll() && Availability.isIn(device));
        if (!deferred.isEmpty() && !pending && !copies.hasWork()) {
            maps.change(draft, ChunkMapDelta.newBuilder().addAllDevices(deferred));
        }
    }

    /// The devices that share chunks with an outdated one are verified before repair copies from them. They also take over from a
    /// device that stays out during its pass, which may have stood for their fragments.
    private void followPartners(DecisionDraft draft, VolumeDevice device) {
        var map = maps.map();
        if (device.getOutdated() != VolumeDevice.Outdated.CURRENT
                && (!isPossible() || map.missing().keySet().stream().noneMatch(copy -> copy.device() == device.getNr()))) {
            maps.change(draft, DeviceTransitions.markCurrent(device));
        } else if (device.getOutdated() == VolumeDevice.Outdated.NOTICED && Availability.isIn(device)) {
            verifyPartners(draft, DeviceTransitions.awaitPartners(device), _ -> true);
        } else if (VerificationState.of(device) == VerificationState.VERIFYING_ALL && staysOut(device)) {
            verifyPartners(draft, device, Chunk::hasFragments);
        }
    }

    private void verifyPartners(DecisionDraft draft, VolumeDevice device, Predicate<Chunk> which) {
        var map = maps.map();
        var change = ChunkMapDelta.newBuilder().addDevices(DeviceTransitions.suspect(device));
        Stream.of(Role.values()).flatMap(space -> map.chunks(space).stream()).filter(chunk -> chunk.isOn(device.getNr())).filter(which)
                .flatMapToInt(Chunk::deviceNumbers).filter(nr -> nr != device.getNr()).distinct()
                .forEach(nr -> change.addDevices(DeviceTransitions.suspect(map.device(nr))));
        maps.change(draft, change);
    }

    private boolean mayMissRestoredBlocks(VolumeDevice device) {
        return state.claims().mayHaveHiddenBlocksFrom(device.getVerifyVersion());
    }

    private boolean staysOut(VolumeDevice device) {
        return maps.map().hasParity() && Availability.isOut(device)
                && unixSeconds.getAsLong() - device.getOutSinceUnixSeconds() >= SKIPPED_AFTER_SECONDS;
    }

    /// One device's pass reads all fragments of a chunk, and goes on without a device that stays out.
    private boolean mayBeSkipped(VolumeDevice device) {
        return staysOut(device)
                && maps.map().devices().stream()
                        .anyMatch(other -> other.getNr() != device.getNr() && VerificationState.of(other).isRunning());
    }

    /// The device's own node if that can, or else the one that has begun.
    private static Optional<String> verifier(VolumeDevice device, List<String> nodes) {
        return nodes.stream().max(Comparator.<String, Boolean>comparing(device.getNodeId()::equals)
                .thenComparing(device.getVerifier()::equals).thenComparing(Comparator.naturalOrder()));
    }
}
