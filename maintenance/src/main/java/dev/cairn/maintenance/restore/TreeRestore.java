package dev.cairn.maintenance.restore;

import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.transaction.SnapshotNodes;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Walks a snapshot's tree beside the live one, and makes the live one equal. It walks twice: [#plan] changes nothing, and [#apply]
/// takes the same decisions again. Nothing is kept of an earlier run, so a killed one can be repeated.
@NullMarked
public final class TreeRestore {
    private static final String TEMPORARY = ".cairn-restore-";
    private static final Pattern TEMPORARY_NAME = Pattern.compile(Pattern.quote(TEMPORARY) + "[0-9a-f]{16}");

    public enum Action { CREATE, REPLACE, UPDATE, DELETE, KEEP }

    public interface Listener {
        /// @param bytes the space that the step takes
        void step(Action action, Path path, long bytes);

        /// The plan gives an owner so many bytes more, or fewer, in the order of its steps.
        void charged(int uid, int gid, long bytes);

        void examined();

        void copied(long bytes);

        /// The caller's rights do not reach to all attributes of this file.
        void lacksRights(Path path);

        /// The walk goes on with the next file.
        void failed(Path path, IOException why);
    }

    /// The live tree forbids a step. A restore whose plan meets this does not begin.
    public static final class Conflict extends IOException {
        Conflict(String why) {
            super(why);
        }
    }

    /// A directory on both sides. A plan has no live one for a directory that it would create.
    private record Level(HeldFile saved, @Nullable HeldFile live, Path path) {
        HeldFile existing() {
            return Objects.requireNonNull(live);
        }
    }

    private interface NameVisitor {
        void visit(Path name) throws IOException;
    }

    private final Path snapshot;
    private final Path root;
    private final List<Path> names;
    private final boolean deletes;
    private final HardLinks links;
    private final Listener listener;
    private final FileAttributes attributes = new FileAttributes();
    private boolean applies;
    private boolean hasFailed;

    /// @param snapshot the snapshot's root
    /// @param names    lead from both roots to what is restored
    public TreeRestore(Path snapshot, Path root, List<Path> names, boolean deletes, Supplier<SortedStore> scratch, Listener listener) {
        this.snapshot = snapshot;
        this.root = root;
        this.names = names.isEmpty() ? List.of(Path.of(".")) : names;
        this.deletes = deletes;
        this.listener = listener;
        links = new HardLinks(scratch);
    }

    public void plan() throws IOException {
        walk();
    }

    /// The plan must have run, because it finds the intact files to which missing hard links are made.
    public void apply() throws IOException {
        applies = true;
        walk();
    }

    private void walk() throws IOException {
        try (var saved = HeldFile.open(snapshot); var live = HeldFile.open(root)) {
            descend(new Level(saved, live, root), names);
        }
    }

    /// Of the directories above the path, only missing ones are restored.
    private void descend(Level parent, List<Path> rest) throws IOException {
        var name = rest.getFirst();
        try (var saved = parent.saved.child(name); var live = parent.live == null ? null : parent.live.child(name)) {
            if (saved == null || (rest.size() > 1 && !saved.isDirectory())) {
                throw new NoSuchFileException(FileNames.text(parent.path.resolve(name)));
            }
            if (rest.size() > 1 && live != null && live.isDirectory()) {
                descend(new Level(saved, live, parent.path.resolve(name)), rest.subList(1, rest.size()));
                return;
            }
            if (applies && !saved.isDirectory() && Files.isReadable(parent.existing().path())) {
                forEachName(parent.existing(), parent.path, other -> {
                    if (other.toString().startsWith(temporaryPrefix(name))) {
                        Files.deleteIfExists(parent.existing().path().resolve(other));
                    }
                });
            }
        }
        attempt(parent.path, name, _ -> restore(parent, name, rest.subList(1, rest.size())));
    }

    private void forEachName(HeldFile dir, Path path, NameVisitor visitor) throws IOException {
        try (var entries = Files.newDirectoryStream(dir.path())) {
            entries.forEach(entry -> attempt(path, entry.getFileName(), visitor));
        } catch (DirectoryIteratorException e) {
            throw e.getCause();
        }
    }

    private void attempt(Path dir, Path name, NameVisitor visitor) {
        try {
            visitor.visit(name);
        } catch (IOException e) {
            hasFailed = true;
            listener.failed(dir.resolve(name).normalize(), e);
        }
    }

