package dev.cairn.trees.restore;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.RestoreStep;
import dev.cairn.proto.RestoreStep.Action;
import dev.cairn.proto.SurveyBlocks;
import dev.cairn.text.Reason;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.items.Key;
import dev.cairn.trees.tree.HiddenRecords;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// All steps of one restore, in a scratch file. The dry run prints them, and the restore carries them out.
@NullMarked
public final class RestorePlan implements AutoCloseable {
    /// @param snapshot      the snapshot's root
    /// @param names         lead from both roots to what is restored
    /// @param allowsMissing the snapshot need not have the path
    /// @param undone        the earlier restore to whose changes this one is limited
    public record Scope(Path snapshot, Path root, List<Path> names, boolean deletes, boolean allowsMissing, @Nullable Scope undone) {
        public Scope(Path snapshot, Path root, List<Path> names, boolean deletes, boolean allowsMissing) {
            this(snapshot, root, names, deletes, allowsMissing, null);
        }

        /// What takes this restore back, together with the missing directories that it has made above its path.
        ///
        /// @param before the root of the snapshot that this restore has made first
        public Scope undo(Path before) {
            int depth = 0;
            for (var dir = before; depth < names.size() && Files.isDirectory(dir, LinkOption.NOFOLLOW_LINKS); depth++) {
                dir = dir.resolve(names.get(depth));
            }
            return new Scope(before, root, names.subList(0, depth), true, true, this);
        }
    }

    /// In the order of execution. EMPTIED deletes the directories from which TREE has moved something back. The logs of databases come
    /// after FILES, so that they can stay if their database does. OVERLAPS has the partly overwritten files, which
    /// can wait for their blocks together only if no other step lies between them.
    enum Phase { PROBLEMS, TREE, FILES, OVERLAPS, LOGS, NEWER, EMPTIED, FINISH }

    /// What goes before any file is made, because there is no room for both versions. DONORS are the files that have blocks which the
    /// restore needs, and those that it deletes anyway. Only a quota counts the other files that it replaces.
    public enum EarlyRemovals { NONE, DONORS, ALL }

    final Scope scope;
    final FileLocations saved;
    final FileLocations live;
    final HardLinks links;
    final BlockDonors donors;
    final ListedDamage damage = new ListedDamage();
    final FileAttributes attributes;
    final Supplier<SortedStore> scratch;
    final @Nullable UndoRule undo;
    boolean knowsWriters = true;
    boolean leavesPath;
    boolean takesBlocksBack;
    boolean blamesMissingNamesOnRestore;
    private final SortedStore steps;
    /// The files that cannot be restored, by the inode numbers that they had in the live tree.
    private final SortedStore unrestored;
    private long count;
    private boolean keepsNewerFiles;
    private EarlyRemovals earlyRemovals = EarlyRemovals.NONE;

    public RestorePlan(Scope scope, Supplier<SortedStore> scratch) throws IOException {
        this.scope = scope;
        this.scratch = scratch;
        saved = new FileLocations(scope.snapshot, scratch.get());
        live = new FileLocations(scope.root, scratch.get());
        links = new HardLinks(scratch, live);
        donors = new BlockDonors(scope.root, scratch);
        attributes = new FileAttributes(saved.root);
        steps = scratch.get();
        unrestored = scratch.get();
        undo = scope.undone == null ? null : new UndoRule(this, scope.undone);
    }

    void add(Phase phase, RestoreStep.Builder step) {
        steps.put(key(phase, count++), step.build().toByteArray());
    }

    void noteUnrestored(long savedIno) {
        unrestored.put(Keys.inode(SnapshotNodes.ino(savedIno)), new byte[0]);
    }

    /// Whether the step would delete what may be the last version of a file that cannot be restored. A log goes with its database, and
    /// a temporary file has blocks on which the plan counts.
    ///
    /// @param mayBeAnyFile something has failed, and no snapshot has the newer files
    boolean deletesLastVersion(RestoreStep step, boolean mayBeAnyFile) {
        return step.getAction() == Action.DELETE && (mayBeAnyFile || unrestored.get(Keys.inode(step.getIno())) != null)
                && EntryNames.databaseOf(name(step)).isEmpty() && !EntryNames.isTemporary(name(step));
    }

    /// What takes the place of such a step. Unlike other steps that keep a name, it has the inode.
    static RestoreStep.Builder keeping(RestoreStep deletion) {
        return deletion.toBuilder().setAction(Action.KEEP).clearFreed().setDetail("something cannot be restored, and may be in here");
    }

    /// To be called after the planning, if that has found a problem and the restore makes no snapshot.
    public void keepNewerFiles() {
        keepsNewerFiles = true;
    }

    private static Key key(Phase phase, long number) {
        return new Key((byte) phase.ordinal(), number, (byte) 0, 0, 0);
    }

    /// False if an older node could not say which files are open.
    public boolean knowsWriters() {
        return knowsWriters;
    }

