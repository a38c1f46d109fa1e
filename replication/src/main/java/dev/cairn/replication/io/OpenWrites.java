package dev.cairn.replication.io;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.WriteReport;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/// The account of a mount's writes from their end until they are settled. A part of [MountChunks].
///
///     written --[flush begins]--> sealed --[flushed on every copy]--> forgotten
///                                    '--[flushed on some]--> reported --[the server has answered]--> forgotten
///
/// A write counts on a copy only if the same opening of its device has acknowledged the write and a later flush.
final class OpenWrites {
    /// Writes of one map version that the same copies have taken.
    static final class Batch {
        private final Key key;
        final Role space;
        final long version;
        final ExtentSet blocks = new ExtentSet();
        /// The copies that may still have the writes.
        final List<Target> holders;
        final Set<Integer> flushedDevices = new HashSet<>();
        /// Some copy of the chunk is no holder.
        boolean partial;
        /// Not 0 once it waits for the server.
        long reportNr;
        boolean resolved;

        private Batch(Key key) {
            this.key = key;
            space = key.holders.getFirst().copy().space();
            version = key.version;
            holders = new ArrayList<>(key.holders);
            partial = key.partial;
            if (key.durable) {
                holders.forEach(holder -> flushedDevices.add(holder.device().getNr()));
            }
        }

        boolean isHeldBy(Copy copy) {
            return holders.stream().anyMatch(holder -> holder.copy().equals(copy));
        }

        private boolean isFlushed(Target holder) {
            return flushedDevices.contains(holder.device().getNr());
        }
    }

    private record Key(long version, List<Target> holders, boolean partial, boolean durable) {}

    private final List<Batch> batches = new ArrayList<>();
    private final Map<Key, Batch> unsealed = new HashMap<>();
    private final List<Batch> partial = new ArrayList<>();
    /// The unsealed batch of the last write, or null. Most writes belong to it, and need no hash of their key.
    private Batch latest;
    private long lastReportNr;
    private boolean lost;

    /// @param version that is not settled before the write is
    void add(Route route, long version, List<Target> holders, boolean durable, ChunkMap map) {
        var key = new Key(version, holders, !route.complete() || holders.size() < route.targets().size(), durable);
        var batch = latest != null && latest.key.equals(key) ? latest : unsealed.get(key);
        if (batch == null) {
            batch = new Batch(key);
            batches.add(batch);
            unsealed.put(key, batch);
            if (batch.partial) {
                partial.add(batch);
            }
        }
        latest = batch;
        batch.blocks.include(route.blocks());
        if (route.version() != map.version()) {
            follow(batch, map);
        }
    }

    /// The copy's missing set, and the blocks of the batches that have left it behind, although the map may not say so yet.
    List<ExtentSet> lacking(Copy copy, ChunkMap map) {
        var missing = map.missing(copy);
        if (partial.isEmpty()) {
            return missing == null ? List.of() : List.of(missing);
        }
        var sets = new ArrayList<ExtentSet>();
        if (missing != null) {
            sets.add(missing);
        }
        for (var batch : partial) {
            if (batch.space == copy.space() && !batch.isHeldBy(copy)) {
                sets.add(batch.blocks);
            }
        }
        return sets;
    }

    /// The version that a write of this route holds back. A write that skips a copy only because of an earlier batch is as old as that
    /// batch: the copy may have been repaired already, and the server would otherwise drop the copy that this write goes to.
    long versionOf(Route route, ChunkMap map) {
        long version = route.version();
        if (route.complete()) {
            return version;
        }
        var chunk = map.chunkAt(route.space(), route.blocks().start());
        for (var batch : partial) {
            if (chunk != null && batch.space == route.space() && batch.blocks.overlaps(route.blocks())
                    && chunk.copies().stream().anyMatch(copy -> !batch.isHeldBy(copy) && !map.missesAny(copy, route.blocks()))) {
                version = Math.min(version, batch.version);
            }
        }
        return version;
    }

    /// Whether a write that has returned is on too few copies now.
    boolean isLost() {
        return lost;
    }

    /// A device that was opened anew has lost what was not flushed.
    void follow(ChunkMap map) {
        batches.forEach(batch -> follow(batch, map));
    }

    private void follow(Batch batch, ChunkMap map) {
        for (var holder : List.copyOf(batch.holders)) {
            var device = map.device(holder.device().getNr());
            if (!batch.isFlushed(holder) && (device == null || device.getOpening() != holder.device().getOpening())) {
                drop(batch, holder);
            }
        }
    }

