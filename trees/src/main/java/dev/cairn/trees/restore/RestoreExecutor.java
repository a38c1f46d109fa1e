package dev.cairn.trees.restore;

import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.RestoreGuard;
import dev.cairn.proto.RestoreStep;
import dev.cairn.proto.RestoreStep.Action;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Key;
import dev.cairn.trees.tree.LossGuard;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Carries out a plan. A name is made only where there is none, and names are removed and attributes set only under a
/// [RestoreGuard], which the volume checks in the same operation. A guard belongs to a thread of the kernel, so this must not run on a
/// virtual one.
@NullMarked
public final class RestoreExecutor {
    static final String OPEN = "a program has it open for writing: stop the program, and run the restore again";
    public static final String DELETES_BEFORE_FAILURE = "newer files would have to go first, and may be the last copies of the files that "
            + "cannot be restored: remove the cause, or leave out --no-snapshot";
    private static final String CHANGED = "it has changed since the plan, and stays as it is: look at it, and run the restore again";
    private static final String OPENED = "a program has opened it since the plan, and it stays as it is: run the restore again";

    /// A mount frees removed files only a few times a second, so partly overwritten files wait for that together. These limits keep
    /// the time short for which their names are missing.
    private static final int WAITING_FILES_MAX = 128;
    private static final long WAITING_BYTES_MAX = 16L << 30;

    public interface Listener {
        void done(RestoreStep step);

        /// So many bytes were copied or taken back.
        void copied(long bytes);

        /// The caller's rights do not reach to all attributes of this file.
        void lacksRights(Path path);

        /// The restore goes on with the next step.
        void failed(Path path, String why);
    }

    private interface Work {
        void run(RestoreStep step) throws IOException;
    }

    private interface Check {
        void run() throws IOException;
    }

    /// A temporary file that lacks only the blocks of the removed file which it replaces.
    private record WaitingFile(RestoreStep step, Path temporary, HeldFile file, FileFiller.Filling filling) {}

    private final RestorePlan plan;
    private final FileAttributes attributes;
    private final int undoNr;
    private final RestoreHolder holder;
    private final FileFiller filler;
    private final CloseWait closes = new CloseWait(Duration.ofSeconds(2), Duration.ofSeconds(6));
    private final Listener listener;
    /// The names that stay against the plan.
    private final SortedStore leftAlone;
    /// By inode, the ctime that an earlier step has given it.
    private final SortedStore ownCtimes;
    /// By directory, the hash of its attributes since an earlier step has restricted it.
    private final SortedStore ownHashes;
    private final ArrayDeque<WaitingFile> waiting = new ArrayDeque<>();
    /// Of the present step.
    private FileFiller.Filling filling = new FileFiller.Filling();
    private int guardFd;
    private @Nullable LossGuard losses;
    private boolean hasFailed;
    /// A file has gone whose replacement has not arrived.
    private boolean hasLeftNameMissing;

    /// @param undoNr a snapshot that was made after the plan, or 0
    public RestoreExecutor(RestorePlan plan, int undoNr, RestoreHolder holder, Listener listener) {
        this.plan = plan;
        this.undoNr = undoNr;
        this.holder = holder;
        this.listener = listener;
        filler = new FileFiller(plan, holder, listener::copied);
        attributes = plan.attributes;
        leftAlone = plan.scratch.get();
        ownCtimes = plan.scratch.get();
        ownHashes = plan.scratch.get();
    }

    /// Returns when the changes are durable.
    ///
    /// @param readable any live directory that the caller can open
    public void run(Path readable) throws IOException {
        guardFd = Libc.open(FileNames.text(readable), Libc.O_RDONLY | Libc.O_CLOEXEC);
        require(guardFd);
        try {
            if (!Files.getAttribute(Path.of("/proc/self/fd/" + guardFd), "unix:dev")
                    .equals(Files.getAttribute(plan.live.root.path(), "unix:dev"))) {
                throw new IOException(readable + " has been replaced since the plan: run the restore again");
            }
            losses = new LossGuard(request -> AdminIoctl.call(guardFd, plan.scope.root(), request.build()));
            // The restore syncs at its end. On a gateway's mount, each file would otherwise wait for several commits.
            guard(RestoreGuard.newBuilder());
            if (plan.removesFirst()) {
                readSourcesFirst();
            }
            try {
                plan.forEach(step -> attempt(step, this::delete), this::execute);
            } finally {
                finishWaiting();
            }
            orAbort(losses()::sync);
            if (!hasLeftNameMissing) {
                holder.afterReplacements();
            }
        } finally {
            waiting.forEach(left -> left.file.close());
            Libc.close(guardFd);
        }
    }

