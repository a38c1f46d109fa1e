package dev.cairn.quorum.server.replication;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.WriteReport;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.DeviceTransitions;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.LongPredicate;
import java.util.stream.Collectors;

/// Makes every change of the chunk map, tells the mounts, and knows how far each of them has followed.
///
/// A version is **settled** when every write that began under an earlier one has ended, and is flushed and reported. A term begins with
/// a new version, so all that an earlier server has known is covered by it.
public final class MapDesk {
    /// A missing set with more extents is rounded up.
    static final int EXTENTS_MAX = 1 << 16;
    /// Large disks have thousands of copies, and the whole map travels in one message. Beyond this, each set gets an equal part.
    static final int ALL_EXTENTS_MAX = 1 << 20;

    private final ServerState state;
    private final LongPredicate lives;
    private final Map<Long, Long> settled = new HashMap<>();
    /// By rid, the last report that has been applied. Several requests carry a report until one of them is answered.
    private final Map<Long, Long> reportedThrough = new HashMap<>();
    /// By copy, the last version in which its missing set has grown, and the last one in which it has shrunk.
    private final Map<Copy, Long> grownIn = new HashMap<>();
    private final Map<Copy, Long> shrunkIn = new HashMap<>();
    private long termVersion;
    private long droppedIn;
    /// No device takes a call under an earlier version.
    private long gatedVersion;
    private BiConsumer<Copy, Extent> touched = (_, _) -> {};

    /// @param lives whether a mount is registered and not given up. One that is given up hears of no newer map
    public MapDesk(ServerState state, LongPredicate lives) {
        this.state = state;
        this.lives = lives;
    }

    ChunkMap map() {
        return state.chunks();
    }

    /// The listener hears of blocks that some copy has missed or has bad, whether or not its missing set had them already.
    void onTouched(BiConsumer<Copy, Extent> listener) {
        touched = touched.andThen(listener);
    }

    void startTerm(DecisionDraft draft) {
        if (map().version() > 0) {
            change(draft, ChunkMapDelta.newBuilder());
        }
        termVersion = map().version();
        droppedIn = termVersion;
    }

    /// The version that the next change gets.
    long nextVersion() {
        return map().version() + 1;
    }

    public void change(DecisionDraft draft, ChunkMapDelta.Builder change) {
        long version = nextVersion();
        var delta = change.setVersion(version).build();
        for (var message : delta.getChunksList()) {
            var chunk = Chunk.of(message);
            if (map().chunks(chunk.space(), chunk.blocks()).stream().anyMatch(former -> !chunk.copies().containsAll(former.copies()))) {
                droppedIn = version;
            }
        }
        for (var missed : delta.getMissedList()) {
            var copy = Copy.of(missed.getCopy());
            grownIn.put(copy, version);
            Extent.of(missed.getBlocksList()).forEach(blocks -> touched.accept(copy, blocks));
        }
        delta.getClearedList().forEach(cleared -> shrunkIn.put(Copy.of(cleared.getCopy()), version));
        draft.emit(ServerEvent.newBuilder().setChunkMapChanged(delta));
        draft.mapPublisher.changed(delta, lives);
    }

    // ---- what mounts say

    /// Adds the blocks of each report to the missing sets of the copies that it does not name.
    ///
    /// @return false when a block would be missing in all its copies; nothing has changed for that report then
    public boolean reported(DecisionDraft draft, long rid, List<WriteReport> reports) {
        for (var report : reports) {
            // The blocks may have been repaired and written by another mount since.
            if (report.getNr() <= reportedThrough.getOrDefault(rid, 0L)) {
                continue;
            }
            var holders = Copy.of(report.getHoldersList());
            if (holders.isEmpty() || report.getBlocksList().stream().anyMatch(Runs::badExtent)) {
                return false;
            }
            var missed = new TreeMap<Copy, List<Extent>>();
            for (var extent : Extent.of(report.getBlocksList())) {
                for (var part : map().chunks(holders.getFirst().space(), extent)) {
                    var holding = part.copies().stream().filter(holders::contains).toList();
                    if (!map().heldByAny(holding, part.blocks()).contains(part.blocks())) {
                        return false;
                    }
                    for (var copy : part.copies().stream().filter(other -> !holders.contains(other)).toList()) {
                        touched.accept(copy, part.blocks());
                        missed.computeIfAbsent(copy, _ -> new ArrayList<>()).addAll(map().held(copy, part.blocks()));
                    }
                }
            }
            var change = ChunkMapDelta.newBuilder();
            missed.forEach((copy, blocks) -> {
                if (!blocks.isEmpty()) {
                    change.addMissed(ChunkMap.message(copy, blocks));
                }
            });
            if (change.getMissedCount() > 0) {
                change(draft, change);
            }
            reportedThrough.put(rid, report.getNr());
        }
        return true;
    }

    /// The journal has the answer to a request with these reports, so this server or a former one has applied them.
    public void applied(long rid, List<WriteReport> reports) {
        reports.forEach(report -> reportedThrough.merge(rid, report.getNr(), Math::max));
    }

