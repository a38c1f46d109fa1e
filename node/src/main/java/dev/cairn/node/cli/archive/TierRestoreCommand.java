package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.text.Bytes;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.restore.PointChooser;
import dev.cairn.tier.restore.Selection;
import dev.cairn.tier.restore.TreeWriter;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.store.RestoreSource;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "restore",
        description = {"Brings a lost volume back from a tier's bucket alone.", "",
            "On a new and empty volume:", "",
            "  cairn tier add NAME s3://BUCKET/PREFIX DIR",
            "  cairn tier restore NAME DIR",
            "  cairn tier run NAME DIR", "",
            "Names and attributes come back at once. Contents stay in the bucket until somebody reads them. If the command",
            "is interrupted, run it again: it resumes."})
final class TierRestoreCommand extends TierCommand.OfOneTier {
    @Parameters(index = "2..*", paramLabel = "PATH", description = "Files and directories, from the volume's root. Default: all.")
    List<Path> paths = List.of();

    @Mixin
    CatalogueOptions source;

    @Mixin
    PointOptions points;

    @Option(names = "--skip-unreadable", description = "Go on without objects of the catalogue that are missing or damaged. Files may then be missing or outdated.")
    boolean skipUnreadable;

    @Mixin
    DryRun dryRun = new DryRun();

    private final Set<String> warnings = new HashSet<>();

    @Override
    public void run() throws IOException {
        var tier = tier();
        var own = Long.toHexString(statVolume(mount(dir)).getFsid());
        long atMillis = parsed(source::atMillis);
        boolean wantsPoint = parsed(points::isWanted);
        try (var store = Stores.open(tier.policy().bucket());
             var from = source.open(tier.policy().bucket(), atMillis, this::warnOnce)) {
            var lost = source.chooseVolume(from.store(), own);
            PointChooser.Choice point;
            String description;
            try (var chooser = chooser(from, lost)) {
                if (points.list) {
                    var lines = PointOptions.listing(chooser, from, lost);
                    progress().now("");
                    lines.forEach(line -> print("%s", line));
                    return;
                }
                point = wantsPoint ? points.choose(chooser, from, atMillis, paths, this::warnOnce) : null;
                description = wantsPoint ? PointOptions.describe(point, paths) : PointOptions.describeMixedState(chooser, atMillis, "an empty volume");
            }
            var when = point != null ? " at the point of " + point.marker().moment() : source.at == null ? "" : " at " + Instant.ofEpochMilli(atMillis);
            var what = lost + when + (paths.isEmpty() ? "" : " with only " + paths);
            try (var ofPoint = point == null ? null : point.tree()) {
                progress().now("");
                tier.requireRestorable(what);
                print("plan       restore volume %s to %s", what, tier.root());
                print("%s", description);
                // A wrong time or path must not leave a guest in the bucket. The catalogue is read again below, because a living volume
                // may delete contents until this one has registered.
                if (ofPoint != null) {
                    printSize(ofPoint);
                    if (!point.flaw().isEmpty()) failIf(true);
                } else if (dryRun.wanted || source.at != null || !paths.isEmpty()) {
                    try (var tree = read(from, lost, null)) {
                        printSize(tree);
                    }
                }
            }
            if (dryRun.stops(this)) {
                TierSettingsCommand.offer(this, tier, from.store(), lost, atMillis);
                return;
            }
            tier.beginRestore(what);
            from.putBackKeyring();
            var users = new BucketUsers(store, own);
            // An intruder may have removed every sign of the old volume, and 'tier forget' would not know it.
            if (from.isSealed() && !users.others().containsKey(lost) && !users.forgotten().contains(lost)) new BucketUsers(store, lost).register(true);
            var living = users.others().keySet();
            if (users.forgotten().contains(lost)) print("warning    volume %s was declared gone: some of its contents may have been deleted", lost);
            try {
                users.registerAsGuestOf(lost);
            } catch (StoreException e) {
                if (e.kind() != StoreException.Kind.DENIED) throw e;
                print("warning    the bucket is read-only, so volume %s cannot learn of this one and may delete contents that it needs", lost);
            }
            tier.sharedWith(List.copyOf(living));
            try (var tree = read(from, lost, point);
                    var writer = new TreeWriter(tier, tree, done -> progress().now("%d of %d files and directories".formatted(done.made() + done.alreadyThere(), tree.size())))) {
                select(tree, from);
                if (source.at != null && point == null) print("state      of %s", Instant.ofEpochMilli(atMillis));
                writer.write();
                progress().now("");
                var done = writer.summary();
                print("restored   %d files and directories with %s%s", done.made(), Bytes.human(done.bytes()), done.alreadyThere() == 0 ? "" : "; " + done.alreadyThere() + " were there");
                writer.eachOlder(path -> print("older      %s changed after its last copy, and has the contents of that copy", path));
                if (done.withoutCopy() > 0) {
                    print("lost       the contents of %d files, which had not been copied yet. Reading them fails until they are overwritten:", done.withoutCopy());
                    writer.eachLost(path -> print("           %s", path));
                    failIf(point != null || writer.hasLost(tier.policy().copy()));
                }
            }
            tier.endRestore();
            TierSettingsCommand.offer(this, tier, from.store(), lost, atMillis);
            if (from.isSealed() && !tier.policy().history().locks()) print("warning    this volume renews no locks until you set history.lock in %s", tier.policyFile());
            if (!paths.isEmpty()) print("warning    this volume has only a part: if you forget the old one, the other files' contents are deleted after history.keep");
            print("guest      nothing is deleted in the bucket until you say which volume is gone:");
            print("           the old one: %s", advice().command("tier forget %s DIR --volume %s".formatted(name, lost)));
            print("           this one, after a drill: %s", advice().command("tier forget %s OLD-MOUNT --volume %s".formatted(name, own)));
        }
        print("start      %s", advice().command("tier run %s DIR".formatted(name)));
    }

