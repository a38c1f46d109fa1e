package dev.cairn.trees.restore;

import static dev.cairn.trees.restore.FileContents.isSameInode;
import static dev.cairn.trees.restore.FileContents.isUntouched;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.FindWriters;
import dev.cairn.proto.RestoreStep;
import dev.cairn.proto.RestoreStep.Action;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.items.Key;
import dev.cairn.trees.restore.RestorePlan.Phase;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Walks a snapshot's tree beside the live one, and writes down the steps that make the live one equal. It changes nothing. Nothing is
/// kept of an earlier run, so a killed restore can be repeated.
@NullMarked
public final class RestorePlanner {
    /// The live tree forbids a step. A restore whose plan meets this does not begin.
    private static final class Conflict extends IOException {
        Conflict(String why) {
            super(why);
        }
    }

    /// A live directory, with the path that it will have. It has no file if it is still to be made.
    private record Directory(long id, @Nullable HeldFile file, Path path) {}

    /// A directory on both sides.
    private static final class Level {
        final HeldFile saved;
        final Directory live;
        /// The group that new files inherit, if any.
        final @Nullable Integer inheritedGid;
        boolean getsOlderFiles;
        /// This directory or one above it, if its restored attributes let more users in here.
        @Nullable Path opened;

        Level(HeldFile saved, Directory live, @Nullable Integer inheritedGid) {
            this.saved = saved;
            this.live = live;
            this.inheritedGid = inheritedGid;
        }
    }

    /// In the order in which a file's outcome overrules that of its neighbours for their directory.
    private enum Outcome { DELETED, MOVED_AWAY, STAYS }

    private interface Decision {
        void make() throws IOException;
    }

    private static final String LEFT_ALONE = "remove the cause named above";

    private final RestorePlan plan;
    private final FileAttributes attributes;
    private final Path top;
    private final boolean moves;
    private final MovedFiles moved;
    private final Runnable examined;
    /// KEEP steps for the names that the snapshot lacks. They are judged last, when all moves are known. The detail is
    /// [Level#opened].
    private final SortedStore newer;
    private long newerCount;
    private @Nullable Level topLevel;

    /// @param moves what has another name now is renamed back, and not copied
    public RestorePlanner(RestorePlan plan, boolean moves, Runnable examined) {
        this.plan = plan;
        this.moves = moves;
        this.examined = examined;
        attributes = plan.attributes;
        top = plan.scope.names().stream().reduce(plan.scope.root(), Path::resolve);
        moved = new MovedFiles(plan);
        newer = plan.scratch.get();
    }

    /// Tells of a rename since the snapshot, before [#plan]. What has left the path comes back if it is unchanged: a restore rolls back
    /// no work that was done elsewhere.
    ///
    /// @param movesOut what has come into the path goes back too
    public void follow(Path then, Path now, boolean movesOut) {
        if (!now.startsWith(top) && !top.startsWith(now)) {
            var rest = top.startsWith(then) ? then.relativize(top) : Path.of("");
            moved.offer(then.resolve(rest), now.resolve(rest));
        } else if (movesOut && now.startsWith(top) && !then.startsWith(top)) {
            var parent = Objects.requireNonNull(then.getParent());
            attempt(new Directory(0, null, parent), then.getFileName(), () -> moveOut(now, parent, then.getFileName()));
        }
    }

    private void moveOut(Path now, Path parent, Path name) throws IOException {
        var root = plan.scope.root();
        try (var live = plan.live.find(root.relativize(now))) {
            if (plan.undo != null && !plan.undo.isOriginal(plan.live.of(live.status().ino()).dir(), now.getFileName(), live)) {
                return;
            }
        }
        try (var savedDir = plan.saved.find(root.relativize(parent)); var saved = savedDir.child(name);
                var dir = plan.live.find(root.relativize(parent)); var live = plan.live.find(root.relativize(now))) {
            if (saved == null || !isSameInode(saved, live) || EntryNames.has(dir, name) || moved.wouldExpose(saved, live, parent)) {
                throw new Conflict("its name is taken, or more users could reach newer files there: move " + FileNames.text(now)
                        + " yourself");
            }
            var to = new Directory(dir.status().ino(), dir, parent);
            requireNoMoreOpen(savedDir, dir);
            requireWritable(to);
            requireNotRetained(live);
            if (moved.claim(live)) {
                addMove(expecting(step(Action.MOVE, to, name), live), now);
            }
        }
    }

