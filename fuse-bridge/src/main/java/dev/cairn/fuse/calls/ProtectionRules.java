package dev.cairn.fuse.calls;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.ProjectTop;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.fuse.calls.Weakenings.Weakening;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.Limits;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.ToLongFunction;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Decides which changes weaken a protection, by comparing what was with what is. So it does not matter which program has asked.
///
/// A method that takes a transaction runs inside an attempt, and its finding counts only if the operation takes effect.
@NullMarked
public record ProtectionRules(Request request) {
    private static final String MIRROR_RECORD = "cairn.hide.mirror.";
    /// What tiers, scrubs and retention go by. Agents and scrubs have requests of their own, and never use setxattr(2) for these.
    private static final Pattern OWN_XATTRS = Pattern.compile("(?s)cairn\\.hide\\.(s3-bucket|scrubbed|snapshots\\.access|srch\\.unchecked"
            + "|(copy|checked|locked|findings|indx\\.here|srch\\.(kept|damaged|lost|relock))\\..*|srch\\.totl\\.(packs|files)/.*)");

    private record Before(long ino, long retainedUntil, long project) {}

    private Weakening weakening(String topic, String what, long ino) {
        return new Weakening(request.buffer.uid(), topic, what, ino, 1);
    }

    private void foundInAttempt(String topic, String what, long ino) {
        request.weakenedByAttempt.add(weakening(topic, what, ino));
    }

    private void found(String topic, String what) {
        request.calls.weakenings.add(weakening(topic, what, 0));
    }

    /// Makes a change that may set the retention or the project of inodes.
    public void changeInodes(Tx tx, long[] inos, Runnable change) {
        var all = new ArrayList<Before>();
        for (long ino : Arrays.stream(inos).sorted().distinct().toArray()) {
            tx.lockInode(ino, LockMode.WRITE);
            var inode = Attributes.getOrNull(tx, ino);
            // The temporary file of a staging leaves its project, and has no name.
            if (inode != null && inode.nlink > 0) {
                all.add(new Before(ino, inode.retainedUntil, inode.project));
            }
        }
        change.run();
        for (var before : all) {
            var after = Attributes.get(tx, before.ino);
            if (after.retainedUntil < before.retainedUntil && tx.volumeSeconds() < before.retainedUntil) {
                foundInAttempt("retention", after.retainedUntil == 0 ? "ended a retention"
                        : "shortened a retention to " + date(after.retainedUntil), before.ino);
            }
            if (after.project != before.project && ProjectTop.isLimited(tx, before.project)) {
                foundInAttempt("quotas", "took a file out of the quota of project " + Long.toUnsignedString(before.project), before.ino);
            }
        }
    }

    private static String date(long seconds) {
        return Instant.ofEpochSecond(Math.min(seconds, Instant.MAX.getEpochSecond())).toString();
    }

    /// mv(1) ends this way when it has copied a tree into another project.
    void removed(Tx tx, Inode inode, long parentIno) {
        if (inode.isDirectory() && tx.hasLimits() && ProjectTop.hasQuota(tx, inode, Attributes.get(tx, parentIno))) {
            foundInAttempt("quotas", "removed a directory with the quota of project " + Long.toUnsignedString(inode.project), parentIno);
        }
    }

    /// Comes before the change.
    ///
    /// @param value null for a removal
    void changesXattr(Tx tx, byte[] name, byte @Nullable [] value) {
        var text = new String(name, UTF_8);
        long ino = request.buffer.node();
        boolean isMirror = text.startsWith(MIRROR_RECORD);
        if (!isMirror && !OWN_XATTRS.matcher(text).matches()) {
            return;
        }
        tx.lockInode(ino, LockMode.WRITE);
        byte[] former = Xattrs.valueOrNull(tx, Attributes.get(tx, ino), name);
        if (Arrays.equals(former, value)) {
            return;
        }
        if (!isMirror) {
            // The name of a tier's object may give a file's name away.
            foundInAttempt("Cairn's own xattrs", (value == null ? "removed" : "set") + " the xattr " + text.replaceFirst("(?s)/.*", "/..."),
                    ino);
        } else if (former != null) {
            mirror(former).flatMap(before -> ofMirror(before, value).map(what -> what + " of mirror " + before.getName()))
                    .ifPresent(what -> foundInAttempt("mirrors", what, 0));
        }
    }

    private static Optional<MirrorRecord> mirror(byte[] value) {
        try {
            return Optional.of(MirrorRecord.parseFrom(value));
        } catch (InvalidProtocolBufferException _) {
            return Optional.empty();
        }
    }

