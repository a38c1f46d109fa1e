package dev.cairn.quorum.state;

import dev.cairn.proto.Limits;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Totals;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;

/// The limits of totals, part of [ServerState]. Mounts hold to them: see `KnownLimits`.
public final class LimitTable {
    private static final Limits NONE = Limits.getDefaultInstance();

    private final Totals totals;
    private final TreeMap<Total, Limits> limits = new TreeMap<>();
    private long setBy;

    LimitTable(Totals totals) {
        this.totals = totals;
    }

    void set(TotalCounts total, long eventNr) {
        if (total.getLimits().equals(NONE)) limits.remove(Total.of(total));
        else limits.put(Total.of(total), total.getLimits());
        setBy = eventNr;
    }

    void restore(List<TotalCounts> all, long eventNr) {
        for (var total : all) set(total, eventNr);
        setBy = eventNr;
    }

    /// The event that has changed one last, or 0.
    public long setBy() {
        return setBy;
    }

    List<TotalCounts> messages() {
        return limits.entrySet().stream().map(each -> each.getKey().message().toBuilder().setLimits(each.getValue()).build()).toList();
    }

    /// With their counts, as [Totals#between].
    public List<TotalCounts> between(Total first, Total last, int most) {
        if (first.compareTo(last) > 0) return List.of();
        return limits.subMap(first, true, last, true).keySet().stream().limit(most).map(this::counted).toList();
    }

    /// Those of them that have limits, as they are now.
    public List<TotalCounts> among(List<TotalCounts> changed) {
        return limits.isEmpty() ? List.of() : changed.stream().map(Total::of).filter(limits::containsKey).map(this::counted).toList();
    }

    private TotalCounts counted(Total total) {
        return totals.message(total).toBuilder().setLimits(limits.get(total)).build();
    }

    /// A total that has gone beyond a soft limit, and a sentence about that.
    public record Excess(Total total, String what) {}

    public List<Excess> exceeded() {
        var exceeded = new ArrayList<Excess>();
        limits.forEach((total, limit) -> {
            long files = totals.count(total, Total.FILES), blocks = total.size(place -> totals.count(total, place));
            if (limit.getSoftFiles() != 0 && files > limit.getSoftFiles())
                exceeded.add(new Excess(total, "%s has %d files, its soft limit is %d".formatted(total.text(), files, limit.getSoftFiles())));
            if (limit.getSoftBlocks() != 0 && blocks > limit.getSoftBlocks())
                exceeded.add(new Excess(total, total.kind() == TotalCounts.Kind.XATTR ? "%s has the sum %d, its soft limit is %d".formatted(total.text(), blocks, limit.getSoftBlocks())
                        : "%s has %.1f MiB, its soft limit is %.1f MiB".formatted(total.text(), blocks / 256.0, limit.getSoftBlocks() / 256.0)));
        });
        return exceeded;
    }
}