    private void addMove(RestoreStep.Builder move, Path from) {
        plan.leavesPath |= !from.startsWith(top) || !RestorePlan.path(move.build()).startsWith(top);
        plan.add(Phase.TREE, move.setDetail("from " + FileNames.text(from)));
    }

    /// @throws NoSuchFileException if the snapshot does not have the path
    public void plan() throws IOException {
        var root = plan.live.root;
        descend(new Level(plan.saved.root, new Directory(root.status().ino(), root, plan.scope.root()), FileAttributes.inheritedGid(root)),
                plan.scope.names().isEmpty() ? List.of(Path.of(".")) : plan.scope.names());
        newer.forEach(Key.MIN, Key.MAX, key -> judgeNewer(RestorePlan.parse(newer.get(key))));
        if (plan.donors.areWanted()) {
            plan.forEach(_ -> {}, plan.donors::examine);
        }
    }

    /// Of the directories above the path, only missing ones are restored.
    private void descend(Level parent, List<Path> rest) throws IOException {
        var name = rest.getFirst();
        var below = rest.subList(1, rest.size());
        var dir = parent.live;
        try (var saved = parent.saved.child(name); var live = child(dir, name)) {
            if (saved == null && below.isEmpty() && plan.scope.allowsMissing()) {
                noteNewer(parent, name);
                return;
            }
            if (saved == null || (!below.isEmpty() && !saved.isDirectory())) {
                throw new NoSuchFileException(FileNames.text(dir.path.resolve(name)));
            }
            if (!below.isEmpty() && live != null && live.isDirectory()) {
                attempt(dir, name, () -> requireNoMoreOpen(saved, live));
                descend(enter(parent, name, saved, live, plan.live.put(dir.id, name, live), FileAttributes.inheritedGid(live)), below);
                return;
            }
            if (!saved.isDirectory() && dir.file != null && Files.isReadable(dir.file.path())) {
                EntryNames.forEach(dir.file, other -> {
                    if (other.toString().startsWith(EntryNames.temporaryPrefix(name))) {
                        noteNewer(parent, other);
                    }
                });
            }
        }
        attempt(dir, name, () -> restore(parent, name, below));
    }

    private Level enter(Level parent, Path name, HeldFile saved, @Nullable HeldFile live, long id, @Nullable Integer inheritedGid) {
        plan.saved.put(parent.saved.status().ino(), name, saved);
        return new Level(saved, new Directory(id, live, parent.live.path.resolve(name).normalize()), inheritedGid);
    }

    private static @Nullable HeldFile child(Directory dir, Path name) throws IOException {
        return dir.file == null ? null : dir.file.child(name);
    }

    private boolean attempt(Directory dir, Path name, Decision decision) {
        try {
            decision.make();
            return true;
        } catch (IOException e) {
            addProblem(dir, name, e);
            return false;
        }
    }

    private void addProblem(Directory dir, Path name, IOException why) {
        // A missing name on the way to the path must not leave the directories above it restored.
        boolean stops = why instanceof Conflict || !dir.path.resolve(name).startsWith(top);
        plan.add(Phase.PROBLEMS, step(stops ? Action.CONFLICT : Action.SKIP, dir, name).setDetail(RestorePlan.reason(why)));
    }

    private static RestoreStep.Builder step(Action action, Directory dir, Path name) {
        return RestoreStep.newBuilder().setAction(action).setDir(dir.id).setName(ByteString.copyFrom(FileNames.bytes(name)))
                .setPath(ByteString.copyFrom(FileNames.bytes(dir.path.resolve(name).normalize())));
    }

    private RestoreStep.Builder step(Action action, Level parent, Path name, HeldFile saved, @Nullable HeldFile live) throws IOException {
        var step = step(action, parent.live, name).setSavedDir(parent.saved.status().ino()).setSavedIno(saved.status().ino());
        return live == null ? step : expecting(step, live);
    }

    private RestoreStep.Builder expecting(RestoreStep.Builder step, HeldFile live) throws IOException {
        var ctime = live.status().ctime().toInstant();
        return step.setIno(live.status().ino()).setCtimeSec(ctime.getEpochSecond()).setCtimeNsec(ctime.getNano())
                .setAttributesHash(live.isDirectory() ? attributes.hash(live) : 0);
    }

