package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.maintenance.repair.ScratchFile;
import dev.cairn.maintenance.restore.TreeRestore;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.cli.VolumePath;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.SnapshotRestored;
import dev.cairn.proto.SyncMount;
import dev.cairn.text.Bytes;
import dev.cairn.text.Reason;
import dev.cairn.tier.store.Catalogue;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "restore",
        description = {"Puts a file or a directory back in place, as a snapshot has it.", "",
            "It works with your own rights, and touches only what differs. Changed files are overwritten, and newer names stay.",
            "An interrupted restore can be repeated. For root it first makes a snapshot, from which the restore can be undone."})
@NullMarked
final class SnapshotRestoreCommand extends VolumeCommand.Printing implements TreeRestore.Listener {
    private static final DateTimeFormatter UNDO_NAME =
            DateTimeFormatter.ofPattern("'before-restore-'yyyy-MM-dd'T'HHmmss.SSS", Locale.ROOT).withZone(ZoneOffset.UTC);

    @Parameters(index = "0", paramLabel = "NAME", description = "The snapshot's name.")
    String name = "";

    @Parameters(index = "1", paramLabel = "PATH", description = "A file or directory of the mount, which may be gone.")
    Path given = Path.of("");

    @Option(names = "--delete", description = "Also delete what the snapshot does not have.")
    boolean deletes;

    @Option(names = "--no-snapshot", description = "As root, make no snapshot first. The restore cannot be undone then.")
    boolean withoutSnapshot;

    @Mixin
    DryRun dryRun = new DryRun();

    private final SnapshotRestored.Builder result = SnapshotRestored.newBuilder();
    private final AtomicLong examined = new AtomicLong();
    private final AtomicLong copiedBytes = new AtomicLong();
    private @Nullable QuotaForecast quotas;
    private long conflicts;
    private long lackingRights;
    private boolean applies;

    @Override
    public void run() throws IOException {
        var path = VolumePath.of(environment().absolute(given));
        var snapshot = path.snapshots().resolve(SnapshotCommand.named(this, path.snapshots(), name).getName());
        if (Files.getFileStore(path.root()).isReadOnly()) {
            throw new CommandFailure(path.root() + " is mounted read-only: use a writable mount");
        }
        try (var scratch = new ScratchFile(Catalogue.SCRATCH)) {
            var restore = new TreeRestore(snapshot, path.root(), path.names(), deletes, scratch, this);
            plan(restore, path);
            if (!dryRun.stops(this) && changes() > 0) {
                apply(restore, path);
            }
        }
        if (json) {
            json(result);
        } else if (result.getKept() > 0) {
            print("kept       %d newer files and directories%s", result.getKept(),
                    deletes ? ", because something could not be restored" : "; --delete removes them");
        }
    }

    private void plan(TreeRestore restore, VolumePath path) throws IOException {
        quotas = new QuotaForecast(this, path.nearestReadableDirectory());
        try {
            progress().during(() -> "comparing: " + examined + " files", () -> {
                restore.plan();
                return true;
            });
        } catch (NoSuchFileException e) {
            throw new CommandFailure("snapshot %s does not have %s: 'cairn snapshot list DIR' shows the others".formatted(name, given), e);
        }
        if (conflicts > 0) {
            throw new CommandFailure("nothing has been changed, because of the " + conflicts + " files above");
        }
        // The blocks of replaced files do not count, because a snapshot may hold them.
        long freeBytes = Files.getFileStore(path.root()).getUsableSpace();
        if (result.getCopiedBytes() > freeBytes) {
            throw new CommandFailure("nothing has been changed: the restore needs %s, and %s is free; make room, or restore a part"
                    .formatted(Bytes.human(result.getCopiedBytes()), Bytes.human(freeBytes)));
        }
        quotas.excess().ifPresent(why -> {
            throw new CommandFailure("nothing has been changed: " + why + "; delete files, have it raised, or restore a part");
        });
        say("plan", changes() == 0 ? "nothing to restore" : "create %d, replace %d, update %d, delete %d; copy %s");
    }

