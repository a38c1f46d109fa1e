package dev.cairn.node.cli;

import dev.cairn.text.Bytes;
import org.jspecify.annotations.NullMarked;

/// The type of every option that limits a transfer, such as `50M`.
///
/// @param bytesPerSecond 0 if the operator sets no limit
@NullMarked
public record Rate(long bytesPerSecond) {
    public static final Rate NONE = new Rate(0);
    /// A lower rate is a forgotten unit, and the transfer would never end.
    private static final long BYTES_PER_SECOND_MIN = 1024;

    static Rate parse(String text) {
        long bytes = Bytes.parseRate(text);
        if (bytes > 0 && bytes < BYTES_PER_SECOND_MIN) {
            throw new IllegalArgumentException(text + " is below 1K per second; give a unit, as in 50M");
        }
        return new Rate(bytes);
    }
}
