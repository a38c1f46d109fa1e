package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.MetadataBlock;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Reads what [DeviceLog] has written. It takes each sector from whichever copy has it, and of all generations the one that reaches
/// furthest.
///
/// **Torn or damaged?** Every sector, and the mark, names an event that was durable before it was written. If the journal cannot be
/// read up to the highest of them, it is damaged. Whatever is incomplete beyond that was cut off by a crash, and nobody has heard of it.
public final class LogScan {
    private static final Logger LOG = LoggerFactory.getLogger(LogScan.class);

    /// A generation, up to its first incomplete record.
    ///
    /// @param eventNr where it ends
    /// @param written when its last record was written
    public record Generation(List<BlockPair> blocks, ByteString image, List<ByteString> records, long eventNr, Instant written,
            List<BadCopy> badCopies) {}

    /// A sector of which only the other copy is sound.
    record BadCopy(long block, LogSector sector) {}

    private final BlockDevice device;
    private final long fsid;
    private final MemorySegment buffer = Arena.ofAuto().allocate(MetadataBlock.BYTES, LogSector.BYTES);
    private final List<Generation> generations = new ArrayList<>();
    private boolean keepsContents = true;
    private long durableEventNr;

    private LogScan(BlockDevice device, long fsid) {
        this.device = device;
        this.fsid = fsid;
    }

    /// Writes nothing. A sector that the device cannot read counts as a bad copy.
    public static LogScan of(BlockDevice metadata, BlockDevice data, long fsid) throws DeviceException {
        long mark = JournalNotes.readMark(metadata, fsid);
        var heads = new LinkedHashSet<>(JournalNotes.readAnchor(metadata, fsid));
        heads.addAll(JournalNotes.readAnchor(data, fsid));
        return from(metadata, fsid, heads, mark);
    }

    /// Whether any sector of the journal is in these blocks.
    static boolean isUsed(BlockDevice device, long fsid, BlockPair pair) {
        var scan = new LogScan(device, fsid);
        return pair.copies().stream().anyMatch(block -> scan.read(block).stream().anyMatch(Optional::isPresent));
    }

    static LogScan from(BlockDevice device, long fsid, Collection<BlockPair> heads, long mark) {
        var scan = new LogScan(device, fsid);
        scan.durableEventNr = mark;
        return scan.followAll(heads);
    }

    /// Its generations lack their images and records, for which a running server has no heap.
    static LogScan withoutContents(BlockDevice device, long fsid, Collection<BlockPair> heads) {
        var scan = new LogScan(device, fsid);
        scan.keepsContents = false;
        return scan.followAll(heads);
    }

    private LogScan followAll(Collection<BlockPair> heads) {
        for (var head : heads) {
            // A block that has kept its former contents shows another generation than its twin.
            var seen = new LinkedHashSet<Long>();
            head.copies().forEach(block -> read(block).forEach(sector -> sector.map(LogSector::generation).ifPresent(seen::add)));
            seen.forEach(generation -> follow(head, generation));
        }
        return this;
    }

    /// For a volume whose devices say nothing of the journal.
    public static LogScan nothing() {
        return new LogScan(null, 0);
    }

    /// Empty if no image is complete.
    public Optional<Generation> newest() {
        return generations.stream().max(Comparator.comparingLong(Generation::eventNr));
    }

    /// The journal is known to have been durable up to this event.
    public long durableEventNr() {
        return durableEventNr;
    }

    /// Writes the bad copies of the newest generation again, and makes all of it durable. After a kill its last record may still be
    /// in a cache, and after a power cut in one copy only.
    ///
    /// @return the blocks that had a bad copy
    public SortedSet<Long> mend() throws DeviceException {
        var blocks = new TreeSet<Long>();
        var sector = buffer.asSlice(0, LogSector.BYTES);
        for (var bad : newest().map(Generation::badCopies).orElse(List.of())) {
            bad.sector.encode(fsid, sector.asByteBuffer());
            device.write(bad.block * MetadataBlock.BYTES + (long) (bad.sector.index() % LogSector.PER_BLOCK) * LogSector.BYTES, sector);
            blocks.add(bad.block);
        }
        device.flush();
        return blocks;
    }

