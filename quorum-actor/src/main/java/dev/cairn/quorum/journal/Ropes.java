package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.WireFormat;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Serializes and parses messages without copying their large fields of bytes: message and bytes share the pieces of a rope. The bytes
/// are those of protobuf's own methods, which would copy the server's state into one array at each level of nesting.
@NullMarked
public final class Ropes {
    /// Far below the size from which the garbage collector gives an array whole regions.
    static final int PIECE_BYTES = 64 << 10;
    private static final int COPIED_BYTES_MAX = 256 << 10;

    private Ropes() {}

    /// The message must have no maps.
    public static ByteString serialize(Message message) {
        if (message.getSerializedSize() <= COPIED_BYTES_MAX) {
            return message.toByteString();
        }
        var pieces = new ArrayList<ByteString>();
        message.getAllFields().forEach((field, value) -> {
            List<?> values = value instanceof List<?> list ? list : List.of(value);
            if (!mayBeShared(field)) {
                pieces.add(message.newBuilderForType().setField(field, value).build().toByteString());
                return;
            }
            for (var one : values) {
                var bytes = one instanceof Message nested ? serialize(nested) : (ByteString) one;
                pieces.add(header(field, bytes.size()).concat(bytes));
            }
        });
        return ByteString.copyFrom(pieces).concat(message.getUnknownFields().toByteString());
    }

    private static boolean mayBeShared(FieldDescriptor field) {
        return field.getType() == FieldDescriptor.Type.BYTES || field.getType() == FieldDescriptor.Type.MESSAGE;
    }

    private static ByteString header(FieldDescriptor field, int length) {
        var bytes = new byte[CodedOutputStream.computeUInt32Size(field.getNumber(), length)];
        var out = CodedOutputStream.newInstance(bytes);
        try {
            out.writeTag(field.getNumber(), WireFormat.WIRETYPE_LENGTH_DELIMITED);
            out.writeUInt32NoTag(length);
        } catch (IOException e) {
            throw new UncheckedIOException("an array of the computed size was too small", e);
        }
        return ByteString.copyFrom(bytes);
    }

    /// Merges the bytes into the builder, and returns that.
    public static <B extends Message.Builder> B parse(B builder, ByteString bytes) throws InvalidProtocolBufferException {
        int merged = 0;
        if (bytes.size() > COPIED_BYTES_MAX) {
            try {
                merged = mergeThroughLastLargeField(builder, bytes);
            } catch (IOException e) {
                throw new InvalidProtocolBufferException(e);
            }
        }
        builder.mergeFrom(bytes.substring(merged));
        return builder;
    }

    private static int mergeThroughLastLargeField(Message.Builder builder, ByteString bytes) throws IOException {
        var in = CodedInputStream.newInstance(bytes.newInput());
        int merged = 0;
        while (!in.isAtEnd()) {
            int start = in.getTotalBytesRead();
            int tag = in.readTag();
            var field = builder.getDescriptorForType().findFieldByNumber(WireFormat.getTagFieldNumber(tag));
            if (field == null || !mayBeShared(field) || WireFormat.getTagWireType(tag) != WireFormat.WIRETYPE_LENGTH_DELIMITED) {
                in.skipField(tag);
                continue;
            }
            int length = in.readRawVarint32();
            in.skipRawBytes(length);
            if (length > COPIED_BYTES_MAX) {
                builder.mergeFrom(bytes.substring(merged, start));
                merged = in.getTotalBytesRead();
                var content = bytes.substring(merged - length, merged);
                Object value = field.getType() == FieldDescriptor.Type.BYTES ? content
                        : parse(builder.newBuilderForField(field), content).build();
                if (field.isRepeated()) {
                    builder.addRepeatedField(field, value);
                } else {
                    builder.setField(field, value);
                }
            }
        }
        return merged;
    }

    /// A copy for keeping. An array of a little over 1 MiB takes 2 MiB of the heap.
    static ByteString inPieces(ByteString bytes) {
        var pieces = new ArrayList<ByteString>();
        for (int at = 0; at < bytes.size(); at += PIECE_BYTES) {
            pieces.add(ByteString.copyFrom(bytes.substring(at, Math.min(bytes.size(), at + PIECE_BYTES)).asReadOnlyByteBuffer()));
        }
        return ByteString.copyFrom(pieces);
    }
}
