package dev.cairn.node.cli.files;

import com.google.protobuf.ByteString;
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
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.DiffSnapshotsReply.What;
import dev.cairn.proto.RestoreHoldChange.Outcome;
import dev.cairn.proto.RestoreStep;
import dev.cairn.proto.RestoreStep.Action;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotRestored;
import dev.cairn.proto.StatVolume;
import dev.cairn.text.Bytes;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ScratchFile;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.trees.restore.RestoreAborted;
import dev.cairn.trees.restore.RestoreExecutor;
import dev.cairn.trees.restore.RestoreHolder;
import dev.cairn.trees.restore.RestorePlan;
import dev.cairn.trees.restore.RestorePlanner;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "restore",
        description = {"Puts a file or a directory back in place, as a snapshot has it.", "",
            "It works with your own rights, and touches only what differs. Changed files are overwritten, and newer names stay.",
            "It first makes a snapshot, from which the restore can be undone. Files that are open for writing or change meanwhile",
            "are left alone and named. It holds its snapshot meanwhile, and an interrupted restore can be repeated.", "",
            "On a volume of format 6, a restore by root takes the snapshot's blocks back, and needs no room for a second copy."})
@NullMarked
final class SnapshotRestoreCommand extends VolumeCommand.Printing implements RestoreExecutor.Listener {
    /// From where moved files are renamed back.
    private enum Moves { NONE, WITHIN_PATH, ANYWHERE }

    static final String UPGRADE_HELP = "Raise the volume to format 6 first, so that the restore needs no room for a second copy. "
            + "Cairn before 0.9 cannot use the volume afterwards.";
    /// An inode, its name, an extent, the note of unchecked blocks and their index items take about half of this, and checksums 0.11 % of
    /// the contents. Until runs are merged, they can take twice as much.
    private static final long METADATA_BYTES_PER_FILE = 1500;
    private static final long DATA_BYTES_PER_METADATA_BYTE = 450;
    /// A mount frees deleted files in the background. One that gives no block for so long is probably open.
    private static final Poll FREEING = new Poll(Duration.ofSeconds(5), Duration.ofSeconds(1));

    @Parameters(index = "0", paramLabel = "NAME", description = "The snapshot's name.")
    String name = "";

    @Parameters(index = "1", paramLabel = "PATH", description = "A file or directory of the mount, which may be gone.")
    Path given = Path.of("");

    @Option(names = "--delete", description = "Also delete what the snapshot does not have, and rename moved files back.")
    boolean deletes;

    @Option(names = "--allow-missing", description = "The snapshot need not have PATH. With --delete, PATH is deleted then.")
    boolean allowsMissing;

    @Option(names = "--follow-moves", description = "Also rename back what was moved into PATH, or out of it and has not changed.")
    boolean followsMoves;

    @Option(names = "--undo", paramLabel = "SOURCE", description = "Take back only the changes of a restore from the snapshot SOURCE, "
            + "which has made NAME. Later work stays and is named. --delete then says that this restore has deleted files.")
    @Nullable String undoneSource;

    @Option(names = "--if-ctime", paramLabel = "SECONDS", description = "Refuse unless PATH still has this ctime, to the nanosecond.")
    @Nullable BigDecimal expectedCtimeSeconds;

    @Option(names = "--no-snapshot", description = "Make no snapshot first. The restore cannot be undone then.")
    boolean withoutSnapshot;

    @Option(names = "--upgrade", description = UPGRADE_HELP)
    boolean upgrades;

    @Option(names = "--upgrade-advice", hidden = true, paramLabel = "COMMAND", description = "What a refusal suggests for --upgrade.")
    @Nullable String upgradeAdvice;

    @Option(names = "--summary", hidden = true, description = "A dry run does not list the files.")
    boolean onlySummary;

    @Mixin
    DryRun dryRun = new DryRun();

