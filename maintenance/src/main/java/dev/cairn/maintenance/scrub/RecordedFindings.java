package dev.cairn.maintenance.scrub;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.KnownDamage;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubFindings;
import dev.cairn.proto.ScrubReport;
import dev.cairn.transaction.ReadTx;
import java.util.Comparator;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// Keeps each node's findings in a hidden attribute of the volume's root, so that restores on all machines know them, and so that
/// they outlive the node's state directory.
@NullMarked
record RecordedFindings(ScrubView mount) {
    private static final String PREFIX = Scrubbing.FINDINGS_XATTR_PREFIX;
    /// So many fit into an attribute.
    private static final int BLOCKS_MAX = 1400;
    private static final int FILES_MAX = 1000;

    static ScrubFindings of(ScrubReport report) {
        var left = report.getDamageList().stream().filter(one -> one.getRepairedFrom().isEmpty()).toList();
        var blocks = report.getDamageList().stream().filter(DamageList::isBadBlock).sorted(Comparator.comparing(DamageList::isRepaired))
                .map(RecordedFindings::block).distinct().toList();
        var unlisted = new ExtentSet(Extent.of(report.getUnlistedBlocksList()));
        Extent.of(report.getInheritedBlocksList()).forEach(unlisted::include);
        blocks.stream().skip(BLOCKS_MAX).forEach(one -> unlisted.include(new Extent(one.getBlock(), 1)));
        var files = left.stream().filter(one -> one.getSnapshot() == 0 && one.getKind() != Damage.Kind.METADATA)
                .map(one -> ScrubFindings.File.newBuilder().setIno(one.getIno()).setDataVersion(one.getDataVersion()).build())
                .distinct().limit(FILES_MAX).toList();
        return ScrubFindings.newBuilder().addAllLiveFiles(files).addAllBlocks(blocks.subList(0, Math.min(blocks.size(), BLOCKS_MAX)))
                .addAllUnlistedBlocks(Extent.messages(DamageList.coarse(unlisted).toList()))
                .setOtherPlaces(left.stream().filter(one -> one.getKind() != Damage.Kind.DATA_BLOCK).count() + report.getDamageUnlisted()
                        + report.getDamageInherited() + Math.max(0, blocks.size() - BLOCKS_MAX)).build();
    }

    private static ScrubFindings.Block block(Damage damage) {
        var block = ScrubFindings.Block.newBuilder().setIno(damage.getIno()).setOffset(damage.getOffset());
        return (damage.hasBlock() ? block.setBlock(damage.getBlock()) : block).build();
    }

    /// By node. It reads what is committed, and takes no lock.
    Map<String, ScrubFindings> read() {
        return KnownDamage.recorded(mount.get(ReadTx::committed));
    }

    /// Empty findings remove the record. Returns false if the mount is read-only.
    boolean write(String node, ScrubFindings findings) {
        var name = (PREFIX + node).getBytes(UTF_8);
        return mount.tryTidy(tx -> {
            Xattrs.set(tx, Inode.ROOT_INO, name, findings.toByteArray(), 0, false, Time.now());
            if (findings.getSerializedSize() == 0) {
                Xattrs.remove(tx, Inode.ROOT_INO, name, Time.now());
            }
        });
    }
}
