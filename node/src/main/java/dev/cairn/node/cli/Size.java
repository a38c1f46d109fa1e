package dev.cairn.node.cli;

import dev.cairn.text.Bytes;
import java.util.OptionalLong;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The type of every option that takes a size or an offset, such as `64G`.
@NullMarked
public record Size(long bytes) {
    public static final Size ZERO = new Size(0);

    static Size parse(String text) {
        return new Size(Bytes.parse(text));
    }

    /// Empty for an option that was not given.
    public static OptionalLong bytesOf(@Nullable Size size) {
        return size == null ? OptionalLong.empty() : OptionalLong.of(size.bytes);
    }
}