    private final SnapshotRestored.Builder result = SnapshotRestored.newBuilder();
    private final AtomicLong examined = new AtomicLong();
    private final AtomicLong copiedBytes = new AtomicLong();
    private long conflicts;
    private long lackingRights;
    private long partlyOverwritten;
    /// [RestorePlan#occupiedBytes] of the last plan, if that has lacked space.
    private long occupiedBytes;
    /// The same for [RestorePlan#openBytes], and what that plan would leave free without the copies of open files.
    private long openBytes;
    private long spareBytes;
    private long openBytesMax = Long.MAX_VALUE;
    private @Nullable RestoreHolder holder;
    private boolean undoesInterruptedRestore;
    /// A file that was not restored has no name, or the restore could not look into a directory.
    private boolean leavesNamesMissing;
    private boolean mayTakeBack;
    private boolean hasFormat6;
    private boolean lacksSpace;
    private boolean volumeLacksRoomForBoth;
    /// Ends the message of a restore that cannot go on. It is empty if the snapshot stays held.
    private String holdAdvice = "";

    @Override
    public void run() throws IOException {
        var path = VolumePath.of(environment().absolute(given));
        var info = SnapshotCommand.named(this, path.snapshots(), name);
        var snapshot = path.snapshots().resolve(info.getName());
        if (Files.getFileStore(path.root()).isReadOnly()) {
            throw new CommandFailure(path.root() + " is mounted read-only: use a writable mount");
        }
        path.requireLinksAsIn(snapshot, environment().cwd().resolve(given));
        var scope = undoneSource == null ? new RestorePlan.Scope(snapshot, path.root(), path.names(), deletes, allowsMissing)
                : undoScope(path, undoneSource, snapshot);
        path = new VolumePath(path.root(), scope.names());
        mayTakeBack = RestorePlan.mayTakeBlocksBack(snapshot);
        if (upgrades && !mayTakeBack) {
            throw new CommandFailure("--upgrade needs root or the node's user, and a node of Cairn 0.9 or later: leave the option out");
        }
        holdAdvice = RestoreHolds.isHeldByOperator(info) ? "" : "; %s'cairn snapshot hold %s %s' keeps the snapshot meanwhile"
                .formatted(mayTakeBack ? "" : "as root, ", name, Advice.quote(path.root()));
        say("path", shown(path.live()));
        try (var sources = new HeldSources(this, path)) {
            holder = dryRun.wanted ? null : sources.hold(name);
            if (!dryRun.wanted && undoneSource != null) {
                sources.hold(undoneSource);
            }
            // The question also commits the accident, so that the server knows which blocks the files have let go of.
            hasFormat6 = mayTakeBack && statVolume(path.root()).getFormat() >= Formats.V6;
            undoesInterruptedRestore = undoneSource != null && RestoreHolder.mayHaveLeftNamesMissing(
                    SnapshotCommand.named(this, path.snapshots(), undoneSource), path.names());
            var outcome = Outcome.NAMES_MISSING;
            try {
                restoreOrRefuse(scope, path);
                outcome = leavesNamesMissing ? outcome : result.getFailed() > 0 ? Outcome.FILES_LEFT : Outcome.COMPLETE;
            } finally {
                holdAdvice = sources.end(outcome) ? "" : holdAdvice;
            }
        }
        if (result.getFailed() > 0 && !holdAdvice.isEmpty()) {
            progress().warn("the files above were not restored" + holdAdvice);
        }
        if (json) {
            json(result);
        } else if (result.getKept() > 0) {
            print("kept       %d newer files and directories%s", result.getKept(),
                    undoneSource != null ? "" : deletes ? ", because something could not be restored" : "; --delete removes them");
        }
    }

    private void restoreOrRefuse(RestorePlan.Scope scope, VolumePath path) throws IOException {
        var moves = followsMoves ? Moves.ANYWHERE : scope.deletes() ? Moves.WITHIN_PATH : Moves.NONE;
        var shortage = restoreOnceFreed(scope, path, moves);
        long roomForOpenBytes = spareBytes / 2;
        boolean lacksRoomForOpenFiles = openBytes > 0;
        shortage = orWithMoreMoves(shortage, scope, path, moves);
        // Some open files have to stay as they are. The copies of the others leave half of the room to the programs that are at work.
        if (shortage.isPresent() && lacksRoomForOpenFiles) {
            openBytesMax = Math.max(0, roomForOpenBytes);
            shortage = orWithMoreMoves(restore(scope, path, moves), scope, path, moves);
        }
        if (shortage.isPresent()) {
            throw new CommandFailure("nothing has been changed: " + shortage.get() + occupiedAdvice(path) + moveAdvice(path) + holdAdvice
                    + upgradeAdvice(path));
        }
    }

