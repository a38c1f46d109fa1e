package dev.cairn.maintenance.repair;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.BlockCache;
import dev.cairn.transaction.run.RunScrub;
import dev.cairn.transaction.run.RunSet;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import java.util.stream.Stream;

/// Reads the runs of a volume and of its snapshots through one cache, and finds their damaged blocks.
public final class StoredRuns {
    private static final long CACHE_BYTES = Math.min(64 << 20, Runtime.getRuntime().maxMemory() / 8);

    private final BlockCache cache;
    private Findings copies = Findings.GOOD;

    public StoredRuns(BlockDevice metadata, long fsid) {
        cache = new BlockCache(metadata, fsid, CACHE_BYTES, new SimpleMeterRegistry(), Tags.empty());
    }

    /// They go on past damaged blocks.
    public CommittedItems items(Manifest manifest) {
        return new CommittedItems(RunSet.of(manifest), cache).salvaging();
    }

    CommittedItems items(RunRef run) {
        return items(Manifest.newBuilder().addRuns(run).build());
    }

    /// Verifies every copy of every block of the volume's runs and of its snapshots' runs, each once.
    ///
    /// @param most     it stops at so many damaged blocks
    /// @param progress hears how many blocks have been read
    public List<RunScrub.Verified> damagedBlocks(ServerState state, int most, LongConsumer progress) {
        var longest = new TreeMap<Long, RunRef>();
        Stream.concat(Stream.of(state.manifest()), state.snapshots().all().map(info -> state.snapshots().manifest(info.getNr())))
                .flatMap(manifest -> manifest.getRunsList().stream())
                .forEach(run -> longest.merge(run.getRunId(), run, (a, b) -> a.getTrimmedBlocks() <= b.getTrimmedBlocks() ? a : b));
        var damaged = new ArrayList<RunScrub.Verified>();
        long count = 0;
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment buffer = arena.allocate(RunScrub.BLOCK_BYTES, Sizes.BLOCK_BYTES);
            for (RunRef run : longest.values()) {
                RunScrub scrub = items(run).scrub();
                for (var block = scrub.verifyNext(0, 0, buffer); block != null && damaged.size() < most;
                        block = scrub.verifyNext(block.run(), block.ordinal() + 1, buffer)) {
                    if (block.damage() != null) {
                        damaged.add(block);
                    }
                    copies = copies.and(block.copies());
                    progress.accept(++count);
                }
            }
        }
        return damaged;
    }

    /// What [#damagedBlocks] has found in the copies of the blocks that are sound.
    public List<String> copyNotes() {
        var notes = new ArrayList<String>();
        if (copies.healedBlocks() > 0) {
            notes.add("%d metadata blocks are bad in one copy and good in another; 'cairn scrub start DIR' rewrites the bad copies"
                    .formatted(copies.healedBlocks()));
        }
        if (copies.awayBlocks() > 0) {
            notes.add("%d metadata blocks have a copy on a device that is out, which was not checked".formatted(copies.awayBlocks()));
        }
        return notes;
    }

    /// Those of the blocks that a manifest uses.
    public static List<RunScrub.Verified> usedBy(Manifest manifest, List<RunScrub.Verified> blocks) {
        return blocks.stream().filter(block -> manifest.getRunsList().stream().anyMatch(run -> has(run, block))).toList();
    }

    static boolean has(RunRef run, RunScrub.Verified block) {
        return run.getRunId() == block.run() && run.getTrimmedBlocks() <= block.ordinal();
    }

    /// A sentence for each snapshot that has damaged blocks or lost items.
    public List<String> snapshotLosses(ServerState state, List<RunScrub.Verified> damaged) {
        var notes = new ArrayList<String>();
        state.snapshots().all().forEach(info -> {
            Manifest manifest = state.snapshots().manifest(info.getNr());
            List<RunRef> runs = manifest.getRunsList().stream()
                    .filter(run -> run.getLostItems() > 0 || damaged.stream().anyMatch(block -> has(run, block))).toList();
            if (!runs.isEmpty()) {
                int blocks = usedBy(manifest, damaged).size();
                String what = blocks == 0 ? "was made of a damaged volume" : "has %d damaged metadata blocks".formatted(blocks);
                notes.add("snapshot %s %s: %s".formatted(info.getName(), what, losses(items(manifest), runs)));
            }
        });
        return notes;
    }

    private static String losses(CommittedItems items, List<RunRef> runs) {
        long files = 0;
        boolean hasGap = false;
        Key done = Key.MIN;
        Key lastLost = Key.MIN;
        for (RunRef run : runs.stream().sorted(Comparator.comparing(StoredRuns::firstKey)).toList()) {
            Key first = Collections.max(List.of(done, firstKey(run)));
            done = Collections.max(List.of(done, Key.of(run.getLastKey().toByteArray())));
            Cursor all = items.scan(first, done).withLost();
            while (all.next()) {
                hasGap |= all.gapBefore();
                Key key = all.key();
                if (all.lost() && (key.zone() == Keys.ZONE_FS || key.zone() == Keys.ZONE_CHECKSUMS)) {
                    files += key.zone() != lastLost.zone() || key.first() != lastLost.first() ? 1 : 0;
                    lastLost = key;
                }
            }
            hasGap |= all.gapBefore();
        }
        if (hasGap) {
            return "an unknown number of its files give EIO";
        }
        return files == 0 ? "none of its files is affected" : "up to %d of its files give EIO".formatted(files);
    }

    private static Key firstKey(RunRef run) {
        return Key.of(run.getFirstKey().toByteArray());
    }
}
