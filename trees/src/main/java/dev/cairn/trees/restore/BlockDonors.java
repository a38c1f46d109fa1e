package dev.cairn.trees.restore;

import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.BlocksSurveyed;
import dev.cairn.proto.Extent;
import dev.cairn.proto.FindWriters;
import dev.cairn.proto.FreeDonor;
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
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;

/// Finds out which blocks a restore can take back, and which of them a file still has that the restore removes. Such a **donor** is
/// a partly overwritten file, for example, or the temporary file of a killed restore.
@NullMarked
final class BlockDonors {
    static final String OPEN = "a program has its newer version open, and there is no room for a copy: stop the program, and run "
            + "the restore again";
    private static final long BLOCK = Sizes.BLOCK_BYTES;
    /// A removed file that loses no block for so long is still in use, for example by a descriptor with O_PATH.
    private static final Poll FREEING = new Poll(Duration.ofSeconds(10), Duration.ofMillis(10));
    private static final byte[] NOTHING = new byte[0];

    /// What the temporary files of killed restores will give, and what other files would if they were removed first.
    long temporaryBytes;
    long otherBytes;
    /// What all unknown live files have, including those.
    long wantedBytes;
    /// What has to be copied because open files keep it. A file that would exceed the limit stays as it is.
    long openBytes;
    long openBytesMax = Long.MAX_VALUE;

    private final Path root;
    private final CloseWait closes = new CloseWait(Duration.ofMillis(250), Duration.ofSeconds(1));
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
    /// @param likelyDonorIno the live file that has the saved one's name or, without one, its inode number
    void survey(HeldFile saved, long replacedIno, long likelyDonorIno, RestoreStep.Builder step) throws IOException {
        forEachPage(saved, replacedIno, page -> {
            step.setKeptBytes(step.getKeptBytes() + page.getKeptBlocks() * BLOCK);
            page.getSharedList().forEach(blocks -> step.setSharedBytes(step.getSharedBytes() + blocks.getCount() * BLOCK));
            page.getInUseList().forEach(blocks -> step.setOccupiedBytes(step.getOccupiedBytes() + blocks.getCount() * BLOCK));
        });
        long bytes = step.getSharedBytes() + step.getOccupiedBytes();
        if (bytes > 0 && staysOpen(likelyDonorIno)) {
            if (bytes > openBytesMax - openBytes) {
                throw new IOException(OPEN);
            }
            openBytes += bytes;
            step.clearSharedBytes().clearOccupiedBytes();
        } else if (step.getOccupiedBytes() > 0) {
            wantedBytes += step.getOccupiedBytes();
            forEachPage(saved, replacedIno, page -> page.getInUseList().forEach(this::want));
        }
    }

    private void want(Extent blocks) {
        wanted.put(Keys.inode(blocks.getStart() + blocks.getCount() - 1),
                ByteBuffer.allocate(Long.BYTES).putLong(blocks.getStart()).array());
    }

    private static void forEachPage(HeldFile saved, long replacedIno, Consumer<BlocksSurveyed> visitor) throws IOException {
        var question = SurveyBlocks.newBuilder().setLiveIno(replacedIno).setAsksServer(true);
        do {
            var page = FileContents.client(saved).ask(AdminRequest.newBuilder().setSurveyBlocks(question)).getBlocksSurveyed();
            visitor.accept(page);
            question.setFirstBlock(page.getNextBlock());
        } while (question.getFirstBlock() != 0);
    }

    /// An open file keeps its blocks when its name goes.
    private boolean staysOpen(long ino) throws IOException {
        var question = AdminRequest.newBuilder().setIno(ino).setFindWriters(FindWriters.newBuilder().setCountsReaders(true));
        return !closes.untilClosed(() -> askUnlessGone(question).getWriters().getInosCount() == 0);
    }

    /// Whether files that [#survey] does not know have some of the blocks.
    boolean areWanted() {
        return wanted.ceiling(Key.MIN) != null;
    }

    /// To be called for each step, when all have been surveyed.
    void examine(RestoreStep step) {
        long bytes;
        try {
            bytes = step.getFreed().getBytes() == 0 ? 0 : wantedBlocks(step.getIno()) * BLOCK;
            bytes = bytes > 0 && staysOpen(step.getIno()) ? 0 : bytes;
        } catch (IOException e) {
            throw new RestoreAborted("the extents of inode %d cannot be read (%s): see 'cairn check DIR'"
                    .formatted(step.getIno(), RestorePlan.reason(e)));
        }
        if (bytes > 0) {
            donors.put(Keys.inode(step.getIno()), NOTHING);
            boolean isTemporary = EntryNames.isTemporary(RestorePlan.name(step));
            temporaryBytes += isTemporary ? bytes : 0;
            otherBytes += isTemporary ? 0 : bytes;
        }
    }

    boolean isDonor(RestoreStep step) {
        return donors.get(Keys.inode(step.getIno())) != null;
    }

    private long wantedBlocks(long ino) throws IOException {
        long blocks = 0;
        var question = MapExtents.newBuilder();
        MapExtentsReply page;
        do {
            page = askUnlessGone(AdminRequest.newBuilder().setIno(ino).setMapExtents(question)).getMapExtents();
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
        if (step.getSharedBytes() > 0 || isDonor(step)) {
            removed.put(Keys.inode(step.getIno()), NOTHING);
        }
    }

    /// Returns when the server knows that the removed donors have let go of their blocks. Those that make no progress are emptied.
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
        for (var key = removed.ceiling(Key.MIN); key != null; key = removed.ceiling(key.next())) {
            free(key.first());
            removed.remove(key);
        }
        losses.sync();
    }

    /// If a node of version 0.9 may have a reader, the file keeps its blocks, and the step that lacks them fails.
    private void free(long ino) throws IOException {
        var reply = AdminIoctl.call(root, AdminRequest.newBuilder().setIno(ino).setFreeDonor(FreeDonor.getDefaultInstance()).build());
        if (reply.getErrno() != Errno.ETXTBSY.number() && reply.getErrno() != Errno.ENOSYS.number()) {
            FileContents.require(reply);
        }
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
