package dev.cairn.fuse.calls;

import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcFiles;
import dev.cairn.transaction.SnapshotNodes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/// Finds out whether a request has come through a read-only mount. The kernel refuses ordinary changes there by itself, but it passes
/// ioctls on and leaves access times to the node. It tells neither of a remount nor which bind mount the caller has used.
///
/// So the caller's own mount table decides. If that has the volume both read-only and writable, the caller's descriptors of the file do.
/// This guards against mistakes, not against attacks: whoever may make a changing ioctl may also remount.
public final class ReadOnlyMounts {
    private static final Path PROC = Path.of("/proc");
    private static final long TABLE_VALID_NANOS = Duration.ofSeconds(1).toNanos();
    private static final int TABLES_MAX = 1000;
    /// An access time is not worth a long search at each read.
    private static final int READERS_DESCRIPTORS_MAX = 64;

    private record Table(List<MountTable.Entry> mounts, long readAtNanos) {}

    private final String device;
    private final boolean mountedReadOnly;
    private final boolean isReader;
    private final Map<Integer, Table> recentTables = new ConcurrentHashMap<>();

    /// @param isReader the node has a client key, so even a mount that was remounted writable is read-only
    ReadOnlyMounts(Calls.Settings settings, boolean isReader) {
        this.isReader = isReader;
        device = (settings.device() >>> Integer.SIZE) + ":" + (int) settings.device();
        mountedReadOnly = settings.options().contains("ro");
    }

    /// Whether the node sees no writable mount of its volume now.
    public boolean areAll() {
        return decide(mountsOf("self"), 0, 0, 0);
    }

    /// Whether the request has come through a read-only mount, as the mounts are now.
    public boolean isUsedBy(Request request) {
        request.mayWait();
        int pid = request.buffer.pid();
        return decide(mountsSeenBy(pid), pid, request.buffer.node(), Integer.MAX_VALUE);
    }

    /// As [#isUsedBy], but cheap enough for every read: it may miss a remount for a second.
    public boolean wasUsedBy(Request request) {
        int pid = request.buffer.pid();
        var table = recentTables.get(pid);
        if (table == null || System.nanoTime() - table.readAtNanos > TABLE_VALID_NANOS) {
            request.mayWait();
            if (recentTables.size() >= TABLES_MAX) {
                recentTables.clear();
            }
            table = new Table(mountsSeenBy(pid), System.nanoTime());
            recentTables.put(pid, table);
        }
        return decide(table.mounts, pid, request.buffer.node(), READERS_DESCRIPTORS_MAX);
    }

    private boolean decide(List<MountTable.Entry> mounts, int pid, long node, int descriptorsMax) {
        if (isReader || mounts.isEmpty()) {
            return isReader || mountedReadOnly;
        }
        boolean all = mounts.stream().allMatch(ReadOnlyMounts::isReadOnly);
        if (all || pid == 0 || mounts.stream().noneMatch(ReadOnlyMounts::isReadOnly)) {
            return all;
        }
        return hasOnlyReadOnlyDescriptors(pid, node, mounts, descriptorsMax);
    }

    private static boolean isReadOnly(MountTable.Entry mount) {
        return mount.options().contains("ro");
    }

    /// A caller in a chroot below the mount point sees none of the volume's mounts.
    private List<MountTable.Entry> mountsSeenBy(int pid) {
        var mounts = mountsOf(Integer.toString(pid));
        return mounts.isEmpty() ? mountsOf("self") : mounts;
    }

    private List<MountTable.Entry> mountsOf(String process) {
        return ProcFiles.text(PROC.resolve(process).resolve("mountinfo")).lines().filter(line -> line.contains(device))
                .flatMap(line -> MountTable.parse(line).entries().stream()).filter(mount -> mount.device().equals(device)).toList();
    }

    /// False when the thread has no descriptor of the file, or the node may not look.
    private static boolean hasOnlyReadOnlyDescriptors(int pid, long node, List<MountTable.Entry> mounts, int descriptorsMax) {
        boolean found = false;
        try (var descriptors = Files.list(PROC.resolve(pid + "/fdinfo"))) {
            for (var each = descriptors.limit(descriptorsMax).iterator(); each.hasNext(); ) {
                var info = ProcFiles.text(each.next());
                // Linux tells the inode since 5.14. Below .snapshots it is not the number of the node.
                boolean ofFile = info.contains("\nino:\t" + node + "\n") || !info.contains("\nino:") || SnapshotNodes.isInSnapshot(node);
                for (var mount : mounts) {
                    if (ofFile && info.contains("\nmnt_id:\t" + mount.id() + "\n")) {
                        if (!isReadOnly(mount)) {
                            return false;
                        }
                        found = true;
                    }
                }
            }
        } catch (IOException | UncheckedIOException _) {
            return false;
        }
        return found;
    }
}
