package dev.cairn.node.cli.archive;

import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.Cairn;
import dev.cairn.text.Bytes;
import dev.cairn.tier.restore.Extraction;
import dev.cairn.tier.restore.Extraction.Finding;
import dev.cairn.tier.restore.PointChooser;
import dev.cairn.tier.restore.Selection;
import dev.cairn.tier.restore.TargetState;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.store.RestoreSource;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "extract",
        description = {"Gets files out of a tier's bucket or directory, without a volume.", "",
            "It only reads the store, checks every file against its sums, and names each file that it cannot get. If it is interrupted, "
                + "or files have to thaw, run it again: it resumes. Owners come back only for root."})
final class TierExtractCommand extends Cairn.Subcommand implements Extraction.Listener {
    @Parameters(index = "0", paramLabel = "STORE", description = "s3://BUCKET/PREFIX or /DIRECTORY.")
    String url;

    @Parameters(index = "1..*", paramLabel = "PATH", description = "Files and directories, from the volume's root. Default: all.")
    List<Path> paths = List.of();

    @Option(names = "--to", paramLabel = "TARGET", description = "A new or empty directory for the files. It gets mode 700.")
    Path target;

    @Option(names = "--list", description = "Print the size and path of each file instead.")
    boolean list;

    @Mixin
    BucketOptions options;

    @Mixin
    CatalogueOptions source;

    @Mixin
    PointOptions points;

    private long thawing;
    private long progressNanos = System.nanoTime();

    @Override
    public void run() throws IOException {
        if (!points.list && list == (target != null)) {
            throw usage("say either --to TARGET or --list");
        }
        long atMillis = parsed(source::atMillis);
        boolean wantsPoint = parsed(points::isWanted);
        try (var from = source.open(parsed(() -> options.bucket(url, "", environment())), atMillis, progress()::warn)) {
            var volume = source.chooseVolume(from.store(), "");
            var scratch = environment().absolute(source.scratch);
            try (var chooser = new PointChooser(new RestorePoints(from.store(), volume),
                    () -> from.versions(volume, scratch, this::reading, (_, why) -> unreadable(why)), scratch)) {
                if (points.list) {
                    var lines = PointOptions.listing(chooser, from, volume);
                    progress().now("");
                    lines.forEach(line -> print("%s", line));
                    return;
                }
                if (!list) {
                    Extraction.prepare(environment().absolute(target));
                }
                if (wantsPoint) {
                    givePoint(from.store(), volume, points.choose(chooser, from, atMillis, paths, progress()::warn));
                } else {
                    giveState(from, volume, atMillis, chooser);
                }
            }
        }
    }

    private void givePoint(ObjectStore store, String volume, PointChooser.Choice point) throws IOException {
        try (var tree = point.tree()) {
            progress().now("");
            if (list) {
                list(tree);
            } else {
                TargetState.claimForPoint(environment().absolute(target), "the restore point of %s (snapshot %d of volume %s)"
                        .formatted(point.marker().moment(), point.marker().snapshotNr(), volume), tree);
                print("%s", PointOptions.describe(point, paths));
                extract(store, tree);
            }
        }
        if (!point.flaw().isEmpty()) {
            fail("the files are not of one moment, because the point is incomplete: " + point.flaw());
        }
    }

    private void giveState(RestoreSource from, String volume, long atMillis, PointChooser chooser) throws IOException {
        try (var tree = from.tree(volume, environment().absolute(source.scratch), this::reading, (_, why) -> unreadable(why))) {
            progress().now("");
            if (list) {
                list(tree);
                return;
            }
            var state = source.at == null ? "the latest state" : "the state at " + Instant.ofEpochMilli(atMillis);
            TargetState.claim(environment().absolute(target), state + " of volume " + volume);
            print("%s", PointOptions.describeMixedState(chooser, atMillis, "a new directory"));
            if (source.at != null) {
                print("state      of %s", Instant.ofEpochMilli(atMillis));
            }
            extract(from.store(), tree);
        }
    }

    private void reading(int read, int all) {
        progress().now("reading the catalogue: %d of %d objects".formatted(read, all));
    }

    private void unreadable(IOException why) {
        fail(why.getMessage() + "; files may be missing or outdated");
    }

    private void list(CatalogueTree tree) throws IOException {
        var unknown = new Selection(tree, paths).walk((path, inode) -> {
            boolean hasNoCopy = inode.getSize() > 0 && inode.getCopy().isEmpty() && inode.getOlderCopy().isEmpty();
            print("%15d  %-7s  %s%s", inode.getSize(), hasNoCopy ? "no copy" : inode.getOlderCopy().isEmpty() ? "" : "older",
                    FileNames.text(path), Selection.isDirectory(inode) ? "/" : "");
            return true;
        });
        unknown.forEach(path -> fail(FileNames.text(path) + ": the catalogue has no such file"));
    }

    private void extract(ObjectStore store, CatalogueTree tree) throws IOException {
        var done = new Extraction(store, tree, environment().absolute(target), this).run(paths);
        progress().now("");
        print("extracted  %d files with %s to %s%s", done.extracted(), Bytes.human(done.bytes()), target,
                done.alreadyThere() == 0 ? "" : "; " + done.alreadyThere() + " were there");
        if (thawing > 0) {
            fail(thawing + " files are thawing from a cold storage class: run this again in some hours, and within three days");
        }
    }

    private void fail(String why) {
        progress().warn(why);
        failIf(true);
    }

    @Override
    public synchronized void found(Finding finding, Path path, String why) {
        switch (finding) {
            case FAILED -> fail(FileNames.text(path) + ": " + why);
            case THAWING -> thawing++;
            case OLDER, WARNING -> print("%-10s %s: %s", finding.name().toLowerCase(Locale.ROOT), FileNames.text(path), why);
        }
    }

    @Override
    public synchronized void progress(Extraction.Summary summary) {
        if (System.nanoTime() - progressNanos > 1_000_000_000L) {
            progressNanos = System.nanoTime();
            progress().now("%d files, %s".formatted(summary.extracted() + summary.alreadyThere(), Bytes.human(summary.bytes())));
        }
    }
}
