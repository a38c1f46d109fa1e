package dev.cairn.trees.mirror;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.DiffFile;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;

/// Sends the ranges of one file that a mirror may lack. Only the node knows which ones have changed
/// ([dev.cairn.filesystem.data.FileDiff]).
@NullMarked
final class ChangedRanges {
    private static final long BLOCK = Sizes.BLOCK_BYTES;
    private final AdminClient view;
    private final StatMoreReply file;
    private final FrameWriter out;
    /// Neighbours of one kind are joined here.
    private final MirrorFrame.Range.Builder unsent = MirrorFrame.Range.newBuilder();

    ChangedRanges(AdminClient view, StatMoreReply file, FrameWriter out) {
        this.view = view;
        this.file = file;
        this.out = out;
    }

    void sendAll() throws IOException {
        // Most files are small and dense, and not worth a request for their extents.
        if (file.getSize() <= FrameRules.CHUNK_BYTES
                && file.getOnlineBlocks() + file.getOfflineBlocks() == Math.ceilDiv(file.getSize(), BLOCK)) {
            add(0, file.getSize(), false);
        } else {
            var extents = new ExtentMap(view, file.getIno(), file.getSize());
            for (long at = 0; at < file.getSize(); at = unsent.getTo()) {
                var span = extents.at(at);
                add(at, span.end(), span.isHole());
            }
        }
        flush();
    }

    /// A node before version 0.8 does not know the request. The mirror then compares all of the file with its own copy.
    void sendSince(SnapshotInfo base) throws IOException {
        var request = AdminRequest.newBuilder().setIno(file.getIno()).setDiffFile(DiffFile.newBuilder().setFromNr(base.getNr()));
        try {
            view.forEachPage(request, page -> {
                for (var range : page.getDiffFile().getRangesList()) {
                    add(range.getFirstBlock() * BLOCK, Math.min(range.getEndBlock() * BLOCK, file.getSize()), range.getHole());
                }
            });
            flush();
        } catch (AdminClient.Refusal e) {
            if (e.errno != Errno.ENOSYS.number() || unsent.getTo() > 0) {
                throw e;
            }
            sendAll();
        }
    }

    private void add(long from, long to, boolean hole) throws IOException {
        if (unsent.getTo() != from || unsent.getHole() != hole) {
            flush();
            unsent.setFrom(from).setHole(hole);
        }
        unsent.setTo(to);
    }

    private void flush() throws IOException {
        if (unsent.getFrom() < unsent.getTo()) {
            out.write(MirrorFrame.newBuilder().setRange(unsent));
        }
    }
}
