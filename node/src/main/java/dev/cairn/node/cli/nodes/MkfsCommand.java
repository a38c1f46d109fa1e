package dev.cairn.node.cli.nodes;

import dev.cairn.allocator.ReservePolicy;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.FormatRequest;
import dev.cairn.block.Formats;
import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.VolumeFormat;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.ContainerChecks;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.Size;
import dev.cairn.proto.MadeVolume;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "mkfs",
        description = {"Makes a volume on a metadata and a data device, which are block devices or files.", "",
            "Refused when a device is in use, already carries a file system or a Cairn label (see -f), or is too small for",
            "the reserve that a few mounts need (see -A). Sizes take the suffixes K, M, G, T and P, all binary."})
final class MkfsCommand extends Cairn.Subcommand {
    private static final long META_BYTES_MIN = ReservePolicy.METADATA_BLOCKS_MIN * DeviceLabel.METADATA_BLOCK_BYTES;
    private static final long DATA_BYTES_MIN = ReservePolicy.DATA_BLOCKS_MIN * DeviceLabel.DATA_BLOCK_BYTES;

    @Option(names = {"-Q", "--quorum-slot"}, required = true, paramLabel = "NR,ADDR[,PORT]",
            description = "A quorum slot: number 0 to 14, address or host name, port (default: 12345). One, or three or five on different machines.")
    List<String> slots;

    @Option(names = {"-m", "--meta-size", "--max-meta-size"}, paramLabel = "SIZE", description = "Use only this much of META.")
    Size metaSize;

    @Option(names = {"-d", "--data-size", "--max-data-size"}, paramLabel = "SIZE", description = "Use only this much of DATA.")
    Size dataSize;

    @Option(names = {"-z", "--data-zone", "--data-alloc-zone-blocks"}, paramLabel = "BLOCKS", defaultValue = "0",
            description = "Divide DATA into zones of this many 4 KiB blocks; each mount fills its own zones while free ones remain. Default: no zones.")
    long zoneBlocks;

    @Option(names = {"-A", "--allow-small", "--allow-small-size"}, description = "Accept devices too small for the reserve of a few mounts: META below 256M, DATA below 64M.")
    boolean allowSmall;

    @Option(names = {"-f", "--force"}, description = "Overwrite an existing file system or label. A device in use is still refused.")
    boolean force;

    @Option(names = "--exclusive", description = "Allow only one mount at a time, so that its kernel can cache names and attributes indefinitely.")
    boolean exclusive;

    @Option(names = "--compliance", description = "Not even root can end or shorten a retention: see 'cairn retain --help'.")
    boolean compliance;

    @Option(names = "--format", paramLabel = "NR", description = "2 makes a volume that Cairn 0.1 can use too, 3 one for Cairn 0.2. Default: 4.")
    int format = Formats.DEFAULT;

    @Option(names = "--metadata-copies", paramLabel = "1|2",
            description = "With 2, the second half of META is a copy of the first. Default: 2 if META has at least 512M.")
    Integer metadataCopies;

    @Mixin
    DryRun dryRun;

    @Option(names = "--json", description = "Print JSON.")
    boolean json;

    @Parameters(index = "0", paramLabel = "META", description = "Metadata device.")
    Path meta;

    @Parameters(index = "1", paramLabel = "DATA", description = "Data device.")
    Path data;

    @Override
    public void run() throws IOException {
        if (format < Formats.V2 || format > Formats.DEFAULT) throw usage("--format: this Cairn makes formats 2 to " + Formats.DEFAULT);
        if (metadataCopies != null && metadataCopies != 1 && metadataCopies != 2) throw usage("--metadata-copies: give 1 or 2");
        if (metadataCopies != null && metadataCopies == 2 && format < Formats.V4) throw usage("--metadata-copies: a second copy needs format 4");
        var quorum = parsed(() -> slots.stream().map(slot -> AddressChoice.slot(slot, progress()::warn)).toList(), why -> "-Q: " + why);
        for (int i = 0; i < quorum.size(); i++) {
            var host = HostPort.parse(slots.get(i).split(",", -1)[1]).host();
            if (quorum.get(i).isLoopback() && !HostPort.isNumeric(host) && !quorum.stream().allMatch(QuorumSlot::isLoopback))
                throw usage("-Q: %s is %s here, which the other slots' machines cannot reach; give its address in their network"
                        .formatted(host, quorum.get(i).address()));
        }
        var metaPath = environment().absolute(meta);
        var dataPath = environment().absolute(data);
        ContainerChecks.requirePersistent(List.of(metaPath, dataPath));
        var request = new FormatRequest(metaPath, dataPath, Size.bytesOf(metaSize), Size.bytesOf(dataSize), quorum, zoneBlocks,
                META_BYTES_MIN, DATA_BYTES_MIN, allowSmall, force, exclusive, compliance, format, metadataCopies == null ? 0 : metadataCopies);
        var made = VolumeFormat.format(request, destroyed -> {
            destroyed.forEach(what -> progress().warn(what + ", which -f destroys"));
            return !dryRun.stops(this);
        });
        if (quorum.size() > 1)
            progress().warn("the slots share the devices, so mount each with fence=COMMAND: " + Fencing.WITHOUT_COMMAND);
        if (json) {
            json(MadeVolume.newBuilder().setFsid("%016x".formatted(made.fsid())).setMetaDevice(metaPath.toString()).setMetaBlocks(made.metaBlocks())
                    .setMetadataCopies(made.metadataCopies())
                    .setDataDevice(dataPath.toString()).setDataBlocks(made.dataBlocks()).addAllQuorumSlots(made.slots().stream().map(QuorumSlot::toString).toList()));
            return;
        }
        if (dryRun.wanted) print("would make a volume");
        else print("made volume %016x", made.fsid());
        print("  metadata device  %s", metaPath);
        print("  data device      %s", dataPath);
        print("  64KB metadata blocks  %d (%s)", made.metaBlocks(), Bytes.human(made.metaBlocks() * DeviceLabel.METADATA_BLOCK_BYTES));
        print("  copies of metadata    %s", made.metadataCopies() > 1 ? "2, each in one half of the device"
                : metadataCopies == null && format >= Formats.V4 ? "1; a device of 512M or more gets 2" : "1");
        print("  4KB data blocks       %d (%s)", made.dataBlocks(), Bytes.human(made.dataBlocks() * DeviceLabel.DATA_BLOCK_BYTES));
        for (var slot : made.slots()) print("  quorum slot %d  %s port %d", slot.nr(), slot.address(), slot.port());
        int slots = made.slots().size();
        if (slots == 2) print("both slots have to run for the volume to be served; with a third, any two would do");
        else if (slots > 2) print("%d of the %d slots have to run for the volume to be served", slots / 2 + 1, slots);
        if (slots > 1) print("each slot's machine needs both devices, and mounts with the option quorum_slot_nr=NR");
    }
}
