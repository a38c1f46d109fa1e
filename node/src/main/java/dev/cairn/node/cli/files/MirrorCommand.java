package dev.cairn.node.cli.files;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.block.Formats;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.cli.UndoSnapshot;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.cli.VolumePath;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.MirrorList;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorSummary;
import dev.cairn.proto.TreesCompared;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import dev.cairn.trees.compare.Comparison;
import dev.cairn.trees.mirror.MirrorRules;
import dev.cairn.trees.mirror.MirrorServer;
import dev.cairn.trees.mirror.MirrorTarget;
import dev.cairn.trees.mirror.MirrorVerification;
import dev.cairn.trees.mirror.MirrorVolume;
import dev.cairn.trees.mirror.Promotion;
import dev.cairn.trees.mirror.PullObserver;
import dev.cairn.trees.mirror.TargetStatus;
import dev.cairn.trees.tree.TreePaths;
import java.io.ByteArrayOutputStream;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "mirror", description = "Keeps a copy of a volume at a second site, as of one moment. See docs/guides/mirror.md.",
        subcommands = {MirrorPullCommand.class, MirrorCommand.Serve.class, MirrorCommand.Status.class, MirrorCommand.Verify.class,
            MirrorCommand.Promote.class, MirrorCommand.Forget.class})
@NullMarked
final class MirrorCommand extends Cairn.Group {
    private static final String UNCOMPARED = "pulls of version 0.7 may have left wrong bytes in files that were changed in place";
    private static final String COMPARE_LATER = "check such files against the source, a tier or their own checksums";

    static VolumePath locate(VolumeCommand command, Path given) throws IOException {
        if (Libc.effectiveUid() != 0) {
            throw new CommandFailure("this needs root, because a mirror has the files of all users");
        }
        var path = VolumePath.of(command.environment().absolute(given));
        if (command.statVolume(path.root()).getFormat() < Formats.V3) {
            throw new CommandFailure("a mirror needs snapshots, and so format 3: run 'cairn upgrade DIR' first");
        }
        return path;
    }

    static String fromRoot(VolumePath path) {
        return FileNames.text(path.root().relativize(path.live()));
    }

    /// Returns the path from the volume's root of the mirror that has this directory.
    private static String mirrorAround(MirrorVolume volume, VolumePath path) throws IOException {
        var around = new TreeSet<String>();
        for (var record : volume.records()) {
            var top = MirrorTarget.pathOf(volume, record);
            if (top != null && TreePaths.relative(top, fromRoot(path)) != null) {
                around.add(top);
            }
        }
        if (around.isEmpty()) {
            throw new CommandFailure(path.live() + " is no mirror: 'cairn mirror status DIR' lists those of the volume");
        }
        return around.last();
    }

    static final class Observer implements PullObserver {
        private final Progress progress;
        private volatile Supplier<String> text = () -> "waiting for the source";

        Observer(Progress progress) {
            this.progress = progress;
        }

        String text() {
            return text.get();
        }

        @Override
        public void progress(PullObserver.Step step, long done, long total) {
            text = () -> step == PullObserver.Step.FETCHING ? "fetching: %s of %s".formatted(Bytes.human(done), Bytes.human(total))
                    : step.name().toLowerCase(Locale.ROOT) + (done == 0 ? "" : ": " + done + " names");
        }

        @Override
        public void note(String what) {
            progress.now("");
            progress.announce(what);
        }
    }

    @Command(name = "serve", description = {"Serves a pull on standard input and output.", "",
        "Make it the forced command of the mirror's ssh key. That key can then only read DIR, and roll the mirror's own snapshots."})
    static final class Serve extends VolumeCommand {
        @Parameters(paramLabel = "DIR", description = "The mount, or a directory in it.")
        Path dir = Path.of("");

