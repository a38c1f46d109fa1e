package dev.cairn.node.cli.nodes;

import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.node.VolumeSecret;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "secret",
        description = {"Prints the volume's secret. Anybody who has it can mount the volume over the network, and read and change everything.", "",
            "Keep it in a file that only its owner can read, for 'cairn mount -o secret=FILE HOST:/ DIR'."})
final class SecretCommand extends Cairn.Subcommand {
    @Parameters(arity = "1..2", paramLabel = "DIR | META DATA", description = "A mount of yours, or the two devices while no node uses them.")
    List<Path> where;

    @Override
    public void run() throws IOException {
        print("%s", where.size() == 1 ? ofMount(environment().absolute(where.getFirst()))
                : ofDevices(environment().absolute(where.get(0)), environment().absolute(where.get(1))));
    }

    private VolumeSecret ofMount(Path dir) throws IOException {
        return NodeClient.servingAround(environment(), dir).orElseThrow(
                () -> new CommandFailure("no node of yours on this machine serves " + dir + "; only the mount's owner can get the secret")).secret();
    }

    private static VolumeSecret ofDevices(Path meta, Path data) throws IOException {
        try (var devices = VolumeDevices.open(meta, data, LocalDevice.Mode.READ_ONLY)) {
            return VolumeSecret.of(devices.label());
        }
    }
}
