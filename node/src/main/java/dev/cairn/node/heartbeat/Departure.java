package dev.cairn.node.heartbeat;

import dev.cairn.node.systemd.Shutdown;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.NodeSummary;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the slot and the disks of a stopping node until the other mounts have committed. Both sides talk through their summaries.
///
/// Without it, two of three machines shut down, the third one takes changes until its lease ends, and its own shutdown loses them.
public final class Departure {
    private static final Logger LOG = LoggerFactory.getLogger(Departure.class);
    /// With [Shutdown#PROGRAMS_WITHIN] these two stay below the 90 s that systemd gives a login's scope.
    private static final Duration OTHERS_STOP_WITHIN = Duration.ofSeconds(20);
    private static final Duration COMMITTED_WITHIN = Duration.ofSeconds(30);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(100);

    private final LocalVolume volume;
    private final VolumeHealth health;
    private volatile String awaited = "";
    // Guarded by this.
    private final Map<Long, CompletableFuture<?>> commits = new HashMap<>();
    private boolean stopping;
    private long request;
    private boolean endsMajority;
    private boolean holding;
    private boolean synchronous;

    Departure(LocalVolume volume, VolumeHealth health) {
        this.volume = volume;
        this.health = health;
    }

    private DepartureRules rules() {
        return new DepartureRules(volume.summaries.all(), health.slots());
    }

    /// From now on the other stopping nodes wait until this one has unmounted.
    public synchronized void begin() {
        stopping = true;
    }

    synchronized void addTo(NodeSummary.Builder summary) {
        summary.setStopping(stopping).setCommitRequest(request).setEndsMajority(endsMajority);
        commits.entrySet().stream().filter(commit -> commit.getValue().isDone()).map(Map.Entry::getKey).forEach(summary::addCommittedFor);
    }

    /// Does what stopping nodes ask of this node's mount. A commit that fails counts too: the mount reports it, and no wait mends it.
    synchronized void serveOthers(CopiesReport copies, Runnable committed) {
        var mount = volume.mounted();
        if (mount.isEmpty()) {
            return;
        }
        var rules = rules();
        // An unmount that the others wait for must be able to finish.
        boolean holds = rules.holdsChanges() && (holding || !stopping);
        if (holds || holding) {
            mount.get().holdChanges(holds);
        }
        holding = holds;
        if (synchronous != rules.losesLastCopies(copies)) {
            synchronous = !synchronous;
            LOG.info(synchronous ? "machines with the last copies of some blocks are stopping or away; each change is now committed at once"
                    : "changes are no longer committed at once");
        }
        mount.get().setSynchronous(synchronous);
        commits.keySet().retainAll(rules.requests());
        for (long wanted : rules.requests()) {
            if (!stopping && !commits.containsKey(wanted)) {
                var commit = mount.get().startCommit();
                commits.put(wanted, commit);
                var _ = commit.thenRunAsync(committed);
            }
        }
    }

    /// Returns when this node, which has unmounted, may end.
    ///
    /// @param exchange publishes this node's summary, and fetches the others'
    void awaitOthers(Runnable exchange) {
        boolean hasSlot = volume.server().slots().isPresent();
        boolean hasDisks = volume.devices().servesDisks();
        if (!hasSlot && !hasDisks) {
            return;
        }
        begin();
        exchange.run();
        // The other machines may be shutting down too, and their programs have last files to write.
        if (!rules().mounted().isEmpty() && Shutdown.isUnderWay()) {
            await(OTHERS_STOP_WITHIN, exchange, DepartureRules::mounted);
        }
        if (!await(COMMITTED_WITHIN, exchange, rules -> rules.uncommitted(request(hasDisks, !rules.keepsMajority()), hasSlot))) {
            LOG.warn("the mounts of {} have not committed within {} s; this node ends all the same", awaited, COMMITTED_WITHIN.toSeconds());
        }
        awaited = "";
    }

    /// A commit from before the mounts held back their changes does not count, so the request gets a new number then.
    private synchronized long request(boolean hasDisks, boolean isNeededForMajority) {
        if ((hasDisks && request == 0) || (isNeededForMajority && !endsMajority)) {
            request = ThreadLocalRandom.current().nextLong() | 1;
            endsMajority = isNeededForMajority;
        }
        return request;
    }

    private boolean await(Duration within, Runnable exchange, Function<DepartureRules, List<NodeSummary>> nodes) {
        long endNanos = System.nanoTime() + within.toNanos();
        while (System.nanoTime() - endNanos < 0) {
            var rules = rules();
            var names = nodes.apply(rules).stream().map(NodeSummary::getNode).collect(Collectors.joining(", "));
            if (names.isEmpty() || !rules.hasMajority()) {
                return true;
            }
            if (!names.equals(awaited)) {
                LOG.info("staying for the mounts of {}", names);
            }
            awaited = names;
            LockSupport.parkNanos(LOOK_AGAIN.toNanos());
            exchange.run();
        }
        return false;
    }

    /// For `status`; empty unless this node waits.
    public String waitText() {
        var names = awaited;
        return names.isEmpty() ? "" : "; the node is stopping, and stays until the mounts of " + names + " have committed";
    }
}
