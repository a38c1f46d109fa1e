package dev.cairn.node.volume;

import dev.cairn.block.DeviceLabel;
import dev.cairn.filesystem.Format1Items;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.SummaryRule;
import dev.cairn.filesystem.client.Deadline;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.mount.KernelListener;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.layout.NodeDevices;
import dev.cairn.node.stopped.Format1Conversion;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.transaction.mount.Operation;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A mount of the volume in this process, registered with the server and with the root directory in place. [LocalMount] puts
/// the kernel in front of one.
///
/// @param mount      has the status, and stops
/// @param client     runs operations on the mount
/// @param listener   hears of locks and lease; nobody else, as long as it serves no kernel
public record RegisteredMount(MountClient mount, VolumeClient client, KernelListener listener) {
    private static final Logger LOG = LoggerFactory.getLogger(RegisteredMount.class);
    private static final Duration REGISTERED_WITHIN = Duration.ofSeconds(60);
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(1);
    /// What a power cut may cost those who do not sync.
    private static final Duration COMMIT_INTERVAL = Duration.ofSeconds(5);
    /// Uncommitted items beside the cache and everything else in the heap.
    private static final int DIRTY_PART_OF_HEAP = 16;

    /// Returns when it can be used.
    ///
    /// @param who for the log and for errors
    static RegisteredMount start(String who, boolean readOnly, NodeDevices devices, NodeIdentity identity, ServerAccess server,
                                 long cacheBytes, MeterRegistry meters, BooleanSupplier cancelled) throws IOException {
        var registered = new CompletableFuture<Void>();
        var listener = listener(who, readOnly, registered);
        long latest = System.nanoTime() + REGISTERED_WITHIN.toNanos();
        var mount = MountClient.start(server.system(), new MountClient.Options(devices.label().fsid(), identity.nodeId(),
                identity.incarnation(), devices.directory(), devices::fence, devices::letIn, cacheBytes,
                Math.max(1 << 20, Runtime.getRuntime().maxMemory() / DIRTY_PART_OF_HEAP), COMMIT_INTERVAL,
                Math.max(4, 2 * Runtime.getRuntime().availableProcessors()), SummaryRule.INSTANCE, meters, listener, devices.isReader()));
        // A machine of a cluster that ended its node would take a vote and disks from the others. A reader may wait for its key's turn.
        BooleanSupplier unlimited = () -> devices.label().owned() || devices.isReader() || server.waitsFor().isPresent()
                || !server.slowJournalDisks().isEmpty();
        try {
            // A server that refuses to start will not answer later either. Slots that are not there yet are waited for without end:
            // `status` names them.
            while (!registered.isDone() && server.status().phase() != ServerStatus.Phase.REFUSED && System.nanoTime() < latest) {
                if (unlimited.getAsBoolean()) latest = System.nanoTime() + REGISTERED_WITHIN.toNanos();
                if (cancelled.getAsBoolean()) throw new CancellationException("the node was stopped before " + who + " was mounted");
                LockSupport.parkNanos(5_000_000);
            }
            boolean refuses = !registered.isDone() && server.status().phase() == ServerStatus.Phase.REFUSED;
            if (refuses) throw new IOException(server.status().problem().orElse("the server of the volume refuses to start"));
            if (registered.isCompletedExceptionally()) throw new IOException(registered.exceptionNow().getMessage());
            Deadline.await(registered, Duration.ZERO, () -> "the server of the volume does not answer within "
                    + REGISTERED_WITHIN.toSeconds() + " s" + server.status().problem().map(problem -> ": " + problem).orElse(""));
            var client = new VolumeClient(mount);
            // Finds the root directory in all volumes but a new one. Not allocating, although it is once in a volume's life: a full
            // volume must mount.
            var now = Time.now();
            var old = new AtomicBoolean();
            Supplier<CompletableFuture<Boolean>> makeRoot = () -> client.start("make-root", Operation.Hold.MODIFY, null, tx -> {
                tx.lockInode(Inode.ROOT_INO, LockMode.WRITE);
                old.set(Format1Items.remain(tx));
                if (!old.get()) Namespace.makeRoot(tx, now, ThisUser.uid(), ThisUser.gid());
                return true;
            });
            // A change would give a read-only mount a share. And clients come and go, so they must not take the root from all others.
            var root = !readOnly && !devices.isClient() ? makeRoot.get() : client.start("find-root", Operation.Hold.READ, null, tx -> {
                tx.lockInode(Inode.ROOT_INO, LockMode.READ);
                return !Format1Items.remain(tx) && Namespace.hasRoot(tx);
            }).thenComposeAsync(found -> found ? CompletableFuture.completedFuture(true) : makeRoot.get());
            var started = new RegisteredMount(mount, client, listener);
            var question = new ServerQuestion(server.system(), devices.label().fsid());
            started.awaitRoot(root, who, unlimited, question, cancelled);
            Deadline.await(root, Duration.ZERO, () -> "the volume's root directory cannot be read from "
                    + mount.reading().device(DeviceLabel.Role.METADATA).name()
                    + "; stop all nodes, then copy the files out with 'cairn up --rescue --state STATE DIR', "
                    + "or run 'cairn check --repair --state STATE'");
            if (old.get()) Format1Conversion.items(client, () -> devices.growMetadata(question, REGISTERED_WITHIN));
            // A new volume's root shows in the index from the start; in every other there is nothing to commit.
            client.commit(REGISTERED_WITHIN, () -> "the volume cannot be written");
            return started;
        } catch (IOException | RuntimeException e) {
            mount.stop();
            throw e;
        }
    }

    /// Returns when the operation has ended, well or not. A dead machine may hold the root's lock. That wait has no limit, because
    /// `status` and the command that mounts say how to end it.
    private void awaitRoot(CompletableFuture<?> root, String who, BooleanSupplier unlimited, ServerQuestion question,
            BooleanSupplier cancelled) throws IOException {
        long latest = System.nanoTime() + REGISTERED_WITHIN.toNanos();
        while (!root.handle((_, _) -> true).completeOnTimeout(false, LOOK_AGAIN.toMillis(), TimeUnit.MILLISECONDS).join()) {
            if (cancelled.getAsBoolean()) throw new CancellationException("the node was stopped before " + who + " was mounted");
            boolean blocked = unlimited.getAsBoolean() || question.mounts(LOOK_AGAIN)
                    .thenApply(seen -> seen.getMountsList().stream().anyMatch(other -> !other.getInTheWay().isEmpty()))
                    .exceptionally(_ -> false).toCompletableFuture().join();
            if (blocked) latest = System.nanoTime() + REGISTERED_WITHIN.toNanos();
            if (System.nanoTime() - latest > 0) {
                var why = mount.status().waits().stream().map(MountStatus.Wait::text).findFirst()
                        .orElse("the root directory was not read within " + REGISTERED_WITHIN.toSeconds() + " s");
                throw new IOException(who + " cannot be mounted: " + why);
            }
        }
    }

    private static KernelListener listener(String who, boolean readOnly, CompletableFuture<Void> registered) {
        return new KernelListener() {
            @Override
            public void registered() {
                registered.complete(null);
            }

            @Override
            public boolean beginsReadOnly() {
                return readOnly;
            }

            @Override
            public void failed(String why) {
                LOG.error("{} has stopped working: {}", who, why);
                registered.completeExceptionally(new IOException(why));
            }
        };
    }
}
