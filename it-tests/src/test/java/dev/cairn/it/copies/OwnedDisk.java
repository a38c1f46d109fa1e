package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DiskStamp;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.GatesWanted;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.server.persistence.DiskEvidence;
import java.util.List;
import java.util.Optional;

/// A disk of a [ClusterHistory], with an area for the journal. Its stamp is written when `DiskKeeper` would write it.
final class OwnedDisk extends Disk {
    /// How far the slot of the disk's machine has come.
    record Mark(Quorum quorum, String slot, int length) {}

    Mark mark;
    private final ClusterHistory world;
    private final String path;
    private final JournalArea area;
    /// What the disk has said when it was opened; null once the server has accepted that.
    private List<JournalPoint> points;

    OwnedDisk(ClusterHistory world, Machine machine, int bytes) {
        super(world, machine, world.disks.size(), bytes);
        area = JournalArea.ofDisk(bytes);
        this.world = world;
        path = "disk" + world.disks.size();
    }

    @Override
    public String toString() {
        return path;
    }

    @Override
    VolumeDevice.Builder describe() {
        return area.reserve(super.describe()).setFirstByte(dev.cairn.block.Disk.FIRST_BYTE).setHost(node.id).setPath(path);
    }

    /// @param contents [#cached], or [#durable] for what a loss of power would leave
    DiskEvidence evidence(int[] contents) {
        return DiskEvidence.read(direct(contents), uuid, List.of(area), World.FSID);
    }

    List<JournalPoint> points() {
        return world.omits(Omission.CLUSTER_HISTORY_RULE) ? List.of() : evidence(cached).points();
    }

    /// A node reads only the stamp, if there is one.
    List<JournalPoint> pointsAtOpening() {
        var stamped = DiskEvidence.read(direct(cached), uuid, List.of(), World.FSID);
        return stamped.stamp().point().isEmpty() || world.omits(Omission.CLUSTER_HISTORY_RULE) ? points() : stamped.points();
    }

    boolean isAdmitted() {
        return points == null;
    }

    void adopt(HistoryRule rule, JournalPoint stamp) {
        try {
            evidence(cached).adopt(direct(cached), List.of(area), rule, stamp);
        } catch (DeviceException e) {
            throw new AssertionError(e);
        }
    }

    @Override
    void open() {
        super.open();
        generation = DiskStamp.read(direct(cached), World.FSID).generation();
        points = pointsAtOpening();
    }

    @Override
    DevicesHeard.Device.Builder heard() {
        return super.heard().addAllPoints(points == null ? List.of() : points);
    }

    void follow(VolumeDevice reported, GatesWanted.Gate wanted) {
        if (wanted.getRefused() || reported.getOpening() != opening) {
            return;
        }
        boolean advances = wanted.getStoreGeneration() && reported.getGeneration() == generation;
        if (advances) {
            generation = Math.max(generation + 1, world.time.nowNanos() / SECOND);
        }
        try {
            if (advances || points != null) {
                new DiskStamp(generation, Optional.of(wanted.getStamp())).write(direct(cached), World.FSID);
            }
        } catch (DeviceException e) {
            throw new AssertionError(e);
        }
        points = null;
        follow(wanted.toBuilder().clearStoreGeneration().build());
    }
}
