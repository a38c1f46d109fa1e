package dev.cairn.block;

import dev.cairn.block.DeviceLabel.Part;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.linux.Libc;
import dev.cairn.proto.JournalPoint;
import dev.cairn.util.Crc;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A file or block device that one node owns or is about to own, open for this process alone. Its label is the volume's without the
/// secret, and names the disk in its data part. The label changes only when the disk grows or the format rises.
public final class Disk implements AutoCloseable {
    /// Copies of chunks begin behind the label.
    public static final long FIRST_BYTE = LabelArea.BYTES;
    /// A blank disk keeps its first MiB free of copies, because that is what partitioners and slips of dd overwrite.
    public static final long GUARD_BYTES = 1 << 20;
    public static final long BYTES_MIN = 128L << 20;
    /// A read of this size belongs to a stream, for which the mount reads ahead.
    public static final int STREAM_READ_BYTES = 256 << 10;
    private static final Logger LOG = LoggerFactory.getLogger(Disk.class);
    private static final long UNREADABLE = -1;
    private static final int BOOT_AREA_BYTES = 8 << 10;

    private final LocalDevice file;
    private final long fsid;
    private volatile Optional<JournalPoint> point = Optional.empty();
    /// Where the [FarLabel] is kept up to date; 0 for nowhere. Guarded by this.
    private long farLabelByte;

    private Disk(LocalDevice file, long fsid) {
        this.file = file;
        this.fsid = fsid;
        file.readStreamsExactly();
    }

    /// Writes nothing.
    public static Disk open(Path path, long fsid) throws DeviceException {
        return open(path, fsid, LocalDevice.Mode.READ_WRITE);
    }

    public static Disk open(Path path, long fsid, LocalDevice.Mode mode) throws DeviceException {
        var stat = Libc.stat(path.toString());
        var use = stat.errno() == 0 ? KernelUse.of(path, stat.stat()) : Optional.<String>empty();
        if (use.isPresent()) {
            throw new DeviceException(path + ": " + use.get());
        }
        return new Disk(LocalDevice.open(path, mode, DeviceLabel.DATA_BLOCK_BYTES), fsid);
    }

    /// Empty unless the path leads to a disk of some cluster, which may be in use.
    public static Optional<DeviceLabel> labelAt(Path path) {
        return DiskSearch.read(path).or(() -> farLabelAt(path)).filter(DeviceLabel::owned);
    }

    private static Optional<DeviceLabel> farLabelAt(Path path) {
        try (var device = LocalDevice.open(path, LocalDevice.Mode.READ_ONLY, DeviceLabel.DATA_BLOCK_BYTES)) {
            return FarLabel.of(device).read();
        } catch (DeviceException e) {
            LOG.debug("the end of a device cannot be searched for a label: {}", e.getMessage());
            return Optional.empty();
        }
    }

    public static boolean areSame(Path one, Path other) {
        var first = Libc.stat(one.toString());
        var second = Libc.stat(other.toString());
        return one.equals(other) || (first.errno() == 0 && second.errno() == 0 && first.stat().sameAs(second.stat()));
    }

    /// Whether the path that this disk was opened by still leads to it.
    public boolean isAtItsPath() {
        var now = Libc.stat(file.name());
        return now.errno() == 0 && now.stat().sameAs(file.stat());
    }

    public LocalDevice device() {
        return file;
    }

    /// Says which disk of the volume this is. The result is empty for a blank disk.
    ///
    /// @throws DeviceException if the disk holds anything else, or is too small
    public Optional<Part> identify() throws DeviceException {
        if (survivingLabel().isPresent()) {
            return Optional.of(part());
        }
        boolean labelled = LabelArea.present(file);
        var foreign = labelled ? Signatures.findBesideLabel(file) : Signatures.find(file);
        if (foreign.isPresent()) {
            throw labelled
                    ? new DeviceException("%s: carries %s beside a Cairn label, and may hold the only copy of files; give another device"
                            .formatted(file.name(), foreign.get()))
                    : refusal("carries " + foreign.get());
        }
        if (!labelled) {
            requireBlank();
            return Optional.empty();
        }
        return Optional.of(part());
    }