    private void follow(BlockPair head, long generation) {
        var reading = new Reading(head);
        // It goes on behind a gap: only later sectors can show that the gap is damage.
        for (int nr = 0; nr < reading.blocks.size(); nr++) {
            var pair = reading.blocks.get(nr);
            var first = read(pair.first());
            var second = read(pair.second());
            for (int i = 0; i < LogSector.PER_BLOCK; i++) {
                int index = nr * LogSector.PER_BLOCK + i;
                reading.add(pair, first.get(i).filter(sector -> sector.generation() == generation && sector.index() == index),
                        second.get(i).filter(sector -> sector.generation() == generation && sector.index() == index));
            }
            reading.extendTable();
        }
        durableEventNr = Math.max(durableEventNr, reading.durableEventNr);
        reading.result().ifPresent(generations::add);
    }

    private List<Optional<LogSector>> read(long block) {
        boolean whole = tryRead(block * MetadataBlock.BYTES, buffer);
        var sectors = new ArrayList<Optional<LogSector>>();
        for (long at = 0; at < MetadataBlock.BYTES; at += LogSector.BYTES) {
            var bytes = buffer.asSlice(at, LogSector.BYTES);
            boolean readable = whole || tryRead(block * MetadataBlock.BYTES + at, bytes);
            sectors.add(readable ? LogSector.decode(fsid, bytes.asByteBuffer()) : Optional.empty());
        }
        return sectors;
    }

    private boolean tryRead(long byteOffset, MemorySegment into) {
        try {
            // After a failed flush the page cache may have a generation that the device lacks.
            device.readUncached(byteOffset, into);
            return true;
        } catch (DeviceException e) {
            if (into.byteSize() == MetadataBlock.BYTES) {
                LOG.warn("a block of the journal cannot be read: {}", e.getMessage());
            }
            return false;
        }
    }

    /// Puts the sectors of one generation together.
    private final class Reading {
        final List<BlockPair> blocks = new ArrayList<>();
        long durableEventNr;
        private final List<ByteString> records = new ArrayList<>();
        private final List<BadCopy> badCopies = new ArrayList<>();
        private ByteString partial = ByteString.EMPTY;
        private LogSector last;
        private boolean hasTable;
        private boolean ended;

        Reading(BlockPair head) {
            blocks.add(head);
        }

        void add(BlockPair pair, Optional<LogSector> first, Optional<LogSector> second) {
            if (first.isEmpty() && second.isEmpty()) {
                ended = true;
                return;
            }
            var sector = first.or(() -> second).orElseThrow();
            durableEventNr = Math.max(durableEventNr, sector.durableEventNr());
            if (ended) {
                return;
            }
            if (first.isEmpty() || second.isEmpty()) {
                badCopies.add(new BadCopy(first.isEmpty() ? pair.first() : pair.second(), sector));
            }
            if (keepsContents || (records.isEmpty() && !hasTable)) {
                partial = partial.concat(sector.payload());
            }
            if (sector.endsRecord()) {
                records.add(partial);
                partial = ByteString.EMPTY;
                last = sector;
            }
        }

        /// Takes the pairs that the first record has shown so far.
        void extendTable() {
            var start = records.isEmpty() ? partial : records.getFirst();
            int count = start.size() < Integer.BYTES ? 0 : start.substring(0, Integer.BYTES).asReadOnlyByteBuffer().getInt();
            while (blocks.size() < count && tableBytes() + BlockPair.BYTES <= start.size()) {
                blocks.add(BlockPair.get(start.substring(tableBytes(), tableBytes() + BlockPair.BYTES).asReadOnlyByteBuffer()));
            }
            hasTable = count > 0 && blocks.size() >= count;
        }

        private int tableBytes() {
            return Integer.BYTES + blocks.size() * BlockPair.BYTES;
        }

        Optional<Generation> result() {
            if (records.isEmpty() || records.getFirst().size() < tableBytes()) {
                return Optional.empty();
            }
            return Optional.of(new Generation(blocks, records.getFirst().substring(tableBytes()), records.subList(1, records.size()),
                    last.eventNr(), Instant.ofEpochMilli(last.unixMillis()), badCopies));
        }
    }
}
