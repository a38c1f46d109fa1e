package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.EROFS;
import static dev.cairn.it.posix.Linux.O_DIRECTORY;
import static dev.cairn.it.posix.Linux.O_RDONLY;
import static dev.cairn.it.posix.Linux.O_RDWR;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

/// Makes snapshots, and compares each with the model of its moment.
final class SnapshotSteps {
    private static final int SNAPSHOTS_MAX = 4, RACING_SNAPSHOTS = 3;

    private SnapshotSteps() {}

    static String create(Run run, String... options) throws IOException {
        if (run.snapshots.size() == SNAPSHOTS_MAX) delete(run);
        var name = "snapshot-" + run.newName();
        int node = run.anyNode();
        run.note("makes", "m" + node + ":" + name);
        run.nodes.cairn(node, Stream.concat(Stream.of("snapshot", "create", name), Stream.of(options)).toArray()).orFail();
        run.snapshots.put(name, new Run.Snapshot(run.model.copy(), run.full));
        return name;
    }

    private static String any(Run run) throws IOException {
        return run.snapshots.isEmpty() ? create(run) : run.anyOf(run.snapshots.keySet());
    }

    static void compare(Run run) throws IOException {
        compare(run, any(run));
    }

    static void compare(Run run, String name) throws IOException {
        ReadSteps.compareTree(run, run.snapshot(run.anyNode(), name).resolve("tree"), run.snapshots.get(name).model());
    }

    /// The snapshot is compared a last time, after all that has happened to the live files.
    static void delete(Run run) throws IOException {
        var name = any(run);
        compare(run, name);
        delete(run, name);
    }

    static void delete(Run run, String name) {
        run.note("deletes", name);
        run.nodes.cairn(run.anyNode(), "snapshot", "delete", "--force", name).orFail();
        run.snapshots.remove(name);
    }

    static void change(Run run) throws IOException {
        var name = any(run);
        var tree = run.snapshot(run.anyNode(), name).resolve("tree");
        for (var file : run.snapshots.get(name).model().files.keySet()) {
            var path = tree.resolve(file).toString();
            Answers.is("open of " + path + " for writing", SELF.open(path, O_RDWR, 0), -EROFS);
            Answers.is("truncate", SELF.truncate(path, 0), -EROFS);
            Answers.is("unlink", SELF.unlink(path), -EROFS);
        }
    }

    /// One machine overwrites a file, and the next one finds that and puts the file back.
    static void restore(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        int node = run.anyNode();
        int other = run.nodes.after(node);
        var file = run.newName();
        var bytes = run.anyBytes(run.anyLength(1 << 16));
        Descriptor.create(run.side(node).resolve(file), bytes);
        var name = create(run);
        Files.writeString(run.side(node).resolve(file), "overwritten");
        var path = run.side(other).resolve(file).toString();
        assertThat(run.nodes.cairn(other, "snapshot", "diff", name, path).orFail().out()).isEqualTo("M\t" + path + "\n");
        run.nodes.cairn(other, "snapshot", "restore", "--no-snapshot", name, path).orFail();
        ReadSteps.compareContents(run.side(node).resolve(file), bytes);
        Files.delete(run.side(node).resolve(file));
    }

    /// A partly overwritten file gets a held snapshot's blocks back, and is then changed. The snapshot keeps its version.
    static void takeBack(Run run) throws IOException {
        // The first such step raises the format, which needs every slot.
        CopySteps.makeWhole(run);
        SpaceSteps.makeRoom(run);
        int node = run.anyNode();
        var file = run.side(node).resolve(run.newName());
        var bytes = run.anyBytes(3 * 4096 + run.anyLength(1 << 18));
        Descriptor.create(file, bytes);
        var name = create(run);
        run.nodes.cairn(node, "snapshot", "hold", name).orFail();
        Files.writeString(file, "overwritten", StandardOpenOption.WRITE);
        assertThat(run.nodes.cairn(node, "snapshot", "restore", "--upgrade", "--no-snapshot", name, file).orFail().out())
                .contains("took back");
        run.takesBlocksBack = true;
        run.nodes.cairn(run.nodes.after(node), "snapshot", "release", name).orFail();
        ReadSteps.compareContents(run.side(run.nodes.after(node)).resolve(file.getFileName()), bytes);
        Files.writeString(file, "appended", StandardOpenOption.APPEND);
        Files.writeString(file, "overwritten", StandardOpenOption.WRITE);
        Files.delete(file);
        ReadSteps.compareContents(run.snapshot(run.anyNode(), name).resolve("side").resolve(file.getFileName()), bytes);
    }

