package dev.cairn.it.cluster;

import dev.cairn.block.Formats;
import dev.cairn.proto.Farewell;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Incarnations;

/// A node that starts from a copy of a machine's state directory. It ends when it is refused, and unmounts when it is let in.
final class Twin extends Cluster.Process {
    private static final long ASK_AGAIN_NANOS = 2_000_000_000L;

    private final Cluster cluster;
    private final long rid;
    private final ServerRequest.Builder request;

    Twin(Cluster cluster, Machine original, long rid) {
        this.cluster = cluster;
        this.rid = rid;
        request = ServerRequest.newBuilder().setProtocol(ServerCore.PROTOCOL).setFsid(Cluster.FSID).setRid(rid).setRequestNr(1)
                .setRegisterMount(RegisterMount.newBuilder().setNodeId("node" + original.nr).setFormatMax(Formats.NEWEST)
                        .setNodeIncarnation(Incarnations.of(rid, 0)));
        cluster.say("a copy of machine %d starts as %x".formatted(original.nr, rid));
        ask();
    }

    private void ask() {
        var server = cluster.server;
        var asked = request.build();
        cluster.at(cluster.now, server, () -> server.heard(asked));
        cluster.at(cluster.now + ASK_AGAIN_NANOS, this, this::ask);
    }

    void heard(ServerMessage message) {
        var reply = message.getReply();
        if (reply.hasRegistered()) {
            cluster.say("copy %x is let in".formatted(rid));
            request.setRequestNr(2).setFarewell(Farewell.getDefaultInstance());
        }
        dead |= reply.hasRefused() || reply.hasFarewellTaken();
    }
}
