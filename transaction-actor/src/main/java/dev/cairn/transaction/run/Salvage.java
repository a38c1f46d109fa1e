package dev.cairn.transaction.run;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.MetadataBlock;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.function.LongPredicate;

/// Makes a substitute for a damaged block of a run from the run's other blocks. The run must be live: the blocks of a run that has
/// been merged away look damaged too. Every method waits for the device, and fails when the whole device does.
///
/// | damaged | substitute |
/// | --- | --- |
/// | filter | one that excludes nothing |
/// | index | the first keys of the data blocks |
/// | items | their entries in the [Summary], and a gap wherever the summary is damaged or missing too |
final class Salvage {
    /// Bounds the memory of a rebuilt index. Beyond so many, its substitutes are gaps.
    private static final int DAMAGED_BLOCKS_MAX = 32;

    private final BlockDevice meta;
    private final long fsid;
    private final Run run;
    private RunIndex index;
    private LongPredicate filter;

    /// @param index null when the caller has none
    Salvage(BlockDevice meta, long fsid, Run run, RunIndex index) {
        this.index = index;
        this.meta = meta;
        this.fsid = fsid;
        this.run = run;
    }

    /// Reads every copy of a block, past all caches. A read that fails twice, although the device answers in between, counts as damage.
    Decoded read(int ordinal) throws DeviceException {
        MemorySegment buffer = IoBuffers.take();
        try {
            MemorySegment block = IoBuffers.block(buffer, 0);
            if (readError(ordinal, block) != null) {
                meta.probe(run.address(ordinal) * RunFormat.BLOCK_BYTES, block);
                String error = readError(ordinal, block);
                if (error != null) {
                    return new Decoded.Damaged(error);
                }
            }
            return RunBlocks.decode(fsid, run, ordinal, block);
        } finally {
            IoBuffers.giveBack(buffer);
        }
    }

    private String readError(int ordinal, MemorySegment block) throws DeviceException {
        try {
            RunBlocks.readEveryCopy(meta, fsid, run, ordinal, block);
            return null;
        } catch (DeviceException e) {
            if (!e.isOfMedium()) {
                throw e;
            }
            return e.getMessage();
        }
    }

    /// @param ordinal of a block of items or of the filter, or of the first block of the index
    Decoded substitute(int ordinal) throws DeviceException {
        MetadataBlock.Kind kind = run.kind(ordinal);
        return kind == MetadataBlock.Kind.ITEMS ? items(ordinal) : kind == MetadataBlock.Kind.INDEX ? index() : filterBlock(ordinal);
    }

    private BloomBlock filterBlock(int ordinal) throws DeviceException {
        return read(ordinal) instanceof BloomBlock sound ? sound : BloomBlock.EXCLUDES_NOTHING;
    }

    private RunIndex index() throws DeviceException {
        if (index == null) {
            byte[][] payloads = new byte[run.indexBlocks][];
            for (int i = 0; i < payloads.length; i++) {
                payloads[i] = read(run.indexOrdinal() + i) instanceof Decoded.Payload(byte[] raw) ? raw : new byte[0];
            }
            index = RunIndex.decode(payloads, run.dataBlocks) instanceof RunIndex stored ? stored : rebuiltIndex();
        }
        return index;
    }

    /// A damaged block begins right behind the last sound one. Of several in a row, the last one so gets all their keys.
    private RunIndex rebuiltIndex() throws DeviceException {
        byte[] keys = new byte[run.dataBlocks * Key.BYTES];
        List<Integer> damaged = new ArrayList<>();
        Key lastSound = null;
        for (int ordinal = run.trimmed; ordinal < run.dataBlocks; ordinal++) {
            Key first = lastSound == null ? Key.MIN : lastSound.next();
            if (read(ordinal) instanceof ItemBlock block) {
                first = block.key(0);
                lastSound = block.key(block.count() - 1);
            } else {
                damaged.add(ordinal);
            }
            first.write(MemorySegment.ofArray(keys), (long) ordinal * Key.BYTES);
        }
        RunIndex rebuilt = new RunIndex(keys, new HashMap<>());
        for (int ordinal : damaged) {
            rebuilt.substitutes.put(ordinal, fromSummary(rebuilt, ordinal, damaged.size() <= DAMAGED_BLOCKS_MAX ? run.summaryBlocks : 0));
        }
        return rebuilt;
    }

