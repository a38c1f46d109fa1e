package dev.cairn.tier.store;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.CatalogueInode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Iterator;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.h2.mvstore.MVMap;
import org.h2.mvstore.MVStore;

/// The volume's tree as a [Catalogue] has it. It lies in a file, so it may be larger than the memory.
public final class CatalogueTree implements AutoCloseable {
    public static final long ROOT = 1;
    private static final int CACHE_MIB = 64;

    private final MVStore tree;
    /// The last line of each inode.
    private final MVMap<Long, byte[]> inodes;
    /// Directory and name, and whose name it is.
    private final MVMap<String, Long> names;

    public CatalogueTree(Path scratch) throws IOException {
        var file = Files.createTempFile(scratch, "catalogue", ".tree");
        tree = new MVStore.Builder().fileName(file.toString()).cacheSize(CACHE_MIB).open();
        // It stays open. Without a name it does not outlive a killed process.
        Files.delete(file);
        tree.setVersionsToKeep(0);
        inodes = tree.openMap("inodes");
        names = tree.openMap("names");
    }

    /// @param scratch  a directory with room for it: some hundred bytes for each file
    /// @param progress is told how many objects of how many have been read
    public static CatalogueTree read(Catalogue catalogue, Path scratch, BiConsumer<Integer, Integer> progress) throws IOException {
        return read(catalogue, scratch, progress, Catalogue.Unreadable.FAIL);
    }

    /// Leaves out the objects that are missing or damaged, if `unreadable` returns.
    public static CatalogueTree read(Catalogue catalogue, Path scratch, BiConsumer<Integer, Integer> progress, Catalogue.Unreadable unreadable) throws IOException {
        var tree = new CatalogueTree(scratch);
        try {
            catalogue.readAll(tree, true, progress, unreadable);
            tree.nameAll();
            return tree;
        } catch (IOException | RuntimeException e) {
            tree.close();
            throw e;
        }
    }

    /// A map in the same file, for what else must not depend on the memory.
    public <K, V> MVMap<K, V> scratchMap(String name) {
        return tree.openMap("scratch-" + name);
    }

    /// A cursor would hold on to pages that the file may give up while other maps are written for hours.
    public static <K> Iterable<K> keys(MVMap<K, ?> map) {
        return () -> Stream.iterate(map.firstKey(), Objects::nonNull, map::higherKey).iterator();
    }

    void add(CatalogueInode inode) {
        var known = inodes.get(inode.getIno());
        if (known == null || parse(known).getSeq() <= inode.getSeq()) inodes.put(inode.getIno(), inode.toByteArray());
    }

    private static CatalogueInode parse(byte[] bytes) {
        try {
            return CatalogueInode.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
            throw new UncheckedIOException("the scratch file of the catalogue is damaged", e);
        }
    }

    /// All of them, also those that are gone.
    public Iterator<CatalogueInode> inodes() {
        return Stream.iterate(inodes.firstKey(), Objects::nonNull, inodes::higherKey).map(inodes::get).map(CatalogueTree::parse).iterator();
    }

    private void nameAll() {
        for (var all = inodes(); all.hasNext(); ) {
            var inode = all.next();
            for (var name : inode.getNamesList()) names.put(key(name.getDir(), name.getName()), inode.getIno());
        }
    }

    private static String key(long dir, String name) {
        return "%016x".formatted(dir) + name;
    }

    /// How many inodes have been known, with those that are gone.
    public long size() {
        return inodes.sizeAsLong();
    }

    /// Null when nothing is known of it, or when it is gone.
    public CatalogueInode inode(long ino) {
        var known = inodes.get(ino);
        if (known == null) return null;
        var inode = parse(known);
        return inode.getMode() == 0 ? null : inode;
    }

    public interface Entry {
        void found(String name, CatalogueInode inode) throws IOException;
    }

    /// What is in a directory, by name.
    public void list(long dir, Entry entry) throws IOException {
        var prefix = key(dir, "");
        // No cursor, as in [#keys]: the caller writes to scratch maps meanwhile.
        for (var name = names.ceilingKey(prefix); name != null && name.startsWith(prefix); name = names.higherKey(name))
            entry.found(name.substring(prefix.length()), inode(names.get(name)));
    }

    @Override
    public void close() throws IOException {
        tree.closeImmediately();
    }
}
