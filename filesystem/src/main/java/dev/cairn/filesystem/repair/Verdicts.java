package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.NameHash;
import dev.cairn.filesystem.Paths;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/// Collects the report of a repair. A key has the inode, the verdict, a hash of the text, and the directory that the text names.
final class Verdicts {
    /// Stands for the path of a directory, which is known only when all names have been mended.
    static final String DIRECTORY = "\0";

    private static final int LINKS_NAMED_MAX = 100;
    private static final byte TEXT = 1;
    private static final byte LAST_PATH = 2;

    private final SortedStore store;
    private boolean namesChanged;

    Verdicts(SortedStore store) {
        this.store = store;
    }

    void add(long ino, Verdict verdict, String text) {
        add(ino, verdict, text, 0);
    }

    /// @param dir what [#DIRECTORY] stands for
    void add(long ino, Verdict verdict, String text, long dir) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        store.put(new Key(TEXT, ino, (byte) verdict.ordinal(), NameHash.of(bytes), dir), bytes);
        namesChanged |= verdict == Verdict.NAME_LOST || verdict == Verdict.REMOVED;
    }

    /// Remembers the path of a file that is about to lose its names.
    void keepPath(Items items, long ino) {
        byte[] path = pathOf(items, ino);
        if (path != null) {
            store.put(new Key(LAST_PATH, ino, (byte) 0, 0, 0), path);
        }
    }

    boolean namesChanged() {
        return namesChanged;
    }

    /// Null when nothing has been said of the inode.
    Verdict worst(long ino) {
        Verdict worst = null;
        for (Cursor said = Range.ofInode(TEXT, ino).in(new StoredItems(store)); said.next(); ) {
            worst = Verdict.values()[said.key().type()];
        }
        return worst;
    }

    void forEach(Items items, Consumer<AffectedFile> visitor) {
        Key key = store.ceiling(Key.MIN);
        while (key != null && key.zone() == TEXT) {
            long ino = key.first();
            var details = new ArrayList<String>();
            Verdict worst = worst(ino);
            Range.ofInode(TEXT, ino).forEach(store, said -> {
                if (worst != Verdict.REMOVED || said.type() == worst.ordinal()) {
                    details.addFirst(text(items, said));
                }
            });
            pathsOf(items, ino).stream().skip(1).forEach(link -> details.add("it is also /" + new String(link, StandardCharsets.UTF_8)));
            byte[] path = pathOf(items, ino);
            visitor.accept(new AffectedFile(ino, path != null ? path : store.get(new Key(LAST_PATH, ino, (byte) 0, 0, 0)), worst,
                    details));
            key = store.ceiling(Range.ofInode(TEXT, ino).last());
        }
    }

    private String text(Items items, Key key) {
        String text = new String(store.get(key), StandardCharsets.UTF_8);
        if (key.third() == 0) {
            return text;
        }
        byte[] path = pathOf(items, key.third());
        return text.replace(DIRECTORY, path == null ? "directory " + key.third() : "/" + new String(path, StandardCharsets.UTF_8));
    }

    private static byte[] pathOf(Items items, long ino) {
        return pathsOf(items, ino).stream().findFirst().orElse(null);
    }

    private static List<byte[]> pathsOf(Items items, long ino) {
        if (ino == Inode.ROOT_INO) {
            return List.of(new byte[0]);
        }
        var found = new ArrayList<byte[]>();
        var paths = new Paths(items, Inode.ROOT_INO, _ -> {});
        Cursor names = Range.ofType(ino, Keys.BACKREF).in(items);
        try {
            while (found.size() < LINKS_NAMED_MAX && names.next()) {
                Optional.ofNullable(paths.of(names.key().second(), Entry.decode(ino, names.value(), -1).name())).ifPresent(found::add);
            }
            return Collections.unmodifiableList(found);
        } catch (Errno.Failure _) {
            // A cycle that a later round cuts.
            return Collections.unmodifiableList(found);
        }
    }
}
