package dev.cairn.quorum.access;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.link.DeviceService;
import dev.cairn.link.LinkBudget;
import dev.cairn.link.LinkServer;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.DeviceSession;
import dev.cairn.proto.FindMount;
import dev.cairn.quorum.QuorumException;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.HashMap;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/// Where other nodes come in: a slot's link port, with all that they may ask there.
public final class SlotDoor implements AutoCloseable {
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(1), ASK_AGAIN = Duration.ofMillis(200);
    /// A question that has been repeated may still be the first to get through a slow journal.
    private static final Duration LATE_ANSWER_WITHIN = Duration.ofSeconds(15);
    /// While another server is elected there is nobody to ask. After these, the mount opens the device again.
    private static final int QUESTIONS_MAX = 150;

    private final LinkServer server;
    private final ClientGate readers;

    private SlotDoor(LinkServer server, ClientGate readers) {
        this.server = server;
        this.readers = readers;
    }

    /// @param metadata the devices that this node serves
    /// @param node     the volume's keyring, and the services of the node itself
    /// @throws IOException when the port cannot be listened at
    public static SlotDoor open(DeviceLabel label, int slot, ServerAccess access, DeviceGate metadata, DeviceGate data,
            LinkSettings node, Neighbours neighbours, NodeIdentity identity) throws IOException {
        var own = label.slots().slot(slot).orElseThrow();
        var self = DeviceSession.newBuilder().setNodeId(identity.nodeId()).setNodeIncarnation(identity.incarnation()).build();
        var asker = identity.taking(own);
        var devices = new DeviceService(metadata, data, Optional.of(self).filter(_ -> label.slots().isShared()),
                mount -> admits(access, label.fsid(), mount.toBuilder().setAsker(asker).build(), QUESTIONS_MAX), LinkBudget::ofDirectMemory,
                DeviceLabel.Role.DATA.firstUsableBlock() * DeviceLabel.DATA_BLOCK_BYTES);
        return open(new InetSocketAddress(own.address(), own.linkPort()), access, devices, node, neighbours);
    }

    /// The same for any devices. A node that owns devices has this door also when it has no slot.
    public static SlotDoor open(InetSocketAddress address, ServerAccess access, DeviceService devices, LinkSettings node,
            Neighbours neighbours) throws IOException {
        var services = new HashMap<>(node.services());
        services.put(DeviceService.NUMBER, devices);
        var toServer = new ServerService(access.system(), node.fsid(), neighbours);
        services.put(ServerService.NUMBER, toServer);
        var question = new ServerQuestion(access.system(), node.fsid());
        var readers = new ClientGate(node.fsid(), node.keyring(), new ClientGate.Services(devices, toServer::forward, services.get(NodeService.NUMBER)),
                asked -> question.clientKeys(asked, ClientGate.VALID_FOR), System::nanoTime);
        var settings = new LinkSettings(node.fsid(), node.keyring(), services).inviting(node.invited()).admitting(readers);
        return new SlotDoor(LinkServer.start(settings, address), readers);
    }

    private static CompletionStage<Boolean> admits(ServerAccess access, long fsid, FindMount mount, int questions) {
        // Whoever reads for no mount in particular: blocks say what they are.
        if (mount.getRid() == 0) return CompletableFuture.completedFuture(true);
        var known = new CompletableFuture<Boolean>();
        ask(new ServerQuestion(access.system(), fsid), mount, questions, known);
        return known;
    }

    private static void ask(ServerQuestion server, FindMount mount, int questions, CompletableFuture<Boolean> known) {
        server.find(mount, LATE_ANSWER_WITHIN).thenAccept(found -> {
            if (!found.getAskAgain()) known.complete(found.getKnown());
        }).toCompletableFuture().copy().orTimeout(ANSWER_WITHIN.toMillis(), TimeUnit.MILLISECONDS).whenComplete((_, failure) -> {
            if (known.isDone()) return;
            if (questions == 1) known.completeExceptionally(new QuorumException(
                    failure != null ? "no server answers" : "the slot that served it before may still be writing", failure));
            else CompletableFuture.delayedExecutor(ASK_AGAIN.toMillis(), TimeUnit.MILLISECONDS).execute(() -> ask(server, mount, questions - 1, known));
        });
    }

    @Override
    public void close() {
        server.close();
        readers.close();
    }
}
