package dev.cairn.node.cli.files;

import dev.cairn.filesystem.S3Gateway;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.SetRetention;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.text.Times;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Set;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "retain",
        description = {"Keeps files as they are until a date: nobody can write, rename, replace or delete them, or change their attributes.", "",
            "A retained directory keeps its name. A file that is created, moved or linked below it is retained until the same date once it has not",
            "changed for an hour. Reading, new hard links and archiving still work. Needs root. Root can end a retention, except on a volume",
            "made with 'mkfs --compliance', where it can only be extended."})
final class RetainCommand extends VolumeCommand.Printing {
    private static final long WITHOUT_END = Long.MAX_VALUE;
    private static final DateTimeFormatter SHOWN = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss");

    static final class What {
        @Option(names = "--until", paramLabel = "DATE", description = "2035-12-31 (through that day), 2035-12-31T18:00, or 'forever'.")
        String until;

        @Option(names = "--end", description = "End it now.")
        boolean end;

        @Option(names = "--show", description = "Print what is retained, and until when.")
        boolean show;
    }

    @ArgGroup(multiplicity = "1")
    What what;

    @Option(names = {"-r", "--recursive"}, description = "Include the existing files below a directory.")
    boolean recursive;

    @Option(names = "--s3-bucket", description = "Each FILE is a bucket or the root of an S3 gateway. From now on, its directories .sgwtmp and .vgwlocks are not retained.")
    boolean buckets;

    private final Set<Path> namedScratch = new HashSet<>();

    @Parameters(arity = "1..*", paramLabel = "FILE", description = "Files and directories on a mounted volume.")
    List<Path> files;

    @Override
    public void run() throws IOException {
        if (buckets && what.until == null) throw usage("--s3-bucket needs --until");
        if (what.show) {
            show();
            return;
        }
        long until = what.end ? 0 : seconds(this, what.until);
        // A wrong name or a refusal must not leave the first files changed.
        for (var file : files) {
            var at = environment().absolute(file);
            boolean compliance = statVolume(at).getCompliance();
            if (what.end && !compliance) continue;
            var shortened = new LongSummaryStatistics();
            forEach(at, (path, inos) -> retainedUntil(path, inos).filter(end -> end > until).forEach(shortened));
            if (shortened.getCount() == 0) continue;
            if (compliance) throw new CommandFailure(at + ": " + reason(Errno.EPERM));
            progress().warn("%s: this shortens %d of its retentions; the longest was until %s"
                    .formatted(at, shortened.getCount(), date(shortened.getMax())));
        }
        if (buckets) files.forEach(file -> markBucket(environment().absolute(file)));
        for (var file : files) forEach(environment().absolute(file), (path, inos) -> set(path, until, inos));
    }

    private void forEach(Path at, FilesBelow.Change change) throws IOException {
        if (recursive) FilesBelow.change(at, this::isExempt, change);
        else change.make(at, List.of());
    }

    /// The ends of the retentions that hold now. A file that has been deleted meanwhile has none.
    private LongStream retainedUntil(Path at, List<Long> inos) {
        return (inos.isEmpty() ? Stream.of(statMore(at)) : inos.stream().flatMap(ino -> statMore(at, ino).stream()))
                .filter(stat -> stat.getRetained() != 0).mapToLong(StatMoreReply::getRetainedUntil);
    }

    private boolean isExempt(Path dir) {
        if (what.end || !S3Gateway.isScratchDirectory(FileNames.bytes(dir.getFileName()))) return false;
        boolean exempt = isBucket(dir.getParent());
        if (namedScratch.add(dir)) {
            progress().warn(dir + (exempt ? " is left out: an S3 gateway has its unfinished uploads or its locks there"
                    : " is retained like any directory; a bucket of an S3 gateway needs --s3-bucket"));
        }
        return exempt;
    }

    private boolean isBucket(Path dir) {
        if (buckets && files.stream().map(environment()::absolute).anyMatch(dir::equals)) return true;
        try (var held = HeldFile.open(dir.resolve("."))) {
            return held.xattr(S3Gateway.BUCKET_XATTR) != null;
        } catch (IOException e) {
            throw new CommandFailure(dir + ": cannot tell whether it is a bucket: " + e.getMessage(), e);
        }
    }

    private static void markBucket(Path dir) {
        // The dot follows a symbolic link, and fails for a file.
        int result = TreeCalls.setXattr(FileNames.bytes(dir.resolve(".")), FileNames.bytes(S3Gateway.BUCKET_XATTR), new byte[] {'1'});
        if (result < 0) throw new CommandFailure(dir + " cannot be marked as a bucket (" + Libc.reason(-result) + "): name a directory, as root");
    }

    private void set(Path at, long until, List<Long> inos) {
        ask(at, request -> request.setSetRetention(SetRetention.newBuilder().setUntil(until).addAllInos(inos)));
    }

    static long seconds(Cairn.Subcommand command, String date) {
        if (date.equals("forever")) return WITHOUT_END;
        long seconds = command.parsed(() -> Times.parse(date, ZonedDateTime.now(), "2035-12-31, 2035-12-31T18:00, \"in 10 years\" or forever"),
                why -> "--until: " + why).getEpochSecond();
        if (seconds <= Instant.now().getEpochSecond()) throw command.usage("--until: " + date + " is in the past; --end ends a retention");
        return seconds;
    }

    private void show() {
        var rows = new ArrayList<String[]>();
        rows.add(new String[] {"File", "State", "Until"});
        for (var file : files) {
            var stat = statMore(environment().absolute(file));
            if (json) json(stat);
            else rows.add(new String[] {FileNames.text(file), state(stat), date(stat.getRetainedUntil())});
        }
        if (!json) table(rows);
    }

    private static String state(StatMoreReply stat) {
        if (stat.getRetained() != 0) return "retained";
        return stat.getRetainedUntil() > Instant.now().getEpochSecond() ? "settling" : "open";
    }

    static String date(long seconds) {
        if (seconds == 0) return "-";
        return seconds == WITHOUT_END ? "forever" : SHOWN.format(Instant.ofEpochSecond(seconds).atZone(ZoneId.systemDefault()));
    }

    @Override
    public String reason(Errno errno) {
        return errno == Errno.EPERM ? "not permitted: this needs root, and on a volume made with --compliance nobody can end or shorten a retention" : super.reason(errno);
    }
}
