package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.Cairn;
import java.util.List;

/// The subcommands of this package. Each also has a line in `CommandIndex`.
public final class ArchiveCommands {
    public static final List<Class<? extends Cairn.Subcommand>> ALL = List.of(
            ReleaseCommand.class, StageCommand.class, UndeleteCommand.class, DataWaitingCommand.class, DataWaitErrCommand.class,
            PunchOfflineCommand.class, MoveBlocksCommand.class, SetattrCommand.class, SetAttrXCommand.class, GetAttrXCommand.class,
            TierCommand.class, VersionsCommand.class);

    private ArchiveCommands() {}
}
