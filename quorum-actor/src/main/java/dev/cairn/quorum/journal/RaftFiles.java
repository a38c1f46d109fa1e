package dev.cairn.quorum.journal;

import com.google.protobuf.CodedInputStream;
import dev.cairn.block.QuorumSlot;
import dev.cairn.proto.JournalEntry;
import dev.cairn.quorum.journal.JournalException.Damaged;
import dev.cairn.quorum.journal.SlotCore.Holding;
import dev.cairn.util.Crc;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The files of a slot's Raft group, read without Ratis: before it starts, and for a slot that does not run.
///
/// Ratis reports some damage without naming the file, stops its own threads on other damage long after its start has
/// succeeded, takes a damaged length in the open segment for the log's end (and drops what follows), and refuses to start
/// on a write torn by a power cut. Here damage is an error that names file and position; a torn tail is cut off.
///
/// @param group the group's directory; it may be missing
record RaftFiles(Path group) {
    private static final Logger LOG = LoggerFactory.getLogger(RaftFiles.class);
    private static final Pattern SEGMENT = Pattern.compile("log_(\\d{1,18})-(\\d{1,18})");
    private static final Pattern OPEN_SEGMENT = Pattern.compile("log_inprogress_(\\d{1,18})");
    static final byte[] HEADER = "RaftLog1".getBytes(StandardCharsets.US_ASCII);
    private static final int ENTRY_BYTES_MAX = 32 << 20;
    /// How a LogEntryProto begins: with its term and its index.
    private static final byte TERM_TAG = 1 << 3, INDEX_TAG = 2 << 3;

    private record Segment(Path path, long first, long last, boolean open) {}

    /// What a segment's bytes say: entries up to `last` are whole and end at `end`; then comes padding, or what `trouble` says.
    private record Scan(long last, int end, String trouble) {}

    /// Of all groups that this slot is in; there is one. A slot that another one was replaced by may find that one's files beside it:
    /// what somebody else has voted and promised is not its own.
    static Path directory(Path top, QuorumSlot slot) {
        return top.resolve(slot.since() == 0 ? "raft" : "raft-" + slot.since());
    }

    /// The directories of all slots that have been here, the latest last.
    static List<Path> directories(Path top) throws IOException {
        if (!Files.isDirectory(top)) return List.of();
        try (var all = Files.list(top)) {
            return all.filter(path -> path.getFileName().toString().matches("raft(-\\d{1,18})?"))
                    .sorted(Comparator.<Path>comparingInt(path -> path.toString().length()).thenComparing(Comparator.naturalOrder())).toList();
        }
    }

    static UUID groupId(long fsid) {
        // The volume's id is the group's: a peer that is asked for another volume does not answer.
        return new UUID(0x636169726e4a0000L, fsid);
    }

    /// Of the latest slot that has been here.
    static RaftFiles of(Path top, long fsid) throws IOException {
        var all = directories(top);
        return new RaftFiles((all.isEmpty() ? top.resolve("raft") : all.getLast()).resolve(groupId(fsid).toString()));
    }

    static RaftFiles of(Journal.Settings settings) {
        return new RaftFiles(directory(settings.directory(), settings.slot()).resolve(groupId(settings.fsid()).toString()));
    }

    /// Checks everything, cuts off what a crash has torn, and makes the rest durable.
    ///
    /// @return empty if the slot has no directory
    /// @throws JournalException naming the damaged file
    Optional<Holding> mend() throws IOException {
        if (!Files.isDirectory(group.getParent())) return Optional.empty();
        undoImageSwap();
        var last = read(new JournalState(), true);
        FileTree.syncAll(group.getParent());
        return Optional.of(new Holding(term(), last, false));
    }

    // Ratis installs the leader's image by two renames: sm to sm.tmpDATE, then a directory in tmp to sm.
    private void undoImageSwap() throws IOException {
        if (!Files.isDirectory(group)) return;
        try (var entries = Files.list(group)) {
            for (var former : entries.filter(path -> path.getFileName().toString().startsWith("sm.tmp")).sorted().toList().reversed()) {
                if (Files.exists(group.resolve("sm"))) FileTree.delete(former);
                else Files.move(former, group.resolve("sm"));
            }
        }
        deleteUnfinishedImages();
    }

    /// Ratis receives each image into a new directory, and leaves that behind when the transfer breaks.
    void deleteUnfinishedImages() throws IOException {
        FileTree.delete(group.resolve("tmp"));
    }

    /// Ratis renames the file with term and vote into place, and does not fsync the directory.
    ///
    /// @return the term that is durable now
    long syncTerm() throws IOException {
        long term = term();
        FileTree.sync(group.resolve("current"));
        return term;
    }

    /// Records a vote for this slot itself, so that it casts no other up to this term. Ratis must not be running.
    void spendVote(long term, RaftPeerId self) throws IOException {
        if (term() > term) return;
        FileTree.replace(meta(), "raft-meta.tmp", ("term=" + term + "\nvotedFor=" + self + "\n").getBytes(StandardCharsets.UTF_8));
    }

