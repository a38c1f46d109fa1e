package dev.cairn.tier.copy;

import dev.cairn.filesystem.feed.Changes;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.ListChangesReply.What;
import dev.cairn.proto.PointState;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.text.Reason;
import dev.cairn.tier.Batches;
import dev.cairn.tier.FeedCut;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.Volume;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.MissingContents;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Makes a tier's [RestorePoints]:
///
///     make a snapshot -> for its changes since the last point: store the missing contents, pin them, add a part -> add the marker
///
/// An inode that changes moves to the end of the feed. So after a kill, or when its snapshot had to make room, the next attempt
/// continues the chain from a new snapshot.
@NullMarked
public final class PointMaker {
    private static final Logger LOG = LoggerFactory.getLogger(PointMaker.class);
    private static final int INODES_PER_PART = 10_000;
    /// The numbers of both kinds of files must fit into one extended attribute.
    private static final int UNCOPIED_MAX = 1000;
    private static final int BUSY_MAX = 1000;

    private final TierContext context;
    private final Copier copier;
    private final Consumer<Duration> pause;
    private final PointFile file;

    public PointMaker(TierContext context, Copier copier, Consumer<Duration> pause) {
        this.context = context;
        this.copier = copier;
        this.pause = pause;
        file = new PointFile(context.state());
    }

    /// An attempt that fails leaves its reason in the [PointFile], where `cairn tier status` finds it.
    ///
    /// @return whether there was an attempt
    public boolean runIfDue(Policy policy, boolean once) throws IOException {
        if (!file.read().getUnderWay() && !isDue(policy, once)) {
            return false;
        }
        try (var lock = file.lock(once)) {
            if (lock == null) {
                return false;
            }
            context.volume().deleteTemporarySnapshots(other -> SnapshotKind.RESTORE_POINT.includes(other, context.tier().name()));
            var state = file.read().toBuilder();
            boolean due = isDue(policy, once);
            if (due) {
                attempt(state, policy.copy());
            }
            file.write(state.clearUnderWay().build());
            return due;
        }
    }

    private boolean isDue(Policy policy, boolean once) throws IOException {
        var state = context.state();
        if (!policy.history().keeps() || state.exists(TierDirectory.RESTORING)) {
            return false;
        }
        var last = file.read();
        if (last.getUnderWay() || state.exists(PointFile.REQUESTED) || state.exists(PointFile.DAMAGED)) {
            return true;
        }
        if (policy.makesPoints() && PointRules.mayHaveOutdatedCopies(last.getChain(), policy.copy())) {
            return true;
        }
        return policy.makesPoints()
                && PointRules.isDue(last, policy.pointEvery().toSeconds(), state.createdSeconds(Batches.PLACE), context.nowSeconds(), once)
                && !PointRules.hasBacklog(context.batches().cursor(), policy.copy(), context.nowSeconds());
    }

    private void attempt(PointState.Builder state, Policy.Copying wanted) throws IOException {
        boolean damaged = context.state().exists(PointFile.DAMAGED);
        if (damaged || PointRules.isTooLong(state.getChain()) || !state.getChain().getCopying().equals(PointRules.selection(wanted))) {
            state.clearChain();
        }
        file.write(state.setUnderWay(true).setStartedSec(context.nowSeconds()).build());
        context.state().delete(PointFile.REQUESTED);
        if (damaged) {
            context.state().delete(PointFile.DAMAGED);
        }
        try {
            // This comes first, so that nobody is paused for a snapshot while the store is away.
            if (context.points().chain(state.getChain().getLastPart()).isEmpty()) {
                state.clearChain();
            } else if (!state.getChain().hasMissingContents()) {
                adoptOlderChain(state);
            }
            var name = SnapshotKind.restorePointName(context.tier().name(), context.volume().snapshots().getSnapshotsList());
            fromSnapshot(context.volume().createSnapshot(name), state, wanted);
        } catch (IOException e) {
            state.setTrouble(Reason.of(e));
        }
        if (state.getTrouble().isEmpty()) {
            LOG.info("the restore point of {} is complete", Instant.ofEpochSecond(state.getCompleteSec()));
        } else {
            LOG.warn("no complete restore point was made: {}", state.getTrouble());
        }
    }

    private void adoptOlderChain(PointState.Builder state) {
        try {
            var chain = state.getChainBuilder();
            chain.setMissingContents(context.points().readMissingContents(chain.getLastPart(), new HashMap<>()));
        } catch (IOException e) {
            LOG.warn("the restore point describes every file anew, because the last one cannot be read: {}", Reason.of(e));
            state.clearChain();
        }
    }

    private void fromSnapshot(SnapshotInfo info, PointState.Builder state, Policy.Copying wanted) throws IOException {
        try (var snapshot = context.volume().snapshot(info)) {
            requireExists(info);
            new Walk(info, snapshot, state, wanted).run();
        } catch (IOException e) {
            requireExists(info);
            throw e;
        } finally {
            context.volume().deleteTemporarySnapshots(other -> other.getNr() == info.getNr());
        }
    }

    /// The inodes of a deleted snapshot look like deleted files, so what was read counts only if this passes afterwards.
    private void requireExists(SnapshotInfo info) throws IOException {
        if (context.volume().snapshots().getSnapshotsList().stream().noneMatch(other -> other.getNr() == info.getNr())) {
            throw new IOException("its snapshot was deleted, as happens when the volume runs full: make room, or raise release.keep-free");
        }
    }