    /// Those of the blocks that both this copy and another one hold.
    List<Extent> heldElsewhere(Copy copy, List<Extent> extents) {
        var both = new ArrayList<Extent>();
        for (var extent : extents) {
            for (var part : map().chunks(copy.space(), extent)) {
                if (part.copies().contains(copy)) {
                    var others = part.copies().stream().filter(other -> !other.equals(copy)).toList();
                    map().heldByAny(others, part.blocks()).toList().forEach(held -> both.addAll(map().held(copy, held)));
                }
            }
        }
        return both;
    }

    void settled(long rid, long version) {
        settled.merge(rid, Math.min(version, map().version()), Math::max);
    }

    /// Keeps the missing sets and the soft state small.
    void tick(DecisionDraft draft) {
        roundUp(draft);
        settled.keySet().retainAll(state.mounts().keySet());
        reportedThrough.keySet().retainAll(state.mounts().keySet());
        long version = settledVersion();
        grownIn.values().removeIf(grown -> grown <= version);
        shrunkIn.values().removeIf(shrunk -> shrunk <= version);
    }

    private void roundUp(DecisionDraft draft) {
        var missing = map().missing();
        boolean crowded = missing.values().stream().mapToLong(ExtentSet::extents).sum() > ALL_EXTENTS_MAX;
        int extentsMax = crowded ? Math.clamp(ALL_EXTENTS_MAX / missing.size(), 2, EXTENTS_MAX) : EXTENTS_MAX;
        // Rounding stops a device's repair for a whole verification, so devices that are in do not pay for what absent ones miss.
        boolean sparesPresent = crowded
                && missing.keySet().stream().filter(map()::isIn).mapToLong(copy -> missing.get(copy).extents()).sum() <= EXTENTS_MAX;
        for (var entry : List.copyOf(missing.entrySet())) {
            var blocks = entry.getValue();
            if (blocks.extents() > extentsMax && !(sparesPresent && map().isIn(entry.getKey())) && draft.hasRoom()) {
                long first = blocks.within(0, blocks.end(), 1).getFirst().start();
                var gaps = heldElsewhere(entry.getKey(), List.of(new Extent(first, blocks.end() - first)));
                // The smaller half of the gaps is filled.
                gaps.sort((a, b) -> Long.compare(a.count(), b.count()));
                if (gaps.size() > extentsMax / 2) {
                    markOutdated(draft, entry.getKey().device());
                    var filled = gaps.subList(0, Math.min(EXTENTS_MAX, gaps.size() / 2));
                    change(draft, ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(entry.getKey(), filled)));
                }
            }
        }
    }

    void change(DecisionDraft draft, VolumeDevice next) {
        change(draft, ChunkMapDelta.newBuilder().addDevices(next));
    }

    /// To be called before blocks become missing on a device that may well have them. See [dev.cairn.replication.map.OverwriteRule].
    void markOutdated(DecisionDraft draft, int deviceNr) {
        var device = map().device(deviceNr);
        if (ChunkMap.isOwned(device) && device.getOutdated() != VolumeDevice.Outdated.NOTICED) {
            change(draft, DeviceTransitions.markOutdated(device));
        }
    }

    // ---- barriers

    /// A mount that is given up counts until it is gone, because it may write until then. A reader has no writes.
    long settledVersion() {
        return state.writers().keySet().stream().mapToLong(this::settledBy).min().orElse(map().version());
    }

    /// A write does not depend on generations, so a mount need not have heard of those.
    private long settledBy(long rid) {
        long version = settled.getOrDefault(rid, 0L);
        return version >= state.mapChanges.significantVersion() ? map().version() : version;
    }

    /// A mount that has just registered has made no call yet.
    public void joined(long rid) {
        settled.put(rid, map().version());
    }

    /// The mounts that keep the current version from being settled.
    Set<Long> lagging() {
        return state.writers().keySet().stream().filter(rid -> settledBy(rid) < map().version())
                .collect(Collectors.toCollection(HashSet::new));
    }

    /// From this version on, no mount writes to the blocks that the copy misses now.
    long missingSince(Copy copy) {
        return Math.max(termVersion, grownIn.getOrDefault(copy, 0L));
    }

    /// From this version on, neither the copy's missing set nor its device has changed.
    long unchangedSince(Copy copy) {
        return Math.max(Math.max(missingSince(copy), shrunkIn.getOrDefault(copy, 0L)), map().device(copy.device()).getSinceVersion());
    }

    /// Whether the places of dropped copies may be used again: no mount writes to them any more, or trusts what it reads there.
    boolean placesAreFree() {
        var users = gatedVersion >= droppedIn ? state.writers() : state.mounts();
        return users.keySet().stream().allMatch(rid -> settledBy(rid) >= droppedIn);
    }

    /// The version of the last drop if only readers have yet to hear of it, or else 0.
    long dropThatReadersLack() {
        return !placesAreFree() && settledVersion() >= droppedIn ? droppedIn : 0;
    }

    void gated(long version) {
        gatedVersion = version;
    }
}
