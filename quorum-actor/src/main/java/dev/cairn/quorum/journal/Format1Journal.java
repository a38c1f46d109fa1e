package dev.cairn.quorum.journal;

import dev.cairn.block.BlockDevice;
import dev.cairn.proto.Format1Entry;
import dev.cairn.proto.JournalAppend;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalReply;
import dev.cairn.util.Crc;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;

/// Reads the journal that the only slot of a format 1 volume kept: a Raft log, and a front log with the newest entries. (Several
/// slots had no front log, and their Raft logs need no conversion.)
///
/// The front log is the two files `front-0` and `front-1`, written in turn. Its records are big-endian, and their numbers count up
/// across both files:
///
///      0  u32  magic      "CJF" and the version, 1
///      4  u32  length     of the entry
///      8  u64  number
///     16  u64  handed on  records up to this number were no longer needed when this one was written
///     24  u32  checksum   CRC32C of bytes 0 to 23 and of the entry
///     28       entry      a JournalEntry, with the file data of format1.proto
///
/// `acknowledged` and `front-acknowledged` say how far each log must reach (u64, then its CRC32C). They tell a lost end from a
/// torn write.
public final class Format1Journal {
    private static final int MAGIC = 0x434a4601;
    private static final int LENGTH_AT = 4;
    private static final int NUMBER_AT = 8;
    private static final int HANDED_ON_AT = 16;
    private static final int CHECKSUM_AT = 24;
    private static final int ENTRY_AT = 28;
    /// In the order of their deletion: the last one marks the directory.
    private static final List<String> FILES = List.of("raft", "acknowledged", "front-acknowledged", "front-1", "front-0");

    private final Path directory;
    private final TreeMap<Long, byte[]> records = new TreeMap<>();
    private final List<Format1Entry.Patch> patches = new ArrayList<>();
    private long handedOn;
    private long raftIndex = -1;

    Format1Journal(Path directory) {
        this.directory = directory;
    }

    public static boolean isIn(Path directory) {
        return Files.exists(directory.resolve(FILES.getLast()));
    }

    /// Writes a [FileJournal] beside the old files, and the file data that only the journal may have to the device. The old program
    /// can still use the volume afterwards, and a repeat starts over.
    ///
    /// @throws JournalException naming the damaged file
    public static void convert(Path directory, long fsid, BlockDevice data) throws IOException {
        FileJournal.replace(directory, replayed(directory, fsid, data));
    }

    /// Writes to `data` the file contents that only the journal in this directory has, if there is one. The directory stays as it is.
    public static void replayData(Path directory, long fsid, BlockDevice data) throws IOException {
        if (isIn(directory)) {
            replayed(directory, fsid, data);
        }
    }

    private static JournalState replayed(Path directory, long fsid, BlockDevice data) throws IOException {
        var old = new Format1Journal(directory);
        var state = old.read(fsid);
        try (var arena = Arena.ofConfined()) {
            for (var patch : old.patches) {
                data.write(patch.getByteOffset(), arena.allocateFrom(ValueLayout.JAVA_BYTE, patch.getBytes().toByteArray()));
            }
        }
        data.flush();
        return state;
    }

    /// Deletes the old files, once the labels keep the old program out.
    ///
    /// @throws JournalException when they were never converted: another copy of the state directory upgraded the volume
    public static void delete(Path directory) throws IOException {
        if (!Files.isDirectory(directory.resolve("file"))) {
            throw new JournalException("the journal in %s has format 1 and the devices were upgraded without it; use the state directory "
                    .formatted(directory) + "that upgraded them");
        }
        for (var name : FILES) {
            FileTree.delete(directory.resolve(name));
            FileTree.sync(directory);
        }
    }

    /// What both logs hold; nothing is written.
    JournalState read(long fsid) throws IOException {
        var state = readRaftLog(fsid);
        for (var entry : readFrontLog()) {
            append(state, JournalEntry.parseFrom(entry));
            for (var carried : Format1Entry.parseFrom(entry).getAppend().getCarriedList()) {
                if (carried.getFlushed() || carried.getFlushFirst()) patches.clear();
                if (!carried.getFlushFirst()) patches.addAll(carried.getDataList());
            }
        }
        return state;
    }

    private JournalState readRaftLog(long fsid) throws IOException {
        var files = RaftFiles.of(directory, fsid);
        var state = files.read();
        for (var image : SnapshotFile.list(files.group().resolve("sm"))) raftIndex = image.index();
        files.eachSegment((_, entries) -> entries.forEach(entry -> raftIndex = Math.max(raftIndex, entry.getIndex())));
        long promised = note("acknowledged");
        if (raftIndex < promised) throw damaged("its Raft log ends at entry %d, but %d was acknowledged".formatted(raftIndex, promised));
        return state;
    }

    /// The entries that the Raft log or the data device may lack, oldest first.
    private List<byte[]> readFrontLog() throws IOException {
        scan(directory.resolve("front-0"));
        scan(directory.resolve("front-1"));
        long last = Math.max(note("front-acknowledged"), records.isEmpty() ? 0 : records.lastKey());
        var needed = new ArrayList<byte[]>();
        for (long number = handedOn + 1; number <= last; number++) {
            if (!records.containsKey(number)) throw damaged("record %d of front-0 and front-1 cannot be read".formatted(number));
            needed.add(records.get(number));
        }
        return needed;
    }

    private void scan(Path file) throws IOException {
        var rest = ByteBuffer.wrap(Files.readAllBytes(file));
        long expected = 0;
        while (rest.limit() >= ENTRY_AT && rest.getInt(0) == MAGIC) {
            int length = rest.getInt(LENGTH_AT);
            long number = rest.getLong(NUMBER_AT);
            if (length < 0 || length > rest.limit() - ENTRY_AT || (expected != 0 && number != expected)) return;
            var entry = new byte[length];
            rest.get(ENTRY_AT, entry);
            if (rest.getInt(CHECKSUM_AT) != Crc.of(rest.slice(0, CHECKSUM_AT), ByteBuffer.wrap(entry))) return;
            records.put(number, entry);
            handedOn = Math.max(handedOn, rest.getLong(HANDED_ON_AT));
            expected = number + 1;
            rest = rest.position(ENTRY_AT + length).slice();
        }
    }

    private void append(JournalState state, JournalEntry entry) {
        long highest = state.highestSequenceNr(entry.getPersistenceId());
        var lacking = entry.getAppend().getEventsList().stream().filter(event -> event.getSequenceNr() > highest).toList();
        if (lacking.isEmpty()) return;
        var append = JournalAppend.newBuilder().setEpoch(entry.getAppend().getEpoch()).addAllEvents(lacking);
        if (state.apply(entry.toBuilder().setAppend(append).build()).getOutcome() != JournalReply.Outcome.DONE) {
            throw damaged("event %d does not follow event %d".formatted(lacking.getFirst().getSequenceNr(), highest));
        }
    }

    /// A note was never fsynced, so a missing or torn one promises nothing: -1.
    private long note(String name) throws IOException {
        var file = directory.resolve(name);
        if (!Files.exists(file) || Files.size(file) != Long.BYTES + Integer.BYTES) return -1;
        var bytes = ByteBuffer.wrap(Files.readAllBytes(file));
        return bytes.getInt(Long.BYTES) == Crc.of(bytes.slice(0, Long.BYTES)) ? bytes.getLong(0) : -1;
    }

    private JournalException damaged(String how) {
        return new JournalException("the journal in %s is damaged: %s. %s".formatted(directory, how, JournalException.ADVICE));
    }
}
