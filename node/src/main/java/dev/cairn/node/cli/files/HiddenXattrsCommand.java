package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.HiddenXattrs;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "list-hidden-xattrs", description = "Prints the names of a file's extended attributes that have the tag 'hide.', which listxattr(2) leaves out.")
final class HiddenXattrsCommand extends VolumeCommand {
    @Parameters(paramLabel = "FILE", description = "Any file or directory on a mounted volume.")
    Path file;

    @Override
    public void run() {
        printPages(environment().absolute(file), request -> request.setHiddenXattrs(HiddenXattrs.getDefaultInstance()),
                page -> page.getHiddenXattrs().getNamesList().forEach(name -> print("%s", FileNames.text(name.toByteArray()))));
    }
}
