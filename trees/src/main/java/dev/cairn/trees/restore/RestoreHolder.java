package dev.cairn.trees.restore;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.RestoreHold;
import dev.cairn.proto.RestoreHoldChange;
import dev.cairn.proto.RestoreHoldChange.Outcome;
import dev.cairn.proto.RestoreHoldChange.Step;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.text.Printable;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.util.Poll;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Holds one snapshot for one run of a restore. A thread renews the hold, so that the server can tell a killed run from a long one.
@NullMarked
public final class RestoreHolder implements AutoCloseable {
    private static final Duration RENEW_EVERY = RestoreHolds.SILENCE_MAX.dividedBy(8);
    /// Nobody can end the hold for [RestoreHolds#SILENCE_MAX] after a renewal was sent.
    private static final Duration TRUSTED_FOR = RestoreHolds.SILENCE_MAX.dividedBy(2);
    /// The other run has a name that `status` shows, and may take days.
    private static final Poll TURN = new Poll(Duration.ofDays(365), Duration.ofMillis(500));

    private final FileHandle snapshots;
    private final String snapshot;
    private final RestoreHold.Builder hold;
    private final boolean isHeldByOperator;
    private final Worker renewer = new Worker("restore-hold", RENEW_EVERY, this::tryToRenew);
    /// Why the server has not taken the hold; empty if it has.
    private String refusal = "";
    private boolean mayBeIgnored;
    /// A run over the same files that has begun while this one was silent.
    private @Nullable RestoreHold successor;
    /// An interrupted run of the same restore may have left names missing.
    private boolean inheritsMissingNames;
    private boolean hasPutAllBack;
    private boolean hasEnded;
    private long renewedNanos;

    /// Waits for the runs that restore some of the same files. A refusal does not stop a restore that replaces each file atomically,
    /// so it only shows in [#obstacleToRemovals].
    ///
    /// @param isHeldByOperator that hold serves instead, if the server is too old for this one
    /// @param runId            is random, and the same for both holds of an undo
    /// @param awaited          is told for which run this one waits
    public RestoreHolder(Path snapshotRoot, List<Path> names, boolean isHeldByOperator, long runId, Consumer<RestoreHold> awaited)
            throws IOException {
        snapshots = new FileHandle(Objects.requireNonNull(snapshotRoot.getParent()), Libc.O_RDONLY);
        snapshot = snapshotRoot.getFileName().toString();
        hold = RestoreHold.newBuilder().setId(runId).setPath(pathOf(names)).setPid((int) ProcessHandle.current().pid());
        this.isHeldByOperator = isHeldByOperator;
        try {
            var begun = TURN.until(() -> begin(awaited), answer -> !answer.hasAwaited());
            inheritsMissingNames = own(begun).filter(RestoreHold::getRemovesFirst).isPresent();
            mayBeIgnored = begun.getSlotIgnoresHolds();
            renewer.startAfter(RENEW_EVERY);
        } catch (IOException e) {
            refusal = RestorePlan.reason(e);
        }
    }

    private SnapshotsChanged begin(Consumer<RestoreHold> awaited) throws IOException {
        renewedNanos = System.nanoTime();
        var answer = send(RestoreHoldChange.newBuilder().setStep(Step.BEGIN));
        if (answer.hasAwaited()) {
            awaited.accept(answer.getAwaited());
        }
        return answer;
    }

    private static String pathOf(List<Path> names) {
        var path = names.stream().map(name -> Printable.of(FileNames.text(name).replace("\\", "\\\\")))
                .collect(Collectors.joining("/", "/", ""));
        if (path.length() <= RestoreHolds.PATH_CHARS_MAX) {
            return path;
        }
        // The hash keeps two long paths apart.
        var end = "..." + UUID.nameUUIDFromBytes(path.getBytes(StandardCharsets.UTF_8));
        return path.substring(0, path.offsetByCodePoints(0, RestoreHolds.PATH_CHARS_MAX / 2 - end.length())) + end;
    }

