package dev.cairn.trees.tree;

import java.io.IOException;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// An iterator that does I/O.
@NullMarked
public interface Sequence<T> {
    /// Returns null at the end.
    @Nullable T next() throws IOException;
}
