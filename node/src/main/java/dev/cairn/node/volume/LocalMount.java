package dev.cairn.node.volume;

import dev.cairn.filesystem.TreeUsage;
import dev.cairn.filesystem.client.Deadline;
import dev.cairn.fuse.calls.FailedWriteBacks;
import dev.cairn.fuse.calls.Losses;
import dev.cairn.fuse.calls.MountParking;
import dev.cairn.fuse.mount.FuseSession;
import dev.cairn.fuse.mount.MountOptions;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.linux.MountTable;
import dev.cairn.maintenance.compaction.Compaction;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SavedMount;
import dev.cairn.proto.TreeCounts;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.util.Threads;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One mount: a client of the volume with its transactions, and the kernel's side of it. Made in this order and taken
/// apart in the other, so that no request of the kernel ever finds its coordinator gone.
public final class LocalMount {
    private static final Logger LOG = LoggerFactory.getLogger(LocalMount.class);
    private static final Duration ENDED_WITHIN = Duration.ofSeconds(90);
    /// Together with the time for the last commit it is less than TimeoutStopSec of the node's unit.
    private static final Duration STOPPED_WITHIN = Duration.ofSeconds(40);
    private static final Duration READER_STOPPED_WITHIN = Duration.ofSeconds(2);

    /// Fewer requests between two summaries come from monitoring, and not from work.
    private static final int WORK_REQUESTS = 8;

    private final NodeConfig.Mount mount;
    private final RegisteredMount registered;
    public final FuseSession session;
    public final Scrubber scrubber;
    private final Compaction compaction;
    private final MeterRegistry meters;
    private final Set<Meter> metersBefore;
    private final Consumer<LocalMount> onEnd;
    private final AtomicBoolean ending = new AtomicBoolean();
    private final AtomicLong describedRequests = new AtomicLong();
    private volatile boolean ordered;
    private final CompletableFuture<String> ended = new CompletableFuture<>();    // with null, or the reason when the last commit failed
    /// Why an unmount has given up. The end of the node does not wait as long again.
    private volatile IOException overdue;

    private LocalMount(NodeConfig.Mount mount, RegisteredMount registered, FuseSession session, Scrubber scrubber, MeterRegistry meters, Set<Meter> metersBefore,
            Consumer<LocalMount> onEnd) {
        this.onEnd = onEnd;
        this.mount = mount;
        this.registered = registered;
        this.session = session;
        this.scrubber = scrubber;
        this.meters = meters;
        this.metersBefore = metersBefore;
        compaction = Compaction.start(registered.mount(), session::isReadOnly, meters);
    }

    /// Returns when the kernel's requests are served. `onEnd` is told when the mount has ended and everything is committed,
    /// whoever ended it.
    ///
    /// @param source what the kernel's table names as the device
    static LocalMount start(NodeConfig.Mount mount, String source, LocalVolume volume, MeterRegistry meters, Consumer<LocalMount> onEnd,
            Optional<SavedMount> saved, Consumer<MountTable.Entry> beforeServing) throws IOException {
        var before = new HashSet<>(meters.getMeters());
        var registered = volume.register(mount.dir().toString(), mount.readOnly());
        try {
            var made = new CompletableFuture<LocalMount>();
            var settings = new FuseSession.Settings(mount.dir(), mountOptions(mount, source), mount.transport(), mount.cpuLatency(),
                    volume.devices().label().fsid(), () -> registered.mount().status().rid(),
                    new FuseSession.Locks(registered.listener(), registered.mount()::leaseEndNanos, volume.devices().label().exclusive()));
            Consumer<FuseSession.End> onSessionEnd = _ -> made.thenAccept(LocalMount::sessionEnded);
            var session = saved.isPresent() ? FuseSession.resume(saved.get(), settings, registered.mount(), meters, onSessionEnd, volume.mountingCancelled)
                    : FuseSession.start(settings, registered.mount(), meters, beforeServing, onSessionEnd);
            var scrubber = Scrubber.open(registered.mount(), session::isReadOnly, volume.scrubState(), meters,
                    volume.summaries.nodeId(), device -> volume.devices().remoteDisks().orElseThrow().link(device));
            var self = new LocalMount(mount, registered, session, scrubber, meters, before, onEnd);
            made.complete(self);
            return self;
        } catch (IOException | RuntimeException e) {
            registered.mount().stop();
            throw e;
        }
    }

    private static MountOptions mountOptions(NodeConfig.Mount mount, String source) {
        return new MountOptions(source, mount.allowOther(), mount.readOnly(), mount.acl(), mount.parallelDirectWrites(), mount.localLocks(),
                mount.flags(), mount.preallocation());
    }

    /// Nodes exchange their summaries less often while all are idle, and the schedule of scrubs prefers a writable mount.
    public void describeUse(NodeSummary.Builder summary) {
        long requests = session.requests();
        summary.setIdle(requests - describedRequests.getAndSet(requests) < WORK_REQUESTS).setReadOnly(session.isReadOnly());
    }

