package dev.cairn.node.admin;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.feed.Listing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.node.cluster.ActivityView;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.ActivityReport;
import dev.cairn.proto.ActivitySurvey;
import dev.cairn.proto.AskActivity;
import dev.cairn.proto.FilesInUse;
import dev.cairn.proto.GetActivity;
import dev.cairn.proto.LockedFile;
import dev.cairn.quorum.QuorumException;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.ActivityLimits;
import dev.cairn.transaction.items.Items;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Surveys the mounts for `cairn top` and `status`, and adds what the committed items say: deleted files, and the paths of locked ones.
/// It takes no locks, and does nothing unless somebody asks. docs/design/activity.md has the design.
@NullMarked
final class ActivityCollector {
    private static final Logger LOG = LoggerFactory.getLogger(ActivityCollector.class);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(3);
    private static final Duration ASK_AGAIN = Duration.ofMillis(50);
    /// The mounts go on counting while a viewer is this late.
    private static final Duration VIEWER_LATE_MAX = Duration.ofSeconds(15);
    private static final Duration STATUS_WITHIN = Duration.ofSeconds(1);
    private static final Duration STATUS_MOUNTS_WITHIN = Duration.ofMillis(600);
    /// A search that `status` could not wait for serves the next looks.
    private static final Duration SLOW_RESULT_KEPT = Duration.ofSeconds(30);
    private static final int ORPHANS_MAX = 10_000;
    private static final long MENTIONED_BYTES = 1L << 30;
    private static final int MENTIONED_PART_OF_VOLUME = 100;

    private final Supplier<LocalVolume> volume;
    /// A disk may hang, so callers wait for this thread only for a while.
    private final Executor itemReader = Threads.pool("cairn-activity-items", 1);
    private final Semaphore readings = new Semaphore(4);
    // Guarded by this.
    private CompletableFuture<Optional<FilesInUse>> filesInUse = CompletableFuture.completedFuture(Optional.empty());
    private volatile long keptUntilNanos = System.nanoTime();

    ActivityCollector(Supplier<LocalVolume> volume) {
        this.volume = volume;
    }

    /// @param interval after which the viewer asks again
    ActivityReport top(Duration interval) {
        var unknown = new ArrayList<String>();
        var deleted = deletedFiles(unknown::add);
        var largest = largest(deleted);
        var report = new ActivityView(survey(largest, interval.plus(VIEWER_LATE_MAX), ANSWER_WITHIN), largest).report();
        if (deleted.size() > largest.size()) {
            unknown.add("at least %d smaller deleted files with %s are not listed"
                    .formatted(deleted.size() - largest.size(), Bytes.human(bytes(deleted.subList(largest.size(), deleted.size())))));
        }
        var inos = report.getLocksList().stream().map(LockedFile::getIno).toList();
        var paths = new ConcurrentHashMap<Long, String>();
        read("the paths of locked files", unknown::add, items -> inos.forEach(ino -> Listing.path(items, ino)
                .ifPresent(path -> paths.put(ino, path.length == 0 ? "." : ActivityView.pathText(path)))));
        report.getLocksBuilderList().forEach(file -> file.setPath(paths.getOrDefault(file.getIno(), "")));
        return report.addAllUnknown(unknown).build();
    }

    /// Empty if that is not known within a second. Anybody may ask for the status, so all callers share one search.
    synchronized CompletableFuture<Optional<FilesInUse>> filesInUse() {
        long beganNanos = System.nanoTime();
        if (filesInUse.isDone() && beganNanos - keptUntilNanos >= 0) {
            filesInUse = CompletableFuture.supplyAsync(() -> {
                var found = findFilesInUse();
                boolean slow = found.isPresent() && System.nanoTime() - beganNanos > STATUS_WITHIN.toNanos();
                keptUntilNanos = System.nanoTime() + (slow ? SLOW_RESULT_KEPT : STATUS_WITHIN).toNanos();
                return found;
            }, Threads.each("cairn-files-in-use"));
        }
        return filesInUse.copy().completeOnTimeout(Optional.empty(), STATUS_WITHIN.toMillis(), TimeUnit.MILLISECONDS);
    }

    private Optional<FilesInUse> findFilesInUse() {
        try {
            if (volume.get().devices().isReader()) {
                return Optional.empty();
            }
            var mount = volume.get().mounted();
            long volumeBytes = mount.map(own -> own.status().space().getData().getTotal() * Sizes.BLOCK_BYTES).orElse(0L);
            var deleted = deletedFiles(LOG::debug);
            var asked = largest(bytes(deleted) >= Math.min(MENTIONED_BYTES, volumeBytes / MENTIONED_PART_OF_VOLUME) ? deleted : List.of());
            var survey = survey(asked, Duration.ZERO, STATUS_MOUNTS_WITHIN).toBuilder();
            mount.ifPresent(own -> survey.addMountsBuilder().setNode(volume.get().summaries.nodeId()).getActivityBuilder()
                    .addAllLocks(own.session.kernelLocks().read(System.nanoTime())));
            return Optional.of(new ActivityView(survey.build(), asked).filesInUse());
        } catch (QuorumException | IllegalStateException e) {
            // The status itself says that the node is starting, or that the server is silent or older.
            LOG.debug("the files that programs hold are unknown", e);
            return Optional.empty();
        }
    }

    private ActivitySurvey survey(SequencedMap<Long, Long> deleted, Duration countFor, Duration within) {
        var question = GetActivity.newBuilder().setAsk(AskActivity.newBuilder().setSurvey(ThreadLocalRandom.current().nextLong())
                .setCountMillis((int) countFor.toMillis()).addAllDeletedInos(deleted.keySet()));
        var server = volume.get().question();
        var survey = new Poll(within, ASK_AGAIN).until(() -> server.activity(question.build(), ANSWER_WITHIN), got -> !got.getPending());
        return survey.getPending() ? server.activity(question.setLast(true).build(), ANSWER_WITHIN) : survey;
    }

    /// The largest first.
    private List<Inode> deletedFiles(Consumer<String> unknown) {
        var found = new CopyOnWriteArrayList<Inode>();
        read("deleted files", unknown, items -> found.addAll(Listing.unlinked(items, ORPHANS_MAX)));
        return found.stream().sorted(Comparator.comparingLong(inode -> -inode.allocatedBytes())).toList();
    }

    private static long bytes(List<Inode> files) {
        return files.stream().mapToLong(Inode::allocatedBytes).sum();
    }

    private static SequencedMap<Long, Long> largest(List<Inode> deleted) {
        var bytes = new LinkedHashMap<Long, Long>();
        deleted.stream().limit(ActivityLimits.INOS_MAX).forEach(inode -> bytes.put(inode.ino, inode.allocatedBytes()));
        return bytes;
    }

    /// @param unknown gets a sentence if the reading does not end well and in time
    private void read(String what, Consumer<String> unknown, Consumer<Items> reading) {
        var mount = volume.get().mounted().filter(own -> own.status().serving());
        if (mount.isEmpty()) {
            unknown.accept(what + " are unknown, because this node serves no mount");
        } else if (!readings.tryAcquire()) {
            unknown.accept(what + " are unknown, because earlier readings of the metadata have not ended");
        } else {
            var done = mount.get().committed().thenAcceptAsync(reading, itemReader).whenComplete((_, _) -> readings.release());
            if (!Threads.await(done, ANSWER_WITHIN) || done.isCompletedExceptionally()) {
                unknown.accept(what + " are unknown: "
                        + (done.isCompletedExceptionally() ? done.exceptionNow().getMessage() : "the metadata was not read in time"));
            }
        }
    }
}
