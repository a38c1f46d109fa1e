package dev.cairn.node.cli.files;

import com.google.gson.JsonObject;
import dev.cairn.filesystem.Inode;
import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.InoPath;
import dev.cairn.proto.InoPathReply;
import dev.cairn.proto.StatMore;
import dev.cairn.text.Json;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "get-referring-entries",
        description = {"Prints the directory entries that name an inode, one per line.", "",
            "Each has the directory's inode number, the position in it, the type as d_type, and the name. Needs root."})
final class ReferringEntriesCommand extends VolumeCommand.AtDir {
    private static final int MODE_TO_TYPE_BITS = 12;

    @Parameters(index = "0", paramLabel = "INO", description = "Inode number, as printed by walk-inodes or ls -i.")
    long ino;

    @Override
    public void run() {
        if (ino == 0) throw usage("0 is not an inode number");
        var mount = mount();
        int mode = ask(mount, request -> request.setIno(ino).setStatMore(StatMore.getDefaultInstance())).getStatMore().getMode();
        printPages(mount, request -> request.setInoPath(InoPath.newBuilder().setIno(ino).setOnlyName(true)), page -> {
            if (page.getInoPath().getFound() && ino != Inode.ROOT_INO) show(page.getInoPath(), mode >>> MODE_TO_TYPE_BITS);
        });
    }

    private void show(InoPathReply entry, int type) {
        if (json) {
            var row = new JsonObject();
            row.addProperty("dir", Long.toString(entry.getDir()));
            row.addProperty("pos", Long.toString(entry.getPos()));
            row.addProperty("type", type);
            row.addProperty("name", FileNames.text(entry.getPath().toByteArray()));
            environment().out().println(Json.line(row));
            return;
        }
        print("dir %d pos %d type %d name %s", entry.getDir(), entry.getPos(), type, FileNames.text(entry.getPath().toByteArray()));
    }
}
