package dev.cairn.tier.stage;

import dev.cairn.tier.PartSums;
import dev.cairn.tier.Policy;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/// Reads single verified blocks of a file's copy, for repairs. Damage comes in clusters, so it remembers the last part and the last
/// failure. For one thread.
public final class CopyReader {
    private record Part(String policy, String copy, long nr) {}

    private Part fetched;
    private MemorySegment contents;
    private Part failed;
    private IOException failure;

    /// Fills `into` from one block of the copy.
    ///
    /// @param policy the text of the tier's policy
    /// @param copy   the value of the file's [TierCopy#attribute]
    public void read(String policy, String copy, long offset, MemorySegment into) throws IOException {
        var part = new Part(policy, copy, offset / PartSums.PART_BYTES);
        if (part.equals(failed)) throw failure;
        if (!part.equals(fetched)) {
            try {
                fetch(part);
            } catch (IOException | IllegalArgumentException | Policy.Invalid e) {
                failed = part;
                failure = new IOException(e.getMessage(), e);
                throw failure;
            }
        }
        into.copyFrom(contents.asSlice(offset % PartSums.PART_BYTES, into.byteSize()));
    }

    public void clear() {
        fetched = null;
        contents = null;
        failed = null;
    }

    private void fetch(Part part) throws IOException {
        var copy = TierCopy.parse(part.copy);
        fetched = null;
        if (contents == null) contents = Arena.ofAuto().allocate(PartSums.PART_BYTES);
        // Only the bucket matters here, so a doubtful time prevents no repair.
        try (var store = Stores.open(Policy.parse(part.policy, false).bucket())) {
            try {
                var stored = new StoredCopy(store, copy);
                stored.readPart(part.nr, contents);
                long start = part.nr * PartSums.PART_BYTES;
                for (var hole : stored.layout.data.gaps(start, start + PartSums.PART_BYTES)) {
                    contents.asSlice(hole.from() - start, hole.bytes()).fill((byte) 0);
                }
            } catch (StoreException e) {
                if (e.kind() == StoreException.Kind.COLD) StoredCopy.thaw(store, copy);
                throw e;
            }
        }
        fetched = part;
    }
}
