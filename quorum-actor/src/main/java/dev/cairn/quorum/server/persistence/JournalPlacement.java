package dev.cairn.quorum.server.persistence;

import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.planner.Spread;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;

/// Chooses the disks for the replicas of the journal: one of each machine, and more where machines are too few. No clock, no I/O.
@NullMarked
final class JournalPlacement {
    /// The failure domains, the widest first.
    static final List<Function<VolumeDevice, Object>> DOMAINS = List.of(VolumeDevice::getNodeId, Spread::drive,
            device -> Spread.disk(device.getNr()));
    private static final int REPLICAS_MAX = 5;

    private JournalPlacement() {}

    /// A replica leaves a working disk only for a preferred one.
    ///
    /// @param mayBegin whether a new replica may begin on a disk now
    static List<VolumeDevice> choose(ChunkMap map, Predicate<VolumeDevice> hasReplica, Predicate<VolumeDevice> mayBegin,
            Predicate<VolumeDevice> hasFailed) {
        var candidates = map.devices().stream().filter(device -> device.getJournalReady() && Availability.isIn(device))
                .filter(hasReplica.or(mayBegin))
                .sorted(Comparator.comparing((VolumeDevice device) -> Removal.of(device).movesCopies())
                        .thenComparing(device -> hasFailed.test(device) || !Spread.isForMetadata(device, map.devices(), map.policy()))
                        .thenComparing(device -> !hasReplica.test(device))
                        .thenComparing(hasFailed::test)
                        .thenComparingLong(device -> -device.getJournalBytes())).toList();
        var chosen = new ArrayList<VolumeDevice>();
        addApart(chosen, candidates, VolumeDevice::getNodeId, REPLICAS_MAX);
        DOMAINS.forEach(domain -> addApart(chosen, candidates, domain, Spread.replicasMin(map.policy())));
        return chosen;
    }

    private static void addApart(List<VolumeDevice> chosen, List<VolumeDevice> candidates, Function<VolumeDevice, Object> domain, int max) {
        for (var device : candidates) {
            if (chosen.size() < max && chosen.stream().map(domain).noneMatch(domain.apply(device)::equals)) {
                chosen.add(device);
            }
        }
    }
}
