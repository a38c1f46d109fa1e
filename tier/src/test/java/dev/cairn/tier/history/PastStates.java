package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;

/// Every state that a catalogue has had, as seen when its lines arrived. It forgets nothing.
final class PastStates {
    /// By inode and time, the lines with the greatest seq that arrived last. Any one of them may hold.
    private final Map<Long, NavigableMap<Long, Set<CatalogueInode>>> inodes = new TreeMap<>();

    void add(CatalogueInode line, long millis) {
        var states = inodes.computeIfAbsent(line.getIno(), _ -> new TreeMap<>());
        long seq = states.isEmpty() ? -1 : states.lastEntry().getValue().iterator().next().getSeq();
        if (line.getSeq() > seq) {
            states.remove(millis);
        }
        if (line.getSeq() >= seq) {
            states.computeIfAbsent(millis, _ -> new HashSet<>()).add(line);
        }
    }

    /// By object, when the last state ended that certainly has it.
    Map<String, Long> objectsSince(long millis) {
        var objects = new HashMap<String, Long>();
        inodes.values().forEach(states -> states.tailMap(Objects.requireNonNullElse(states.floorKey(millis), 0L)).forEach((from, lines) -> {
            var line = lines.iterator().next();
            var copy = line.getCopy() + line.getOlderCopy();
            if (lines.size() == 1 && !copy.isEmpty()) {
                objects.merge(copy.split(" ", -1)[2], Objects.requireNonNullElse(states.higherKey(from), Long.MAX_VALUE), Math::max);
            }
        }));
        return objects;
    }

    /// One time in each state from `millis` on.
    List<Long> timesSince(long millis) {
        return inodes.values().stream().flatMap(states -> states.keySet().stream()).map(time -> Math.max(time, millis)).distinct().sorted()
                .toList();
    }

    /// Reads the state as a restore does.
    void requireRestorable(ModelStore store, long millis) throws IOException {
        try (var tree = CatalogueTree.at(Catalogue.SCRATCH, millis).load(store.reader(), (_, _) -> {},
                Catalogue.Unreadable.FAIL)) {
            for (var inode : inodes.entrySet()) {
                var state = inode.getValue().floorEntry(millis);
                var found = tree.inode(inode.getKey());
                var what = "inode " + inode.getKey() + " at " + millis;
                if (found == null) {
                    assertThat(state == null || state.getValue().stream().anyMatch(line -> line.getMode() == 0)).as(what).isTrue();
                    continue;
                }
                assertThat(state).as(what).isNotNull();
                assertThat(state.getValue()).as(what).contains(found.toBuilder().clearStoredMs().build());
                var copy = TierCopy.of(found);
                if (copy != null && !store.lost.containsKey(copy.object()) && !store.changed.contains(copy.object())) {
                    assertThat(StoredCopy.readBack(store, copy)).as("the damage of " + what).isNull();
                }
            }
        }
    }
}