    private void apply(TreeRestore restore, VolumePath path) throws IOException {
        long files = examined.getAndSet(0);
        var bytes = Bytes.human(result.getCopiedBytes());
        result.clear();
        if (Libc.effectiveUid() == 0 && !withoutSnapshot) {
            makeUndoSnapshot(path);
        }
        applies = true;
        progress().during(() -> "restoring: %s of %d files, %s of %s".formatted(examined, files, Bytes.human(copiedBytes.get()), bytes),
                () -> {
                    restore.apply();
                    return true;
                });
        ask(path.nearestReadableDirectory(), request -> request.setSyncMount(SyncMount.getDefaultInstance()));
        say("restored", "created %d, replaced %d, updated %d, deleted %d; copied %s");
        if (lackingRights > 1) {
            progress().warn("the same holds for " + (lackingRights - 1) + " more files");
        }
    }

    private void makeUndoSnapshot(VolumePath path) {
        var undo = UNDO_NAME.format(Instant.now());
        try {
            var create = ChangeSnapshots.Create.newBuilder().setName(undo);
            SnapshotCommand.change(this, path.snapshots(), ChangeSnapshots.newBuilder().setCreate(create));
        } catch (CommandFailure e) {
            throw new CommandFailure("nothing has been changed, because no snapshot can be made first (" + e.getMessage()
                    + "); --no-snapshot goes on without one", e);
        }
        result.setUndoSnapshot(undo);
        if (!json) {
            print("snapshot   %s has the present state, until you delete it", undo);
            if (Files.exists(path.live(), LinkOption.NOFOLLOW_LINKS)) {
                print("to undo    'cairn snapshot restore --delete %s %s'", undo, Advice.quote(path.live()));
            }
            environment().out().flush();
        }
    }

    private long changes() {
        return result.getCreated() + result.getReplaced() + result.getUpdated() + result.getDeleted();
    }

    private void say(String label, String counts) {
        if (!json) {
            print("%-10s " + counts, label, result.getCreated(), result.getReplaced(), result.getUpdated(), result.getDeleted(),
                    Bytes.human(result.getCopiedBytes()));
            environment().out().flush();
        }
    }

    @Override
    public void step(TreeRestore.Action action, Path path, long bytes) {
        result.setCopiedBytes(result.getCopiedBytes() + bytes);
        switch (action) {
            case CREATE -> result.setCreated(result.getCreated() + 1);
            case REPLACE -> result.setReplaced(result.getReplaced() + 1);
            case UPDATE -> result.setUpdated(result.getUpdated() + 1);
            case DELETE -> result.setDeleted(result.getDeleted() + 1);
            case KEEP -> result.setKept(result.getKept() + 1);
        }
        if (dryRun.wanted && !json) {
            print("%-10s %s", action.name().toLowerCase(Locale.ROOT), SnapshotDiffCommand.escaped(FileNames.text(path)));
        }
    }

    @Override
    public void charged(int uid, int gid, long bytes) {
        Objects.requireNonNull(quotas).charge(uid, gid, bytes);
    }

    @Override
    public void examined() {
        examined.incrementAndGet();
    }

    @Override
    public void copied(long bytes) {
        copiedBytes.addAndGet(bytes);
    }

    @Override
    public void lacksRights(Path path) {
        if (lackingRights++ == 0) {
            progress().warn(FileNames.text(path) + " had or has another owner or project, so only root can restore all its attributes");
        }
    }

    @Override
    public void failed(Path path, IOException why) {
        conflicts += why instanceof TreeRestore.Conflict ? 1 : 0;
        result.setFailed(result.getFailed() + 1);
        failIf(true);
        // The restore reaches files through descriptors, whose paths would tell the reader nothing.
        environment().err().printf("%s: %s %s: %s%n", spec.qualifiedName(), SnapshotDiffCommand.escaped(FileNames.text(path)),
                applies ? "was not restored" : "cannot be restored", Reason.of(why).replaceFirst("(?s).*/proc/self/fd/.*?: ", ""));
    }
}
