package dev.cairn.util;

import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/// CRC32C, the checksum of all that Cairn stores.
public final class Crc {
    private Crc() {}

    /// Consumes the buffers.
    public static int of(ByteBuffer... parts) {
        var crc = new CRC32C();
        for (var part : parts) {
            crc.update(part);
        }
        return (int) crc.getValue();
    }

    public static int of(byte[] bytes, int from, int length) {
        return of(ByteBuffer.wrap(bytes, from, length));
    }
}
