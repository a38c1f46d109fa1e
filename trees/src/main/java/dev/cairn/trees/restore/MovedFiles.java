package dev.cairn.trees.restore;

import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.linux.HeldFile;
import dev.cairn.transaction.SnapshotNodes;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Finds the files and directories that still exist, under a name that the snapshot lacks.
@NullMarked
final class MovedFiles {
    private static final byte[] MOVABLE = {0};
    private static final byte[] CLAIMED = {1};

    private final RestorePlan plan;
    private final SortedStore byIno;
    private boolean hasSearched;

    MovedFiles(RestorePlan plan) {
        this.plan = plan;
        byIno = plan.scratch.get();
    }

    /// Finds those below the restored directory.
    void searchOnce(HeldFile savedTop, HeldFile liveTop) throws IOException {
        if (!hasSearched) {
            hasSearched = true;
            search(savedTop, liveTop);
        }
    }

    /// Adds a file or tree outside the restored path, unless it has changed.
    void offer(Path then, Path now) {
        var root = plan.scope.root();
        try (var saved = plan.saved.find(root.relativize(then)); var live = plan.live.find(root.relativize(now));
                var dir = plan.live.open(plan.live.of(live.status().ino()).dir())) {
            if (new NewerFiles(plan.attributes).isUnchanged(saved, live)) {
                add(null, dir, now.getFileName());
            }
        } catch (IOException _) {
            // What the caller cannot reach is copied.
        }
    }

    /// Whether newer files would leave a directory that keeps some users from them.
    boolean wouldExpose(HeldFile saved, HeldFile live, Path toDir) throws IOException {
        long id = plan.live.of(live.status().ino()).dir();
        for (; !toDir.startsWith(plan.live.path(plan.scope.root(), id)); id = plan.live.of(id).dir()) {
            try (var dir = plan.live.open(id)) {
                if (!plan.attributes.admitsAll(dir)) {
                    var newer = new NewerFiles(plan.attributes);
                    return live.isDirectory() ? newer.firstUnprotected(saved, live).isPresent() : !newer.isUnchanged(saved, live);
                }
            }
        }
        return false;
    }

    /// Returns the live inode of a saved file if it can be renamed back as it is.
    @Nullable HeldFile claim(HeldFile saved, Path toDir) throws IOException {
        long ino = SnapshotNodes.ino(saved.status().ino());
        if (!hasOneName(saved) || !Arrays.equals(byIno.get(Keys.inode(ino)), MOVABLE)) {
            return null;
        }
        try (var live = plan.live.open(ino)) {
            if (FileContents.isRetained(live) || (saved.status().type() == HeldFile.REGULAR && !FileContents.areEqual(saved, live))
                    || (live.isDirectory() && wouldExpose(saved, live, toDir))) {
                return null;
            }
        }
        byIno.put(Keys.inode(ino), CLAIMED);
        return plan.live.open(ino);
    }

    /// The plan takes the file away from its name. Returns false for a file with several names.
    boolean claim(HeldFile live) {
        if (hasOneName(live)) {
            byIno.put(Keys.inode(live.status().ino()), CLAIMED);
        }
        return hasOneName(live);
    }

    boolean isClaimed(HeldFile live) {
        return Arrays.equals(byIno.get(Keys.inode(live.status().ino())), CLAIMED);
    }

    /// The plan deals with the file at its present name, so it cannot be claimed any more. Returns false if it has been claimed.
    boolean pin(HeldFile live) {
        if (isClaimed(live)) {
            return false;
        }
        byIno.remove(Keys.inode(live.status().ino()));
        return true;
    }

    private void search(@Nullable HeldFile savedDir, HeldFile dir) throws IOException {
        EntryNames.forEach(dir, name -> add(savedDir, dir, name));
    }

    private void add(@Nullable HeldFile savedDir, HeldFile dir, Path name) {
        try (var saved = savedDir == null ? null : savedDir.child(name); var live = dir.child(name)) {
            if (live == null || (saved != null && !(saved.isDirectory() && live.isDirectory())) || live.mountId() != dir.mountId()
                    || !hasOneName(live) || isClaimed(live)) {
                return;
            }
            long id = plan.live.put(dir.status().ino(), name, live);
            if (saved == null && plan.attributes.mayUnlink(dir, live) && (!live.isDirectory() || plan.attributes.mayWrite(live))
                    && (plan.undo == null || plan.undo.isOriginal(dir.status().ino(), name, live))) {
                byIno.put(Keys.inode(id), MOVABLE);
            }
            if (live.isDirectory()) {
                search(saved, live);
            }
        } catch (IOException _) {
            // What is not found here is copied, and the planner's own walk reports the error.
        }
    }

    static boolean hasOneName(HeldFile file) {
        return file.isDirectory() || file.status().links() == 1;
    }
}
