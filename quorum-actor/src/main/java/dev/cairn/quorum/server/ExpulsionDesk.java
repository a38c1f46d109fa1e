package dev.cairn.quorum.server;

import dev.cairn.chunks.ChunkMap;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.SlotId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// **Expels** one of two machines that cannot reach each other, until they can. Its devices stay out and its mounts get no answers, so it
/// is silent like a dead machine. Otherwise each would wait for the other's devices, with locks that all mounts need.
///
/// Soft state, which follows from the slots' latest reports.
final class ExpulsionDesk {
    /// Slots report each second.
    private static final Duration REPORT_COUNTS_FOR = Duration.ofSeconds(4);

    private record Report(SlotId slot, String nodeId, Set<SlotId> cutFrom, long atTick) {
        boolean isCutFrom(Report other) {
            return cutFrom.contains(other.slot) || other.cutFrom.contains(slot);
        }
    }

    /// Of two machines, the one with the earlier rank stays. An expulsion only lowers a rank, so the choice does not swing.
    private enum Rank { NEEDED, DEVICES_IN, DEVICES_OUT, NO_DEVICES, SILENT }

    private final MapDesk maps;
    private final long reportTicks;
    private final Map<SlotId, Report> reports = new TreeMap<>();
    /// Stand-ins for the slots that others name in a cut, and that send no report themselves.
    private final Map<SlotId, Report> unheard = new TreeMap<>();
    /// For each expelled node, the slot that stays in its place.
    private final Map<String, SlotId> expelled = new HashMap<>();
    private long ticks;

    ExpulsionDesk(MapDesk maps, Duration tick) {
        this.maps = maps;
        reportTicks = REPORT_COUNTS_FOR.dividedBy(tick);
    }

    void heard(SlotsHeard heard) {
        var slot = SlotId.of(heard.getSelf());
        var cutFrom = heard.getCutFromList().stream().map(SlotId::of).collect(Collectors.toSet());
        reports.put(slot, new Report(slot, heard.getSelf().getNodeId(), cutFrom, ticks));
        // A slot that is cut off from the server reports only when it has a relay, and its devices must not come in first.
        heard.getCutFromList().stream().filter(other -> !other.getNodeId().isEmpty()).forEach(
                other -> unheard.put(SlotId.of(other), new Report(SlotId.of(other), other.getNodeId(), Set.of(), ticks)));
    }

    void tick() {
        ticks++;
        reports.values().removeIf(report -> ticks - report.atTick > reportTicks);
        unheard.values().removeIf(report -> ticks - report.atTick > reportTicks || reports.containsKey(report.slot));
        expelled.clear();
        if (!maps.map().hasOwnedDevices()) {
            return;
        }
        var inCuts = Stream.concat(reports.values().stream(), unheard.values().stream())
                .filter(report -> !report.cutFrom.isEmpty() || reports.values().stream().anyMatch(report::isCutFrom))
                .sorted(Comparator.comparing(this::rank)).toList();
        var staying = new ArrayList<Report>();
        var leaving = new HashSet<Integer>();
        for (var machine : inCuts) {
            var rival = staying.stream().filter(machine::isCutFrom).findFirst();
            leaving.addAll(devices(machine));
            if (rival.isPresent() && !maps.map().areNeeded(leaving)) {
                expelled.put(machine.nodeId, rival.get().slot);
            } else {
                leaving.removeAll(devices(machine));
                staying.add(machine);
            }
        }
    }

    private Set<Integer> devices(Report machine) {
        return maps.map().devices().stream().filter(device -> ChunkMap.isOwned(device) && device.getNodeId().equals(machine.nodeId))
                .map(VolumeDevice::getNr).collect(Collectors.toSet());
    }

    private Rank rank(Report machine) {
        if (unheard.containsKey(machine.slot)) {
            return Rank.SILENT;
        }
        var devices = devices(machine);
        if (devices.isEmpty()) {
            return Rank.NO_DEVICES;
        }
        if (maps.map().areNeeded(devices)) {
            return Rank.NEEDED;
        }
        return devices.stream().allMatch(nr -> maps.map().device(nr).getOut()) ? Rank.DEVICES_OUT : Rank.DEVICES_IN;
    }

    boolean isExpelled(String nodeId) {
        return expelled.containsKey(nodeId);
    }

    /// Why the devices of an expelled node are out.
    String reason(String nodeId) {
        return "its machine is expelled until it reaches slot " + expelled.get(nodeId).nr();
    }
}
