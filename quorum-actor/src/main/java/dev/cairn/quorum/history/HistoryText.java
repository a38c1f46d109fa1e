package dev.cairn.quorum.history;

import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.replication.map.ChunkMap;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Shows histories to the operator who has to choose between them.
@NullMarked
public record HistoryText(HistoryRule rule) {
    /// The journal's side, with the disks that are not among `others`.
    public String own(List<JournalPoint> others) {
        return describe(rule.name(), rule.journal().getEnd(), rule.journal().getDevicesList().stream()
                .filter(device -> !device.hasRecoveredAt() && others.stream().noneMatch(point -> point.getDisk().equals(device.getUuid())))
                .filter(ChunkMap::isOwned).map(device -> device.getHost() + ":" + device.getPath()).toList());
    }

    /// The histories of the points, each as of its furthest point.
    public String others(List<JournalPoint> points) {
        return points.stream().collect(Collectors.groupingBy(rule::name, TreeMap::new, Collectors.toList())).entrySet().stream()
                .map(side -> relation(side.getValue()) + describe(side.getKey(),
                        Collections.max(side.getValue(), Comparator.comparingLong(JournalPoint::getEventNr)),
                        side.getValue().stream().map(JournalPoint::getPath).toList())).collect(Collectors.joining(" and "));
    }

    private String relation(List<JournalPoint> side) {
        if (!rule.isInLineage(side.getFirst())) {
            return "";
        }
        return areAhead(side) ? "a later state of " : "another state of ";
    }

    /// Whether these points of the lineage continue the journal.
    public boolean areAhead(List<JournalPoint> points) {
        return points.stream().noneMatch(point -> rule.diverges(point) || rule.contains(point));
    }

    /// Both sides, as one sentence without its full stop.
    ///
    /// @param holder of the journal
    public String conflict(String holder, List<JournalPoint> refused) {
        return "%s has %s, but the disks have %s".formatted(holder, own(refused), others(refused));
    }

    /// Why a command stops, and how to go on with either side.
    public String refusal(String holder, List<JournalPoint> refused) {
        return conflict(holder, refused) + ". No disk has been changed. To keep what the disks have, start the node that had them last, "
                + "or stop all nodes and run 'cairn recover --state STATE DISK...'. To lose it, give the disks to "
                + "'cairn up --state STATE --device PATH DIR' or to a join, with " + giveUp(refused);
    }

    /// The options that give up the histories of the points.
    public String giveUp(List<JournalPoint> points) {
        return points.stream().map(rule::name).distinct().map(name -> "--give-up " + name).collect(Collectors.joining(" "));
    }

    public static String describe(String name, JournalPoint end, List<String> disks) {
        var facts = new ArrayList<>(List.of(origin(end.getHistory())));
        if (end.getFiles() > 0) {
            facts.add(end.getFiles() + (end.getFiles() == 1 ? " file" : " files"));
        }
        facts.add("last change " + (end.getChangedUnixSeconds() == 0 ? "unknown" : time(end.getChangedUnixSeconds())));
        var paths = disks.stream().filter(path -> !path.isEmpty()).distinct().toList();
        if (!paths.isEmpty()) {
            facts.add("on " + String.join(", ", paths));
        }
        return "history %s (%s)".formatted(name, String.join("; ", facts));
    }

    private static String origin(VolumeHistory history) {
        var where = " on %s at %s".formatted(history.getHost(), time(history.getBeganUnixSeconds()));
        return switch (history.getCause()) {
            case CREATION -> "the original";
            case RECOVERY -> "recovered" + where;
            case REPAIR -> "repaired" + where;
            case NEW_ADDRESS -> "given a new address" + where;
            case UNRECOGNIZED -> "begun" + where;
        };
    }

    private static Instant time(long unixSeconds) {
        return Instant.ofEpochSecond(Math.clamp(unixSeconds, 0, Instant.MAX.getEpochSecond()));
    }
}
