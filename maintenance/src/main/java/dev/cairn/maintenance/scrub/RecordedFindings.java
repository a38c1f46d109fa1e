package dev.cairn.maintenance.scrub;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.feed.Listing;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubFindings;
import dev.cairn.proto.ScrubReport;
import dev.cairn.transaction.ReadTx;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Keeps each node's findings in a hidden attribute of the volume's root, so that they outlive the node's state directory.
@NullMarked
record RecordedFindings(ScrubView mount) {
    private static final String PREFIX = Scrubbing.FINDINGS_XATTR_PREFIX;
    /// So many fit into an attribute.
    private static final int BLOCKS_MAX = 2200;
    private static final int FILES_MAX = 1000;

    static ScrubFindings of(ScrubReport report) {
        var left = report.getDamageList().stream().filter(one -> one.getRepairedFrom().isEmpty()).toList();
        var blocks = left.stream().filter(one -> one.getKind() == Damage.Kind.DATA_BLOCK)
                .map(one -> ScrubFindings.Block.newBuilder().setIno(one.getIno()).setOffset(one.getOffset()).build()).distinct().toList();
        var files = left.stream().filter(one -> one.getSnapshot() == 0 && one.getKind() != Damage.Kind.METADATA)
                .map(one -> ScrubFindings.File.newBuilder().setIno(one.getIno()).setDataVersion(one.getDataVersion()).build())
                .distinct().limit(FILES_MAX).toList();
        return ScrubFindings.newBuilder().addAllLiveFiles(files).addAllBlocks(blocks.subList(0, Math.min(blocks.size(), BLOCKS_MAX)))
                .setOtherPlaces(left.stream().filter(one -> one.getKind() != Damage.Kind.DATA_BLOCK).count() + report.getDamageUnlisted()
                        + report.getDamageInherited() + Math.max(0, blocks.size() - BLOCKS_MAX)).build();
    }

    /// By node. It reads what is committed, and takes no lock.
    Map<String, ScrubFindings> read() {
        var items = mount.get(ReadTx::committed);
        var all = new TreeMap<String, ScrubFindings>();
        Listing.inode(items, Inode.ROOT_INO).ifPresent(root -> Xattrs.notes(items, root).forEach(note -> {
            var name = new String(note.name(), UTF_8);
            if (name.startsWith(PREFIX)) {
                all.put(name.substring(PREFIX.length()), parse(Xattrs.committedValue(items, root, note.name())));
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

    /// Empty findings remove the record. Returns false if the volume is full or read-only.
    boolean write(String node, ScrubFindings findings) {
        var name = (PREFIX + node).getBytes(UTF_8);
        return mount.tryChange(tx -> {
            Xattrs.set(tx, Inode.ROOT_INO, name, findings.toByteArray(), 0, false, Time.now());
            if (findings.getSerializedSize() == 0) {
                Xattrs.remove(tx, Inode.ROOT_INO, name, Time.now());
            }
        });
    }
}
