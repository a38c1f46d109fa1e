package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "project",
        description = {"Assigns a directory to a project; new files below it inherit the project.", "",
            "A project is a number; 0 is none. 'cairn usage' counts each. Files that are moved into a project's directory count for it",
            "from then on. Renaming a directory into another project fails with EXDEV, so mv(1) moves its files one by one. 'cairn stat' and 'lsattr -p' show",
            "the project of a file. Needs root."})
final class ProjectCommand extends VolumeCommand {
    @Parameters(index = "0", paramLabel = "ID", description = "The project's number.")
    String id;

    @Parameters(index = "1", paramLabel = "DIR", description = "The directory, or a file.")
    Path path;

    @Option(names = {"-r", "--recursive"}, description = "Include the existing files and directories below it, except for trees with a quota.")
    boolean recursive;

    @Override
    public void run() throws IOException {
        long project = Owners.project(this, id);
        var change = new ProjectChange(this, environment().absolute(path), project, false);
        if (recursive) change.applyToTree();
        else change.applyToTop();
    }

    @Override
    public String reason(Errno errno) {
        return errno == Errno.EPERM ? "not permitted: this needs root, and a retained file keeps its project" : super.reason(errno);
    }
}
