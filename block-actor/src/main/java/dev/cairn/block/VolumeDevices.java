package dev.cairn.block;

import dev.cairn.block.DeviceLabel.Part;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.linux.Libc;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/// The two devices of one volume, open, locked for this process, and known to belong together.
public final class VolumeDevices extends VolumeLabels implements AutoCloseable {
    public static final LabelProof NO_PROOF = (_, _, _, _) -> false;

    private final LocalDevice metadata, data;

    private final Optional<Role> labelLost;
    private final Optional<DeviceClaim> claim;

    private VolumeDevices(LocalDevice metadata, LocalDevice data, DeviceLabel label, Optional<Role> labelLost, Optional<DeviceClaim> claim) {
        super(label);
        this.labelLost = labelLost;
        this.claim = claim;
        this.metadata = metadata;
        this.data = data;
    }

    /// Opens the pair for reading and writing, for this node alone or together with the volume's other slots, as its label says. A
    /// label with one torn copy is made whole again.
    ///
    /// @throws DeviceInUseException when a node, mkfs or a mount has one of them
    /// @throws DeviceException when a label is missing, damaged, newer, on the wrong device, or of another volume
    public static VolumeDevices open(Path metaPath, Path dataPath) throws DeviceException {
        return open(metaPath, dataPath, NO_PROOF);
    }

    /// As above. A device that has lost both copies of its label gets the other device's, if `proof` says that it belongs to it.
    public static VolumeDevices open(Path metaPath, Path dataPath, LabelProof proof) throws DeviceException {
        boolean shared;
        try (var looked = open(metaPath, dataPath, LocalDevice.Mode.READ_ONLY, LabelProof.NONE_NEEDED)) {
            shared = looked.label().slots().isShared();
        }
        return open(metaPath, dataPath, shared ? LocalDevice.Mode.SHARED : LocalDevice.Mode.READ_WRITE, proof);
    }

    public static VolumeDevices open(Path metaPath, Path dataPath, LocalDevice.Mode mode) throws DeviceException {
        return open(metaPath, dataPath, mode, NO_PROOF);
    }

    public static VolumeDevices open(Path metaPath, Path dataPath, LocalDevice.Mode mode, LabelProof proof) throws DeviceException {
        refuseSame(metaPath, dataPath);
        var meta = LocalDevice.open(metaPath, mode, Role.METADATA.blockBytes());
        LocalDevice data = null;
        try {
            data = LocalDevice.open(dataPath, mode, Role.DATA.blockBytes());
            // Once they are open nobody can have exchanged the paths between the look and the use.
            if (meta.stat().sameAs(data.stat())) throw same(metaPath, dataPath);
            return opened(meta, data, mode, proof);
        } catch (DeviceException | RuntimeException | Error e) {
            meta.close();
            if (data != null) data.close();
            throw e;
        }
    }

    private static VolumeDevices opened(LocalDevice meta, LocalDevice data, LocalDevice.Mode mode, LabelProof proof) throws DeviceException {
        var lost = LostLabel.of(meta, data);
        var label = lost.isPresent() ? lost.get().label() : pair(meta, data);
        checkSize(meta, label.metadata());
        checkSize(data, label.data());
        if (lost.isPresent()) lost.get().require(proof);
        if (mode != LocalDevice.Mode.READ_ONLY) {
            for (var device : List.of(meta, data)) Signatures.requireNoneBesideLabel(device, "then mount, and run 'cairn scrub start DIR'");
        }
        meta.limit(label.metadata().blocks());
        data.limit(label.data().blocks());
        var claim = Optional.<DeviceClaim>empty();
        // The lock on a file holds wherever the file can be opened, but not against a loop device or a guest that has it as a disk.
        if (mode == LocalDevice.Mode.READ_WRITE && !label.slots().isShared() && (meta.stat().isBlockDevice() || DeviceClaim.isHeld(meta, label.fsid()))) {
            claim = Optional.of(DeviceClaim.take(meta, label.fsid(), DeviceClaim.Place.of(meta), DeviceClaim.INTERVAL));
            meta.guardBy(claim.get());
            data.guardBy(claim.get());
        }
        try {
            if (mode != LocalDevice.Mode.READ_ONLY) {
                LabelArea.repair(meta, label.withRole(Role.METADATA));
                LabelArea.repair(data, label.withRole(Role.DATA));
            }
        } catch (DeviceException e) {
            claim.ifPresent(DeviceClaim::close);
            throw e;
        }
        return new VolumeDevices(meta, data, label, lost.map(LostLabel::role), claim);
    }

    /// Reads both labels and checks them against each other.
    ///
    /// @return the label of the volume, in its metadata role: the newer one, when an update reached one device only
    static DeviceLabel pair(BlockDevice meta, BlockDevice data) throws DeviceException {
        var onMeta = LabelArea.read(meta);
        var onData = LabelArea.read(data);
        refuseOwned(meta, onMeta);
        refuseOwned(data, onData);
        if (onMeta.role() == Role.DATA && onData.role() == Role.METADATA)
            throw new DeviceException(("%s is the data device and %s the metadata device: they "
                    + "are swapped, give them the other way round").formatted(meta.name(), data.name()));
        checkRole(meta, onMeta, Role.METADATA);
        checkRole(data, onData, Role.DATA);
        if (onMeta.fsid() != onData.fsid())
            throw new DeviceException(("%s belongs to volume %s and %s to volume %s: give two "
                    + "devices of one volume").formatted(meta.name(), onMeta.fsidText(), data.name(),
                    onData.fsidText()));
        checkCounterpart(meta, onMeta, data, onData, Role.METADATA);
        checkCounterpart(meta, onMeta, data, onData, Role.DATA);
        return (onMeta.sequence() >= onData.sequence() ? onMeta : onData).withRole(Role.METADATA);
    }

