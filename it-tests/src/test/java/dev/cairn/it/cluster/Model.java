package dev.cairn.it.cluster;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiPredicate;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;

/// What the volume has to look like: every call that has been made, in the order in which they took effect. A mount that dies
/// takes back what it had not committed, and nobody else can have seen that.
final class Model {
    /// What a call says: an errno's name, or what it has found.
    interface Call {
        String apply(Model model);
    }

    private record Done(long rid, long transaction, String what, Call call, String answer, long beganNanos, long endedNanos,
            boolean changed) {}

    private record Write(long ino, long block, long count, long number) implements Call {
        @Override
        public String apply(Model model) {
            var node = model.node(ino);
            for (long n = block; n < block + count; n++) {
                node.blocks.put(n, number);
            }
            node.size = Math.max(node.size, (block + count) * Sizes.BLOCK_BYTES);
            return "written";
        }
    }

    static final class Node {
        final long ino;
        final boolean directory;
        int links;
        final TreeMap<String, Node> names = new TreeMap<>();
        Node parent;
        /// By block, the number that was written last.
        final TreeMap<Long, Long> blocks = new TreeMap<>();
        long size;
        /// The numbers in its extended attributes.
        final TreeMap<String, Long> tags = new TreeMap<>();

        Node(long ino, boolean directory) {
            this.ino = ino;
            this.directory = directory;
        }
    }

    private TreeMap<Long, Node> nodes = new TreeMap<>();
    private final List<Done> history = new ArrayList<>();
    /// The contents, by inode number and data_version.
    private final Map<List<Long>, List<Long>> versions = new HashMap<>();

    private final LongSupplier clock;
    /// Whether the latest call has changed anything.
    private boolean changed;

    Model(LongSupplier clock) {
        this.clock = clock;
        clear();
    }

    private void clear() {
        nodes = new TreeMap<>();
        var root = new Node(Inode.ROOT_INO, true);
        root.links = 1;
        nodes.put(root.ino, root);
    }

    /// A call has taken effect.
    void done(long rid, long transaction, String what, Call call, String answer) {
        done(rid, transaction, what, call, answer, clock.getAsLong());
    }

    /// For a write, which begins with its plan.
    void done(long rid, long transaction, String what, Call call, String answer, long beganNanos) {
        changed = transaction != 0;
        var expected = call.apply(this);
        if (!expected.equals(answer))
            throw new AssertionError("%s by %x in %d: %s, but it should be %s".formatted(what, rid, transaction, answer, expected));
        history.add(new Done(rid, transaction, what, call, answer, beganNanos, clock.getAsLong(), changed));
    }

    /// The tree that a snapshot of the committed changes has. Fails unless they are those of one moment: no change that is left out
    /// may have ended before `notBeforeNanos`, or before a change began that is in.
    ///
    /// @param excused mounts whose uncommitted changes may be missing
    TreeMap<String, String> treeOfOneMoment(BiPredicate<Long, Long> isCommitted, LongPredicate excused, long notBeforeNanos) {
        var snapshot = new Model(clock);
        long lastBegin = notBeforeNanos;
        Done firstMissing = null;
        for (var done : history) {
            if (isCommitted.test(done.rid, done.transaction)) {
                done.call.apply(snapshot);
                lastBegin = Math.max(lastBegin, done.beganNanos);
            } else if (done.changed && firstMissing == null && !excused.test(done.rid)) firstMissing = done;
        }
        if (firstMissing != null && firstMissing.endedNanos < lastBegin)
            throw new AssertionError("a snapshot reaches to %.6f, but lacks %s by %x, which ended at %.6f"
                    .formatted(lastBegin / 1e9, firstMissing.what, firstMissing.rid, firstMissing.endedNanos / 1e9));
        return snapshot.tree();
    }

    /// The mount is gone, and so is everything that was not committed.
    void lost(long rid, TreeSet<Long> committed) {
        var lost = history.stream().filter(done -> done.rid == rid && !committed.contains(done.transaction)).toList();
        history.removeAll(lost);
        clear();
        for (var done : history) {
            var now = done.call.apply(this);
            if (!now.equals(done.answer))
                throw new AssertionError("%s by %x in %d was answered %s, which only what %x had not committed explains: without it, %s"
                        .formatted(done.what, done.rid, done.transaction, done.answer, rid, now));
        }
    }

    /// A program has been told a file's data_version. No loss takes that back.
    void versionSeen(long ino, long version, List<Long> contents) {
        var before = versions.putIfAbsent(List.of(ino, version), contents);
        if (before != null && !before.equals(contents))
            throw new AssertionError("data_version %d of inode %d named %s, and now names %s".formatted(version, ino, before, contents));
    }

    // ---- what calls do

    private Node node(long ino) {
        var node = nodes.get(ino);
        if (node == null) throw new AssertionError("no inode " + ino);
        return node;
    }

    private static String error(Errno errno) {
        return errno.name();
    }

