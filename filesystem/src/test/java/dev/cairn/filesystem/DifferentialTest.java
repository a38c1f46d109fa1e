package dev.cairn.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.cairn.block.Formats;
import dev.cairn.block.TestSeeds;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.names.RemovedNames;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.transaction.Errno;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Random calls against the volume and against a model made of maps and byte arrays: the same answers, the same errors, the
/// same tree in the end, and every index agrees with it.
class DifferentialTest {
    private static final int FILE_MAX = 120_000;

    /// An inode of the model.
    private static final class Node {
        final long ino;
        final int type;
        final LinkedHashMap<String, Node> names = new LinkedHashMap<>();
        byte[] contents = new byte[0];
        String target;
        final Map<String, byte[]> xattrs = new TreeMap<>();
        int links;
        long project;
        Node parent;

        Node(long ino, int type) {
            this.ino = ino;
            this.type = type;
        }

        boolean directory() {
            return type == Inode.S_IFDIR;
        }
    }

    private SplittableRandom random;
    private MemoryVolume volume;
    private Node root;
    private List<Node> all;
    private final List<Node> orphans = new ArrayList<>();
    /// By inode and data_version.
    private final Map<List<Long>, byte[]> archive = new HashMap<>();

    static IntStream seeds() {
        return TestSeeds.chosenOr(1, Boolean.getBoolean("cairn.long") ? 60 : 15);
    }

    @Tag("simulation")
    @ParameterizedTest
    @MethodSource("seeds")
    void a_volume_is_what_a_model_of_maps_and_arrays_is(int seed) {
        random = new SplittableRandom(seed);
        volume = new MemoryVolume(seed % 4 == 0 ? 150 : 4000, seed);
        volume.notReady = seed % 3 == 0 ? 60 : 0;
        volume.collide = seed % 2 == 0;
        volume.fragmentMax = seed % 5 == 0 ? 3 : 1000;
        volume.format = seed % 7 == 0 ? Formats.V2 : Formats.NEWEST;
        volume.archive = this::stage;
        root = new Node(1, Inode.S_IFDIR);
        root.parent = root;
        all = new ArrayList<>(List.of(root));
        int free = volume.free();
        for (int step = 0; step < 800; step++) {
            step();
            if (step % 100 == 99) compare();
        }
        compare();
        // Everything goes: every block and every item comes back.
        wipe(root);
        for (var name : root.xattrs.keySet()) volume.doing(tx -> Xattrs.remove(tx, 1, bytes(name), volume.now()));
        deleteOrphans();
        volume.commit();
        Checker.check(volume);
        assertEquals(free, volume.free());
        while (volume.calling(tx -> RemovedNames.forget(tx, tx.horizon()))) {}
        volume.items.keySet().removeIf(key -> key.zone() == Keys.ZONE_GAP);
        assertEquals(2, volume.items.size(), () -> "left: " + volume.items.keySet());
    }

    private Node any() {
        return all.get(random.nextInt(all.size()));
    }

    private Node directory() {
        for (int i = 0; i < 20; i++) {
            var node = any();
            if (node.directory()) return node;
        }
        return root;
    }

    private Node file() {
        for (int i = 0; i < 50; i++) {
            var node = any();
            if (node.type == Inode.S_IFREG) return node;
        }
        return null;
    }

    private String name() {
        return "n" + random.nextInt(12);
    }

    private static byte[] bytes(String name) {
        return name.getBytes(StandardCharsets.UTF_8);
    }

    // The model's answer is null or an errno; the volume must have the same.
    private <T> T same(Errno expected, Supplier<T> call) {
        try {
            T result = call.get();
            assertEquals(null, expected);
            return result;
        } catch (Errno.Failure failure) {
            assertEquals(expected, failure.errno());
            return null;
        }
    }

