package dev.cairn.maintenance.scrub;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.data.KnownDamage;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubReport;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// The damage that one node knows of. No clock, thread or I/O.
///
/// Damage belongs to a block's address, and an entry names one owner of that block. An entry whose owner no longer has the block is
/// **disowned**. It stays listed until an [OwnerSearch] has listed all present owners.
@NullMarked
final class DamageList {
    static final int LISTED_MAX = 1000;
    private static final int UNLISTED_RANGES_MAX = 256;
    private static final String DISOWNED = "this file no longer has the block, and Cairn looks for others that have it";

    /// Tells one entry from another. `what` is empty for a data block.
    private record Place(int snapshot, long ino, long offset, long block, String what) {
        static Place of(Damage damage) {
            return new Place(damage.getSnapshot(), damage.getIno(), damage.getOffset(), damage.hasBlock() ? damage.getBlock() : -1,
                    damage.getKind() == Damage.Kind.DATA_BLOCK ? "" : damage.getWhat());
        }
    }

    private final Map<Place, Damage> entries = new LinkedHashMap<>();
    private final Set<Place> disowned = new HashSet<>();
    /// The blocks whose owners the next search looks for.
    private ExtentSet wanted = new ExtentSet();
    private long unlisted;
    /// Counted before the present scrub began, or by another node. That scrub finds these places again.
    private long inherited;
    private ExtentSet unlistedBlocks;
    private ExtentSet inheritedBlocks;

    DamageList(ScrubReport saved) {
        saved.getDamageList().forEach(one -> entries.put(Place.of(one), one));
        unlisted = saved.getDamageUnlisted();
        inherited = saved.getDamageInherited();
        boolean lacksAddresses = !saved.hasBlockCheck() && unlisted > 0;
        unlistedBlocks = new ExtentSet(lacksAddresses ? List.of(KnownDamage.ANYWHERE) : Extent.of(saved.getUnlistedBlocksList()));
        inheritedBlocks = new ExtentSet(Extent.of(saved.getInheritedBlocksList()));
        // The restart may have cut a search short.
        entries.values().stream().filter(DamageList::isBadBlock).forEach(this::want);
    }

    ScrubReport.Builder addTo(ScrubReport.Builder report) {
        return report.addAllDamage(entries.values()).setDamageUnlisted(unlisted).setDamageInherited(inherited)
                .clearUnlistedBlocks().addAllUnlistedBlocks(Extent.messages(unlistedBlocks.toList()))
                .clearInheritedBlocks().addAllInheritedBlocks(Extent.messages(inheritedBlocks.toList()));
    }

    static boolean isRepaired(Damage damage) {
        return !damage.getRepairedFrom().isEmpty();
    }

    /// A snapshot's block stays bad when its readers get a tier's copy.
    static boolean isBadBlock(Damage damage) {
        return damage.getKind() == Damage.Kind.DATA_BLOCK && (!isRepaired(damage) || damage.getSnapshot() != 0);
    }

    static boolean isServedByTier(Damage damage) {
        return isBadBlock(damage) && isRepaired(damage);
    }

    /// The entries whose owners still have the block, as far as this list knows.
    List<Damage> owned(Predicate<Damage> which) {
        return entries.values().stream().filter(which).filter(one -> !disowned.contains(Place.of(one))).toList();
    }

    /// Returns whether the entry is news.
    boolean add(Damage one) {
        var place = Place.of(one);
        var known = entries.get(place);
        if (known == null && !isRepaired(one) && !hasRoomFor(one)) {
            entries.values().stream().filter(DamageList::isRepaired).toList().forEach(this::unlist);
        }
        if (known == null && !hasRoomFor(one)) {
            unlist(one);
            return true;
        }
        // Such an entry raises no alarm, but the tier does not serve the block's other owners.
        if (isServedByTier(one) && entries.values().stream().noneMatch(other -> isServedByTier(other) && isSameBlock(one, other))) {
            want(one);
        }
        entries.put(place, one);
        disowned.remove(place);
        return known == null || isRepaired(known) != isRepaired(one);
    }

