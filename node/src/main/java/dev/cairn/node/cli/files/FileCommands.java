package dev.cairn.node.cli.files;

import dev.cairn.node.cli.Cairn;
import java.util.List;

/// The subcommands of this package. Each also has a line in `CommandIndex`.
public final class FileCommands {
    public static final List<Class<? extends Cairn.Subcommand>> ALL = List.of(
            DfCommand.class, StatCommand.class, FiemapCommand.class, ChangesCommand.class, FindCommand.class, WalkInodesCommand.class,
            InoPathCommand.class, SyncCommand.class, StatfsCommand.class, ReferringEntriesCommand.class, SumCommand.class,
            AuditCommand.class, CompareCommand.class, MirrorCommand.class,
            UsageCommand.class, QuotaCommand.class, ProjectCommand.class, RetainCommand.class, SearchXattrsCommand.class,
            HiddenXattrsCommand.class, XattrTotalsCommand.class, XattrIndexCommand.class, SnapshotCommand.class, BenchCommand.class);

    private FileCommands() {}
}