    public Path dir() {
        return mount.dir();
    }

    public Transport transport() {
        return session.transport();
    }

    public Losses losses() {
        return session.losses();
    }

    /// What is committed, to be read without locks.
    public CompletableFuture<CommittedItems> committed() {
        return registered.client().start("status", Operation.Hold.READ, null, Tx::committed);
    }

    public MountStatus status() {
        return registered.mount().status();
    }

    public Optional<FailedWriteBacks.Latest> failedWriteBack() {
        return session.failedWriteBack();
    }

    /// See [FuseSession#isReadOnly].
    public boolean isReadOnly() {
        return session.isReadOnly();
    }

    /// Whether it is at its mount point, and answers calls.
    public boolean isServing() {
        return session.attached().isPresent() && session.isConnected() && status().failure() == null;
    }

    /// See [FuseSession#detached].
    public Optional<String> detached() {
        return ordered ? Optional.empty() : session.detached();
    }

    /// Whether [#unmount] ended it, whose caller knows.
    boolean endsByOrder() {
        return ordered;
    }

    boolean hasEnded() {
        return ended.isDone();
    }

    /// Counts anew in directories whose usage is wrong.
    public void recount(List<TreeCounts> wrong) throws IOException {
        for (var tree : wrong)
            registered.client().run("recount", Operation.Hold.MODIFY, tx -> TreeUsage.recount(tx, tree.getDir(), tree.getGroup()), ENDED_WITHIN,
                    () -> "the usage of directory " + tree.getDir() + " cannot be counted");
    }

    /// See [MountEvent.HoldChanges].
    public void holdChanges(boolean held) {
        registered.mount().submit(new MountEvent.HoldChanges(held));
    }

    public void setSynchronous(boolean synchronous) {
        session.durability().force(synchronous);
    }

    /// Done with null, or with the reason why the commit has failed.
    public CompletableFuture<Errno> startCommit() {
        return registered.client().startCommit();
    }

    /// Everything done so far is durable when it returns.
    public void sync() throws IOException {
        registered.client().commit(ENDED_WITHIN, () -> mount.dir() + " could not be committed");
    }

    /// A mount in use is refused before anything has changed, as is one whose last commit fails, unless it has failed for good
    /// and waiting brings nothing; `lazy` takes it away whatever it costs its users.
    ///
    /// @return what has become of changes that could not be committed; empty when all is durable
    Optional<String> unmount(boolean lazy) throws IOException {
        if (overdue != null && !ended.isDone()) throw overdue;
        // A reader has nothing to commit, and after a revocation neither the server nor a disk answers it.
        boolean isReader = registered.mount().isReader();
        if (lazy) {
            ordered = true;
            // A session that lingers gets no further changes in, and what it has brought so far is committed.
            if (!session.stop(isReader ? READER_STOPPED_WITHIN : STOPPED_WITHIN)) sessionEnded();
        } else {
            if (!isReader && registered.mount().status().failure() == null) sync();
            ordered = true;
            try {
                session.unmount();
            } catch (IOException e) {
                ordered = false;
                throw e;
            }
        }
        try {
            Deadline.await(ended, ENDED_WITHIN, () -> mount.dir() + " is unmounted, but its last commit has not finished");
        } catch (IOException e) {
            overdue = e;
            throw e;
        }
        return Optional.ofNullable(ended.join()).map(why -> mount.dir() + " is unmounted, but its last changes are lost: " + why);
    }

    public MountParking parking() {
        return new MountParking(registered.client());
    }

    /// See [FuseSession#leaveToSuccessor].
    public void stopWatchdog() {
        session.leaveToSuccessor();
    }

    /// Says farewell to the server, and leaves the kernel's side to a successor. The programs' changes are committed already.
    public void leaveMounted() {
        ordered = true;
        sessionEnded();
        if (!Threads.await(ended, STOPPED_WITHIN)) LOG.warn("{}: the server has not heard the mount's farewell", mount.dir());
    }

    // The kernel's side has gone: nothing new can come, and what has come is made durable.
    private void sessionEnded() {
        if (!ending.compareAndSet(false, true)) return;
        compaction.close();
        scrubber.close();
        registered.mount().stop().whenComplete((errno, failure) -> {
            if (failure != null) LOG.error("{}: the mount could not be stopped", mount.dir(), failure);
            if (errno != null) LOG.error("{}: the last changes could not be committed ({}): {}", mount.dir(), errno, why(errno));
            // A later mount of this process registers meters of its own under the same names.
            meters.getMeters().stream().filter(meter -> !metersBefore.contains(meter)).forEach(meters::remove);
            if (failure != null) ended.completeExceptionally(failure);
            else ended.complete(errno == null ? null : why(errno));
            onEnd.accept(this);
        });
    }

    private String why(Errno errno) {
        var status = registered.mount().status();
        return status.failure() != null ? status.failure() : status.commitFailure() != null ? status.commitFailure() : errno.name();
    }
}