    static void refuseOwned(BlockDevice device, DeviceLabel label) throws DeviceException {
        if (label.owned()) {
            throw new DeviceException(("%s: is a disk of the cluster of volume %s, which only its own node opens: start that with "
                    + "'cairn up --state STATE DIR', and use the command on the mount. If the state directories are lost, run "
                    + "'cairn recover --state STATE DISK...'").formatted(device.name(), label.fsidText()));
        }
    }

    private static void checkRole(BlockDevice device, DeviceLabel label, Role wanted) throws DeviceException {
        if (label.role() != wanted)
            throw new DeviceException("%s: is the %s device of volume %s, given as %s device"
                    .formatted(device.name(), label.role().word(), label.fsidText(), wanted.word()));
    }

    private static void checkCounterpart(BlockDevice meta, DeviceLabel onMeta, BlockDevice data, DeviceLabel onData,
            Role role) throws DeviceException {
        DeviceLabel newer = onMeta.sequence() >= onData.sequence() ? onMeta : onData, older = newer == onMeta ? onData : onMeta;
        Part now = newer.part(role), then = older.part(role);
        // A crash while the volume grew: the newer label says how much it uses.
        boolean grown = newer.sequence() > older.sequence() && now.blocks() > then.blocks() && now.equals(then.withBlocks(now.blocks()));
        if (!now.equals(then) && !grown)
            throw new DeviceException(("%s and %s are both of volume %s but not a pair: their "
                    + "labels differ about the %s device (%s, %d blocks; %s, %d blocks)").formatted(meta.name(),
                    data.name(), onMeta.fsidText(), role.word(), onMeta.part(role).uuid(), onMeta.part(role).blocks(),
                    onData.part(role).uuid(), onData.part(role).blocks()));
    }

    private static void checkSize(LocalDevice file, DeviceLabel.Part part) throws DeviceException {
        if (file.bytes() < part.bytes())
            throw new DeviceException(("%s: device ends at %d, its label says it has %d blocks of %d "
                    + "bytes (%d); it was cut short, bring it back to its full size").formatted(file.name(),
                    file.bytes(), part.blocks(), part.blockBytes(), part.bytes()));
    }

    /// Before anything is opened: opened twice, the second would only be found locked by ourselves.
    static void refuseSame(Path metaPath, Path dataPath) throws DeviceException {
        var meta = Libc.stat(metaPath.toString());
        var data = Libc.stat(dataPath.toString());
        if (meta.errno() == 0 && data.errno() == 0 && meta.stat().sameAs(data.stat())) throw same(metaPath, dataPath);
    }

    private static DeviceException same(Path metaPath, Path dataPath) {
        return new DeviceException(metaPath.equals(dataPath)
                ? metaPath + ": given as metadata and as data device; a volume needs two devices"
                : metaPath + " and " + dataPath + " are the same device; a volume needs two devices");
    }

    /// The device that had no label when it was opened. It has one again, unless it was opened for reading only.
    public Optional<LocalDevice> labelLost() {
        return labelLost.map(role -> role == Role.METADATA ? metadata : data);
    }

    public LocalDevice metadata() {
        return metadata;
    }

    public LocalDevice data() {
        return data;
    }

    @Override
    DeviceLabel load() throws DeviceException {
        return pair(metadata, data);
    }

    @Override
    void store(DeviceLabel next) throws DeviceException {
        // Either label alone says it: a power cut between the two is mended at the next open.
        LabelArea.write(metadata, next.withRole(Role.METADATA));
        LabelArea.write(data, next.withRole(Role.DATA));
    }

    /// The volume uses so many blocks of each device from now on, the label area included: the open devices follow, then
    /// both labels, durably. Does nothing when that is so already. After a failure the devices have grown, for reading
    /// and writing, and the labels perhaps not: to be called again at the next start.
    ///
    /// @throws DeviceException when a device has less than that, or the volume uses more; nothing has changed then
    public synchronized void grow(long metadataBlocks, long dataBlocks) throws DeviceException {
        checkGrowth(metadata, metadataBlocks);
        checkGrowth(data, dataBlocks);
        metadata.grow(metadataBlocks);
        data.grow(dataBlocks);
        if (label().metadata().blocks() == metadataBlocks && label().data().blocks() == dataBlocks) return;
        change(now -> now.withBlocks(metadataBlocks, dataBlocks));
    }

    private static void checkGrowth(LocalDevice device, long blocks) throws DeviceException {
        long capacity = device.capacityBlocks();
        if (blocks > capacity)
            throw new DeviceException("%s: the volume uses %d blocks of %d bytes of it, but it has only %d; it was cut short, bring it back to its full size"
                    .formatted(device.name(), blocks, device.blockBytes(), capacity));
        if (blocks < device.blocks())
            throw new DeviceException("%s: the volume uses %d blocks of it, and cannot do with %d"
                    .formatted(device.name(), device.blocks(), blocks));
    }

    @Override
    public void close() {
        claim.ifPresent(DeviceClaim::close);
        metadata.close();
        data.close();
    }
}