    private void step() {
        switch (random.nextInt(27)) {
            case 0, 1, 2 -> make(Inode.S_IFREG);
            case 3 -> make(Inode.S_IFDIR);
            case 4 -> make(Inode.S_IFLNK);
            case 5 -> link();
            case 6, 7 -> remove(false);
            case 8 -> remove(true);
            case 9, 10 -> rename();
            case 11, 12, 13, 14 -> write();
            case 15, 16 -> truncate();
            case 17 -> fallocate();
            case 18, 19 -> xattr();
            case 20 -> deleteOrphans();
            case 21 -> copy();
            case 23 -> {
                var node = any();
                node.project = random.nextInt(3);
                volume.doing(tx -> Attributes.setProject(tx, new long[] {node.ino}, node.project));
            }
            case 22 -> volume.setattr(any().ino, SetAttr.NONE.uid(random.nextInt(3)).gid(random.nextInt(3)));
            // Where it is narrow nothing could be brought back.
            case 24, 25 -> {
                if (volume.blocks > 1000) release();
            }
            default -> volume.commit();
        }
    }

    private Errno livingDirectory(Node dir) {
        if (!dir.directory()) return Errno.ENOTDIR;
        return dir.links == 0 && dir != root ? Errno.ENOENT : null;
    }

    private void make(int type) {
        var dir = random.nextInt(8) == 0 ? any() : directory();
        String name = name();
        var expected = livingDirectory(dir);
        if (expected == null && dir.names.containsKey(name)) expected = Errno.EEXIST;
        var inode = same(expected, () -> volume.calling(tx -> switch (type) {
            case Inode.S_IFREG -> Namespace.create(tx, dir.ino, bytes(name), 0644, Creator.ROOT, volume.now());
            case Inode.S_IFDIR -> Namespace.mkdir(tx, dir.ino, bytes(name), 0755, Creator.ROOT, volume.now());
            default -> Namespace.symlink(tx, dir.ino, bytes(name), bytes("to " + name), Creator.ROOT, volume.now());
        }));
        if (inode == null) return;
        var node = new Node(inode.ino, type);
        node.links = 1;
        node.parent = dir;
        node.project = dir.project;
        node.target = "to " + name;
        dir.names.put(name, node);
        all.add(node);
    }

    private void link() {
        var node = any();
        var dir = directory();
        String name = name();
        var expected = livingDirectory(dir);
        if (expected == null && node.directory()) expected = Errno.EPERM;
        if (expected == null && node.links == 0) expected = Errno.ENOENT;
        if (expected == null && dir.names.containsKey(name)) expected = Errno.EEXIST;
        if (expected == null && node.project != dir.project) expected = Errno.EXDEV;
        if (same(expected, () -> volume.calling(tx -> Namespace.link(tx, node.ino, dir.ino, bytes(name), volume.now()))) == null) return;
        node.links++;
        dir.names.put(name, node);
    }

    private void remove(boolean directory) {
        var dir = directory();
        String name = name();
        var node = dir.names.get(name);
        var expected = node == null ? Errno.ENOENT : directory && !node.directory() ? Errno.ENOTDIR
                : !directory && node.directory() ? Errno.EISDIR
                : directory && !node.names.isEmpty() ? Errno.ENOTEMPTY : null;
        same(expected, () -> volume.calling(tx -> directory ? Namespace.rmdir(tx, dir.ino, bytes(name), volume.now())
                : Namespace.unlink(tx, dir.ino, bytes(name), volume.now())));
        if (expected != null) return;
        dir.names.remove(name);
        dropped(node);
    }

    private void dropped(Node node) {
        if (--node.links > 0) return;
        // Half of them stay open for a while, and in use.
        orphans.add(node);
    }

    private boolean within(Node dir, Node ancestor) {
        for (; ; dir = dir.parent) {
            if (dir == ancestor) return true;
            if (dir == root || dir.links == 0) return false;
        }
    }