    /// Newer names stay unless there is no room for both.
    private Optional<String> orWithMoreMoves(Optional<String> shortage, RestorePlan.Scope scope, VolumePath path, Moves tried)
            throws IOException {
        var last = shortage;
        for (var moves : Moves.values()) {
            if (last.isPresent() && moves.compareTo(tried) > 0) {
                last = restore(scope, path, moves);
            }
        }
        return last;
    }

    private String upgradeAdvice(VolumePath path) {
        if (!lacksSpace || hasFormat6 || upgrades) {
            return "";
        }
        var options = (deletes ? " --delete" : "") + (allowsMissing ? " --allow-missing" : "") + (followsMoves ? " --follow-moves" : "")
                + (undoneSource == null ? "" : " --undo " + undoneSource) + (withoutSnapshot ? " --no-snapshot" : "")
                + (expectedCtimeSeconds == null ? "" : " --if-ctime " + expectedCtimeSeconds.toPlainString());
        var command = upgradeAdvice != null ? upgradeAdvice
                : "'cairn snapshot restore --upgrade %s %s'".formatted((options + " " + name).strip(), Advice.quote(path.live()));
        return !mayTakeBack ? "; root can restore without a second copy"
                : "; " + command + " needs no second copy, and raises the volume to format 6, which Cairn before 0.9 cannot use";
    }

    private RestorePlan.Scope undoScope(VolumePath path, String sourceName, Path before) {
        if (Files.notExists(path.snapshots().resolve(sourceName))) {
            throw new CommandFailure(("snapshot %s is gone, so the restore's changes cannot be told from later work; restore single files "
                    + "from %s, which 'cairn snapshot diff %s %s' lists").formatted(sourceName, name, name, Advice.quote(path.live())));
        }
        var source = path.snapshots().resolve(SnapshotCommand.named(this, path.snapshots(), sourceName).getName());
        return new RestorePlan.Scope(source, path.root(), path.names(), deletes, allowsMissing).undo(before);
    }

    /// To be called after the plan, whose steps fail if the file changes later.
    private void requireExpectedCtime(Path file) throws IOException {
        if (expectedCtimeSeconds != null && (Files.notExists(file, LinkOption.NOFOLLOW_LINKS)
                || UndoSnapshot.ctimeSeconds(file).compareTo(expectedCtimeSeconds) != 0)) {
            throw new CommandFailure(shown(file) + " has changed since, and stays as it is; leave out --if-ctime to overwrite that work");
        }
    }

    /// Plans again for as long as deleted files let go of the blocks that the restore has no room to copy.
    private Optional<String> restoreOnceFreed(RestorePlan.Scope scope, VolumePath path, Moves moves) throws IOException {
        var shortage = restore(scope, path, moves);
        for (long before = Long.MAX_VALUE; occupiedBytes > 0 && occupiedBytes < before; ) {
            long seen = occupiedBytes;
            before = seen;
            shortage = FREEING.until(() -> {
                commit(path.root());
                return restore(scope, path, moves);
            }, _ -> occupiedBytes < seen);
        }
        return shortage;
    }

    private String occupiedAdvice(VolumePath path) {
        return occupiedBytes == 0 ? "" : "; other files still have %s of its blocks: %s'cairn top %s' names deleted files that are open"
                .formatted(Bytes.human(occupiedBytes), deletes ? "" : "--delete removes those that were changed and renamed, and ",
                        Advice.quote(path.root()));
    }