    /// @param only the rest of the path; empty for all that a directory has
    private void restore(Level parent, Path name, List<Path> only) throws IOException {
        listener.examined();
        try (var saved = parent.saved.child(name); var live = parent.live == null ? null : parent.live.child(name)) {
            if (saved == null) {
                throw new IOException("the snapshot has been deleted");
            }
            if (live != null) {
                requireSameMount(parent.existing(), live);
            }
            if (saved.isDirectory()) {
                restoreDirectory(parent, name, saved, live, only);
            } else {
                restoreFile(parent, name, saved, live);
            }
        }
    }

    private void restoreDirectory(Level parent, Path name, HeldFile saved, @Nullable HeldFile live, List<Path> only) throws IOException {
        var path = parent.path.resolve(name).normalize();
        if (live != null && live.isDirectory()) {
            if (attributes.mayChange(live) && !(Files.isReadable(live.path()) && Files.isExecutable(live.path()))) {
                listener.step(Action.UPDATE, path, 0);
                if (!applies) {
                    return;
                }
                attributes.unlock(live);
            } else if (attributes.mayChange(live) && attributes.differ(saved, live)) {
                listener.step(Action.UPDATE, path, 0);
            }
            fill(new Level(saved, live, path), only);
            return;
        }
        if (live != null) {
            clearAway(parent, name);
        }
        prepareChange(parent.live, parent.path);
        try (var made = applies ? parent.existing().make(name, HeldFile.DIRECTORY, 0) : null) {
            listener.step(Action.CREATE, path, 0);
            if (made != null && !attributes.applyProject(parent.saved, saved, made)) {
                listener.lacksRights(path);
            }
            fill(new Level(saved, made, path), only);
        }
    }

    private void fill(Level dir, List<Path> only) throws IOException {
        if (!only.isEmpty()) {
            descend(dir, only);
        } else {
            forEachName(dir.saved, dir.path, name -> {
                if (!isTemporary(name)) {
                    restore(dir, name, only);
                }
            });
            if (dir.live != null) {
                forEachName(dir.live, dir.path, name -> judgeNewer(dir, name));
            }
        }
        if (applies && attributes.differ(dir.saved, dir.existing())) {
            setAttributes(dir.saved, dir.existing(), dir.path);
        }
    }

    private void judgeNewer(Level dir, Path name) throws IOException {
        try (var saved = dir.saved.child(name)) {
            // A file that could not be restored may have its last good copy under a newer name.
            if (isTemporary(name) || (saved == null && deletes && !hasFailed)) {
                delete(dir.existing(), dir.path, name);
            } else if (saved == null) {
                listener.step(Action.KEEP, dir.path.resolve(name), 0);
            }
        }
    }

    private void restoreFile(Level parent, Path name, HeldFile saved, @Nullable HeldFile live) throws IOException {
        var path = parent.path.resolve(name);
        var target = links.of(saved);
        boolean isPaired = target != null && target.ino() != 0;
        if (live != null && ((target != null && isPaired) ? target.ino() == live.status().ino() : canStay(parent, name, saved, live))) {
            links.pair(saved, live, path);
            if (!isUntouched(saved, live) && attributes.differ(saved, live)) {
                requireNotRetained(live);
                if (applies) {
                    setAttributes(saved, live, path);
                }
                listener.step(Action.UPDATE, path, 0);
            }
            return;
        }
        boolean needsCopy = saved.status().type() == HeldFile.REGULAR && (applies ? !isPaired : target == null);
        long bytes = needsCopy ? FileContents.allocatedBytes(saved) : 0;
        if (!applies && bytes > 0) {
            listener.charged(Libc.effectiveUid() == 0 ? saved.status().uid() : Libc.effectiveUid(), saved.status().gid(), bytes);
        }
        if (live != null && live.isDirectory()) {
            clearAway(parent, name);
        } else if (live != null) {
            planRemoval(live);
        }
        prepareChange(parent.live, parent.path);
        if (applies) {
            replace(parent, name, saved, isPaired ? target : null);
        } else if (target == null) {
            links.pair(saved, null, path);
        }
        listener.step(live == null || live.isDirectory() ? Action.CREATE : Action.REPLACE, path, bytes);
    }

    private static boolean isSameInode(HeldFile saved, HeldFile live) {
        return SnapshotNodes.ino(saved.status().ino()) == live.status().ino();
    }

    private static boolean isUntouched(HeldFile saved, HeldFile live) {
        var then = saved.status();
        var now = live.status();
        return isSameInode(saved, live) && then.ctime().equals(now.ctime()) && then.mtime().equals(now.mtime())
                && then.bytes() == now.bytes();
    }

