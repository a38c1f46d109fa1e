package dev.cairn.tier.restore;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;

import dev.cairn.filesystem.Acls;
import dev.cairn.filesystem.Inode;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.TreeCalls;
import dev.cairn.linux.TrustRules;
import dev.cairn.linux.TrustedPath;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.text.Reason;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;

/// Writes files from a bucket into an ordinary directory, without a volume. It only reads the bucket.
///
/// A file gets its name when it is whole and matches its sums, so a second run goes on where the first one ended. The target directory is
/// private, because root must not write through names that the owners of the extracted directories could replace.
public final class Extraction {
    private static final int FILES_AT_ONCE = 8;
    private static final int PRIVATE_DIRECTORY = 0700;
    private static final int SET_ID_BITS = 06000;
    /// Marks the target on a disk that keeps no modes.
    static final String MARKER = ".cairn-extract";
    static final String PARTIAL = ".cairn-partial-";
    private static final int STICKY = 01000;
    private static final Set<String> MODES_BY_MOUNT = Set.of("vfat", "exfat", "fuseblk", "ntfs", "ntfs3", "cifs", "smb3");
    /// With these the user or the disk cannot have an attribute at all.
    static final Set<Integer> NOT_POSSIBLE = Set.of(Libc.EPERM, Libc.EACCES, Libc.EINVAL, Libc.ENOSYS, Libc.EOPNOTSUPP);

    public enum Finding {
        /// The file was not extracted, or not all of it.
        FAILED,
        /// The file is in a cold storage class, and its thaw has been asked for.
        THAWING,
        /// The file changed after its last copy, and has the contents of that copy.
        OLDER,
        /// The file lacks an attribute.
        WARNING
    }

    /// Several threads call it.
    public interface Listener {
        void found(Finding finding, Path path, String why);

        void progress(Summary summary);
    }

    public record Summary(long extracted, long bytes, long alreadyThere) {}

    private interface Step {
        void run() throws IOException;
    }

    private final ObjectStore store;
    private final CatalogueTree tree;
    private final Path target;
    private final Listener listener;
    private final boolean isRoot = Libc.effectiveUid() == 0;
    private final AtomicLong extracted = new AtomicLong();
    private final AtomicLong bytes = new AtomicLong();
    private final AtomicLong alreadyThere = new AtomicLong();
    /// The first path of each inode with several names.
    private final Map<Long, byte[]> firstPaths;
    /// Further names and directories are finished after all files. These maps have them by number.
    private final Map<Long, byte[]> laterPaths;
    private final Map<Long, Long> laterInodes;
    /// The paths that the target has in exactly this spelling: those that it had before, and the first ones of inodes with several names.
    private final Map<String, Boolean> spelled;
    private volatile Exception fatal;

    /// @param target has passed [#prepare]
    public Extraction(ObjectStore store, CatalogueTree tree, Path target, Listener listener) {
        this.store = store;
        this.tree = tree;
        this.target = target;
        this.listener = listener;
        firstPaths = tree.scratchMap("first-paths");
        laterPaths = tree.scratchMap("later-paths");
        laterInodes = tree.scratchMap("later-inodes");
        spelled = tree.scratchMap("spelled");
    }

    /// Makes the target directory. One that exists must be empty, or as an earlier run has left it.
    public static void prepare(Path target) throws IOException {
        var privateMode = PosixFilePermissions.fromString("rwx------");
        var missing = Stream.iterate(target, Files::notExists, Path::getParent).toList();
        if (!missing.isEmpty() && ((int) Files.getAttribute(missing.getLast().getParent(), "unix:mode") & STICKY) != 0) {
            // Anybody can take a free name in /tmp, but nobody can replace ours.
            Files.createDirectory(missing.getLast(), PosixFilePermissions.asFileAttribute(privateMode));
        }
        requireTrusted(target);
        if (Files.notExists(target)) {
            Files.createDirectories(target.getParent());
            Files.createDirectory(target, PosixFilePermissions.asFileAttribute(privateMode));
        } else if (!Files.getPosixFilePermissions(target).equals(privateMode) && Files.notExists(target.resolve(MARKER))) {
            try (var entries = Files.list(target)) {
                if (entries.findAny().isPresent()) {
                    throw new IOException(target + " is not empty: name a new directory, or the one of an interrupted run");
                }
            }
        }
        int answer = TreeCalls.mode(FileNames.bytes(target), PRIVATE_DIRECTORY);
        if (!Files.getPosixFilePermissions(target).equals(privateMode)) {
            check(NOT_POSSIBLE.contains(-answer) ? 0 : answer, "make " + target + " private");
            Files.write(target.resolve(MARKER), new byte[0], CREATE, WRITE, NOFOLLOW_LINKS);
        }
    }

