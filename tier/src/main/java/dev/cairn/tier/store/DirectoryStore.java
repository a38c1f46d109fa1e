package dev.cairn.tier.store;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.TreeCalls;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A directory as a store, for a NAS or a removable disk. An object is the file whose path is its key.
///
///     cairn-store      the marker: "cairn-store 1 ID"
///     partial/UUID     an object while it is written, from its first byte to its last. It is flushed, and then renamed
///     partial/.reserve see [Reserve]
///
/// A bare mount point looks like a store that has lost everything. So each call opens the directory, checks the marker, and then works
/// through that descriptor, which means the same file system even if it is unmounted meanwhile.
final class DirectoryStore implements StreamingStore {
    static final String MARKER = "cairn-store";
    private static final Logger LOG = LoggerFactory.getLogger(DirectoryStore.class);
    private static final Pattern MARKER_TEXT = Pattern.compile("cairn-store 1 ([0-9a-f-]{36})\n");
    private static final Pattern KEY = Pattern.compile("[^./\\x00][^/\\x00]*(/[^./\\x00][^/\\x00]*)*");
    private static final String PARTIAL = "partial";
    private static final String RESERVE = PARTIAL + "/.reserve";
    private static final Duration LEFT_BEHIND_AFTER = Duration.ofDays(1);
    /// The JDK keeps a buffer of the size of the largest transfer for each thread.
    private static final int TRANSFER_BYTES = 1 << 20;
    private static final int BLOCK_BYTES = 4096;
    private static final int TRIES = 5;

    private final Path root;
    private final String id;
    private final Waits waits;
    private final Supplier<MountTable> mounts;
    private final String slow;
    private volatile Instant lookedForLeftBehind = Instant.EPOCH;

    /// @param id what the marker must say; empty: any directory with a marker or a catalogue is accepted, such as the copy of a bucket
    DirectoryStore(Path root, String id, Waits waits) {
        this(root, id, waits, MountTable::read);
    }

    DirectoryStore(Path root, String id, Waits waits, Supplier<MountTable> mounts) {
        this.mounts = mounts;
        this.root = root;
        this.id = id;
        this.waits = waits;
        slow = root + " has not answered for over a minute: look at its server, disk or tape";
    }

    /// Gives a directory its marker, unless it has one.
    ///
    /// @return the marker's id
    static String mark(Path root) throws IOException {
        var known = markedId(root);
        if (known.isPresent()) {
            return known.get();
        }
        var id = UUID.randomUUID().toString();
        DurableFiles.create(root.resolve(MARKER), ("cairn-store 1 " + id + "\n").getBytes(US_ASCII));
        return id;
    }

    static Optional<String> markedId(Path dir) throws IOException {
        try (var in = Files.newInputStream(dir.resolve(MARKER))) {
            var text = MARKER_TEXT.matcher(new String(in.readNBytes(BLOCK_BYTES), US_ASCII));
            if (!text.matches()) {
                throw new IOException("its file " + MARKER + " is damaged, or a newer version of Cairn wrote it; "
                        + "docs/guides/stores.md says how to write it again");
            }
            return Optional.of(text.group(1));
        } catch (NoSuchFileException _) {
            return Optional.empty();
        }
    }

    /// The directory while it is open.
    private record Held(int fd) implements AutoCloseable {
        Path path() {
            return Path.of("/proc/self/fd/" + fd);
        }

        Path file(String key) {
            if (!KEY.matcher(key).matches()) {
                throw new IllegalArgumentException("'" + key + "' is not the key of an object");
            }
            return path().resolve(key);
        }

        @Override
        public void close() {
            Libc.close(fd);
        }
    }

    private Held hold() throws StoreException {
        // O_PATH alone triggers no automount.
        int fd = call(() -> Libc.open(FileNames.text(root), TreeCalls.O_PATH | Libc.O_DIRECTORY | Libc.O_CLOEXEC));
        if (fd < 0) {
            var why = fd == -Libc.ENOENT ? "is not mounted, or does not exist" : "cannot be opened, " + Libc.reason(-fd);
            throw failure(Kind.NO_BUCKET, "", why + ": mount its file system", null);
        }
        var dir = new Held(fd);
        try {
            var found = call(() -> markedId(dir.path()));
            if (found.isEmpty() && !(id.isEmpty() && Files.isDirectory(dir.path().resolve(Catalogue.PREFIX)))) {
                throw failure(Kind.NO_BUCKET, "", "is not mounted, or holds no tier: it has no file " + MARKER + "; mount it", null);
            }
            if (!id.isEmpty() && !found.get().equals(id)) {
                throw failure(Kind.NO_BUCKET, "", "holds another store: mount the disk or share that has the id " + id, null);
            }
            return dir;
        } catch (StoreException | RuntimeException e) {
            dir.close();
            throw e;
        }
    }

