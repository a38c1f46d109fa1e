package dev.cairn.tier.copy;

import dev.cairn.block.Formats;
import dev.cairn.tier.Layout;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Ranges;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.function.LongConsumer;

/// One version of a file, as the contents of an object. Online blocks come from the volume. Offline blocks come straight from the
/// previous copy, so copying needs no room on the data device.
final class FileContents implements ObjectStore.Contents, AutoCloseable {
    /// The file has changed or is gone. A later batch deals with it.
    static final class Changed extends IOException {
        private static final long serialVersionUID = 1;
    }

    final Layout layout;
    /// Complete when all contents have been read.
    final byte[] sums;
    final Volume.Reader online;
    private final Volume volume;
    private final ObjectStore store;
    private final TierFile file;
    private final LongConsumer progress;
    /// The ranges that come from `previous`, and those that are offline. The difference is holes.
    private final Ranges archived = new Ranges();
    private final Ranges offline = new Ranges();
    private StoredCopy previous;

    /// Opens the file.
    ///
    /// @param keepHoles false: holes become zeros
    FileContents(TierContext context, TierFile file, boolean keepHoles, LongConsumer progress) throws IOException {
        volume = context.volume();
        store = context.store();
        this.file = file;
        this.progress = progress;
        if (file.size() > PartSums.FILE_BYTES_MAX) {
            throw new IOException("it is larger than the 50 TiB that a tier takes");
        }
        var old = volume.hasFormat(Formats.V3) ? context.tier().copy(file) : null;
        var data = keepHoles || file.hasOffline() ? findData(old) : null;
        layout = keepHoles ? new Layout(data) : Layout.dense(file.size());
        sums = PartSums.table(layout);
        online = volume.open(file);
        if (online == null) {
            throw new Changed();
        }
    }

    private Ranges findData(TierCopy old) throws IOException {
        var data = new Ranges();
        for (var extent : volume.extents(file.ino(), 0, file.size(), false)) {
            if (!extent.offline()) {
                data.add(extent.from(), extent.to());
                continue;
            }
            if (old == null || !old.covers(extent.version()) || extent.to() > Volume.wholeBlocks(old.size())) {
                throw new IOException("a part of it is offline, and this tier does not have that part");
            }
            try {
                previous = previous == null ? new StoredCopy(store, old) : previous;
            } catch (StoreException e) {
                throw unreadable(old, e);
            }
            offline.add(extent.from(), extent.to());
            for (var range : previous.layout.data.within(extent.from(), extent.to())) {
                archived.add(range.from(), range.to());
                data.add(range.from(), Math.min(extent.to(), Volume.wholeBlocks(range.to())));
            }
        }
        var bounded = new Ranges();
        for (var range : data) {
            if (bounded.count() == Layout.RANGES_MAX - 1) {
                return bounded.add(range.from(), file.size());
            }
            bounded.add(range.from(), range.to());
        }
        return bounded;
    }

    @Override
    public long size() {
        return layout.storedBytes();
    }

    @Override
    public void read(long offset, MemorySegment into) throws IOException {
        if (offset > 0) {
            requireUnchanged();
        }
        into.fill((byte) 0);
        var fromBucket = new Ranges();
        for (var range : layout.rangesAt(offset, into.byteSize())) {
            archived.within(range.from(), range.to()).forEach(old -> fromBucket.add(old.from(), old.to()));
            for (var gap : offline.gaps(range.from(), range.to())) {
                readOnline(gap.from(), into.asSlice(layout.storedOffset(gap.from()) - offset, gap.bytes()));
            }
        }
        if (!fromBucket.isEmpty()) {
            readArchived(fromBucket, offset, into);
        }
        if (online.requireNothingLost() != file.version()) {
            throw new Changed();
        }
        PartSums.sum(sums, layout, offset, into);
        progress.accept(into.byteSize());
    }

    private void requireUnchanged() throws IOException {
        var now = volume.file(file.ino());
        if (now == null || now.version() != file.version()) {
            throw new Changed();
        }
    }

    private void readOnline(long offset, MemorySegment into) throws IOException {
        try {
            online.read(offset, into);
        } catch (IOException e) {
            // Only a real change brings the file into a later batch.
            requireUnchanged();
            throw e;
        }
    }

    private void readArchived(Ranges ranges, long storedOffset, MemorySegment into) throws IOException {
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(Math.min(PartSums.PART_BYTES, previous.copy.size()));
            long part = -1;
            for (var range : ranges) {
                long at = range.from();
                while (at < range.to()) {
                    if (part != at / PartSums.PART_BYTES) {
                        part = at / PartSums.PART_BYTES;
                        previous.readPart(part, buffer);
                    }
                    long bytes = Math.min(range.to(), (part + 1) * PartSums.PART_BYTES) - at;
                    MemorySegment.copy(buffer, at % PartSums.PART_BYTES, into, layout.storedOffset(at) - storedOffset, bytes);
                    at += bytes;
                }
            }
        } catch (StoreException e) {
            throw unreadable(previous.copy, e);
        }
    }

    private StoreException unreadable(TierCopy old, StoreException why) throws StoreException {
        if (why.kind() == StoreException.Kind.COLD) {
            StoredCopy.thaw(store, old);
        }
        return why;
    }

    @Override
    public void close() {
        online.close();
    }
}