    /// @param only the rest of the path; empty for all that a directory has
    private void restore(Level parent, Path name, List<Path> only) throws IOException {
        examined.run();
        try (var saved = parent.saved.child(name); var present = child(parent.live, name)) {
            if (saved == null) {
                throw new IOException("the snapshot has been deleted");
            }
            var live = present != null && moved.pin(present) ? present : null;
            if (live != null) {
                requireSameMount(parent.live, live);
            }
            if (live != null && live.isDirectory() != saved.isDirectory()) {
                if (keepsLaterWork(parent.live, name, "replaced")) {
                    return;
                }
                clearAway(parent.live, name);
                live = null;
            } else if (live != null && live.isDirectory()) {
                plan.live.put(parent.live.id, name, live);
            }
            try (var back = live == null ? moveBack(parent, name, saved) : null) {
                if (present == null && back == null && keepsLaterWork(parent.live, name, "removed")) {
                    return;
                }
                if (saved.isDirectory()) {
                    restoreDirectory(parent, name, saved, back != null ? back : live, only);
                } else {
                    try {
                        restoreFile(parent, name, saved, back != null ? back : live);
                    } catch (IOException e) {
                        plan.noteUnrestored(saved.status().ino());
                        throw e;
                    }
                }
            }
        }
    }

    /// Whether this is an undo that has to leave the name as it is. The plan then says so.
    private boolean keepsLaterWork(Directory dir, Path name, String how) throws IOException {
        return plan.undo != null && dir.file != null && !plan.undo.explains(dir.id, name) && keep(dir, name, how);
    }

    /// As [#keepsLaterWork], for a file that the plan may have moved to this name.
    private boolean keepsLaterChange(Directory dir, Path name, HeldFile live) throws IOException {
        var at = moved.isClaimed(live) ? plan.live.of(live.status().ino()) : new FileLocations.Location(dir.id, name, live.status().ino());
        return plan.undo != null && !plan.undo.explains(at.dir(), at.name()) && keep(dir, name, "changed");
    }

    /// A directory in which later work has changed names also keeps its time.
    private boolean keepsAttributes(Level parent, Path name, HeldFile saved, HeldFile dir) throws IOException {
        if (plan.undo == null) {
            return false;
        }
        return attributes.has(dir, attributes.wanted(saved, dir)) ? !plan.undo.explainsTime(dir)
                : !plan.undo.explainsRights(saved, dir) && keep(parent.live, name, "changed");
    }

    private boolean keep(Directory dir, Path name, String how) {
        plan.add(Phase.NEWER, step(Action.KEEP, dir, name).setDetail(how + " since the restore"));
        return true;
    }

    private @Nullable HeldFile moveBack(Level parent, Path name, HeldFile saved) throws IOException {
        requireWritable(parent.live);
        if (moves && topLevel != null && topLevel.live.file != null) {
            moved.searchOnce(topLevel.saved, topLevel.live.file);
        }
        var live = moved.claim(saved, parent.live.path);
        if (live != null) {
            parent.getsOlderFiles = true;
            addMove(step(Action.MOVE, parent, name, saved, live), plan.live.path(plan.scope.root(), live.status().ino()));
        }
        return live;
    }

    private void restoreDirectory(Level parent, Path name, HeldFile saved, @Nullable HeldFile live, List<Path> only) throws IOException {
        boolean isChanged = true;
        boolean opens = false;
        boolean keepsAttributes = live != null && keepsAttributes(parent, name, saved, live);
        Level dir;
        if (live == null) {
            plan.add(Phase.TREE, creation(parent, name, saved, null, 0));
            parent.getsOlderFiles = true;
            dir = enter(parent, name, saved, null, -saved.status().ino(), parent.inheritedGid);
        } else {
            boolean restoresAttributes = attributes.mayChange(live) && !keepsAttributes;
            if (!restoresAttributes) {
                requireNoMoreOpen(saved, live);
            }
            isChanged = restoresAttributes && update(parent, name, saved, live);
            if (isChanged && !canList(live)) {
                throw new IOException("you cannot look into it, so only your own rights come back: run the restore again for the rest");
            }
            dir = enter(parent, name, saved, live, live.status().ino(),
                    restoresAttributes ? attributes.wanted(saved, live).inheritedGid() : FileAttributes.inheritedGid(live));
            opens = isChanged && attributes.wouldAdmitMore(saved, live);
            dir.opened = opens ? dir.live.path : FileAttributes.isPrivate(saved) ? null : parent.opened;
        }
        long newerBefore = newerCount;
        fill(dir, only);
        if (!keepsAttributes && (isChanged || dir.getsOlderFiles || newerCount > newerBefore)) {
            plan.add(Phase.FINISH, step(Action.FINISH, parent, name, saved, live).setOpens(opens));
        }
    }

