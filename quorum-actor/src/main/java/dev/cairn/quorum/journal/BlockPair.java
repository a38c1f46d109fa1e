package dev.cairn.quorum.journal;

import java.nio.ByteBuffer;
import java.util.List;

/// Two metadata blocks that hold the same part of a [DeviceLog].
public record BlockPair(long first, long second) {
    static final int BYTES = 2 * Long.BYTES;

    public List<Long> copies() {
        return List.of(first, second);
    }

    void put(ByteBuffer into) {
        into.putLong(first).putLong(second);
    }

    static BlockPair get(ByteBuffer from) {
        return new BlockPair(from.getLong(), from.getLong());
    }
}
