package dev.cairn.node.cli.files;

import dev.cairn.linux.Capability;
import dev.cairn.linux.HeldFile;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.proto.ScannedFile;
import dev.cairn.proto.TreesCompared;
import dev.cairn.text.Bytes;
import dev.cairn.trees.compare.Comparison;
import dev.cairn.trees.compare.TreeScan;
import dev.cairn.trees.mirror.ClosedTop;
import dev.cairn.trees.tree.Sequence;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "compare",
        description = {"Proves that two trees are equal, on any file systems.", "",
                "It reads all contents, and compares names, hard links, owners, modes, mtimes, ACLs and xattrs. It exits with 0 if the",
                "trees are equal, with 1 if they differ, and with 2 if something is unproven: an unreadable or offline file, a source",
                "without files, or one tree under two paths."})
@NullMarked
final class CompareCommand extends ComparingCommand {
    private static final int JOBS_MAX = 64;

    @Parameters(index = "0", paramLabel = "SOURCE", description = "The original directory.")
    Path source = Path.of("");

    @Parameters(index = "1", paramLabel = "COPY", description = "The directory that should equal it.")
    Path copy = Path.of("");

    @Option(names = {"-j", "--jobs"}, paramLabel = "N", description = "Read so many files of each tree at a time. Default: 4.")
    int jobs = TreeScan.JOBS_DEFAULT;

    @Override
    TreesCompared compare(Comparison comparison) throws IOException {
        if (jobs < 1 || jobs > JOBS_MAX) {
            throw usage("--jobs wants a number from 1 to " + JOBS_MAX);
        }
        boolean isTrustedHidden = !Capability.SYS_ADMIN.isEffectiveOnHost();
        if (isTrustedHidden) {
            progress().warn("only the host's root with CAP_SYS_ADMIN sees the xattrs named trusted.*, so those are not compared");
        }
        try (var sourceTop = open(source); var copyTop = open(copy);
             var left = new TreeScan(sourceTop, recalls, jobs); var right = new TreeScan(copyTop, recalls, jobs)) {
            var sourceFiles = asPromoted(source, sourceTop, left);
            var copyFiles = asPromoted(copy, copyTop, right);
            return progress().during(() -> "comparing: %d names, %s".formatted(comparison.names(), Bytes.human(left.readBytes())),
                    () -> comparison.run(sourceFiles, copyFiles)).toBuilder().setTrustedXattrsHidden(isTrustedHidden).build();
        }
    }

    private Sequence<ScannedFile> asPromoted(Path given, HeldFile top, TreeScan scan) throws IOException {
        var closed = ClosedTop.of(top);
        if (closed.isEmpty()) {
            return scan;
        }
        progress().warn(given + " is a mirror that only root may enter, so it counts with the owner and mode that its promotion restores");
        return closed.get().opened(scan);
    }

    private HeldFile open(Path given) throws IOException {
        var path = environment().absolute(given);
        if (!stat(path).isDirectory()) {
            throw new CommandFailure(path + " is no directory");
        }
        // The dot follows a symbolic link, and triggers an automount.
        return HeldFile.open(path.resolve("."));
    }
}