        @Override
        public void run() throws IOException {
            if (Progress.personWatches()) {
                throw usage("this command is for ssh to start, and not for a terminal");
            }
            var path = locate(this, dir);
            if (!stat(path.live()).isDirectory()) {
                throw new CommandFailure(path.live() + " is no directory");
            }
            // The owner of a directory on the way could otherwise choose what is served.
            var typed = environment().cwd().resolve(dir).normalize();
            for (var at = typed; at.getParent() != null; at = at.getParent()) {
                if (Files.isSymbolicLink(at) && at.getParent().toRealPath().startsWith(path.root())) {
                    throw new CommandFailure(at + " is a symbolic link in the volume: name the directory itself");
                }
            }
            try (var volume = new MirrorVolume(path.root())) {
                var server = new MirrorServer(volume, fromRoot(path), new FileInputStream(FileDescriptor.in),
                        new FileOutputStream(FileDescriptor.out));
                failIf(!server.serve(FileNames.text(typed), message -> advice().complete(message)));
            }
        }
    }

    @Command(name = "status", description = {"Lists the mirrors that a volume has or serves, with the age of each.", "",
        "It asks no other site. It exits with 1 if a mirror is behind, changed, damaged or uncompared, or if its last pull failed."})
    static final class Status extends VolumeCommand.AtDir {
        @Override
        public void run() throws IOException {
            var list = MirrorList.newBuilder();
            try (var volume = new MirrorVolume(locate(this, mount()).root())) {
                for (var record : volume.records()) {
                    var summary = MirrorRules.summary(record, Instant.now().getEpochSecond()).toBuilder();
                    if (MirrorRules.isTarget(record)) {
                        TargetStatus.describe(volume, record, summary);
                    } else if (volume.snapshot(summary.getSnapshot()) == null && volume.records().contains(record)) {
                        // A pull changes the record before it deletes its former base.
                        summary.clearSnapshot();
                    }
                    list.addMirrors(summary);
                    failIf(!problems(summary.build()).isEmpty());
                }
            }
            if (json) {
                json(list);
            } else if (list.getMirrorsCount() == 0) {
                print("This volume neither has nor serves a mirror.");
            } else {
                list.getMirrorsList().forEach(this::show);
            }
        }

        private static List<String> problems(MirrorSummary mirror) {
            var problems = new ArrayList<String>();
            if (mirror.hasSource() && !mirror.hasPath()) {
                problems.add("its directory has been deleted: " + MirrorRules.startOver(mirror.getName()));
            }
            if (mirror.getMomentInFuture()) {
                problems.add("its last pull lies in the future, so its age is unknown: correct the clock, and pull again");
            } else if (MirrorRules.isBehind(mirror)) {
                problems.add("it is behind by more than " + Ages.text(Duration.ofSeconds(mirror.getAgeLimitSeconds())));
            }
            if (mirror.getState().equals("changed") && mirror.hasPath()) {
                problems.add("somebody has changed the directory, so pulls refuse it without --resync");
            }
            if (mirror.getMomentSec() != 0 && mirror.getSnapshot().isEmpty()) {
                problems.add("its snapshot has been deleted, so the next pull compares everything");
            }
            if (mirror.getSkippedFiles() > 0) {
                problems.add("the last pull has skipped unreadable files: " + mirror.getSkippedFiles()
                        + (mirror.hasSkippedList() ? ", named in " + mirror.getSkippedList() : ""));
            }
            if (mirror.getDamagedFiles() > 0) {
                problems.add("it has damaged files, which the next pull fetches again: " + mirror.getDamagedFiles());
            }
            if (mirror.getUncompared()) {
                problems.add("%s; each pull compares more of its files, and %d %% are done%s".formatted(UNCOMPARED,
                        mirror.getComparedPercent(), mirror.hasComparisonProblem() ? ", but " + mirror.getComparisonProblem() : ""));
            }
            if (mirror.getPromotionUnfinished()) {
                problems.add("its promotion has not finished: repeat 'cairn mirror promote %s'".formatted(Advice.quote(mirror.getPath())));
            }
            if (mirror.hasFailure()) {
                problems.add("the last pull has failed: " + mirror.getFailure());
            }
            return mirror.getState().equals("promoted") ? List.of() : problems;
        }

