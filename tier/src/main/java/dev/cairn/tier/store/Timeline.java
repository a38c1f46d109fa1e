package dev.cairn.tier.store;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CatalogueInode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/// The states that one inode has had in a catalogue. At any time, of the lines that were stored by then, the greatest by [#ORDER] holds.
///
/// @param spans the lines that still held after the horizon, the oldest first
/// @param expiredMillis when the first of the other lines stopped holding; [#NEVER] if there is none
public record Timeline(List<Span> spans, long expiredMillis) {
    public static final long NEVER = Long.MAX_VALUE;
    /// The order is total, so a restore and the deletion of contents agree on the line that holds.
    static final Comparator<CatalogueInode> ORDER = Comparator.comparingLong(CatalogueInode::getSeq)
            .thenComparingLong(CatalogueInode::getStoredMs)
            .thenComparing(CatalogueInode::toByteString, ByteString.unsignedLexicographicalComparator());

    /// @param endMillis when another line took its place
    public record Span(CatalogueInode line, long endMillis) {}

    static Timeline of(List<CatalogueInode> lines, long horizonMillis) {
        var spans = new ArrayList<Span>();
        long expired = NEVER;
        long end = NEVER;
        for (var line : lines.stream().sorted(ORDER.reversed()).toList()) {
            if (end == NEVER || (end > horizonMillis && line.getStoredMs() < end)) {
                spans.add(new Span(line, end));
            } else {
                expired = Math.min(expired, end);
            }
            end = Math.min(end, line.getStoredMs());
        }
        return new Timeline(spans.reversed(), expired);
    }

    public CatalogueInode present() {
        return spans.getLast().line;
    }
}
