package dev.cairn.tier.store;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;

import com.github.luben.zstd.ZstdCompressCtx;
import com.github.luben.zstd.ZstdDecompressCtx;
import com.github.luben.zstd.ZstdException;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Gatherers;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/// Compresses file contents while the settings say so, and reads both kinds whatever they say. Callers see the same keys and offsets.
///
///     KEY.zst     independent zstd frames, so that each can be fetched alone. zstd leaves blocks that do not shrink as they are
///     KEY.seek    their [SeekTable]. It is an object of its own, so that the size of a cold object is known without a thaw
///
/// The name tells the kinds apart, because a file can have any contents, those of a compressed object too.
final class CompressedStore implements ObjectStore {
    private static final String FRAMES = ".zst";
    private static final String TABLE = ".seek";
    private static final int LEVEL = 3;
    private static final int OBJECTS_REMEMBERED = 256;

    private final StreamingStore inner;
    private final Settings settings;
    /// Empty for an object that is not compressed. No key is used twice, so this never changes.
    private final Map<String, Optional<SeekTable>> tables = Collections.synchronizedMap(new RecentMap<>(OBJECTS_REMEMBERED));

    CompressedStore(StreamingStore inner, Settings settings) {
        this.inner = inner;
        this.settings = settings;
    }

    private boolean compresses(String key) {
        return KeyKinds.hasContents(key) && settings.current().compressed();
    }

    // ---- storing

    @Override
    public void put(String key, Contents contents) throws IOException {
        if (contents.size() == 0 || !compresses(key)) {
            inner.put(key, contents);
            return;
        }
        ZstdLibrary.load();
        int frameBytes = SeekTable.frameBytes(contents.size());
        var lengths = LongStream.builder().add(0);
        inner.write(key + FRAMES, SeekTable.compressedBytesMax(contents.size()),
                sink -> ReadAhead.run(contents, inner.waits(), part -> compress(part, frameBytes), frames -> {
                    for (byte[] frame : frames) {
                        sink.write(MemorySegment.ofArray(frame));
                        lengths.add(frame.length);
                    }
                }));
        long[] offsets = lengths.build().toArray();
        Arrays.parallelPrefix(offsets, Long::sum);
        inner.put(key + TABLE, Contents.of(new SeekTable(frameBytes, contents.size(), offsets).encode()));
        tables.remove(key);
    }

    private static List<byte[]> compress(MemorySegment part, int frameBytes) {
        var frames = new ArrayList<byte[]>();
        var plain = new byte[(int) Math.min(frameBytes, part.byteSize())];
        var compressed = new byte[(int) SeekTable.compressedBytesMax(plain.length)];
        try (var zstd = new ZstdCompressCtx()) {
            zstd.setLevel(LEVEL).setChecksum(true);
            for (long at = 0; at < part.byteSize(); at += frameBytes) {
                int count = (int) Math.min(frameBytes, part.byteSize() - at);
                MemorySegment.copy(part, JAVA_BYTE, at, plain, 0, count);
                frames.add(Arrays.copyOf(compressed, zstd.compressByteArray(compressed, 0, compressed.length, plain, 0, count)));
            }
        }
        return frames;
    }

