package dev.cairn.maintenance.scrub;

import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.Route;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.VerificationState;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Fragments can only be checked together, so one device's sweep reads all of a chunk's. This class says which, without I/O.
@NullMarked
final class FragmentLeaders {
    private final DiskScrub disk;
    /// The devices whose verifications have begun together with this one, and whether each covers all its chunks. A drop waits for
    /// all of them, so one pass can stand for the others.
    private final Map<Integer, Boolean> peers;

    FragmentLeaders(DiskScrub disk, ChunkMap map) {
        this.disk = disk;
        peers = map.devices().stream().filter(device -> device.getVerifyVersion() == disk.getVerifyVersion())
                .collect(Collectors.toMap(VolumeDevice::getNr, device -> VerificationState.of(device).suspectsAll()));
    }

    /// The copies that are read in the name of one, the lowest index first.
    static List<Copy> readWith(Copy leader, Route route) {
        return leader.isFragment() ? holders(route).filter(copy -> copy.k() == leader.k()).sorted(Comparator.comparingInt(Copy::index))
                .toList() : List.of(leader);
    }

    private static Stream<Copy> holders(Route route) {
        return Stream.concat(route.targets().stream(), route.away().stream()).map(Target::copy);
    }

    /// The route with each code's leader in place of its fragments, as if that were a replica.
    Route fold(Route route, ChunkMap map) {
        var chunk = map.chunkAt(route.space(), route.blocks().start());
        if (chunk == null || holders(route).noneMatch(Copy::isFragment)) {
            return route;
        }
        var targets = new ArrayList<>(route.targets().stream().filter(target -> !target.copy().isFragment()).toList());
        var away = new ArrayList<>(route.away().stream().filter(target -> !target.copy().isFragment()).toList());
        for (int k : chunk.copies().stream().filter(Copy::isFragment).map(Copy::k).distinct().toList()) {
            var leader = leader(chunk, k);
            if (route.targets().isEmpty() || Copy.areDecodable(readWith(leader, route))) {
                (route.targets().isEmpty() ? away : targets).add(new Target(leader, map.device(leader.device())));
            }
        }
        return new Route(route.version(), route.space(), route.blocks(), targets, away, route.complete());
    }

    /// Chunks on the same disks have the same leader, so that sweeps do not pull those disks' heads apart. The choice does not
    /// depend on what is out or missing, because the sweeps make it at different times. Nor does a drop change it, or each sweep
    /// could leave the chunk to another one. It changes when a move begins, and a verification then reads the chunk.
    private Copy leader(Chunk chunk, int k) {
        var ranked = Stream.concat(ranked(chunk.staying(), k), ranked(chunk.leaving(), k)).toList();
        return ranked.stream().filter(copy -> disk.getVerifyVersion() == 0 || verifies(copy, chunk)).findFirst().orElse(ranked.getFirst());
    }

    private static Stream<Copy> ranked(List<Copy> copies, int k) {
        var ranked = new ArrayList<>(copies.stream().filter(copy -> copy.k() == k).sorted().toList());
        Collections.rotate(ranked, new SplittableRandom(ranked.stream().map(Copy::device).toList().hashCode()).nextInt());
        return ranked.stream();
    }

    private boolean verifies(Copy copy, Chunk chunk) {
        var coversAll = peers.get(copy.device());
        return copy.device() == disk.getDevice()
                || (coversAll != null && !chunk.leaving().contains(copy) && (coversAll || !chunk.leaving().isEmpty()));
    }
}
