package dev.cairn.trees.mirror;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.Pages;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.DiffFile;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.transaction.Errno;
import dev.cairn.trees.tree.ExtentMap;
import dev.cairn.trees.tree.FileHandle;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;

/// Sends the ranges of one file that a mirror may lack. Only the node knows which ones have changed
/// ([dev.cairn.filesystem.data.FileDiff]).
@NullMarked
final class ChangedRanges {
    private static final long BLOCK = Sizes.BLOCK_BYTES;
    private final FileHandle view;
    private final StatMoreReply file;
    private final FrameWriter out;
    /// Neighbours of one kind are joined here.
    private final MirrorFrame.Range.Builder unsent = MirrorFrame.Range.newBuilder();

    ChangedRanges(FileHandle view, StatMoreReply file, FrameWriter out) {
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
        var request = AdminRequest.newBuilder().setIno(file.getIno()).setDiffFile(DiffFile.newBuilder().setFromNr(base.getNr())).build();
        while (request != null) {
            var page = view.call(request.toBuilder());
            if (page.getErrno() == Errno.ENOSYS.number() && request.getDiffFile().getFirstBlock() == 0) {
                sendAll();
                return;
            }
            FileHandle.require(-page.getErrno());
            for (var range : page.getDiffFile().getRangesList()) {
                add(range.getFirstBlock() * BLOCK, Math.min(range.getEndBlock() * BLOCK, file.getSize()), range.getHole());
            }
            request = Pages.next(request, page);
        }
        flush();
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
