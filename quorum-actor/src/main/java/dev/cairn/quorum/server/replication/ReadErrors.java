package dev.cairn.quorum.server.replication;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;

/// The places at which copy jobs could not read a source. Each read there may stop a disk for minutes, so repair goes round them and
/// returns last. Soft state: a new server finds them again.
final class ReadErrors {
    /// A bad block is read again after this time, and after four times as long each further time.
    private static final Duration REST_MIN = Duration.ofMinutes(1);
    private static final Duration REST_MAX = Duration.ofDays(1);
    /// Several commits. A block that is in a share so long after its last write holds nothing.
    private static final Duration UNUSED_AFTER = Duration.ofSeconds(30);

    /// Repair takes up a phase only when the earlier ones offer no job.
    enum Phase { SOUND_COPIES, AROUND_ERRORS, BLOCK_BY_BLOCK }

    /// Blocks that the target misses, and that no device which is in can read.
    record Stuck(Copy source, Copy target, Extent blocks) {}

    private static final class Source {
        /// The blocks of all reads that have failed.
        final ExtentSet suspect = new ExtentSet();
        /// Those that have failed on their own, and those of them that are not read before `retryAtNanos`.
        final ExtentSet bad = new ExtentSet();
        ExtentSet resting = new ExtentSet();
        long opening;
        long grownAtNanos;
        long retryAtNanos;
        long restNanos;
    }

    private final ServerState state;
    private final Map<Copy, Source> sources = new TreeMap<>();

    ReadErrors(ServerState state) {
        this.state = state;
    }

    List<Phase> phases() {
        return sources.isEmpty() ? List.of(Phase.SOUND_COPIES) : List.of(Phase.values());
    }

    /// @param alone the job has read one block or sector at a time
    /// @return whether the error is news
    boolean add(Copy copy, Extent blocks, boolean alone, long nowNanos) {
        var source = sources.computeIfAbsent(copy, _ -> new Source());
        boolean known = source.suspect.contains(blocks);
        source.opening = state.chunks().device(copy.device()).getOpening();
        source.suspect.include(blocks);
        if (known && (alone || blocks.count() == 1)) {
            if (source.resting.isEmpty()) {
                source.restNanos = Math.clamp(4 * source.restNanos, REST_MIN.toNanos(), REST_MAX.toNanos());
                source.retryAtNanos = nowNanos + source.restNanos;
            }
            source.grownAtNanos = source.bad.contains(blocks) ? source.grownAtNanos : nowNanos;
            source.bad.include(blocks);
            source.resting.include(blocks);
        }
        return !known;
    }

    boolean areKnownIn(Role space, List<Extent> blocks) {
        return sources.entrySet().stream()
                .anyMatch(source -> source.getKey().space() == space && blocks.stream().anyMatch(source.getValue().suspect::overlaps));
    }

    /// The blocks have been written, copied or freed.
    void forget(Role space, Extent blocks) {
        sources.forEach((copy, source) -> {
            if (copy.space() == space) {
                List.of(source.suspect, source.bad, source.resting).forEach(set -> set.exclude(blocks));
            }
        });
    }

    void tick(long nowNanos) {
        sources.entrySet().removeIf(entry -> {
            var device = state.chunks().device(entry.getKey().device());
            return device == null || device.getOpening() != entry.getValue().opening || entry.getValue().suspect.isEmpty();
        });
        sources.values().stream().filter(one -> nowNanos - one.retryAtNanos >= 0).forEach(one -> one.resting = new ExtentSet());
    }

    /// Those of the blocks that a job of this phase can make for the target from the copies.
    ExtentSet readable(Copy target, List<Copy> copies, Extent blocks, Phase phase) {
        return held(target, copies, blocks, source -> switch (phase) {
            case SOUND_COPIES -> new ExtentSet(List.of(blocks));
            case AROUND_ERRORS -> source.suspect;
            case BLOCK_BY_BLOCK -> source.resting;
        });
    }

    private ExtentSet held(Copy target, List<Copy> copies, Extent blocks, Function<Source, ExtentSet> avoided) {
        // A job among gaps asks this for a thousand extents.
        var sound = new ArrayList<>(copies);
        sound.removeIf(copy -> sources.containsKey(copy) || state.chunks().missesAny(copy, blocks));
        if (Copy.areDecodable(sound)) {
            return new ExtentSet(List.of(blocks));
        }
        Function<Copy, List<Extent>> given = copy -> state.chunks().held(copy, blocks).stream()
                .flatMap(held -> sources.containsKey(copy) ? avoided.apply(sources.get(copy)).outside(held).stream() : Stream.of(held))
                .toList();
        var all = ChunkMap.decodable(copies, given);
        copies.stream().filter(copy -> copy.isFragment() && copy.hasSameBytesAs(target))
                .forEach(twin -> given.apply(twin).forEach(all::include));
        return all;
    }

    List<Stuck> stuck() {
        var stuck = new ArrayList<Stuck>();
        sources.forEach((copy, source) -> source.bad.toList().stream().flatMap(bad -> state.chunks().chunks(copy.space(), bad).stream())
                .forEach(part -> addStuck(copy, part, stuck)));
        return stuck;
    }

    private void addStuck(Copy source, Chunk part, List<Stuck> stuck) {
        var map = state.chunks();
        var in = part.copies().stream().filter(map::isIn).toList();
        for (var target : part.staying()) {
            if (in.contains(source) && in.contains(target) && map.missesAny(target, part.blocks())) {
                held(target, in, part.blocks(), one -> one.bad).outside(part.blocks()).stream()
                        .flatMap(blocks -> map.missing().get(target).within(blocks.start(), blocks.end(), Integer.MAX_VALUE).stream())
                        .forEach(missing -> stuck.add(new Stuck(source, target, missing)));
            }
        }
    }

    /// The stuck blocks by one of their copies.
    Map<Copy, ExtentSet> stuckBy(Function<Stuck, Copy> key) {
        var sets = new TreeMap<Copy, ExtentSet>();
        stuck().forEach(one -> sets.computeIfAbsent(key.apply(one), _ -> new ExtentSet()).include(one.blocks));
        return sets;
    }

    /// The stuck blocks that no file has. Those of a deleted file stay in a mount's share, and would keep repair from ending.
    List<Stuck> unused(long nowNanos) {
        var pools = state.pools();
        return stuck().stream().filter(one -> nowNanos - sources.get(one.source).grownAtNanos > UNUSED_AFTER.toNanos())
                .flatMap(one -> pools.holders().stream()
                        .map(holder -> one.source.space() == Role.DATA ? pools.dataShare(holder) : pools.metadataShare(holder))
                        .flatMap(share -> share.within(one.blocks.start(), one.blocks.end(), Integer.MAX_VALUE).stream())
                        .map(blocks -> new Stuck(one.source, one.target, blocks))).toList();
    }
}