    // ---- storing

    @Override
    public void write(String key, long bytesMax, Source source) throws IOException {
        try (var dir = hold()) {
            deleteLeftBehind(dir);
            var reserve = new Reserve(dir.path().resolve(RESERVE));
            boolean isCopy = !KeyKinds.stem(key).isEmpty();
            if (isCopy) {
                run(reserve::fill);
            }
            for (int tries = 1; ; tries++) {
                try {
                    store(dir, key, source);
                    break;
                } catch (StoreException e) {
                    boolean full = e.getCause() instanceof IOException cause && isFull(cause);
                    if (!full || isCopy || tries == TRIES || !call(() -> reserve.free(bytesMax))) {
                        throw e;
                    }
                }
            }
            run(() -> writeTapeIndex(dir));
        }
    }

    private void store(Held dir, String key, Source source) throws IOException {
        var partial = dir.file(PARTIAL + "/" + UUID.randomUUID());
        try {
            try (var file = call(() -> create(partial))) {
                source.writeTo(bytes -> append(file, bytes));
                run(() -> file.force(true));
            }
            callAbout(dir, key, () -> {
                publish(dir, partial, dir.file(key));
                return null;
            });
        } catch (IOException | RuntimeException e) {
            try {
                Files.deleteIfExists(partial);
            } catch (IOException stays) {
                e.addSuppressed(stays);
            }
            throw e;
        }
    }

    static boolean isLtfs(MountTable.Entry mount) {
        return mount.source().matches("ltfs(:.*)?") || mount.type().endsWith("ltfs");
    }

    /// LTFS ignores the flush of a directory. A name reaches the tape with the next index, minutes later unless somebody asks.
    private void writeTapeIndex(Held dir) throws IOException {
        var tape = mounts.get().containing(Files.readSymbolicLink(dir.path())).filter(DirectoryStore::isLtfs);
        int answer = tape.map(mount -> TreeCalls.setXattr(FileNames.bytes(mount.dir()), "user.ltfs.sync".getBytes(US_ASCII),
                "1".getBytes(US_ASCII))).orElse(0);
        if (answer < 0) {
            throw new IOException("the tape's index was not written: " + Libc.reason(-answer));
        }
    }

    private static FileChannel create(Path partial) throws IOException {
        DurableFiles.makeDirectory(partial.getParent());
        return FileChannel.open(partial, Set.of(CREATE_NEW, WRITE), DurableFiles.PRIVATE_FILE);
    }

    private void append(FileChannel file, MemorySegment bytes) throws StoreException {
        long done = 0;
        while (done < bytes.byteSize()) {
            var next = bytes.asSlice(done, Math.min(TRANSFER_BYTES, bytes.byteSize() - done)).asByteBuffer();
            done += call(() -> file.write(next));
        }
    }

    private static void publish(Held dir, Path partial, Path file) throws IOException {
        var parents = parents(dir, file);
        for (int tries = 1; ; tries++) {
            try {
                for (var parent : parents.subList(1, parents.size())) {
                    DurableFiles.makeDirectory(parent);
                }
                Files.move(partial, file, StandardCopyOption.ATOMIC_MOVE);
                break;
            } catch (NoSuchFileException e) {
                // Another agent has removed the directory with its last object.
                if (tries == TRIES) {
                    throw e;
                }
            }
        }
        // Another thread may have made a directory on the way without having flushed its name yet.
        for (var parent : parents.reversed()) {
            DurableFiles.flushDirectory(parent);
        }
    }

    /// The directories from the store's own down to that of the file.
    private static List<Path> parents(Held dir, Path file) {
        var parents = new ArrayList<Path>();
        for (var parent = file.getParent(); parent.startsWith(dir.path()); parent = parent.getParent()) {
            parents.addFirst(parent);
        }
        return parents;
    }

    /// A killed agent leaves its partial objects.
    private void deleteLeftBehind(Held dir) {
        var before = Instant.now().minus(LEFT_BEHIND_AFTER);
        if (lookedForLeftBehind.isAfter(before)) {
            return;
        }
        lookedForLeftBehind = Instant.now();
        try {
            var old = new ArrayList<String>();
            walk(dir, PARTIAL + "/", "", object -> {
                if (object.stored().isBefore(before)) {
                    old.add(object.key());
                }
            });
            delete(old);
        } catch (StoreException e) {
            LOG.warn("cannot delete the partial objects that were left behind: {}", e.getMessage());
        }
    }