    /// A damaged block must show while the newer version is still there.
    private void readSourcesFirst() {
        plan.forEach(_ -> {}, step -> {
            if (step.getAction() == Action.CREATE || step.getAction() == Action.REPLACE) {
                attempt(step, this::readSource);
            }
        });
        if (hasFailed && undoNr == 0 && plan.scope.deletes()) {
            throw new RestoreAborted(DELETES_BEFORE_FAILURE);
        }
    }

    private void readSource(RestoreStep step) throws IOException {
        var savedKey = Keys.inode(step.getSavedIno());
        if (leftAlone.get(savedKey) != null) {
            throw new IOException("another name of it cannot be read");
        }
        if (step.getCopyBytes() > 0) {
            try (var saved = saved(step)) {
                FileFiller.readWhatIsCopied(step, saved);
            } catch (IOException e) {
                leftAlone.put(savedKey, new byte[0]);
                throw e;
            }
        }
    }

    private void execute(RestoreStep step) {
        if (!mayJoinWaiting(step)) {
            finishWaiting();
        }
        filling = new FileFiller.Filling();
        // Without a snapshot, a file that could not be restored may have its last good copy under any newer name.
        boolean keeps = (step.getAction() == Action.KEEP && step.getIno() != 0)
                || (hasFailed && plan.deletesLastVersion(step, undoNr == 0 && !plan.removesFirst()));
        if (keeps) {
            listener.done(RestorePlan.keeping(step).build());
            leaveAlone(step);
        } else if (needsOwnRemoval(step)) {
            attempt(step, this::beginReplacement);
        } else if (attempt(step, this::perform)) {
            done(step);
        } else if (plan.removesFirst() && Files.notExists(RestorePlan.path(step), LinkOption.NOFOLLOW_LINKS)) {
            hasLeftNameMissing = true;
        }
    }

    private LossGuard losses() {
        return Objects.requireNonNull(losses);
    }

    private static void orAbort(Check check) {
        try {
            check.run();
        } catch (IOException e) {
            throw new RestoreAborted("its last steps may not be durable; " + RestorePlan.reason(e));
        }
    }

    /// A loss can leave the file with its size and with holes. It must not get the name then, where it would pass for restored.
    private void complete(HeldFile saved, HeldFile temporary) throws IOException {
        attributes.apply(saved, temporary);
        orAbort(losses()::requireNoLoss);
    }

    private void done(RestoreStep step) {
        listener.done(step.toBuilder().setKeptBytes(filling.takenBytes).clearSharedBytes().build());
    }

    /// Whether the file that the step replaces has blocks which the restored one needs.
    private boolean needsOwnRemoval(RestoreStep step) {
        return step.getSharedBytes() > 0 && !plan.removesEarly(step);
    }

    /// A log has to know whether its database was restored.
    private boolean mayJoinWaiting(RestoreStep step) {
        return needsOwnRemoval(step) && waiting.size() < WAITING_FILES_MAX && EntryNames.databaseOf(RestorePlan.name(step)).isEmpty()
                && step.getCopyBytes() + waiting.stream().mapToLong(one -> one.step.getCopyBytes()).sum() <= WAITING_BYTES_MAX;
    }

    /// All that needs a read or a free block is done before the live file goes.
    private void beginReplacement(RestoreStep step) throws IOException {
        if (waiting.isEmpty()) {
            plan.donors.awaitFreed(losses());
        }
        var dir = plan.live.enter(step.getDir());
        var temporary = EntryNames.newTemporary(RestorePlan.name(step));
        try (var saved = saved(step); var _ = attributes.unlock(dir)) {
            asPlanned(step, dir).close();
            var file = dir.make(temporary, HeldFile.REGULAR, 0);
            try {
                filler.fill(step, saved, file, filling, true);
                orAbort(losses()::requireNoLoss);
                remove(step, dir, null);
            } catch (IOException | RuntimeException e) {
                file.close();
                Files.deleteIfExists(dir.path().resolve(temporary));
                throw e;
            }
            waiting.add(new WaitingFile(step, temporary, file, filling));
        }
    }