    private void rename() {
        var from = directory();
        var to = random.nextBoolean() ? from : directory();
        String fromName = name(), toName = name();
        int flags = random.nextInt(4) == 0 ? new int[] {1, 2, 4, 5}[random.nextInt(4)] : 0;
        boolean exchange = flags == Flags.RENAME_EXCHANGE, whiteout = (flags & Flags.RENAME_WHITEOUT) != 0;
        var moved = from.names.get(fromName);
        var other = to.names.get(toName);
        Errno expected = null;
        if (moved == null || to != root && to.links == 0 || exchange && other == null) expected = Errno.ENOENT;
        else if ((flags & Flags.RENAME_NOREPLACE) != 0 && other != null) expected = Errno.EEXIST;
        else if (moved != other) {
            if (from != to && moved.directory() && within(to, moved)) expected = Errno.EINVAL;
            else if (from != to && exchange && other.directory() && within(from, other)) expected = Errno.EINVAL;
            else if (staysInProject(from, to, moved) || exchange && staysInProject(to, from, other)) expected = Errno.EXDEV;
            else if (other != null && !exchange) {
                if (moved.directory() && !other.directory()) expected = Errno.ENOTDIR;
                else if (!moved.directory() && other.directory()) expected = Errno.EISDIR;
                else if (!other.names.isEmpty()) expected = Errno.ENOTEMPTY;
            }
        }
        same(expected, () -> volume.calling(tx -> Namespace.rename(tx, from.ino, bytes(fromName), to.ino, bytes(toName), flags,
                Creator.ROOT, volume.now())));
        if (expected != null || moved == other) return;
        // A name that is there keeps its place whatever it comes to name, and so does an entry whatever it comes to be named.
        if (from == to && other == null && !whiteout) {
            renameInPlace(from, fromName, toName);
            return;
        }
        to.names.put(toName, moved);
        moved.parent = to;
        if (from.project != to.project) moved.project = to.project;
        if (exchange) {
            if (from.project != to.project) other.project = from.project;
            from.names.put(fromName, other);
            other.parent = from;
            return;
        }
        if (whiteout) leaveWhiteout(from, fromName);
        else from.names.remove(fromName);
        if (other != null) dropped(other);
    }

    private static boolean staysInProject(Node from, Node to, Node moved) {
        return from.project != to.project && moved.project != to.project && (moved.directory() ? !moved.names.isEmpty() : moved.links > 1);
    }

    private void leaveWhiteout(Node dir, String name) {
        var inode = volume.calling(tx -> Namespace.lookup(tx, dir.ino, bytes(name)));
        assertEquals(Inode.S_IFCHR, inode.mode);
        assertEquals(0, inode.rdev);
        var node = new Node(inode.ino, Inode.S_IFCHR);
        node.links = 1;
        node.parent = dir;
        node.project = dir.project;
        dir.names.put(name, node);
        all.add(node);
    }

    private static void renameInPlace(Node dir, String fromName, String toName) {
        var before = new LinkedHashMap<>(dir.names);
        dir.names.clear();
        before.forEach((name, node) -> dir.names.put(name.equals(fromName) ? toName : name, node));
    }

    private void write() {
        var node = file();
        if (node == null) return;
        int offset = random.nextInt(3) == 0 ? node.contents.length : random.nextInt(FILE_MAX);
        if (random.nextInt(3) == 0) offset = offset / 4096 * 4096;
        var data = new byte[1 + random.nextInt(random.nextBoolean() ? 300 : 20_000)];
        for (int i = 0; i < data.length; i++) data[i] = (byte) (random.nextInt(255) + 1);
        long version = volume.inode(node.ino).dataVersion;
        try {
            int done = 0;
            while (done < data.length) {
                int written = (int) volume.write(node.ino, offset + done, Arrays.copyOfRange(data, done, data.length));
                int end = offset + done + written;
                if (end > node.contents.length) node.contents = Arrays.copyOf(node.contents, end);
                System.arraycopy(data, done, node.contents, offset + done, written);
                done += written;
            }
            assertEquals(true, volume.inode(node.ino).dataVersion > version);
        } catch (Errno.Failure failure) {
            assertEquals(Errno.ENOSPC, failure.errno());
            assertEquals(true, volume.free() < 2, "a write needs one block for itself, and at most one to settle left-overs");
        }
    }

    private void truncate() {
        var node = file();
        if (node == null) return;
        int size = random.nextInt(FILE_MAX);
        volume.setattr(node.ino, SetAttr.NONE.size(size));
        node.contents = Arrays.copyOf(node.contents, size);
    }