    /// Null unless the index has been rebuilt, and this block could not be read then. A walk must not read such a block itself.
    ItemBlock substituteOfIndex(int ordinal) {
        return index == null ? null : index.substitute(ordinal);
    }

    ItemBlock items(int ordinal) throws DeviceException {
        if (read(ordinal) instanceof ItemBlock sound) {
            return sound;
        }
        RunIndex borders = run.dataBlocks == 1 ? null : index();
        ItemBlock known = substituteOfIndex(ordinal);
        return known != null ? known : fromSummary(borders, ordinal, run.summaryBlocks);
    }

    private ItemBlock fromSummary(RunIndex borders, int ordinal, int summaryBlocks) throws DeviceException {
        Key first = borders == null ? run.firstKey : borders.firstKey(ordinal);
        Key end = ordinal + 1 == run.dataBlocks ? null : borders.firstKey(ordinal + 1);
        Range range = new Range(first.compareTo(run.firstKey) < 0 ? run.firstKey : first, end, run.ref.getMaxSeq());
        for (int at = run.summaryOrdinal(); at < run.summaryOrdinal() + summaryBlocks && !range.isPassed(); at++) {
            List<Item> entries = read(at) instanceof Decoded.Payload(byte[] raw) ? Summary.decode(raw, range.seq) : null;
            if (entries == null) {
                range.beginGap();
            } else {
                entries.forEach(range::add);
            }
        }
        if (!range.isPassed() && !run.lastKey.equals(range.lastSeen)) {
            range.beginGap();
            range.add(new Item(run.lastKey, range.seq | RunFormat.LOST, null));
        }
        boolean hasGap = range.items.stream().anyMatch(item -> (item.seq() & RunFormat.GAP) != 0);
        return ItemBlock.of(range.items, hasGap ? filter() : null);
    }

    private LongPredicate filter() throws DeviceException {
        if (filter == null && run.bloomBlocks > 0) {
            BloomBlock[] blocks = new BloomBlock[run.bloomBlocks];
            for (int i = 0; i < blocks.length; i++) {
                blocks[i] = filterBlock(run.dataBlocks + run.indexBlocks + i);
            }
            filter = hash -> blocks[RunFormat.bloomBlockOf(hash, blocks.length)].mayContain(hash);
        }
        return filter;
    }

    /// Collects the items of one block's keys from all items and gaps of its run, which arrive in order.
    private static final class Range {
        final List<Item> items = new ArrayList<>();
        final long seq;
        private final Key first;
        /// The first key of the next block; null in the last block.
        private final Key end;
        Key lastSeen;
        private boolean beginsInGap;

        Range(Key first, Key end, long seq) {
            this.first = first;
            this.end = end;
            this.seq = seq;
        }

        boolean isPassed() {
            return lastSeen != null && !isBeforeEnd(lastSeen);
        }

        private boolean isBeforeEnd(Key key) {
            return end == null || key.compareTo(end) < 0;
        }

        void beginGap() {
            if (items.isEmpty()) {
                beginsInGap = true;
            } else {
                Item last = items.removeLast();
                items.add(new Item(last.key(), last.seq() | RunFormat.GAP, last.value()));
            }
        }

        void add(Item item) {
            lastSeen = item.key();
            int order = item.key().compareTo(first);
            if (order > 0 && beginsInGap && isBeforeEnd(first)) {
                items.add(new Item(first, seq | RunFormat.MARKS, null));
            }
            beginsInGap = order < 0 && (item.seq() & RunFormat.GAP) != 0;
            if (order >= 0 && isBeforeEnd(item.key())) {
                items.add(item);
            }
        }
    }
}
