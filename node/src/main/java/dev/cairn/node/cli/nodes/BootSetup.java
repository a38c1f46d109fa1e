package dev.cairn.node.cli.nodes;

import dev.cairn.linux.MountTable;
import dev.cairn.linux.TrustedPath;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.host.Updatedb;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;

/// What `--at-boot` and `--no-at-boot` do.
record BootSetup(StateCommand command) {
    private static final Duration STOPPED_WITHIN = Duration.ofSeconds(60);

    /// Before anything is made.
    void requirePossible() {
        BootUnit.obstacle().ifPresent(needed -> {
            throw new CommandFailure("--at-boot needs %s; leave it out, and let the machine's start run 'cairn up --state STATE DIR'"
                    .formatted(needed));
        });
        command.state().origin().ifPresent(file -> {
            throw new CommandFailure("--at-boot is not for a node with a configuration file of its own; enable the service of " + file);
        });
    }

    /// Stops a node that runs outside its unit, so that the caller starts it there.
    void enable(Path dir) throws IOException {
        var state = command.state();
        var unit = BootUnit.choose(state, dir);
        unit.write(command.environment().variables(), state.heap(Map.of()));
        unit.setEnabled(true);
        try {
            if (Updatedb.pruneCairn()) {
                command.environment().err().println("cairn up: added fuse.cairn to PRUNEFS in /etc/updatedb.conf");
            }
        } catch (IOException e) {
            command.progress().warn("add fuse.cairn to PRUNEFS in /etc/updatedb.conf, which Cairn cannot change: " + Reason.of(e));
        }
        try {
            TrustedPath.require(Path.of(System.getProperty("cairn.launcher")));
        } catch (IOException e) {
            command.progress().warn("root will run this program at every boot, but " + e.getMessage());
        }
        boolean isElsewhere = NodeConfig.load(state.config()).mounts().stream().anyMatch(mount -> !mount.dir().equals(dir));
        if (!state.nodeAlive() || isElsewhere || unit.runsNode()) {
            return;
        }
        command.environment().err().println("cairn up: restarting the node as " + unit.service());
        try {
            DownCommand.stop(state, false, STOPPED_WITHIN, command.progress());
        } catch (CommandFailure refused) {
            if (!state.nodeAlive() || !MountTable.read().cairnAt(dir)) {
                throw refused;
            }
            command.progress().warn(command.advice().complete("the node moves to its unit at its next start: " + refused.getMessage()));
        }
    }

    void protectMountPoint(boolean protect) throws IOException {
        BootUnit.of(command.state()).ifPresent(unit -> unit.protectMountPoint(protect, command.progress()::warn));
    }

    void disable() throws IOException {
        protectMountPoint(false);
        var unit = BootUnit.of(command.state());
        if (unit.isPresent()) {
            unit.get().setEnabled(false);
        }
    }

    /// After a running node has got another mount point, which the agents' unit names.
    void refresh() throws IOException {
        var unit = BootUnit.of(command.state());
        if (unit.isPresent() && BootUnit.obstacle().isEmpty()) {
            unit.get().write(command.environment().variables(), command.state().heap(Map.of()));
        }
    }

    /// What happens at the next boot, and how to change that. Empty where the options do not apply.
    Optional<String> hint() throws IOException {
        if (!ThisUser.isRoot() || command.state().origin().isPresent()) {
            return Optional.empty();
        }
        return Optional.of(BootUnit.of(command.state()).filter(BootUnit::isEnabled)
                .map(unit -> "starts as %s; to undo that: %s".formatted(unit.service(), command.commandLine("up --no-at-boot DIR")))
                .orElse("does not start; to change that: " + command.commandLine("up --at-boot DIR")));
    }
}