    private void finishWaiting() {
        while (!waiting.isEmpty()) {
            var next = waiting.remove();
            filling = next.filling;
            try (var _ = next.file) {
                finishReplacement(next);
                done(next.step);
            } catch (IOException e) {
                hasLeftNameMissing = true;
                leaveAlone(next.step);
                listener.failed(RestorePlan.path(next.step), "its newer version has been removed, but " + RestorePlan.reason(e));
            }
        }
    }

    private void finishReplacement(WaitingFile next) throws IOException {
        var dir = plan.live.enter(next.step.getDir());
        var name = RestorePlan.name(next.step);
        try (var _ = attributes.unlock(dir)) {
            try (var saved = saved(next.step)) {
                plan.donors.awaitFreed(losses());
                filler.fill(next.step, saved, next.file, filling, false);
                complete(saved, next.file);
                require(TreeCalls.rename(dir.path().resolve(next.temporary), dir.path().resolve(name), false));
                plan.links.pair(saved, next.file, next.step.getDir(), name);
            } finally {
                // While the name is missing, only the temporary file tells an undo that the restore has removed it.
                if (EntryNames.has(dir, name)) {
                    Files.deleteIfExists(dir.path().resolve(next.temporary));
                }
            }
        }
    }

    private boolean attempt(RestoreStep step, Work work) {
        var name = RestorePlan.name(step);
        boolean changesName = step.getAction() == Action.CREATE || step.getAction() == Action.REPLACE || step.getAction() == Action.DELETE;
        if (changesName && step.getAction() != Action.DELETE && isLeftAlone(step.getDir(), name)) {
            return false;
        }
        holder.requireTurn();
        try {
            if (changesName && Stream.concat(EntryNames.databaseOf(name).stream(), EntryNames.logsOf(name).stream())
                    .anyMatch(other -> isLeftAlone(step.getDir(), other))) {
                throw new IOException("a database and its log belong together, and the other one was not restored");
            }
            work.run(step);
            return true;
        } catch (IOException e) {
            // If the node has died, every further step would fail with a line of its own.
            orAbort(losses()::requireNoLoss);
            leaveAlone(step);
            listener.failed(RestorePlan.path(step), RestorePlan.reason(e));
            return false;
        }
    }

    private void leaveAlone(RestoreStep step) {
        hasFailed = true;
        if (step.getSavedIno() != 0) {
            plan.noteUnrestored(step.getSavedIno());
        }
        leftAlone.put(key(step.getDir(), RestorePlan.name(step)), new byte[0]);
    }

    private boolean isLeftAlone(long dir, Path name) {
        return hasFailed && leftAlone.get(key(dir, name)) != null;
    }

    private static Key key(long dir, Path name) {
        var hash = UUID.nameUUIDFromBytes(FileNames.bytes(name));
        return new Key((byte) 0, dir, (byte) 0, hash.getMostSignificantBits(), hash.getLeastSignificantBits());
    }

    private void perform(RestoreStep step) throws IOException {
        switch (step.getAction()) {
            case CREATE, REPLACE -> create(step);
            case UPDATE -> update(step);
            case DELETE -> delete(step);
            case MOVE -> move(step);
            case FINISH -> finish(step);
            case SKIP, CONFLICT, UNRECOGNIZED -> leaveAlone(step);
            case KEEP -> { }
        }
    }

    private HeldFile saved(RestoreStep step) throws IOException {
        var saved = plan.saved.enter(step.getSavedDir()).child(RestorePlan.name(step));
        if (saved == null) {
            throw new IOException("the snapshot has been deleted");
        }
        return saved;
    }

    private void create(RestoreStep step) throws IOException {
        var dir = plan.live.enter(step.getDir());
        var name = RestorePlan.name(step);
        try (var saved = saved(step); var _ = attributes.unlock(dir)) {
            if (!saved.isDirectory()) {
                createFile(step, dir, saved);
                return;
            }
            if (EntryNames.has(dir, name)) {
                throw new IOException(CHANGED);
            }
            try (var made = dir.make(name, HeldFile.DIRECTORY, 0)) {
                plan.live.put(-step.getSavedIno(), step.getDir(), name, made.status().ino());
                if (!attributes.applyProject(plan.saved.enter(step.getSavedDir()), saved, made)) {
                    listener.lacksRights(RestorePlan.path(step));
                }
            }
        }
    }