    private void fallocate() {
        var node = file();
        if (node == null) return;
        int offset = random.nextInt(FILE_MAX), length = 1 + random.nextInt(40_000);
        int mode = switch (random.nextInt(5)) {
            case 0 -> 0;
            case 1 -> Flags.FALLOC_KEEP_SIZE;
            case 2 -> Flags.FALLOC_ZERO_RANGE;
            case 3 -> Flags.FALLOC_ZERO_RANGE | Flags.FALLOC_KEEP_SIZE;
            default -> Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE;
        };
        try {
            volume.fallocate(node.ino, mode, offset, length);
        } catch (Errno.Failure failure) {
            assertEquals(Errno.ENOSPC, failure.errno());
            // Zeros at both ends of a range are one write, which needs a new block for each end.
            boolean twoEnds = (mode & ~Flags.FALLOC_KEEP_SIZE) != 0 && offset % 4096 != 0 && (offset + length) % 4096 != 0
                    && offset + length < node.contents.length;
            assertEquals(true, volume.free() < (twoEnds ? 2 : 1), "free: " + volume.free());
            // Not atomic: what was done of it is found out by looking.
            node.contents = volume.read(node.ino, 0, 1 << 20);
            return;
        }
        int end = offset + length;
        if ((mode & Flags.FALLOC_KEEP_SIZE) == 0 && end > node.contents.length)
            node.contents = Arrays.copyOf(node.contents, end);
        if ((mode & ~Flags.FALLOC_KEEP_SIZE) != 0 && offset < node.contents.length)
            Arrays.fill(node.contents, offset, Math.min(end, node.contents.length), (byte) 0);
    }

    private void copy() {
        var from = file();
        var to = file();
        if (from == null || from == to) return;
        int fromAt = random.nextInt(FILE_MAX), toAt = random.nextInt(FILE_MAX), length = random.nextInt(60_000);
        if (random.nextBoolean()) {
            fromAt = fromAt / 4096 * 4096;
            toAt = toAt / 4096 * 4096;
        }
        int expected = Math.clamp(from.contents.length - fromAt, 0, length);
        try {
            assertEquals(expected, volume.copy(from.ino, fromAt, to.ino, toAt, length));
        } catch (Errno.Failure failure) {
            assertEquals(Errno.ENOSPC, failure.errno());
            assertEquals(true, volume.free() < 2, "a copy writes, or zeroes both ends of a hole, and either may need two blocks at once");
            to.contents = volume.read(to.ino, 0, 1 << 20);
            return;
        }
        if (expected == 0) return;
        if (toAt + expected > to.contents.length) to.contents = Arrays.copyOf(to.contents, toAt + expected);
        System.arraycopy(from.contents, fromAt, to.contents, toAt, expected);
    }

    private void release() {
        var node = file();
        if (node == null) return;
        var before = volume.inode(node.ino);
        long version = before.dataVersion;
        int offset = random.nextInt(3) == 0 ? 0 : random.nextInt(FILE_MAX) / 4096 * 4096;
        int length = random.nextInt(3) == 0 ? Math.max(0, node.contents.length - offset) : random.nextInt(FILE_MAX) / 4096 * 4096;
        assertEquals(Errno.ESTALE, assertThrows(Errno.Failure.class, () -> volume.release(node.ino, version - 1, offset, Math.max(4096, length))).errno());
        archive.put(List.of(node.ino, version), node.contents.clone());
        volume.release(node.ino, version, offset, length);
        unchanged(before);
        if (offset != 0 || length < node.contents.length) return;
        assertEquals(0, volume.inode(node.ino).onlineBlocks);
        assertEquals(before.onlineBlocks + before.offlineBlocks, volume.inode(node.ino).offlineBlocks);
    }

    /// Somebody needs it: exactly that is brought back, or more.
    private void stage(Offline lacking) {
        var before = volume.inode(lacking.ino);
        byte[] contents = archive.get(List.of(lacking.ino, lacking.version));
        long first = Math.max(0, lacking.block - random.nextInt(4)), end = lacking.block + lacking.count + random.nextInt(4);
        try {
            stage(lacking, contents, first, end);
        } catch (Errno.Failure other) {
            // Beside it there is something of another version, or the file has become longer.
            assertThat(other.errno()).isIn(Errno.ESTALE, Errno.EINVAL);
            stage(lacking, contents, lacking.block, lacking.block + lacking.count);
        }
        unchanged(before);
    }

    private void stage(Offline lacking, byte[] contents, long first, long end) {
        volume.stage(lacking.ino, lacking.version, first * 4096, Arrays.copyOfRange(contents, (int) first * 4096, (int) Math.min(end * 4096, contents.length)));
    }