    /// Ratis truncates, renames and deletes segments without fsync.
    void syncLog() throws IOException {
        FileTree.syncAll(group.resolve("current"));
    }

    /// Ratis does not fsync an image that it receives, nor the renames that install it, nor the voters that come with it.
    void syncImages() throws IOException {
        FileTree.syncAll(group.resolve("tmp"));
        FileTree.syncAll(group.resolve("sm"));
        FileTree.sync(group.resolve("current"));
        FileTree.sync(group);
    }

    /// What the files hold, with the entries that no majority may have heard of; nothing is written.
    JournalState read() throws IOException {
        var state = new JournalState();
        read(state, false);
        return state;
    }

    private LogPosition read(JournalState state, boolean cutTorn) throws IOException {
        try {
            return replay(state, cutTorn);
        } catch (Damaged e) {
            throw new JournalException(("%s. Move %s away and start the node again: the other slots then give it their journal. "
                    + "Do not copy files from another slot").formatted(e.finding, group.getParent()), e);
        }
    }

    /// @return the last entry
    private LogPosition replay(JournalState state, boolean cutTorn) throws IOException {
        var current = group.resolve("current");
        var last = new AtomicReference<>(LogPosition.NONE);
        if (!Files.isDirectory(current)) return last.get();
        var images = SnapshotFile.list(group.resolve("sm"));
        long imaged = -1;
        if (!images.isEmpty()) {
            state.replaceBy(images.getLast().read());
            imaged = images.getLast().index();
            last.set(new LogPosition(images.getLast().term(), imaged));
        }
        var segments = segments(current);
        // Without its vote a slot could vote twice in one term, so the file is never made up.
        if (term() == 0 && !Files.exists(meta()) && (!segments.isEmpty() || imaged >= 0))
            throw new Damaged(meta() + " is missing beside the journal's log");
        long reached = imaged, from = imaged + 1, end = -1;
        for (var segment : segments) {
            // Ends before the image: waiting to be deleted, and nobody will read it.
            if (!segment.open && segment.last <= imaged) continue;
            if (segment.first > reached + 1)
                throw new Damaged("the journal's log in %s has no entries %d to %d: the file before %s is missing"
                        .formatted(current, reached + 1, segment.first - 1, segment.path.getFileName()));
            end = read(segment, cutTorn, entry -> {
                if (entry.getIndex() >= from) last.set(new LogPosition(entry.getTerm(), entry.getIndex()));
                if (entry.getIndex() >= from && entry.hasStateMachineLogEntry())
                    state.apply(parse(entry.getIndex(), entry.getStateMachineLogEntry().getLogData()));
            });
            reached = Math.max(reached, end);
        }
        // The others had fsynced an entry, and the image with it was written before this slot's log was. Ratis would find a gap
        // between the log's end and what comes next.
        if (cutTorn && end < imaged) for (var segment : segments) Files.delete(segment.path);
        return last.get();
    }

    /// Hands over each file of the log with its entries, oldest first.
    void eachSegment(SegmentVisitor visitor) throws IOException {
        if (!Files.isDirectory(group.resolve("current"))) return;
        for (var segment : segments(group.resolve("current"))) {
            var entries = new ArrayList<LogEntryProto>();
            scan(Files.readAllBytes(segment.path), segment.first, entries::add);
            visitor.visit(segment.path, entries);
        }
    }

    interface SegmentVisitor {
        void visit(Path file, List<LogEntryProto> entries) throws IOException;
    }

    static JournalEntry parse(long index, ByteString data) {
        try {
            return JournalEntry.parseFrom(CodedInputStream.newInstance(data.asReadOnlyByteBuffer()));
        } catch (IOException e) {
            // The log's checksum was right, so this was written wrongly: going on would lose it silently.
            throw new JournalException("journal entry " + index + " cannot be parsed", e);
        }
    }

    private static ArrayList<Segment> segments(Path current) throws IOException {
        var found = new ArrayList<Segment>();
        try (var files = Files.newDirectoryStream(current, "log_*")) {
            for (var path : files) {
                var name = path.getFileName().toString();
                var closed = SEGMENT.matcher(name);
                var open = OPEN_SEGMENT.matcher(name);
                if (closed.matches())
                    found.add(new Segment(path, Long.parseLong(closed.group(1)), Long.parseLong(closed.group(2)), false));
                else if (open.matches())
                    found.add(new Segment(path, Long.parseLong(open.group(1)), Long.MAX_VALUE, true));
            }
        }
        found.sort(Comparator.comparingLong(Segment::first));
        return found;
    }

    Path meta() {
        return group.resolve("current/raft-meta");
    }

    /// 0 if there is no file yet.
    private long term() throws IOException {
        if (!Files.exists(meta())) return 0;
        return Files.readString(meta(), StandardCharsets.ISO_8859_1).lines().filter(line -> line.matches("term=\\d{1,18}"))
                .mapToLong(line -> Long.parseLong(line.substring("term=".length()))).findFirst()
                .orElseThrow(() -> new Damaged(meta() + " is damaged: it names no term"));
    }

