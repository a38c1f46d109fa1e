package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.EPERM;
import static dev.cairn.it.posix.Linux.O_DIRECTORY;
import static dev.cairn.it.posix.Linux.RENAME_EXCHANGE;
import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.stress.Run.Target;
import java.io.IOException;
import java.nio.file.Files;
import java.util.HashSet;
import java.util.List;
import java.util.TreeMap;
import java.util.TreeSet;

/// Changes names and attributes, and lists a directory while it changes. None of this needs data blocks.
final class NameSteps {
    private static final int NAMES_MAX = 16, LISTED_NAMES = 80, ENTRY_BYTES = 64;

    private NameSteps() {}

    static void create(Run run) throws IOException {
        if (run.model.files.size() >= NAMES_MAX) unlink(run);
        else newFile(run);
    }

    static Target newFile(Run run) {
        var name = run.newTreeName();
        run.model.files.put(name, new Model.File());
        var target = run.target(run.anyNode(), name);
        Descriptor.create(target.path(), new byte[0]);
        // The umask of this JVM is unknown.
        ok("chmod", SELF.chmod(target.path().toString(), target.file().mode));
        ContentSteps.write(run, target, 0, 0, run.anyLength(ContentSteps.LENGTH_MAX));
        return target;
    }

    /// Also a file that cannot be read now.
    private static Target anyName(Run run) {
        return run.model.files.isEmpty() ? newFile(run) : run.target(run.anyNode(), run.anyOf(run.model.files.keySet()));
    }

    static void unlink(Run run) throws IOException {
        var target = anyName(run);
        Answers.is("unlink", SELF.unlink(target.path().toString()), target.file().retained ? -EPERM : 0);
        if (!target.file().retained) run.model.files.remove(target.name());
        assertThat(Files.exists(run.tree(run.anyNode()).resolve(target.name()))).as("the name exists").isEqualTo(target.file().retained);
        compare(run);
    }

    static void link(Run run) throws IOException {
        var target = anyName(run);
        var name = run.newTreeName();
        run.note(name);
        ok("link", SELF.link(target.path().toString(), run.tree(target.node()).resolve(name).toString()));
        run.model.files.put(name, target.file());
        compare(run);
    }

    /// To a new name, over another file, or in exchange for it.
    static void rename(Run run) throws IOException {
        var from = anyName(run);
        var to = run.oneIn(2) ? run.newTreeName() : run.anyOf(run.model.files.keySet());
        var replaced = run.model.files.get(to);
        int flags = replaced != null && run.oneIn(2) ? RENAME_EXCHANGE : 0;
        run.note(to, "flags", flags);
        long answer = SELF.renameat2(from.path().toString(), run.tree(from.node()).resolve(to).toString(), flags);
        boolean sameFile = from.file().equals(replaced), retained = from.file().retained || (replaced != null && replaced.retained);
        Answers.is("rename", answer, retained && !sameFile ? -EPERM : 0);
        if (!retained && !sameFile) {
            run.model.files.put(to, run.model.files.remove(from.name()));
            if (flags == RENAME_EXCHANGE) run.model.files.put(from.name(), replaced);
        }
        compare(run);
    }

    static void exchangeDirectories(Run run) throws IOException {
        String one = run.anyOf(Model.DIRECTORIES), other = run.anyOf(Model.DIRECTORIES);
        var tree = run.tree(run.anyNode());
        run.note(tree.getParent().getFileName(), one, other);
        ok("rename", SELF.renameat2(tree.resolve(one).toString(), tree.resolve(other).toString(), RENAME_EXCHANGE));
        var before = new TreeMap<>(run.model.files);
        run.model.files.clear();
        before.forEach((name, file) -> {
            var parts = name.split("/");
            run.model.files.put((parts[0].equals(one) ? other : parts[0].equals(other) ? one : parts[0]) + "/" + parts[1], file);
        });
        compare(run);
    }

    static void attributes(Run run) throws IOException {
        var target = anyName(run);
        var file = target.file();
        int mode = run.anyOf(List.of(0600, 0640, 0755));
        var note = run.anyBytes(run.anyLength(3000));
        Answers.is("setxattr", SELF.setxattr(target.path().toString(), "user.note", note, 0), file.retained ? -EPERM : 0);
        if (mode != file.mode) Answers.is("chmod", SELF.chmod(target.path().toString(), mode), file.retained ? -EPERM : 0);
        if (!file.retained) {
            file.mode = mode;
            file.note = note;
        }
        compare(run);
    }

    private static void compare(Run run) throws IOException {
        var tree = run.tree(run.anyNode());
        for (var directory : Model.DIRECTORIES) ReadSteps.compareNames(tree, run.model, directory);
        if (run.oneIn(3)) run.model.files.forEach((name, file) -> ReadSteps.compareAttributes(tree.resolve(name), run.model, file));
    }

    /// A worker deletes the names that its listing brings, while others list the directory and add names.
    /// The worker must see each name that was there from the start, and no name twice.
    static void listing(Run run) throws IOException {
        var name = run.newName();
        var directory = Files.createDirectory(run.side(run.anyNode()).resolve(name));
        var unseen = new TreeSet<String>();
        // An entry with such a name has ENTRY_BYTES, so the listing fills whole pages now and then.
        for (int i = 0; i < LISTED_NAMES; i++) unseen.add("%036d".formatted(i));
        for (var each : unseen) Descriptor.create(directory.resolve(each), new byte[0]);
        var present = new TreeSet<>(unseen);
        var seen = new HashSet<String>();
        try (var listing = Descriptor.open(directory, O_DIRECTORY)) {
            for (var batch = SELF.getdents(listing.fd(), ENTRY_BYTES); !batch.isEmpty(); batch = SELF.getdents(listing.fd(), ENTRY_BYTES)) {
                var elsewhere = run.side(run.anyNode()).resolve(name);
                for (var entry : batch) {
                    assertThat(seen.add(entry.name())).as("%s is listed once", entry.name()).isTrue();
                    unseen.remove(entry.name());
                    if (present.remove(entry.name())) Run.unlink(elsewhere.resolve(entry.name()));
                }
                if (seen.size() < LISTED_NAMES && run.oneIn(10)) {
                    present.add("%036d".formatted(LISTED_NAMES + seen.size()));
                    Descriptor.create(elsewhere.resolve(present.last()), new byte[0]);
                }
                assertThat(directory.toFile().list()).as("another listing").containsExactlyInAnyOrderElementsOf(present);
            }
        }
        assertThat(unseen).as("names that stayed and were never listed").isEmpty();
        for (var each : present) Run.unlink(directory.resolve(each));
        Files.delete(directory);
    }
}
