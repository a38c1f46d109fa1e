package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Disk;
import dev.cairn.proto.Member;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;

/// The disks that an operator has named. All are locked and checked before the first write to any of them.
final class GivenDisks implements AutoCloseable {
    private final SequencedMap<Path, Disk> disks = new LinkedHashMap<>();
    private final Map<ByteString, Path> known = new LinkedHashMap<>();

    private GivenDisks() {}

    static GivenDisks open(List<Path> paths, long fsid) throws DeviceException {
        var given = new GivenDisks();
        try {
            for (var path : paths) {
                given.take(path, fsid);
            }
            return given;
        } catch (DeviceException | RuntimeException e) {
            given.close();
            throw e;
        }
    }

    private void take(Path path, long fsid) throws DeviceException {
        for (var other : disks.keySet()) {
            if (Disk.areSame(other, path)) {
                throw new DeviceException("%s: is listed twice%s; give each device once".formatted(path, other.equals(path) ? ""
                        : ", also as " + other));
            }
        }
        var disk = Disk.open(path, fsid);
        disks.put(path, disk);
        var twin = disk.identify().map(part -> known.put(MemberFile.bytes(part.uuid()), path));
        if (twin.isPresent()) {
            throw new DeviceException("%s: has the same label as %s, so one is a copy; give only the original".formatted(path, twin.get()));
        }
    }

    /// The uuids of those that carry a label of the volume already.
    List<ByteString> known() {
        return List.copyOf(known.keySet());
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
