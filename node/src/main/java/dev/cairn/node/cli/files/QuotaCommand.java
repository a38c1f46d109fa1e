package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.NameService;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Size;
import dev.cairn.proto.Limits;
import dev.cairn.proto.SetLimits;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.text.Bytes;
import dev.cairn.text.Json;
import dev.cairn.text.Numbers;
import dev.cairn.transaction.Total;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.LongFunction;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "quota",
        description = {"Limits the space and the number of files of a user, a group, a project or a directory tree.", "",
            "'quota set' replaces all limits of one owner, and 'quota remove' removes them. 'quota change' changes only the limits that",
            "you give, and 0 removes one. 'quota list' shows the limits and the usage. Beyond a hard limit writers get 'Disk quota exceeded', on any machine within two seconds; a soft one is",
            "reported by 'cairn status'. Sizes are those of 'cairn usage': online and offline together. A tree is limited by a project of its",
            "own; 'cairn df', Samba, NFS and df(1) of a bind mount show the limit there. Setting needs root."})
final class QuotaCommand extends TotalsCommand {
    enum Action { set, change, list, remove }

    @Option(names = "--tree", paramLabel = "TREE", description = "A directory and everything below it.")
    Path tree;

    @Option(names = "--total", paramLabel = "A.B.C",
            description = "The xattrs cairn.totl.*.A.B.C: --files limits their number and --size the sum of their values.")
    String xattrs;

    @Option(names = "--size", paramLabel = "SIZE", description = "Hard limit for the size, with K, M, G, T or P.")
    Size size;

    @Option(names = "--soft-size", paramLabel = "SIZE", description = "Soft limit for the size.")
    Size softSize;

    @Option(names = "--files", paramLabel = "N", description = "Hard limit for the number of files.")
    Long files;

    @Option(names = "--soft-files", paramLabel = "N", description = "Soft limit for the number of files.")
    Long softFiles;

    @Parameters(index = "0", paramLabel = "ACTION", description = "set, change, list or remove.")
    Action action;

    @Parameters(index = "1", arity = "0..1", paramLabel = "DIR", description = "The mount; or see --path.")
    Path dir;

    @Override
    public void run() throws IOException {
        if (action == Action.list) list();
        else setLimits();
    }

    private void setLimits() throws IOException {
        var given = withGiven(Limits.newBuilder());
        boolean none = action == Action.change ? Stream.of(size, softSize, files, softFiles).allMatch(Objects::isNull) : given.equals(Limits.getDefaultInstance());
        if (none != (action == Action.remove)) throw usage(none ? "give a limit: --size, --files, --soft-size or --soft-files" : "'quota remove' removes all limits of an owner: give no limit");
        if (given.getHardFiles() < 0 || given.getSoftFiles() < 0) throw usage("limits must be positive");
        var total = owner();
        var mount = tree == null ? mount(dir) : environment().absolute(tree);
        var key = Total.of(total.build());
        var former = totals(mount, key, key, true).stream().map(TotalCounts::getLimits).findFirst().orElse(Limits.getDefaultInstance());
        total.setLimits(action == Action.change ? withGiven(former.toBuilder()) : given);
        ask(mount, request -> request.setSetLimits(SetLimits.newBuilder().setTotal(total)));
        if (tree != null && total.getLimits().equals(Limits.getDefaultInstance())) new QuotaTree(this, mount).warnIfOutsideOuterQuota();
        if (json) printJson(mount, total.build());
        else report(tree == null ? name(total.build()) : FileNames.text(mount), words(former), words(total.getLimits()));
    }

    private Limits withGiven(Limits.Builder limits) {
        if (size != null) limits.setHardBlocks(blocks(size));
        if (softSize != null) limits.setSoftBlocks(blocks(softSize));
        if (files != null) limits.setHardFiles(files);
        if (softFiles != null) limits.setSoftFiles(softFiles);
        return limits.build();
    }