    /// Says which disk of the volume this is. One sound copy of the label is enough, unless the disk has a foreign signature.
    public Part part() throws DeviceException {
        var label = readLabel();
        if (label.fsid() != fsid || !label.owned()) {
            throw ofAnotherVolume(label);
        }
        if (file.blocks() < label.data().blocks()) {
            throw new DeviceException("%s: has %d bytes, and its label says %d; it was cut short, bring it back to its full size"
                    .formatted(file.name(), file.bytes(), label.data().bytes()));
        }
        return label.data();
    }

    /// Whether the label at its start names this disk, whatever else the disk carries.
    public boolean hasLabelOf(UUID uuid) throws DeviceException {
        return !hasLostLabel() && LabelArea.read(file).data().uuid().equals(uuid);
    }

    /// Whether no label at the disk's start can be read.
    public boolean hasLostLabel() {
        return LabelArea.isLost(file);
    }

    /// To another volume, a disk with zeros at its start is blank: that is how an operator frees it.
    private Optional<DeviceLabel> survivingLabel() {
        return hasLostLabel() ? FarLabel.of(file).read().filter(label -> label.fsid() == fsid) : Optional.empty();
    }

    private DeviceLabel readLabel() throws DeviceException {
        var far = survivingLabel();
        if (far.isEmpty() && hasLostLabel()) {
            throw new DeviceException(file.name() + ": carries no Cairn label that can be read; check the path, and the kernel's log. "
                    + "Replace a disk with I/O errors. If the disk works and "
                    + "still has its data, stop the node, and rebuild the label with 'cairn recover --state STATE DISK...'");
        }
        if (far.isEmpty()) {
            Signatures.requireNoneBesideLabel(file, "the disk then comes back, and its copies are verified");
            return LabelArea.read(file);
        }
        requireNotReformatted();
        return far.get();
    }

    /// For a disk without a label at its start. Some programs that format a disk leave its end as it was.
    public void requireNotReformatted() throws DeviceException {
        var foreign = Signatures.findBesideLabel(file);
        if (foreign.isEmpty()) {
            foreign = Signatures.findByWipefs(file);
        }
        if (foreign.isPresent()) {
            throw new DeviceException(("%s: carries %s in the place of a Cairn label, and is left alone. If it was formatted by mistake, "
                    + "clear that with %s").formatted(file.name(), foreign.get(), Wipefs.ADVICE));
        }
    }

    /// Changes when another program has written to the disk's first sectors. Cairn never writes there, partitioners and formatters do,
    /// and wipefs erases only their magic numbers. The result is 0 for zeros, and empty for a bad sector.
    public OptionalInt bootAreaChecksum() {
        var area = Arena.ofAuto().allocate(BOOT_AREA_BYTES, DeviceLabel.DATA_BLOCK_BYTES);
        int ofZeros = Crc.of(area.asByteBuffer());
        try {
            file.readUncached(0, area);
            return OptionalInt.of(Crc.of(area.asByteBuffer()) ^ ofZeros);
        } catch (DeviceException e) {
            LOG.warn("a disk's first sectors cannot be read: {}", e.getMessage());
            return OptionalInt.empty();
        }
    }

    /// Writes a damaged copy of the label anew.
    public void repairLabel() throws DeviceException {
        LabelArea.repair(file, LabelArea.read(file));
        updateFarLabel();
    }

    /// Copies from the disk's end what its start has lost.
    public void restoreFromFarLabel() throws DeviceException {
        restore(readLabel(), DiskStamp.ofDisk(file, fsid));
    }

    /// For a disk that has lost all its labels, and whose contents have shown which one it is.
    public void rebuildLabel(DeviceLabel volume, UUID uuid, long bytes, DiskStamp stamp) throws DeviceException {
        restore(volume.forDisk(new Part(uuid, bytes / file.blockBytes(), file.blockBytes(), Role.DATA.firstUsableBlock())), stamp);
    }