    private void fill(Level dir, List<Path> only) throws IOException {
        if (!only.isEmpty()) {
            descend(dir, only);
            return;
        }
        if (topLevel == null) {
            topLevel = dir;
        }
        EntryNames.forEach(dir.saved, name -> {
            if (!EntryNames.isTemporary(name)) {
                if (!attempt(dir.live, name, () -> restore(dir, name, only)) && dir.opened != null) {
                    refuseExposure(dir.live, name, FileNames.text(dir.opened), LEFT_ALONE);
                }
            }
        });
        if (dir.live.file != null) {
            EntryNames.forEach(dir.live.file, name -> attempt(dir.live, name, () -> {
                if (EntryNames.isTemporary(name) || !EntryNames.has(dir.saved, name)) {
                    noteNewer(dir, name);
                }
            }));
        }
    }

    private boolean update(Level parent, Path name, HeldFile saved, HeldFile live) throws IOException {
        if (!attributes.differ(saved, live) || (!live.isDirectory() && keepsLaterChange(parent.live, name, live))) {
            return false;
        }
        if (!attributes.mayChange(live)) {
            throw new IOException("only its attributes differ, and it belongs to another user: ask its owner or root");
        }
        if (!live.isDirectory()) {
            requireNotRetained(live);
        }
        boolean opens = live.isDirectory() && attributes.wouldAdmitMore(saved, live);
        var wanted = opens && !canList(live) ? attributes.restricted(saved, live) : attributes.wanted(saved, live);
        plan.add(Phase.TREE, step(Action.UPDATE, parent, name, saved, live).setDetail(attributes.describe(live, wanted))
                .setLacksRights(!wanted.hasOwnersOf(saved)).setOpens(opens));
        return true;
    }

    private void restoreFile(Level parent, Path name, HeldFile saved, @Nullable HeldFile live) throws IOException {
        long paired = plan.links.liveIno(saved.status().ino());
        if (live != null && (paired != 0 ? paired == live.status().ino() : canStay(parent, name, saved, live))) {
            plan.links.pair(saved, live, parent.live.id, name);
            if (paired == 0 && !isUntouched(saved, live)) {
                update(parent, name, saved, live);
            }
            return;
        }
        if (live != null && keepsLaterChange(parent.live, name, live)) {
            return;
        }
        requireNoNewerLog(parent, name);
        plan.damage.requireSound(saved);
        boolean isLink = plan.links.isPlanned(saved.status().ino());
        long bytes = isLink || saved.status().type() != HeldFile.REGULAR ? 0 : FileContents.allocatedBytes(saved);
        var step = creation(parent, name, saved, live, bytes).setCopyBytes(bytes == 0 || FileContents.staysOffline(saved) ? 0 : bytes);
        if (live != null) {
            step.setFreed(removal(parent.live, name, live));
        }
        if (plan.takesBlocksBack && step.getCopyBytes() > 0 && saved.status().bytes() >= Sizes.BLOCK_BYTES) {
            plan.donors.survey(saved, live != null && step.getFreed().getBytes() > 0 && live.status().links() == 1 ? step.getIno() : 0,
                    live != null ? step.getIno() : SnapshotNodes.ino(step.getSavedIno()), step);
        }
        plan.links.pair(saved, null, parent.live.id, name);
        parent.getsOlderFiles = true;
        // The further names of a file have to follow its first.
        var phase = step.getSharedBytes() > 0 && saved.status().links() == 1 ? Phase.OVERLAPS : Phase.FILES;
        plan.add(EntryNames.databaseOf(name).isPresent() ? Phase.LOGS : phase, isLink ? step.clearAdded() : step);
    }

    private RestoreStep.Builder creation(Level parent, Path name, HeldFile saved, @Nullable HeldFile live, long bytes) throws IOException {
        var wanted = attributes.wanted(saved, Libc.effectiveUid(), Objects.requireNonNullElse(parent.inheritedGid, Libc.effectiveGid()));
        return step(live == null ? Action.CREATE : Action.REPLACE, parent, name, saved, live)
                .setDetail(attributes.describe(live == null ? saved : live, wanted)).setLacksRights(!wanted.hasOwnersOf(saved))
                .setAdded(RestoreStep.Usage.newBuilder().setUid(wanted.uid()).setGid(wanted.gid()).setFiles(1).setBytes(bytes));
    }

