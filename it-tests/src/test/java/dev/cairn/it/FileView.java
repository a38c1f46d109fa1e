package dev.cairn.it;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import java.util.stream.LongStream;

/// What calls return of one name. A part is null where they give EIO.
///
/// @param blocks the extents with their checksums, or a link's target. The same blocks have the same bytes
record FileView(long dir, String name, long ino, int type, String attributes, String xattrs, String blocks) {
    /// In the place of bytes that cannot be read.
    static final int EIO = -1;
    static final int OFFLINE = -2;

    private static final int BLOCK = Sizes.BLOCK_BYTES;

    /// Every name of a directory that its listing shows, in a form that is the same in every attempt.
    static List<FileView> list(ReadTx tx, long dir) {
        var listed = new ArrayList<FileView>();
        orNull(() -> {
            Directories.readdir(tx, dir, 2, false, 1000,
                    (ino, type, _, name, _) -> listed.add(new FileView(dir, new String(name, UTF_8), ino, type, null, null, null)));
            return null;
        });
        return listed.stream().map(entry -> entry.look(tx)).toList();
    }

    /// The views of all names that can be reached from these directories, by [#key].
    static Map<String, FileView> walk(LongFunction<List<FileView>> lister, long... tops) {
        var all = new HashMap<String, FileView>();
        var dirs = new ArrayDeque<>(LongStream.of(tops).boxed().toList());
        while (!dirs.isEmpty()) {
            for (FileView view : lister.apply(dirs.poll())) {
                if (all.put(view.key(), view) == null && view.type == Inode.S_IFDIR >>> 12) {
                    dirs.add(view.ino);
                }
            }
        }
        return all;
    }

    String key() {
        return dir + "/" + name;
    }

    private FileView look(ReadTx tx) {
        Inode inode = orNull(() -> Namespace.lookup(tx, dir, name.getBytes(UTF_8)));
        if (inode == null) {
            return this;
        }
        // The size and the links of a directory follow from the names in it.
        String stat = inode.ino + " " + inode.mode + " " + inode.uid + " " + inode.gid + " " + inode.mtimeSec + "." + inode.mtimeNsec + " "
                + inode.retainedUntil + (inode.isDirectory() ? "" : " " + inode.size + " " + inode.nlink + " " + inode.dataVersion);
        return new FileView(dir, name, ino, type, stat, orNull(() -> xattrs(tx, inode)), orNull(() -> blocks(tx, inode)));
    }

    private static String xattrs(ReadTx tx, Inode inode) {
        var all = new TreeMap<String, Integer>();
        for (boolean hidden : inode.xattrs == 0 ? new boolean[0] : new boolean[] {false, true}) {
            for (String each : new String(Xattrs.list(tx, inode.ino, hidden), ISO_8859_1).split("\0")) {
                if (!each.isEmpty()) {
                    all.put(each, Arrays.hashCode(Xattrs.get(tx, inode.ino, each.getBytes(ISO_8859_1))));
                }
            }
        }
        return all.toString();
    }

    private static String blocks(ReadTx tx, Inode inode) {
        if (!inode.isRegular()) {
            return inode.isSymlink() ? new String(Namespace.readlink(tx, inode.ino), UTF_8) : "";
        }
        var text = new StringBuilder();
        FileData.mapExtents(tx, inode.ino, 0, (logical, place, count, unwritten, offline) -> {
            text.append(logical).append('+').append(count).append(offline ? " offline " : " at ").append(place);
            text.append(offline || unwritten ? "" : Arrays.toString(Checksums.get(tx, inode.ino, logical, logical + count)));
            return true;
        });
        return text.toString();
    }

    /// A file's bytes, with [#EIO] and [#OFFLINE] where there are none.
    static int[] bytes(ReadTx tx, long ino) {
        int[] bytes = new int[(int) Attributes.get(tx, ino).size];
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment block = arena.allocate(BLOCK, BLOCK);
            for (int at = 0; at < bytes.length; at += BLOCK) {
                int end = Math.min(bytes.length, at + BLOCK);
                var plan = new DataPlan();
                try {
                    FileData.planRead(tx, ino, at, BLOCK, plan);
                    DataIo.read(plan, block);
                    for (int i = at; i < end; i++) {
                        bytes[i] = Byte.toUnsignedInt(block.get(ValueLayout.JAVA_BYTE, i - at));
                    }
                } catch (Offline _) {
                    Arrays.fill(bytes, at, end, OFFLINE);
                } catch (Errno.Failure | DeviceException _) {
                    Arrays.fill(bytes, at, end, EIO);
                }
            }
        }
        return bytes;
    }

    private static <T> T orNull(Supplier<T> call) {
        try {
            return call.get();
        } catch (Errno.Failure failure) {
            if (failure.errno() != Errno.EIO) {
                throw failure;
            }
            return null;
        }
    }
}
