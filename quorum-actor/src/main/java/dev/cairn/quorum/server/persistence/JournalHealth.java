package dev.cairn.quorum.server.persistence;

import dev.cairn.block.DeviceException;
import dev.cairn.block.FencedException;
import dev.cairn.block.UnreachableException;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.planner.Spread;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Remembers which disks have failed to take the journal, and says when too few have it. No clock, no I/O.
@NullMarked
final class JournalHealth {
    private static final Logger LOG = LoggerFactory.getLogger(JournalHealth.class);
    private static final Duration RETRY_AFTER = Duration.ofSeconds(5);
    private static final Duration TROUBLE_AFTER = Duration.ofSeconds(30);

    /// @param sinceVersion of the device; one that has come in again is tried at once
    private record Failure(long sinceVersion, long atNanos, String why) {}

    /// By device number.
    private final Map<Integer, Failure> failures = new TreeMap<>();
    /// The disks of machines on which some disk was unreachable.
    private final Map<Integer, Failure> presumed = new TreeMap<>();
    private long soundNanos;

    JournalHealth(long nowNanos) {
        soundNanos = nowNanos;
    }

    void noteFailure(ChunkMap map, VolumeDevice device, Throwable cause, long nowNanos) {
        var why = "%s does not take the journal: %s".formatted(ChunkIo.describe(device), cause.getMessage());
        boolean unreachable = cause instanceof UnreachableException;
        // The server is about to report a node that has ended or restarted.
        if (unreachable || cause instanceof FencedException || failures.containsKey(device.getNr())) {
            LOG.debug(why);
        } else {
            LOG.warn(why, cause instanceof DeviceException ? null : cause);
        }
        map.devices().stream().filter(other -> unreachable && other.getNodeIncarnation() == device.getNodeIncarnation())
                .forEach(other -> presumed.put(other.getNr(), new Failure(other.getSinceVersion(), nowNanos, why)));
        failures.put(device.getNr(), new Failure(device.getSinceVersion(), nowNanos, why));
    }

    boolean hasFailed(VolumeDevice device) {
        return failures.containsKey(device.getNr()) || presumed.containsKey(device.getNr());
    }

    /// @param needed too few other disks are left for the barrier
    boolean mayTry(VolumeDevice device, long nowNanos, boolean needed) {
        return !rests(failures, device, nowNanos) && (needed || !rests(presumed, device, nowNanos));
    }

    private static boolean rests(Map<Integer, Failure> among, VolumeDevice device, long nowNanos) {
        var failure = among.get(device.getNr());
        return failure != null && failure.sinceVersion == device.getSinceVersion() && nowNanos - failure.atNanos < RETRY_AFTER.toNanos();
    }

    /// Returns why too few disks have the journal. Disks that are out have a condition of their own, and those of version 0.3 must not
    /// hold up a rolling upgrade.
    ///
    /// @param written the disks whose replicas have a state of this term
    /// @param lacksAllDisks no disk takes the journal, and not for lack of room. That counts even if all are out
    Optional<String> review(ChunkMap map, List<VolumeDevice> written, boolean lacksAllDisks, long nowNanos) {
        written.forEach(device -> failures.remove(device.getNr()));
        written.forEach(device -> presumed.remove(device.getNr()));
        var possible = map.devices().stream().filter(device -> Availability.isIn(device) && device.getJournalBytes() > 0).toList();
        if (!lacksAllDisks && JournalPlacement.DOMAINS.stream()
                .allMatch(domain -> domains(map, written, domain) >= domains(map, possible, domain))) {
            soundNanos = nowNanos;
        }
        if (nowNanos - soundNanos < TROUBLE_AFTER.toNanos()) {
            return Optional.empty();
        }
        var why = possible.stream().map(device -> failures.get(device.getNr())).filter(Objects::nonNull).map(Failure::why).findFirst();
        return Optional.of(lacksAllDisks ? "no disk takes the journal, so commits may wait for one: " + why.orElse("all disks are out")
                : "too few disks have the journal: " + why.orElse("copies have yet to make room for it"));
    }

    /// Counts no further than the barrier needs.
    private static long domains(ChunkMap map, List<VolumeDevice> devices, Function<VolumeDevice, Object> domain) {
        return devices.stream().map(domain).distinct().limit(Spread.replicasMin(map.policy())).count();
    }
}