    /// Returns why there is no room for the plan, if so.
    private Optional<String> restore(RestorePlan.Scope scope, VolumePath path, Moves moves) throws IOException {
        try (var scratch = new ScratchFile(Catalogue.SCRATCH); var plan = new RestorePlan(scope, scratch)) {
            if (hasFormat6 || upgrades) {
                plan.takeBlocksBack();
            }
            if (mayTakeBack) {
                plan.considerKnownDamage();
            }
            plan.limitOpenBytes(openBytesMax);
            if (undoesInterruptedRestore) {
                plan.blameMissingNamesOnRestore();
            }
            makePlan(plan, path, moves);
            requireExpectedCtime(path.live());
            var shortage = conflicts > 0 ? Optional.<String>empty() : fit(plan, path);
            if (shortage.isEmpty()) {
                if (withoutSnapshot && result.getFailed() > 0 && !plan.removesFirst()) {
                    plan.keepNewerFiles();
                    count(plan);
                }
                show(plan, path);
                requireSafeRemovals(plan, scope);
                if (dryRun.wanted && !withoutSnapshot && changes() > result.getCreated()) {
                    forecastUndoSnapshot(path);
                }
                if (!dryRun.stops(this) && changes() > 0) {
                    apply(plan, path);
                }
            }
            return shortage;
        } catch (RestoreAborted e) {
            throw new CommandFailure(e.getMessage() + holdAdvice, e);
        }
    }

    private void makePlan(RestorePlan plan, VolumePath path, Moves moves) throws IOException {
        examined.set(0);
        try {
            progress().during(withStallAdvice(() -> "comparing: " + examined + " files", path), () -> {
                var planner = new RestorePlanner(plan, moves != Moves.NONE, examined::incrementAndGet);
                if (moves == Moves.ANYWHERE) {
                    forEachRename(path, (then, now) -> planner.follow(then, now, followsMoves));
                }
                planner.plan();
                return true;
            });
        } catch (NoSuchFileException e) {
            throw new CommandFailure("snapshot %s does not have %s: 'cairn snapshot list DIR' shows the others".formatted(name, given), e);
        }
        count(plan);
    }

    private void count(RestorePlan plan) {
        result.clear();
        partlyOverwritten = 0;
        plan.forEach(_ -> {}, this::done);
    }

    private Optional<String> fit(RestorePlan plan, VolumePath path) throws IOException {
        // The blocks of replaced files do not count, because a snapshot may hold them.
        long freeBytes = Files.getFileStore(path.root()).getUsableSpace();
        if (result.getCopiedBytes() - plan.donatedBytes() > freeBytes) {
            plan.removeFirst(RestorePlan.EarlyRemovals.DONORS);
        }
        lacksSpace = result.getCopiedBytes() - plan.donatedBytes() > freeBytes;
        occupiedBytes = lacksSpace ? plan.occupiedBytes() : 0;
        openBytes = lacksSpace ? plan.openBytes() : 0;
        spareBytes = freeBytes - (result.getCopiedBytes() - plan.donatedBytes() - plan.openBytes());
        if (lacksSpace) {
            var underGuard = guardDays(path.snapshots()) == 0 ? ""
                    : ". Guarded snapshots keep their space, so give up a reserve with 'cairn copies --reserve 0 DIR', or add a disk";
            return Optional.of("the restore needs %s, and %s is free; make room, or restore a part%s"
                    .formatted(Bytes.human(result.getCopiedBytes() - plan.donatedBytes()), Bytes.human(freeBytes), underGuard));
        }
        volumeLacksRoomForBoth = plan.removesFirst();
        var dir = path.nearestReadableDirectory();
        if (QuotaForecast.excess(this, dir, plan).isEmpty()) {
            return Optional.empty();
        }
        plan.removeFirst(RestorePlan.EarlyRemovals.ALL);
        volumeLacksRoomForBoth = false;
        return QuotaForecast.excess(this, dir, plan).map(why -> why + "; delete files, have it raised, or restore a part");
    }

    private void requireSafeRemovals(RestorePlan plan, RestorePlan.Scope scope) {
        if (plan.removesFirst() && withoutSnapshot && scope.deletes() && result.getFailed() > 0) {
            throw new CommandFailure("nothing has been changed, because " + RestoreExecutor.DELETES_BEFORE_FAILURE + holdAdvice);
        }
        if (holder == null || (!plan.removesFirst() && partlyOverwritten == 0)) {
            return;
        }
        holder.obstacleToRemovals().ifPresent(why -> {
            throw new CommandFailure("nothing has been changed, because the restore has to remove files first, and cannot hold its "
                    + "snapshot (" + why + ")" + holdAdvice);
        });
        if (holder.mayBeIgnored()) {
            progress().warn(SnapshotCommand.SLOT_IGNORES_HOLDS);
        }
    }