    private void drop(Batch batch, Target holder) {
        batch.holders.remove(holder);
        lost |= !Target.areDecodable(batch.holders);
        if (!batch.partial) {
            batch.partial = true;
            partial.add(batch);
        }
    }

    boolean hasUnflushed(Role space) {
        return !batches.isEmpty() && batches.stream().anyMatch(batch -> batch.space == space && !batch.resolved);
    }

    /// Returns the batches that a flush of the space has to cover.
    List<Batch> seal(Role space) {
        latest = null;
        unsealed.values().removeIf(batch -> batch.space == space);
        return batches.stream().filter(batch -> batch.space == space && !batch.resolved).toList();
    }

    /// The devices that have writes of these batches in their caches.
    Set<Integer> unflushedDevices(List<Batch> which) {
        var devices = new TreeSet<Integer>();
        for (var batch : which) {
            batch.holders.stream().filter(holder -> !batch.isFlushed(holder)).forEach(holder -> devices.add(holder.device().getNr()));
        }
        return devices;
    }

    /// A flush that began after these batches were sealed has been answered.
    void flushed(List<Batch> sealed, int deviceNr, long opening, boolean succeeded) {
        for (var batch : sealed) {
            for (var holder : List.copyOf(batch.holders)) {
                if (holder.device().getNr() == deviceNr && holder.device().getOpening() == opening && !batch.isFlushed(holder)) {
                    if (succeeded) {
                        batch.flushedDevices.add(deviceNr);
                    } else {
                        drop(batch, holder);
                    }
                }
            }
        }
    }

    /// Ends the batches that are durable somewhere, and unflushed only on devices that are out.
    ///
    /// @return the others
    List<Batch> resolve(List<Batch> sealed, ChunkMap map) {
        for (var batch : sealed) {
            var unflushed = batch.holders.stream().filter(holder -> !batch.isFlushed(holder)).toList();
            if (!batch.resolved && unflushed.stream().noneMatch(holder -> map.isIn(holder.copy()))
                    && (unflushed.isEmpty() || isDurable(batch, map))) {
                unflushed.forEach(holder -> drop(batch, holder));
                batch.resolved = true;
                if (batch.partial) {
                    batch.reportNr = ++lastReportNr;
                } else {
                    batches.remove(batch);
                }
            }
        }
        return sealed.stream().filter(batch -> !batch.resolved).toList();
    }

    /// A flushed copy may have been dropped since, or may lack a later append. Then the batch has to wait for the one that is out.
    private boolean isDurable(Batch batch, ChunkMap map) {
        var durable = new HashMap<Copy, List<Extent>>();
        for (var copy : batch.holders.stream().filter(batch::isFlushed).map(Target::copy).toList()) {
            var held = new ExtentSet();
            batch.blocks.toList().stream().flatMap(extent -> map.chunks(batch.space, extent).stream())
                    .filter(chunk -> chunk.copies().contains(copy)).forEach(chunk -> held.add(chunk.blocks()));
            for (var set : lacking(copy, map)) {
                batch.blocks.forEach((start, count) -> set.within(start, start + count, Integer.MAX_VALUE).forEach(held::exclude));
            }
            durable.put(copy, held.toList());
        }
        return ChunkMap.decodable(durable.keySet(), durable::get).blocks() == batch.blocks.blocks();
    }

    /// All that the server has not answered yet, in the order of their numbers.
    List<WriteReport> reports() {
        return partial.stream().filter(batch -> batch.reportNr != 0).sorted((a, b) -> Long.compare(a.reportNr, b.reportNr))
                .map(batch -> WriteReport.newBuilder().setNr(batch.reportNr).addAllBlocks(Extent.messages(batch.blocks.toList()))
                        .addAllHolders(Copy.messages(batch.holders.stream().map(Target::copy).toList())).build()).toList();
    }

    void reported(long throughNr) {
        batches.removeIf(batch -> batch.reportNr != 0 && batch.reportNr <= throughNr);
        partial.removeIf(batch -> batch.reportNr != 0 && batch.reportNr <= throughNr);
    }

    long oldestVersion() {
        return batches.stream().mapToLong(batch -> batch.version).min().orElse(Long.MAX_VALUE);
    }
}