    /// The file is complete before it gets its name. A commit flushes earlier writes first, so that also holds after a crash.
    private void createFile(RestoreStep step, HeldFile dir, HeldFile saved) throws IOException {
        var name = RestorePlan.name(step);
        var temporary = EntryNames.newTemporary(name);
        long linked = plan.links.liveIno(step.getSavedIno());
        int type = saved.status().type();
        try (var file = linked != 0 ? plan.live.open(linked)
                : type != HeldFile.SYMLINK ? dir.make(temporary, type, saved.status().rdev())
                : dir.makeSymlink(temporary, Files.readSymbolicLink(plan.saved.enter(step.getSavedDir()).path().resolve(name)))) {
            if (linked != 0) {
                file.link(dir, temporary);
            } else {
                if (type == HeldFile.REGULAR) {
                    plan.donors.awaitFreed(losses());
                    filler.fill(step, saved, file, filling, false);
                }
                complete(saved, file);
            }
            if (step.getAction() == Action.REPLACE && !plan.removesEarly(step)) {
                remove(step, dir, temporary);
            } else {
                require(TreeCalls.rename(dir.path().resolve(temporary), dir.path().resolve(name), false));
            }
            plan.links.pair(saved, file, step.getDir(), name);
            if (linked != 0) {
                noteOwnChange(file, file.status());
            }
        } finally {
            Files.deleteIfExists(dir.path().resolve(temporary));
        }
    }

    private void delete(RestoreStep step) throws IOException {
        var dir = plan.live.enter(step.getDir());
        if (step.getAction() == Action.REPLACE || EntryNames.has(dir, RestorePlan.name(step))) {
            try (var _ = attributes.unlock(dir)) {
                remove(step, dir, null);
            }
        }
    }

    /// The only place that destroys a file.
    private void remove(RestoreStep step, HeldFile dir, @Nullable Path replacement) throws IOException {
        try (var live = asPlanned(step, dir)) {
            var ctime = plannedCtime(step);
            boolean needsBlocks = replacement == null && plan.needsBlocksOf(step);
            guard(RestoreGuard.newBuilder().setDir(dir.status().ino()).setName(step.getName()).setIno(step.getIno())
                    .setCtimeSec(ctime.getEpochSecond()).setCtimeNsec(ctime.getNano()).setSnapshotNr(undoNr).setCountsReaders(needsBlocks));
            var path = dir.path().resolve(RestorePlan.name(step));
            if (replacement != null) {
                require(TreeCalls.rename(dir.path().resolve(replacement), path, true));
            } else if (!needsBlocks) {
                require(unlink(step, path, live));
            } else if (!closes.untilClosed(() -> isDoneUnlessOpen(unlink(step, path, live)))) {
                throw new IOException(OPENED);
            }
            if (!live.isDirectory() && live.status().links() > 1) {
                noteOwnChange(live, live.status());
            } else if (replacement == null) {
                plan.donors.removed(step);
            }
        }
    }

    private int unlink(RestoreStep step, Path path, HeldFile live) {
        if (step.getAction() == Action.REPLACE || plan.removesFirst()) {
            holder.beforeRemoval();
        }
        return TreeCalls.remove(path, live.isDirectory());
    }

    private static boolean isDoneUnlessOpen(int answer) throws IOException {
        if (answer == -Errno.ETXTBSY.number()) {
            return false;
        }
        require(answer);
        return true;
    }

    private void guard(RestoreGuard.Builder guard) throws IOException {
        var reply = AdminIoctl.call(guardFd, plan.scope.root(), AdminRequest.newBuilder().setRestoreGuard(guard.setDefersCommits(true))
                .build());
        require(-reply.getErrno());
    }

    private HeldFile asPlanned(RestoreStep step, HeldFile dir) throws IOException {
        var live = dir.child(RestorePlan.name(step));
        if (live != null && isAsPlanned(step, live)) {
            return live;
        }
        try (live) {
            throw new IOException(CHANGED);
        }
    }

    private boolean isAsPlanned(RestoreStep step, HeldFile live) throws IOException {
        return live.status().ino() == step.getIno() && (live.isDirectory() ? attributes.hash(live) == plannedHash(step)
                : live.status().ctime().toInstant().equals(plannedCtime(step)));
    }

    private int plannedHash(RestoreStep step) {
        byte[] own = ownHashes.get(Keys.inode(step.getIno()));
        return own == null ? step.getAttributesHash() : ByteBuffer.wrap(own).getInt();
    }

