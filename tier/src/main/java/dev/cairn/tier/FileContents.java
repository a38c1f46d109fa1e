package dev.cairn.tier;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.FileDigest;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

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
    private final MountedVolume volume;
    private final ObjectStore store;
    private final StatMoreReply file;
    private final Runnable progress;
    /// The ranges that come from `previous`, and those that are offline. The difference is holes.
    private final Ranges archived = new Ranges();
    private final Ranges offline = new Ranges();
    private final int fd;
    private StoredCopy previous;

    /// Opens the file.
    ///
    /// @param old       the copy that may supply offline blocks, or null
    /// @param keepHoles false: holes become zeros
    FileContents(MountedVolume volume, ObjectStore store, StatMoreReply file, TierCopy old, boolean keepHoles, Runnable progress)
            throws IOException {
        this.volume = volume;
        this.store = store;
        this.file = file;
        this.progress = progress;
        if (file.getSize() > PartSums.FILE_BYTES_MAX) {
            throw new IOException("it is larger than the 50 TiB that a tier takes");
        }
        var data = keepHoles || file.getOfflineBlocks() > 0 ? findData(old) : null;
        layout = keepHoles ? new Layout(data) : Layout.dense(file.getSize());
        sums = PartSums.table(layout);
        // Direct, because a writer that waits for room keeps pages locked, and read-ahead would recall offline blocks.
        fd = volume.open(file.getIno(), Libc.O_RDONLY | Libc.O_DIRECT | Libc.O_NOATIME | Libc.O_CLOEXEC);
        if (fd < 0) {
            throw new Changed();
        }
    }

    private Ranges findData(TierCopy old) throws IOException {
        var data = new Ranges();
        for (var extent : volume.extents(file.getIno(), 0, file.getSize())) {
            if (!extent.offline()) {
                data.add(extent.from(), extent.to());
                continue;
            }
            if (old == null || !old.covers(extent.version()) || extent.to() > MountedVolume.wholeBlocks(old.size())) {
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
                data.add(range.from(), Math.min(extent.to(), MountedVolume.wholeBlocks(range.to())));
            }
        }
        var bounded = new Ranges();
        for (var range : data) {
            if (bounded.count() == Layout.RANGES_MAX - 1) {
                return bounded.add(range.from(), file.getSize());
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
            for (var online : offline.gaps(range.from(), range.to())) {
                readOnline(online.from(), into.asSlice(layout.storedOffset(online.from()) - offset, online.bytes()));
            }
        }
        if (!fromBucket.isEmpty()) {
            readArchived(fromBucket, offset, into);
        }
        requireNothingLost();
        PartSums.sum(sums, layout, offset, into);
        progress.run();
    }

    /// Records the SHA-256 of the whole file for `cairn sum`. That takes a second read, because parts are sent in parallel.
    void recordDigest() throws IOException {
        if (FileDigest.isWorthReading(file.getSize(), file.getOnlineBlocks(), file.getOfflineBlocks())) {
            var digest = FileDigest.compute(fd, file.getSize(), progress);
            requireNothingLost();
            if (digest.isPresent()) {
                FileDigest.record(fd, volume.root, file.getDataVersion(), digest.get());
            }
        }
    }

    private void requireUnchanged() throws IOException {
        var now = volume.look(file.getIno());
        if (now == null || now.getDataVersion() != file.getDataVersion()) {
            throw new Changed();
        }
    }

    /// A write that was read and then lost leaves the file with its old version. Only a request through the descriptor hears of that.
    private void requireNothingLost() throws IOException {
        var reply = AdminIoctl.call(fd, volume.root, AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance()).build());
        if (reply.getErrno() == Errno.EIO.number()) {
            throw new IOException("changes of inode " + file.getIno() + " were lost, or could not be committed, while it was read");
        }
    }

    private void readOnline(long offset, MemorySegment into) throws IOException {
        long done = 0;
        while (done < into.byteSize()) {
            long count = Libc.pread(fd, into.asSlice(done), into.byteSize() - done, offset + done);
            if (count < 0) {
                throw new IOException("cannot read inode " + file.getIno() + ": " + Libc.reason((int) -count));
            }
            done += count > 0 ? count : readBehindKernel(offset + done, into.asSlice(done));
        }
    }

    /// The kernel raises a file's size only when write(2) returns, and reads nothing behind that size. A write that has filled the device
    /// does not return until these very blocks have been copied and freed, so they come from the mount itself.
    private long readBehindKernel(long offset, MemorySegment into) throws IOException {
        var reply = volume.ask(file.getIno(), AdminRequest.newBuilder().setReadBlock(offset));
        if (reply.getBlock().isEmpty()) {
            // Only a real change brings the file into a later batch.
            requireUnchanged();
            throw new IOException("cannot read inode %d at %d: %s".formatted(file.getIno(), offset, reply.getWhy()));
        }
        long bytes = Math.min(reply.getBlock().size(), into.byteSize());
        MemorySegment.copy(MemorySegment.ofArray(reply.getBlock().toByteArray()), 0, into, 0, bytes);
        return bytes;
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
        Libc.close(fd);
    }
}
