package dev.cairn.tier.restore;

import dev.cairn.filesystem.Inode;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.Restore;
import dev.cairn.proto.SetRetention;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import java.io.IOException;
import java.util.function.Consumer;
import org.h2.mvstore.MVMap;

/// Rebuilds a tree from a tier's catalogue, on another volume. Files begin offline and know their copies: whoever reads them gets the contents from
/// the same bucket. What is there already from a run before is passed over, so it can be killed and begun again.
///
/// An inode gets its ctime last: by that is known what is complete. A directory gets its attributes when everything is in it.
public final class TreeWriter implements AutoCloseable {
    /// @param withoutCopy files whose contents no bucket has: reading them fails
    public record Summary(long made, long bytes, long alreadyThere, long withoutCopy) {}

    private final MountedVolume volume;
    private final Tier tier;
    private final CatalogueTree tree;
    private final Consumer<Summary> progress;
    // These lie in the tree's file, so that the memory does not depend on the number of files.
    /// The old and new numbers of the directories that are still to be filled, and of files with several names.
    private final MVMap<Long, Long> directories, linked;
    /// By new number, the retention of files with several names: their ctime could not be set any more when they have got another name.
    private final MVMap<Long, Long> retainedLater;
    private final MVMap<Long, Boolean> older;
    private long made, bytes, alreadyThere, withoutCopy;

    /// @param progress is told after each directory
    public TreeWriter(TierDirectory dir, CatalogueTree tree, Consumer<Summary> progress) throws IOException {
        volume = MountedVolume.of(dir.path());
        tier = dir.tier();
        this.tree = tree;
        directories = tree.scratchMap("directories");
        linked = tree.scratchMap("linked");
        retainedLater = tree.scratchMap("retained");
        older = tree.scratchMap("older");
        this.progress = progress;
    }

    @Override
    public void close() {
        volume.close();
    }

    public Summary summary() {
        return new Summary(made, bytes, alreadyThere, withoutCopy);
    }

    /// Paths of the files whose contents no bucket has.
    public void eachLost(Consumer<String> sink) throws IOException {
        volume.having(tier.lost(), ino -> {
            sink.accept(volume.path(ino));
            return true;
        });
    }

    /// Whether contents are missing that the policy would have copied.
    public boolean hasLost(Policy.Copying wanted) throws IOException {
        return volume.having(tier.lost(), ino -> {
            var file = volume.file(ino);
            var path = volume.path(ino);
            return file == null || path == null || !wanted.wants(path, file.size(), file.project());
        });
    }

    /// The volume's root becomes that of the catalogue.
    public void write() throws IOException {
        directories.put(CatalogueTree.ROOT, Volume.ROOT);
        while (!directories.isEmpty()) {
            long old = directories.firstKey(), now = directories.remove(old);
            int fd = volume.open(now, TreeCalls.O_PATH | Libc.O_CLOEXEC);
            if (fd < 0) throw new IOException("a directory disappeared during the restore: stop other writers and run it again");
            try {
                tree.list(old, (name, inode) -> {
                    if (inode != null) write(fd, name, asCopied(inode));
                });
                var inode = tree.inode(old);
                if (inode != null) attributes(TreeCalls.path(fd, new byte[] {'.'}), inode, now);
            } finally {
                Libc.close(fd);
            }
            progress.accept(summary());
        }
        for (Long ino = retainedLater.firstKey(); ino != null; ino = retainedLater.higherKey(ino)) retain(ino, retainedLater.get(ino));
    }

    /// A file that changed after its last copy comes back with the contents of that copy.
    private static CatalogueInode asCopied(CatalogueInode inode) {
        if (inode.getOlderCopy().isEmpty()) return inode;
        var copy = TierCopy.parse(inode.getOlderCopy());
        return inode.toBuilder().setCopy(inode.getOlderCopy()).setSize(copy.size()).setDataVersion(copy.version()).build();
    }

    /// Paths of the files that came back with older contents than they had last.
    public void eachOlder(Consumer<String> sink) throws IOException {
        for (Long ino = older.firstKey(); ino != null; ino = older.higherKey(ino)) sink.accept(volume.path(ino));
    }

