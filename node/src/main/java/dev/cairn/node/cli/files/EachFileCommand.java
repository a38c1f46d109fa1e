package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.TreeWalk;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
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
            else if (recursive) walk(file);
            else fail(file, "is a directory; use -r");
        }
        failIf(outputFailed());
    }

    /// Not normalized: `..` after a symbolic link means what it means to sha256sum.
    Path located(Path file) {
        return environment().cwd().resolve(file);
    }

    private void walk(Path top) {
        try (var held = HeldFile.open(located(top).resolve(".")); var walk = new TreeWalk(held, "")) {
            do {
                var path = top.resolve(FileNames.path(walk.path()));
                try {
                    var file = walk.find();
                    boolean isOnVolume = file != null && file.status().device() == held.status().device();
                    if (file == null) fail(path, Libc.reason(Libc.ENOENT));
                    else if (isOnVolume && file.status().type() == HeldFile.REGULAR) visit(path);
                    else if (isOnVolume && file.isDirectory()) walk.enter(sortedByBytes(file));
                } catch (IOException e) {
                    fail(path, FileHandle.reason(e));
                }
            } while (!outputFailed() && walk.advance());
        } catch (IOException e) {
            fail(top, "cannot list it: " + e.getMessage());
        }
    }

    private static Stream<Path> sortedByBytes(HeldFile dir) throws IOException {
        try (var entries = Files.list(dir.path())) {
            return entries.sorted().toList().stream();
        } catch (IOException | UncheckedIOException e) {
            var cause = e instanceof IOException failure ? failure : ((UncheckedIOException) e).getCause();
            throw new IOException("cannot list it: " + FileHandle.reason(cause), e);
        }
    }

    abstract void visit(Path file);

    void fail(Path file, String why) {
        exitWith(Cairn.FAILED);
        environment().err().println("cairn " + spec.name() + ": " + file + ": " + why);
    }
}
