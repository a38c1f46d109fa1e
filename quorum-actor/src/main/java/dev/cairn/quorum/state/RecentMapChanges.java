package dev.cairn.quorum.state;

import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.ChunkMap;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The last changes of the chunk map, so that a mount that is a little behind needs no whole map. It leaves out those that only change
/// generations, which no mount reads. A replay fills it, and no checkpoint has it.
@NullMarked
public final class RecentMapChanges {
    /// Beside the newest change.
    public static final int BYTES_MAX = 1 << 20;

    private final Deque<ChunkMapDelta> steps = new ArrayDeque<>();
    private long bytes;
    private long firstVersion;
    private long lastVersion;
    private long structuralVersion;

    public static VolumeDevice withoutGeneration(VolumeDevice device) {
        return device.toBuilder().clearGeneration().clearUseCount().build();
    }

    /// To be called before the map gets the delta.
    void add(ChunkMap map, ChunkMapDelta delta) {
        lastVersion = delta.getVersion();
        if (delta.getWhole()) {
            steps.clear();
            bytes = 0;
            firstVersion = lastVersion;
        } else if (!changesOnlyGenerations(map, delta)) {
            while (bytes > BYTES_MAX) {
                firstVersion = steps.getFirst().getVersion();
                bytes -= steps.removeFirst().getSerializedSize();
            }
            if (delta.toBuilder().clearVersion().clearCleared().build().getSerializedSize() > 0) {
                structuralVersion = lastVersion;
            }
            steps.addLast(delta);
            bytes += delta.getSerializedSize();
        }
    }

    private static boolean changesOnlyGenerations(ChunkMap map, ChunkMapDelta delta) {
        return delta.getDevicesCount() > 0 && delta.toBuilder().clearVersion().clearDevices().build().getSerializedSize() == 0
                && delta.getDevicesList().stream().allMatch(device -> map.device(device.getNr()) != null
                        && withoutGeneration(device).equals(withoutGeneration(map.device(device.getNr()))));
    }

    /// All later versions differ from this one only in generations.
    public long significantVersion() {
        return steps.isEmpty() ? firstVersion : steps.getLast().getVersion();
    }

    /// All later versions differ from this one only in generations, and in the progress of repair.
    public long structuralVersion() {
        return Math.max(firstVersion, structuralVersion);
    }

    /// The one delta from this version to the present one, if that is known.
    public Optional<ChunkMapDelta> since(long version) {
        return version < Math.max(1, firstVersion) || version >= lastVersion ? Optional.empty()
                : Optional.of(ChunkMapDelta.newBuilder().setFromVersion(version).setVersion(lastVersion)
                        .addAllSteps(steps.reversed().stream().takeWhile(step -> step.getVersion() > version).toList().reversed()).build());
    }
}
