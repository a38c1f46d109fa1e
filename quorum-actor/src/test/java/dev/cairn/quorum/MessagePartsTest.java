package dev.cairn.quorum;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Test;

class MessagePartsTest {
    /// 200 mounts, each with the largest inline commit.
    private static ServerMessage manifest(long version) {
        var manifest = Manifest.newBuilder().setVersion(version);
        for (int n = 0; n < 200; n++) manifest.addRuns(RunRef.newBuilder().setInlineBlock(ByteString.copyFrom(new byte[32 << 10])));
        return ServerMessage.newBuilder().setRid(1).setReply(ServerReply.newBuilder().setManifest(manifest)).build();
    }

    @Test
    void parts_fit_a_frame_and_are_what_an_older_slot_puts_together() {
        long frame = ConfigFactory.parseResources("cairn-cluster.conf").getBytes("pekko.remote.artery.advanced.maximum-frame-size");
        var whole = manifest(3).toByteString();
        var checksum = new CRC32C();
        checksum.update(whole.toByteArray());
        var received = ByteString.EMPTY;
        for (var message : MessageParts.split(manifest(3))) {
            var part = message.getPart();
            assertThat(message.getSerializedSize() + 4096L).isLessThan(frame);
            assertThat(part.getOffset()).isEqualTo(received.size());
            assertThat(part.getCrc32C()).isEqualTo((int) checksum.getValue());
            received = received.concat(part.getBytes());
            assertThat(part.getLast()).isEqualTo(received.size() == whole.size());
        }
        assertThat(received.equals(whole)).as("the parts make the message").isTrue();
    }
}