    /// Somebody may work in a moved tree that has changed, so only the user can decide to take it back.
    private String moveAdvice(VolumePath path) {
        var advice = new StringBuilder();
        forEachRename(path, (then, now) -> {
            if (advice.isEmpty() && !now.startsWith(path.live()) && Files.notExists(then, LinkOption.NOFOLLOW_LINKS)) {
                advice.append("; what was moved away needs no room: 'mv -nT %s %s'".formatted(Advice.quote(now), Advice.quote(then)));
            }
        });
        return advice.toString();
    }

    /// Delivers the earlier and the present path.
    private void forEachRename(VolumePath path, BiConsumer<Path, Path> visitor) {
        var question = DiffSnapshots.newBuilder().setFromNr(SnapshotCommand.named(this, path.snapshots(), name).getNr());
        path.names().forEach(part -> question.addPath(ByteString.copyFrom(FileNames.bytes(part))));
        eachPage(path.snapshots(), request -> request.setDiffSnapshots(question), page -> {
            for (var row : page.getDiffSnapshots().getRowsList().stream().filter(one -> one.getWhat() == What.RENAMED).toList()) {
                var now = path.root().resolve(FileNames.path(row.getPath().toByteArray()));
                var then = path.root().resolve(FileNames.path(row.getOldPath().toByteArray()));
                visitor.accept(then, now);
            }
        });
    }

    private void show(RestorePlan plan, VolumePath where) {
        plan.forEach(_ -> {}, step -> {
            var path = RestorePlan.path(step);
            if (step.getAction() == Action.SKIP || step.getAction() == Action.CONFLICT) {
                complain(path, "cannot be restored", step.getDetail());
                leavesNamesMissing |= Files.isDirectory(path, LinkOption.NOFOLLOW_LINKS);
            } else if (dryRun.wanted ? step.getAction() != Action.FINISH && !onlySummary
                    : conflicts == 0 && (step.getBesideRestored() || step.getAction() == Action.MOVE
                            || (undoneSource != null && step.getAction() == Action.KEEP))) {
                var detail = step.getBesideRestored() ? "newer than the restored files beside it" : step.getDetail();
                (json ? environment().err() : environment().out()).printf("%-10s %s%s%n", step.getAction().name().toLowerCase(Locale.ROOT),
                        shown(path), detail.isEmpty() ? "" : "\t" + SnapshotDiffCommand.escaped(detail));
            }
            if (step.getLacksRights()) {
                lacksRights(path);
            }
        });
        if (conflicts > 0) {
            throw new CommandFailure("nothing has been changed, because of the " + result.getFailed() + " files above" + holdAdvice);
        }
        if (!plan.knowsWriters()) {
            progress().warn("nodes of version 0.5 and earlier do not tell which files are open: stop the writers on their machines");
        }
        if (plan.removesFirst()) {
            say(volumeLacksRoomForBoth ? "volume" : "quota",
                    "has no room for both versions, so files are removed before the earlier ones come back");
        } else if (partlyOverwritten > 0) {
            say("overlap", partlyOverwritten + " files still have blocks of their earlier versions, so each is missing for a moment");
        }
        if (plan.openBytes() > 0) {
            say("open", "programs have newer versions open, so " + Bytes.human(plan.openBytes()) + " has to be copied");
        }
        long donatedBytes = Math.min(plan.donatedBytes(), result.getCopiedBytes());
        result.setCopiedBytes(result.getCopiedBytes() - donatedBytes).setTakenBackBytes(result.getTakenBackBytes() + donatedBytes);
        say("plan", changes() == 0 ? "nothing to restore"
                : counts("create %d, replace %d, update %d, delete %d%s; copy %s", "move") + takenBack(", take back "));
        if (result.getMetadataBytes() > 0) {
            showNeeds(where);
        }
        if (upgrades && !hasFormat6 && changes() > 0) {
            say("format", "the volume gets format 6, which cannot be undone");
        }
    }

