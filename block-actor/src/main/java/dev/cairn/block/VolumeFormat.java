package dev.cairn.block;

import dev.cairn.block.DeviceLabel.Part;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.linux.Libc;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Predicate;

/// Makes a volume: checks that two devices may be used, and labels them. The rest of a volume begins in the server's
/// journal, so nothing else is written here. All checks of both devices come before the first write to either.
public final class VolumeFormat {
    /// The server looks at all of them for a refill.
    public static final int ZONES_MAX = 1024;
    /// What no volume can do without, also when told to go on.
    public static final long META_BYTES_MIN = 16L << 20, DATA_BYTES_MIN = 4L << 20;

    /// What was made. Blocks include the label area.
    public record Formatted(long fsid, long metaBlocks, long dataBlocks, List<QuorumSlot> slots, int metadataCopies) {}

    private VolumeFormat() {}

    /// @throws IOException when refused, or when a device failed. The message is one line and says what to do
    public static Formatted format(FormatRequest request) throws IOException {
        return format(request, _ -> true);
    }

    /// @param goesOn is asked after the checks, with a sentence for each thing that would be destroyed. If it says no, nothing is
    ///               written, and the result has the fsid 0
    public static Formatted format(FormatRequest request, Predicate<List<String>> goesOn) throws IOException {
        var slots = slots(request);
        VolumeDevices.refuseSame(request.metaPath(), request.dataPath());
        try (var meta = open(request.metaPath(), Role.METADATA); var data = open(request.dataPath(), Role.DATA)) {
            if (slots.isShared()) {
                meta.checkShareable();
                data.checkShareable();
            }
            int copiesAsked = Math.max(1, request.metadataCopies());
            long metaBlocks = blocks(meta, Role.METADATA, request.metaBytes(), copiesAsked * request.minimumMetaBytes(),
                    copiesAsked * META_BYTES_MIN, request.allowSmall());
            long dataBlocks = blocks(data, Role.DATA, request.dataBytes(), request.minimumDataBytes(),
                    DATA_BYTES_MIN, request.allowSmall());
            checkZones(request.dataAllocZoneBlocks(), dataBlocks);
            boolean eraseMeta = checkContent(meta, request.force());
            boolean eraseData = checkContent(data, request.force());
            var destroyed = new ArrayList<String>();
            for (var file : List.of(meta, data)) {
                Signatures.find(file).ifPresent(found -> destroyed.add(file.name() + " carries " + found));
                if (LabelArea.present(file)) destroyed.add(file.name() + " carries " + volumeOn(file));
            }
            if (!goesOn.test(destroyed)) return new Formatted(0, metaBlocks, dataBlocks, slots.all(), metadataCopies(request, metaBlocks));
            return write(meta, metaBlocks, eraseMeta, data, dataBlocks, eraseData, slots, request);
        }
    }

    private static String volumeOn(LocalDevice file) {
        try {
            return "a part of volume " + LabelArea.read(file).fsidText();
        } catch (DeviceException e) {
            return "a Cairn label that cannot be read (" + e.getMessage() + ")";
        }
    }

