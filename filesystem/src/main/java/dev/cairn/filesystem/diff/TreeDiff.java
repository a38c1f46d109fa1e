package dev.cairn.filesystem.diff;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.ContentsStamp;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.diff.TreeView.Name;
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.DiffSnapshotsReply;
import dev.cairn.proto.DiffSnapshotsReply.Row;
import dev.cairn.proto.DiffSnapshotsReply.What;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ManifestDiff;
import dev.cairn.transaction.ReadTx;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedSet;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Makes one page of the differences between two states, in the order of inode numbers. A name is a directory's number and a text,
/// so the files of a renamed tree have kept theirs. Inode numbers are never reused, so each inode can be judged by itself.
@NullMarked
public final class TreeDiff {
    /// A page ends after about a second, even without a row. Comparing an inode costs as much as passing many keys.
    private static final int WORK_MAX = 1 << 20;
    private static final int WORK_PER_INODE = 50;

    private final Set<Long> tops = new HashSet<>();
    private final TreeView before;
    private final TreeView after;
    private final DiffSnapshotsReply.Builder page = DiffSnapshotsReply.newBuilder();
    private int pageBytes;

    private TreeDiff(ReadTx from, ReadTx to, List<ByteString> path, Credentials caller) {
        before = new TreeView(from, caller, path, tops);
        after = new TreeView(to, caller, path, tops);
    }

    /// Fails with ENOENT if neither state has the path.
    ///
    /// @param bytesWanted the page ends behind the inode with which it reaches this size
    public static DiffSnapshotsReply page(ReadTx from, ReadTx to, DiffSnapshots asked, Credentials caller, int bytesWanted) {
        var diff = new TreeDiff(from, to, asked.getPathList(), caller);
        if (diff.tops.isEmpty()) {
            throw Errno.ENOENT.failure();
        }
        diff.page.setByInode(asked.getByInode());
        diff.fill(asked.getFirstIno(), bytesWanted);
        return diff.page.build();
    }

    private void fill(long firstIno, int bytesWanted) {
        var keys = new ManifestDiff(before.tx.committed(), after.tx.committed(), Keys.inode(firstIno), Keys.backref(-1, -1, -1));
        long ino = 0;
        long compared = 0;
        long unreadable = 0;
        boolean hasGap = false;
        for (long work = 0; keys.next(); work++) {
            hasGap |= keys.gapBefore();
            if (keys.key().first() != ino && (work > WORK_MAX || pageBytes >= bytesWanted)) {
                page.setNextIno(keys.key().first());
                break;
            }
            ino = keys.key().first();
            if (!keys.mayDiffer() || ino == unreadable) {
                continue;
            }
            try {
                if (keys.lost()) {
                    // These fail, unless a newer version hides the lost one.
                    before.tx.get(keys.key());
                    after.tx.get(keys.key());
                }
                if (ino != compared) {
                    compared = ino;
                    work += WORK_PER_INODE;
                    compare(ino).forEach(this::add);
                }
            } catch (Errno.Failure e) {
                requireDamage(e);
                unreadable = ino;
                addUnreadable(ino);
            }
        }
        if (hasGap || keys.gapBefore()) {
            add(Row.newBuilder().setWhat(What.UNREADABLE));
        }
    }

    private void add(Row.Builder row) {
        pageBytes += row.build().getSerializedSize();
        page.addRows(row);
    }

