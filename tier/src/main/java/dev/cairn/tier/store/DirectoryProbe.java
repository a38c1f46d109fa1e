package dev.cairn.tier.store;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import dev.cairn.linux.MountTable;
import dev.cairn.text.Bytes;
import dev.cairn.tier.store.BucketProbe.Findings;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Makes a directory a store, and tries it before a tier relies on it.
final class DirectoryProbe {
    private static final Set<String> IN_MEMORY = Set.of("tmpfs", "ramfs");

    /// @param id of the marker; empty for the read-only copy of a bucket, which has none
    record Result(String id, Findings findings) {}

    private final Path root;
    private final MountTable mounts;
    private final Path fstab;
    private final List<String> works = new ArrayList<>();
    private final List<String> warnings = new ArrayList<>();
    private String id = "";

    DirectoryProbe(Path root, MountTable mounts, Path fstab) {
        this.root = root;
        this.mounts = mounts;
        this.fstab = fstab;
    }

    Result run() throws IOException {
        var real = realPath();
        requireMounted(real);
        try {
            if (!Files.isDirectory(root)) {
                DurableFiles.makeDirectory(root);
                DurableFiles.flushDirectory(root.getParent());
            }
            id = DirectoryStore.mark(root);
            tryObject();
        } catch (IOException e) {
            var failure = DirectoryStore.explained(root, e);
            if (!Files.isDirectory(root.resolve(Catalogue.PREFIX)) || failure.kind() == Kind.UNREACHABLE) {
                throw failure;
            }
            warnings.add(failure.getMessage() + ". You can restore from this tier, but nothing is copied to it");
            return new Result(id, new Findings(List.of("list"), warnings));
        }
        var mount = mounts.containing(real).orElse(null);
        if (mount != null) {
            works.add("%s free on %s (%s)".formatted(Bytes.human(Files.getFileStore(root).getUsableSpace()), mount.dir(), mount.type()));
            if (IN_MEMORY.contains(mount.type())) {
                warnings.add(root + " is in memory: the next boot loses the only copy of every released file");
            } else if (DirectoryStore.isLtfs(mount)) {
                warnings.add(root + " is on tape, which Cairn is not made for: each object costs an index, and the drive will seek a lot");
            } else if (mount.dir().getParent() == null) {
                warnings.add(root + " is on this machine's root file system: if a disk or a share belongs there, mount it first");
            }
        }
        return new Result(id, new Findings(works, warnings));
    }

    /// Only the last directory is made: missing parents are the usual sign of a missing mount.
    private Path realPath() throws IOException {
        if (Files.isDirectory(root)) {
            return root.toRealPath();
        }
        if (Files.exists(root)) {
            throw new StoreException(Kind.NO_BUCKET, root + " is not a directory: name one, or s3://BUCKET/PREFIX", null);
        }
        if (!Files.isDirectory(root.getParent())) {
            throw new StoreException(Kind.NO_BUCKET, root.getParent() + " does not exist: mount its file system, or make it", null);
        }
        return root.getParent().toRealPath().resolve(root.getFileName());
    }

    /// Before there is a marker, only fstab can tell a bare mount point from an empty disk.
    private void requireMounted(Path real) throws IOException {
        for (var line : Files.isReadable(fstab) ? Files.readAllLines(fstab, ISO_8859_1) : List.<String>of()) {
            var columns = line.strip().split("\\s+");
            if (columns.length < 2 || columns[0].startsWith("#") || !columns[1].matches("/.+")) {
                continue;
            }
            var point = Path.of(MountTable.unescaped(columns[1]));
            if (Files.isDirectory(point) && real.startsWith(point.toRealPath()) && mounts.at(point.toRealPath()).isEmpty()) {
                throw new StoreException(Kind.NO_BUCKET, "%s is in %s, but is not mounted: mount it first".formatted(point, fstab), null);
            }
        }
    }

    private void tryObject() throws IOException {
        var store = new DirectoryStore(root, id, new Waits());
        var key = "cairn-probe-" + UUID.randomUUID();
        byte[] written = key.getBytes(ISO_8859_1);
        var found = new byte[written.length];
        store.put(key, ObjectStore.Contents.of(written));
        store.read(key, 0, MemorySegment.ofArray(found));
        if (!Arrays.equals(found, written)) {
            throw new StoreException(Kind.DAMAGED, root + "/" + key + " came back with other contents: check the disk or server", null);
        }
        works.addAll(List.of("write", "read"));
        try {
            store.delete(List.of(key));
            works.add("delete");
        } catch (StoreException e) {
            warnings.add("cannot delete: " + e.getMessage() + ". Old copies will stay and take space, as does " + key);
        }
    }
}