    private SnapshotsChanged send(RestoreHoldChange.Builder change) throws IOException {
        return snapshots.changeSnapshots(ChangeSnapshots.newBuilder().setRestoreHold(change.setSnapshot(snapshot).setHold(hold)));
    }

    /// Why the restore must not remove a file before its replacement is complete.
    public Optional<String> obstacleToRemovals() {
        return Optional.of(refusal).filter(why -> !why.isEmpty() && !isHeldByOperator);
    }

    /// Whether a slot runs a version that would forget the hold as the server.
    public boolean mayBeIgnored() {
        return mayBeIgnored;
    }

    /// Whether an unfinished restore from this snapshot may be the reason why a name in the path is missing.
    public static boolean mayHaveLeftNamesMissing(SnapshotInfo snapshot, List<Path> names) {
        var top = pathOf(names);
        return RestoreHolds.of(snapshot).stream().anyMatch(one -> one.getRemovesFirst() && RestoreHolds.isWithin(one.getPath(), top));
    }

    private synchronized void tryToRenew() {
        try {
            if (!hasEnded && successor == null) {
                renew();
            }
        } catch (IOException _) {
            // Only a removal needs the hold. The next one renews it again, and reports the failure.
            renewedNanos = System.nanoTime() - TRUSTED_FOR.toNanos();
        }
    }

    private void renew() throws IOException {
        long sentNanos = System.nanoTime();
        var answer = send(RestoreHoldChange.newBuilder().setStep(Step.RENEW));
        if (answer.hasAwaited()) {
            successor = answer.getAwaited();
        }
        renewedNanos = sentNanos;
    }

    private boolean isTrusted() {
        return System.nanoTime() - renewedNanos < TRUSTED_FOR.toNanos();
    }

    /// Stops a run that has stalled, if another one has its files now. Each would get a part of their blocks.
    synchronized void requireTurn() {
        if (refusal.isEmpty() && !isTrusted()) {
            tryToRenew();
        }
        if (successor != null) {
            throw new RestoreAborted("it has stalled, and the %s has begun meanwhile: run the restore again"
                    .formatted(RestoreHolds.name(successor)));
        }
    }

    /// Returns when the snapshot is sure to outlast a kill after the removal that follows.
    synchronized void beforeRemoval() {
        obstacleToRemovals().ifPresent(why -> {
            throw new RestoreAborted("it cannot hold its snapshot: " + why);
        });
        if (refusal.isEmpty() && successor == null && (!hold.getRemovesFirst() || !isTrusted())) {
            try {
                hold.setRemovesFirst(true);
                renew();
            } catch (IOException e) {
                throw new RestoreAborted(RestorePlan.reason(e) + ": run the restore again");
            }
        }
        requireTurn();
    }

    /// The run has put back every name that it has removed, and that is durable.
    synchronized void afterReplacements() {
        hasPutAllBack = true;
    }

    /// Ends the hold, and those of interrupted runs whose work this one has done. Returns the hold if it has to stay for a further run.
    public synchronized Optional<RestoreHold> end(Outcome outcome) throws IOException {
        hasEnded = true;
        if (!refusal.isEmpty()) {
            return Optional.empty();
        }
        hold.setRemovesFirst((hold.getRemovesFirst() && !hasPutAllBack) || (inheritsMissingNames && outcome == Outcome.NAMES_MISSING));
        return own(send(RestoreHoldChange.newBuilder().setStep(Step.END).setOutcome(outcome)));
    }

    private Optional<RestoreHold> own(SnapshotsChanged answer) {
        return RestoreHolds.of(answer.getSnapshot()).stream().filter(one -> one.getId() == hold.getId()).findAny();
    }

    @Override
    public synchronized void close() {
        hasEnded = true;
        renewer.close();
        snapshots.close();
    }
}
