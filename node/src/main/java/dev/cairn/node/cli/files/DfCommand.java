package dev.cairn.node.cli.files;

import com.google.gson.JsonArray;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.Space;
import dev.cairn.text.Bytes;
import dev.cairn.text.Json;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "df",
        description = {"Prints the space of a mounted volume, metadata and data separately.", "",
            "Size is the size of one block. Without -h, the other columns count such blocks.",
            "Free is the space that files can still use. It excludes the reserve for deleting, so that 0 free and",
            "'no space left' come together. Held is allotted to other mounts and to merges. Total is the sum of",
            "used, free, reserved and held; Use%% is the share that is not free."})
final class DfCommand extends VolumeCommand.AtDir {
    @Option(names = {"-h", "--human", "--human-readable"}, description = "Print sizes with a unit instead of blocks.")
    boolean human;

    @Override
    public void run() {
        var volume = statVolume(mount());
        var metadata = volume.getSpace().getMetadata();
        var data = volume.getSpace().getData();
        if (json) {
            printLines(Json.pretty(volume.getSpace(), all -> {
                all.addProperty("fsid", "%016x".formatted(volume.getFsid()));
                all.addProperty("rid", "%016x".formatted(volume.getRid()));
                all.addProperty("committed_seq", Long.toUnsignedString(volume.getCommittedSeq()));
                var both = new JsonArray();
                both.add(Json.object(metadata, row -> row.addProperty("type", "MetaData")));
                both.add(Json.object(data, row -> row.addProperty("type", "Data")));
                all.add("rows", both);
            }));
            return;
        }
        var rows = List.of(
                new String[] {"Type", "Size", "Total", "Used", "Free", "Use%", "Reserved", "Held"},
                row("MetaData", metadata),
                row("Data", data));
        table(rows);
        legend("Size is the size of one block" + (human ? "" : ", and the other columns count blocks") + ". Use% includes Reserved and Held.");
        if (volume.getSpace().getSnapshotCount() > 0) print("%s", SnapshotCommand.held(volume.getSpace()));
    }

    private String[] row(String type, Space space) {
        return new String[] {type, Bytes.exact(space.getBlockBytes()) + "B", amount(space, space.getTotal()), amount(space, space.getUsed()),
                amount(space, space.getFree()), percent(space.getTotal() - space.getFree(), space.getTotal()) + "%",
            amount(space, space.getReserved()), amount(space, space.getHeld())};
    }

    private String amount(Space space, long blocks) {
        return human ? Bytes.human(blocks * space.getBlockBytes()) : Long.toString(blocks);
    }

    // Rounded up, as df(1) does: 100 % only when nothing is free, 0 % only when nothing is used.
    private static long percent(long used, long total) {
        if (total == 0) return 0;
        long percent = (long) Math.ceil(100.0 * used / total);
        return used < total ? Math.min(percent, 99) : 100;
    }
}
