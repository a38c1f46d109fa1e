package dev.cairn.node.cli.files;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.TreeFinding;
import dev.cairn.proto.TreesCompared;
import dev.cairn.text.Bytes;
import dev.cairn.text.Printable;
import dev.cairn.text.Reason;
import dev.cairn.trees.compare.Comparison;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Option;

/// What `compare` and `mirror verify` share: the output, and the exit codes of diff(1).
@NullMarked
abstract class ComparingCommand extends VolumeCommand.Printing {
    private static final int TROUBLE = 2;

    @Option(names = "--recall", description = "Read offline files from their tier. Otherwise they count as unverified.")
    boolean recalls;

    @Option(names = "--ignore-xattr", paramLabel = "NAME", description = "Leave this xattr out, such as security.selinux. Repeatable.")
    List<String> ignoredXattrs = new ArrayList<>();

    abstract TreesCompared compare(Comparison comparison) throws IOException;

    @Override
    public final void run() {
        TreesCompared result;
        try {
            result = compare(new Comparison(Set.copyOf(ignoredXattrs), this::show));
        } catch (IOException e) {
            throw new CommandFailure(Reason.of(e), e, TROUBLE);
        } catch (CommandFailure e) {
            throw new CommandFailure(String.valueOf(e.getMessage()), e, TROUBLE);
        }
        exitWith(result.getUnverified() > 0 ? TROUBLE : result.getDifferences() > 0 ? Cairn.FAILED : Cairn.OK);
        if (json) {
            jsonLine(result);
            return;
        }
        show("source", result.getSource());
        show("copy", result.getCopy());
        if (result.getSameFileSystem()) {
            print("note       both trees are on one file system, so erasing that would erase both");
        } else if (result.getSameCtimeFiles() > 0) {
            print("note       %d of %d files have the same ctime in both trees, so one tree may be only a view or a snapshot of the other",
                    result.getSameCtimeFiles(), result.getSource().getFiles());
        }
        if (result.getTrustedXattrsHidden()) {
            ignoredXattrs.add("trusted.*");
        }
        if (result.getUnverified() + result.getDifferences() > 0) {
            print("%-10s differences: %d, unverified: %d", result.getResult(), result.getDifferences(), result.getUnverified());
        } else {
            print("equal      in names, contents, hard links, owners, modes, mtimes, ACLs and xattrs%s",
                    ignoredXattrs.isEmpty() ? "" : ", except " + String.join(", ", ignoredXattrs));
        }
    }

    private void show(String label, TreesCompared.Side side) {
        print("%-10s %d files, %d directories, %d others; %s read", label, side.getFiles(), side.getDirectories(), side.getOthers(),
                Bytes.human(side.getReadBytes()));
    }

    private void show(TreeFinding finding) {
        progress().now("");
        if (json) {
            jsonLine(finding);
        } else {
            var path = finding.hasPathBase64() ? TreePaths.text(finding.getPathBase64()) : finding.getPath();
            print("%-10s %s%s", finding.getWhat(), TreePaths.shown(path),
                    finding.getDetailsCount() == 0 ? "" : ": " + Printable.of(String.join(", ", finding.getDetailsList())));
        }
        if (outputFailed()) {
            throw new CommandFailure("cannot write the output");
        }
    }
}
