package dev.cairn.node.config;

import dev.cairn.text.Bytes;
import org.jspecify.annotations.NullMarked;

/// Translates `CAIRN_HEAP` for the launcher, because the JVM reads fewer forms of a size than Cairn does.
@NullMarked
public final class HeapSize {
    private static final long MIB_MIN = 32;

    private HeapSize() {}

    /// Returns the size as `-Xmx` takes it. Throws IllegalArgumentException with the cause.
    public static String forJvm(String text) {
        long bytes = Bytes.parse(text);
        if (bytes >> 20 < MIB_MIN) {
            throw new IllegalArgumentException("'%s' means %d bytes: want at least %dM, as in 4G".formatted(text, bytes, MIB_MIN));
        }
        return (bytes >> 20) + "m";
    }
}
