package dev.cairn.node.layout;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Keyring;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.quorum.access.RemoteQuorum;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.quorum.slots.QuorumNode;
import dev.cairn.util.Threads;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorSystem;

/// What every node has before it opens the volume, whatever the volume's layout is.
public final class NodeContext {
    public final NodeConfig config;
    final StateDirectory state;
    public final MeterRegistry meters;
    public final NodeIdentity identity;
    public final NodeSummaries summaries;
    public final Neighbours neighbours = new Neighbours();
    /// The actor system starts while the devices are opened, because both take their time.
    private final CompletableFuture<ActorSystem<?>> system;
    private final Deque<AutoCloseable> opened = new ArrayDeque<>();

    public NodeContext(NodeConfig config, StateDirectory state, MeterRegistry meters) throws IOException {
        this.config = config;
        this.state = state;
        this.meters = meters;
        identity = opened(NodeIdentity.take(state.dir()));
        summaries = new NodeSummaries(identity.nodeId(), identity.incarnation(), System::nanoTime);
        system = CompletableFuture.supplyAsync(() -> QuorumNode.startMounts(ConfigFactory.empty()),
                Threads.each("cairn-actors"));
        opened.addLast(() -> system().terminate());
    }

    ActorSystem<?> system() {
        return system.join();
    }

    /// Notes a part for [#abandon].
    public <T extends AutoCloseable> T opened(T part) {
        opened.push(part);
        return part;
    }

    /// The start has failed: closes all parts, the latest first.
    public void abandon(Exception why) {
        for (var part : opened) {
            try {
                part.close();
            } catch (Exception second) {
                if (!second.equals(why)) {
                    why.addSuppressed(second);
                }
            }
        }
    }

    QuorumNode takeSlot(ServerEntity.Settings server, SlotLabels labels, SlotTable slots) {
        var node = QuorumNode.start(new QuorumNode.Settings(server, slots, labels, state.journal(), ConfigFactory.empty()), system());
        node.watchSlots(identity, neighbours);
        return node;
    }

    /// @param hosts see [RemoteQuorum#start]
    public RemoteQuorum reachSlots(DeviceLabel label, Keyring keyring, List<InetSocketAddress> hosts) {
        return RemoteQuorum.start(label.fsid(), keyring, hosts, label.slots(), system());
    }
}