    // ---- reading

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        var table = tables.get(key);
        // The kind that the policy asks for is tried first.
        if (table == null) {
            table = compresses(key) ? fetchTable(key) : Optional.empty();
        }
        try {
            if (table.isEmpty()) {
                inner.read(key, offset, into);
            }
        } catch (StoreException e) {
            table = e.kind() == Kind.GONE && KeyKinds.hasContents(key) ? fetchTable(key) : Optional.empty();
            if (table.isEmpty()) {
                throw e;
            }
        }
        for (long done = 0; table.isPresent() && done < into.byteSize(); done += PART_BYTES) {
            decompress(key, table.get(), offset + done, into.asSlice(done, Math.min(PART_BYTES, into.byteSize() - done)));
        }
        tables.put(key, table);
    }

    private Optional<SeekTable> fetchTable(String key) throws StoreException {
        long bytes = inner.size(key + TABLE);
        if (bytes < 0) {
            return Optional.empty();
        }
        var encoded = new byte[(int) Math.min(bytes, SeekTable.ENCODED_BYTES_MAX)];
        inner.read(key + TABLE, 0, MemorySegment.ofArray(encoded));
        return Optional.of(SeekTable.decode(encoded).orElseThrow(() -> damaged(key + TABLE, "is no seek table", null)));
    }

    private void decompress(String key, SeekTable table, long offset, MemorySegment into) throws StoreException {
        long end = offset + into.byteSize();
        if (end > table.bytes()) {
            throw damaged(key + FRAMES, "is shorter than what was stored", null);
        }
        ZstdLibrary.load();
        int first = (int) (offset / table.frameBytes());
        int last = (int) ((end - 1) / table.frameBytes());
        long[] offsets = table.offsets();
        var stored = new byte[Math.toIntExact(offsets[last + 1] - offsets[first])];
        inner.read(key + FRAMES, offsets[first], MemorySegment.ofArray(stored));
        var plain = new byte[table.frameBytes()];
        try (var zstd = new ZstdDecompressCtx()) {
            for (int frame = first; frame <= last; frame++) {
                int count = zstd.decompressByteArray(plain, 0, plain.length, stored, (int) (offsets[frame] - offsets[first]),
                        (int) (offsets[frame + 1] - offsets[frame]));
                if (count != table.bytesOf(frame)) {
                    throw damaged(key + FRAMES, "does not match its seek table", null);
                }
                long start = (long) frame * table.frameBytes();
                long from = Math.max(start, offset);
                long to = Math.min(start + count, end);
                MemorySegment.copy(plain, (int) (from - start), into, JAVA_BYTE, from - offset, (int) (to - from));
            }
        } catch (ZstdException e) {
            throw damaged(key + FRAMES, "cannot be decompressed (" + e.getMessage() + ")", e);
        }
    }

    private StoreException damaged(String key, String what, Exception cause) {
        return new StoreException(Kind.DAMAGED, this + "/" + key + " " + what + ": somebody has changed it", cause);
    }

    @Override
    public long size(String key) throws StoreException {
        if (compresses(key)) {
            long bytes = sizeIfCompressed(key);
            return bytes >= 0 ? bytes : inner.size(key);
        }
        long bytes = inner.size(key);
        return bytes >= 0 || !KeyKinds.hasContents(key) ? bytes : sizeIfCompressed(key);
    }

    /// Counts only the bytes that can be read, so an object that was cut, or whose table is damaged, is short.
    private long sizeIfCompressed(String key) throws StoreException {
        long storedBytes = inner.size(key + FRAMES);
        if (storedBytes < 0) {
            return -1;
        }
        try {
            var table = fetchTable(key);
            tables.put(key, table);
            return table.map(found -> found.bytesWithin(storedBytes)).orElse(-1L);
        } catch (StoreException e) {
            tables.remove(key);
            switch (e.kind()) {
                case DAMAGED -> {
                    return 0;
                }
                case GONE -> {
                    return -1;
                }
                case COLD -> inner.thaw(key + TABLE);
                default -> { }
            }
            throw e;
        }
    }

    /// The objects that stand for this key in the store.
    private List<String> storedAs(String key) throws StoreException {
        boolean compressed = compresses(key) ? inner.size(key + FRAMES) >= 0
                : KeyKinds.hasContents(key) && inner.size(key) < 0 && inner.size(key + FRAMES) >= 0;
        return compressed ? List.of(key + FRAMES, key + TABLE) : List.of(key);
    }

    @Override
    public Thaw thaw(String key) throws StoreException {
        try {
            return inner.thaw(key);
        } catch (StoreException e) {
            if (e.kind() != Kind.GONE || !KeyKinds.hasContents(key)) {
                throw e;
            }
            var frames = inner.thaw(key + FRAMES);
            return inner.thaw(key + TABLE) == Thaw.READY ? frames : Thaw.COMING;
        }
    }

    // ---- the rest

    @Override
    public void list(String prefix, Consumer<StoredObject> each) throws StoreException {
        inner.list(prefix, object -> {
            var key = object.key();
            if (key.endsWith(FRAMES) && KeyKinds.hasContents(key)) {
                each.accept(new StoredObject(key.substring(0, key.length() - FRAMES.length()), object.size(), object.stored()));
            } else if (!key.endsWith(TABLE)) {
                each.accept(object);
            }
        });
    }

    /// The table goes first, because no listing would show a table that is left.
    @Override
    public void delete(List<String> keys) throws StoreException {
        keys.forEach(tables::remove);
        inner.delete(keys.stream().flatMap(key -> KeyKinds.hasContents(key) ? Stream.of(key + TABLE, key + FRAMES, key) : Stream.of(key))
                .toList());
    }

    @Override
    public boolean hasObjectLock() throws StoreException {
        return inner.hasObjectLock();
    }

    @Override
    public Instant retain(String key, Instant until, boolean compliance) throws StoreException {
        var ends = new ArrayList<Instant>();
        for (var stored : storedAs(key)) {
            ends.add(inner.retain(stored, until, compliance));
        }
        return Collections.min(ends);
    }

    @Override
    public void retainAll(List<String> keys, Instant until, boolean compliance) throws StoreException {
        var _ = Requests.all(keys.stream().gather(Gatherers.windowFixed(keys.size() / Requests.AT_ONCE + 1)), share -> {
            ObjectStore.super.retainAll(share, until, compliance);
            return share;
        });
    }

    @Override
    public boolean isEncrypted() throws StoreException {
        return inner.isEncrypted();
    }

    @Override
    public Optional<String> trouble() {
        return inner.trouble();
    }

    @Override
    public String toString() {
        return inner.toString();
    }

    @Override
    public void close() {
        inner.close();
    }

    @Override
    public boolean movesTimes() {
        return inner.movesTimes();
    }
}
