package dev.cairn.node.cli;

import dev.cairn.node.Json;
import dev.cairn.proto.Change;
import dev.cairn.proto.ForgetNames;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply.Row;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;
import picocli.CommandLine.Command;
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

    @Option(names = "--forget", description = "Print nothing, and forget which names have been removed until now.")
    boolean forget;

    @Parameters(index = "0", arity = "0..1", paramLabel = "DIR", description = "Report only changes below this directory. Default: the whole volume; see --path.")
    Path dir;

    /// Where a reader is: it knows everything up to `since`, and of what came later the part before `from`.
    record Place(long from, long since) {
        static Place parse(String text) {
            int dot = text.indexOf('.');
            long last = Long.parseLong(text.substring(dot + 1));
            var place = new Place(dot < 0 ? last + 1 : Long.parseLong(text.substring(0, dot)), last);
            if (place.since < 0 || place.from <= place.since) throw new NumberFormatException();
            return place;
        }

        @Override
        public String toString() {
            return from == since + 1 ? Long.toString(since) : from + "." + since;
        }
    }

    private Place place;
    /// Is printed when it is known where the next one is.
    private Row held;

    @Override
    public Integer call() throws InterruptedException {
        try {
            place = Place.parse(since);
        } catch (NumberFormatException e) {
            throw usage("'" + since + "' is not the 'seq' of a line");
        }
        var mount = mount(dir);
        if (forget) {
            forget(mount);
            return Cairn.OK;
        }
        for (long manifest = 0; ; Thread.sleep(LOOK_EVERY)) {
            manifest = pass(mount, manifest);
            if (environment().out().checkError()) return Cairn.FAILED;
            if (!follow) return Cairn.OK;
        }
    }

    /// @param manifest of the pass before
    /// @return of this one
    private long pass(Path mount, long manifest) {
        var question = ListChanges.newBuilder().setSince(place.since).setFrom(place.from).setBelow(dir != null).setManifest(manifest);
        for (long began = 0; ; ) {
            var reply = ask(mount, request -> request.setListChanges(question)).getListChanges();
            if (began == 0) began = reply.getManifest();
            for (var row : reply.getRowsList()) {
                print(new Place(row.getSeq(), place.since));
                held = row;
            }
            if (reply.getGap() != 0) {
                print(place);
                environment().out().flush();
                throw new CommandFailure("of the names that were removed after " + place + " the first, up to " + reply.getGap()
                        + ", are forgotten: 'cairn changes' without --since lists what there is, and goes on from there", null, FORGOTTEN);
            }
            if (!reply.hasMore()) {
                place = new Place(reply.getNextFrom(), reply.getNextSince());
                print(place);
                return began;
            }
            question.clearManifest().setAt(reply.getMore());
            if (environment().out().checkError()) return began;
        }
    }

    private void print(Place next) {
        if (held == null) return;
        var line = Change.newBuilder().setSeq(next.toString()).setWhat(held.getWhat().name().toLowerCase(Locale.ROOT)).setIno(held.getIno());
        if (held.getDir() != 0 || held.getOldDir() == 0) line.setDir(held.getDir()).setPath(held.getPath().toStringUtf8());
        if (held.getOldDir() != 0) line.setOldDir(held.getOldDir()).setOldPath(held.getOldPath().toStringUtf8());
        if (!held.getPath().isValidUtf8()) line.setPathBase64(held.getPath());
        if (!held.getOldPath().isValidUtf8()) line.setOldPathBase64(held.getOldPath());
        environment().out().println(Json.line(line));
        held = null;
    }

    private void forget(Path mount) {
        var question = ForgetNames.newBuilder();
        while (true) {
            var reply = ask(mount, request -> request.setForgetNames(question)).getForgetNames();
            if (!reply.getMore()) return;
            question.setThrough(reply.getThrough());
        }
    }
}