    private boolean canStay(Level parent, Path name, HeldFile saved, HeldFile live) throws IOException {
        if (saved.status().type() != live.status().type() || plan.links.isTaken(live)
                || (plan.undo == null && plan.damage.isDamaged(live))) {
            return false;
        }
        if (isUntouched(saved, live)) {
            return true;
        }
        boolean hasSameContents = FileContents.areEqual(saved, parent.saved.path().resolve(name), live,
                (parent.live.file == null ? parent.live.path : parent.live.file.path()).resolve(name), FileContents.Unreadable.DIFFERS);
        // The other names of another file must not get these attributes.
        return hasSameContents && (isSameInode(saved, live) || live.status().links() == 1 || !attributes.differ(saved, live));
    }

    private void noteNewer(Level dir, Path name) {
        var keep = step(Action.KEEP, dir.live, name).setBesideRestored(dir.getsOlderFiles)
                .setDetail(dir.opened == null ? "" : FileNames.text(dir.opened));
        newer.put(Keys.inode(newerCount++), keep.build().toByteArray());
    }

    private void judgeNewer(RestoreStep keep) {
        var name = RestorePlan.name(keep);
        var path = Objects.requireNonNull(RestorePlan.path(keep).getParent());
        attempt(new Directory(keep.getDir(), null, path), name, () -> {
            var dir = new Directory(keep.getDir(), plan.live.enter(keep.getDir()), path);
            if (plan.scope.deletes() || EntryNames.isTemporary(name)) {
                if (tryDelete(dir, name, EntryNames.isTemporary(name) ? Phase.TREE : Phase.NEWER) == Outcome.STAYS) {
                    refuseExposure(dir, name, keep.getDetail(), LEFT_ALONE);
                }
                return;
            }
            try (var live = child(dir, name)) {
                if (live != null && moved.pin(live)) {
                    refuseExposure(dir, name, keep.getDetail(), "add --delete");
                    plan.add(Phase.NEWER, keep.toBuilder().clearDetail());
                }
            }
        });
    }

    /// @param opened [Level#opened], or empty
    private void refuseExposure(Directory dir, Path name, String opened, String remedy) {
        attempt(dir, name, () -> {
            try (var live = opened.isEmpty() ? null : child(dir, name)) {
                // An owner's closed directory gets the owner's rights back, and the executor then looks into it.
                boolean isJudgedLater = live != null && live.isDirectory() && attributes.mayChange(live) && !canList(live);
                if (live != null && !FileAttributes.isPrivate(live) && !isJudgedLater) {
                    throw new Conflict("it would stay as it is, and restoring " + opened + " could let more users reach it: move it away, "
                            + remedy + ", or give that directory its earlier rights yourself");
                }
            }
        });
    }

    private static boolean canList(HeldFile dir) {
        return Files.isReadable(dir.path()) && Files.isExecutable(dir.path());
    }

    private void clearAway(Directory dir, Path name) throws IOException {
        if (!plan.scope.deletes()) {
            throw new Conflict("it is a directory on only one side: move it away, or add --delete");
        }
        if (delete(dir, name, Phase.TREE) == Outcome.STAYS) {
            throw new IOException("a directory has its name, and cannot be emptied");
        }
    }

    private Outcome tryDelete(Directory dir, Path name, Phase phase) {
        try {
            return delete(dir, name, phase);
        } catch (IOException e) {
            addProblem(dir, name, e);
            return Outcome.STAYS;
        }
    }

    private Outcome delete(Directory dir, Path name, Phase phase) throws IOException {
        try (var live = child(dir, name)) {
            if (live == null || !moved.pin(live)) {
                return Outcome.MOVED_AWAY;
            }
            if (!EntryNames.isTemporary(name) && (keepsLaterWork(dir, name, "made or changed") || keepsMoved(dir, name, live, phase))) {
                return Outcome.STAYS;
            }
            requireSameMount(dir, live);
            var step = expecting(step(Action.DELETE, dir, name), live).setFreed(removal(dir, name, live));
            if (plan.deletesLastVersion(step.build(), false)) {
                plan.add(phase, RestorePlan.keeping(step.build()));
                return Outcome.STAYS;
            }
            var outcomes = new TreeSet<>(Set.of(Outcome.DELETED));
            if (live.isDirectory()) {
                var inner = new Directory(plan.live.put(dir.id, name, live), live, dir.path.resolve(name));
                EntryNames.forEach(live, child -> outcomes.add(tryDelete(inner, child, phase)));
            }
            if (outcomes.last() != Outcome.STAYS) {
                plan.add(outcomes.last() == Outcome.MOVED_AWAY && phase == Phase.NEWER ? Phase.EMPTIED : phase, step);
            }
            return outcomes.last();
        }
    }

