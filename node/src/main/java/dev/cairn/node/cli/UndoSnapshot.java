package dev.cairn.node.cli;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.client.Snapshots;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.UndoSnapshots;
import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Gets the snapshot that holds what one restore destroys. A loop of restores must not stop at the limit of [UndoSnapshots]. There the
/// caller's newest snapshot serves again if the path has not changed since, and otherwise the oldest gives way.
@NullMarked
public record UndoSnapshot(VolumeCommand command, VolumePath path, String name) {
    public static final String OPTION_ADVICE = "; --no-snapshot goes on without one";
    /// So the snapshot still has nearly all of its time.
    private static final Duration REUSED_WITHIN = Duration.ofHours(1);

    /// @param source the snapshot that the restore reads, or empty
    public SnapshotInfo obtain(String source) {
        var own = ownAtLimit();
        if (canReuse(own)) {
            return own.getLast();
        }
        oldest(own, source).ifPresent(oldest -> {
            command.progress().warn("deleting " + oldest + ", the oldest snapshot of your earlier restores, to make room for a new one");
            change(ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName(oldest)));
        });
        return create();
    }

    /// Tells a dry run what [#obtain] would delete, and fails where that would be refused.
    public void forecast(String source) {
        var own = ownAtLimit();
        if (!canReuse(own)) {
            oldest(own, source).ifPresentOrElse(
                    oldest -> command.progress().warn("this would delete " + oldest + ", the oldest snapshot of your restores"),
                    this::requireNoObstacle);
        }
    }

    private void requireNoObstacle() {
        var question = GetSnapshots.newBuilder().setName(name).setWantedName(name);
        var obstacle = command.ask(askedDirectory(), request -> request.setGetSnapshots(question)).getSnapshots().getObstacle();
        if (!obstacle.isEmpty()) {
            throw refusal(new CommandFailure(obstacle));
        }
    }

    public SnapshotInfo create() {
        return change(ChangeSnapshots.newBuilder().setCreate(ChangeSnapshots.Create.newBuilder().setName(name)));
    }

    /// For `--if-ctime`, by which the undo of a restore from a tier knows that the file has not changed since.
    public static BigDecimal ctimeSeconds(Path file) throws IOException {
        var ctime = ((FileTime) Files.getAttribute(file, "unix:ctime", LinkOption.NOFOLLOW_LINKS)).toInstant();
        return BigDecimal.valueOf(ctime.getEpochSecond()).add(BigDecimal.valueOf(ctime.getNano(), 9));
    }

    public static CommandFailure refusal(CommandFailure cause) {
        return new CommandFailure("nothing has been changed, because no snapshot can be made first (" + cause.getMessage()
                + ")" + OPTION_ADVICE, cause);
    }

    private SnapshotInfo change(ChangeSnapshots.Builder change) {
        return command.changeSnapshots(askedDirectory(), change).getSnapshot();
    }

    /// Ordinary users have to ask at the directory of snapshots, which exists only once there is a snapshot.
    private Path askedDirectory() {
        return Files.exists(path.root().resolve(Snapshots.DIRECTORY)) ? path.snapshots() : path.root();
    }

    private List<SnapshotInfo> ownAtLimit() {
        var all = command.query(askedDirectory(), client -> client.snapshots(GetSnapshots.newBuilder())).getSnapshotsList();
        return UndoSnapshots.ownAtLimit(SnapshotInfo.newBuilder().setName(name), all);
    }

    private static Optional<String> oldest(List<SnapshotInfo> own, String source) {
        return own.stream().filter(one -> !one.getHeld()).map(SnapshotInfo::getName).filter(other -> !other.equals(source)).findFirst();
    }

    /// The volume compares each file with the snapshot again when it removes the file.
    private boolean canReuse(List<SnapshotInfo> own) {
        // Names sort by the clock of the commands. That of a compliance volume can be far behind.
        if (own.isEmpty() || own.getLast().getName().compareTo(SnapshotKind.undoName(Instant.now().minus(REUSED_WITHIN), 0)) < 0
                || !Files.exists(path.below(path.snapshots().resolve(own.getLast().getName())), LinkOption.NOFOLLOW_LINKS)
                // The diff leaves out the directories that the caller may not list.
                || !path.nearestReadableDirectory().startsWith(path.live().resolve("..").normalize())) {
            return false;
        }
        var question = DiffSnapshots.newBuilder().setFromNr(own.getLast().getNr());
        path.names().forEach(part -> question.addPath(ByteString.copyFrom(FileNames.bytes(part))));
        var request = AdminRequest.newBuilder().setDiffSnapshots(question);
        return command.query(path.snapshots(),
                client -> client.findPage(request, page -> page.getDiffSnapshots().getRowsCount() > 0) == null);
    }
}
