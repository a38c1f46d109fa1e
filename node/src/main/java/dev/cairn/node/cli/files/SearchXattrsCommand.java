package dev.cairn.node.cli.files;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.SearchXattrs;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "search-xattrs",
        description = {"Prints the inodes that have an extended attribute of this name, one per line.", "",
            "The name must have the tag 'srch.', as in cairn.srch.mine. An index answers; the volume is not searched. Needs root."})
final class SearchXattrsCommand extends VolumeCommand.AtPath {
    @Parameters(paramLabel = "NAME", description = "The whole name of the attribute.")
    String name;

    @Override
    public void run() {
        var question = SearchXattrs.newBuilder().setName(ByteString.copyFrom(FileNames.bytes(name)));
        printPages(mount(null), request -> request.setSearchXattrs(question),
                page -> page.getSearchXattrs().getInosList().forEach(ino -> print(json ? "\"%s\"" : "%s", Long.toUnsignedString(ino))));
    }
}