    private void write(int dir, String name, CatalogueInode inode) throws IOException {
        byte[] path = TreeCalls.path(dir, Catalogue.bytes(name));
        Long first = linked.get(inode.getIno());
        if (first != null) {
            link(first, path, name, inode);
            return;
        }
        int type = inode.getMode() & Inode.S_IFMT;
        int answer = type == Inode.S_IFLNK ? TreeCalls.symlink(Catalogue.bytes(inode.getTarget()), path) : TreeCalls.make(path, type | 0600 | (type == Inode.S_IFDIR ? 0100 : 0), inode.getDevice());
        if (answer != -TreeCalls.EEXIST) check(answer, "make", name);
        var stat = TreeCalls.stat(path);
        check(-stat.errno(), "look at", name);
        if ((stat.stat().mode() & Inode.S_IFMT) != type) throw new IOException("'" + name + "' exists with another type: rebuild on an empty volume");
        long now = stat.stat().inode();
        if (inode.getNamesCount() > 1) linked.put(inode.getIno(), now);
        if (type == Inode.S_IFDIR) {
            directories.put(inode.getIno(), now);
            if (answer == 0) made++;
            else alreadyThere++;
        } else if (answer == 0 || !isComplete(inode, now)) {
            attributes(path, inode, now);
            made++;
        } else {
            alreadyThere++;
        }
        if (!inode.getOlderCopy().isEmpty()) older.put(now, true);
        bytes += inode.getSize();
        if (inode.getSize() > 0 && inode.getCopy().isEmpty()) withoutCopy++;
    }

    private void link(long ino, byte[] path, String name, CatalogueInode inode) throws IOException {
        int fd = volume.open(ino, TreeCalls.O_PATH | Libc.O_CLOEXEC);
        if (fd < 0) throw new IOException("a file disappeared during the restore: stop other writers and run it again");
        try {
            int answer = TreeCalls.link(fd, path);
            if (answer == -TreeCalls.EEXIST) return;
            check(answer, "link", name);
            // Linking has moved it.
            ask(ino, AdminRequest.newBuilder().setRestore(Restore.newBuilder().setCtimeSec(inode.getCtimeSec()).setCtimeNsec(inode.getCtimeNsec())), name);
        } finally {
            Libc.close(fd);
        }
    }

    private boolean isComplete(CatalogueInode inode, long ino) throws IOException {
        var stat = volume.stat(ino);
        return stat != null && stat.getCtimeSec() == inode.getCtimeSec() && stat.getCtimeNsec() == inode.getCtimeNsec();
    }

    private void attributes(byte[] path, CatalogueInode inode, long ino) throws IOException {
        var name = inode.getNamesCount() == 0 ? "/" : inode.getNames(0).getName();
        check(TreeCalls.owner(path, inode.getUid(), inode.getGid()), "give an owner to", name);
        if ((inode.getMode() & Inode.S_IFMT) != Inode.S_IFLNK) check(TreeCalls.mode(path, inode.getMode() & Inode.PERMISSIONS), "set the mode of", name);
        for (var xattr : inode.getXattrsList())
            check(TreeCalls.setXattr(path, Catalogue.bytes(xattr.getName()), xattr.getValue().toByteArray()), "set " + xattr.getName() + " of", name);
        var contents = Restore.newBuilder();
        var file = (inode.getMode() & Inode.S_IFMT) == Inode.S_IFREG ? volume.stat(ino) : null;
        if (file != null && inode.getDataVersion() > 0 && file.getDataVersion() == 0) {
            ask(ino, AdminRequest.newBuilder().setRestore(contents.setDataVersion(inode.getDataVersion()).setSize(inode.getSize()).setOffline(inode.getSize() > 0)), name);
            // Another look would commit the new version, once for each file.
            file = file.toBuilder().setDataVersion(inode.getDataVersion()).setSize(inode.getSize()).build();
        }
        if (file != null && inode.getSize() > 0) {
            var made = TierFile.of(file);
            volume.note(ino, inode.getCopy().isEmpty() ? tier.restoredWithoutCopy(made) : tier.copied(made, TierCopy.parse(inode.getCopy()), -1));
        }
        check(TreeCalls.times(path, inode.getAtimeSec(), inode.getAtimeNsec(), inode.getMtimeSec(), inode.getMtimeNsec()), "set the times of", name);
        ask(ino, AdminRequest.newBuilder().setRestore(Restore.newBuilder().setProject(inode.getProject())
                .setCrtimeSec(inode.getCrtimeSec()).setCrtimeNsec(inode.getCrtimeNsec()).setCtimeSec(inode.getCtimeSec()).setCtimeNsec(inode.getCtimeNsec())), name);
        if (inode.getRetainedUntil() == 0) return;
        if (inode.getNamesCount() > 1) retainedLater.put(ino, inode.getRetainedUntil());
        else retain(ino, inode.getRetainedUntil());
    }

    private void retain(long ino, long until) throws IOException {
        volume.get(AdminRequest.newBuilder().setSetRetention(SetRetention.newBuilder().setUntil(until).addInos(ino)));
    }

    private void ask(long ino, AdminRequest.Builder request, String name) throws IOException {
        var reply = volume.ask(ino, request);
        if (reply.getErrno() != 0) throw new IOException("cannot restore the attributes of '" + name + "': " + reply.getWhy());
    }

    private static void check(int answer, String what, String name) throws IOException {
        if (answer < 0) throw new IOException("cannot " + what + " '" + name + "': " + Libc.reason(-answer));
    }
}
