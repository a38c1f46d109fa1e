package dev.cairn.it;

import com.google.protobuf.Empty;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Keyring;
import dev.cairn.link.Link;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.ReaderFilter;
import dev.cairn.node.config.ClientKey;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.access.ServerService;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/// A client without a mount that says what a test tells it to, at one machine of the test's own cluster.
public final class LinkProbe implements AutoCloseable {
    final LinkClient client;
    final long rid;
    private final long fsid;
    private final Map<Long, CompletableFuture<ServerReply>> replies = new ConcurrentHashMap<>();
    private long requestNr;

    LinkProbe(OwnedCluster.Machine machine, long fsid, Keyring keyring) {
        this.fsid = fsid;
        rid = ReaderFilter.rid(keyring.clientKeyId(), 0x7e57);
        var address = HostPort.parse(machine.listen);
        client = LinkClient.start(new LinkSettings(fsid, keyring, Map.of(ServerService.NUMBER, request -> {
            var reply = request.message(ServerMessage.parser()).getReply();
            replies.getOrDefault(reply.getRequestNr(), new CompletableFuture<>()).complete(reply);
        })), List.of(new InetSocketAddress(address.host(), QuorumSlot.linkPort(address.port()))));
    }

    public LinkProbe(OwnedCluster.Machine machine, ClientKey key) {
        this(machine, key.fsid(), new Keyring(key.key(), key.id()));
    }

    /// Fails when the machine refuses the key.
    public Link link() {
        return client.link().toCompletableFuture().copy().orTimeout(1, TimeUnit.MINUTES).join();
    }

    ServerRequest.Builder request() {
        return ServerRequest.newBuilder().setProtocol(1).setFsid(fsid).setRid(rid).setRequestNr(++requestNr);
    }

    ServerReply ask(ServerRequest request) {
        var reply = new CompletableFuture<ServerReply>();
        replies.put(request.getRequestNr(), reply);
        link().tell(ServerService.NUMBER, request);
        return reply.orTimeout(1, TimeUnit.MINUTES).join();
    }

    <T> T ask(int service, Message request, Parser<T> reply) {
        return link().ask(service, request, reply).toCompletableFuture().orTimeout(1, TimeUnit.MINUTES).join();
    }

    /// Sends bytes that need not be a message of the service. Those that are no message at all stay here.
    void tell(int service, byte[] bytes) {
        try {
            link().tell(service, Empty.parseFrom(bytes));
        } catch (InvalidProtocolBufferException _) {
            link().tell(service, Empty.getDefaultInstance());
        }
    }

    @Override
    public void close() {
        client.close();
    }
}