    /// A mode that one machine gives to `.snapshots` is that of all machines, and root still gets in.
    static void close(Run run) throws IOException {
        var name = any(run);
        int mode = run.anyOf(List.of(0700, 0750, 0555));
        run.note("closes", Integer.toOctalString(mode));
        int node = run.anyNode();
        if (run.lacksSpace("chmod", SELF.chmod(run.snapshot(node, name).getParent().toString(), mode))) return;
        var directory = run.snapshot(run.nodes.after(node), name).getParent();
        assertThat(SELF.stat(directory.toString()).mode() & 0777).as("mode of %s", directory).isEqualTo(mode);
        compare(run, name);
    }

    /// A file handle, as an NFS server has it, works after the kernel has forgotten the directory.
    static void handle(Run run) throws IOException {
        int node = run.anyNode();
        var path = run.snapshot(node, any(run)).resolve(run.anyOf(List.of("", "tree", "tree/a")));
        var handle = SELF.handle(path.toString());
        long ino = SELF.stat(path.toString()).ino();
        ok("remount", SELF.forgetCached(run.nodes.mount(node).toString()));
        try (var root = Descriptor.open(run.nodes.mount(node), O_RDONLY);
                var found = new Descriptor((int) ok("handle of " + path, SELF.openByHandle(root.fd(), handle, O_DIRECTORY)), path)) {
            assertThat(SELF.fstat(found.fd()).ino()).as("inode of %s", path).isEqualTo(ino);
        }
    }

    /// A snapshot has what a running program has stored through a mapping.
    static void withDirtyMapping(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        var target = run.anyChangeableFile();
        ReadSteps.compare(run, target);
        var data = run.anyBytes(run.anyLength(target.file().bytes.length));
        String name;
        try (var file = Descriptor.open(target.path(), O_RDWR); var mapping = Mapping.writable(file, data.length)) {
            mapping.store(0, data);
            target.file().bytes = target.file().with(0, data);
            name = create(run);
        }
        ReadSteps.compareContents(run.snapshot(run.anyNode(), name).resolve("tree").resolve(target.name()), target.file().bytes);
    }

    /// A program writes a counter to one file and then to another, on different mounts if there are several.
    /// No snapshot has the second write without the first.
    static void race(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        // Each directory has a lock of its own, so neither mount makes the other commit.
        var names = List.of(run.newName() + "/counter", run.newName() + "/counter");
        int node = run.anyNode();
        Path first = run.side(node).resolve(names.get(0)), second = run.side(run.nodes.after(node)).resolve(names.get(1));
        for (var path : List.of(first, second)) {
            Files.createDirectory(path.getParent());
            Descriptor.create(path, new byte[Long.BYTES]);
        }
        var stop = new AtomicBoolean();
        var program = Task.start(() -> {
            try (var one = Descriptor.open(first, O_WRONLY); var other = Descriptor.open(second, O_WRONLY)) {
                for (var count = new byte[Long.BYTES]; !stop.get(); count = LockSteps.plus(count, 1)) {
                    one.writeAll(0, count);
                    other.writeAll(0, count);
                }
            }
        });
        for (int i = 0; i < RACING_SNAPSHOTS; i++) {
            if (run.snapshots.size() == SNAPSHOTS_MAX) delete(run, run.snapshots.firstEntry().getKey());
            var side = run.snapshot(node, create(run)).resolve("side");
            var counts = names.stream().map(name -> ByteBuffer.wrap(Descriptor.readAll(side.resolve(name), O_RDONLY)).getLong()).toList();
            assertThat(counts.get(0)).as("the first counter in %s", side).isBetween(counts.get(1), counts.get(1) + 1);
        }
        stop.set(true);
        program.join();
        for (var path : List.of(first, first.getParent(), second, second.getParent())) Files.delete(path);
    }
}