    private final class Walk {
        private final SnapshotInfo info;
        private final Volume snapshot;
        private final PointState.Builder state;
        private final Policy.Copying wanted;
        private final Set<Long> pending = new LinkedHashSet<>();
        private final List<Long> busy = new ArrayList<>();
        private final PointMeter meter;

        Walk(SnapshotInfo info, Volume snapshot, PointState.Builder state, Policy.Copying wanted) {
            this.info = info;
            this.snapshot = snapshot;
            this.state = state;
            this.wanted = wanted;
            meter = new PointMeter(context, state.getStartedSec());
        }

        void run() throws IOException {
            var question = begin();
            while (true) {
                var page = snapshot.changes(question);
                if (page.getGap() != 0) {
                    // The volume has forgotten which names were removed.
                    boolean isNew = state.getChain().getLastPart().isEmpty();
                    state.clearChain();
                    if (isNew) {
                        throw new IOException("the volume is too short of metadata to record deletions: make room there");
                    }
                    question = begin();
                    continue;
                }
                for (var row : page.getRowsList()) {
                    take(row);
                }
                if (!page.hasMore()) {
                    break;
                }
                if (pending.size() >= INODES_PER_PART) {
                    addPart(page.getMore().getSeq());
                }
                question = question.toBuilder().setAt(page.getMore()).build();
            }
            addPart(Long.MAX_VALUE);
            addMarker();
        }

        private ListChanges begin() {
            if (state.getChain().getLastPart().isEmpty()) {
                state.setChain(PointState.Chain.newBuilder().setCopying(PointRules.selection(wanted)).setFromSeq(1)
                        .setFirstSeq(info.getSeq()));
            }
            var chain = state.getChain();
            pending.addAll(chain.getUncopiedList());
            return Changes.toTheEnd(chain.getFromSeq(), Math.max(chain.getFromSeq(), chain.getFirstSeq() + 1));
        }

        private void take(Row row) throws IOException {
            if (!FeedCut.isOwn(row) || (row.getOldDir() != 0 && !row.getOldPath().toStringUtf8().startsWith(Batches.OWN_FILES))) {
                pending.add(row.getIno());
            }
            if (row.getWhat() == What.RENAMED && !(wanted.only().isEmpty() && wanted.except().isEmpty())) {
                // The policy may select the files of a moved directory only now.
                snapshot.filesBelow(row.getIno(), below -> {
                    var inode = wanted.coversPath(below.getPath().toStringUtf8()) ? snapshot.file(below.getIno()) : null;
                    if (inode != null && context.tier().lacksCopy(inode) && pending.add(inode.ino()) && pending.size() >= INODES_PER_PART) {
                        addPart(state.getChain().getFromSeq());
                    }
                    return true;
                });
            }
        }

        /// @param nextSeq with this part, the chain has every change before this seq
        private void addPart(long nextSeq) throws IOException {
            var contents = new PointContents(context, copier, snapshot, info, wanted, meter);
            var lines = contents.store(pending, pause);
            contents.busy().stream().limit(BUSY_MAX - busy.size()).forEach(busy::add);
            var uncopied = new TreeSet<>(state.getChain().getUncopiedList());
            uncopied.removeAll(pending);
            uncopied.addAll(contents.uncopied());
            if (uncopied.size() > UNCOPIED_MAX) {
                throw new IOException(lack(uncopied.size(), uncopied.first()));
            }
            requireExists(info);
            var key = context.points().addPart(state.getChain().getLastPart(), lines);
            var chain = state.getChainBuilder();
            // A change after the snapshot may have any seq above the snapshot's.
            chain.setLastPart(key).setFromSeq(Math.min(nextSeq, info.getSeq() + 1)).clearUncopied().addAllUncopied(uncopied)
                    .setMissingContents(MissingContents.after(chain.getMissingContents(), lines))
                    .setWeight(chain.getWeight() + PointRules.weight(lines.size()));
            file.write(state.build());
            pending.clear();
        }

        private String lack(int files, long example) throws IOException {
            return "the contents of %s%s could not be copied".formatted(snapshot.path(example),
                    files == 1 ? "" : " and of " + (files - 1) + " more files");
        }

        private void addMarker() throws IOException {
            var chain = state.getChainBuilder();
            var parts = context.points().chain(chain.getLastPart());
            if (parts.isEmpty()) {
                throw new IOException("one of its parts has vanished from " + context.store() + ", so the next attempt begins anew");
            }
            var flaw = chain.getUncopiedCount() == 0 ? info.getCaveat() : lack(chain.getUncopiedCount(), chain.getUncopied(0));
            var marker = context.points().addMarker(chain.build(), info, flaw);
            var history = context.history().get();
            if (history.locks()) {
                var until = history.lockedUntil(Instant.ofEpochSecond(Math.min(info.getCreatedSeconds(), context.nowSeconds())));
                int locked = until.getEpochSecond() == chain.getLockedUntilSec() ? chain.getLockedParts() : 0;
                if (HistorySweep.lockNew(context, Stream.concat(parts.reversed().stream().skip(locked), Stream.of(marker)), until)) {
                    chain.setLockedUntilSec(until.getEpochSecond()).setLockedParts(parts.size());
                }
            }
            if (chain.getFirstPointWeight() == 0) {
                chain.setFirstPointWeight(chain.getWeight());
            }
            state.setTrouble(flaw);
            if (flaw.isEmpty()) {
                state.setCompleteSec(info.getCreatedSeconds()).setCompleteCopying(wanted.fingerprint()).clearCompleteBusyInos()
                        .addAllCompleteBusyInos(busy);
            }
        }
    }
}
