package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import java.util.List;

/// The subcommands of this package. Each also has a line in `CommandIndex`.
public final class NodeCommands {
    public static final List<Class<? extends Cairn.Subcommand>> ALL = List.of(
            UpCommand.class, InviteCommand.class, DownCommand.class, StatusCommand.class, MkfsCommand.class, NodeCommand.class,
                    MountCommand.class, RestartCommand.class, TopCommand.class,
            UmountCommand.class, CheckCommand.class, ScrubCommand.class, RecountCommand.class, ResizeCommand.class, FenceCommand.class,
            RetireCommand.class, NotifyCommand.class, AcknowledgeCommand.class, ClientCommand.class, GatewayCommand.class,
            DeviceCommand.class, CopiesCommand.class, QuorumCommand.class, UpgradeCommand.class, RecoverCommand.class, SecretCommand.class);

    private NodeCommands() {}
}