    /// Refuses a directory that another user could exchange while files get their owners and modes there.
    public static void requireTrusted(Path dir) throws IOException {
        try {
            TrustedPath.require(dir);
        } catch (TrustRules.Untrusted e) {
            var mount = MountTable.read().containing(dir).filter(found -> MODES_BY_MOUNT.contains(found.type()));
            throw new IOException("%s, who could redirect the files: use --to %s, and move them afterwards%s".formatted(e.finding,
                    FileNames.shellWord(FileNames.text(trustedPlaceNear(dir))), mount.map(found -> "; if " + found.dir()
                            + " keeps no modes, mount it with umask=077 (SMB: dir_mode=0700) instead").orElse("")), e);
        }
    }

    /// The nearest place is the likeliest to be on the same disk.
    private static Path trustedPlaceNear(Path dir) {
        var name = "rescued-" + ProcessHandle.current().pid();
        return Stream.iterate(dir, above -> above.getParent() != null, Path::getParent).filter(Files::isWritable)
                .map(above -> above.resolve(name)).filter(Extraction::isTrusted).findFirst().orElse(Path.of("/var/tmp", name));
    }

    private static boolean isTrusted(Path path) {
        try {
            TrustedPath.require(path);
            return true;
        } catch (IOException _) {
            return false;
        }
    }

    /// @param paths from the volume's root; none means everything
    public Summary run(List<Path> paths) throws IOException {
        // A flush reports the failed writes since its descriptor was opened.
        int fd = Libc.open(FileNames.text(target), Libc.O_RDONLY | Libc.O_CLOEXEC);
        check(fd, "open " + target);
        try {
            learnNames(target);
            extractAll(paths);
            check(Libc.syncfs(fd), "flush the files in " + target + " to their disk");
            return summary();
        } finally {
            Libc.close(fd);
        }
    }

    private void extractAll(List<Path> paths) throws IOException {
        var turns = new Semaphore(2 * FILES_AT_ONCE);
        try (var threads = Threads.pool("extract", FILES_AT_ONCE)) {
            var unknown = new Selection(tree, paths).walk((path, inode) -> {
                throwIfFatal();
                listener.progress(summary());
                if (Selection.isDirectory(inode)) {
                    return attempt(path, () -> enter(path, inode));
                }
                if (inode.getNamesCount() > 1 && firstPaths.putIfAbsent(inode.getIno(), FileNames.bytes(path)) != null) {
                    putOff(path, inode);
                    return false;
                }
                turns.acquireUninterruptibly();
                threads.execute(() -> {
                    try {
                        attempt(path, () -> extract(path, inode));
                    } finally {
                        turns.release();
                    }
                });
                return false;
            });
            unknown.forEach(path -> listener.found(Finding.FAILED, path, "the catalogue has no such file"));
        }
        throwIfFatal();
        finish();
        throwIfFatal();
    }

    private Summary summary() {
        return new Summary(extracted.get(), bytes.get(), alreadyThere.get());
    }

    private void throwIfFatal() throws IOException {
        switch (fatal) {
            case null -> { }
            case IOException failure -> throw failure;
            default -> throw new IllegalStateException(fatal);
        }
    }

    /// Trouble with one file is reported, and trouble with the whole store ends the run.
    private boolean attempt(Path path, Step step) {
        try {
            step.run();
            return true;
        } catch (StoreException e) {
            if (e.mayWorkLater() && !concernsOneObject(e)) {
                fatal = e;
            } else {
                listener.found(e.kind() == StoreException.Kind.COLD ? Finding.THAWING : Finding.FAILED, path, e.getMessage());
            }
        } catch (IOException e) {
            listener.found(Finding.FAILED, path, Reason.of(e));
        } catch (IllegalArgumentException e) {
            listener.found(Finding.FAILED, path, e.getMessage());
        } catch (RuntimeException e) {
            fatal = e;
        }
        return false;
    }

    /// A store that refuses one object still answers a question about another key.
    private boolean concernsOneObject(StoreException refusal) {
        if (refusal.kind() == StoreException.Kind.UNREACHABLE) {
            return false;
        }
        try {
            store.size(BucketUsers.key("0"));
            return true;
        } catch (StoreException e) {
            refusal.addSuppressed(e);
            return false;
        }
    }

    private Path inTarget(Path path) {
        return target.resolve(path.subpath(0, path.getNameCount()));
    }

    private void putOff(Path path, CatalogueInode inode) {
        long number = laterPaths.size();
        laterPaths.put(number, FileNames.bytes(path));
        laterInodes.put(number, inode.getIno());
    }

