package dev.cairn.node.gateway;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.feed.Listing;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.gateway.HostFiles;
import dev.cairn.gateway.host.GatewayDirectory;
import dev.cairn.gateway.host.GatewayFiles;
import dev.cairn.node.cluster.SharedAddressView;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Subject;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.GatewayLease;
import dev.cairn.proto.GatewayView;
import dev.cairn.proto.NodeSummary;
import dev.cairn.text.Reason;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The node's side of a shared address: it passes the mount's lease to the supervisor, and the supervisor's view to the other nodes.
@NullMarked
public final class GatewayWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GatewayWatch.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);
    private static final Duration IDLE_PAUSE = Duration.ofSeconds(4);
    private static final Duration VIEW_CURRENT = Duration.ofSeconds(10);
    /// With the supervisor's own allowance, this stays below the two minutes for which the server keeps a restarting mount's locks.
    private static final Duration RESTART_WITHIN = Duration.ofSeconds(90);
    /// systemd starts the supervisor after the node.
    private static final Duration SUPERVISOR_WITHIN = Duration.ofSeconds(30);
    private static final String SHARED_NAME = HostFiles.SHARED.getFileName().toString();
    private static final int ENTRIES_MAX = 1024;

    private final LocalVolume volume;
    private final Worker worker = new Worker("gateway", INTERVAL, this::look);
    private final GatewayLease.Builder lease = GatewayLease.newBuilder().setRun(ThreadLocalRandom.current().nextLong());
    private volatile Optional<GatewayView> view = Optional.empty();
    private long supervisedNanos = System.nanoTime();

    public GatewayWatch(LocalVolume volume) {
        this.volume = volume;
    }

    public void start() {
        if (ThisUser.isRoot()) {
            worker.start();
        }
    }

    /// The volume's shared address, which is known this way even if all gateways are dead.
    public static Optional<String> addressIn(Items committed) {
        return Listing.find(committed, Inode.ROOT_INO, Namespace.TIERS_HOME.getBytes(StandardCharsets.UTF_8))
                .flatMap(home -> Listing.find(committed, home, SHARED_NAME.getBytes(StandardCharsets.UTF_8))).stream()
                .flatMap(dir -> Listing.first(committed, dir, ENTRIES_MAX).stream())
                .map(name -> new String(name.bytes(), StandardCharsets.UTF_8))
                .filter(name -> name.matches(GatewayDirectory.ADDRESS_PREFIX + "[\\d.]+"))
                .map(name -> name.substring(GatewayDirectory.ADDRESS_PREFIX.length())).findFirst();
    }

    private void look() throws IOException {
        var setup = GatewayFiles.setup().filter(found -> Path.of(found.getState()).equals(volume.config.state()));
        long now = System.nanoTime();
        if (setup.isEmpty()) {
            view = Optional.empty();
            supervisedNanos = now;
            worker.pause(IDLE_PAUSE);
            return;
        }
        var mount = volume.mounted().filter(one -> one.status().failure() == null && one.detached().isEmpty());
        boolean isUnfit = mount.filter(one -> one.isReadOnly() || !one.dir().equals(Path.of(setup.get().getDir()))
                || !volume.config.mountAt(one.dir()).flags().contains(MountFlag.GATEWAY)).isPresent();
        if (isUnfit || mount.isEmpty()) {
            endLease();
        } else {
            renew(mount.get().status());
        }
        var said = GatewayFiles.read(HostFiles.VIEW, GatewayView.newBuilder())
                .filter(last -> now - last.getAtNanos() < VIEW_CURRENT.toNanos());
        supervisedNanos = said.isPresent() || mount.isEmpty() ? now : supervisedNanos;
        var next = said.orElseGet(GatewayView::newBuilder);
        next.getSharedBuilder().setAddress(setup.get().getAddress());
        if (isUnfit) {
            next.clearTrouble().clearFaults().addFaultsBuilder().addSubjects("mount")
                    .setText("it needs a writable mount at %s with the option gateway".formatted(setup.get().getDir()));
        } else if (now - supervisedNanos > SUPERVISOR_WITHIN.toNanos()) {
            next.addFaultsBuilder().addSubjects("service")
                    .setText("its service does not run; run 'systemctl start %s' there".formatted(HostFiles.SUPERVISOR_UNIT));
        } else if (next.getFaultsCount() == 0 && !next.getTrouble().isEmpty()) {
            // The supervisor is of version 0.9.
            next.addFaultsBuilder().setText(next.getTrouble());
        }
        view = Optional.of(next.build());
    }

    private synchronized void renew(MountStatus mount) throws IOException {
        if (!lease.getRestarting() && mount.serving()) {
            GatewayFiles.write(HostFiles.LEASE, lease.setRid(mount.rid()).setEndNanos(mount.leaseEndNanos())
                    .setOtherServes(SharedAddressView.anyServesBesides(volume.summaries.nodeId(), volume.summaries.all())));
        }
    }

    /// A successor that has not mounted yet leaves the lease of the restart alone.
    private synchronized void endLease() throws IOException {
        if (!lease.getRestarting() && (lease.getEndNanos() != 0 || volume.mounted().isPresent())) {
            GatewayFiles.write(HostFiles.LEASE, lease.clearEndNanos());
        }
    }

    /// Lets the address stay until the successor serves.
    public synchronized void announceRestart() {
        try {
            if (view.isPresent() && lease.getEndNanos() != 0) {
                volume.mounted().ifPresent(mount -> lease.setRid(mount.status().rid()));
                GatewayFiles.write(HostFiles.LEASE, lease.setRestarting(true).setEndNanos(System.nanoTime() + RESTART_WITHIN.toNanos()));
            }
        } catch (IOException e) {
            LOG.warn("the shared address may move during the restart: {}", Reason.of(e));
        }
    }

    public void addTo(NodeSummary.Builder summary) {
        view.map(GatewayView::getShared).ifPresent(summary::setSharedAddress);
    }

    /// Only the slots judge the address, and only while they reach a quorum.
    public List<Condition> conditions() {
        var own = view.stream().flatMap(last -> last.getFaultsList().stream())
                .map(fault -> new Condition(Condition.Name.GATEWAY_FAILING, "this machine's gateway has a fault: " + fault.getText())
                        .about(fault.getSubjectsList().stream().map(Subject.Kind.GATEWAY::named).toList()));
        var shared = volume.server().slots().filter(_ -> volume.server().waitsFor().isEmpty())
                .flatMap(_ -> SharedAddressView.of(volume.summaries.all())).flatMap(SharedAddressView::condition);
        return Stream.concat(own, shared.stream()).toList();
    }

    @Override
    public void close() {
        worker.close();
    }
}