    /// An undo must not delete what the restore has only moved here, if later work keeps it from going back.
    private boolean keepsMoved(Directory dir, Path name, HeldFile live, Phase phase) throws IOException {
        return plan.undo != null && phase == Phase.NEWER && MovedFiles.hasOneName(live) && plan.undo.isOriginal(dir.id, name, live)
                && keep(dir, name, "cannot move back: its former place has changed");
    }

    /// Checks that a name may be deleted or replaced, and returns what its owners get back.
    private RestoreStep.Usage removal(Directory dir, Path name, HeldFile live) throws IOException {
        requireNotRetained(live);
        requireWritable(dir);
        boolean isReadable = Files.isReadable(live.path());
        // The caller could not bring an unreadable file back.
        boolean mayDestroy = attributes.mayChange(live) || (isReadable && Files.isWritable(live.path())) || EntryNames.isTemporary(name);
        if (!mayDestroy || !attributes.mayUnlink(Objects.requireNonNull(dir.file), live)) {
            throw new IOException("it belongs to another user, and you may not write it: ask its owner or root");
        }
        boolean hasContents = live.status().type() == HeldFile.REGULAR && isReadable;
        if (hasContents && isOpenForWriting(live)) {
            throw new IOException(RestoreExecutor.OPEN);
        }
        var freed = RestoreStep.Usage.newBuilder().setUid(live.status().uid()).setGid(live.status().gid());
        if (plan.links.removeName(live)) {
            freed.setFiles(1).setBytes(hasContents ? FileContents.allocatedBytes(live) : 0);
        }
        return freed.build();
    }

    private boolean isOpenForWriting(HeldFile live) throws IOException {
        var writers = FileContents.client(live).ask(AdminRequest.newBuilder().setFindWriters(FindWriters.getDefaultInstance()));
        plan.knowsWriters &= writers.getWriters().getKnowsWriters();
        return writers.getWriters().getInosCount() > 0;
    }

    private void requireNoNewerLog(Level dir, Path database) throws IOException {
        for (var name : EntryNames.logsOf(database)) {
            try (var live = child(dir.live, name); var saved = live == null ? null : dir.saved.child(name)) {
                if (live != null && live.status().type() == HeldFile.REGULAR && live.status().bytes() > 0
                        && !(dir.live.path.startsWith(top) && (saved != null || plan.scope.deletes()))
                        && (saved == null || !canStay(dir, name, saved, live))) {
                    throw new Conflict("the newer log " + FileNames.text(name) + " would stay beside it and corrupt it: "
                            + "move that away, or restore their directory with --delete");
                }
            }
        }
    }

    /// An owner's read-only directory is opened only if it is restored itself, because a repeated run then mends its mode.
    private void requireWritable(Directory dir) throws IOException {
        if (dir.file != null && !Files.isWritable(dir.file.path()) && !(attributes.mayChange(dir.file) && dir.path.startsWith(top))) {
            throw new IOException("you may not write to its directory");
        }
    }

    /// Another directory may have taken the place of one that protected the files.
    private static void requireNoMoreOpen(HeldFile saved, HeldFile live) throws IOException {
        var then = saved.status();
        var now = live.status();
        if (!isSameInode(saved, live) && Credentials.admitsMore(now.mode(), now.uid(), now.gid(), then.mode(), then.uid(), then.gid())) {
            throw new Conflict("it has replaced a directory that admitted fewer users: restrict it, or have its owner restore all of it");
        }
    }

    private static void requireSameMount(Directory dir, HeldFile file) throws IOException {
        if (file.mountId() != Objects.requireNonNull(dir.file).mountId()) {
            throw new Conflict("something is mounted there: unmount it, or restore the directories beside it");
        }
    }

    private static void requireNotRetained(HeldFile live) throws IOException {
        if (FileContents.isRetained(live)) {
            throw new Conflict("it is retained: copy its earlier version from the snapshot to another name");
        }
    }
}
