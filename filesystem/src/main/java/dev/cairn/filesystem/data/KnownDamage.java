package dev.cairn.filesystem.data;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.ScrubFindings;
import dev.cairn.transaction.items.Items;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// What all nodes have recorded of the volume's damage. A record may be outdated or coarse, so it only says which blocks to read.
@NullMarked
public record KnownDamage(Collection<ScrubFindings> findings) {
    /// Stands for bad blocks whose addresses nobody has kept.
    public static final Extent ANYWHERE = new Extent(0, Long.MAX_VALUE / 2);

    /// The records in the root's attributes, by node.
    public static Map<String, ScrubFindings> recorded(Items items) {
        var all = new TreeMap<String, ScrubFindings>();
        Optional.ofNullable(Inodes.loadOrNull(items, Inode.ROOT_INO)).ifPresent(root -> Xattrs.notes(items, root).forEach(note -> {
            var name = new String(note.name(), UTF_8);
            if (name.startsWith(Scrubbing.FINDINGS_XATTR_PREFIX)) {
                all.put(name.substring(Scrubbing.FINDINGS_XATTR_PREFIX.length()), parse(Xattrs.committedValue(items, root, note.name())));
            }
        }));
        return all;
    }

    /// A scrub makes up for a record that is malformed.
    private static ScrubFindings parse(byte[] value) {
        try {
            return ScrubFindings.parseFrom(value);
        } catch (InvalidProtocolBufferException _) {
            return ScrubFindings.newBuilder().setOtherPlaces(1).build();
        }
    }

    /// The ranges with bad blocks that a record does not list. A node before version 0.10 has only counted those.
    public static List<Extent> unlisted(ScrubFindings record) {
        boolean isOlder = record.getBlocksCount() > 0 && record.getBlocksList().stream().noneMatch(ScrubFindings.Block::hasBlock);
        return isOlder && record.getOtherPlaces() > 0 ? List.of(ANYWHERE) : record.getUnlistedBlocksList().stream()
                .filter(range -> range.getCount() > 0 && range.getStart() >= 0 && range.getStart() + range.getCount() > 0)
                .map(Extent::of).toList();
    }

    /// The parts of a file's extents that may be bad.
    public List<Mapping> suspectsAmong(long ino, List<Mapping> extents) {
        var suspects = new ExtentSet();
        for (var record : findings) {
            unlisted(record).forEach(suspects::include);
            for (var listed : record.getBlocksList()) {
                long block = listed.getOffset() / Sizes.BLOCK_BYTES;
                if (listed.hasBlock() && listed.getBlock() >= 0 && listed.getBlock() < ANYWHERE.end()) {
                    suspects.include(new Extent(listed.getBlock(), 1));
                } else if (listed.getIno() == ino) {
                    extents.stream().filter(extent -> extent.first() <= block && block < extent.end())
                            .forEach(extent -> suspects.include(extent.slice(block, block + 1).blocks()));
                }
            }
        }
        var parts = new ArrayList<Mapping>();
        extents.forEach(extent -> suspects.within(extent.place(), extent.blocks().end(), Integer.MAX_VALUE)
                .forEach(blocks -> parts.add(extent.partAt(blocks))));
        return parts;
    }
}