    /// Many snapshots of one damaged file do not crowd out the live files, and every damaged snapshot is named.
    private boolean hasRoomFor(Damage one) {
        boolean live = one.getSnapshot() == 0;
        return entries.values().stream().filter(other -> (other.getSnapshot() == 0) == live).count() < LISTED_MAX
                || entries.values().stream().noneMatch(other -> other.getSnapshot() == one.getSnapshot());
    }

    private void unlist(Damage one) {
        remove(one);
        unlisted += isRepaired(one) ? 0 : 1;
        if (isBadBlock(one) && one.hasBlock()) {
            unlistedBlocks.include(new Extent(one.getBlock(), 1));
            unlistedBlocks = coarse(unlistedBlocks);
        }
    }

    /// A superset in few ranges, for which it closes the smallest gaps.
    static ExtentSet coarse(ExtentSet blocks) {
        if (blocks.extents() <= UNLISTED_RANGES_MAX) {
            return blocks;
        }
        var ranges = blocks.toList();
        var result = new ExtentSet(ranges);
        IntStream.range(1, ranges.size())
                .mapToObj(i -> new Extent(ranges.get(i - 1).end(), ranges.get(i).start() - ranges.get(i - 1).end()))
                .sorted(Comparator.comparingLong(Extent::count)).limit(ranges.size() - UNLISTED_RANGES_MAX).forEach(result::add);
        return result;
    }

    private static boolean isSameBlock(Damage one, Damage other) {
        return one.hasBlock() && other.hasBlock() && one.getBlock() == other.getBlock();
    }

    private void remove(Damage one) {
        entries.remove(Place.of(one));
        disowned.remove(Place.of(one));
    }

    /// Has the next search look for the owners of this entry's block.
    void want(Damage one) {
        if (one.hasBlock()) {
            wanted.include(new Extent(one.getBlock(), 1));
        }
    }

    /// The block of this file is bad only where `left` says, which has been added.
    void examined(long ino, long offset, List<Damage> left) {
        var places = left.stream().map(Place::of).toList();
        owned(one -> isBadBlock(one) && one.getIno() == ino && one.getOffset() == offset && !places.contains(Place.of(one)))
                .forEach(this::disown);
    }

    /// The entry's owner no longer has the damage. Another entry may keep the alarm up instead, so the expiry of each snapshot of a
    /// damaged file costs no search.
    void disown(Damage one) {
        if (!isBadBlock(one) || !one.hasBlock() || owned(other -> isBadBlock(other) && isSameBlock(one, other)
                && (isRepaired(one) || !isRepaired(other))).stream().anyMatch(other -> !Place.of(other).equals(Place.of(one)))) {
            remove(one);
        } else {
            entries.put(Place.of(one), isRepaired(one) ? one : one.toBuilder().setNotRepairedBecause(DISOWNED).build());
            disowned.add(Place.of(one));
            want(one);
        }
    }

    /// The blocks for one search, and the entries that end with it.
    record Wanted(ExtentSet blocks, List<Damage> disowned) {}

    Wanted takeWanted() {
        var taken = new Wanted(wanted, entries.values().stream().filter(one -> disowned.contains(Place.of(one))).toList());
        wanted = new ExtentSet();
        return taken;
    }

    /// The owners that the search has found have been examined. A block that is wanted again has moved since.
    void searched(Wanted search) {
        search.disowned.stream().filter(one -> disowned.contains(Place.of(one)) && !wanted.contains(one.getBlock(), 1))
                .forEach(this::remove);
    }

    /// A scrub begins, and will find again what is not listed by its block.
    void beginScrub() {
        var others = entries.values().stream().filter(one -> !isBadBlock(one)).toList();
        inherit(unlisted + others.stream().filter(one -> !isRepaired(one)).count(), unlistedBlocks.toList());
        unlisted = 0;
        unlistedBlocks = new ExtentSet();
        others.forEach(this::remove);
    }

    void inherit(long places, List<Extent> ranges) {
        inherited += places;
        ranges.forEach(inheritedBlocks::include);
        inheritedBlocks = coarse(inheritedBlocks);
    }

    /// The scrub that began after the last inheritance has read everything.
    void completeScrub() {
        inherited = 0;
        inheritedBlocks = new ExtentSet();
    }
}