    /// The label comes last, so an interrupted attempt is repeated.
    private void restore(DeviceLabel label, DiskStamp stamp) throws DeviceException {
        stamp.write(file, fsid);
        file.flush();
        LabelArea.repair(file, label);
    }

    /// Makes a disk blank whose start an operator has emptied.
    public void eraseFarLabel() throws DeviceException {
        requireBlank();
        FarLabel.of(file).erase();
    }

    /// Keeps a [FarLabel] from now on, if the disk ends with the block that the server has named.
    public synchronized void keepFarLabelAt(long firstByte) throws DeviceException {
        if (firstByte != farLabelByte) {
            farLabelByte = firstByte;
            updateFarLabel();
        }
    }

    /// Empty from the moment that the disk has been extended, because chunks will take its former end.
    private Optional<FarLabel> farLabel() {
        return Optional.of(FarLabel.of(file)).filter(far -> far.firstByte() == farLabelByte);
    }

    private synchronized void updateFarLabel() throws DeviceException {
        var far = farLabel().orElse(null);
        if (far == null) {
            return;
        }
        var label = LabelArea.read(file);
        var stamp = DiskStamp.read(file, fsid);
        if (!stamp.equals(DiskStamp.NONE) && !far.readStamp(fsid).equals(Optional.of(stamp))) {
            far.write(stamp, fsid);
        }
        if (far.fits(label) && !far.read().equals(Optional.of(label))) {
            // A label without its stamp would pass for a disk of any history.
            file.flush();
            far.write(label);
            file.flush();
        }
    }

    private void requireBlank() throws DeviceException {
        if (file.bytes() < BYTES_MIN) {
            throw new DeviceException("%s: has %d bytes; a disk needs at least %d MiB"
                    .formatted(file.name(), file.bytes(), BYTES_MIN >> 20));
        }
        try (var arena = Arena.ofConfined()) {
            var head = arena.allocate(FIRST_BYTE, DeviceLabel.DATA_BLOCK_BYTES);
            file.read(0, head);
            if (head.mismatch(arena.allocate(FIRST_BYTE)) >= 0) {
                throw new DeviceException(file.name() + ": holds something that is no Cairn disk, or one that has lost its label; "
                        + "give a device with zeros in its first MiB");
            }
        }
        DiskIdentity.requireRandomWrites(Path.of(file.name()));
        var foreign = Signatures.findAnywhere(file);
        if (foreign.isPresent()) {
            throw refusal("carries " + foreign.get());
        }
    }

    private DeviceException ofAnotherVolume(DeviceLabel label) {
        if (label.fsid() == fsid) {
            return new DeviceException(file.name() + ": is a copy from before the volume became a cluster; give another device");
        }
        return new DeviceException("%s: belongs to volume %s, and may hold the only copy of its files. %s".formatted(file.name(),
                label.fsidText(), label.owned()
                        ? "Give the --state that its node had; or --join with a token, if that volume runs on other machines; or else "
                                + "bring it back from this machine's disks with 'cairn recover --state STATE DISK...'"
                        : "Give another device, or mount that volume with 'cairn mount -o metadev_path=META,quorum_slot_nr=0 DATA DIR'"));
    }

    private DeviceException refusal(String what) {
        return new DeviceException("%s: %s; give another device, or destroy its contents with %s and zeros in its first MiB"
                .formatted(file.name(), what, Wipefs.ADVICE));
    }

    /// Labels a blank disk. One that has a label of the volume keeps it.
    public Part label(DeviceLabel volume) throws DeviceException {
        var part = identify().orElse(null);
        if (part == null) {
            part = Part.of(Role.DATA, file.blocks());
            FarLabel.of(file).erase();
            LabelArea.write(file, volume.forDisk(part));
        }
        return part;
    }