    private boolean canStay(Level parent, Path name, HeldFile saved, HeldFile live) throws IOException {
        if (saved.status().type() != live.status().type() || links.isTaken(live)) {
            return false;
        }
        if (isUntouched(saved, live)) {
            return true;
        }
        boolean hasSameContents = switch (saved.status().type()) {
            case HeldFile.REGULAR -> FileContents.areEqual(saved, live);
            case HeldFile.SYMLINK -> linkTarget(parent.saved, name).equals(linkTarget(parent.existing(), name));
            default -> saved.status().rdev() == live.status().rdev();
        };
        // The other names of another file must not get these attributes.
        return hasSameContents && (isSameInode(saved, live) || live.status().links() == 1 || !attributes.differ(saved, live));
    }

    private static Path linkTarget(HeldFile dir, Path name) throws IOException {
        return Files.readSymbolicLink(dir.path().resolve(name));
    }

    /// The file is complete before it gets its name. A commit flushes earlier writes first, so that also holds after a crash.
    private void replace(Level parent, Path name, HeldFile saved, HardLinks.@Nullable Target target) throws IOException {
        var dir = parent.existing();
        var temporary = Path.of(temporaryPrefix(name) + HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextInt()));
        int type = saved.status().type();
        try (var file = target != null ? HeldFile.open(target.path())
                : type == HeldFile.SYMLINK ? dir.makeSymlink(temporary, linkTarget(parent.saved, name))
                : dir.make(temporary, type, saved.status().rdev())) {
            if (target == null) {
                if (type == HeldFile.REGULAR) {
                    attributes.unlock(file);
                    FileContents.copy(saved, file, listener::copied);
                }
                setAttributes(saved, file, parent.path.resolve(name));
            } else if (file.status().ino() == target.ino()) {
                file.link(dir, temporary);
            } else {
                throw new IOException("another program has replaced its hard link " + target.path() + " meanwhile");
            }
            Files.move(dir.path().resolve(temporary), dir.path().resolve(name), StandardCopyOption.ATOMIC_MOVE);
            links.pair(saved, file, parent.path.resolve(name));
        } finally {
            Files.deleteIfExists(dir.path().resolve(temporary));
        }
    }

    private static String temporaryPrefix(Path name) {
        return TEMPORARY + HexFormat.of().toHexDigits(Arrays.hashCode(FileNames.bytes(name)));
    }

    private static boolean isTemporary(Path name) {
        return TEMPORARY_NAME.matcher(name.toString()).matches();
    }

    private void setAttributes(HeldFile saved, HeldFile live, Path path) throws IOException {
        if (!attributes.mayChange(live) || !attributes.apply(saved, live)) {
            listener.lacksRights(path);
        }
    }

    private void clearAway(Level parent, Path name) throws IOException {
        if (!deletes) {
            throw new Conflict("it is a directory on only one side: move it away, or add --delete");
        }
        delete(parent.existing(), parent.path, name);
    }

    private void delete(HeldFile dir, Path dirPath, Path name) throws IOException {
        var path = dirPath.resolve(name);
        try (var file = dir.child(name)) {
            if (file == null) {
                return;
            }
            requireSameMount(dir, file);
            planRemoval(file);
            prepareChange(dir, dirPath);
            if (file.isDirectory()) {
                forEachName(file, path, child -> delete(file, path, child));
            }
        }
        if (applies) {
            Files.delete(dir.path().resolve(name));
        }
        listener.step(Action.DELETE, path, 0);
    }

    /// An owner's read-only directory is opened only if it is restored itself, because only then does it get its mode back.
    private void prepareChange(@Nullable HeldFile dir, Path path) throws IOException {
        if (dir == null || Files.isWritable(dir.path())) {
            return;
        }
        if (!attributes.mayChange(dir) || !path.startsWith(names.stream().reduce(root, Path::resolve).normalize())) {
            throw new IOException("you may not write to its directory");
        }
        if (applies) {
            attributes.unlock(dir);
        }
    }

    private static void requireSameMount(HeldFile dir, HeldFile file) throws IOException {
        if (file.mountId() != dir.mountId()) {
            throw new Conflict("something is mounted there: unmount it, or restore the directories beside it");
        }
    }

    private void planRemoval(HeldFile live) throws IOException {
        requireNotRetained(live);
        var status = live.status();
        if (!applies && status.type() == HeldFile.REGULAR && Files.isReadable(live.path())) {
            listener.charged(status.uid(), status.gid(), -FileContents.allocatedBytes(live) / Math.max(1, status.links()));
        }
    }

    /// Only what can be opened can be asked. The volume itself refuses the change of any other retained file.
    private void requireNotRetained(HeldFile live) throws IOException {
        if (!applies && (live.isDirectory() || live.status().type() == HeldFile.REGULAR) && Files.isReadable(live.path())
                && FileContents.statMore(live).getRetained() != 0) {
            throw new Conflict("it is retained: copy its earlier version from the snapshot to another name");
        }
    }
}