    private void unchanged(Inode before) {
        var now = volume.inode(before.ino);
        assertEquals(List.of(before.size, before.dataVersion, before.dataSeq, before.mtimeSec, before.mtimeNsec, before.ctimeSec, before.ctimeNsec),
                List.of(now.size, now.dataVersion, now.dataSeq, now.mtimeSec, now.mtimeNsec, now.ctimeSec, now.ctimeNsec));
    }

    private void xattr() {
        var node = any();
        String name = "user.x" + random.nextInt(6);
        if (random.nextInt(3) == 0) {
            var expected = node.xattrs.containsKey(name) ? null : Errno.ENODATA;
            same(expected, () -> {
                volume.doing(tx -> Xattrs.remove(tx, node.ino, bytes(name), volume.now()));
                return null;
            });
            node.xattrs.remove(name);
            return;
        }
        var value = new byte[random.nextInt(4) == 0 ? random.nextInt(65_536) : random.nextInt(100)];
        for (int i = 0; i < value.length; i++) value[i] = (byte) random.nextInt(256);
        int flags = random.nextInt(3);
        boolean there = node.xattrs.containsKey(name);
        var expected = flags == 1 && there ? Errno.EEXIST : flags == 2 && !there ? Errno.ENODATA : null;
        same(expected, () -> {
            volume.doing(tx -> Xattrs.set(tx, node.ino, bytes(name), value, flags, false, volume.now()));
            return null;
        });
        if (expected == null) node.xattrs.put(name, value);
    }

    private void deleteOrphans() {
        if (random.nextBoolean()) {
            long[] some = orphans.stream().filter(_ -> random.nextInt(3) > 0).mapToLong(node -> node.ino).toArray();
            volume.calling(tx -> Orphans.deleteSmall(tx, some));
        }
        for (long ino = 0; (ino = next(ino)) != 0; ) {
            long orphan = ino;
            for (long from = 0; from != Outcome.STEPS_DONE; ) {
                long at = from;
                from = volume.calling(tx -> Orphans.deleteStep(tx, orphan, at));
            }
        }
        all.removeAll(orphans);
        orphans.clear();
        volume.commit();
    }

    private long next(long after) {
        return volume.calling(tx -> Orphans.next(tx, after));
    }

    private void wipe(Node dir) {
        for (var name : List.copyOf(dir.names.keySet())) {
            var node = dir.names.get(name);
            if (node.directory()) wipe(node);
            volume.calling(tx -> node.directory() ? Namespace.rmdir(tx, dir.ino, bytes(name), volume.now())
                    : Namespace.unlink(tx, dir.ino, bytes(name), volume.now()));
        }
    }

    // ---- comparing

    private void compare() {
        Checker.check(volume);
        var orphansFound = new TreeSet<Long>();
        for (long ino = 0; (ino = next(ino)) != 0; ) orphansFound.add(ino);
        var orphansExpected = new TreeSet<Long>();
        orphans.forEach(node -> orphansExpected.add(node.ino));
        assertEquals(orphansExpected, orphansFound);
        for (var node : all) compare(node);
        paths();
        walk();
    }

    private void compare(Node node) {
        var inode = volume.inode(node.ino);
        assertEquals(node.type, inode.mode & Inode.S_IFMT);
        assertEquals(node.project, inode.project);
        switch (node.type) {
            case Inode.S_IFREG -> {
                assertEquals(node.contents.length, inode.size);
                assertEquals(node.links, inode.nlink);
                assertArrayEquals(node.contents, volume.read(node.ino, 0, 1 << 20), "contents of " + node.ino);
                seek(node);
            }
            case Inode.S_IFDIR -> {
                if (node != root && node.links == 0) break;
                list(node);
                var parent = volume.calling(tx -> Namespace.lookup(tx, node.ino, bytes("..")));
                assertEquals(node.parent.ino, parent.ino);
                for (int i = 0; i < 12; i++) {
                    String name = "n" + i;
                    var expected = node.names.get(name);
                    var found = same(expected == null ? Errno.ENOENT : null,
                            () -> volume.calling(tx -> Namespace.lookup(tx, node.ino, bytes(name))));
                    if (expected != null) assertEquals(expected.ino, found.ino);
                }
            }
            case Inode.S_IFCHR -> assertEquals(node.links, inode.nlink);
            default -> assertEquals(node.target,
                    new String(volume.calling(tx -> Namespace.readlink(tx, node.ino)), StandardCharsets.UTF_8));
        }
        var names = new TreeSet<String>();
        byte[] list = volume.calling(tx -> Xattrs.list(tx, node.ino, false));
        for (var name : new String(list).split("\0"))
            if (!name.isEmpty()) names.add(name);
        assertEquals(node.xattrs.keySet(), names);
        node.xattrs.forEach((name, value) -> assertArrayEquals(value,
                volume.calling(tx -> Xattrs.get(tx, node.ino, bytes(name)))));
    }

