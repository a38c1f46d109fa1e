package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_RDONLY;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static dev.cairn.it.posix.Linux.PROT_READ;
import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.same;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.Stream;

/// Reads through the kernel's cache, past it and through mappings, and compares with the model.
final class ReadSteps {
    private static final int HELD_MAX = 4, HELD_MAPPING_BYTES = 8 << 20, WALKED_FILES = 40;

    /// A file that stays open and mapped while other steps change, rename and delete it.
    record Held(int node, Descriptor descriptor, Mapping mapping, Model.File file) {
        void close() {
            mapping.close();
            descriptor.close();
        }
    }

    private ReadSteps() {}

    /// Reads a part, so that the cache has only some pages and the agent stages only some blocks.
    static void read(Run run) {
        var target = run.anyFile();
        var bytes = target.file().bytes;
        int offset = run.random.nextInt(bytes.length + 1), length = run.anyLength(1 << 20), flags = run.oneIn(3) ? O_DIRECT : 0;
        run.note(offset, length, flags == 0 ? "cached" : "direct");
        try (var file = Descriptor.open(target.path(), O_RDONLY | flags)) {
            same("read", file.read(offset, length), Arrays.copyOfRange(bytes, offset, Math.min(bytes.length, offset + length)));
        }
    }

    /// Reads a directory as a backup does, so that the node prefetches. Writers change the files that come next, and add others.
    static void inOrderBesideWriters(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        var directory = run.newName();
        Files.createDirectory(run.side(0).resolve(directory));
        var contents = new TreeMap<String, byte[]>();
        var listed = Stream.generate(() -> directory + "/" + Long.toHexString(run.random.nextLong())).limit(WALKED_FILES).toList();
        int writer = run.anyNode();
        for (var name : listed) {
            contents.put(name, run.anyBytes(run.anyLength(3 * Run.BLOCK)));
            Descriptor.create(run.side(writer).resolve(name), contents.get(name));
        }
        run.commit();
        for (int node = 0; node < run.nodes.count(); node++) {
            var order = run.oneIn(2) ? listed : List.copyOf(contents.keySet());
            var added = run.side(run.anyNode()).resolve(directory).resolve("added" + node);
            var adding = Task.start(() -> Descriptor.create(added, new byte[2 * Run.BLOCK]));
            for (int nr = 0; nr < order.size(); nr++) {
                var path = run.side(node).resolve(order.get(nr));
                same(path + ", in order", Descriptor.readAll(path, run.oneIn(2) ? O_DIRECT : O_RDONLY), contents.get(order.get(nr)));
                if (run.oneIn(8)) {
                    var name = order.get((nr + 1 + run.random.nextInt(4)) % order.size());
                    contents.put(name, changed(run, run.side(run.anyNode()).resolve(name), contents.get(name)));
                }
            }
            adding.join();
            Run.unlink(added);
        }
        listed.forEach(name -> Run.unlink(run.side(0).resolve(name)));
        Files.delete(run.side(0).resolve(directory));
    }

    /// Overwrites or appends, and returns the new contents.
    private static byte[] changed(Run run, Path path, byte[] before) {
        int offset = run.oneIn(2) ? before.length : run.random.nextInt(before.length);
        var bytes = run.anyBytes(run.anyLength(Run.BLOCK));
        run.note(path.getFileName(), offset, bytes.length);
        try (var file = Descriptor.open(path, O_WRONLY)) {
            file.writeAll(offset, bytes);
        }
        var after = Arrays.copyOf(before, Math.max(before.length, offset + bytes.length));
        System.arraycopy(bytes, 0, after, offset, bytes.length);
        return after;
    }

    static void holdOpen(Run run) {
        if (run.held.size() == HELD_MAX) run.held.removeFirst().close();
        var target = run.anyFile();
        var descriptor = Descriptor.open(target.path(), O_RDONLY);
        run.held.add(new Held(target.node(), descriptor, Mapping.of(descriptor, HELD_MAPPING_BYTES, PROT_READ), target.file()));
    }

    static void readHeld(Run run) {
        for (var held : run.held) {
            if (!run.isReadable(held.file)) continue;
            var what = "the open file that was " + held.descriptor.path();
            var bytes = held.file.bytes;
            // The kernel may need this call to learn the size: see docs/reference/posix.md.
            assertThat(SELF.fstat(held.descriptor.fd()).size()).as("size of %s", what).isEqualTo(bytes.length);
            if (!held.file.released) same(what + ", mapped", held.mapping.load(bytes.length), bytes);
            same(what, held.descriptor.readAll(), bytes);
        }
    }

    static void closeHeld(Run run) {
        run.held.forEach(Held::close);
        run.held.clear();
    }

    static void compareTree(Run run) throws IOException {
        compareTree(run, run.anyNode());
    }

    static void compareTree(Run run, int node) throws IOException {
        compareTree(run, run.tree(node), run.model);
        if (!run.full) run.model.files.values().forEach(file -> file.released = false);
    }

    static void compareAll(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        readHeld(run);
        for (int node = 0; node < run.nodes.count(); node++) compareTree(run, node);
        for (var name : run.snapshots.keySet()) SnapshotSteps.compare(run, name);
    }

    static void compareTree(Run run, Path tree, Model model) throws IOException {
        for (var directory : Model.DIRECTORIES) compareNames(tree, model, directory);
        model.files.forEach((name, file) -> {
            compareAttributes(tree.resolve(name), model, file);
            if (run.isReadable(file)) compareContents(tree.resolve(name), file.bytes);
        });
    }

    static void compareNames(Path tree, Model model, String directory) throws IOException {
        try (var listed = Files.list(tree.resolve(directory))) {
            assertThat(listed.map(path -> tree.relativize(path).toString())).as("names in %s", tree.resolve(directory))
                    .containsExactlyInAnyOrderElementsOf(model.namesIn(directory));
        }
    }

    static void compareAttributes(Path path, Model model, Model.File file) {
        var stat = SELF.stat(path.toString());
        assertThat(stat).as("stat of %s", path).isNotNull();
        assertThat(List.of((int) stat.size(), stat.permissions(), stat.nlink())).as("size, mode and links of %s", path)
                .containsExactly(file.bytes.length, file.mode, model.links(file));
        assertThat(SELF.getxattr(path.toString(), "user.note")).as("user.note of %s", path).isEqualTo(file.note);
    }

    /// Compares a file on all mounts.
    static void compare(Run run, Run.Target target) {
        compareContents(target.path(), target.file().bytes);
        for (int node = 0; node < run.nodes.count(); node++) {
            if (node != target.node()) compareContents(run.tree(node).resolve(target.name()), target.file().bytes);
        }
        target.file().released = false;
    }

    /// Changes also have to meet changes that nobody has read yet.
    static void compareSometimes(Run run, Run.Target target) {
        if (run.oneIn(3)) compare(run, target);
    }

    static void compareContents(Path path, byte[] expected) {
        try (var file = Descriptor.open(path, O_RDONLY)) {
            // This comes first: other reads could make the kernel drop wrong pages.
            same(path + ", cached", file.readAll(), expected);
            if (expected.length > 0) {
                try (var mapping = Mapping.of(file, expected.length, PROT_READ)) {
                    same(path + ", mapped", mapping.load(expected.length), expected);
                }
            }
        }
        same(path + ", direct", Descriptor.readAll(path, O_DIRECT), expected);
    }
}
