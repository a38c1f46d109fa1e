package dev.cairn.trees.mirror;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.ContentsStamp;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.DiffSnapshotsReply;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.UnreadableFile;
import dev.cairn.text.Bytes;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.SpillMap;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.trees.tree.TreeWalk;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Describes a snapshot to a mirror: all of it, or its difference from a base. The diff comes in the order of inodes, and the mirror
/// needs the old names deepest first, and then the new names with parents first.
@NullMarked
final class ChangeSender implements AutoCloseable {
    private static final String NO_MOVE = "0";
    private final SnapshotTree now;
    private final FrameWriter out;
    /// From a path in the base to the number of its move.
    private final SpillMap detached = new SpillMap();
    /// From each path that needs an entry to the number of its move.
    private final SpillMap listed = new SpillMap();
    /// Paths that are new to the mirror.
    private final SpillMap added = new SpillMap();
    /// Directories that have come from outside the tree. The diff does not list what is below them.
    private final SpillMap imported = new SpillMap();
    /// From an inode with several names to the one that the others link to.
    private final SpillMap linkTargets = new SpillMap();
    /// Inodes with several names whose changed ranges have been sent.
    private final SpillMap patched = new SpillMap();
    /// Inodes that the mirror's copy of the base lacks, and those that are left out this time.
    private final Set<Long> lacking;
    private final Set<Long> skipped;
    private @Nullable SnapshotTree base;
    private @Nullable SnapshotTree unchangedSince;
    private long moves;

    ChangeSender(SnapshotTree now, List<UnreadableFile> lacking, List<UnreadableFile> skipped, FrameWriter out) {
        this.lacking = lacking.stream().map(UnreadableFile::getIno).collect(Collectors.toSet());
        this.skipped = skipped.stream().map(UnreadableFile::getIno).collect(Collectors.toSet());
        this.now = now;
        this.out = out;
    }

    /// @param earlier if not null, the files that have not changed since this snapshot are marked
    void sendAll(@Nullable SnapshotTree earlier) throws IOException {
        unchangedSince = earlier;
        sendTree(now.top, "");
    }

    void sendSince(SnapshotTree earlier, MirrorVolume volume) throws IOException {
        base = earlier;
        listed.put("", NO_MOVE);
        volume.diff(DiffSnapshots.newBuilder().setFromNr(earlier.info.getNr()).setToNr(now.info.getNr()).setByInode(true), now.path,
                row -> collect(row, earlier));
        for (long ino : Stream.concat(lacking.stream(), skipped.stream()).distinct().toList()) {
            collectAsNew(ino, earlier);
        }
        for (var path : detached.keysReversed()) {
            out.write(MirrorFrame.newBuilder().setDetach(MirrorFrame.Detach.newBuilder().setPath(TreePaths.bytes(path))
                    .setMove(Long.parseLong(detached.get(path)))));
        }
        try (var tree = new ConfinedTree(now.top)) {
            for (var path : listed.keys()) {
                if (imported.covers(TreePaths.parent(path))) {
                    continue;
                }
                try (var file = tree.open(path)) {
                    if (imported.get(path) != null) {
                        sendTree(file, path);
                    } else if (added.get(path) != null) {
                        sendNew(file, path);
                    } else {
                        sendKnown(file, path, earlier);
                    }
                } catch (IOException e) {
                    throw unreadable(path, e);
                }
            }
        }
    }

    private void collect(DiffSnapshotsReply.Row row, SnapshotTree earlier) throws IOException {
        if (lacking.contains(row.getIno()) || skipped.contains(row.getIno())) {
            return;
        }
        var what = row.getWhat();
        var path = belowTop(row.getPath());
        var from = what == DiffSnapshotsReply.What.REMOVED ? path : belowTop(row.getOldPath());
        var to = what == DiffSnapshotsReply.What.REMOVED ? null : path;
        var move = from != null && to != null ? Long.toString(++moves) : NO_MOVE;
        if (from != null) {
            detached.put(from, move);
        }
        if (to == null) {
            return;
        }
        // A renamed name has a second row for its other changes.
        listed.putIfAbsent(to, move);
        if (from == null && what != DiffSnapshotsReply.What.CHANGED) {
            added.put(to, "");
            if (row.getDirectory() && earlier.view.findPath(row.getIno(), _ -> true) != null) {
                imported.put(to, "");
            }
        }
    }

    /// The directories of such a file change at the mirror, so they need their times again.
    private void collectAsNew(long ino, SnapshotTree earlier) throws IOException {
        if (!lacking.contains(ino)) {
            earlier.findName(ino, name -> {
                detached.put(name, NO_MOVE);
                return false;
            });
        }
        now.findName(ino, name -> {
            listed.putIfAbsent(TreePaths.parent(name), NO_MOVE);
            listed.put(name, NO_MOVE);
            added.put(name, "");
            return false;
        });
    }

