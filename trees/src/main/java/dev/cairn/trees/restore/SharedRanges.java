package dev.cairn.trees.restore;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.Extent;
import dev.cairn.proto.SurveyBlocks;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.util.ArrayDeque;
import org.jspecify.annotations.NullMarked;

/// Says where a snapshot's file and a live one have the very same blocks. The offsets asked for must not decrease.
@NullMarked
final class SharedRanges {
    private static final long BLOCK = Sizes.BLOCK_BYTES;

    /// The bytes from an offset up to `end` are all shared, or none of them is known to be.
    record Stretch(boolean isShared, long end) {}

    private final HeldFile saved;
    private final SurveyBlocks.Builder question;
    private final ArrayDeque<Extent> ranges = new ArrayDeque<>();
    private boolean more;

    /// @param liveIno 0: there is no live file
    SharedRanges(HeldFile saved, long liveIno) {
        this.saved = saved;
        question = SurveyBlocks.newBuilder().setLiveIno(liveIno);
        more = liveIno != 0 && saved.status().bytes() >= BLOCK;
    }

    /// An ordinary user may not ask, and a node before version 0.9 cannot answer.
    static boolean isUnavailable(int errno) {
        return errno == Errno.EPERM.number() || errno == Errno.ENOSYS.number();
    }

    Stretch at(long offset) throws IOException {
        while (ranges.isEmpty() ? more : end(ranges.getFirst()) <= offset) {
            if (ranges.pollFirst() == null) {
                var reply = AdminIoctl.call(saved.path(), AdminRequest.newBuilder().setSurveyBlocks(question).build());
                var page = (isUnavailable(reply.getErrno()) ? reply : FileContents.require(reply)).getBlocksSurveyed();
                ranges.addAll(page.getSharedList());
                more = question.setFirstBlock(page.getNextBlock()).getFirstBlock() != 0;
            }
        }
        long start = ranges.isEmpty() ? saved.status().bytes() : ranges.getFirst().getStart() * BLOCK;
        return start > offset ? new Stretch(false, start) : new Stretch(true, end(ranges.getFirst()));
    }

    private static long end(Extent blocks) {
        return (blocks.getStart() + blocks.getCount()) * BLOCK;
    }
}
