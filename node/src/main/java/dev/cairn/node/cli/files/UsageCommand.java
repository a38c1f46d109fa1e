package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.NameService;
import dev.cairn.proto.SumTree;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.proto.UsageReport;
import dev.cairn.transaction.Total;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "usage",
        description = {"Prints the usage of a directory tree, as du(1) would, but at once.", "",
            "Without a directory it prints the usage of each user, group and project.", "",
            "Files counts inodes of any kind. Size adds up the regular files. Online is their space on the",
            "volume, Offline the space that is only in an archive. Together they are du(1)'s figure plus the blocks that fallocate(2) has",
            "reserved. Earlier changes on all machines are included. A file with several names counts once, in the directory of the first;",
            "deleted files that are still open count for root only. Other users see their own directories, themselves, their groups, and projects."})
final class UsageCommand extends TotalsCommand {
    @Parameters(arity = "0..*", paramLabel = "DIR", description = "Directories; with --user, --group or --project the mount.")
    List<Path> dirs = List.of();

    @Override
    public void run() {
        boolean all = user == null && group == null && project == null;
        var report = UsageReport.newBuilder();
        boolean trees = all && !dirs.isEmpty();
        if (!all && dirs.size() > 1) throw usage("--user, --group and --project take one DIR at most");
        if (trees) for (var dir : dirs) report.addTrees(tree(dir));
        if (all && !trees || user != null) report.addAllUsers(usage(Kind.USER, "passwd", user));
        if (all && !trees || group != null) report.addAllGroups(usage(Kind.GROUP, "group", group));
        if (all && !trees || project != null) report.addAllProjects(usage(Kind.PROJECT, null, project));
        if (json) {
            json(report);
            return;
        }
        var rows = new ArrayList<String[]>();
        rows.add(new String[] {trees ? "Directory" : "Owner", "Files", "Size", "Online", "Offline"});
        report.getTreesList().forEach(usage -> rows.add(row("", usage)));
        report.getUsersList().forEach(usage -> rows.add(row("user ", usage)));
        report.getGroupsList().forEach(usage -> rows.add(row("group ", usage)));
        report.getProjectsList().forEach(usage -> rows.add(row("project ", usage)));
        table(rows);
        if (all && !trees) {
            var space = statVolume(mount(null)).getSpace();
            if (space.getSnapshotCount() > 0) print("%s", SnapshotCommand.held(space));
        }
    }

    private String[] row(String kind, UsageReport.Usage usage) {
        return new String[] {kind + (usage.getName().isEmpty() ? Long.toUnsignedString(usage.getId()) : usage.getName()), Long.toString(usage.getFiles()),
            amount(usage.getBytes()), amount(usage.getOnlineBytes()), amount(usage.getOfflineBytes())};
    }

    private UsageReport.Usage tree(Path dir) {
        var sum = ask(environment().absolute(dir), request -> request.setSumTree(SumTree.getDefaultInstance())).getSumTree();
        return UsageReport.Usage.newBuilder().setName(FileNames.text(dir)).setFiles(sum.getFiles()).setBytes(sum.getBytes())
                .setOnlineBytes(sum.getOnlineBlocks() * BLOCK).setOfflineBytes(sum.getOfflineBlocks() * BLOCK).build();
    }

    /// @param one null: all that have something
    private List<UsageReport.Usage> usage(Kind kind, String database, String one) {
        long first = kind == Kind.PROJECT ? 1 : 0, last = -1;
        if (one != null) first = last = database == null ? Owners.project(this, one) : Owners.id(database, one);
        var found = totals(mount(dirs.isEmpty() ? null : dirs.getFirst()), kind, first, last, false);
        if (one != null && found.isEmpty()) found.add(TotalCounts.newBuilder().setId(first).addAllCounts(List.of(0L, 0L, 0L, 0L)).build());
        var names = database == null ? java.util.Map.<Long, String>of() : NameService.names(database, found.stream().map(TotalCounts::getId).toList());
        return found.stream().map(total -> UsageReport.Usage.newBuilder().setId(total.getId()).setName(names.getOrDefault(total.getId(), ""))
                .setFiles(total.getCounts(Total.FILES)).setBytes(total.getCounts(Total.BYTES)).setOnlineBytes(total.getCounts(Total.ONLINE) * BLOCK)
                .setOfflineBytes(total.getCounts(Total.OFFLINE) * BLOCK).build()).toList();
    }
}
