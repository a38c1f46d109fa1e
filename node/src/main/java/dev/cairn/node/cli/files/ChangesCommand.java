package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.Change;
import dev.cairn.proto.ForgetNames;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListChangesReply.Row;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "changes",
        description = {"Prints the changes of a volume, from all machines, as one JSON object per line.", "",
            "'what' is created, contents (of a file, perhaps other things as well), attributes, renamed or deleted. Paths are relative to",
            "the volume's root: 'path' is the current one, 'old_path' the previous one. Each change appears at least once, in order. A name may be in",
            "use again when its deletion is reported: 'ino' says which file had it.", "",
            "Pass 'seq' to --since to continue after that line. Needs root. Exits with 4 when the volume no longer remembers all deletions",
            "since then: start again without --since."})
final class ChangesCommand extends VolumeCommand.AtPath {
    static final int FORGOTTEN = 4;
    /// Each look at a volume on which something has happened makes all mounts commit.
    private static final Duration LOOK_EVERY = Duration.ofSeconds(2);

    @Option(names = "--since", paramLabel = "SEQ", defaultValue = "0",
            description = "The 'seq' of the last line you have processed. Default: list every file as created.")
    String since;

    @Option(names = "--follow", description = "Keep running and print new changes.")
    boolean follow;

    @Option(names = "--forget", description = "Discard the volume's record of past deletions.")
    boolean forget;

    @Mixin
    DryRun dryRun;

    @Parameters(index = "0", arity = "0..1", paramLabel = "DIR", description = "Report only changes below this directory. Default: the whole volume; see --path.")
    Path dir;

    /// Where a reader is: it knows everything up to `since`, and of what came later the part before `from`.
    record Cursor(long from, long since) {
        static Cursor parse(String text) {
            int dot = text.indexOf('.');
            long last = Long.parseLong(text.substring(dot + 1));
            var cursor = new Cursor(dot < 0 ? last + 1 : Long.parseLong(text.substring(0, dot)), last);
            if (cursor.since < 0 || cursor.from <= cursor.since) throw new NumberFormatException();
            return cursor;
        }

        @Override
        public String toString() {
            return from == since + 1 ? Long.toString(since) : from + "." + since;
        }
    }

    private Cursor cursor;
    /// The version with which the latest pass began.
    private long manifest;
    /// Is printed when it is known where the next one is.
    private Row held;

    @Override
    public void run() throws InterruptedException {
        cursor = parsed(() -> Cursor.parse(since), _ -> "'" + since + "' is not the 'seq' of a line");
        var mount = mount(dir);
        if (forget) {
            if (cursor.since != 0) throw usage("--forget discards the whole record, and not only a part; leave out --since");
            statVolume(mount);
            if (dryRun.wanted || Progress.personWatches())
                print("The whole volume forgets its past deletions, so each reader of the changes that is behind has to start again.");
            if (dryRun.stops(this)) return;
            eachPage(mount, request -> request.setForgetNames(ForgetNames.getDefaultInstance()), _ -> {});
            return;
        }
        for (; ; Thread.sleep(LOOK_EVERY)) {
            var question = ListChanges.newBuilder().setSince(cursor.since).setFrom(cursor.from).setBelow(dir != null).setManifest(manifest);
            manifest = 0;
            printPages(mount, request -> request.setListChanges(question), page -> print(page.getListChanges()));
            if (outputFailed() || !follow) return;
        }
    }

    private void print(ListChangesReply page) {
        if (manifest == 0) manifest = page.getManifest();
        for (var row : page.getRowsList()) {
            print(new Cursor(row.getSeq(), cursor.since));
            held = row;
        }
        if (page.getGap() != 0) {
            print(cursor);
            environment().out().flush();
            throw new CommandFailure("the volume has forgotten the deletions between " + cursor + " and " + page.getGap()
                    + ": run 'cairn changes DIR' without --since, which lists every file", null, FORGOTTEN);
        }
        if (page.hasMore()) return;
        cursor = new Cursor(page.getNextFrom(), page.getNextSince());
        print(cursor);
    }

    private void print(Cursor next) {
        if (held == null) return;
        var line = Change.newBuilder().setSeq(next.toString()).setWhat(held.getWhat().name().toLowerCase(Locale.ROOT)).setIno(held.getIno());
        if (held.getDir() != 0 || held.getOldDir() == 0) line.setDir(held.getDir()).setPath(FileNames.text(held.getPath().toByteArray()));
        if (held.getOldDir() != 0) line.setOldDir(held.getOldDir()).setOldPath(FileNames.text(held.getOldPath().toByteArray()));
        jsonLine(line);
        held = null;
    }
}