    private Instant plannedCtime(RestoreStep step) {
        byte[] own = ownCtimes.get(Keys.inode(step.getIno()));
        return own == null ? Instant.ofEpochSecond(step.getCtimeSec(), step.getCtimeNsec())
                : Instant.parse(new String(own, StandardCharsets.US_ASCII));
    }

    /// @param expected has the size and mtime that the file has unless somebody has written it
    private void noteOwnChange(HeldFile file, HeldFile.Status expected) throws IOException {
        var now = file.currentStatus();
        if (now.mtime().equals(expected.mtime()) && now.bytes() == expected.bytes()) {
            ownCtimes.put(Keys.inode(now.ino()), now.ctime().toInstant().toString().getBytes(StandardCharsets.US_ASCII));
        }
    }

    /// The guard comes before the comparison with the plan, so no change can fall between the two.
    private void update(RestoreStep step) throws IOException {
        guard(RestoreGuard.newBuilder().setOfAttributes(true).setIno(step.getIno()));
        try (var saved = saved(step); var live = asPlanned(step, plan.live.enter(step.getDir()))) {
            if (step.getOpens() && step.getAction() == Action.UPDATE) {
                attributes.restrict(saved, live);
                try (var restricted = plan.live.open(step.getIno())) {
                    var hash = ByteBuffer.allocate(Integer.BYTES).putInt(attributes.hash(restricted));
                    ownHashes.put(Keys.inode(step.getIno()), hash.array());
                }
            } else {
                attributes.apply(saved, live);
                noteOwnChange(live, saved.status());
            }
        } finally {
            guard(RestoreGuard.newBuilder());
        }
    }

    private void move(RestoreStep step) throws IOException {
        var source = plan.live.of(step.getIno());
        plan.live.remove(step.getIno());
        var to = plan.live.enter(step.getDir());
        try (var from = plan.live.open(source.dir()); var live = FileLocations.open(from, source)) {
            if (!isAsPlanned(step, live)) {
                throw new IOException(CHANGED);
            }
            try (var _ = attributes.unlock(from); var _ = attributes.unlock(to); var _ = attributes.unlock(live)) {
                require(TreeCalls.rename(from.path().resolve(source.name()), to.path().resolve(RestorePlan.name(step)), false));
            }
            plan.live.put(step.getDir(), RestorePlan.name(step), live);
            noteOwnChange(live, live.status());
        }
    }

    /// A new directory stays private until it is complete, and an existing one admits more users only then.
    private void finish(RestoreStep step) throws IOException {
        if (isLeftAlone(step.getDir(), RestorePlan.name(step))) {
            return;
        }
        long id = step.getIno() != 0 ? step.getIno() : -step.getSavedIno();
        try (var saved = saved(step); var dir = plan.live.open(id)) {
            if (plan.scope.deletes() && plan.undo == null) {
                EntryNames.forEach(dir, name -> {
                    if (!isLeftAlone(id, name) && Files.notExists(saved.path().resolve(name), LinkOption.NOFOLLOW_LINKS)) {
                        listener.failed(RestorePlan.path(step).resolve(name), "it stays, because the plan did not name it for deletion");
                    }
                });
            }
            if (step.getIno() == 0) {
                attributes.apply(saved, dir);
            } else if (step.getOpens()) {
                var exposed = new NewerFiles(attributes).firstUnprotected(saved, dir);
                if (exposed.isPresent()) {
                    throw new IOException("its earlier rights could let more users reach the newer " + FileNames.text(exposed.get())
                            + ", so it stays restricted: move that away, and run the restore again");
                }
                update(step);
            } else if (attributes.mayChange(dir) && !dir.status().mtime().equals(saved.status().mtime())) {
                dir.setTimes(saved.status().atime().toInstant(), saved.status().mtime().toInstant());
            }
        }
    }

    static void require(int answer) throws IOException {
        if (answer < 0) {
            throw switch (Errno.of(-answer)) {
                case ECANCELED, EEXIST, ENOENT, ESTALE, EISDIR, ENOTDIR -> new IOException(CHANGED);
                case ENOTEMPTY -> new IOException("files in it stay");
                case ETXTBSY -> new IOException(OPEN);
                case ENODATA -> throw new RestoreAborted("the snapshot for its undo has been deleted: run the restore again");
                default -> FileContents.failure(-answer);
            };
        }
    }
}