    private void printSize(CatalogueTree tree) throws IOException {
        var sizes = new LongSummaryStatistics();
        walk(tree, inode -> sizes.accept(inode.getSize()));
        progress().now("");
        print("           %d names with %s", sizes.getCount(), Bytes.human(sizes.getSum()));
    }

    private PointChooser chooser(RestoreSource from, String volume) {
        var scratch = environment().absolute(source.scratch);
        return new PointChooser(new RestorePoints(from.store(), volume), () -> from.versions(volume, scratch, this::reading, (_, why) -> unreadable(why)), scratch);
    }

    /// @param point null for the state of the catalogue
    private CatalogueTree read(RestoreSource from, String volume, PointChooser.Choice point) throws IOException {
        if (point == null) return from.tree(volume, environment().absolute(source.scratch), this::reading, (_, why) -> unreadable(why));
        try (var chooser = chooser(from, volume)) {
            return chooser.choose(List.of(point.marker()), paths, !point.flaw().isEmpty(), (_, why) -> warnOnce(why))
                    .orElseThrow(() -> new CommandFailure("the restore point has become unusable meanwhile: run this command again")).tree();
        }
    }

    private void reading(int read, int all) {
        progress().now("reading the catalogue: %d of %d objects".formatted(read, all));
    }

    private Selection walk(CatalogueTree tree, Consumer<CatalogueInode> each) throws IOException {
        var selection = new Selection(tree, paths);
        var unknown = selection.walk((_, inode) -> {
            each.accept(inode);
            return true;
        });
        if (!unknown.isEmpty()) throw new CommandFailure(unknown.getFirst() + ": the catalogue has no such file; give a path from the volume's root");
        return selection;
    }

    /// Leaves only the wanted paths in the tree, and sees to it that agents will find their contents.
    private void select(CatalogueTree tree, RestoreSource from) throws IOException {
        Map<String, Boolean> needed = tree.scratchMap("needed");
        walk(tree, inode -> {
            var copy = TierCopy.of(inode);
            if (copy != null) needed.put(copy.object(), true);
        }).prune();
        long putBack = from.putBackContents(needed::containsKey, done -> progress().now("putting objects back: " + done), (_, why) -> unreadable(why));
        progress().now("");
        if (putBack > 0) print("put back   %d deleted or overwritten objects, from the bucket's versions", putBack);
    }

    private void unreadable(IOException why) {
        if (!skipUnreadable) throw new CommandFailure(why.getMessage() + "; bring it back, or add --skip-unreadable to restore the rest", why);
        warnOnce(why.getMessage() + "; files may be missing or outdated");
        if (points.wanted) failIf(true);
    }

    private synchronized void warnOnce(String warning) {
        if (warnings.add(warning)) print("warning    %s", warning);
    }
}