    // Bytes that are not zero must never be in what SEEK_HOLE and SEEK_DATA call a hole.
    private void seek(Node node) {
        long at = 0;
        while (at < node.contents.length) {
            long from = at;
            long data;
            try {
                data = volume.calling(tx -> FileData.lseek(tx, node.ino, from, Flags.SEEK_DATA));
            } catch (Errno.Failure failure) {
                assertEquals(Errno.ENXIO, failure.errno());
                data = node.contents.length;
            }
            for (long i = at; i < data; i++) assertEquals(0, node.contents[(int) i], "data in a hole");
            if (data == node.contents.length) break;
            long dataAt = data;
            at = volume.calling(tx -> FileData.lseek(tx, node.ino, dataAt, Flags.SEEK_HOLE));
            assertEquals(true, at > data);
        }
    }

    // In creation order, a few at a time, going on from the last cookie.
    private void list(Node node) {
        var found = new ArrayList<String>();
        boolean plus = random.nextBoolean();
        long[] after = {0};
        for (boolean more = true; more; ) {
            var part = new ArrayList<String>();
            int room = 1 + random.nextInt(5);
            long[] last = {after[0]};
            volume.doing(tx -> {
                part.clear();
                Directories.readdir(tx, node.ino, after[0], plus, 3, (ino, type, cookie, name, inode) -> {
                    if (part.size() == room) return false;
                    part.add(new String(name) + "=" + ino);
                    if (plus && cookie > 2) assertEquals(ino, inode.ino);
                    last[0] = cookie;
                    return true;
                });
            });
            after[0] = last[0];
            found.addAll(part);
            more = !part.isEmpty();
        }
        var expected = new ArrayList<String>(List.of(".=" + node.ino, "..=" + node.parent.ino));
        node.names.forEach((name, child) -> expected.add(name + "=" + child.ino));
        assertEquals(expected, found);
    }

    private void paths() {
        var expected = new IdentityHashMap<Node, TreeSet<String>>();
        collect(root, "", expected);
        for (var node : all) {
            if (node == root) continue;
            var found = new TreeSet<String>();
            long[] after = {0, 0};
            while (true) {
                var path = volume.calling(tx -> Indexes.path(tx, node.ino, after[0], after[1]));
                if (path == null) break;
                found.add(new String(path.bytes()));
                after[0] = path.dir();
                after[1] = path.pos();
            }
            assertEquals(expected.getOrDefault(node, new TreeSet<>()), found);
        }
    }

    private void collect(Node dir, String prefix, Map<Node, TreeSet<String>> into) {
        dir.names.forEach((name, node) -> {
            into.computeIfAbsent(node, _ -> new TreeSet<>()).add(prefix + name);
            if (node.directory()) collect(node, prefix + name + "/", into);
        });
    }

    private void walk() {
        volume.commit();
        for (boolean data : new boolean[] {false, true}) {
            var found = new HashMap<Long, Long>();
            volume.doing(tx -> {
                found.clear();
                long[] before = {0};
                Indexes.walk(tx, data, new Indexes.Change(0, 0), new Indexes.Change(-1, -1), change -> {
                    assertEquals(null, found.put(change.ino(), change.seq()));
                    assertEquals(true, change.seq() >= before[0]);
                    before[0] = change.seq();
                    return true;
                });
            });
            var expected = new HashMap<Long, Long>();
            for (var node : all) {
                var inode = volume.inode(node.ino);
                if (!data) expected.put(node.ino, inode.metaSeq);
                else if (inode.isRegular()) expected.put(node.ino, inode.dataSeq);
            }
            assertEquals(expected, found);
        }
    }
}