    /// Each pull rewrites the record.
    private static Optional<String> ofMirror(MirrorRecord before, byte @Nullable [] value) {
        var after = value == null ? null : mirror(value).filter(record -> record.getName().equals(before.getName())).orElse(null);
        if (after == null) {
            return Optional.of("removed the record");
        }
        if (after.getPhase() == MirrorRecord.Phase.PROMOTED && before.getPhase() != after.getPhase()) {
            return Optional.of("ended the pulls");
        }
        if (after.getKeepLast() < before.getKeepLast() || after.getKeepDaily() < before.getKeepDaily()) {
            return Optional.of("lowered the number of snapshots");
        }
        return Optional.of("put off the warning").filter(_ -> before.getWarnAfterSec() > 0
                && (after.getWarnAfterSec() == 0 || after.getWarnAfterSec() > before.getWarnAfterSec()));
    }

    /// A limit of 0 is none.
    public void limitsChanged(TotalCounts before, Limits after) {
        if (Stream.<ToLongFunction<Limits>>of(Limits::getHardBlocks, Limits::getSoftBlocks, Limits::getHardFiles, Limits::getSoftFiles)
                .anyMatch(limit -> Long.compareUnsigned(limit.applyAsLong(after) - 1, limit.applyAsLong(before.getLimits()) - 1) > 0)) {
            found("quotas",
                    (after.equals(Limits.getDefaultInstance()) ? "removed" : "loosened") + " the quota of " + Total.of(before).text());
        }
    }

    public void forgotNames() {
        found("the record of deletions", "dropped the record of deletions");
    }

    void changesSnapshotAccess(Inode before, int mode, int uid, int gid) {
        if ((mode & 0777 & ~before.mode) != 0 || uid != before.uid || gid != before.gid) {
            foundInAttempt("snapshots", "gave .snapshots the mode %o and the owners %s:%s"
                    .formatted(mode & 0777, Integer.toUnsignedString(uid), Integer.toUnsignedString(gid)), 0);
        }
    }

    /// Has the server make the change. A request that waits for the guard counts as refused, because it has weakened nothing yet.
    public SnapshotsChanged changeSnapshots(ChangeSnapshots change) {
        var snapshots = request.calls.client.snapshots;
        var setting = change.getGuard().getSet();
        boolean pauses = setting.getSetting() == GuardChange.Setting.PAUSE && setting.getValue() != 0 && !change.getGuard().getDryRun();
        boolean releases = change.hasHold() && !change.getHold().getHeld();
        var before = change.hasSchedule() || pauses || releases
                ? snapshots.list(GetSnapshots.newBuilder().setName(change.getHold().getName()).setAfterNr(Integer.MAX_VALUE))
                : SnapshotList.getDefaultInstance();
        var schedule = before.getSchedule();
        var changed = snapshots.change(change);
        if (!changed.getRefused().isEmpty()) {
            return changed;
        }
        if (change.hasDelete() && changed.hasSnapshot() && !isRoutine(changed.getSnapshot())) {
            boolean isRetained = changed.getSnapshot().getRetainedUntil() > Instant.now().getEpochSecond();
            found(isRetained ? "retained snapshots" : "snapshots",
                    "deleted the %ssnapshot %s".formatted(isRetained ? "retained " : "", changed.getSnapshot().getName()));
        } else if (releases && before.getSnapshotsList().stream().anyMatch(former -> hasLostHold(former, changed.getSnapshot()))) {
            found("holds", "released the snapshot " + change.getHold().getName());
        } else if (change.hasSchedule() && isLower(change.getSchedule(), schedule)) {
            found("the schedule", "lowered the schedule from %s to %s hourly, daily and monthly snapshots"
                    .formatted(counts(schedule), counts(change.getSchedule())));
        } else if (pauses && !schedule.getPaused()) {
            found("the schedule", "paused the schedule of snapshots");
        }
        return changed;
    }

    /// A running restore keeps its hold.
    private static boolean hasLostHold(SnapshotInfo before, SnapshotInfo after) {
        return RestoreHolds.isHeldByOperator(before) || (before.getHeld() && !after.getHeld());
    }

    /// Agents, pulls and users' restores delete their own snapshots all day.
    private static boolean isRoutine(SnapshotInfo snapshot) {
        return List.of(SnapshotKind.RESTORE_POINT, SnapshotKind.EXPIRING_UNDO, SnapshotKind.MIRROR_BASE, SnapshotKind.PULLED)
                .contains(SnapshotKind.of(snapshot));
    }

    private static boolean isLower(SnapshotSchedule after, SnapshotSchedule before) {
        return after.getHourly() < before.getHourly() || after.getDaily() < before.getDaily() || after.getMonthly() < before.getMonthly();
    }

    private static String counts(SnapshotSchedule schedule) {
        return schedule.getHourly() + "/" + schedule.getDaily() + "/" + schedule.getMonthly();
    }
}
