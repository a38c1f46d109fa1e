package dev.cairn.quorum.access;

import dev.cairn.link.Keyring;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.NodeRequest;
import dev.cairn.proto.SummariesExchanged;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/// Carries [NodeSummaries] between nodes. It does not need the server, because an operator looks most when there is none.
///
/// A node without a slot uses the link that it has to one slot. A slot has links of its own to the other slots. It must not use those
/// of [Presence]: a process that ends with unread bytes resets its connection, and a reset does not prove that it has ended.
public final class SummaryExchange implements AutoCloseable {
    private final LinkSettings settings;
    private final NodeSummaries summaries;
    private final Map<InetSocketAddress, LinkClient> links = new ConcurrentHashMap<>();

    public SummaryExchange(long fsid, Keyring keyring, NodeSummaries summaries) {
        settings = new LinkSettings(fsid, keyring, Map.of());
        this.summaries = summaries;
    }

    public NodeSummaries summaries() {
        return summaries;
    }

    /// @param slots link ports of the other slots from now on; none for a node without a slot
    public synchronized void keep(List<InetSocketAddress> slots) {
        slots.forEach(slot -> links.computeIfAbsent(slot, _ -> LinkClient.start(settings, List.of(slot))));
        List.copyOf(links.keySet()).stream().filter(slot -> !slots.contains(slot)).forEach(slot -> links.remove(slot).close());
    }

    /// Sends this node's summary over each link that is up. Done when all have answered or failed.
    ///
    /// @param wantsAll a node without a slot asks for the summaries of all nodes, and not only for those of the slots
    public CompletableFuture<Void> exchange(ServerAccess server, boolean wantsAll) {
        if (server instanceof RemoteQuorum remote) {
            return exchange(remote.client(), wantsAll);
        }
        return CompletableFuture.allOf(links.values().stream().map(client -> exchange(client, true)).toArray(CompletableFuture<?>[]::new));
    }

    private CompletableFuture<Void> exchange(LinkClient client, boolean wantsAll) {
        var link = client.link().toCompletableFuture();
        if (!link.isDone()) {
            return CompletableFuture.completedFuture(null);
        }
        var request = NodeRequest.newBuilder().setExchangeSummaries(summaries.question(wantsAll)).build();
        // A failure leaves the summaries to grow stale, which the reader is told.
        return link.thenCompose(up -> up.ask(NodeService.NUMBER, request, SummariesExchanged.parser()))
                .thenAccept(summaries::heard).exceptionally(_ -> null);
    }

    @Override
    public void close() {
        keep(List.of());
    }
}
