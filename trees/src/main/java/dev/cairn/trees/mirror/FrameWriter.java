package dev.cairn.trees.mirror;

import com.google.protobuf.CodedOutputStream;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.text.Bytes;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.NullMarked;

/// Writes the messages of mirror.proto. Numbers are big-endian.
///
///     0   u32   length of the message, at most 16 MiB
///     4   u32   its CRC32C
///     8         a MirrorFrame
@NullMarked
final class FrameWriter {
    static final int HEADER_BYTES = 8;
    static final int BUFFER_BYTES = 1 << 16;
    private final OutputStream out;
    private byte[] buffer = new byte[0];
    private long bytes;

    FrameWriter(OutputStream out) {
        this.out = new BufferedOutputStream(out, BUFFER_BYTES);
    }

    static int checksum(ByteBuffer message) {
        var crc = new CRC32C();
        crc.update(message);
        return (int) crc.getValue();
    }

    synchronized void write(MirrorFrame.Builder frame) throws IOException {
        var message = frame.build();
        int length = message.getSerializedSize();
        if (length > FrameRules.FRAME_BYTES_MAX) {
            throw new IOException("a file's path and xattrs exceed " + Bytes.human(FrameRules.FRAME_BYTES_MAX));
        }
        if (buffer.length < HEADER_BYTES + length) {
            buffer = new byte[HEADER_BYTES + length];
        }
        message.writeTo(CodedOutputStream.newInstance(buffer, HEADER_BYTES, length));
        ByteBuffer.wrap(buffer).putInt(length).putInt(checksum(ByteBuffer.wrap(buffer, HEADER_BYTES, length)));
        out.write(buffer, 0, HEADER_BYTES + length);
        bytes += HEADER_BYTES + length;
    }

    /// Writes and flushes.
    void send(MirrorFrame.Builder frame) throws IOException {
        write(frame);
        flush();
    }

    void sendEnd() throws IOException {
        send(MirrorFrame.newBuilder().setEnd(true));
    }

    synchronized void flush() throws IOException {
        out.flush();
    }

    synchronized long bytes() {
        return bytes;
    }
}
