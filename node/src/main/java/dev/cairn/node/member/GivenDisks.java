package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceInUseException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Disk;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.LocalDevice;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.Member;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.server.persistence.StoredReplica;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.stream.LongStream;

/// The disks that an operator has named. All are locked and checked before the first write to any of them.
final class GivenDisks implements AutoCloseable {
    private final SequencedMap<Path, Disk> disks = new LinkedHashMap<>();
    private final Map<ByteString, Path> known = new LinkedHashMap<>();

    private GivenDisks() {}

    static GivenDisks open(List<Path> paths, long fsid) throws DeviceException {
        return open(paths, fsid, LocalDevice.Mode.READ_WRITE);
    }

    static GivenDisks open(List<Path> paths, long fsid, LocalDevice.Mode mode) throws DeviceException {
        var given = new GivenDisks();
        try {
            for (var path : paths) {
                given.take(path, fsid, mode);
            }
            return given;
        } catch (DeviceException | RuntimeException e) {
            given.close();
            throw e;
        }
    }

    private void take(Path path, long fsid, LocalDevice.Mode mode) throws DeviceException {
        for (var other : disks.keySet()) {
            if (Disk.areSame(other, path)) {
                throw new DeviceException("%s: is listed twice%s; give each device once".formatted(path, other.equals(path) ? ""
                        : ", also as " + other));
            }
        }
        var disk = Disk.open(path, fsid, mode);
        try {
            var twin = disk.identify().map(part -> known.putIfAbsent(MemberFile.bytes(part.uuid()), path));
            if (twin.isPresent()) {
                throw new DeviceException("%s: has the same label as %s, so one is a copy; give only the original"
                        .formatted(path, twin.get()));
            }
        } catch (DeviceException e) {
            disk.close();
            throw e;
        }
        disks.put(path, disk);
    }

    /// Also opens the member's disks, as far as they are there.
    ///
    /// @return why the others cannot be opened
    List<String> addThoseOf(MemberFile file, LocalDevice.Mode mode) throws IOException {
        var troubles = new ArrayList<String>();
        var member = file.exists() ? file.read() : Member.getDefaultInstance();
        for (var disk : member.getDisksList()) {
            try {
                if (!known.containsKey(MemberFile.bytes(MemberFile.uuid(disk)))) {
                    take(DiskSearch.locate(file.path(disk), MemberFile.uuid(disk), disk.getSerial()), member.getFsid(), mode);
                }
            } catch (DeviceInUseException e) {
                throw e;
            } catch (DeviceException e) {
                troubles.add(e.getMessage());
            }
        }
        return troubles;
    }

    Path path(ByteString uuid) {
        return known.get(uuid);
    }

    /// Null if no disk has this label.
    Disk disk(ByteString uuid) {
        return disks.get(known.get(uuid));
    }

    /// While a disk grows, its replica is at the new end before the label says so.
    Optional<StoredReplica> replica(ByteString uuid, long fsid) throws DeviceException {
        var disk = disk(uuid);
        return LongStream.of(disk.extend(), disk.identify().orElseThrow().bytes()).mapToObj(JournalArea::ofDisk).distinct()
                .flatMap(area -> StoredReplica.read(disk.device(), area, fsid).stream()).findFirst();
    }

    /// How far the replicas of the journal reach.
    List<JournalPoint> journals(long fsid) throws DeviceException {
        var points = new ArrayList<JournalPoint>();
        for (var uuid : known()) {
            replica(uuid, fsid).ifPresent(replica -> points.add(StoredReplica.point(replica.state()).toBuilder().setDisk(uuid).build()));
        }
        return points;
    }

    /// The uuids of those that carry a label of the volume already.
    List<ByteString> known() {
        return List.copyOf(known.keySet());
    }

    Disk at(Path path) {
        return disks.get(path);
    }

    Disk first() {
        return disks.firstEntry().getValue();
    }

    /// Labels the blank ones.
    List<Member.Disk> label(DeviceLabel volume, MemberFile file) throws IOException {
        var entries = new ArrayList<Member.Disk>();
        for (var disk : disks.entrySet()) {
            entries.add(file.entry(disk.getValue().label(volume).uuid(), disk.getKey()).build());
        }
        return entries;
    }

    @Override
    public void close() {
        disks.values().forEach(Disk::close);
    }
}
