package dev.cairn.trees.restore;

import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.MapExtentsReply;
import dev.cairn.proto.RestoreStep;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.SurveyBlocks;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Key;
import dev.cairn.trees.tree.LossGuard;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;

/// Finds out which blocks a restore can take back, and which of them a file still has that the restore removes. Such a **donor** is
/// a partly overwritten file, for example, or the temporary file of a killed restore.
@NullMarked
final class BlockDonors {
    private static final long BLOCK = Sizes.BLOCK_BYTES;
    /// A removed file that loses no block for so long is probably open.
    private static final Poll FREEING = new Poll(Duration.ofSeconds(10), Duration.ofMillis(10));
    private static final byte[] NOTHING = new byte[0];

    /// What the temporary files of killed restores will give, and what other files would if they were removed first.
    long temporaryBytes;
    long otherBytes;
    /// What all unknown live files have, including those.
    long wantedBytes;

    private final Path root;
    /// By its last block, the first block of each wanted extent that an unknown live file has.
    private final SortedStore wanted;
    /// Both by inode number.
    private final SortedStore donors;
    private final SortedStore removed;

    BlockDonors(Path root, Supplier<SortedStore> scratch) {
        this.root = root;
        wanted = scratch.get();
        donors = scratch.get();
        removed = scratch.get();
    }

    /// Notes in the step how much of the saved file needs no copy.
    ///
    /// @param replacedIno the file that goes with this step, or 0
    void survey(HeldFile saved, long replacedIno, RestoreStep.Builder step) throws IOException {
        var question = SurveyBlocks.newBuilder().setLiveIno(replacedIno).setAsksServer(true);
        do {
            var page = FileContents.client(saved).ask(AdminRequest.newBuilder().setSurveyBlocks(question)).getBlocksSurveyed();
            step.setKeptBytes(step.getKeptBytes() + page.getKeptBlocks() * BLOCK);
            page.getSharedList().forEach(blocks -> step.setSharedBytes(step.getSharedBytes() + blocks.getCount() * BLOCK));
            page.getInUseList().forEach(blocks -> wanted.put(Keys.inode(blocks.getStart() + blocks.getCount() - 1),
                    ByteBuffer.allocate(Long.BYTES).putLong(blocks.getStart()).array()));
            page.getInUseList().forEach(blocks -> wantedBytes += blocks.getCount() * BLOCK);
            question.setFirstBlock(page.getNextBlock());
        } while (question.getFirstBlock() != 0);
    }

    /// Whether files that [#survey] does not know have some of the blocks.
    boolean areWanted() {
        return wanted.ceiling(Key.MIN) != null;
    }

    /// To be called for each step, when all have been surveyed.
    void examine(RestoreStep step) {
        long bytes = step.getFreed().getBytes() == 0 ? 0 : wantedBlocks(step.getIno()) * BLOCK;
        if (bytes > 0) {
            donors.put(Keys.inode(step.getIno()), NOTHING);
            boolean isTemporary = EntryNames.isTemporary(RestorePlan.name(step));
            temporaryBytes += isTemporary ? bytes : 0;
            otherBytes += isTemporary ? 0 : bytes;
        }
    }

    private long wantedBlocks(long ino) {
        long blocks = 0;
        var question = MapExtents.newBuilder();
        MapExtentsReply page;
        do {
            try {
                page = askUnlessGone(AdminRequest.newBuilder().setIno(ino).setMapExtents(question)).getMapExtents();
            } catch (IOException e) {
                throw new RestoreAborted("the extents of inode %d cannot be read (%s): see 'cairn check DIR'"
                        .formatted(ino, RestorePlan.reason(e)));
            }
            for (var row : page.getRowsList()) {
                blocks += row.getOffline() ? 0 : wantedWithin(row.getPhysical(), row.getPhysical() + row.getCount());
                question.setFirstBlock(row.getLogical() + row.getCount());
            }
        } while (page.getMore());
        return blocks;
    }

    private long wantedWithin(long start, long end) {
        long blocks = 0;
        for (var last = wanted.ceiling(Keys.inode(start)); last != null; last = wanted.ceiling(last.next())) {
            long first = ByteBuffer.wrap(wanted.get(last)).getLong();
            if (first >= end) {
                break;
            }
            blocks += Math.min(end, last.first() + 1) - Math.max(start, first);
        }
        return blocks;
    }

    /// The step has taken a file's last name.
    void removed(RestoreStep step) {
        if (step.getSharedBytes() > 0 || donors.get(Keys.inode(step.getIno())) != null) {
            removed.put(Keys.inode(step.getIno()), NOTHING);
        }
    }

    /// Returns when the server knows that the removed donors have let go of their blocks, or when none of them makes progress.
    void awaitFreed(LossGuard losses) throws IOException {
        if (removed.ceiling(Key.MIN) == null) {
            return;
        }
        long left = blocksLeft();
        for (long before = Long.MAX_VALUE; left > 0 && left != before; ) {
            long seen = left;
            before = left;
            left = FREEING.until(this::blocksLeft, now -> now != seen);
        }
        removed.forEach(Key.MIN, Key.MAX, removed::remove);
        losses.sync();
    }

    private long blocksLeft() throws IOException {
        long left = 0;
        for (var key = removed.ceiling(Key.MIN); key != null; key = removed.ceiling(key.next())) {
            long blocks = askUnlessGone(AdminRequest.newBuilder().setIno(key.first()).setStatMore(StatMore.getDefaultInstance()))
                    .getStatMore().getOnlineBlocks();
            if (blocks == 0) {
                removed.remove(key);
            }
            left += blocks;
        }
        return left;
    }

    /// The reply about a file that is gone has no body.
    private AdminReply askUnlessGone(AdminRequest.Builder request) throws IOException {
        var reply = AdminIoctl.call(root, request.build());
        return reply.getErrno() == Errno.ESTALE.number() || reply.getErrno() == Errno.ENOENT.number() ? reply : FileContents.require(reply);
    }
}
