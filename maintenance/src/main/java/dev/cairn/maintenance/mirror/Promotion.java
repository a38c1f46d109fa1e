package dev.cairn.maintenance.mirror;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Inode;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SearchXattrs;
import dev.cairn.proto.SetRetention;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Turns a mirror into an ordinary directory with the files of one moment. It needs no source, and can be repeated until it has ended.
@NullMarked
public final class Promotion {
    private final MirrorTarget target;
    private final MirrorVolume volume;
    private final @Nullable String chosen;
    private final boolean acceptsPartial;

    /// @param chosen the snapshot to go back to, or null for the newest moment
    public Promotion(MirrorTarget target, @Nullable String chosen, boolean acceptsPartial) {
        this.target = target;
        this.chosen = chosen;
        this.acceptsPartial = acceptsPartial;
        volume = target.volume;
    }

    /// Returns the moment that the directory will have, and changes nothing.
    public MirrorMoment check() throws IOException {
        var moment = moment();
        if (moment.getSkippedCount() > 0 && !acceptsPartial) {
            var whole = MirrorRules.newestWhole(target.record());
            throw new IOException("%s lacks files that the source could not read: --partial accepts that%s"
                    .formatted(moment.getLocalSnapshot(), whole.getCreatedSec() == 0 ? "" : ", and --snapshot " + whole.getLocalSnapshot()
                            + " takes the whole moment of " + Instant.ofEpochSecond(whole.getCreatedSec())));
        }
        return moment;
    }

    /// Whether the directory is taken as it is, because the snapshot that would show foreign changes has been deleted.
    public boolean isUnchecked() throws IOException {
        return chosen == null && target.record().hasHeld() && !target.record().hasPending() && target.heldSnapshot() == null;
    }

    private MirrorMoment moment() throws IOException {
        var record = target.record();
        if (record.getPhase() == MirrorRecord.Phase.PROMOTED) {
            throw new IOException("this mirror has been promoted already");
        }
        if (chosen != null) {
            return momentOf(chosen);
        }
        if (target.isApplying() || (record.getPhase() == MirrorRecord.Phase.PROMOTING && record.hasPending())) {
            return record.getPending();
        }
        if (!record.hasHeld()) {
            throw new IOException("no pull of this mirror has finished, so it has no whole moment");
        }
        target.requireUnchanged(remedy());
        return record.getHeld();
    }

    private String remedy() {
        return "--snapshot " + target.record().getHeld().getLocalSnapshot() + " takes them back";
    }

    /// A pull's snapshot has the record as it was just before the end of that pull.
    private MirrorMoment momentOf(String snapshot) throws IOException {
        var records = volume.snapshot(snapshot) == null ? List.<MirrorRecord>of()
                : MirrorVolume.recordsIn(volume.snapshotsDirectory().resolve(snapshot));
        return records.stream().filter(record -> record.getDir() == target.record().getDir()).map(MirrorRecord::getPending)
                .filter(moment -> moment.getLocalSnapshot().equals(snapshot)).findFirst().orElseThrow(() ->
                        new IOException(snapshot + " is no snapshot of this mirror's pulls: see 'cairn snapshot list DIR'"));
    }

    /// @param restore makes the directory equal to the named snapshot
    public void run(Consumer<String> restore, PullObserver observer) throws IOException {
        var moment = check();
        if (chosen == null && target.isApplying()) {
            observer.note("the interrupted pull has received everything, and is finished first");
            target.applyPlan(observer, remedy());
        }
        // During a promotion, the pending moment is the one that has yet to be restored.
        var record = target.record().toBuilder();
        if (chosen != null || record.getPhase() == MirrorRecord.Phase.ABANDONED) {
            record.setPending(moment);
        }
        target.save(record.setPhase(MirrorRecord.Phase.PROMOTING));
        target.staging.clear();
        volume.endPulls(record.getName());
        if (record.hasPending()) {
            restore.accept(moment.getLocalSnapshot());
            target.save(record.setHeld(moment.toBuilder().setLocalNr(obtainSnapshot(moment).getNr())).clearPending());
        }
        applyDeferred(obtainSnapshot(moment));
        target.changeTop(top -> MetadataWriter.withAccess(top, moment.getTop()));
        target.enter(MirrorRecord.Phase.PROMOTED);
    }

    /// An operator who has deleted the snapshot to make room must still be able to promote.
    private SnapshotInfo obtainSnapshot(MirrorMoment moment) throws IOException {
        var found = volume.snapshot(moment.getLocalSnapshot());
        return found != null ? found : volume.createSnapshot(moment.getLocalSnapshot());
    }

    /// Takes the values from the snapshot, because a restore brings no hidden xattrs back.
    private void applyDeferred(SnapshotInfo snapshot) throws IOException {
        var search = SearchXattrs.newBuilder().setName(ByteString.copyFromUtf8(MetadataWriter.DEFERRED));
        try (var saved = target.in(snapshot, ""); var then = new ConfinedTree(saved.top); var now = new ConfinedTree(target.top)) {
            MirrorVolume.forEachPage(saved.view, AdminRequest.newBuilder().setSearchXattrs(search), page -> {
                for (long ino : page.getSearchXattrs().getInosList()) {
                    var path = saved.findName(ino, _ -> true);
                    if (path != null) {
                        try (var from = then.open(path); var to = now.open(path)) {
                            apply(FileMetadata.parseFrom(from.xattr(MetadataWriter.DEFERRED)), volume.live.stat(to.status().ino()));
                        }
                    }
                }
            });
        }
    }

    /// A former source may have retained the file already. That retention is never shortened, and it keeps a file in its project.
    private void apply(FileMetadata deferred, StatMoreReply file) throws IOException {
        if (deferred.getProject() != 0 && (file.getRetained() == 0 || (file.getMode() & Inode.S_IFMT) == Inode.S_IFDIR)) {
            target.setProject(file.getIno(), deferred.getProject());
        }
        if (deferred.getRetainedUntil() > file.getRetainedUntil()) {
            volume.live.ask(AdminRequest.newBuilder()
                    .setSetRetention(SetRetention.newBuilder().setUntil(deferred.getRetainedUntil()).addInos(file.getIno())));
        }
    }
}