    /// Scripts rely on `set --size 0`, which gives the least limit.
    private long blocks(Size limit) {
        return action == Action.change && limit.equals(Size.ZERO) ? 0 : Math.max(1, limit.bytes() / (xattrs == null ? BLOCK : 1));
    }

    private void report(String owner, Map<String, String> former, Map<String, String> now) {
        print("limits     of %s: %s", owner, now.isEmpty() ? "none" : String.join(" ", now.values()));
        former.keySet().removeAll(now.keySet());
        if (!former.isEmpty())
            print("removed    %s%s", String.join(" ", former.values()), action == Action.set ? "; 'quota change' keeps the limits that you do not give" : "");
        if (action == Action.set && (Size.ZERO.equals(size) || Size.ZERO.equals(softSize)))
            print("note       here a size of 0 is the least limit; leave the option out for no limit");
    }

    /// The limits as the options that set them, by the options' names.
    private Map<String, String> words(Limits limits) {
        LongFunction<String> bytes = blocks -> xattrs == null ? Bytes.exact(blocks * BLOCK) : Long.toString(blocks);
        var words = new LinkedHashMap<String, String>();
        words.put("--size", bytes.apply(limits.getHardBlocks()));
        words.put("--soft-size", bytes.apply(limits.getSoftBlocks()));
        words.put("--files", Long.toString(limits.getHardFiles()));
        words.put("--soft-files", Long.toString(limits.getSoftFiles()));
        words.values().removeIf("0"::equals);
        words.replaceAll((option, value) -> option + " " + value);
        return words;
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

    private long projectOfTree() throws IOException {
        return new QuotaTree(this, environment().absolute(tree)).project(action == Action.set || action == Action.change);
    }

    private void list() throws IOException {
        var found = new ArrayList<TotalCounts>();
        for (var kind : List.of(Kind.USER, Kind.GROUP, Kind.PROJECT, Kind.XATTR)) found.addAll(totals(mount(dir), kind, 0, -1, true));
        if (user != null || group != null || project != null || tree != null || xattrs != null) {
            var one = Total.of(owner().build());
            found.removeIf(total -> !Total.of(total).equals(one));
        }
        if (json) {
            for (var total : found) printJson(mount(dir), total);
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
        var trees = found.stream().map(total -> treeOf(mount(dir), total).orElse("")).toList();
        int width = trees.stream().mapToInt(String::length).max().orElse(0);
        for (int i = 0; width > 0 && i < rows.size(); i++) {
            var row = Arrays.copyOf(rows.get(i), rows.get(i).length + 1);
            row[row.length - 1] = ("%-" + Math.max(width, "Tree".length()) + "s").formatted(i == 0 ? "Tree" : trees.get(i - 1));
            rows.set(i, row);
        }
        table(rows);
    }

    private void printJson(Path mount, TotalCounts total) {
        environment().out().println(Json.line(total, keys -> treeOf(mount, total).ifPresent(path -> keys.addProperty("path", path))));
    }

    /// The directory whose own project this is, from the volume's root. Only root may look it up.
    private Optional<String> treeOf(Path mount, TotalCounts total) {
        if (total.getKind() != Kind.PROJECT) return Optional.empty();
        try {
            return Optional.ofNullable(QuotaTree.projects(this, mount).topOf(total.getId())).map(path -> "/" + path);
        } catch (IOException e) {
            throw new CommandFailure(e.getMessage(), e);
        }
    }

    private static String limit(long files) {
        return files == 0 ? "-" : Long.toString(files);
    }

    private static String name(TotalCounts total) {
        var id = Long.toUnsignedString(total.getId());
        return switch (total.getKind()) {
            case USER -> "user " + NameService.names("passwd", List.of(total.getId())).getOrDefault(total.getId(), id);
            case GROUP -> "group " + NameService.names("group", List.of(total.getId())).getOrDefault(total.getId(), id);
            case XATTR -> Total.of(total).text();
            default -> "project " + id;
        };
    }
}