    /// Too little metadata is no reason to refuse: the figure is an estimate, and on owned disks the metadata grows by itself.
    private void showNeeds(VolumePath path) {
        var free = ask(path.snapshots(), request -> request.setStatVolume(StatVolume.newBuilder().setWithoutSeq(true))).getStatVolume()
                .getSpace().getMetadata();
        long freeBytes = (free.getFree() + free.getHeld()) * free.getBlockBytes();
        if (dryRun.wanted) {
            say("needs", "%s of data, and about %s of metadata; %s and %s are free".formatted(Bytes.human(result.getCopiedBytes()),
                    Bytes.human(result.getMetadataBytes()), Bytes.human(path.root().toFile().getUsableSpace()), Bytes.human(freeBytes)));
        }
        if (result.getMetadataBytes() > freeBytes) {
            progress().warn("the restore needs about %s of metadata, and %s is free; if it runs out, add space and repeat the command"
                    .formatted(Bytes.human(result.getMetadataBytes()), Bytes.human(freeBytes)));
        }
    }

    private String takenBack(String label) {
        return result.getTakenBackBytes() == 0 ? "" : label + Bytes.human(result.getTakenBackBytes());
    }

    private void raiseFormat(VolumePath path) {
        var own = environment();
        var quiet = new Environment(new PrintStream(OutputStream.nullOutputStream()), own.err(), own.variables(), own.cwd(), own.volume());
        // The question's answer also tells the mount of the new format.
        if (runCommand(quiet, "upgrade", "--json", "--format", Integer.toString(Formats.V6), FileNames.text(path.root())) != Cairn.OK
                || statVolume(path.root()).getFormat() < Formats.V6) {
            throw new CommandFailure("no file has been changed, because the volume has not got format 6" + holdAdvice);
        }
    }

    private void apply(RestorePlan plan, VolumePath path) throws IOException {
        if (upgrades && !hasFormat6) {
            raiseFormat(path);
        }
        long steps = changes();
        var bytes = Bytes.human(result.getCopiedBytes() + result.getTakenBackBytes());
        boolean onlyCreates = steps == result.getCreated();
        boolean deletesNames = (deletes || undoneSource != null) && result.getDeleted() > 0;
        result.clear();
        var executor = new RestoreExecutor(plan, withoutSnapshot ? 0 : makeUndoSnapshot(plan, path, onlyCreates, deletesNames),
                Objects.requireNonNull(holder), this);
        Supplier<String> state = () -> "restoring: %d of %d files, %s of %s"
                .formatted(changes(), steps, Bytes.human(copiedBytes.get()), bytes);
        progress().during(withStallAdvice(state, path), () -> {
            executor.run(path.nearestReadableDirectory());
            return true;
        });
        say("restored", counts("created %d, replaced %d, updated %d, deleted %d%s; copied %s", "moved") + takenBack(", took back "));
        if (result.getTakenBackBytes() > 0) {
            say("unread", "Cairn now checks those blocks, and 'cairn status %s' shows how far it is".formatted(Advice.quote(path.root())));
        }
        if (lackingRights > 1) {
            progress().warn((lackingRights - 1) + " more files had or have another owner or project");
        }
    }

    /// A restore may wait for a tier's agent, a lock or a machine, and only the node knows which.
    private Supplier<String> withStallAdvice(Supplier<String> state, VolumePath path) {
        return Progress.withAdviceOnStall(state,
                advice().complete("'cairn status %s' names what it waits for".formatted(Advice.quote(path.root()))));
    }

    private UndoSnapshot undoSnapshot(VolumePath path) {
        return new UndoSnapshot(this, path, SnapshotKind.undoName(Instant.now(), Libc.effectiveUid()));
    }

    private void forecastUndoSnapshot(VolumePath path) {
        try {
            undoSnapshot(path).forecast(name);
        } catch (CommandFailure e) {
            throw new CommandFailure(e.getMessage() + holdAdvice, e);
        }
    }

