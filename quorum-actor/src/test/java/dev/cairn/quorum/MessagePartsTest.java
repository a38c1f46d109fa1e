package dev.cairn.quorum;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class MessagePartsTest {
    /// 200 mounts, each with the largest inline commit.
    private static ServerMessage manifest(long version) {
        var manifest = Manifest.newBuilder().setVersion(version);
        for (int n = 0; n < 200; n++) manifest.addRuns(RunRef.newBuilder().setInlineBlock(ByteString.copyFrom(new byte[32 << 10])));
        return ServerMessage.newBuilder().setRid(1).setReply(ServerReply.newBuilder().setManifest(manifest)).build();
    }

    @Test
    void parts_fit_a_frame_and_a_lost_one_costs_only_its_message() throws Exception {
        long frame = ConfigFactory.parseResources("cairn-cluster.conf").getBytes("pekko.remote.artery.advanced.maximum-frame-size");
        var sent = new ArrayList<>(List.of(MessageParts.split(manifest(1)).getFirst(), MessageParts.split(manifest(2)).getLast()));
        sent.addAll(MessageParts.split(manifest(3)));
        var parts = new MessageParts();
        var received = new ArrayList<ServerMessage>();
        for (var part : sent) {
            assertThat(part.getSerializedSize() + 4096L).isLessThan(frame);
            parts.join(part).ifPresent(received::add);
        }
        assertThat(received.equals(List.of(manifest(3)))).as("only the complete message arrives").isTrue();
    }
}
