package dev.cairn.quorum;

import com.google.protobuf.ByteString;
import dev.cairn.proto.MessagePart;
import dev.cairn.proto.ServerMessage;
import dev.cairn.util.Crc;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/// Cuts a message that is larger than a frame of Pekko's remoting, which would drop it: a manifest or a merge job. Only the mounts of
/// slots of version 0.2 still reach the server that way, and they put the parts together.
///
/// Parts arrive in order, but any may be lost. Then the message is lost, and the mount asks again.
public final class MessageParts {
    /// `maximum-frame-size` in cairn-cluster.conf, less room for Pekko's header. Older nodes know no parts, so what fits stays whole.
    static final int BYTES_MAX = (4 << 20) - (16 << 10);

    private MessageParts() {}

    public static List<ServerMessage> split(ServerMessage message) {
        if (message.getSerializedSize() <= BYTES_MAX) {
            return List.of(message);
        }
        var whole = message.toByteString();
        int checksum = checksum(whole);
        var parts = new ArrayList<ServerMessage>();
        for (int at = 0; at < whole.size(); at += BYTES_MAX) {
            int end = Math.min(whole.size(), at + BYTES_MAX);
            var part = MessagePart.newBuilder().setOffset(at).setBytes(whole.substring(at, end)).setLast(end == whole.size());
            parts.add(message.toBuilder().setPart(part.setCrc32C(checksum)).build());
        }
        return Collections.unmodifiableList(parts);
    }

    private static int checksum(ByteString bytes) {
        return Crc.of(bytes.asReadOnlyByteBufferList().toArray(ByteBuffer[]::new));
    }
}
