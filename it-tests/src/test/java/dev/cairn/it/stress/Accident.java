package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static dev.cairn.it.stress.Run.BLOCK;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.TestVolume.Ran;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// A directory in `side` whose files have two versions: the earlier one of a snapshot, and the later one that mishaps have left.
/// It judges what a restore has made of them.
final class Accident {
    enum Mishap { NONE, PATCHED, REWRITTEN, DELETED, RENAMED, PATCHED_AND_RENAMED }

    static final class File {
        final String name;
        final byte[] earlier;
        /// Null if the file is deleted.
        byte[] later;
        String laterName;

        File(String name, byte[] bytes) {
            this.name = name;
            laterName = name;
            earlier = bytes;
            later = bytes;
        }

        boolean hasKeptItsName() {
            return later != null && laterName.equals(name);
        }
    }

    private static final String TEMPORARY = ".cairn-restore-", UNDO = "before-restore-";

    final String name;
    final List<File> files = new ArrayList<>();
    /// The snapshot with the earlier versions.
    String source;
    private final Run run;
    private final List<String> options = new ArrayList<>();
    private final Set<String> otherSnapshots;

    Accident(Run run, int count) throws IOException {
        this.run = run;
        name = run.newName();
        otherSnapshots = Set.copyOf(run.snapshots.keySet());
        var directory = Files.createDirectory(directory(run.anyNode()));
        for (int nr = 0; nr < count; nr++) {
            int bytes = run.random.nextInt(3, 40) * BLOCK + (run.oneIn(3) ? 0 : run.random.nextInt(BLOCK));
            // No name is the beginning of another one, so a message names only one.
            files.add(new File("f%02d".formatted(nr), run.anyBytes(bytes)));
            Descriptor.create(directory.resolve(files.getLast().name), files.getLast().earlier);
        }
        Stream.of("--no-snapshot", "--delete").filter(_ -> run.oneIn(2)).forEach(options::add);
        run.note(name, count + " files", options);
    }

    Path directory(int node) {
        return run.side(node).resolve(name);
    }

    Path inSnapshot(int node, String snapshot) {
        return run.snapshot(node, snapshot).resolve("side").resolve(name);
    }

    void makeSource() {
        source = "good-" + name;
        run.nodes.cairn(run.anyNode(), "snapshot", "create", source).orFail();
    }

    /// The first file is patched, so there is always something to restore.
    void happen() throws IOException {
        for (var file : files) {
            happen(file, file == files.getFirst() || run.oneIn(2) ? Mishap.PATCHED : run.anyOf(List.of(Mishap.values())));
        }
        run.commit();
    }

    /// A patch spares the first block.
    void happen(File file, Mishap mishap) throws IOException {
        var path = directory(run.anyNode()).resolve(file.name);
        if (mishap == Mishap.PATCHED || mishap == Mishap.PATCHED_AND_RENAMED) {
            int offset = run.random.nextInt(BLOCK, file.earlier.length);
            var patch = run.anyBytes(Long.BYTES + run.anyLength(BLOCK));
            file.later = Arrays.copyOf(file.earlier, Math.max(file.earlier.length, offset + patch.length));
            System.arraycopy(patch, 0, file.later, offset, patch.length);
            try (var open = Descriptor.open(path, O_WRONLY)) {
                open.writeAll(offset, patch);
            }
        } else if (mishap == Mishap.REWRITTEN) {
            file.later = run.anyBytes(run.anyLength(1 << 16));
            Files.write(path, file.later);
        }
        if (mishap == Mishap.DELETED) {
            file.later = null;
            Run.unlink(path);
        }
        if (mishap == Mishap.RENAMED || mishap == Mishap.PATCHED_AND_RENAMED) {
            file.laterName = "locked-" + file.name;
            Files.move(path, path.resolveSibling(file.laterName));
        }
    }

    /// The words after `cairn`.
    List<String> command(int node) {
        return Stream.of(List.of("snapshot", "restore"), options, List.of(source, directory(node).toString()))
                .flatMap(List::stream).toList();
    }

    Ran restore(int node) {
        var ran = run.nodes.cairn(node, command(node).toArray());
        run.note("restores on m" + node, "with exit code " + ran.code());
        return ran;
    }

    // ---- what can be seen

    private static List<String> names(Path directory) throws IOException {
        try (var entries = Files.list(directory)) {
            return entries.map(entry -> entry.getFileName().toString()).toList();
        }
    }

