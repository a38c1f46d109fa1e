package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceLabel;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.Size;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.Resized;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.StringJoiner;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "resize",
        description = {"Grows a mounted volume after its devices have been enlarged.", "",
            "Without options, the volume grows to the size of the devices on this machine. -m and -d are for the two devices of",
            "mkfs or of a plain 'up'; with only one of them, the other device stays as it is.",
            "A volume never shrinks. Sizes take the suffixes K, M, G, T and P, all binary, and are rounded down to blocks."})
final class ResizeCommand extends Cairn.Subcommand {
    private static final Duration WITHIN = Duration.ofSeconds(60);

    @Option(names = {"-m", "--meta-size"}, paramLabel = "SIZE", description = "New size of the volume on the metadata device, with all its copies.")
    Size metaSize;

    @Option(names = {"-d", "--data-size"}, paramLabel = "SIZE", description = "New size of the volume on the data device.")
    Size dataSize;

    @Option(names = "--json", description = "Print JSON.")
    boolean json;

    @Mixin
    DryRun dryRun = new DryRun();

    @Parameters(paramLabel = "DIR", description = "The mount point.")
    Path dirArgument;

    @Override
    public void run() throws IOException {
        var sizes = new StringJoiner("&", "?", "").setEmptyValue("");
        if (metaSize != null) sizes.add("meta=" + metaSize.bytes());
        if (dataSize != null) sizes.add("data=" + dataSize.bytes());
        var dir = environment().absolute(dirArgument);
        Resized resized;
        try {
            // An older node would ignore a flag, and grow the volume.
            resized = NodeClient.mountedAt(environment(), dir)
                    .order((dryRun.wanted ? "/try-resize" : "/resize") + sizes, WITHIN, Resized.newBuilder()).build();
        } catch (CommandFailure refused) {
            throw "there is no /try-resize".equals(refused.getMessage())
                    ? new CommandFailure("the node's version lacks this dry run; run 'cairn restart DIR' first", refused) : refused;
        } catch (SocketTimeoutException e) {
            throw new CommandFailure("the node has not answered; 'cairn df " + Advice.quote(dir) + "' shows whether the volume has grown", e);
        }
        if (json) {
            json(resized);
        } else {
            show(resized, dir);
        }
        dryRun.stops(this);
    }

    private void show(Resized resized, Path dir) {
        resized.getDisksList().forEach(disk -> print("%s  %s, %s", disk.getPath(), Bytes.human(disk.getBytes()),
                disk.getBytes() == disk.getBytesBefore() ? "as before" : "before " + Bytes.human(disk.getBytesBefore())));
        if (resized.hasOutlook()) {
            var outlook = resized.getOutlook();
            print("%s", advice().withDir(dir).complete(SizeOutlook.text(ClusterCopies.Outlook.newBuilder()
                    .setDataBytes(outlook.getDataBytes()).setDataBytesBefore(outlook.getDataBytesBefore())
                    .setUsedBytes(outlook.getUsedBytes()).setDataLimitBytes(outlook.getDataLimitBytes()).build())));
        }
        if (!resized.hasDataBlocks()) {
            return;
        }
        say("metadata", "64KB", DeviceLabel.METADATA_BLOCK_BYTES, resized.getMetadataBlocksBefore(), resized.getMetadataBlocks());
        say("data", "4KB", DeviceLabel.DATA_BLOCK_BYTES, resized.getDataBlocksBefore(), resized.getDataBlocks());
    }

    private void say(String device, String size, int blockBytes, long before, long now) {
        var human = Bytes.human(now * blockBytes);
        if (before == now) print("%-8s  %d %s blocks (%s), as before", device, now, size, human);
        else print("%-8s  %d %s blocks (%s), before %d", device, now, size, human, before);
    }
}