    private static SlotTable slots(FormatRequest request) throws IOException {
        if (request.slots().isEmpty())
            throw new IOException("no quorum slot given; give at least one, as -Q 0,127.0.0.1,12345");
        try {
            return SlotTable.of(request.slots());
        } catch (IllegalArgumentException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private static LocalDevice open(Path path, Role role) throws IOException {
        var stat = Libc.stat(path.toString());
        if (stat.errno() == Libc.ENOENT)
            throw new IOException(("%s: no such %s device; give an existing block device or file (a file is "
                    + "made with: truncate -s SIZE %s)").formatted(path, role.word(), path));
        if (stat.errno() == 0) {
            var use = KernelUse.of(path, stat.stat());
            if (use.isPresent()) throw new IOException(path + ": " + use.get());
            DiskIdentity.requireRandomWrites(path);
        }
        return LocalDevice.open(path, LocalDevice.Mode.READ_WRITE, DeviceLabel.DATA_BLOCK_BYTES);
    }

    private static long blocks(LocalDevice file, Role role, OptionalLong wanted, long minimum, long minimumAbsolute,
            boolean allowSmall) throws IOException {
        var option = role == Role.METADATA ? "-m" : "-d";
        if (wanted.isPresent() && wanted.getAsLong() < 1)
            throw new IOException("%s %d: a size must be positive".formatted(option, wanted.getAsLong()));
        long bytes = wanted.orElse(file.bytes());
        if (bytes > file.bytes())
            throw new IOException("%s: has %d bytes, fewer than %s asks for (%d); ask for less, or enlarge it"
                    .formatted(file.name(), file.bytes(), option, bytes));
        long blocks = bytes / role.blockBytes(), used = blocks * role.blockBytes();
        if (used < minimumAbsolute)
            throw new IOException("%s: %d bytes are too small for a %s device; it needs at least %d"
                    .formatted(file.name(), bytes, role.word(), minimumAbsolute));
        if (used < minimum && !allowSmall)
            throw new IOException(("%s: %d bytes are too small for a %s device to hold its reserve, at least "
                    + "%d are needed; give a larger one, or -A to go on").formatted(file.name(), bytes, role.word(),
                    minimum));
        return blocks;
    }

    private static int metadataCopies(FormatRequest request, long metaBlocks) {
        if (request.metadataCopies() > 0) return request.metadataCopies();
        long halfBytes = metaBlocks / 2 * Role.METADATA.blockBytes();
        return request.format() >= Formats.V4 && halfBytes >= Math.max(META_BYTES_MIN, request.minimumMetaBytes()) ? 2 : 1;
    }

    private static void checkZones(long zoneBlocks, long dataBlocks) throws IOException {
        long least = Math.ceilDiv(dataBlocks, (long) ZONES_MAX);
        if (zoneBlocks != 0 && (zoneBlocks < least || zoneBlocks > dataBlocks))
            throw new IOException("-z %d: a zone of this data device has between %d and %d blocks; 0 means no zones"
                    .formatted(zoneBlocks, least, dataBlocks));
    }

    /// @return whether something foreign is there that has to be erased
    private static boolean checkContent(LocalDevice file, boolean force) throws IOException {
        var foreign = Signatures.findAnywhere(file);
        if (force) return foreign.isPresent();
        if (foreign.isPresent())
            throw new IOException("%s: carries %s already; give another device, or -f to overwrite it"
                    .formatted(file.name(), foreign.get()));
        if (LabelArea.present(file))
            throw new IOException(
                    "%s: carries a Cairn label already; give another device, or -f to destroy the volume it belongs to"
                            .formatted(file.name()));
        return false;
    }

    // The old labels go first, and durably: a power cut in the middle leaves devices that nobody takes for a volume,
    // neither for the old one nor for half of the new one. The data label comes before the metadata label, which is
    // the one a node looks at first.
    private static Formatted write(LocalDevice meta, long metaBlocks, boolean eraseMeta, LocalDevice data,
            long dataBlocks, boolean eraseData, SlotTable slots, FormatRequest request) throws DeviceException {
        if (eraseMeta) Signatures.erase(meta);
        if (eraseData) Signatures.erase(data);
        wipeLabels(meta);
        wipeLabels(data);
        int copies = metadataCopies(request, metaBlocks);
        var label = new DeviceLabel(Role.METADATA, randomFsid(), 1, Part.of(Role.METADATA, metaBlocks).withCopies(copies),
                Part.of(Role.DATA, dataBlocks), Instant.now(), slots, false, request.dataAllocZoneBlocks(),
                DeviceLabel.newSecret(), request.exclusive(), request.compliance(), request.format());
        LabelArea.write(data, label.withRole(Role.DATA));
        LabelArea.write(meta, label);
        return new Formatted(label.fsid(), metaBlocks, dataBlocks, slots.all(), copies);
    }

    private static void wipeLabels(LocalDevice file) throws DeviceException {
        FarLabel.of(file).erase();
        try (var arena = Arena.ofConfined()) {
            var zeros = arena.allocate(LabelArea.PLACE_BYTES, 4096);
            for (int place = 0; place < LabelArea.PLACES; place++)
                file.write(LabelArea.placeAt(place), zeros);
            file.flush();
        }
    }

    // 0 would look like "no volume" in messages.
    public static long randomFsid() {
        var random = new SecureRandom();
        long fsid;
        do fsid = random.nextLong(); while (fsid == 0);
        return fsid;
    }
}