    private void enter(Path path, CatalogueInode inode) throws IOException {
        var dir = inTarget(path);
        if (exists(dir) && Files.isDirectory(dir, NOFOLLOW_LINKS)) {
            int answer = TreeCalls.mode(FileNames.bytes(dir), PRIVATE_DIRECTORY);
            check(Files.isWritable(dir) ? 0 : answer, "enter it");
            learnNames(dir);
        } else {
            name(dir, () -> Files.createDirectory(dir, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"))));
        }
        putOff(path, inode);
    }

    private void learnNames(Path dir) throws IOException {
        try (var entries = Files.newDirectoryStream(dir)) {
            entries.forEach(entry -> spelled.put(FileNames.text(entry), true));
        } catch (DirectoryIteratorException e) {
            throw e.getCause();
        }
    }

    /// Throws if the name leads to a file that is spelled differently.
    private boolean exists(Path file) throws IOException {
        boolean exists = Files.exists(file, NOFOLLOW_LINKS);
        if (exists && !spelled.containsKey(FileNames.text(file))) {
            throw new IOException("the target's file system takes this name for that of another file, as when it ignores case: "
                    + "extract this path into another directory");
        }
        return exists;
    }

    /// Makes one name at a time, because a rename would replace a file that another thread has just given an equal name.
    private synchronized void name(Path file, Step make) throws IOException {
        if (exists(file)) {
            throw new IOException("another file is at " + file + ": move it away");
        }
        try {
            make.run();
        } catch (FileSystemException e) {
            throw new IOException("the target's file system does not take this name or link (%s): extract this path to another disk"
                    .formatted(e.getReason() != null ? e.getReason() : e instanceof NoSuchFileException ? "invalid name" : "refused"), e);
        }
    }

    /// Links come first, because they move the times of their directories. A directory follows those below it, which its mode may close.
    private void finish() {
        for (boolean directories : new boolean[] {false, true}) {
            for (long number = laterPaths.size() - 1L; number >= 0; number--) {
                var path = FileNames.path(laterPaths.get(number));
                var inode = tree.inode(laterInodes.get(number));
                if (Selection.isDirectory(inode) == directories) {
                    attempt(path, directories ? () -> setAttributes(path, inTarget(path), inode) : () -> link(path, inode));
                }
            }
        }
    }

    private void link(Path path, CatalogueInode inode) throws IOException {
        var first = FileNames.path(firstPaths.get(inode.getIno()));
        if (!isThere(first, inode)) {
            throw new IOException("it is a link to " + first + ", which was not extracted");
        }
        if (isThere(path, inode)) {
            if (Files.isRegularFile(inTarget(path), NOFOLLOW_LINKS) && !Files.isSameFile(inTarget(path), inTarget(first))) {
                requireContents(inTarget(path), TierCopy.of(inode));
            }
            alreadyThere.incrementAndGet();
        } else {
            name(inTarget(path), () -> Files.createLink(inTarget(path), inTarget(first)));
            extracted.incrementAndGet();
        }
    }

    /// Whether an earlier run has written this file. Any other file of that name is an error, and stays as it is.
    private boolean isThere(Path path, CatalogueInode inode) throws IOException {
        if (!exists(inTarget(path))) {
            return false;
        }
        if (!looksLike(inTarget(path), inode, target)) {
            throw new IOException("another file is at " + inTarget(path) + ": move it away");
        }
        return true;
    }

    /// Compares what is known without reading the file, which is no directory.
    static boolean looksLike(Path file, CatalogueInode inode, Path target) throws IOException {
        var found = Files.readAttributes(file, BasicFileAttributes.class, NOFOLLOW_LINKS);
        var copy = TierCopy.of(inode);
        long seconds = found.lastModifiedTime().toInstant().getEpochSecond();
        // FAT has only even seconds.
        boolean rounded = seconds == (inode.getMtimeSec() & ~1) && Files.exists(target.resolve(MARKER));
        return (seconds == inode.getMtimeSec() || rounded) && switch (inode.getMode() & Inode.S_IFMT) {
            case Inode.S_IFREG -> found.isRegularFile() && found.size() == (copy == null ? 0 : copy.size())
                    && !CatalogueTree.lacksContents(inode);
            case Inode.S_IFLNK -> found.isSymbolicLink() && Files.readSymbolicLink(file).toString()
                    .equals(new String(Catalogue.bytes(inode.getTarget()), UTF_8));
            default -> found.isOther();
        };
    }

    /// The earlier run may have been for another time, and two versions can have one size and one modification time.
    private void requireContents(Path file, TierCopy copy) throws IOException {
        // A mode can close a file to its owner.
        if (copy == null || !Files.isRegularFile(file, NOFOLLOW_LINKS) || !Files.isReadable(file)) {
            return;
        }
        try (var channel = FileChannel.open(file, NOFOLLOW_LINKS)) {
            if (!StoredCopy.hasDataOf(store, copy, channel)) {
                throw new IOException("another version is at " + file + ": move it away, or extract into a new directory");
            }
        } catch (StoreException e) {
            if (e.kind() == StoreException.Kind.COLD) {
                StoredCopy.thaw(store, copy);
            }
            throw e;
        }
    }

    /// Writes one file that is no directory, into a directory that exists.
    public void extract(Path path, CatalogueInode inode) throws IOException {
        if (isThere(path, inode)) {
            requireContents(inTarget(path), TierCopy.of(inode));
            alreadyThere.incrementAndGet();
            return;
        }
        var partial = inTarget(path).resolveSibling(PARTIAL + inode.getIno());
        Files.deleteIfExists(partial);
        try {
            int type = inode.getMode() & Inode.S_IFMT;
            if (type == Inode.S_IFREG) {
                writeContents(partial, inode);
            } else if (type == Inode.S_IFLNK) {
                check(TreeCalls.symlink(Catalogue.bytes(inode.getTarget()), FileNames.bytes(partial)), "make a symbolic link there");
            } else {
                check(TreeCalls.make(FileNames.bytes(partial), type | 0600, inode.getDevice()), "make a special file there");
            }
            setAttributes(path, partial, inode);
            name(inTarget(path), () -> TreeCalls.moveToNewName(partial, inTarget(path)));
            if (inode.getNamesCount() > 1) {
                spelled.put(FileNames.text(inTarget(path)), true);
            }
        } finally {
            Files.deleteIfExists(partial);
        }
        extracted.incrementAndGet();
        if (!inode.getOlderCopy().isEmpty()) {
            listener.found(Finding.OLDER, path, "it changed after its last copy, and has the contents of that copy");
        }
    }

    private void writeContents(Path partial, CatalogueInode inode) throws IOException {
        var copy = TierCopy.of(inode);
        if (copy == null && inode.getSize() > 0) {
            throw new IOException("the tier has no copy of its contents");
        }
        try (var file = FileChannel.open(partial, CREATE_NEW, WRITE)) {
            if (copy != null) {
                write(new StoredCopy(store, copy), file);
            }
        } catch (StoreException e) {
            if (e.kind() == StoreException.Kind.COLD) {
                StoredCopy.thaw(store, copy);
            }
            throw e;
        }
    }

    /// Holes stay holes.
    private void write(StoredCopy source, FileChannel file) throws IOException {
        long size = source.copy.size();
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(Math.min(size, PartSums.PART_BYTES));
            for (long start = 0; start < size; start += PartSums.PART_BYTES) {
                bytes.addAndGet(source.readPart(start / PartSums.PART_BYTES, buffer));
                for (var range : source.layout.data.within(start, start + PartSums.PART_BYTES)) {
                    var data = buffer.asSlice(range.from() - start, range.bytes()).asByteBuffer();
                    while (data.hasRemaining()) {
                        file.write(data, range.from() + data.position());
                    }
                }
            }
        }
        if (file.size() < size) {
            file.write(ByteBuffer.allocate(1), size - 1);
        }
    }

    private void setAttributes(Path path, Path file, CatalogueInode inode) {
        byte[] name = FileNames.bytes(file);
        boolean hasOwner = isRoot && warn(TreeCalls.owner(name, inode.getUid(), inode.getGid()), path, "its owner");
        for (var xattr : inode.getXattrsList()) {
            // Only a volume knows Cairn's own attributes. On XFS, an outdated alias would bring a removed ACL back.
            if (!xattr.getName().startsWith("cairn.") && !Acls.isXfsAlias(Catalogue.bytes(xattr.getName()))) {
                warn(TreeCalls.setXattr(name, Catalogue.bytes(xattr.getName()), xattr.getValue().toByteArray()), path, xattr.getName());
            }
        }
        if ((inode.getMode() & Inode.S_IFMT) != Inode.S_IFLNK) {
            // A program must not run as somebody who never owned it.
            warn(TreeCalls.mode(name, inode.getMode() & Inode.PERMISSIONS & ~(hasOwner ? 0 : SET_ID_BITS)), path, "its mode");
        }
        int answer = TreeCalls.times(name, inode.getAtimeSec(), inode.getAtimeNsec(), inode.getMtimeSec(), inode.getMtimeNsec());
        warn(answer, path, "its times");
    }

    private boolean warn(int answer, Path path, String what) {
        if (answer < 0) {
            listener.found(NOT_POSSIBLE.contains(-answer) ? Finding.WARNING : Finding.FAILED, path,
                    "cannot set " + what + ": " + Libc.reason(-answer));
        }
        return answer >= 0;
    }

    private static void check(int answer, String what) throws IOException {
        if (answer < 0) {
            throw new IOException("cannot " + what + ": " + Libc.reason(-answer));
        }
    }
}
