package dev.cairn.quorum.access;

import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.Introduce;
import dev.cairn.proto.Introduced;
import dev.cairn.proto.NodeRequest;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// A node's links to all quorum slots, for as long as its process lives: see [Neighbours]. The server's node also says over them
/// which mount's I/O is to be refused.
public final class Presence implements AutoCloseable {
    private final LinkSettings settings;
    private final NodeRequest hello;
    private final Map<InetSocketAddress, LinkClient> links = new HashMap<>();

    /// @param settings with the services that answer the slots
    public Presence(LinkSettings settings, Introduce self) {
        this.settings = settings;
        hello = NodeRequest.newBuilder().setIntroduce(self.toBuilder().setQuiet(true)).build();
    }

    /// @param slots link ports of the others, as they are from now on
    public synchronized void keep(List<InetSocketAddress> slots) {
        slots.forEach(slot -> links.computeIfAbsent(slot, _ -> {
            var client = LinkClient.start(settings, List.of(slot));
            client.eachLink(link -> link.ask(NodeService.NUMBER, hello, Introduced.parser()).thenRun(link::quiet));
            return client;
        }));
        links.entrySet().removeIf(link -> {
            if (slots.contains(link.getKey())) return false;
            endWithPeer(link.getValue());
            return true;
        });
    }

    // A slot that has been removed may not know it yet. If this node closed the link, that slot would say that this process has ended, and
    // its mount would be fenced.
    private static void endWithPeer(LinkClient client) {
        client.linkNow().ifPresentOrElse(link -> link.ended().thenRun(client::close), client::close);
    }

    @Override
    public synchronized void close() {
        links.values().forEach(LinkClient::close);
        links.clear();
    }
}
