package dev.cairn.trees.mirror;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Inode;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.SearchXattrs;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.TotalCounts;
import dev.cairn.text.Reason;
import dev.cairn.transaction.Total;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.trees.tree.TreeProjects;
import java.io.IOException;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Turns a mirror into an ordinary directory with the files of one moment. It needs no source, and can be repeated until it has ended.
@NullMarked
public final class Promotion {
    /// Makes the mirror's directory equal to a snapshot.
    public interface Restorer {
        /// Fails where [#restore] would be refused, and changes nothing.
        void check(String snapshot) throws IOException;

        void restore(String snapshot) throws IOException;
    }

    private record Deferred(long ino, String path, FileMetadata values) {}

    private final MirrorTarget target;
    private final MirrorVolume volume;
    private final @Nullable String chosen;
    private final boolean acceptsPartial;
    private final Restorer restorer;
    private final PullObserver observer;
    /// From the source's project ids to those of this volume.
    private final Map<Long, Long> projects = new HashMap<>();

    /// @param chosen the snapshot to go back to, or null for the newest moment
    public Promotion(MirrorTarget target, @Nullable String chosen, boolean acceptsPartial, Restorer restorer, PullObserver observer) {
        this.target = target;
        this.chosen = chosen;
        this.acceptsPartial = acceptsPartial;
        this.restorer = restorer;
        this.observer = observer;
        volume = target.volume;
    }

    private MirrorPhases.PromotionStart start() {
        return MirrorPhases.promotionStart(target.record(), chosen != null);
    }

    /// Returns the moment that the directory is to have, and changes nothing.
    public MirrorMoment check() throws IOException {
        var record = target.record();
        return switch (start()) {
            case KEEP -> {
                new ForeignChanges(target).requireNoneWhileIdle(remedy());
                yield snapshottable(record.getHeld());
            }
            case FINISH_PLAN -> snapshottable(record.getPending());
            case RESTORE_CHOSEN -> restorable(momentOf(Objects.requireNonNull(chosen)));
            case RESTORE_HELD -> restorable(record.getHeld());
            case RESTORE_PENDING -> restorable(record.getPending());
            case REFUSE_EMPTY -> throw new IOException("this mirror has no complete pull to promote: pull first");
            case REFUSE_PROMOTED -> throw new IOException("this mirror has been promoted already");
        };
    }

    /// For a dry run, after [#check]: makes the checks that a promotion makes while it finishes a pull.
    public void forecast() throws IOException {
        if (start() != MirrorPhases.PromotionStart.FINISH_PLAN || target.staging.isLocked()) {
            return;
        }
        if (target.record().getPlanFailed()) {
            fallback("the last pull has failed while it applied its changes, and may fail again");
        } else {
            new ForeignChanges(target).requireNoneBesidePlan(remedy());
        }
    }

    private MirrorMoment fallback(String why) throws IOException {
        if (!target.record().hasHeld()) {
            throw new IOException("this mirror has no complete pull to go back to, and " + why);
        }
        var held = target.record().getHeld();
        observer.note("%s. The promotion then goes back to snapshot %s of %s"
                .formatted(why, held.getLocalSnapshot(), Instant.ofEpochSecond(held.getCreatedSec())));
        return restorable(held);
    }

    private MirrorMoment accepted(MirrorMoment moment) throws IOException {
        if (moment.getSkippedCount() > 0 && !acceptsPartial) {
            var whole = MirrorRules.newestWhole(target.record());
            throw new IOException("%s lacks files that the source could not read: --partial accepts that%s"
                    .formatted(moment.getLocalSnapshot(), whole.getCreatedSec() == 0 ? "" : ", and --snapshot " + whole.getLocalSnapshot()
                            + " takes the complete pull of " + Instant.ofEpochSecond(whole.getCreatedSec())));
        }
        return moment;
    }

    /// The promotion has to make the moment's snapshot if a pull has not got so far, or if somebody has deleted it.
    private MirrorMoment snapshottable(MirrorMoment moment) throws IOException {
        var obstacle = volume.snapshotObstacle(accepted(moment).getLocalSnapshot());
        if (!obstacle.isEmpty()) {
            throw new IOException("the mirror is not promoted, because it cannot make a snapshot: " + obstacle);
        }
        return moment;
    }

    private MirrorMoment restorable(MirrorMoment moment) throws IOException {
        if (volume.snapshot(accepted(moment).getLocalSnapshot()) == null) {
            throw new IOException("snapshot %s has been deleted: choose one of 'cairn snapshot list DIR' with --snapshot"
                    .formatted(moment.getLocalSnapshot()));
        }
        restorer.check(moment.getLocalSnapshot());
        return moment;
    }

    /// Whether the directory is taken as it is, because the snapshot that would show foreign changes has been deleted.
    public boolean isUnchecked() throws IOException {
        return start() == MirrorPhases.PromotionStart.KEEP && target.heldSnapshot() == null;
    }

    private String remedy() {
        return "--snapshot " + target.record().getHeld().getLocalSnapshot() + " takes them back";
    }

    private MirrorMoment momentOf(String name) throws IOException {
        var snapshot = volume.snapshot(name);
        var moment = snapshot == null ? Optional.<MirrorMoment>empty()
                : KnownMoments.pulledInto(volume, snapshot, target.record().getDir());
        return moment.orElseThrow(() -> new IOException(name + " is no snapshot of this mirror's pulls: see 'cairn snapshot list DIR'"));
    }