    /// The snapshots that this accident and its restores have made.
    List<String> snapshots() throws IOException {
        var directory = run.nodes.mount(0).resolve(".snapshots");
        return Files.notExists(directory) ? List.of() : names(directory).stream().filter(one -> !otherSnapshots.contains(one)).toList();
    }

    boolean hasTemporaryFile(int node) throws IOException {
        return names(directory(node)).stream().anyMatch(one -> one.startsWith(TEMPORARY));
    }

    /// Whether a restore has taken a name away that both versions have.
    boolean lacksName(int node) throws IOException {
        var present = names(directory(node));
        return files.stream().anyMatch(file -> file.hasKeptItsName() && !present.contains(file.name));
    }

    private static boolean has(Path path, byte[] bytes) {
        return Files.exists(path) && Arrays.equals(Descriptor.readAll(path, O_DIRECT), bytes);
    }

    // ---- the oracle

    /// This holds at every moment. A name has a whole version or is missing, and the snapshots have what the directory lacks.
    void assertNoVersionIsLost() throws IOException {
        int node = run.anyNode();
        var undoSnapshots = snapshots().stream().filter(one -> one.startsWith(UNDO)).map(one -> inSnapshot(node, one)).toList();
        for (var file : files) {
            var path = directory(node).resolve(file.name);
            boolean isRestored = has(path, file.earlier);
            boolean hasLater = file.later != null && has(path.resolveSibling(file.laterName), file.later);
            assertThat(isRestored || Files.notExists(path) || (hasLater && file.hasKeptItsName()))
                    .as("%s has one of its two versions, or is missing", path).isTrue();
            if (file.later != null && !hasLater) {
                assertThat(isRestored || has(inSnapshot(node, source).resolve(file.name), file.earlier))
                        .as("%s has lost its later version, so it or snapshot %s has the earlier one", path, source).isTrue();
                assertThat(options.contains("--no-snapshot") || Arrays.equals(file.earlier, file.later)
                        || undoSnapshots.stream().anyMatch(undo -> has(undo.resolve(file.laterName), file.later)))
                        .as("one of %s has the later version of %s", undoSnapshots, path).isTrue();
            }
        }
    }

    /// A restore that has run to its end has restored each file, or has left it as it was and has said so.
    ///
    /// @param excused the files that it may leave
    void assertEnded(Ran ran, List<File> excused) throws IOException {
        assertNoVersionIsLost();
        int node = run.anyNode();
        var left = files.stream().filter(file -> !has(directory(node).resolve(file.name), file.earlier)).toList();
        for (var file : left) {
            assertThat(excused.contains(file)).as("%s may be left: %s", file.name, ran).isTrue();
            assertThat(ran.err()).containsAnyOf(file.name, "nothing has been changed");
            assertThat(file.later == null || has(directory(node).resolve(file.laterName), file.later))
                    .as("%s is left as it was: %s", file.name, ran).isTrue();
        }
        run.note("leaves " + left.size());
        assertThat(ran.code()).as("exit code of %s", ran).isEqualTo(left.isEmpty() ? 0 : 1);
        assertThat(hasTemporaryFile(node)).as("a temporary file is left by %s", ran).isFalse();
        assertThat(printedBytes(ran, "copied")).as("copied bytes of %s", ran).isLessThanOrEqualTo(printedBytes(ran, "copy"));
    }

    /// Only the lines for people have both the plan and the result of one run.
    private static double printedBytes(Ran ran, String verb) {
        var size = Pattern.compile("; " + verb + " ([\\d.]+)([BKMG])").matcher(ran.out());
        assertThat(size.find() || ran.code() != 0).as("%s says '%s'", ran, verb).isTrue();
        return size.hasMatch() ? Double.parseDouble(size.group(1)) * Math.pow(1024, "BKMG".indexOf(size.group(2))) : 0;
    }

    /// No hold is left that would refuse this.
    void deleteSnapshots() throws IOException {
        for (var snapshot : snapshots()) {
            run.nodes.cairn(run.anyNode(), "snapshot", "delete", snapshot).orFail();
        }
    }

    void remove() throws IOException {
        deleteSnapshots();
        var directory = directory(run.anyNode());
        names(directory).forEach(one -> Run.unlink(directory.resolve(one)));
        Files.delete(directory);
    }
}
