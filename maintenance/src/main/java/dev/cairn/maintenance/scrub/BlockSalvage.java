package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.SalvageBlock;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.OverwriteRule;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.NullMarked;

/// Gives a block that is bad in all its copies those of [outdated][OverwriteRule] devices back, before repair overwrites them.
@NullMarked
final class BlockSalvage {
    private static final Duration ASK_EVERY = Duration.ofMillis(100);
    /// A server of version 0.5 never answers.
    private static final Duration ANSWER_WITHIN = Duration.ofMinutes(1);

    private BlockSalvage() {}

    static boolean isPossible(ScrubView view, Role space, long block) {
        return view.map(map -> !OverwriteRule.salvageable(map, space, block).isEmpty());
    }

    /// For the read of one block of a file. Only a checksum tells the right bytes from stale ones.
    static boolean isPossible(ScrubView view, DataPlan read) {
        return Scrubbing.rejectsStaleBytes(read) && isPossible(view, Role.DATA, Scrubbing.firstPlace(read));
    }

    /// Returns whether the block has to be read again.
    static boolean ofFile(ScrubView view, DataPlan read) {
        return isPossible(view, read) && attempt(view, Role.DATA, Scrubbing.firstPlace(read), () -> {
            var again = new DataPlan();
            view.get(tx -> Scrubbing.planNext(tx, read.ino(), read.offset(), Sizes.BLOCK_BYTES, again));
            again.release();
            return Scrubbing.isSameBlock(read, again);
        });
    }

    /// Returns whether the block has to be read again.
    static boolean ofRun(ScrubView view, long block, BooleanSupplier isInUse) {
        return isPossible(view, Role.METADATA, block) && attempt(view, Role.METADATA, block, isInUse);
    }

    private static boolean attempt(ScrubView view, Role space, long block, BooleanSupplier isInUse) {
        for (long endNanos = view.nowNanos() + ANSWER_WITHIN.toNanos(); view.nowNanos() - endNanos < 0; view.pause(ASK_EVERY)) {
            long mapVersion = view.map(ChunkMap::version);
            if (view.isDeleted()) {
                return false;
            }
            if (!isPossible(view, space, block) || !isInUse.getAsBoolean()) {
                return true;
            }
            view.chunks().salvage(SalvageBlock.newBuilder().setMetadata(space == Role.METADATA).setBlock(block).setMapVersion(mapVersion)
                    .build());
        }
        return false;
    }
}
