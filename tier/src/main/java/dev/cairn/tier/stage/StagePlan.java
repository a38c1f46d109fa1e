package dev.cairn.tier.stage;

import dev.cairn.proto.ContentsWait;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.store.RecentMap;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Which part of which file is brought next: parts that somebody waits for, the most urgent first, and then what follows them in their files,
/// for readers that have proved to be sequential. Parts are those of [PartSums]. Not for several threads at once.
///
///     wanted --next--> under way --brought--> here (a later wait wants it anew)
///                               '--put off--> wanted
final class StagePlan {
    /// A file's contents of one version.
    record FileVersion(long ino, long version) {}

    /// @param nr [#BEHIND]: not a part, but the files that lie behind this one in its pack
    record Part(FileVersion of, int nr) {}

    static final int BEHIND = -1;

    /// @param nice as of the waiting process; what nobody waits for comes last
    /// @param came the number of the wait: who came first
    private record Wish(int nice, long came, Part part) {}

    /// Parts that were needed in ascending order from `first` to `needed`; those up to `wished` have been asked for.
    private record Run(int first, int needed, int wished) {}

    private static final int NOBODY = Integer.MAX_VALUE, RUNS_MAX = 1000;
    /// A wait for more comes back for the rest, so that it does not keep more urgent waits out.
    private static final int PARTS_PER_WAIT = 8;

    private final TreeSet<Wish> wishes = new TreeSet<>(Comparator.comparingInt(Wish::nice).thenComparingLong(Wish::came)
            .thenComparingLong(wish -> wish.part.of.ino).thenComparingLong(wish -> wish.part.of.version).thenComparingInt(wish -> wish.part.nr));
    private final Map<Part, Wish> wished = new HashMap<>();
    private final Map<Part, Wish> underWay = new HashMap<>();
    private final Map<Long, ContentsWait> waits = new HashMap<>();
    /// Wishes that came while their part was under way. The attempt may have missed them, so the part gets another one.
    private final Map<Part, Wish> renewed = new HashMap<>();
    private final Map<FileVersion, Run> runs = new RecentMap<>(RUNS_MAX);
    /// The most parts that are brought ahead of a reader.
    private final int aheadMax;

    StagePlan(int aheadMax) {
        this.aheadMax = aheadMax;
    }

    private static int part(long block) {
        return (int) (Math.min(block * 4096, PartSums.FILE_BYTES_MAX) / PartSums.PART_BYTES);
    }

    void add(ContentsWait wait) {
        waits.put(wait.getNr(), wait);
        var of = contents(wait);
        int first = part(wait.getRange().getFirst()), last = part(wait.getRange().getFirst() + wait.getRange().getCount() - 1);
        for (int nr = first; nr <= last && nr < first + PARTS_PER_WAIT; nr++) wish(new Wish(wait.getNice(), wait.getNr(), new Part(of, nr)));
    }

    Set<Long> waits() {
        return Set.copyOf(waits.keySet());
    }

    /// Of the waits that were `known` before the server was asked, only the `held` ones are left. What was brought for one of those may have
    /// been released before it was read.
    void held(Set<Long> known, Collection<Long> held) {
        waits.keySet().removeIf(nr -> known.contains(nr) && !held.contains(nr));
        var busy = Stream.concat(wishes.stream(), underWay.values().stream()).map(wish -> wish.part.of).collect(Collectors.toSet());
        for (var wait : List.copyOf(waits.values())) if (!busy.contains(contents(wait))) add(wait);
    }

    private static FileVersion contents(ContentsWait wait) {
        return new FileVersion(wait.getRange().getIno(), wait.getDataVersion());
    }

    /// Whether somebody waits for a part that is under way.
    boolean isNeeded(Part part) {
        return underWay.get(part).nice != NOBODY || renewed.containsKey(part);
    }

    /// Reads ahead of a part that is under way, by as many parts as its reader has already read in order. A single read brings nothing more.
    ///
    /// @param parts that the file has
    void ahead(Part part, int parts) {
        if (!isNeeded(part)) return;
        var run = runs.get(part.of);
        if (run == null || part.nr < run.needed || part.nr > run.wished + 1) run = new Run(part.nr, part.nr, part.nr);
        int last = Math.min(parts - 1, part.nr + Math.min(aheadMax, part.nr - run.first));
        for (int nr = Math.max(part.nr, run.wished) + 1; nr <= last; nr++) wish(new Wish(NOBODY, nr, new Part(part.of, nr)));
        runs.put(part.of, new Run(run.first, part.nr, Math.max(last, run.wished)));
    }

    /// Small files that were made one after the other are read one after the other.
    void behind(Part needed) {
        wish(new Wish(NOBODY, BEHIND, new Part(needed.of, BEHIND)));
    }

    private void wish(Wish wish) {
        if (underWay.containsKey(wish.part)) {
            if (wish.nice != NOBODY) renewed.put(wish.part, wish);
            return;
        }
        var before = wished.get(wish.part);
        if (before != null && wishes.comparator().compare(before, wish) <= 0) return;
        if (before != null) wishes.remove(before);
        wished.put(wish.part, wish);
        wishes.add(wish);
    }

    /// Null when nothing is wanted.
    ///
    /// @param ahead whether there is room for what nobody waits for
    Part next(boolean ahead) {
        if (wishes.isEmpty() || wishes.first().nice == NOBODY && !ahead) return null;
        var wish = wishes.pollFirst();
        wished.remove(wish.part);
        underWay.put(wish.part, wish);
        return wish.part;
    }

    /// A part that is under way needs another attempt at once.
    void renew(Part part) {
        wish(underWay.get(part));
    }

    void brought(Part part) {
        underWay.remove(part);
        if (renewed.containsKey(part)) wish(renewed.remove(part));
    }

    /// It did not work this time. It is tried again while somebody waits for it.
    void putOff(Part part) {
        var wish = underWay.get(part);
        brought(part);
        if (wish.nice != NOBODY && waits.containsKey(wish.came)) wish(wish);
    }

    /// These contents are not to be had here, or not now.
    ///
    /// @return the waits that wanted them
    Set<Long> drop(FileVersion contents) {
        var dropped = new TreeSet<Long>();
        waits.forEach((nr, wait) -> {
            if (contents(wait).equals(contents)) dropped.add(nr);
        });
        waits.keySet().removeAll(dropped);
        wishes.removeIf(wish -> wish.part.of.equals(contents));
        wished.keySet().removeIf(part -> part.of.equals(contents));
        renewed.keySet().removeIf(part -> part.of.equals(contents));
        return dropped;
    }

    /// An older server does not take postponed waits back, so they stay known until [#held] says otherwise.
    Set<Long> postpone(FileVersion contents) {
        var known = new HashMap<>(waits);
        var postponed = drop(contents);
        waits.putAll(known);
        return postponed;
    }

    /// Parts that somebody waits for, and those that are being brought.
    int urgent() {
        return wishes.headSet(new Wish(NOBODY, Long.MIN_VALUE, new Part(new FileVersion(0, 0), 0))).size() + underWay.size();
    }
}