    private List<Row.Builder> compare(long ino) {
        var rows = new ArrayList<Row.Builder>();
        var old = before.inode(ino);
        var now = after.inode(ino);
        var gone = shownNames(before, old);
        var added = shownNames(after, now);
        var kept = gone.stream().filter(added::contains).collect(Collectors.toCollection(LinkedHashSet::new));
        gone.removeAll(kept);
        added.removeAll(kept);
        boolean directory = old != null ? old.isDirectory() : now != null && now.isDirectory();
        var row = Row.newBuilder().setIno(ino).setDirectory(directory);
        while (!gone.isEmpty() && !added.isEmpty()) {
            var from = gone.removeFirst();
            var to = added.removeFirst();
            kept.add(to);
            if (movesScope(from) || movesScope(to)) {
                rows.add(row.clone().setWhat(What.RENAMED).setOldPath(before.path(from)).setPath(after.path(to)));
            }
        }
        // A program that saves by a rename has changed the file. That is one row, which the old inode gets.
        gone.stream().filter(this::movesScope).forEach(name -> rows.add(isReplaced(name)
                ? row.clone().setWhat(What.CHANGED).addChanges("replaced").setPath(after.path(name))
                : row.clone().setWhat(What.REMOVED).setPath(before.path(name))));
        added.stream().filter(name -> movesScope(name) && !isReplaced(name))
                .forEach(name -> rows.add(row.clone().setWhat(What.ADDED).setPath(after.path(name))));
        kept.removeIf(name -> !tops.contains(ino) && !isInScope(name));
        var changes = old == null || now == null || kept.isEmpty() ? List.<String>of() : changes(old, now);
        if (!changes.isEmpty()) {
            kept.forEach(name -> rows.add(row.clone().setWhat(What.CHANGED).addAllChanges(changes).setPath(after.path(name))));
        }
        return rows;
    }

    private SequencedSet<Name> shownNames(TreeView side, @Nullable Inode inode) {
        var names = inode == null ? new LinkedHashSet<Name>() : side.names(inode.ino);
        names.removeIf(name -> !isShown(name));
        return names;
    }

    /// A row tells what a directory has on both sides, so the caller must be able to list it wherever it exists.
    private boolean isShown(Name name) {
        return Stream.of(before, after).allMatch(side -> {
            var dir = side.directory(name.dir());
            return dir == null || side.shows(dir, name);
        });
    }

    private boolean isInScope(Name name) {
        return Stream.of(before, after).anyMatch(side -> {
            var dir = side.directory(name.dir());
            return dir != null && dir.inScope();
        });
    }

    /// The coming or going of a directory above the asked path concerns that path too.
    private boolean movesScope(Name name) {
        return isInScope(name) || before.asked.contains(name) || after.asked.contains(name);
    }

    private boolean isReplaced(Name name) {
        var old = before.lookUp(name);
        var now = after.lookUp(name);
        return !page.getByInode() && old != null && now != null && !old.isDirectory() && !now.isDirectory()
                && after.inode(old.ino) == null && before.inode(now.ino) == null;
    }

    /// Reading, scrubbing, releasing and staging change none of these but the last.
    private List<String> changes(Inode old, Inode now) {
        var changes = new ArrayList<String>();
        if (old.isRegular() && ContentsStamp.of(now).hasChangedSince(ContentsStamp.of(old))) {
            changes.add("contents");
        }
        if (old.mode != now.mode) {
            changes.add("mode");
        }
        if (old.uid != now.uid || old.gid != now.gid) {
            changes.add("owner");
        }
        if (old.mtimeSec != now.mtimeSec || old.mtimeNsec != now.mtimeNsec) {
            changes.add("mtime");
        }
        if (old.xattrs + now.xattrs > 0 && !before.xattrs(old).equals(after.xattrs(now))) {
            changes.add("xattrs");
        }
        // This covers links, projects, retention, and a directory whose mtime was put back after its names had changed.
        if (page.getByInode() && old.metaSeq != now.metaSeq) {
            changes.add("inode");
        }
        return changes;
    }

    /// Takes the path from the side that still has one.
    private void addUnreadable(long ino) {
        var row = Row.newBuilder().setWhat(What.UNREADABLE).setIno(ino);
        boolean isElsewhere = false;
        for (var side : List.of(after, before)) {
            try {
                for (var name : side.names(ino)) {
                    var dir = side.directory(name.dir());
                    if (dir != null && side.shows(dir, name) && (dir.inScope() || tops.contains(ino))) {
                        add(row.setPath(side.path(name)));
                        return;
                    }
                    isElsewhere = true;
                }
            } catch (Errno.Failure e) {
                requireDamage(e);
            }
        }
        if (!isElsewhere) {
            add(row);
        }
    }

    private static void requireDamage(Errno.Failure failure) {
        if (failure.errno() != Errno.EIO) {
            throw failure;
        }
    }
}
