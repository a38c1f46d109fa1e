package dev.cairn.node.cli.archive;

import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.Cairn;
import dev.cairn.text.Bytes;
import dev.cairn.tier.restore.Extraction;
import dev.cairn.tier.restore.Extraction.Finding;
import dev.cairn.tier.restore.Selection;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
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
        try (var from = source.open(parsed(() -> options.bucket(url, "", environment())), atMillis, progress()::warn)) {
            var store = from.store();
            var volume = source.chooseVolume(store, "");
            if (points.list) {
                PointOptions.listing(from, volume).forEach(line -> print("%s", line));
                return;
            }
            var point = points.choose(from, volume, atMillis);
            if (!list) {
                Extraction.prepare(environment().absolute(target));
            }
            try (var tree = from.tree(volume, point, environment().absolute(source.scratch),
                    (read, all) -> progress().now("reading the catalogue: %d of %d objects".formatted(read, all)),
                    (_, why) -> fail(why.getMessage() + "; files may be missing or outdated"))) {
                progress().now("");
                if (list) {
                    list(tree);
                } else {
                    print("%s", PointOptions.describe(from, volume, atMillis, point));
                    if (source.at != null && point == null) {
                        print("state      of %s", Instant.ofEpochMilli(atMillis));
                    }
                    extract(store, tree);
                }
            }
        }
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
