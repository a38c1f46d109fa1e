package dev.cairn.allocator;

import dev.cairn.block.Extent;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Finds long extents in a set of blocks.
@NullMarked
public interface ExtentSearch {
    /// See [ExtentSet#firstFit].
    @Nullable Extent firstFit(long count, long from);

    /// A view without these blocks. A search costs a step for each of their extents that it passes.
    default ExtentSearch without(ExtentSet excluded) {
        return (count, from) -> {
            var found = firstFit(count, from);
            while (found != null) {
                var next = excluded.firstFit(1, found.start());
                if (next == null || next.start() >= found.end()) {
                    return found;
                }
                if (next.start() - found.start() >= count) {
                    return new Extent(found.start(), next.start() - found.start());
                }
                found = firstFit(count, next.end());
            }
            return null;
        };
    }
}
