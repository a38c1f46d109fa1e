package dev.cairn.node.cli.files;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.Limits;
import dev.cairn.proto.SetLimits;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.text.Numbers;
import dev.cairn.transaction.Total;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "quota",
        description = {"Limits the space and the number of files of a user, a group, a project or a directory tree.", "",
            "'quota set' replaces the limits of one owner, 'quota remove' removes them, 'quota list' shows the limits and",
            "the usage. Beyond a hard limit writers get 'Disk quota exceeded', on any machine within two seconds; a soft one is",
            "reported by 'cairn status'. Sizes are those of 'cairn usage': online and offline together. A tree is limited by a project of its",
            "own; 'cairn df', Samba, NFS and df(1) of a bind mount show the limit there. Setting needs root."})
final class QuotaCommand extends TotalsCommand {
    enum Action { set, list, remove }

    @Option(names = "--tree", paramLabel = "TREE", description = "A directory and everything below it.")
    Path tree;

    @Option(names = "--total", paramLabel = "A.B.C",
            description = "The xattrs cairn.totl.*.A.B.C: --files limits their number and --size the sum of their values.")
    String xattrs;

    @Option(names = "--size", paramLabel = "SIZE", description = "Hard limit for the size, with K, M, G, T or P.")
    String size;

    @Option(names = "--soft-size", paramLabel = "SIZE", description = "Soft limit for the size.")
    String softSize;

    @Option(names = "--files", paramLabel = "N", description = "Hard limit for the number of files.")
    long files;

    @Option(names = "--soft-files", paramLabel = "N", description = "Soft limit for the number of files.")
    long softFiles;

    @Parameters(index = "0", paramLabel = "ACTION", description = "set, list or remove.")
    Action action;

    @Parameters(index = "1", arity = "0..1", paramLabel = "DIR", description = "The mount; or see --path.")
    Path dir;

    @Override
    public void run() throws IOException {
        if (action == Action.list) list();
        else setLimits();
    }

    private void setLimits() throws IOException {
        var limits = Limits.newBuilder().setHardBlocks(blocks("--size", size)).setSoftBlocks(blocks("--soft-size", softSize)).setHardFiles(files).setSoftFiles(softFiles).build();
        boolean none = limits.equals(Limits.getDefaultInstance());
        if (none == (action == Action.set)) throw usage(none ? "give a limit: --size, --files, --soft-size or --soft-files" : "'quota remove' removes all limits of an owner: give no limit");
        if (files < 0 || softFiles < 0) throw usage("limits must be positive");
        var total = owner().setLimits(limits);
        ask(tree == null ? mount(dir) : environment().absolute(tree), request -> request.setSetLimits(SetLimits.newBuilder().setTotal(total)));
    }

    private long blocks(String option, String text) {
        return text == null ? 0 : Math.max(1, size(option, text) / (xattrs == null ? BLOCK : 1));
    }

    private TotalCounts.Builder owner() throws IOException {
        var owners = new ArrayList<TotalCounts.Builder>();
        if (user != null) owners.add(TotalCounts.newBuilder().setKind(Kind.USER).setId(Owners.id("passwd", user)));
        if (group != null) owners.add(TotalCounts.newBuilder().setKind(Kind.GROUP).setId(Owners.id("group", group)));
        if (project != null) owners.add(TotalCounts.newBuilder().setKind(Kind.PROJECT).setId(Owners.project(this, project)));
        if (tree != null) owners.add(TotalCounts.newBuilder().setKind(Kind.PROJECT).setId(projectOfTree()));
        if (xattrs != null) owners.add(totalOfXattrs().message().toBuilder());
        if (owners.size() != 1) throw usage("give one of --user, --group, --project, --tree and --total");
        return owners.getFirst();
    }

    private Total totalOfXattrs() {
        var complaint = "--total is '" + xattrs + "': give three numbers, as in 1.2.3";
        var numbers = parsed(() -> Arrays.stream(xattrs.split("\\.", -1)).mapToLong(Numbers::unsigned).toArray(), _ -> complaint);
        if (numbers.length != 3) throw usage(complaint);
        return new Total(Kind.XATTR, numbers[0], numbers[1], numbers[2]);
    }

    /// A tree's own project has the number of its directory's inode, which no other directory ever gets.
    private long projectOfTree() throws IOException {
        var top = environment().absolute(tree);
        var stat = statMore(top);
        if (stat.getProject() != 0 && stat.getProject() != stat.getIno())
            throw new CommandFailure(top + " belongs to project " + Long.toUnsignedString(stat.getProject()) + ": limit that with --project, or take the tree out of it with 'cairn project 0 -r " + Advice.quote(top) + "'");
        if (stat.getProject() == 0 && action == Action.set) ProjectCommand.setBelow(this, top, stat.getIno());
        return stat.getIno();
    }

    private void list() throws IOException {
        var found = new ArrayList<TotalCounts>();
        for (var kind : List.of(Kind.USER, Kind.GROUP, Kind.PROJECT, Kind.XATTR)) found.addAll(totals(mount(dir), kind, 0, -1, true));
        if (user != null || group != null || project != null || tree != null || xattrs != null) {
            var one = Total.of(owner().build());
            found.removeIf(total -> !Total.of(total).equals(one));
        }
        if (json) {
            for (var total : found) jsonLine(total);
            return;
        }
        var rows = new ArrayList<String[]>();
        rows.add(new String[] {"Owner", "Files", "Soft", "Hard", "Size", "Soft", "Hard"});
        for (var total : found) {
            var limits = total.getLimits();
            long unit = total.getKind() == Kind.XATTR ? 1 : BLOCK;
            rows.add(new String[] {name(total), Long.toString(total.getCounts(Total.FILES)), limit(limits.getSoftFiles()), limit(limits.getHardFiles()),
                amount(Total.of(total).size(total::getCounts) * unit), limits.getSoftBlocks() == 0 ? "-" : amount(limits.getSoftBlocks() * unit),
                limits.getHardBlocks() == 0 ? "-" : amount(limits.getHardBlocks() * unit)});
        }
        table(rows);
    }

    private static String limit(long files) {
        return files == 0 ? "-" : Long.toString(files);
    }

    private static String name(TotalCounts total) {
        var id = Long.toUnsignedString(total.getId());
        return switch (total.getKind()) {
            case USER -> "user " + Owners.names("passwd", List.of(total.getId())).getOrDefault(total.getId(), id);
            case GROUP -> "group " + Owners.names("group", List.of(total.getId())).getOrDefault(total.getId(), id);
            case XATTR -> Total.of(total).text();
            default -> "project " + id;
        };
    }
}
