package dev.cairn.node.cli.files;

import com.google.gson.JsonObject;
import dev.cairn.block.Formats;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.StatVolume;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

@Command(name = "statfs",
        description = {"Prints the identity, format and size of a mounted volume, and its committed_seq.", "",
            "A change is durable when its meta_seq or data_seq (see 'cairn stat') is at most committed_seq."})
final class StatfsCommand extends VolumeCommand.AtPath {
    @Mixin
    SingleField field;

    @Parameters(arity = "0..1", paramLabel = "DIR", description = "The mount; or see --path.")
    Path dir;

    @Override
    public Integer call() {
        var volume = ask(mount(dir), request -> request.setStatVolume(StatVolume.getDefaultInstance())).getStatVolume();
        var values = new JsonObject();
        values.addProperty("fsid", "%016x".formatted(volume.getFsid()));
        values.addProperty("rid", "%016x".formatted(volume.getRid()));
        values.addProperty("committed_seq", Long.toUnsignedString(volume.getCommittedSeq()));
        values.addProperty("total_meta_blocks", volume.getSpace().getMetadata().getTotal());
        values.addProperty("total_data_blocks", volume.getSpace().getData().getTotal());
        values.addProperty("reserved_meta_blocks", volume.getSpace().getMetadata().getReserved());
        values.addProperty("format", Formats.ofField(volume.getFormat()));
        field.print(this, values, json);
        return Cairn.OK;
    }
}