    /// The size that [#extend] would return.
    public synchronized long capacityBytes() throws DeviceException {
        return Math.max(file.blocks(), file.capacityBlocks()) * file.blockBytes();
    }

    /// Lets calls reach what the device has gained since it was opened, and returns its size in bytes.
    public synchronized long extend() throws DeviceException {
        file.grow(Math.max(file.blocks(), file.capacityBlocks()));
        return file.blocks() * file.blockBytes();
    }

    /// Has the label say that the volume uses at least so much of the disk.
    public void growLabel(long bytes) throws DeviceException {
        var label = LabelArea.read(file);
        if (label.data().bytes() < bytes) {
            LabelArea.write(file, label.withBlocks(label.metadata().blocks(), bytes / file.blockBytes()));
            updateFarLabel();
        }
    }

    /// Keeps older programs off the disk, also those that are given no state directory.
    public void raiseFormat(int format) throws DeviceException {
        var label = LabelArea.read(file);
        if (label.format() < format) {
            LabelArea.write(file, label.withFormat(format));
            updateFarLabel();
        }
    }

    /// Makes one device of the volume's pair a disk. From then on the pair cannot be opened any more. A repeat changes nothing.
    public Part takeOver(DeviceLabel volume, Role role) throws DeviceException {
        var part = volume.part(role).asDisk();
        var found = LabelArea.read(file);
        if (found.fsid() != fsid || !found.part(found.role()).uuid().equals(part.uuid())) {
            throw new DeviceException("%s: is not the %s device of volume %s".formatted(file.name(), role.word(), volume.fsidText()));
        }
        LabelArea.write(file, volume.forDisk(part));
        return part;
    }

    /// Reads past the page cache. Without a sound note it is 0, which has the disk's copies written anew.
    public long generation() {
        return Math.max(0, Collections.max(generations()));
    }

    private List<Long> generations() {
        return DiskStamp.NOTES.stream().map(this::generationIn).toList();
    }

    private long generationIn(LabelNote note) {
        try {
            return note.read(file, fsid).map(ByteBuffer::getLong).orElse(0L);
        } catch (DeviceException e) {
            LOG.warn("a copy of a disk's generation cannot be read: {}", e.getMessage());
            return UNREADABLE;
        }
    }

    /// The check of [#advanceGeneration], with one read on a sound disk.
    public void requireGeneration(long stored) throws DeviceException {
        if (generationIn(LabelNote.GENERATION) != stored) {
            advanceGeneration(stored, stored);
        }
    }

    /// Checks that the disk still has the generation `stored`, and then makes both notes say `next`.
    ///
    /// @throws DeviceException if the disk has been emptied or reverted. Nothing is written then, so the next opening sees it too
    public void advanceGeneration(long stored, long next) throws DeviceException {
        var found = generations();
        long newest = Collections.max(found);
        if (newest != stored && newest != UNREADABLE) {
            throw new DeviceException("%s: has been emptied, or reverted to an image: its generation is %d, and was %d"
                    .formatted(file.name(), newest, stored));
        }
        // The stamps would extend a truncated file to its former size, and it would pass for whole.
        if (file.capacityBlocks() < file.blocks()) {
            throw new DeviceException(file.name() + ": has shrunk while it was in use");
        }
        // Writing mends a bad sector, and fails on a dead disk.
        if (found.stream().anyMatch(one -> one != next)) {
            storeGeneration(next);
        }
    }

    /// Sets the point that is stored beside each generation from now on: see [DiskStamp].
    public void stampWith(JournalPoint next) {
        point = Optional.of(next);
    }

    /// Durably.
    public void storeGeneration(long generation) throws DeviceException {
        var stamp = new DiskStamp(generation, point);
        stamp.write(file, fsid);
        synchronized (this) {
            var far = farLabel();
            if (far.isPresent()) {
                far.get().write(stamp, fsid);
            }
        }
        file.flush();
    }

    @Override
    public void close() {
        file.close();
    }
}
