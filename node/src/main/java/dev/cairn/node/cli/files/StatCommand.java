package dev.cairn.node.cli.files;

import com.google.gson.JsonObject;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.text.Json;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

@Command(name = "stat",
        description = {"Prints what Cairn knows about a file beyond stat(1).", "",
            "meta_seq and data_seq are its positions in the two indexes, data_version counts changes of its contents,",
            "online and offline blocks (4 KiB each) count the contents on the volume and those only in an archive."})
final class StatCommand extends VolumeCommand.Printing {
    /// From this field on it is what stat(1) prints.
    private static final int KNOWN_TO_STAT = StatMoreReply.MODE_FIELD_NUMBER;

    @Mixin
    SingleField field;

    @Parameters(paramLabel = "FILE", description = "Any file or directory on a mounted volume.")
    Path file;

    @Override
    public void run() {
        var reply = statMore(environment().absolute(file));
        if (json && field.name == null) json(reply);
        else field.print(this, Json.object(reply, StatCommand::leaveOutWhatStatShows), json && !Json.PROTOBUF);
    }

    private static void leaveOutWhatStatShows(JsonObject values) {
        for (var each : StatMoreReply.getDescriptor().getFields())
            if (each.isRepeated() || each.getNumber() >= KNOWN_TO_STAT) values.remove(each.getName());
    }
}
