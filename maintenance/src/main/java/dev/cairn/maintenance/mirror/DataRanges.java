package dev.cairn.maintenance.mirror;

import dev.cairn.maintenance.compare.ExtentMap;
import dev.cairn.proto.MirrorFrame;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;

/// Adds the ranges in which a file of the target has data to a plan, so that they are compared with the source's. Holes need no
/// comparison, because every version of the source reports a hole that has been filled.
@NullMarked
final class DataRanges {
    private final ExtentMap extents;
    private final FrameWriter plan;
    private long bytes;

    DataRanges(ExtentMap extents, FrameWriter plan) {
        this.extents = extents;
        this.plan = plan;
    }

    /// The size of all ranges so far.
    long bytes() {
        return bytes;
    }

    /// Returns the offset at which it has stopped, which is less than `to` only if [#bytes] has reached `bytesMax`.
    long add(long from, long to, long bytesMax) throws IOException {
        long at = ExtentMap.wholeBlocks(from);
        long start = at;
        while (at < to && bytes < bytesMax) {
            var span = extents.at(at);
            long length = Math.min(Math.min(to, span.end()) - at, span.isHole() ? Long.MAX_VALUE : bytesMax - bytes);
            long end = Math.min(to, ExtentMap.wholeBlocks(at + length));
            if (span.isHole()) {
                write(start, at);
                start = end;
            } else {
                bytes += end - at;
            }
            at = end;
        }
        write(start, at);
        return at;
    }

    private void write(long from, long to) throws IOException {
        if (from < to) {
            plan.write(MirrorFrame.newBuilder().setRange(MirrorFrame.Range.newBuilder().setFrom(from).setTo(to)));
        }
    }
}
