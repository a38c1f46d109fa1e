package dev.cairn.trees.compare;

import dev.cairn.filesystem.Inode;
import dev.cairn.linux.DataSeeker;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.ScannedFile;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.Pipeline;
import dev.cairn.trees.tree.Sequence;
import dev.cairn.trees.tree.SpillMap;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.trees.tree.TreeWalk;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Reads all names, attributes and contents of a tree, several files at a time. What it cannot read, it delivers as unverified.
@NullMarked
public final class TreeScan implements Sequence<ScannedFile>, AutoCloseable {
    public static final int JOBS_DEFAULT = 4;
    private static final int FILES_AHEAD = 256;
    /// A wrong SEEK_DATA would mislead a copy and its proof alike. These file systems answer it from the extents that also serve their
    /// reads, once no page is dirty. The holes of all others are read.
    private static final Set<String> TYPES_WITH_EXACT_HOLES = Set.of("ext4", "xfs");

    /// @param id a Cairn volume has the same one on all of its mounts
    private record Origin(long id, boolean isCairn, boolean hasExactHoles) {}

    private final boolean recalls;
    private final Map<Long, Origin> originOfDevice = new HashMap<>();
    private final AtomicLong readBytes = new AtomicLong();
    private final ExecutorService readers;
    private final Pipeline<ScannedFile> files;

    /// @param recalls whether to read offline files
    public TreeScan(HeldFile top, boolean recalls, int jobs) {
        this.recalls = recalls;
        readers = Threads.pool("cairn-compare-read", jobs);
        files = new Pipeline<>("cairn-compare-walk", FILES_AHEAD, into -> walk(top, into));
    }

    @Override
    public @Nullable ScannedFile next() throws IOException {
        return files.next();
    }

    public boolean isReady() {
        return files.isReady();
    }

    public long readBytes() {
        return readBytes.get();
    }

    private void walk(HeldFile top, Pipeline<ScannedFile> into) throws IOException {
        try (var walk = new TreeWalk(top, ""); var firstNames = new SpillMap()) {
            do {
                into.addLater(scan(walk, firstNames));
            } while (walk.advance());
        }
    }

    private Future<ScannedFile> scan(TreeWalk walk, SpillMap firstNames) {
        var scanned = ScannedFile.newBuilder().setPath(TreePaths.bytes(walk.path()));
        try {
            var file = walk.file();
            var status = file.status();
            var origin = origin(file);
            var metadata = Metadata.withoutXattrs(file);
            if (origin.isCairn && status.ino() > SnapshotNodes.INO_MAX
                    && (status.mode() == Inode.S_IFCHR || status.mode() == Inode.S_IFBLK)) {
                // A snapshot shows devices with mode 000.
                try (var dir = new FileHandle(walk.parent().path(), Libc.O_RDONLY)) {
                    metadata.setMode(dir.stat(status.ino()).getMode());
                }
            }
            scanned.setFileSystem(origin.id).setIno(status.ino()).setCtimeNs(status.ctime().to(TimeUnit.NANOSECONDS));
            var first = file.isDirectory() || status.links() < 2 ? null
                    : firstNames.putIfAbsent(origin.id + " " + status.ino(), walk.path());
            if (first == null && status.type() == HeldFile.REGULAR) {
                var held = walk.take();
                return readers.submit(() -> read(held, origin, metadata, scanned));
            }
            scanned.setMetadata(metadata.addAllXattrs(Metadata.xattrs(file)));
            if (first != null) {
                scanned.setFirstName(TreePaths.bytes(first));
            } else if (file.isDirectory()) {
                walk.enter();
            }
        } catch (IOException e) {
            scanned.setUnverified(FileHandle.reason(e));
        }
        return CompletableFuture.completedFuture(scanned.build());
    }

    private Origin origin(HeldFile file) throws IOException {
        long device = file.status().device();
        var origin = originOfDevice.get(device);
        if (origin == null) {
            int mountId = file.mountId();
            var mount = MountTable.read().entries().stream().filter(entry -> entry.id() == mountId).findFirst();
            origin = new Origin(device, false, mount.filter(entry -> TYPES_WITH_EXACT_HOLES.contains(entry.type())).isPresent());
            if ((file.isDirectory() || file.status().type() == HeldFile.REGULAR) && mount.filter(MountTable.Entry::isCairn).isPresent()) {
                try (var handle = new FileHandle(file.path(), Libc.O_RDONLY)) {
                    origin = new Origin(handle.statVolume().getFsid(), true, true);
                }
            }
            originOfDevice.put(device, origin);
        }
        return origin;
    }

    private ScannedFile read(HeldFile file, Origin origin, FileMetadata.Builder metadata, ScannedFile.Builder scanned) {
        try (file) {
            boolean mayHaveXattrs = readContents(file, origin, scanned);
            scanned.setMetadata(mayHaveXattrs ? metadata.addAllXattrs(Metadata.xattrs(file)) : metadata);
            if (scanned.getUnverified().isEmpty() && file.hasChanged()) {
                throw new IOException("it changed while it was read");
            }
        } catch (IOException e) {
            scanned.setUnverified(FileHandle.reason(e));
        }
        return scanned.build();
    }

    /// Returns false if the node has said that the file has no xattrs, which saves a request for their list.
    private boolean readContents(HeldFile file, Origin origin, ScannedFile.Builder scanned) {
        try (var handle = new FileHandle(file.path(), FileHandle.UNCACHED)) {
            var stat = origin.isCairn && !recalls ? handle.stat(0) : null;
            if (stat != null && stat.getOfflineBlocks() > 0) {
                throw new IOException("it is offline; --recall reads it from its tier");
            }
            if (origin.hasExactHoles && !origin.isCairn && file.status().bytes() > DataSeeker.STEP_BYTES) {
                handle.writeBack();
            }
            scanned.setDigest(ContentDigest.of(handle, file.status().bytes(), origin.hasExactHoles, bytes -> {
                readBytes.addAndGet(bytes);
                scanned.setReadBytes(scanned.getReadBytes() + bytes);
            }));
            // The first release of Cairn tells neither the mode nor the number of xattrs.
            return stat == null || stat.getMode() == 0 || stat.getXattrs() > 0;
        } catch (IOException e) {
            scanned.setUnverified(FileHandle.reason(e));
            return true;
        }
    }

    @Override
    public void close() throws IOException {
        files.close();
        readers.shutdownNow();
    }
}
