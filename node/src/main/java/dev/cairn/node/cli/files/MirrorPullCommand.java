package dev.cairn.node.cli.files;

import dev.cairn.node.cli.Rate;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.cli.VolumePath;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.text.Bytes;
import dev.cairn.text.Reason;
import dev.cairn.trees.mirror.MirrorRules;
import dev.cairn.trees.mirror.MirrorTarget;
import dev.cairn.trees.mirror.MirrorVolume;
import dev.cairn.trees.mirror.Pull;
import dev.cairn.trees.mirror.SourceAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "pull",
        description = {"Makes a directory equal to a new snapshot of another volume, over ssh.", "",
                "Only changes travel. The directory changes when all of them have arrived, and a snapshot then holds the new moment.",
                "After any interruption the next pull goes on. Only root enters the directory until it is promoted.",
                "The mirror remembers --name, --warn-after, --keep-last and --keep-daily."})
@NullMarked
final class MirrorPullCommand extends VolumeCommand.Printing {
    /// A volume has 256 snapshots at most.
    private static final int KEPT_MAX = 100;

    @Parameters(index = "0", paramLabel = "HOST:PATH", description = "The source: [USER@]HOST, and a mount or a directory in it.")
    String source = "";

    @Parameters(index = "1", paramLabel = "DIR", description = "A directory of a Cairn volume. For the first pull it is new or empty.")
    Path dir = Path.of("");

    @Option(names = "--name", paramLabel = "NAME",
            description = "What both sides call a new mirror. Default: this machine's name with a random suffix.")
    @Nullable String name;

    @Option(names = "--rate", paramLabel = "SIZE", description = "Receive at most so many bytes a second, such as 10M.")
    Rate rate = Rate.NONE;

    @Option(names = "--warn-after", paramLabel = "TIME", description = "The age at which both sides raise mirror-behind. Default: 1 day.")
    @Nullable Duration warnAfter;

    @Option(names = "--keep-last", paramLabel = "N",
            description = "Keep the snapshots of so many pulls. Default: 24.")
    @Nullable Integer keepLast;

    @Option(names = "--keep-daily", paramLabel = "N",
            description = "Also keep the last snapshot of so many days. Default: 30.")
    @Nullable Integer keepDaily;

    @Option(names = "--resync", description = "Accept another source or history, or a directory with other files. "
            + "It keeps the former files in a snapshot, and reads those that differ from the last snapshot which both sites have. "
            + "If the mirror needs no resync, it reads all files.")
    boolean resync;

    @Option(names = "--compare-all", description = "Read all files at both sites, and fetch what differs. "
            + "After an interruption, the same command goes on where it has stopped.")
    boolean comparesAll;

    @Option(names = "--skip-unreadable", description = "Leave out files that the source cannot read, and exit with 1 if there are any. "
            + "The snapshot of the last complete pull stays.")
    boolean skipsUnreadable;

    @Option(names = "--compare-for", paramLabel = "TIME", description = "While a mirror of version 0.7 has uncompared files, compare "
            + "them until the pull has run so long, but for at least a quarter of that time. Default: 40 minutes, or a third of "
            + "--warn-after if that is less.")
    @Nullable Duration compareFor;

    @Mixin
    SshLink.Options ssh = new SshLink.Options();

    @Override
    public void run() throws IOException {
        var options = options();
        long bytesPerSecond = rate.bytesPerSecond();
        if (compareFor != null && compareFor.compareTo(MirrorRules.AGE_LIMIT_MAX) > 0) {
            throw usage("--compare-for wants at most " + MirrorRules.AGE_LIMIT_MAX.toDays() + " days");
        }
        var path = MirrorCommand.locate(this, dir);
        boolean isNew = Files.notExists(path.live());
        try (var volume = new MirrorVolume(path.root()); var target = lockTarget(volume, path)) {
            var observer = new MirrorCommand.Observer(progress());
            var pull = new Pull(target, options, observer).comparingFor(compareFor).comparingAll(comparesAll);
            try {
                show(progress().during(observer::text,
                        () -> pull.run(() -> new SshLink(ssh, options.source(), bytesPerSecond, environment()))));
            } catch (IOException e) {
                try {
                    if (isNew && target.discardIfUnrecorded()) {
                        Files.delete(path.live());
                    } else {
                        pull.recordFailure(e, advice().complete(Reason.of(e)));
                    }
                } catch (IOException unrecorded) {
                    e.addSuppressed(unrecorded);
                }
                throw e;
            }
        }
    }

    private static MirrorTarget lockTarget(MirrorVolume volume, VolumePath path) throws IOException {
        volume.requireWritable();
        // Even an empty directory would change that mirror, and stop its pulls.
        var around = Files.exists(path.live()) ? null : MirrorTarget.unpromotedAround(volume, MirrorCommand.fromRoot(path));
        if (around != null) {
            throw new IOException(path.live() + " would lie in mirror " + around.getName() + ": name its directory, or one beside it");
        }
        Files.createDirectories(path.live());
        return MirrorTarget.lock(volume, MirrorCommand.fromRoot(path));
    }

    private Pull.Options options() {
        if (name != null && !MirrorRules.isName(name)) {
            throw usage("--name wants up to 32 letters, digits, - and _, beginning with a letter or a digit");
        }
        if (warnAfter != null && !MirrorRules.isAgeLimit(warnAfter)) {
            throw usage("--warn-after wants a time from 1 second to " + MirrorRules.AGE_LIMIT_MAX.toDays() + " days");
        }
        if ((keepLast != null && (keepLast < 1 || keepLast > KEPT_MAX)) || (keepDaily != null && (keepDaily < 0 || keepDaily > KEPT_MAX))) {
            throw usage("--keep-last wants 1 or more, --keep-daily 0 or more, and each " + KEPT_MAX + " at most");
        }
        return new Pull.Options(parsed(() -> SourceAddress.parse(source)), name, resync, skipsUnreadable, warnAfter, keepLast, keepDaily);
    }

    private void show(MirrorPulled pulled) {
        failIf(pulled.getSkippedFiles() > 0 || pulled.getDamagedFiles() > 0);
        if (json) {
            json(pulled);
            return;
        }
        print("names      created %d, moved %d, removed %d", pulled.getCreated(), pulled.getMoved(), pulled.getRemoved());
        print("received   %s, of which %s are contents", Bytes.human(pulled.getReceivedBytes()), Bytes.human(pulled.getContentBytes()));
        if (pulled.hasComparedPercent()) {
            print("compared   %d %% of the files; this pull has repaired %d", pulled.getComparedPercent(), pulled.getRepairedFiles());
        } else if (pulled.getRepairedFiles() > 0) {
            print("repaired   damaged files: %d; earlier snapshots keep the damage", pulled.getRepairedFiles());
        }
        if (pulled.getDamagedFiles() > 0) {
            advise("damaged    files that are left for the next pull: %d; 'cairn scrub status DIR' lists them", pulled.getDamagedFiles());
        }
        print("snapshot   %s", pulled.getSnapshot());
    }
}
