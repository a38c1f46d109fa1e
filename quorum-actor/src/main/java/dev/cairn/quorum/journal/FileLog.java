package dev.cairn.quorum.journal;

import com.google.protobuf.InvalidProtocolBufferException;
import com.sun.nio.file.ExtendedOpenOption;
import dev.cairn.proto.JournalEntry;
import dev.cairn.util.Crc;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.SecureRandom;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Entries of a [FileJournal] in one file, each durable when [#append] returns. Big-endian:
///
///      0  u32  magic     "CJL1": the name ends with the version
///      4  u64  salt      random: what an entry's content looks like can't pass for a record
///     12  u32  checksum  CRC32C of bytes 0 to 11
///     16       records, one after the other, then zeros
///
///      0  u32  magic     "CJR1"
///      4  u32  checksum  CRC32C of the salt and of everything from offset 8 to the entry's end
///      8  u64  home      the record's own position in the file
///     16  u32  length    of the entry
///     20       entry     a JournalEntry message
///
/// **Torn or damaged?** A record is written when the one before it is durable. So one that cannot be read was torn by a crash if
/// it is the last one, and nobody was told that it is there: it is cut off. With a whole record somewhere behind it, it is damage.
///
/// **One flush for an entry.** The file is filled with zeros before records come there, so that writing one changes nothing but
/// data blocks: no transaction of the file system around it. Where the file system takes direct writes, whole blocks go to the
/// device and the flush follows in the same call. A block that holds earlier records as well is written again with the same
/// bytes for them, so no tear harms those.
final class FileLog implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(FileLog.class);
    private static final int MAGIC = 0x434a4c31, SALT_AT = 4, HEADER_CHECKSUM_AT = 12, HEADER_BYTES = 16;
    private static final int RECORD_MAGIC = 0x434a5231, CHECKSUM_AT = 4, HOME_AT = 8, LENGTH_AT = 16, RECORD_BYTES = 20;
    private static final int BLOCK_BYTES = 4096, GROWS_BY_BYTES = 1 << 20;
    private static final byte[] ZEROS = new byte[BLOCK_BYTES];

    /// Records up to `end` are whole; `trouble` says what comes then, null: zeros.
    private record Scan(long salt, int end, String trouble) {}

    private final Path path;
    private final long salt;
    private final FileChannel file;
    /// Null where the file system has no direct writes.
    private final FileChannel direct;
    /// Bytes that the file has for certain, in whole blocks.
    private long size;
    /// What the file should have. When a full disk has refused an entry this stays, and smaller ones that would still fit wait
    /// with it: a server that starts, writes a little and fails again is of no use.
    private long wanted;
    private long end;
    /// The block that the records end in, up to their end, and room for the next one.
    private ByteBuffer buffer = allocate(64 << 10);

    private FileLog(Path path, Scan scan) throws IOException {
        this.path = path;
        this.salt = scan.salt;
        this.end = scan.end;
        file = FileChannel.open(path, StandardOpenOption.READ, StandardOpenOption.WRITE);
        try {
            if (scan.trouble != null) {
                file.truncate(end);
                file.force(true);
            }
            size = file.size() / BLOCK_BYTES * BLOCK_BYTES;
            long block = end / BLOCK_BYTES * BLOCK_BYTES;
            var last = buffer.duplicate().limit((int) (end - block));
            while (last.hasRemaining() && file.read(last, block + last.position()) > 0);
            if (last.hasRemaining()) throw new IOException(path + " has become shorter");
        } catch (IOException e) {
            file.close();
            throw e;
        }
        direct = direct(path);
    }

    private static ByteBuffer allocate(int bytes) {
        return ByteBuffer.allocateDirect(bytes + BLOCK_BYTES).alignedSlice(BLOCK_BYTES);
    }

    private static FileChannel direct(Path path) {
        try {
            return FileChannel.open(path, StandardOpenOption.WRITE, StandardOpenOption.DSYNC, ExtendedOpenOption.DIRECT);
        } catch (IOException | UnsupportedOperationException e) {
            return null;
        }
    }

    /// A file under this name is whole: it was fsynced under another one first.
    static FileLog create(Path path) throws IOException {
        var bytes = ByteBuffer.allocate(GROWS_BY_BYTES).putInt(MAGIC).putLong(new SecureRandom().nextLong());
        bytes.putInt(checksum(bytes, 0, HEADER_CHECKSUM_AT, 0));
        FileTree.writeAndRename(path, path.getFileName() + ".new", bytes.array());
        return open(path, _ -> {});
    }

    /// @param found hears of every entry, oldest first
    /// @throws JournalException saying where the file is damaged
    static FileLog open(Path path, Consumer<JournalEntry> found) throws IOException {
        var scan = scan(path, found);
        if (scan.trouble != null) LOG.warn("journal log {}: {} at byte {}. Nothing follows it, so this is a write that was torn "
                + "by a crash before anybody was told of it; it is cut off", path, scan.trouble, scan.end);
        return new FileLog(path, scan);
    }

    /// As [#open], and changes nothing.
    static void read(Path path, Consumer<JournalEntry> found) throws IOException {
        scan(path, found);
    }

    private static Scan scan(Path path, Consumer<JournalEntry> found) throws IOException {
        ByteBuffer bytes;
        try {
            bytes = ByteBuffer.wrap(Files.readAllBytes(path));
        } catch (NoSuchFileException e) {
            throw new JournalException("journal log %s is missing. %s".formatted(path, JournalException.ADVICE), e);
        }
        if (bytes.limit() < HEADER_BYTES) throw damaged(path, 0, "it is shorter than its header");
        if (bytes.getInt(HEADER_CHECKSUM_AT) != checksum(bytes, 0, HEADER_CHECKSUM_AT, 0))
            throw damaged(path, 0, "its header has a wrong checksum");
        if (bytes.getInt(0) != MAGIC) throw new JournalException("journal log %s has format %08x, this version knows %08x: use the Cairn that wrote it"
                .formatted(path, bytes.getInt(0), MAGIC));
        long salt = bytes.getLong(SALT_AT);
        int at = HEADER_BYTES;
        String trouble;
        while ((trouble = trouble(bytes, at, salt)) == null) {
            int length = bytes.getInt(at + LENGTH_AT);
            try {
                found.accept(JournalEntry.parser().parseFrom(bytes.array(), at + RECORD_BYTES, length));
            } catch (InvalidProtocolBufferException e) {
                throw damaged(path, at, "an entry cannot be parsed");
            }
            at += RECORD_BYTES + length;
        }
        // Room is made before a record is written.
        if (bytes.limit() - at >= RECORD_BYTES && bytes.getInt(at) == RECORD_MAGIC && bytes.getLong(at + HOME_AT) == at
                && bytes.getInt(at + LENGTH_AT) > bytes.limit() - at - RECORD_BYTES) throw damaged(path, at, "the file has lost its end");
        int zeros = at;
        while (zeros < bytes.limit() && bytes.get(zeros) == 0) zeros++;
        if (zeros == bytes.limit()) return new Scan(salt, at, null);
        for (int later = at + 1; later < bytes.limit() - RECORD_BYTES; later++)
            if (bytes.getInt(later) == RECORD_MAGIC && trouble(bytes, later, salt) == null)
                throw damaged(path, at, trouble + ", and a whole record follows at " + later);
        return new Scan(salt, at, trouble);
    }

    /// What keeps the bytes there from being a record; null when they are one.
    private static String trouble(ByteBuffer bytes, int at, long salt) {
        if (bytes.limit() - at < RECORD_BYTES || bytes.getInt(at) != RECORD_MAGIC) return "no record begins";
        int length = bytes.getInt(at + LENGTH_AT);
        if (length < 0 || length > bytes.limit() - at - RECORD_BYTES) return "a record of %d bytes does not fit".formatted(length);
        int stored = bytes.getInt(at + CHECKSUM_AT), actual = checksum(bytes, at + HOME_AT, RECORD_BYTES - HOME_AT + length, salt);
        if (stored != actual) return "a record has checksum %08x, its header says %08x".formatted(actual, stored);
        return bytes.getLong(at + HOME_AT) == at ? null : "a record of another place stands";
    }

    private static JournalException damaged(Path path, int at, String how) {
        return new JournalException("journal log %s is damaged at byte %d: %s. %s".formatted(path, at, how, JournalException.ADVICE));
    }

    private static int checksum(ByteBuffer bytes, int from, int length, long salt) {
        return Crc.of(ByteBuffer.allocate(Long.BYTES).putLong(0, salt), bytes.slice(from, length));
    }

    /// Writes and fsyncs. After an exception the entry may be there or not; the next one takes its place.
    void append(JournalEntry entry) throws IOException {
        int length = entry.getSerializedSize(), at = (int) (end % BLOCK_BYTES), to = at + RECORD_BYTES + length;
        int blocks = Math.ceilDiv(to, BLOCK_BYTES) * BLOCK_BYTES;
        if (blocks > buffer.capacity()) buffer = allocate(blocks).put(0, buffer, 0, at);
        buffer.duplicate().position(at).putInt(RECORD_MAGIC).putInt(0).putLong(end).putInt(length).put(entry.toByteArray());
        buffer.putInt(at + CHECKSUM_AT, checksum(buffer, at + HOME_AT, to - at - HOME_AT, salt));
        buffer.put(to, ZEROS, 0, blocks - to);
        long from = end - at;
        wanted = Math.max(wanted, from + blocks);
        while (size < wanted) grow();
        write(buffer.duplicate().position(0).limit(blocks), from);
        end += to - at;
        int last = to / BLOCK_BYTES * BLOCK_BYTES;
        if (last > 0) buffer.put(0, buffer, last, to - last);
    }

    private void grow() throws IOException {
        var zeros = ByteBuffer.allocate(GROWS_BY_BYTES);
        while (zeros.hasRemaining()) file.write(zeros, size + zeros.position());
        file.force(true);
        size += GROWS_BY_BYTES;
    }

    private void write(ByteBuffer blocks, long at) throws IOException {
        if (direct == null) {
            while (blocks.hasRemaining()) file.write(blocks, at + blocks.position());
            file.force(false);
            return;
        }
        // Opened for synchronous writes: when it returns, device caches have been flushed, too.
        while (blocks.hasRemaining()) {
            int written = direct.write(blocks, at + blocks.position());
            if (written % BLOCK_BYTES != 0) throw new IOException("a part of a block was written to " + path);
        }
    }

    @Override
    public void close() {
        try {
            file.close();
            if (direct != null) direct.close();
        } catch (IOException e) {
            LOG.warn("closing {}: {}", path, e.getMessage());
        }
    }
}
