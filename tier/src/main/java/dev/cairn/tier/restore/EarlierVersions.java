package dev.cairn.tier.restore;

import dev.cairn.text.Bytes;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.Pins;
import dev.cairn.tier.store.Timeline;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.LongSummaryStatistics;
import org.jspecify.annotations.NullMarked;

/// The replaced and deleted contents that a catalogue still has, for a command that has to say what it gives up.
///
/// @param span from the end of the oldest to the catalogue's last change
@NullMarked
public record EarlierVersions(long count, long bytes, Duration span) {
    /// Counts those that had ended by a time.
    public static EarlierVersions of(Catalogue catalogue, long endedMillis, Catalogue.Unreadable unreadable) throws IOException {
        try (var tree = CatalogueTree.ofVersions(Catalogue.SCRATCH)) {
            catalogue.readAll(tree, false, (_, _) -> {}, unreadable);
            var sizes = new LongSummaryStatistics();
            long oldest = Timeline.NEVER;
            long newest = 0;
            for (var timeline : tree.timelines(tree.horizonMillis())) {
                newest = Math.max(newest, timeline.present().getStoredMs());
                var seen = new HashSet<TierCopy>();
                for (var span : timeline.spans().reversed()) {
                    var copy = TierCopy.of(span.line());
                    if (copy != null && seen.add(copy) && span.endMillis() < endedMillis && !Pins.isShared(span.line())) {
                        sizes.accept(copy.storedBytes());
                        oldest = Math.min(oldest, span.endMillis());
                    }
                }
            }
            return new EarlierVersions(sizes.getCount(), sizes.getSum(), Duration.ofMillis(Math.max(0, newest - oldest)));
        }
    }

    @Override
    public String toString() {
        return "%d earlier version%s with %s".formatted(count, count == 1 ? "" : "s", Bytes.human(bytes));
    }
}
