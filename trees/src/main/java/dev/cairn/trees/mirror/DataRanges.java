package dev.cairn.trees.mirror;

import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.proto.MirrorFrame;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;

/// Adds the ranges of a target's file to a plan, so that they are compared with the source's.
///
/// The target's holes are compared too. Zeros that the source has written into a hole do not travel, and version 0.7 can miss a later
/// write into their block. Holes and data get separate ranges, so that a repair of data fills no hole.
@NullMarked
final class DataRanges {
    /// A smaller hole is compared in less time than a question to the source may take.
    private static final long SEEK_BYTES = 16 << 20;

    interface Source {
        /// Returns an offset from `offset` on, before which the source's file has only a hole.
        long seekData(long offset) throws IOException;
    }

    private final ExtentMap extents;
    private final Source source;
    private final FrameWriter plan;
    private final MirrorFrame.Range.Builder unwritten = MirrorFrame.Range.newBuilder();
    private boolean isInHole;
    private long bytes;

    DataRanges(ExtentMap extents, Source source, FrameWriter plan) {
        this.extents = extents;
        this.source = source;
        this.plan = plan;
    }

    /// The size of all ranges so far.
    long bytes() {
        return bytes;
    }

    /// Returns the offset at which it has stopped, which is less than `to` only if [#bytes] has reached `bytesMax`.
    long add(long from, long to, long bytesMax) throws IOException {
        long at = ExtentMap.wholeBlocks(from);
        while (at < to && bytes < bytesMax) {
            var span = extents.at(at);
            long end = Math.min(to, span.end());
            boolean isLargeHole = span.isHole() && end - at > SEEK_BYTES;
            boolean isBehindFile = span.end() == Long.MAX_VALUE;
            long skipTo = isBehindFile ? to : isLargeHole ? Math.min(end, source.seekData(at)) : at;
            if (skipTo > at) {
                at = skipTo;
                continue;
            }
            long length = Math.min(isLargeHole ? SEEK_BYTES : end - at, bytesMax - bytes);
            end = Math.min(span.isHole() ? end : to, ExtentMap.wholeBlocks(at + length));
            if (unwritten.getTo() != at || isInHole != span.isHole()) {
                flush();
                unwritten.setFrom(at);
                isInHole = span.isHole();
            }
            unwritten.setTo(end);
            bytes += end - at;
            at = end;
        }
        flush();
        return at;
    }

    private void flush() throws IOException {
        if (unwritten.getFrom() < unwritten.getTo()) {
            plan.write(MirrorFrame.newBuilder().setRange(unwritten.build()));
        }
        unwritten.setFrom(unwritten.getTo());
    }
}