    static Call make(long dir, String name, boolean directory, long ino) {
        return model -> {
            var in = model.node(dir);
            if (in.links == 0) return error(Errno.ENOENT);
            if (in.names.containsKey(name)) return error(Errno.EEXIST);
            var node = new Node(ino, directory);
            node.links = 1;
            node.parent = in;
            model.nodes.put(ino, node);
            in.names.put(name, node);
            return "made";
        };
    }

    static Call lookup(long dir, String name) {
        return model -> {
            var found = model.node(dir).names.get(name);
            return found == null ? error(Errno.ENOENT) : String.valueOf(found.ino);
        };
    }

    static Call link(long ino, long dir, String name) {
        return model -> {
            var in = model.node(dir);
            var node = model.node(ino);
            if (in.links == 0) return error(Errno.ENOENT);
            if (node.directory) return error(Errno.EPERM);
            if (node.links == 0) return error(Errno.ENOENT);
            if (in.names.containsKey(name)) return error(Errno.EEXIST);
            in.names.put(name, node);
            node.links++;
            return "linked";
        };
    }

    static Call remove(long dir, String name, boolean directory) {
        return model -> {
            var in = model.node(dir);
            var node = in.names.get(name);
            if (node == null) return error(Errno.ENOENT);
            if (directory && !node.directory) return error(Errno.ENOTDIR);
            if (!directory && node.directory) return error(Errno.EISDIR);
            if (!node.names.isEmpty()) return error(Errno.ENOTEMPTY);
            in.names.remove(name);
            node.links--;
            return "removed " + node.ino + " " + node.links;
        };
    }

    static Call rename(long fromDir, String from, long toDir, String to) {
        return model -> {
            var source = model.node(fromDir);
            var target = model.node(toDir);
            var node = source.names.get(from);
            if (node == null) return error(Errno.ENOENT);
            var other = target.names.get(to);
            if (target.links == 0) return error(Errno.ENOENT);
            if (other == node) {
                model.changed = false;
                return "renamed";
            }
            if (node.directory && source != target)
                for (var up = target; up != null; up = up.parent) if (up == node) return error(Errno.EINVAL);
            if (other != null) {
                if (node.directory && !other.directory) return error(Errno.ENOTDIR);
                if (!node.directory && other.directory) return error(Errno.EISDIR);
                if (!other.names.isEmpty()) return error(Errno.ENOTEMPTY);
                other.links--;
            }
            source.names.remove(from);
            target.names.put(to, node);
            if (node.directory) node.parent = target;
            return other == null ? "renamed" : "renamed over " + other.ino + " " + other.links;
        };
    }

    static Call list(long dir) {
        return model -> model.node(dir).names.keySet().toString();
    }

    static Call attributes(long ino) {
        return model -> {
            var node = model.node(ino);
            return node.directory ? "directory of " + node.names.size() : "%d links, %d bytes".formatted(node.links, node.size);
        };
    }

    boolean hasName(long ino) {
        return nodes.containsKey(ino) && nodes.get(ino).links > 0;
    }

    String attributesNow(long ino) {
        return attributes(ino).apply(this);
    }

    static Call write(long ino, long block, long count, long number) {
        return new Write(ino, block, count, number);
    }

    static Call tag(long ino, String name, long number) {
        return model -> {
            model.node(ino).tags.put(name, number);
            return "tagged";
        };
    }

    static Call tagOf(long ino, String name) {
        return model -> {
            var number = model.node(ino).tags.get(name);
            return number == null ? error(Errno.ENODATA) : String.valueOf(number);
        };
    }

    static Call truncate(long ino, long blocks) {
        return model -> {
            var node = model.node(ino);
            node.blocks.tailMap(blocks, true).clear();
            node.size = blocks * Sizes.BLOCK_BYTES;
            return "truncated";
        };
    }

    /// For each block the number that it holds; 0 for a hole.
    List<Long> contents(long ino) {
        var node = node(ino);
        var contents = new ArrayList<Long>();
        for (long n = 0; n < node.size / Sizes.BLOCK_BYTES; n++) contents.add(node.blocks.getOrDefault(n, 0L));
        return contents;
    }

    /// All paths, with what is there.
    TreeMap<String, String> tree() {
        var tree = new TreeMap<String, String>();
        walk("", nodes.get(Inode.ROOT_INO), tree);
        return tree;
    }

    /// Files that have lost their last name.
    TreeSet<Long> deleted() {
        var deleted = new TreeSet<Long>();
        for (var node : nodes.values()) if (!node.directory && node.links == 0) deleted.add(node.ino);
        return deleted;
    }

    /// Who each name names, by its directory.
    TreeMap<String, Long> names() {
        var names = new TreeMap<String, Long>();
        for (var node : nodes.values()) node.names.forEach((name, child) -> names.put(node.ino + "/" + name, child.ino));
        return names;
    }

    private void walk(String path, Node node, TreeMap<String, String> tree) {
        tree.put(path + "/", node.directory ? "directory" : "file of %d blocks".formatted(node.size / Sizes.BLOCK_BYTES));
        node.names.forEach((name, child) -> walk(path + "/" + name, child, tree));
    }
}
