package dev.cairn.quorum.slots;

import static org.awaitility.Awaitility.await;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.block.TestPorts;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.link.LinkServer;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.ServerService;
import dev.cairn.quorum.journal.MemoryLabels;
import dev.cairn.quorum.server.DeviceSizes;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.quorum.server.persistence.JournalDevices;
import dev.cairn.quorum.server.persistence.JournalStore;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.ServerProtocol.FromMount;
import dev.cairn.transaction.ServerProtocol.ToMount;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// A node of one slot as the tests see it: a real cluster, a real journal, messages serialized although they stay here.
final class TestNode implements AutoCloseable {
    static final long FSID = 0xfeed_0001L;
    static final VolumeGeometry GEOMETRY = VolumeGeometry.newBuilder().setFsid(FSID).setMetadataBlocks(20_000)
            .setMetadataFirst(4).setDataBlocks(1 << 20).setDataFirst(16).build();

    final QuorumNode node;
    /// Of the latest term. Its calls wait while a test holds its monitor.
    volatile SimulatedDevice metadata;
    /// Where the mounts of other slots come in.
    private final LinkServer door;
    final AtomicInteger markedBorn = new AtomicInteger();
    private final AtomicInteger names = new AtomicInteger();

    TestNode(Path directory, boolean journalBorn) {
        this(directory, journalBorn, TestPorts.reserve());
    }

    TestNode(Path directory, boolean journalBorn, int port) {
        this(directory, journalBorn, List.of(new QuorumSlot(0, "127.0.0.1", port)), 0, "pekko.actor.serialize-messages = on");
    }

    TestNode(Path directory, boolean journalBorn, List<QuorumSlot> slots, int self, String overrides) {
        this(directory, journalBorn, new MemoryLabels(SlotTable.of(slots)), self, overrides);
    }

    TestNode(Path directory, boolean journalBorn, MemoryLabels labels, int self, String overrides) {
        this(directory, journalBorn, labels, self, overrides, UnaryOperator.identity());
    }

    TestNode(Path directory, boolean journalBorn, MemoryLabels labels, int self, String overrides, UnaryOperator<JournalStore> store) {
        var devices = new JournalDevices(role -> {
            var device = SimulatedDevice.create(role.word(), role.blockBytes(), GEOMETRY.getMetadataBlocks());
            if (role == DeviceLabel.Role.METADATA) metadata = device;
            return device;
        }, () -> 1);
        var server = new ServerEntity.Settings(GEOMETRY, new FixedDevices(), store.apply(devices), self, journalBorn, markedBorn::incrementAndGet,
                _ -> CompletableFuture.completedFuture(null));
        var config = ConfigFactory.parseString(overrides);
        node = QuorumNode.start(new QuorumNode.Settings(server, labels.read(), labels, directory, config), QuorumNode.startMounts(config));
        var services = Map.<Integer, LinkService>of(ServerService.NUMBER, new ServerService(node.system(), FSID, new Neighbours()));
        try {
            door = LinkServer.start(new LinkSettings(FSID, labels.keyring(), services),
                    new InetSocketAddress("127.0.0.1", labels.read().slot(self).orElseThrow().linkPort()));
        } catch (IOException e) {
            node.stop();
            throw new UncheckedIOException(e);
        }
    }

    /// Devices that are as large as the volume says and stay so.
    private static final class FixedDevices implements DeviceSizes {
        @Override
        public VolumeGeometry capacity() {
            return GEOMETRY;
        }

        @Override
        public void follow(VolumeGeometry wanted) {
            if (!wanted.equals(GEOMETRY)) throw new IllegalStateException("devices of\n%s\ncannot be\n%s".formatted(GEOMETRY, wanted));
        }
    }

    ServerStatus serving() throws Exception {
        return await().atMost(Duration.ofSeconds(30)).until(node::status, status -> status.phase() == ServerStatus.Phase.SERVING);
    }

    /// As a mount finds it.
    ActorRef<FromMount> server() throws Exception {
        var found = new CompletableFuture<ActorRef<FromMount>>();
        node.system().systemActorOf(Behaviors.<Receptionist.Listing>setup(context -> {
            context.getSystem().receptionist().tell(
                    Receptionist.subscribe(ServerProtocol.serviceKey(FSID), context.getSelf()));
            return Behaviors.receiveMessage(listing -> {
                listing.getServiceInstances(ServerProtocol.serviceKey(FSID)).forEach(found::complete);
                return Behaviors.same();
            });
        }), "finder-" + names.incrementAndGet(), Props.empty());
        return found.get(30, TimeUnit.SECONDS);
    }

    Mount mount(long rid) throws Exception {
        return new Mount(rid);
    }

    /// A mount that knows only how to ask.
    final class Mount {
        final long rid;
        final LinkedBlockingQueue<ServerMessage> heard = new LinkedBlockingQueue<>();
        final ActorRef<FromMount> server = server();
        final ActorRef<ToMount> self = node.system().systemActorOf(Behaviors.<ToMount>receiveMessage(message -> {
            heard.add(message.message());
            return Behaviors.same();
        }), "mount-" + names.incrementAndGet(), Props.empty());
        long nr;

        Mount(long rid) throws Exception {
            this.rid = rid;
        }

        ServerRequest.Builder request() {
            return ServerRequest.newBuilder().setProtocol(1).setFsid(FSID).setRid(rid).setRequestNr(++nr);
        }

        void tell(ServerRequest request) {
            server.tell(new FromMount(request, self));
        }

        ServerReply ask(ServerRequest request) throws Exception {
            tell(request);
            return reply(request.getRequestNr(), () -> tell(request));
        }

        ServerReply reply(long requestNr) throws Exception {
            return reply(requestNr, () -> {});
        }

        /// @param again while there is no answer
        private ServerReply reply(long requestNr, Runnable again) throws Exception {
            long deadline = System.nanoTime() + Duration.ofSeconds(20).toNanos();
            while (System.nanoTime() < deadline) {
                var message = heard.poll(1, TimeUnit.SECONDS);
                if (message == null) again.run();
                if (message != null && message.hasReply() && message.getReply().getRequestNr() == requestNr)
                    return message.getReply();
            }
            throw new AssertionError("no answer to request " + requestNr + "; heard " + heard);
        }
    }

    /// @param leaving false: the others have to find out by themselves
    void stop(boolean leaving) {
        node.stop(leaving);
        door.close();
    }

    @Override
    public void close() {
        node.stop();
        door.close();
    }

    ClusterMember cluster() {
        return ((GroupSlot) node).cluster();
    }
}
