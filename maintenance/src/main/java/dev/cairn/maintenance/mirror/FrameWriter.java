package dev.cairn.maintenance.mirror;

import dev.cairn.proto.MirrorFrame;
import dev.cairn.text.Bytes;
import java.io.BufferedOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.OutputStream;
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
    private final DataOutputStream out;
    private long bytes;

    FrameWriter(OutputStream out) {
        this.out = new DataOutputStream(new BufferedOutputStream(out, BUFFER_BYTES));
    }

    static int checksum(byte[] message) {
        var crc = new CRC32C();
        crc.update(message);
        return (int) crc.getValue();
    }

    void write(MirrorFrame.Builder frame) throws IOException {
        byte[] message = frame.build().toByteArray();
        if (message.length > FrameRules.FRAME_BYTES_MAX) {
            throw new IOException("a file's path and xattrs exceed " + Bytes.human(FrameRules.FRAME_BYTES_MAX));
        }
        out.writeInt(message.length);
        out.writeInt(checksum(message));
        out.write(message);
        bytes += HEADER_BYTES + message.length;
    }

    /// Writes and flushes.
    void send(MirrorFrame.Builder frame) throws IOException {
        write(frame);
        flush();
    }

    void sendEnd() throws IOException {
        send(MirrorFrame.newBuilder().setEnd(true));
    }

    void flush() throws IOException {
        out.flush();
    }

    long bytes() {
        return bytes;
    }
}