    private @Nullable String belowTop(ByteString fromRoot) {
        var path = now.inside(TreePaths.text(fromRoot));
        return path == null || path.isEmpty() ? null : path;
    }

    private void sendTree(HeldFile top, String path) throws IOException {
        try (var walk = new TreeWalk(top, path)) {
            do {
                try {
                    sendNew(walk.file(), walk.path());
                    if (walk.file().isDirectory()) {
                        walk.enter();
                    }
                } catch (IOException e) {
                    throw unreadable(walk.path(), e);
                }
            } while (walk.advance());
        }
    }

    private static IOException unreadable(String path, IOException e) {
        return new IOException("%.500s cannot be sent: %s".formatted(TreePaths.shown(path), FileHandle.reason(e)), e);
    }

    private void sendNew(HeldFile file, String path) throws IOException {
        var stat = now.view.stat(file.status().ino());
        if (skipped.contains(stat.getIno())) {
            return;
        }
        var entry = entry(file, path, stat);
        var linkTarget = file.isDirectory() || stat.getLinks() < 2 ? path : linkTarget(stat.getIno(), path);
        if (!linkTarget.equals(path)) {
            write(entry.setOrigin(MirrorEntry.Origin.LINKED).setLinkTo(TreePaths.bytes(linkTarget)));
        } else if (file.status().type() == HeldFile.REGULAR) {
            write(entry.setVersion(version(stat)).setUnchangedFrom(unchangedFrom(stat)));
            new ChangedRanges(now.view, stat, out).sendAll();
        } else {
            write(entry);
        }
    }

    private ByteString unchangedFrom(StatMoreReply stat) throws IOException {
        var earlier = unchangedSince;
        var name = earlier == null ? null : earlier.findName(stat.getIno(), _ -> true);
        return earlier == null || name == null || !ContentsStamp.of(earlier.view.stat(stat.getIno())).equals(ContentsStamp.of(stat))
                ? ByteString.EMPTY : TreePaths.bytes(name);
    }

    /// A name that the mirror has already, or else the first new one.
    private String linkTarget(long ino, String path) throws IOException {
        var target = linkTargets.get(Long.toString(ino));
        if (target == null) {
            var known = base == null ? null : now.findName(ino, name -> added.get(name) == null && !imported.covers(name));
            target = known == null ? path : known;
            linkTargets.put(Long.toString(ino), target);
        }
        return target;
    }

    private void sendKnown(HeldFile file, String path, SnapshotTree earlier) throws IOException {
        var stat = now.view.stat(file.status().ino());
        long move = Long.parseLong(listed.get(path));
        var entry = entry(file, path, stat).setMove(move).setOrigin(move == 0 ? MirrorEntry.Origin.KEPT : MirrorEntry.Origin.MOVED);
        var before = file.status().type() == HeldFile.REGULAR ? earlier.view.stat(stat.getIno()) : stat;
        if (ContentsStamp.of(before).equals(ContentsStamp.of(stat))
                || (stat.getLinks() > 1 && patched.putIfAbsent(Long.toString(stat.getIno()), "") != null)) {
            write(entry);
            return;
        }
        var basis = Objects.requireNonNull(earlier.findName(stat.getIno(), _ -> true));
        write(entry.setVersion(version(stat)).setBasis(TreePaths.bytes(basis)));
        new ChangedRanges(now.view, stat, out).sendSince(earlier.info);
    }

    /// Another history of the volume can give an inode's data_version to other contents, but not at the same ctime. `punch-offline` moves
    /// neither, but lowers the number of blocks.
    private static String version(StatMoreReply stat) {
        return stat.getDataVersion() + "-" + stat.getCtimeSec() + "-" + stat.getCtimeNsec() + "-"
                + Long.toString(ContentsStamp.of(stat).dataBlocks(), Character.MAX_RADIX);
    }

    private static MirrorEntry.Builder entry(HeldFile file, String path, StatMoreReply stat) throws IOException {
        var bytes = TreePaths.bytes(path);
        if (bytes.size() > FrameRules.PATH_BYTES_MAX) {
            throw new IOException("its path is longer than " + Bytes.human(FrameRules.PATH_BYTES_MAX));
        }
        return MirrorEntry.newBuilder().setPath(bytes).setIno(stat.getIno()).setMetadata(Metadata.of(file, stat));
    }

    private void write(MirrorEntry.Builder entry) throws IOException {
        out.write(MirrorFrame.newBuilder().setEntry(entry));
    }

    @Override
    public void close() {
        List.of(detached, listed, added, imported, linkTargets, patched).forEach(SpillMap::close);
    }
}
