package dev.cairn.quorum.access;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkException;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.Termination;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.quorum.server.ServerStatus.Phase;
import dev.cairn.util.Worker;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorSystem;

/// The volume's slots for a node that takes none of them: links to any of them carry what its mounts and the server say, and
/// blocks as well, where this node has no devices.
public final class RemoteQuorum implements ServerAccess {
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(1);

    private final ActorSystem<?> system;
    private final LinkClient client;
    private final LinkClient blocks;
    private final Worker looking = new Worker("slot-watch", LOOK_AGAIN, this::see);
    private final List<InetSocketAddress> hosts;
    private final List<Consumer<SlotTable>> followers = new CopyOnWriteArrayList<>();
    private volatile Optional<String> waitsFor = Optional.empty();
    private SlotTable slots;

    private RemoteQuorum(long fsid, Keyring keyring, List<InetSocketAddress> hosts, SlotTable slots, ActorSystem<?> system) {
        this.system = system;
        this.hosts = hosts;
        this.slots = slots;
        var server = new RemoteServer(system, fsid, !hosts.isEmpty());
        client = LinkClient.start(new LinkSettings(fsid, keyring, Map.of(ServerService.NUMBER, server)), links());
        blocks = LinkClient.onDemand(new LinkSettings(fsid, keyring, Map.of()), links());
        server.connect(client);
        looking.start();
    }

    /// The first slot that lets this node in is used.
    ///
    /// @param hosts  that serve their devices to this node; none: it has them. They are tried before those that the label names, which
    ///               may be addresses of another network
    /// @param slots  as the label has them
    /// @param mounts see [QuorumNode#startMounts]; ends with this
    public static RemoteQuorum start(long fsid, Keyring keyring, List<InetSocketAddress> hosts, SlotTable slots, ActorSystem<?> mounts) {
        return new RemoteQuorum(fsid, keyring, hosts, slots, mounts);
    }

    private List<InetSocketAddress> links() {
        return Stream.concat(hosts.stream(), slots.all().stream().map(QuorumSlot::link)).distinct().toList();
    }

    /// Asks the first slot that lets this node in for the volume's label.
    ///
    /// @throws LinkException when all refuse, or none answers in time
    public static NodeService.Description describe(long fsid, Keyring keyring, List<InetSocketAddress> slots, Duration within) throws LinkException {
        try (var client = LinkClient.start(new LinkSettings(fsid, keyring, Map.of()), slots)) {
            try {
                return client.link().thenCompose(NodeService::describe).toCompletableFuture().get(within.toMillis(), TimeUnit.MILLISECONDS);
            } catch (ExecutionException e) {
                var why = e.getCause().getMessage();
                throw e.getCause() instanceof LinkRefusedException ? new LinkRefusedException(why) : new LinkException(why);
            } catch (TimeoutException e) {
                throw new LinkException(client.trouble().orElse("the slot does not say which volume it has"));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new LinkException("interrupted");
            }
        }
    }

    private void see() {
        var trouble = client.trouble();
        if (trouble.isPresent()) waitsFor = trouble.map(why -> "no quorum slot can be reached: " + why);
        else client.link().thenCompose(NodeService::describe).thenAcceptAsync(this::heard);
    }

    private synchronized void heard(NodeService.Description said) {
        waitsFor = said.waitsFor();
        var told = said.label().slots();
        // Slots that move keep their version. Only a client follows them, because the other nodes have a label that the operator changes.
        boolean moved = !hosts.isEmpty() && told.version() == slots.version() && !told.equals(slots);
        if (told.version() <= slots.version() && !moved) return;
        slots = told;
        client.use(links());
        blocks.use(links());
        followers.forEach(follower -> follower.accept(slots));
    }

    @Override
    public void eachTable(Consumer<SlotTable> then) {
        followers.add(then);
    }

    @Override
    public List<LinkClient> heartbeatLinks() {
        return List.of(client);
    }

    /// For blocks. On the server's link, a stream would hold up revocations and the renewals of the lease.
    public LinkClient client() {
        return blocks;
    }

    @Override
    public ActorSystem<?> system() {
        return system;
    }

    @Override
    public ServerStatus status() {
        return ServerStatus.of(Phase.STOPPED, Optional.empty(), -1);
    }

    @Override
    public Optional<String> waitsFor() {
        return waitsFor;
    }

    @Override
    public String where() {
        return client.linkNow().map(link -> "server reached through " + link.peer()).orElse("no link to a slot");
    }

    @Override
    public Optional<QuorumStatus> slots() {
        return Optional.empty();
    }

    @Override
    public SlotsChanged change(SlotChange change, Duration within) {
        throw new QuorumException("this node has no quorum slot: run the command on one that has");
    }

    @Override
    public void stop() {
        looking.close();
        client.close();
        blocks.close();
        Termination.finish(system);
    }

    @Override
    public boolean isRefused() {
        return client.isRefused();
    }
}
