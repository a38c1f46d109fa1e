package dev.cairn.node.cli.files;

import com.google.gson.JsonObject;
import dev.cairn.block.Formats;
import dev.cairn.node.cli.VolumeCommand;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

@Command(name = "statfs",
        description = {"Prints the identity, format and size of a mounted volume, and its committed_seq.", "",
            "A change is durable when its meta_seq or data_seq (see 'cairn stat') is at most committed_seq."})
final class StatfsCommand extends VolumeCommand.AtDir {
    @Mixin
    SingleField field;

    @Override
    public void run() {
        // The seq costs a commit of every mount.
        boolean withoutSeq = field.name != null && !field.name.equals("committed_seq");
        var volume = ask(mount(), request -> request.getStatVolumeBuilder().setWithoutSeq(withoutSeq)).getStatVolume();
        var values = new JsonObject();
        values.addProperty("fsid", "%016x".formatted(volume.getFsid()));
        values.addProperty("rid", "%016x".formatted(volume.getRid()));
        values.addProperty("committed_seq", Long.toUnsignedString(volume.getCommittedSeq()));
        values.addProperty("total_meta_blocks", volume.getSpace().getMetadata().getTotal());
        values.addProperty("total_data_blocks", volume.getSpace().getData().getTotal());
        values.addProperty("reserved_meta_blocks", volume.getSpace().getMetadata().getReserved());
        values.addProperty("format", Formats.ofField(volume.getFormat()));
        values.addProperty("gateway", volume.getGateway());
        field.print(this, values, json);
    }
}
