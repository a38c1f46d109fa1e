package dev.cairn.fuse.admin;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.KnownDamage;
import dev.cairn.filesystem.data.WholeBlocks;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.mount.Operation;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Gives a restore the [WholeBlocks] of a snapshot's file, without those that are known to be bad.
@NullMarked
record SoundPages(VolumeClient client, ReadTx snapshot, long ino) {
    private static final Logger LOG = LoggerFactory.getLogger(SoundPages.class);
    private static final int READ_BLOCKS_MAX = 256;

    WholeBlocks from(long firstBlock) {
        var page = WholeBlocks.of(snapshot, ino, firstBlock);
        if (page.stretches().isEmpty()) {
            return page;
        }
        // The lock brings a record that another mount has not committed yet.
        KnownDamage known = client.run("restore", Operation.Hold.READ, null, tx -> {
            tx.lockToRead(Inode.ROOT_INO);
            return new KnownDamage(KnownDamage.recorded(tx).values());
        });
        var bad = new ExtentSet();
        for (var suspect : known.suspectsAmong(ino, page.extents())) {
            try (var arena = Arena.ofConfined()) {
                var buffer = arena.allocate(Math.min(suspect.count(), READ_BLOCKS_MAX) * Sizes.BLOCK_BYTES, Sizes.BLOCK_BYTES);
                suspect.blocks().pieces(READ_BLOCKS_MAX).forEach(piece -> addUnreadable(suspect.partAt(piece), buffer, bad));
            }
        }
        return page.without(bad);
    }

    private void addUnreadable(Mapping part, MemorySegment buffer, ExtentSet bad) {
        var plan = DataPlan.forExamination();
        FileData.planRead(snapshot, ino, part.first() * Sizes.BLOCK_BYTES, part.count() * Sizes.BLOCK_BYTES, plan);
        try {
            client.read(plan.pastCaches(), buffer);
        } catch (DeviceException e) {
            if (part.count() > 1) {
                part.blocks().pieces(1).forEach(block -> addUnreadable(part.partAt(block), buffer, bad));
            } else {
                LOG.debug("a restore does not take block {} of inode {} back", part.first(), ino, e);
                bad.include(part.blocks());
            }
        }
    }
}
