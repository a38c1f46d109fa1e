package dev.cairn.tier.stage;

import dev.cairn.tier.PartSums;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Stages the small files that lie behind one file in its pack, by one read. Readers who come meanwhile wait for their turn in it.
final class PackReader {
    private static final Logger LOG = LoggerFactory.getLogger(PackReader.class);
    /// Small files are written to the volume together, up to this size.
    private static final long TOGETHER_BYTES = 1 << 20;

    private record Pack(long from, MemorySegment bytes) {
        /// Null unless the copy lies within these bytes and matches its sum.
        MemorySegment contents(TierCopy copy) {
            long at = copy.offset() - from;
            boolean inside = at >= 0 && at + copy.size() <= bytes.byteSize();
            return inside && PartSums.of(bytes.asSlice(at, copy.size())).equals(copy.sum()) ? bytes.asSlice(at, copy.size()) : null;
        }
    }

    private final TierContext context;
    /// By pack, the offset from which on it is being staged.
    private final Map<String, Long> reading = new ConcurrentHashMap<>();

    PackReader(TierContext context) {
        this.context = context;
    }

    /// Whether a [#stageBehind] that is under way includes this copy.
    boolean isStaging(TierCopy copy) {
        return copy.offset() >= reading.getOrDefault(copy.object(), Long.MAX_VALUE);
    }

    /// Whatever does not work is left to the reader who needs it.
    void stageBehind(TierCopy first, Volume.Staging staging, MemorySegment buffer) {
        long from = first.offset() + first.size();
        reading.put(first.object(), from);
        try {
            long bytes = Math.clamp(context.store().size(first.object()) - from, 0, PartSums.PART_BYTES);
            var pack = new Pack(from, MemorySegment.ofArray(new byte[(int) bytes]));
            context.store().read(first.object(), from, pack.bytes);
            var files = new TreeMap<Long, TierFile>();
            context.volume().having(context.tier().reference(first.object()), ino -> {
                var file = context.volume().file(ino);
                var copy = file == null ? null : context.tier().copy(file);
                if (copy != null && copy.object().equals(first.object()) && file.hasOffline()) {
                    files.put(copy.offset(), file);
                }
                return true;
            });
            while (!files.isEmpty()) {
                stageSome(files, pack, staging, buffer);
            }
        } catch (IOException e) {
            LOG.info("reading ahead is paused: {}", e.getMessage());
        } finally {
            reading.remove(first.object());
        }
    }

    /// Takes the first files out of `files`, and stages them by one write.
    private void stageSome(SortedMap<Long, TierFile> files, Pack pack, Volume.Staging staging, MemorySegment buffer) throws IOException {
        var places = new TreeMap<Long, TierFile>();
        long end = 0;
        while (!files.isEmpty() && end < TOGETHER_BYTES) {
            var file = files.pollFirstEntry().getValue();
            var contents = pack.contents(context.tier().copy(file));
            if (contents != null && end + Volume.wholeBlocks(contents.byteSize()) <= buffer.byteSize()) {
                // The last block is the file's own: nothing of another file may follow in it.
                buffer.asSlice(end, Volume.wholeBlocks(contents.byteSize())).fill((byte) 0).copyFrom(contents);
                places.put(end, file);
                end += Volume.wholeBlocks(contents.byteSize());
            }
        }
        long from = staging.write(buffer.asSlice(0, end));
        // Backwards, so that a reader who is faster than this loop waits once, and not for each file.
        for (var place : places.reversed().entrySet()) {
            var file = place.getValue();
            var copy = context.tier().copy(file);
            context.volume().note(file.ino(), context.tier().staged(file, 0, context.nowSeconds()));
            staging.handOver(from + place.getKey(), Volume.wholeBlocks(copy.size()), file.ino(), copy.version());
            context.status().stagedBytes.addAndGet(copy.size());
        }
    }
}