    /// Returns the snapshot's number, or 0 if the restore can do without it.
    private int makeUndoSnapshot(RestorePlan plan, VolumePath path, boolean onlyCreates, boolean deletesNames) {
        SnapshotInfo made;
        try {
            made = onlyCreates ? undoSnapshot(path).create() : undoSnapshot(path).obtain(name);
        } catch (CommandFailure e) {
            if (onlyCreates) {
                progress().warn(advice().complete("the restore only adds files, and goes on without a snapshot (" + e.getMessage() + ")"));
                return 0;
            }
            throw new CommandFailure(UndoSnapshot.refusal(e).getMessage() + holdAdvice, e);
        }
        var undo = made.getName();
        result.setUndoSnapshot(undo);
        say("snapshot", undo + " has the present state, "
                + (Libc.effectiveUid() == 0 ? "until you delete it" : "for up to " + SnapshotKind.AGE_MAX.toDays() + " days"));
        var options = "--undo " + name + (deletesNames ? " --delete" : "") + (plan.leavesPath() ? " --follow-moves" : "");
        result.addAllUndoArguments(List.of(("snapshot restore " + options + " " + undo).split(" ")))
                .addUndoArguments(FileNames.text(path.live()));
        say("to undo", "'cairn snapshot restore %s %s', while snapshot %s exists"
                .formatted(options + " " + undo, Advice.quote(path.live()), name));
        return made.getNr();
    }

    private long changes() {
        return result.getCreated() + result.getReplaced() + result.getUpdated() + result.getDeleted() + result.getMoved();
    }

    private String counts(String format, String move) {
        return format.formatted(result.getCreated(), result.getReplaced(), result.getUpdated(), result.getDeleted(),
                result.getMoved() == 0 ? "" : ", " + move + " " + result.getMoved(), Bytes.human(result.getCopiedBytes()));
    }

    private void say(String label, String text) {
        if (!json) {
            print("%-10s %s", label, text);
            environment().out().flush();
        }
    }

    private static String shown(Path path) {
        return SnapshotDiffCommand.escaped(FileNames.text(path));
    }

    @Override
    public void done(RestoreStep step) {
        long takenBytes = step.getKeptBytes() + step.getSharedBytes();
        result.setCopiedBytes(result.getCopiedBytes() + Math.max(0, step.getCopyBytes() - takenBytes))
                .setTakenBackBytes(result.getTakenBackBytes() + takenBytes);
        partlyOverwritten += step.getSharedBytes() > 0 ? 1 : 0;
        if (step.getAction() == Action.CREATE || step.getAction() == Action.REPLACE) {
            long metadataBytes = METADATA_BYTES_PER_FILE + step.getCopyBytes() / DATA_BYTES_PER_METADATA_BYTE;
            result.setMetadataBytes(result.getMetadataBytes() + metadataBytes);
        }
        conflicts += step.getAction() == Action.CONFLICT ? 1 : 0;
        switch (step.getAction()) {
            case CREATE -> result.setCreated(result.getCreated() + 1);
            case REPLACE -> result.setReplaced(result.getReplaced() + 1);
            case UPDATE -> result.setUpdated(result.getUpdated() + 1);
            case DELETE -> result.setDeleted(result.getDeleted() + 1);
            case MOVE -> result.setMoved(result.getMoved() + 1);
            case KEEP -> result.setKept(result.getKept() + 1);
            case SKIP, CONFLICT -> result.setFailed(result.getFailed() + 1);
            case FINISH, UNRECOGNIZED -> { }
        }
    }

    @Override
    public void copied(long bytes) {
        copiedBytes.addAndGet(bytes);
    }

    @Override
    public void lacksRights(Path path) {
        if (lackingRights++ == 0) {
            progress().warn(shown(path) + " had or has another owner or project, so only root can restore all its attributes");
        }
    }

    @Override
    public void failed(Path path, String why) {
        result.setFailed(result.getFailed() + 1);
        complain(path, "was not restored", why);
    }

    private void complain(Path path, String what, String why) {
        failIf(true);
        leavesNamesMissing |= !Files.exists(path, LinkOption.NOFOLLOW_LINKS);
        environment().err().printf("%s: %s %s: %s%n", spec.qualifiedName(), shown(path), what, SnapshotDiffCommand.escaped(why));
    }
}
