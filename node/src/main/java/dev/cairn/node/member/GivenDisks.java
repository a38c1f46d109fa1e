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
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.HistoryText;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.server.persistence.DiskEvidence;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import java.util.stream.LongStream;

/// The disks that an operator has named. All are locked and checked before the first write to any of them.
final class GivenDisks implements AutoCloseable {
    private final SequencedMap<Path, Disk> disks = new LinkedHashMap<>();
    private final Map<ByteString, Path> known = new LinkedHashMap<>();
    /// Those that [#addThoseOf] has opened.
    private final Set<Path> ofMember = new HashSet<>();
    private final Map<ByteString, DiskEvidence> evidence = new LinkedHashMap<>();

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
                    var path = DiskSearch.locate(file.path(disk), MemberFile.uuid(disk), disk.getSerial());
                    take(path, member.getFsid(), mode);
                    ofMember.add(path);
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
    private static List<JournalArea> areas(Disk disk) throws DeviceException {
        return LongStream.of(disk.extend(), disk.part().bytes()).mapToObj(JournalArea::ofDisk).distinct().toList();
    }

    /// Each disk is read once.
    List<DiskEvidence> evidence(long fsid) throws DeviceException {
        for (var uuid : known()) {
            if (!evidence.containsKey(uuid)) {
                evidence.put(uuid, DiskEvidence.read(disk(uuid).device(), uuid, areas(disk(uuid)), fsid));
            }
        }
        return List.copyOf(evidence.values());
    }

    /// Fails if a disk has changes that the running volume lacks, and that the operator has not given up. Writes nothing.
    HistoryRule.Verdict admit(HistoryRule rule, HistoryRule.Consent consent) throws IOException {
        var verdict = rule.admit(DiskEvidence.points(evidence(rule.journal().getFsid())), consent);
        if (!verdict.conflicts().isEmpty()) {
            throw new IOException(new HistoryText(rule).refusal("the volume", verdict.conflicts()));
        }
        return verdict;
    }

    /// Writes the stamps of a verdict.
    void adopt(HistoryRule rule, List<JournalPoint> stamps) throws DeviceException {
        for (var stamp : stamps) {
            var disk = disk(stamp.getDisk());
            evidence.get(stamp.getDisk()).adopt(disk.device(), areas(disk), rule, stamp);
        }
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

    /// Returns the entries of the disks that the operator has named, and labels the blank ones among them.
    List<Member.Disk> label(DeviceLabel volume, MemberFile file) throws IOException {
        var entries = new ArrayList<Member.Disk>();
        for (var disk : disks.entrySet()) {
            if (!ofMember.contains(disk.getKey())) {
                entries.add(file.entry(disk.getValue().label(volume).uuid(), disk.getKey()).build());
            }
        }
        return entries;
    }

    @Override
    public void close() {
        disks.values().forEach(Disk::close);
    }
}