    // ---- reading

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        try (var dir = hold()) {
            long size = size(dir, key);
            if (size < 0) {
                throw gone(key);
            }
            if (offset + into.byteSize() > size) {
                throw shorter(key);
            }
            long count = callAbout(dir, key, () -> {
                try {
                    return UncachedFiles.read(dir.file(key), offset, into);
                } catch (NoSuchFileException _) {
                    throw gone(key);
                }
            });
            if (count < into.byteSize()) {
                throw shorter(key);
            }
        }
    }

    /// Throws if the disk was unplugged or the server is away, which the kernel's caches hide. The copy of a bucket has no marker to ask.
    private void requireMedium(Held dir) throws IOException {
        if (!id.isEmpty() || !Files.notExists(dir.file(MARKER))) {
            UncachedFiles.read(dir.file(MARKER), 0, MemorySegment.ofArray(new byte[1]));
        }
    }

    /// A file is released because of this answer.
    @Override
    public long size(String key) throws StoreException {
        try (var dir = hold()) {
            run(() -> requireMedium(dir));
            return size(dir, key) < 0 ? -1 : callAbout(dir, key, () -> {
                try {
                    return UncachedFiles.size(dir.file(key));
                } catch (NoSuchFileException _) {
                    return -1L;
                }
            });
        }
    }

    private long size(Held dir, String key) throws StoreException {
        return callAbout(dir, key, () -> {
            var found = attributes(dir.file(key));
            if (found.isEmpty()) {
                // An NFS client remembers that a name is missing until the directory is opened. Another machine may have made it since.
                try {
                    for (var parent : parents(dir, dir.file(key))) {
                        FileChannel.open(parent, READ).close();
                    }
                } catch (NoSuchFileException _) {
                    return -1L;
                }
                found = attributes(dir.file(key));
            }
            return found.filter(BasicFileAttributes::isRegularFile).map(BasicFileAttributes::size).orElse(-1L);
        });
    }

    private static Optional<BasicFileAttributes> attributes(Path file) throws IOException {
        try {
            return Optional.of(Files.readAttributes(file, BasicFileAttributes.class, NOFOLLOW_LINKS));
        } catch (NoSuchFileException _) {
            return Optional.empty();
        }
    }

    @Override
    public Thaw thaw(String key) throws StoreException {
        if (size(key) < 0) {
            throw gone(key);
        }
        return Thaw.READY;
    }

    // ---- listing and deleting

    @Override
    public void list(String prefix, Consumer<StoredObject> each) throws StoreException {
        int slash = prefix.lastIndexOf('/') + 1;
        try (var dir = hold()) {
            walk(dir, prefix.substring(0, slash), prefix.substring(slash), each);
        }
    }

    /// @param below  empty, or with a slash at its end
    /// @param begins how the names in that directory begin
    private void walk(Held dir, String below, String begins, Consumer<StoredObject> each) throws StoreException {
        try (var entries = Files.newDirectoryStream(dir.path().resolve(below))) {
            for (var entry : entries) {
                var name = entry.getFileName().toString();
                var key = below + name;
                if (!name.startsWith(begins) || KeyKinds.isLitter(name) || key.equals(MARKER) || key.equals(PARTIAL)) {
                    continue;
                }
                BasicFileAttributes found = null;
                try {
                    found = callAbout(dir, key, () -> attributes(entry)).orElse(null);
                } catch (StoreException e) {
                    if (e.kind() != Kind.DAMAGED) {
                        throw e;
                    }
                    // Whoever needs the object hears of the damage when it is read.
                    each.accept(new StoredObject(key, 0, Instant.now()));
                }
                if (found != null && found.isDirectory()) {
                    walk(dir, key + "/", "", each);
                } else if (found != null && found.isRegularFile()) {
                    each.accept(new StoredObject(key, found.size(), found.lastModifiedTime().toInstant()));
                }
            }
        } catch (NoSuchFileException _) {
            LOG.trace("{} has no objects below {}", root, below);
        } catch (DirectoryIteratorException e) {
            passOver(dir, below, e.getCause());
        } catch (IOException e) {
            passOver(dir, below, e);
        }
    }

    /// A listing may go on without the directory of one file. Without any other, it would show an older or an emptier store.
    private void passOver(Held dir, String below, IOException why) throws StoreException {
        if (!below.matches("files/.+") || !isDamage(why)) {
            throw explained(root, why);
        }
        run(() -> requireMedium(dir));
        LOG.warn("{}/{} cannot be listed ({}): check its file system", root, below, DurableFiles.reason(why));
    }

    @Override
    public void delete(List<String> keys) throws StoreException {
        try (var dir = hold()) {
            StoreException refused = null;
            for (var key : keys) {
                var file = dir.file(key);
                try {
                    // Each large file has a directory of its own.
                    if (callAbout(dir, key, () -> Files.deleteIfExists(file)) && key.startsWith("files/")) {
                        run(() -> removeIfEmpty(file.getParent()));
                    }
                } catch (StoreException e) {
                    if (e.kind() != Kind.DENIED && e.kind() != Kind.DAMAGED) {
                        throw e;
                    }
                    refused = e;
                }
            }
            if (refused != null) {
                throw refused;
            }
            // A receipt that came back after a power cut, without its object, would look like a loss.
            for (var parent : keys.stream().map(key -> dir.file(key).getParent()).distinct().filter(Files::isDirectory).toList()) {
                run(() -> flushIfThere(parent));
            }
        }
    }

    private static void removeIfEmpty(Path dir) throws IOException {
        try {
            Files.deleteIfExists(dir);
        } catch (DirectoryNotEmptyException _) {
            LOG.trace("{} has more objects", dir);
        }
    }

    private static void flushIfThere(Path dir) throws IOException {
        try {
            DurableFiles.flushDirectory(dir);
        } catch (NoSuchFileException _) {
            LOG.trace("another agent has removed {}", dir);
        }
    }

    // ---- failures

    private interface Step {
        void run() throws IOException;
    }

    private void run(Step step) throws StoreException {
        call(() -> {
            step.run();
            return null;
        });
    }

    private <T> T call(Waits.Call<T> call) throws StoreException {
        try {
            return waits.watch(slow, call);
        } catch (IOException e) {
            throw explained(root, e);
        }
    }

    /// As [#call], for one object. A bad sector or inode is that object's damage, as long as the medium answers.
    private <T> T callAbout(Held dir, String key, Waits.Call<T> call) throws StoreException {
        return call(() -> {
            try {
                return call.run();
            } catch (IOException e) {
                if (!isDamage(e)) {
                    throw e;
                }
                requireMedium(dir);
                throw failure(Kind.DAMAGED, key, "is damaged (" + DurableFiles.reason(e) + "): check the disk and its file system", e);
            }
        });
    }

    private static boolean isDamage(IOException e) {
        return !(e instanceof StoreException)
                && DurableFiles.is(e, "input/output error", "structure needs cleaning", "bad message", "not a directory");
    }

    private static boolean isFull(IOException e) {
        return DurableFiles.is(e, "no space left", "quota exceeded");
    }

    /// Trouble of the whole directory names no key, because agents log each new text once.
    static StoreException explained(Path root, IOException e) {
        if (e instanceof StoreException known) {
            return known;
        }
        var said = "(" + DurableFiles.reason(e) + "): ";
        if (isFull(e)) {
            return new StoreException(Kind.OTHER, root + " is full " + said + "give it more space", e);
        }
        if (DurableFiles.is(e, "read-only file system")) {
            return new StoreException(Kind.DENIED, root + " is read-only: mount it writable", e);
        }
        if (DurableFiles.is(e, "permission denied", "operation not permitted")) {
            return new StoreException(Kind.DENIED, root + " refuses access " + said + "check its owner, its mode and root_squash", e);
        }
        if (DurableFiles.is(e, "file too large")) {
            return new StoreException(Kind.TOO_LARGE, root + " takes no file of this size: exclude it with copy.size-max", e);
        }
        return new StoreException(Kind.UNREACHABLE, root + " does not work " + said + "look at its server, disk or tape", e);
    }

    private StoreException gone(String key) {
        return failure(Kind.GONE, key, "is not there: somebody has deleted it; if there is a backup of the directory, bring it back", null);
    }

    private StoreException shorter(String key) {
        return failure(Kind.DAMAGED, key, "is shorter than what was stored: somebody has changed it", null);
    }

    private StoreException failure(Kind kind, String key, String what, Exception cause) {
        return new StoreException(kind, root + (key.isEmpty() ? "" : "/" + key) + " " + what, cause);
    }

    @Override
    public Waits waits() {
        return waits;
    }

    @Override
    public String toString() {
        return root.toString();
    }

    @Override
    public void close() {}
}