    /// @return the index of its last entry
    private static long read(Segment segment, boolean cutTorn, Consumer<LogEntryProto> found) throws IOException {
        if (Files.size(segment.path) > Integer.MAX_VALUE - 16)
            throw damaged(segment, 0, "it is far longer than a segment can be");
        var bytes = Files.readAllBytes(segment.path);
        var scan = scan(bytes, segment.first, found);
        if (!segment.open) {
            if (scan.trouble != null) throw damaged(segment, scan.end, scan.trouble);
            if (scan.last != segment.last)
                throw damaged(segment, scan.end, "it ends with entry %d and not %d".formatted(scan.last, segment.last));
            return scan.last;
        }
        // After a failed fsync Linux keeps the pages but calls them clean. Only writing them again brings them to the disk.
        if (cutTorn) Files.write(segment.path, Arrays.copyOf(bytes, scan.end), StandardOpenOption.WRITE);
        if (scan.trouble == null) return scan.last;
        // Entries may have been written together, so one behind it proves nothing about this one's fsync: but a follower that
        // forgets what it has acknowledged can lose it for everybody, and one that refuses to start cannot.
        for (int later = scan.end + 1; later < bytes.length; later++)
            if (begins(bytes, later) && entry(bytes, later) instanceof Whole(var entry, _) && entry.getIndex() > scan.last)
                throw damaged(segment, scan.end, scan.trouble + ", and entry %d follows".formatted(entry.getIndex()));
        if (!cutTorn) return scan.last;
        LOG.warn("journal log {}: {} at byte {}. Nothing follows it, so this is a write that was torn by a crash; it is cut off",
                segment.path, scan.trouble, scan.end);
        try (var file = FileChannel.open(segment.path, StandardOpenOption.WRITE)) {
            file.truncate(scan.end);
            file.force(true);
        }
        return scan.last;
    }

    private static JournalException damaged(Segment segment, int at, String how) {
        return new Damaged("journal log %s is damaged at byte %d: %s".formatted(segment.path, at, how));
    }

    private sealed interface Frame {}

    private record Whole(LogEntryProto entry, int end) implements Frame {}

    private record Broken(String how) implements Frame {}

    private static Scan scan(byte[] bytes, long first, Consumer<LogEntryProto> found) {
        int header = Math.min(HEADER.length, bytes.length);
        for (int i = 0; i < header; i++)
            if (bytes[i] != HEADER[i]) return new Scan(first - 1, 0, "it does not begin as a log does");
        if (header < HEADER.length) return new Scan(first - 1, 0, bytes.length == 0 ? null : "its header is cut short");
        int at = HEADER.length;
        long next = first;
        while (at < bytes.length && bytes[at] != 0) {
            switch (entry(bytes, at)) {
                case Broken(var how) -> {
                    return new Scan(next - 1, at, how);
                }
                case Whole(var entry, int end) -> {
                    if (entry.getIndex() != next)
                        return new Scan(next - 1, at, "entry %d stands where %d belongs".formatted(entry.getIndex(), next));
                    found.accept(entry);
                    at = end;
                    next++;
                }
            }
        }
        for (int i = at; i < bytes.length; i++)
            if (bytes[i] != 0) return new Scan(next - 1, at, "an entry's length is 0");
        return new Scan(next - 1, at, null);
    }

    // Quick, since it is asked for every byte.
    private static boolean begins(byte[] bytes, int at) {
        int entry = afterVarint(bytes, at);
        if (entry < 0 || entry >= bytes.length || bytes[entry] != TERM_TAG) return false;
        int index = afterVarint(bytes, entry + 1);
        return index >= 0 && index < bytes.length && bytes[index] == INDEX_TAG;
    }

    private static int afterVarint(byte[] bytes, int at) {
        for (int i = at; i < Math.min(bytes.length, at + 10); i++) if (bytes[i] >= 0) return i + 1;
        return -1;
    }

    /// A length as varint, a LogEntryProto, CRC32C (big-endian) of both. A length of 0 begins the padding.
    private static Frame entry(byte[] bytes, int at) {
        int length = 0, shift = 0, p = at;
        byte b;
        do {
            if (p == bytes.length || shift > 28) return new Broken("an entry's length is cut short");
            b = bytes[p++];
            length |= (b & 0x7f) << shift;
            shift += 7;
        } while (b < 0);
        if (length <= 0 || length > ENTRY_BYTES_MAX || length > bytes.length - p - 4)
            return new Broken("an entry of %d bytes does not fit".formatted(length));
        int actual = Crc.of(bytes, at, p + length - at);
        int stored = ByteBuffer.wrap(bytes).getInt(p + length);
        if (actual != stored)
            return new Broken("an entry has checksum %08x, the file says %08x".formatted(actual, stored));
        try {
            return new Whole(LogEntryProto.parser().parseFrom(bytes, p, length), p + length + 4);
        } catch (InvalidProtocolBufferException e) {
            return new Broken("an entry cannot be parsed");
        }
    }
}