    /// Whether something is renamed into or out of the restored path.
    public boolean leavesPath() {
        return leavesPath;
    }

    /// Whether the caller is an operator, and the node is new enough to take blocks back.
    public static boolean mayTakeBlocksBack(Path snapshot) throws IOException {
        if (!Files.isReadable(snapshot)) {
            return false;
        }
        var reply = AdminIoctl.call(snapshot, AdminRequest.newBuilder().setSurveyBlocks(SurveyBlocks.getDefaultInstance()).build());
        return !SharedRanges.isUnavailable(reply.getErrno()) && FileContents.require(reply).hasBlocksSurveyed();
    }

    /// To be called before the planning, by an operator.
    public void considerKnownDamage() throws IOException {
        damage.add(HiddenRecords.findings(scope.root));
    }

    /// To be called before the planning. Only the execution needs format 6.
    public void takeBlocksBack() {
        takesBlocksBack = true;
    }

    /// How much the steps count as copies, although files that are removed before them will give those blocks.
    public long donatedBytes() {
        return donors.temporaryBytes + (removesFirst() ? donors.otherBytes : 0);
    }

    /// How much has to be copied because other files keep the blocks: open ones, those that stay, and deleted ones that are not freed yet.
    public long occupiedBytes() {
        return donors.wantedBytes - donors.temporaryBytes - donors.otherBytes + donors.openBytes;
    }

    /// The part of [#occupiedBytes] that open files keep.
    public long openBytes() {
        return donors.openBytes;
    }

    /// To be called before the planning. The open files that do not fit stay as they are.
    public void limitOpenBytes(long bytes) {
        donors.openBytesMax = bytes;
    }

    /// To be called before an undo is planned, if the restore may have been killed between a removal and its replacement.
    public void blameMissingNamesOnRestore() {
        blamesMissingNamesOnRestore = true;
    }

    public void removeFirst(EarlyRemovals which) {
        earlyRemovals = which;
    }

    public boolean removesFirst() {
        return earlyRemovals != EarlyRemovals.NONE;
    }

    /// Whether the file that the step replaces goes before any file is made.
    public boolean removesEarly(RestoreStep step) {
        return step.getAction() == Action.REPLACE && (earlyRemovals == EarlyRemovals.ALL || (removesFirst() && donors.isDonor(step)));
    }

    /// Whether the plan counts on the blocks of the live file that the step removes.
    boolean needsBlocksOf(RestoreStep step) {
        return step.getSharedBytes() > 0 || (donors.isDonor(step) && (removesFirst() || EntryNames.isTemporary(name(step))));
    }

    /// @param earlyRemoval gets each step beforehand that [#removesEarly]
    public void forEach(Consumer<RestoreStep> earlyRemoval, Consumer<RestoreStep> visitor) {
        if (!removesFirst()) {
            forEach(_ -> true, visitor, Phase.values());
            return;
        }
        forEach(_ -> true, visitor, Phase.PROBLEMS);
        forEach(this::removesEarly, earlyRemoval, Phase.FILES, Phase.OVERLAPS, Phase.LOGS);
        forEach(_ -> true, visitor, Phase.NEWER, Phase.TREE, Phase.EMPTIED, Phase.FILES, Phase.OVERLAPS, Phase.LOGS, Phase.FINISH);
    }

    private void forEach(Predicate<RestoreStep> wanted, Consumer<RestoreStep> visitor, Phase... phases) {
        for (var phase : phases) {
            steps.forEach(key(phase, 0), key(phase, Long.MAX_VALUE), key -> {
                var planned = parse(steps.get(key));
                var step = keepsNewerFiles && deletesLastVersion(planned, true) ? keeping(planned).build() : planned;
                if (wanted.test(step)) {
                    // The walk may have found an intact name of the file only later.
                    visitor.accept(links.liveIno(step.getSavedIno()) == 0 ? step
                            : step.toBuilder().clearCopyBytes().clearKeptBytes().clearSharedBytes().clearOccupiedBytes().clearAdded()
                                    .build());
                }
            });
        }
    }

    static RestoreStep parse(byte[] step) {
        try {
            return RestoreStep.parseFrom(step);
        } catch (InvalidProtocolBufferException e) {
            throw new UncheckedIOException("the scratch file of the restore is damaged", e);
        }
    }

    public static Path path(RestoreStep step) {
        return FileNames.path(step.getPath().toByteArray());
    }

    static Path name(RestoreStep step) {
        return FileNames.path(step.getName().toByteArray());
    }

    /// A restore reaches files through descriptors, whose paths would tell the reader nothing.
    static String reason(IOException why) {
        return Reason.of(why).replaceFirst("(?s).*/proc/self/fd/.*?: ", "");
    }

    @Override
    public void close() {
        saved.close();
        live.close();
        if (undo != null) {
            undo.close();
        }
    }
}
