package dev.cairn.maintenance.restore;

import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.linux.HeldFile;
import dev.cairn.transaction.SnapshotNodes;
import java.io.IOException;
import java.util.Arrays;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Finds the files and directories that are still below the restored path, under a name that the snapshot lacks.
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

    /// Returns the live inode of a saved file if it can be renamed back as it is. The first call walks the restored directory.
    @Nullable HeldFile claim(HeldFile saved, HeldFile savedTop, HeldFile liveTop) throws IOException {
        if (!hasSearched) {
            hasSearched = true;
            search(savedTop, liveTop);
        }
        long ino = SnapshotNodes.ino(saved.status().ino());
        if (!hasOneName(saved) || !Arrays.equals(byIno.get(Keys.inode(ino)), MOVABLE)) {
            return null;
        }
        try (var live = plan.live.open(ino)) {
            if (FileContents.isRetained(live) || (saved.status().type() == HeldFile.REGULAR && !FileContents.areEqual(saved, live))) {
                return null;
            }
        }
        byIno.put(Keys.inode(ino), CLAIMED);
        return plan.live.open(ino);
    }

    /// The plan deals with the file at its present name, so it cannot be claimed any more. Returns false if it has been claimed.
    boolean pin(HeldFile live) {
        var key = Keys.inode(live.status().ino());
        if (Arrays.equals(byIno.get(key), CLAIMED)) {
            return false;
        }
        byIno.remove(key);
        return true;
    }

    private void search(@Nullable HeldFile savedDir, HeldFile dir) throws IOException {
        EntryNames.forEach(dir, name -> {
            try (var saved = savedDir == null ? null : savedDir.child(name); var live = dir.child(name)) {
                if (live == null || (saved != null && !(saved.isDirectory() && live.isDirectory())) || live.mountId() != dir.mountId()
                        || !hasOneName(live)) {
                    return;
                }
                long id = plan.live.put(dir.status().ino(), name, live);
                if (saved == null && plan.attributes.mayUnlink(dir, live) && (!live.isDirectory() || plan.attributes.mayWrite(live))) {
                    byIno.put(Keys.inode(id), MOVABLE);
                }
                if (live.isDirectory()) {
                    search(saved, live);
                }
            } catch (IOException _) {
                // What is not found here is copied, and the planner's own walk reports the error.
            }
        });
    }

    private static boolean hasOneName(HeldFile file) {
        return file.isDirectory() || file.status().links() == 1;
    }
}