    /// @param checked the result of [#check]
    /// @return the moment that the directory has, which is an earlier one if the last pull could not be finished
    public MirrorMoment run(MirrorMoment checked) throws IOException {
        var moment = checked;
        if (start() == MirrorPhases.PromotionStart.FINISH_PLAN) {
            observer.note("the interrupted pull has received everything, and is finished first");
            try {
                StoredPlan.finish(target, observer, remedy());
                moment = moment.toBuilder().setLocalSnapshot(target.record().getHeld().getLocalSnapshot()).build();
            } catch (StoredPlan.Failure e) {
                moment = fallback("the last pull cannot be finished (" + Reason.of(e) + ")");
            }
        }
        boolean restores = start() != MirrorPhases.PromotionStart.KEEP;
        target.save(MirrorPhases.beginPromotion(target.record(), restores ? moment : null));
        // The staging area stays until the restore is done, because the restore was planned with it.
        if (restores) {
            restorer.restore(moment.getLocalSnapshot());
            target.save(MirrorPhases.endRestore(target.record(), obtainSnapshot(moment).getNr()));
        }
        target.staging.clearAll();
        volume.endPulls(target.record().getName());
        applyDeferred(obtainSnapshot(moment));
        var access = moment.getTop();
        try {
            target.changeTop(top -> MetadataWriter.withAccess(top, access));
        } catch (IOException e) {
            throw unfinished("", "owner and mode", e);
        }
        target.save(MirrorPhases.endPromotion(target.record()));
        return moment;
    }

    private IOException unfinished(String path, String what, IOException e) {
        return new IOException("cannot give %s its %s: %s; remove the cause, and repeat 'cairn mirror promote %s'"
                .formatted(TreePaths.shown(path), what, FileHandle.reason(e), target.shellWord("")), e);
    }

    /// An operator who has deleted the snapshot to make room must still be able to promote.
    private SnapshotInfo obtainSnapshot(MirrorMoment moment) throws IOException {
        var found = volume.snapshot(moment.getLocalSnapshot());
        return found != null ? found : volume.createSnapshot(moment.getLocalSnapshot());
    }

    /// Takes the values from the snapshot, because a restore brings no hidden xattrs back.
    private void applyDeferred(SnapshotInfo snapshot) throws IOException {
        try (var saved = target.in(snapshot, ""); var now = new ConfinedTree(target.top)) {
            forEachDeferred(saved, file -> {
                try (var live = now.open(file.path)) {
                    apply(file.values, volume.live.stat(live.status().ino()));
                } catch (IOException e) {
                    throw unfinished(file.path, "project and retention", e);
                }
            });
        }
    }

    private void forEachDeferred(SnapshotTree saved, AdminClient.Visitor<Deferred> visitor) throws IOException {
        var search = SearchXattrs.newBuilder().setName(ByteString.copyFromUtf8(MetadataWriter.DEFERRED));
        try (var tree = new ConfinedTree(saved.top)) {
            saved.view.forEachPage(AdminRequest.newBuilder().setSearchXattrs(search), page -> {
                for (long ino : page.getSearchXattrs().getInosList()) {
                    var path = saved.findName(ino, _ -> true);
                    if (path != null) {
                        try (var file = tree.open(path)) {
                            var values = MetadataWriter.withDeferred(file, FileMetadata.getDefaultInstance()).toBuilder();
                            visitor.accept(new Deferred(ino, path, values.setProject(localProject(values.getProject(), saved)).build()));
                        }
                    }
                }
            });
        }
    }

    /// A project keeps its id, unless another tree of this volume has that id for its quota.
    private long localProject(long project, SnapshotTree saved) throws IOException {
        var known = projects.get(project);
        if (known != null) {
            return known;
        }
        boolean isOfTop = MetadataWriter.withDeferred(saved.top, FileMetadata.getDefaultInstance()).getProject() == project;
        long id = project;
        while (id != 0 && isTaken(id, isOfTop)) {
            id = TreeProjects.nextId(id, target.record().getDir());
        }
        if (id != project) {
            observer.note("another tree here has the source's project %s, so the mirror's files get project %d instead"
                    .formatted(Long.toUnsignedString(project), id));
        }
        projects.put(project, id);
        return id;
    }

    /// On the way back, the trees below the directory get their own projects again, and so does a tree around it.
    private boolean isTaken(long project, boolean isOfTop) throws IOException {
        var owner = new TreeProjects(volume.live).topOf(project);
        if (owner == null) {
            return false;
        }
        return TreePaths.relative(owner, target.path) != null ? !isOfTop : TreePaths.relative(target.path, owner) == null;
    }

    /// Tells for each file that the promotion will give another project or owner whose quota gets the file, and with how many blocks.
    /// A pull that has yet to be finished has no snapshot, so only its top directory counts.
    public void forEachCharge(MirrorMoment moment, ObjLongConsumer<Total> quota) throws IOException {
        var top = volume.live.stat(target.record().getDir());
        if (top.getUid() != moment.getTop().getUid()) {
            quota.accept(new Total(TotalCounts.Kind.USER, Integer.toUnsignedLong(moment.getTop().getUid())), 0);
        }
        if (top.getGid() != moment.getTop().getGid()) {
            quota.accept(new Total(TotalCounts.Kind.GROUP, Integer.toUnsignedLong(moment.getTop().getGid())), 0);
        }
        var snapshot = volume.snapshot(moment.getLocalSnapshot());
        if (snapshot == null) {
            return;
        }
        try (var saved = target.in(snapshot, "")) {
            forEachDeferred(saved, file -> {
                long project = file.values.getProject();
                boolean isLive = volume.live.findPath(file.ino, _ -> true) != null;
                if (project != 0 && !(isLive && volume.live.stat(file.ino).getProject() == project)) {
                    var stat = saved.view.stat(file.ino);
                    quota.accept(new Total(TotalCounts.Kind.PROJECT, project), stat.getOnlineBlocks() + stat.getOfflineBlocks());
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
            target.setRetention(file.getIno(), deferred.getRetainedUntil());
        }
    }
}