        private void show(MirrorSummary mirror) {
            print("mirror     %s, %s", mirror.getName(), !mirror.hasSource() ? "which pulls from this volume"
                    : "from %s to %s: %s".formatted(mirror.getSource(), mirror.hasPath() ? mirror.getPath() : "a deleted directory",
                            mirror.getState()));
            var age = mirror.getMomentInFuture() ? "in the future" : Ages.text(Duration.ofSeconds(mirror.getAgeSeconds())) + " ago";
            if (mirror.getMomentSec() == 0) {
                print("moment     none; the first pull began %s", age);
            } else {
                print("moment     %s, %s%s", Instant.ofEpochSecond(mirror.getMomentSec()), age,
                        mirror.getSnapshot().isEmpty() ? "" : ", in snapshot " + mirror.getSnapshot());
            }
            problems(mirror).forEach(problem -> print("problem    %s", advice().complete(problem)));
            if (mirror.getState().equals("promoted") && mirror.getUncompared()) {
                print("warning    %s; %s", UNCOMPARED, COMPARE_LATER);
            }
        }
    }

    @Command(name = "verify", description = {"Proves that the last pull's snapshot equals that of the source.", "",
        "Each side reads all of its files, and only checksums travel. Pulls go on meanwhile. Output and exit codes are those",
        "of the command compare."})
    static final class Verify extends ComparingCommand {
        @Parameters(paramLabel = "DIR", description = "The mirror, or a directory in it.")
        Path dir = Path.of("");

        @Mixin
        SshLink.Options ssh = new SshLink.Options();

        @Override
        TreesCompared compare(Comparison comparison) throws IOException {
            var path = locate(this, dir);
            try (var volume = new MirrorVolume(path.root())) {
                var top = mirrorAround(volume, path);
                var below = Objects.requireNonNull(TreePaths.relative(top, fromRoot(path)));
                return progress().during(() -> "comparing: " + comparison.names() + " names", () -> MirrorVerification.run(volume, top,
                        below, recalls, source -> new SshLink(ssh, source, 0, environment()), comparison));
            }
        }
    }

    @Command(name = "promote", description = {"Opens a mirror to its users, with the files of its newest complete pull.", "",
        "It needs no source. Projects and retention come into force, and later pulls are refused."})
    static final class Promote extends VolumeCommand {
        @Parameters(paramLabel = "DIR", description = "The mirror.")
        Path dir = Path.of("");

        @Option(names = "--snapshot", paramLabel = "NAME", description = "First restore this snapshot of a pull, with --delete.")
        @Nullable String snapshot;

        @Option(names = "--partial", description = "Accept a pull that lacks the files which it has skipped as unreadable.")
        boolean acceptsPartial;

        @Option(names = "--upgrade", description = "With --snapshot: " + SnapshotRestoreCommand.UPGRADE_HELP)
        boolean upgrades;

        @Mixin
        DryRun dryRun = new DryRun();

        @Override
        public void run() throws IOException {
            var path = locate(this, dir);
            try (var volume = new MirrorVolume(path.root())) {
                volume.requireWritable();
                var top = mirrorAround(volume, path);
                if (!top.equals(fromRoot(path))) {
                    throw new CommandFailure(path.live() + " is only a part of a mirror: name the mirror's own directory");
                }
                try (var target = dryRun.wanted ? MirrorTarget.inspect(volume, top) : MirrorTarget.lock(volume, top)) {
                    promote(target, path.live());
                }
            }
        }

        private void promote(MirrorTarget target, Path top) throws IOException {
            var promotion = new Promotion(target, snapshot, acceptsPartial, new Restorer(top), new Observer(progress()));
            var planned = progress().during(() -> "checking", promotion::check);
            var excess = progress().during(() -> "checking", () -> QuotaForecast.excess(this, top, promotion, planned));
            if (excess.isPresent()) {
                throw new CommandFailure("the mirror is not promoted, because " + excess.get() + " for its files: raise that quota");
            }
            show(planned, target);
            if (!target.damagedFiles().isEmpty()) {
                advise("warning    the mirror has damaged files, which 'cairn scrub status DIR' lists; "
                        + "only a pull before the promotion fetches them again");
            }
            if (promotion.isUnchecked()) {
                print("warning    snapshot %s has been deleted, so nothing shows whether somebody has changed the files since",
                        planned.getLocalSnapshot());
            }
            if (dryRun.wanted) {
                promotion.forecast();
            }
            if (!dryRun.stops(this)) {
                var promoted = progress().during(() -> "promoting", () -> promotion.run(planned));
                if (!promoted.equals(planned)) {
                    show(promoted, target);
                }
                print("promoted   %s; disable its timer, and set quotas, a snapshot schedule and tiers", top);
            }
        }

