package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceInUseException;
import dev.cairn.block.Disk;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.VolumeDevices;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.PairNames;
import dev.cairn.node.stopped.StoppedVolume;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/// Makes a state directory that was moved or copied independent of the place that it came from.
final class Relocation {
    private Relocation() {}

    /// Whether the directory is a copy that has not run yet. The mount points in its configuration are then the original's.
    static boolean isCopy(Path configFile) {
        var written = NodeConfig.asWritten(configFile).state();
        var original = new StateDirectory(written);
        return !written.equals(NodeConfig.load(configFile).state()) && (original.exists() || Files.exists(original.journal()));
    }

    /// The configuration, for a command that will write to the devices.
    ///
    /// @throws CommandFailure for the copy of a slot without copies of the devices: two journals would hand out the same blocks
    static NodeConfig forWriting(Path configFile) throws IOException {
        var config = NodeConfig.load(configFile);
        var written = NodeConfig.asWritten(configFile);
        if (isCopy(configFile) && config.slot().isPresent() && config.volume().paths().stream().filter(Files::exists)
                .anyMatch(own -> written.volume().paths().stream().anyMatch(old -> Disk.areSame(own, old)))) {
            throw new CommandFailure("%s is a copy of %s and would write to the same devices; copy the devices too and mount "
                    .formatted(config.state(), written.state()) + "the copies, or remove the original if it has not run since");
        }
        return PairNames.locate(config);
    }

    /// Before a node starts. The configuration is written last, so the next start repeats an interrupted attempt.
    static NodeConfig settle(Path configFile, Cairn.Subcommand caller) throws IOException {
        var written = NodeConfig.asWritten(configFile);
        var config = forWriting(configFile);
        var state = new StateDirectory(config.state());
        if (state.nodeAlive()) return config;
        if (config.state().equals(written.state())) {
            if (!config.volume().equals(written.volume())) {
                if (configFile.equals(state.config())) state.configure(config);
                caller.progress().warn("the volume's devices are named %s now"
                        .formatted(String.join(" and ", config.volume().paths().stream().map(Path::toString).toList())));
            }
            return config;
        }
        boolean copy = isCopy(configFile);
        if (!NodeConfig.load(configFile).volume().paths().equals(written.volume().paths())) {
            separatePorts(config.volume().pair(), copy ? Optional.of(written.volume().pair()) : Optional.empty(), state,
                    LoopbackPorts.of(caller.environment()));
        }
        state.withdraw();
        if (copy) {
            Files.deleteIfExists(state.dir().resolve("token"));
            Files.deleteIfExists(state.dir().resolve("http.port"));
            // Without a slot the copy is one more node of the same volume, and needs a name of its own.
            if (config.slot().isEmpty()) Files.deleteIfExists(state.dir().resolve("node_id"));
            config = config.withHttp(new NodeConfig.Http(config.http().address(), 0));
        }
        state.configure(config);
        caller.progress().warn("%s was %s from %s; its node.conf names the new place now"
                .formatted(state.dir(), copy ? "copied" : "moved", written.state()));
        return config;
    }

    /// Copied devices have the original's fsid and secret. Only the slots' addresses keep the two volumes apart.
    private static void separatePorts(NodeConfig.Devices own, Optional<NodeConfig.Devices> original, StateDirectory state,
            LoopbackPorts ports) throws IOException {
        var slots = StoppedVolume.label(own).slots();
        var first = slots.all().getFirst();
        if (!slots.isShared()) {
            // Two directories that were unpacked from one archive both look moved.
            if (original.isPresent() || first.isLoopback()) {
                StoppedVolume.move(own, List.of(new QuorumSlot(first.nr(), first.address(), ports.next())));
            }
        } else if (original.isPresent() && !Collections.disjoint(slots.all(), StoppedVolume.label(original.get()).slots().all())) {
            throw new CommandFailure("this copy would join the original's cluster; first give all its slots other addresses: "
                    + "'cairn quorum move --state " + Advice.quote(state.dir()) + " NR,ADDR,PORT...'");
        }
    }

    /// Before `cairn mount` replaces the configuration in a slot's state directory.
    static void beforeMount(StateDirectory state, NodeConfig.Devices given, Cairn.Subcommand caller) throws IOException {
        if (!state.exists()) return;
        var label = StoppedVolume.label(given);
        NodeConfig config;
        try {
            config = NodeConfig.load(state.config());
        } catch (NodeConfig.Invalid aboutToBeReplaced) {
            return;
        }
        if (!(config.volume() instanceof NodeConfig.Devices last)) return;
        if (Disk.areSame(given.meta(), last.meta())) {
            // Several slots find out by themselves that a journal is out of date.
            if (!label.slots().isShared()) settle(state.config(), caller);
        } else if (config.state().equals(NodeConfig.asWritten(state.config()).state()) && Files.isRegularFile(given.meta())
                && Files.isRegularFile(last.meta()) && isVolume(last, label.fsid())) {
            throw new CommandFailure("the journal in %s belongs to %s, of which %s is a copy; copy that directory too and name it with "
                    .formatted(state.dir(), last.meta(), given.meta()) + "state=, or remove the original device");
        }
    }

    private static boolean isVolume(NodeConfig.Devices devices, long fsid) {
        // Each device needs a label of its own: the last command may have named a blank one by mistake.
        try (var opened = VolumeDevices.open(devices.meta(), devices.data(), LocalDevice.Mode.READ_ONLY)) {
            return opened.label().fsid() == fsid;
        } catch (DeviceInUseException running) {
            return true;
        } catch (IOException noVolume) {
            return false;
        }
    }
}
