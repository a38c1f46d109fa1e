package dev.cairn.link;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import java.util.List;
import java.util.SplittableRandom;

/// Messages of any type with values at the edges, and damaged copies of them, for the tests of the [ReaderFilter].
public record RandomMessages(SplittableRandom random) {
    private static final List<Long> EDGES = List.of(0L, 1L, 1L, 2L, 2L, 3L, 1024L, 1L << 31, 1L << 52, Long.MAX_VALUE, Long.MIN_VALUE, -1L);
    private static final List<String> TEXTS = List.of("a", "b", "0.8.0", "a/b", "", "\033[2J", "x".repeat(300));
    private static final int DEPTH_MAX = 4;

    /// The fields of `body` in the builder's type: its kinds of request.
    public static List<FieldDescriptor> kinds(Message type) {
        return type.getDescriptorForType().getRealOneofs().getFirst().getFields();
    }

    /// `envelope` with a body of this kind.
    @SuppressWarnings("unchecked")
    public <M extends Message> M ofKind(M envelope, FieldDescriptor kind) {
        var message = envelope.toBuilder();
        return (M) message.setField(kind, filled(message.newBuilderForField(kind), 1)).build();
    }

    private Message filled(Message.Builder message, int depth) {
        for (var field : message.getDescriptorForType().getFields()) {
            if (depth > DEPTH_MAX || field.isMapField() || random.nextInt(4) == 0) {
                continue;
            }
            if (!field.isRepeated()) {
                message.setField(field, value(message, field, depth));
                continue;
            }
            for (int left = random.nextInt(3); left > 0; left--) {
                message.addRepeatedField(field, value(message, field, depth));
            }
        }
        return message.build();
    }

    private Object value(Message.Builder parent, FieldDescriptor field, int depth) {
        long edge = EDGES.get(random.nextInt(EDGES.size()));
        return switch (field.getJavaType()) {
            case LONG -> edge;
            case INT -> (int) edge;
            case FLOAT -> (float) edge;
            case DOUBLE -> (double) edge;
            case BOOLEAN -> random.nextBoolean();
            case STRING -> TEXTS.get(random.nextInt(TEXTS.size()));
            case BYTE_STRING -> ByteString.copyFromUtf8(TEXTS.get(random.nextInt(TEXTS.size())));
            case ENUM -> field.getEnumType().findValueByNumberCreatingIfUnknown(random.nextInt(field.getEnumType().getValues().size() + 1));
            case MESSAGE -> filled(parent.newBuilderForField(field), depth + 1);
        };
    }

    /// The message's bytes with one to three bits flipped.
    public byte[] damaged(Message message) {
        var bytes = message.toByteArray();
        for (int left = 1 + random.nextInt(3); left > 0 && bytes.length > 0; left--) {
            bytes[random.nextInt(bytes.length)] ^= (byte) (1 << random.nextInt(Byte.SIZE));
        }
        return bytes;
    }

    /// What a node makes of the damaged bytes; the message itself if they cannot be parsed.
    @SuppressWarnings("unchecked")
    public <M extends Message> M mutated(M message) {
        try {
            return (M) message.getParserForType().parseFrom(damaged(message));
        } catch (InvalidProtocolBufferException _) {
            return message;
        }
    }
}