        private void show(MirrorMoment moment, MirrorTarget target) {
            print("moment     %s of %s", Instant.ofEpochSecond(moment.getCreatedSec()), target.record().getSource());
            if (!moment.getCompared()) {
                print("warning    %s, and not all files had been compared by this moment; %s", UNCOMPARED, COMPARE_LATER);
            }
        }

        private final class Restorer implements Promotion.Restorer {
            private final String top;

            Restorer(Path top) {
                this.top = FileNames.text(top);
            }

            private String[] restoreCommand(String name, String... options) {
                var advice = "'cairn mirror promote --upgrade --snapshot %s %s'"
                        .formatted(name + (acceptsPartial ? " --partial" : ""), Advice.quote(top));
                return Stream.of(List.of("snapshot", "restore", upgrades ? "--upgrade" : "--upgrade-advice=" + advice), List.of(options),
                        List.of(name, top)).flatMap(List::stream).toArray(String[]::new);
            }

            /// The dry run's list of files is of no interest, but its needs and its refusal are. A promotion does not have the
            /// restore's options.
            @Override
            public void check(String name) {
                var given = environment();
                var refusal = new ByteArrayOutputStream();
                var quiet = new Environment(dryRun.wanted ? given.out() : new PrintStream(OutputStream.nullOutputStream()),
                        new PrintStream(refusal, true, UTF_8), given.variables(), given.cwd(), given.volume());
                if (runCommand(quiet, restoreCommand(name, "--dry-run", "--summary", "--delete")) != Cairn.OK) {
                    refusal.toString(UTF_8).replace(UndoSnapshot.OPTION_ADVICE, "").lines().forEach(given.err()::println);
                    throw new CommandFailure("snapshot " + name + " cannot be restored, so the mirror is not promoted: remove the cause, "
                            + "or choose another --snapshot");
                }
            }

            @Override
            public void restore(String name) {
                if (runCommand(restoreCommand(name, "--delete")) != Cairn.OK) {
                    throw new CommandFailure("snapshot %s has not been restored: remove the cause, and repeat 'cairn mirror promote %s'"
                            .formatted(name, Advice.quote(top)));
                }
            }
        }
    }

    @Command(name = "forget", description = {"Ends a mirror on this side, and with it the warnings about its age.", "",
        "A source deletes the mirror's snapshots. A target keeps its files and snapshots."})
    static final class Forget extends VolumeCommand {
        @Parameters(index = "0", paramLabel = "NAME", description = "The mirror's name.")
        String name = "";

        @Parameters(index = "1", paramLabel = "DIR", description = "The mount.")
        Path dir = Path.of("");

        @Mixin
        DryRun dryRun = new DryRun();

        @Override
        public void run() throws IOException {
            try (var volume = new MirrorVolume(locate(this, dir).root())) {
                volume.requireWritable();
                // If the volume both serves and has a mirror of this name, the first call ends only the served one.
                var record = volume.records().stream().filter(known -> known.getName().equals(name))
                        .min(Comparator.comparing(MirrorRules::isTarget))
                        .orElseThrow(() -> new CommandFailure("there is no mirror " + name + ": see 'cairn mirror status DIR'"));
                print("mirror %s ends: %s, and another pull needs --resync", name,
                        MirrorRules.isTarget(record) ? "its files stay, but it cannot be promoted" : "its snapshots here are deleted");
                if (!dryRun.stops(this)) {
                    volume.forget(record);
                }
            }
        }
    }
}
