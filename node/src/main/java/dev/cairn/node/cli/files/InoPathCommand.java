package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.InoPath;
import dev.cairn.proto.InodePaths;
import dev.cairn.text.Numbers;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "ino-path",
        description = {"Prints every path of an inode, one per line, relative to the volume's root.", "",
            "A file with hard links has several. The volume is not searched. Needs root."})
final class InoPathCommand extends VolumeCommand.AtDir {
    @Parameters(index = "0", paramLabel = "INO", description = "Inode number, as printed by walk-inodes or ls -i.")
    String ino;

    private int found;

    @Override
    public void run() {
        long number = parsed(() -> Numbers.unsigned(ino), _ -> "'" + ino + "' is not an inode number");
        var inJson = InodePaths.newBuilder();
        eachPage(mount(), request -> request.setInoPath(InoPath.newBuilder().setIno(number)), page -> {
            if (!page.getInoPath().getFound()) return;
            found++;
            var path = FileNames.text(page.getInoPath().getPath().toByteArray());
            if (json) inJson.addPaths(path);
            else print("%s", path);
        });
        if (found == 0) throw new CommandFailure("inode " + ino + " has no path: it does not exist, or was deleted");
        if (json) json(inJson);
    }
}
