package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ShortPath;
import dev.cairn.linux.TreeCalls;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.VolumeCommand;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.List;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// A command that does something for each regular file that its arguments name.
abstract class EachFileCommand extends VolumeCommand.Printing {
    @Option(names = {"-r", "--recursive"}, description = "All regular files below a directory, on the same volume, sorted by name.")
    boolean recursive;

    @Parameters(arity = "1..*", paramLabel = "FILE", description = "Files on a mounted volume.")
    List<Path> files;

    @Override
    public void run() {
        for (var file : files) {
            var found = Libc.stat(FileNames.text(located(file)));
            if (found.errno() != 0) fail(file, Libc.reason(found.errno()));
            else if (found.stat().isFile()) visit(file);
            else if (!found.stat().isDirectory()) fail(file, "is not a regular file");
            else if (recursive) walk(file, found.stat().device());
            else fail(file, "is a directory; use -r");
        }
        failIf(outputFailed());
    }

    /// Not normalized: `..` after a symbolic link means what it means to sha256sum.
    Path located(Path file) {
        return environment().cwd().resolve(file);
    }

    private void walk(Path top, long device) {
        var pending = new ArrayDeque<Path>();
        list(top, pending);
        while (!pending.isEmpty() && !outputFailed()) {
            var file = pending.pop();
            try (var near = new ShortPath(located(file))) {
                var found = TreeCalls.stat(FileNames.bytes(near.path()));
                if (found.errno() != 0) fail(file, Libc.reason(found.errno()));
                else if (found.stat().device() == device && found.stat().isDirectory()) list(file, pending);
                else if (found.stat().device() == device && found.stat().isFile()) visit(file);
            }
        }
    }

    private void list(Path dir, ArrayDeque<Path> pending) {
        try (var near = new ShortPath(located(dir)); var entries = Files.list(near.path())) {
            entries.map(Path::getFileName).sorted(Comparator.reverseOrder()).forEach(name -> pending.push(dir.resolve(name)));
        } catch (IOException | UncheckedIOException e) {
            fail(dir, "cannot list it: " + e.getMessage());
        }
    }

    abstract void visit(Path file);

    void fail(Path file, String why) {
        exitWith(Cairn.FAILED);
        environment().err().println("cairn " + spec.name() + ": " + file + ": " + why);
    }
}
