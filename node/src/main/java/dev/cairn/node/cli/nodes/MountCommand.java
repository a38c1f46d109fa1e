package dev.cairn.node.cli.nodes;

import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.ContainerChecks;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.ClientKey;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.VolumeFiles;
import dev.cairn.node.stopped.StoppedVolume;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "mount",
        description = {"Mounts a volume: starts a node for it in the background and waits until the mount is usable.", "",
            "The node exits when the directory is unmounted, by 'cairn umount DIR' or umount(8). Where Cairn is installed, mount(8) and",
            "fstab do the same: type fuse.cairn, DATA as the device, and these options:"})
final class MountCommand extends Cairn.Subcommand {
    @Option(names = "-o", required = true, paramLabel = "OPTIONS", description = "Options from the list above, separated by commas.")
    List<String> options;

    @Option(names = {"-f", "--foreground"}, description = "Stay in the foreground until unmounted.")
    boolean foreground;

    @Parameters(index = "0", paramLabel = "DATA | HOST[,HOST...]:/",
            description = "The data device; or, to mount over the network, machines with quorum slots as HOST or HOST:PORT. PORT is the slot's, by default 12345.")
    String source;

    @Parameters(index = "1", paramLabel = "DIR", description = "Where to mount; an existing directory.")
    Path dirArgument;

    @Override
    public void configure(CommandLine line) {
        var usage = line.getCommandSpec().usageMessage();
        usage.description(Stream.concat(Stream.of(usage.description()), MountArguments.help().lines()).toArray(String[]::new));
    }

    @Override
    public void run() throws IOException {
        var dir = environment().absolute(dirArgument);
        var parsed = parsed(() -> MountArguments.parse(source, options, dir, environment()));
        var retry = parsed(() -> MountArguments.retry(options, ProcFiles.text(Path.of("/proc/self/cgroup"))));
        StaleMounts.release(environment(), List.of(dir), progress());
        StaleMounts.detach(dir, progress());
        if (!Files.isDirectory(dir)) throw new CommandFailure(dir + " is not a directory: make it first");
        MountTable.read().at(dir).filter(other -> !other.isAutofs()).ifPresent(other -> {
            throw new CommandFailure(dir + " is the mount point of " + other.source() + " (" + other.type() + ") already");
        });
        var named = parsed.state().equals(MountArguments.NO_STATE) ? null : new StateDirectory(parsed.state());
        if (parsed.volume() instanceof NodeConfig.Rescue(var devices, var _)) {
            var fsid = StoppedVolume.label(devices.pair()).fsidText();
            var config = RescueMount.configure(this, parsed, new NodeConfig.Rescue(devices, StateCommand.journals(environment(), named, fsid)), fsid, dir);
            if (foreground) runNode(config, new StateDirectory(config.state()).config());
            else RescueMount.start(this, config);
            return;
        }
        // Looked at here although the node opens them again: what is wrong with a device belongs on this terminal.
        var fsid = VolumeFiles.fsid(parsed.volume(), new StateDirectory(parsed.state()));
        ClientKey.requireReadOnlyMounts(parsed);
        var state = named != null ? named : new StateDirectory(defaultState(fsid, parsed.slot(), dir));
        if (parsed.slot().isPresent()) ContainerChecks.requirePersistent(List.of(state.dir()));
        state.create();
        if (state.nodeAlive()) throw new CommandFailure(NodeProcess.alreadyRuns(state));
        if (parsed.slot().isPresent()) Relocation.beforeMount(state, parsed.volume().pair(), this);
        else requireNoServersState(state);
        if (parsed.volume() instanceof NodeConfig.Served served) ClusterWait.await(served, state, retry, progress());
        var config = parsed.withState(state.dir());
        state.configure(config);
        state.setOrigin(Optional.empty());
        if (foreground) runNode(config, state.config());
        else new NodeProcess(environment(), state, progress()).start();
    }

    /// The mount's configuration would replace that of a node with disks or a slot, and the volume would miss them.
    private static void requireNoServersState(StateDirectory state) {
        NodeConfig stored;
        try {
            stored = NodeConfig.load(state.config());
        } catch (NodeConfig.Invalid missingOrDamaged) {
            // No node starts from this file, so the mount may write it.
            return;
        }
        // If 'cairn mount' has written the file, the options decide about the slot each time.
        if (stored.volume() instanceof NodeConfig.Owned || (stored.slot().isPresent() && !stored.stopWhenUnmounted())) {
            throw new CommandFailure("%s belongs to a node with disks or a slot; name another directory with state=, or else %s"
                    .formatted(state.dir(), state.howToStartService()
                            .orElse("start that node with 'cairn up --state %s DIR'".formatted(Advice.quote(state.dir())))));
        }
    }

    /// A machine may have several nodes of one volume: each slot keeps a part of the journal, and every other node is its mount's.
    private Path defaultState(String fsid, OptionalInt slot, Path dir) {
        return slot.isPresent() ? environment().slotState(fsid, slot.getAsInt()) : environment().volumeState(fsid).resolve("mount" + dir.toString().replace('/', '-'));
    }
}
