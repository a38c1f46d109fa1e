package dev.cairn.quorum;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.MessagePart;
import dev.cairn.proto.ServerMessage;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.zip.CRC32C;

/// Carries a message that is larger than a frame between two slots: a manifest or a merge job. Pekko would drop it.
///
/// Parts arrive in order, but any may be lost. Then the message is lost, and the mount asks again.
public final class MessageParts {
    /// `maximum-frame-size` in cairn-cluster.conf, less room for Pekko's header. Older nodes know no parts, so what fits stays whole.
    static final int BYTES_MAX = (4 << 20) - (16 << 10);

    private ByteString received = ByteString.EMPTY;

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
        return parts;
    }

    /// @return the message that is complete now
    public Optional<ServerMessage> join(ServerMessage message) throws InvalidProtocolBufferException {
        if (!message.hasPart()) {
            return Optional.of(message);
        }
        var part = message.getPart();
        received = part.getOffset() == received.size() ? received.concat(part.getBytes()) : part.getBytes();
        if (!part.getLast()) {
            return Optional.empty();
        }
        var whole = received;
        received = ByteString.EMPTY;
        return checksum(whole) == part.getCrc32C() ? Optional.of(ServerMessage.parseFrom(whole)) : Optional.empty();
    }

    private static int checksum(ByteString bytes) {
        var sum = new CRC32C();
        bytes.asReadOnlyByteBufferList().forEach(sum::update);
        return (int) sum.getValue();
    }
}
