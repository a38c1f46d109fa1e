package dev.cairn.block;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.LabelledDevice;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;

/// Who a device is: its volume, its role there, its counterpart, and what must be known before the server's journal is
/// read. Both labels of a volume say the same but for their role.
///
/// @param fsid random, names the volume for ever
/// @param sequence grows with each change; of several sound labels the highest counts
/// @param journalBorn the server's journal was started once: from then on an empty journal is a lost one
/// @param dataAllocZoneBlocks 0: no zones
/// @param secret in hexadecimal digits: whoever knows it may join the volume over the network
/// @param exclusive only one mount at a time
/// @param compliance not even root shortens a retention
/// @param format see [Formats]
/// @param leftOut ids of the nodes that a change of the secret has left out, the latest last
/// @param owned each device is a [Disk] of one node, and each node has the label in a [LabelFile]. The parts only say how the volume began
public record DeviceLabel(Role role, long fsid, long sequence, Part metadata, Part data, Instant created,
        SlotTable slots, boolean journalBorn, long dataAllocZoneBlocks, String secret, boolean exclusive, boolean compliance, int format,
        List<String> leftOut, boolean owned) {
    private static final int SECRET_BYTES = 32;
    private static final long SLOT_VERSIONS_SKIPPED = 1000;
    /// So many node ids of 64 characters leave room for the rest of a label.
    private static final int LEFT_OUT_MAX = 16;
    public static final int METADATA_BLOCK_BYTES = MetadataBlock.BYTES;
    public static final int DATA_BLOCK_BYTES = 4096;

    /// What the device is for.
    public enum Role {
        METADATA(METADATA_BLOCK_BYTES), DATA(DATA_BLOCK_BYTES);

        private final int blockBytes;

        Role(int blockBytes) {
            this.blockBytes = blockBytes;
        }

        public int blockBytes() {
            return blockBytes;
        }

        /// The first block behind the label area.
        public long firstUsableBlock() {
            return LabelArea.BYTES / blockBytes;
        }

        /// For messages.
        public String word() {
            return this == METADATA ? "metadata" : "data";
        }
    }

    /// One device of the volume.
    ///
    /// @param blocks used by the volume, the label area included
    /// @param copies of each block that the volume begins with on this device. Afterwards the chunk map counts
    public record Part(UUID uuid, long blocks, int blockBytes, long firstUsableBlock, int copies) {
        public Part(UUID uuid, long blocks, int blockBytes, long firstUsableBlock) {
            this(uuid, blocks, blockBytes, firstUsableBlock, 1);
        }

        public long bytes() {
            return blocks * blockBytes;
        }

        Part withBlocks(long newBlocks) {
            return new Part(uuid, newBlocks, blockBytes, firstUsableBlock, copies);
        }

        Part withCopies(int newCopies) {
            return new Part(uuid, blocks, blockBytes, firstUsableBlock, newCopies);
        }

        /// The same device in the blocks of a [Disk].
        public Part asDisk() {
            return new Part(uuid, bytes() / DATA_BLOCK_BYTES, DATA_BLOCK_BYTES, Role.DATA.firstUsableBlock());
        }

        static Part of(Role role, long blocks) {
            return new Part(UUID.randomUUID(), blocks, role.blockBytes(), role.firstUsableBlock());
        }
    }

    public DeviceLabel {
        created = created.truncatedTo(ChronoUnit.MILLIS);      // as it is stored, so a label read equals the one written
        leftOut = List.copyOf(leftOut);
    }

    /// The label of a volume that has left out no node.
    public DeviceLabel(Role role, long fsid, long sequence, Part metadata, Part data, Instant created, SlotTable slots, boolean journalBorn,
            long dataAllocZoneBlocks, String secret, boolean exclusive, boolean compliance, int format) {
        this(role, fsid, sequence, metadata, data, created, slots, journalBorn, dataAllocZoneBlocks, secret, exclusive, compliance, format, List.of(), false);
    }

    public Part part(Role of) {
        return of == Role.METADATA ? metadata : data;
    }

    /// The same volume's label for the device of this role.
    public DeviceLabel withRole(Role other) {
        return new DeviceLabel(other, fsid, sequence, metadata, data, created, slots, journalBorn,
                dataAllocZoneBlocks, secret, exclusive, compliance, format, leftOut, owned);
    }

    DeviceLabel withJournalBorn() {
        return new DeviceLabel(role, fsid, sequence + 1, metadata, data, created, slots, true, dataAllocZoneBlocks, secret, exclusive, compliance, format, leftOut, owned);
    }

    DeviceLabel withBlocks(long metadataBlocks, long dataBlocks) {
        return new DeviceLabel(role, fsid, sequence + 1, metadata.withBlocks(metadataBlocks), data.withBlocks(dataBlocks),
                created, slots, journalBorn, dataAllocZoneBlocks, secret, exclusive, compliance, format, leftOut, owned);
    }

    DeviceLabel withSlots(SlotTable next) {
        return new DeviceLabel(role, fsid, sequence + 1, metadata, data, created, next, journalBorn, dataAllocZoneBlocks, secret, exclusive, compliance, format, leftOut, owned);
    }

    public DeviceLabel withFormat(int next) {
        return new DeviceLabel(role, fsid, sequence + 1, metadata, data, created, slots, journalBorn, dataAllocZoneBlocks,
                secret.isEmpty() ? newSecret() : secret, exclusive, compliance, next, leftOut, owned);
    }

    public DeviceLabel withSecret(String next, List<String> alsoLeftOut) {
        var all = Stream.concat(leftOut.stream().filter(node -> !alsoLeftOut.contains(node)), alsoLeftOut.stream()).toList();
        return new DeviceLabel(role, fsid, sequence + 1, metadata, data, created, slots, journalBorn, dataAllocZoneBlocks, next, exclusive, compliance,
                format, all.subList(Math.max(0, all.size() - LEFT_OUT_MAX), all.size()), owned);
    }

    /// The label of a new volume with owned devices.
    public static DeviceLabel ofCluster(long fsid, long metadataBlocks, long dataBlocks, QuorumSlot slot, boolean compliance) {
        return new DeviceLabel(Role.METADATA, fsid, 0, Part.of(Role.METADATA, metadataBlocks), Part.of(Role.DATA, dataBlocks), Instant.now(),
                SlotTable.of(List.of()), true, 0, newSecret(), false, compliance, Formats.DEFAULT).foundedBy(slot);
    }

    /// The same volume with owned devices, and with this slot as the only one of a new group.
    public DeviceLabel foundedBy(QuorumSlot slot) {
        // Slots that are lost may have made later versions, whose names must not come again.
        // A disk's label is as old as the disk, so only the clock is ahead of an earlier recovery.
        long version = owned ? Math.max(slots.version() + SLOT_VERSIONS_SKIPPED, Instant.now().getEpochSecond()) : slots.version();
        var only = new SlotTable(version, List.of(slot)).refounded();
        return new DeviceLabel(role, fsid, sequence + 1, metadata, data, created, only,
                true, dataAllocZoneBlocks, secret, false, compliance, format, leftOut, true);
    }

    /// The volume's label from that of one of its disks, which has no secret.
    public DeviceLabel ofVolume(long dataBlocks) {
        return withRole(Role.METADATA).withBlocks(metadata.blocks(), dataBlocks);
    }

    DeviceLabel forDisk(Part disk) {
        return new DeviceLabel(Role.DATA, fsid, sequence + 1, metadata, disk, created, slots, journalBorn, dataAllocZoneBlocks, secret,
                exclusive, compliance, format, leftOut, true).forOtherNodes();
    }

    /// What other nodes are told. From format 4 on the secret can change, and a node with the former one must not learn the new one.
    /// Zeros take its place, because a label without a secret reads as format 1.
    public DeviceLabel forOtherNodes() {
        if (format < Formats.V4) return this;
        return new DeviceLabel(role, fsid, sequence, metadata, data, created, slots, journalBorn, dataAllocZoneBlocks, "00".repeat(SECRET_BYTES),
                exclusive, compliance, format, List.of(), owned);
    }

    /// What the holder of a client key is told. The two blank fields make the key with which nodes compare their histories.
    public DeviceLabel forReaders() {
        var blank = new Part(new UUID(0, 0), metadata.blocks, metadata.blockBytes, metadata.firstUsableBlock, metadata.copies);
        return new DeviceLabel(role, fsid, sequence, blank, data, Instant.EPOCH, slots, journalBorn, dataAllocZoneBlocks,
                "00".repeat(SECRET_BYTES), exclusive, compliance, format, List.of(), owned);
    }

    public static String newSecret() {
        var bytes = new byte[SECRET_BYTES];
        new SecureRandom().nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }

    /// The fsid as people read it.
    public String fsidText() {
        return "%016x".formatted(fsid);
    }

    /// As it is stored, and sent to other nodes of the volume.
    public byte[] toBytes() {
        var message = dev.cairn.proto.DeviceLabel.newBuilder()
                .setRole(role == Role.METADATA
                        ? dev.cairn.proto.DeviceLabel.Role.METADATA : dev.cairn.proto.DeviceLabel.Role.DATA)
                .setFsid(fsid).setSequence(sequence)
                .setMetadata(toMessage(metadata)).setData(toMessage(data))
                .setCreatedUnixMillis(created.toEpochMilli())
                .setJournalBorn(journalBorn).setDataAllocZoneBlocks(dataAllocZoneBlocks)
                .setSecret(ByteString.copyFrom(HexFormat.of().parseHex(secret))).setExclusive(exclusive).setCompliance(compliance).setSlots(slots.toMessage());
        if (format > Formats.V2) message.setFormat(format);
        message.addAllLeftOut(leftOut).setOwned(owned);
        return format == Formats.V1 ? Format1Label.toBytes(message.build()) : message.build().toByteArray();
    }

    private static LabelledDevice toMessage(Part part) {
        var uuid = ByteBuffer.allocate(16).putLong(part.uuid.getMostSignificantBits())
                .putLong(part.uuid.getLeastSignificantBits()).flip();
        return LabelledDevice.newBuilder().setUuid(ByteString.copyFrom(uuid)).setBlocks(part.blocks)
                .setBlockBytes(part.blockBytes).setFirstUsableBlock(part.firstUsableBlock).setCopies(part.copies > 1 ? part.copies : 0).build();
    }

    /// Its checksum was right, so what does not make sense here was written by another program, or by a fault of ours.
    ///
    /// @throws IllegalArgumentException saying which field makes no sense
    public static DeviceLabel fromBytes(byte[] bytes) {
        try {
            var message = Format1Label.parse(bytes);
            if (Integer.compareUnsigned(message.getFormat(), Formats.NEWEST) > 0) throw new IllegalArgumentException(Formats.tooNew(message.getFormat()));
            var role = switch (message.getRole()) {
                case METADATA -> Role.METADATA;
                case DATA -> Role.DATA;
                case ROLE_UNSPECIFIED, UNRECOGNIZED ->
                        throw new IllegalArgumentException("role is " + message.getRoleValue());
            };
            if (message.getDataAllocZoneBlocks() < 0)
                throw new IllegalArgumentException("zones of " + message.getDataAllocZoneBlocks() + " blocks");
            return new DeviceLabel(role, message.getFsid(), message.getSequence(),
                    fromMessage(Role.METADATA, message.getMetadata()), fromMessage(Role.DATA, message.getData()),
                    Instant.ofEpochMilli(message.getCreatedUnixMillis()), SlotTable.of(message.getSlots()), message.getJournalBorn(),
                    message.getDataAllocZoneBlocks(), HexFormat.of().formatHex(message.getSecret().toByteArray()), message.getExclusive(), message.getCompliance(),
                    Formats.ofField(message.getFormat()), message.getLeftOutList(), message.getOwned());
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("is not a label message: " + e.getMessage(), e);
        }
    }

    private static Part fromMessage(Role role, LabelledDevice message) {
        if (message.getUuid().size() != 16)
            throw new IllegalArgumentException("%s uuid of %d bytes".formatted(role.word(), message.getUuid().size()));
        if (message.getBlockBytes() != role.blockBytes())
            throw new IllegalArgumentException("%s blocks of %d bytes, this program has %d"
                    .formatted(role.word(), message.getBlockBytes(), role.blockBytes()));
        long blocks = message.getBlocks(), first = message.getFirstUsableBlock();
        if (first < role.firstUsableBlock() || blocks <= first || blocks > Long.MAX_VALUE / role.blockBytes())
            throw new IllegalArgumentException("%s device of %d blocks, usable from %d"
                    .formatted(role.word(), blocks, first));
        var uuid = message.getUuid().asReadOnlyByteBuffer();
        return new Part(new UUID(uuid.getLong(), uuid.getLong()), blocks, message.getBlockBytes(), first, Math.max(1, message.getCopies()));
    }
}
