package dev.cairn.tier;

import dev.cairn.tier.Ranges.Range;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.util.ArrayDeque;
import java.util.HexFormat;
import java.util.function.BooleanSupplier;

/// Reads a [TierCopy] from the bucket, part by part. It returns nothing that does not match its sum. Threads may share it.
public final class StoredCopy {
    public final TierCopy copy;
    public final Layout layout;
    private final ObjectStore store;
    private final byte[] sums;

    public StoredCopy(ObjectStore store, TierCopy copy) throws StoreException {
        this.store = store;
        this.copy = copy;
        try {
            layout = copy.hasHoles() ? Layout.parse(map(), copy.size()) : Layout.dense(copy.size());
            sums = layout.pieces() == 1 ? HexFormat.of().parseHex(copy.sum()) : PartSums.table(layout);
        } catch (IllegalArgumentException e) {
            throw damaged(copy.object(), e.getMessage());
        }
        if (layout.pieces() > 1) {
            fetch(PartSums.besides(copy.object()), 0, MemorySegment.ofArray(sums), () -> PartSums.whole(sums).equals(copy.sum()));
        } else if (!PartSums.whole(sums).equals(copy.sum())) {
            throw damaged(copy.object(), "its checksum is malformed");
        }
    }

    private byte[] map() throws StoreException {
        var key = Layout.besides(copy.object());
        var text = new byte[Math.clamp(store.size(key), 1, Layout.TEXT_BYTES_MAX)];
        var into = MemorySegment.ofArray(text);
        fetch(key, 0, into, () -> PartSums.of(into).equals(copy.mapSum()));
        return text;
    }

    /// Reads the data of a part to its offsets within `buffer`. The buffer's other bytes are undefined afterwards.
    ///
    /// @return the number of bytes that came from the bucket
    public long readPart(long part, MemorySegment buffer) throws StoreException {
        long start = part * PartSums.PART_BYTES;
        long from = layout.storedOffset(start);
        var stored = buffer.asSlice(0, layout.storedOffset(start + PartSums.PART_BYTES) - from);
        if (stored.byteSize() > 0) {
            fetch(copy.object(), copy.offset() + from, stored, () -> PartSums.matches(sums, layout, from, stored));
        }
        // Ranges only move up, so the last one moves first.
        var ranges = new ArrayDeque<Range>();
        layout.rangesAt(from, stored.byteSize()).forEach(ranges::push);
        for (var range : ranges) {
            MemorySegment.copy(buffer, layout.storedOffset(range.from()) - from, buffer, range.from() - start, range.bytes());
        }
        return stored.byteSize();
    }

    /// A mismatch may be the transfer's fault, so it tries twice.
    private void fetch(String key, long offset, MemorySegment into, BooleanSupplier matches) throws StoreException {
        for (int tries = 0; tries < 2; tries++) {
            store.read(key, offset, into);
            if (matches.getAsBoolean()) {
                return;
            }
        }
        throw damaged(key, "the bytes at " + offset + " do not match their checksum");
    }

    private StoreException damaged(String key, String why) {
        return new StoreException(StoreException.Kind.DAMAGED,
                "%s in %s has other contents than were stored: %s".formatted(key, store, why), null);
    }

    /// Reads a whole copy. Null if it matches its sums.
    public static Tier.Damage readBack(ObjectStore store, TierCopy copy) throws StoreException {
        int part = 0;
        try (var arena = Arena.ofConfined()) {
            var source = new StoredCopy(store, copy);
            var buffer = arena.allocate(Math.min(copy.size(), PartSums.PART_BYTES));
            for (; (long) part * PartSums.PART_BYTES < copy.size(); part++) {
                source.readPart(part, buffer);
            }
            return null;
        } catch (StoreException e) {
            if (e.mayWorkLater() || e.kind() == StoreException.Kind.COLD) {
                throw e;
            }
            return Tier.Damage.of(e, part);
        }
    }

    /// Whether a file matches a copy's sum. It downloads no contents, and does not read where the copy has holes.
    public static boolean hasDataOf(ObjectStore store, TierCopy copy, FileChannel file) throws IOException {
        var layout = copy.hasHoles() ? new StoredCopy(store, copy).layout : Layout.dense(copy.size());
        byte[] table = PartSums.table(layout);
        var buffer = ByteBuffer.allocate(Math.clamp(copy.size(), 0, PartSums.PART_BYTES));
        for (long start = 0; start < copy.size(); start += PartSums.PART_BYTES) {
            buffer.clear();
            for (var range : layout.data.within(start, start + PartSums.PART_BYTES)) {
                buffer.limit(buffer.position() + Math.toIntExact(range.bytes()));
                while (buffer.hasRemaining()) {
                    if (file.read(buffer, range.from() + range.bytes() - buffer.remaining()) < 0) {
                        return false;
                    }
                }
            }
            if (buffer.position() > 0) {
                PartSums.sum(table, layout, layout.storedOffset(start), MemorySegment.ofBuffer(buffer.flip()));
            }
        }
        return PartSums.whole(table).equals(copy.sum());
    }

    /// Asks the store to thaw every object of a copy.
    public static void thaw(ObjectStore store, TierCopy copy) throws StoreException {
        for (var key : copy.keys()) {
            store.thaw(key);
        }
    }
}
