package dev.cairn.maintenance.mirror;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.maintenance.compare.ExtentMap;
import dev.cairn.maintenance.compare.FileHandle;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.TreeSet;
import org.jspecify.annotations.NullMarked;

/// Finds the ranges of one file that a mirror may lack, without reading the file. Data is written once, and the base keeps its blocks
/// from being reused. So a block that has the same address in both snapshots has the same contents.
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

    /// `punch-offline` can make holes without a new version.
    static boolean mayDiffer(StatMoreReply before, StatMoreReply after) {
        return before.getDataVersion() != after.getDataVersion() || before.getSize() != after.getSize() || blocks(before) != blocks(after);
    }

    private static long blocks(StatMoreReply file) {
        return file.getOnlineBlocks() + file.getOfflineBlocks();
    }

    void sendAll() throws IOException {
        // Most files are small and dense, and not worth a request for their extents.
        if (file.getSize() <= FrameRules.CHUNK_BYTES && blocks(file) == Math.ceilDiv(file.getSize(), BLOCK)) {
            add(0, file.getSize(), false);
        } else {
            var extents = extents(view, file);
            for (long at = 0; at < file.getSize(); at = unsent.getTo()) {
                var span = extents.at(at);
                add(at, span.end(), span.isHole());
            }
        }
        flush();
    }

    void sendSince(FileHandle baseView, StatMoreReply before) throws IOException {
        // A file's last block is the exception: an append fills it in place, and a truncation hides its rest.
        var lastBlocks = new TreeSet<>(List.of(lastDataBlock(baseView, before), lastDataBlock(view, file), Long.MAX_VALUE));
        var former = extents(baseView, before);
        var present = extents(view, file);
        for (long at = 0; at < file.getSize(); ) {
            var was = former.at(at);
            var is = present.at(at);
            long last = Objects.requireNonNull(lastBlocks.ceiling(at));
            long end = ExtentMap.wholeBlocks(Math.min(Math.min(was.end(), is.end()), last == at ? at + BLOCK : last));
            boolean isSame = switch (is.kind()) {
                case HOLE -> was.isHole();
                case ONLINE -> was.kind() == is.kind() && was.place() == is.place();
                // Blocks cannot change while they are offline. Those that a repair has lost have the highest version.
                case OFFLINE -> !was.isHole() && is.place() <= before.getDataVersion();
            };
            if (!isSame || last == at) {
                add(at, Math.min(end, file.getSize()), is.isHole());
            }
            at = end;
        }
        flush();
    }

    private static ExtentMap extents(FileHandle view, StatMoreReply file) {
        return new ExtentMap(view, file.getIno(), file.getSize());
    }

    /// Returns its offset, or -1 for a file without data.
    private static long lastDataBlock(FileHandle view, StatMoreReply file) throws IOException {
        var extents = extents(view, file);
        long last = -1;
        for (long at = 0; at < file.getSize(); ) {
            var span = extents.at(at);
            at = span.end();
            last = span.isHole() ? last : ExtentMap.wholeBlocks(at) - BLOCK;
        }
        return last;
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
