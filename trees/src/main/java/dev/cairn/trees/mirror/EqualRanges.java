package dev.cairn.trees.mirror;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.filesystem.ContentsStamp;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.text.Reason;
import dev.cairn.trees.compare.ContentDigest;
import dev.cairn.trees.tree.SpillMap;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.time.Duration;
import java.util.HexFormat;
import org.jspecify.annotations.NullMarked;

/// Logs the ranges that a comparison has found equal, so that it goes on after an interruption. The chunks that differ are staged.
///
/// A record is about one version of the file at each site, and so never becomes wrong. A lost record only costs a second reading.
///
///      0  32 bytes  SHA-256 of both versions and of the range's first offset
///     32  u64       end of the range, big-endian
@NullMarked
final class EqualRanges implements AutoCloseable {
    private static final int KEY_BYTES = 32;
    private static final int RECORD_BYTES = KEY_BYTES + Long.BYTES;
    private static final Duration SAVE_EVERY = Duration.ofSeconds(2);
    private final MirrorTarget target;
    /// The records of earlier attempts. Only the thread that asks for chunks reads them.
    private final SpillMap earlier = new SpillMap();
    private final ByteArrayOutputStream unsaved = new ByteArrayOutputStream();
    private long savedBytes;
    private long savedNanos = System.nanoTime();
    private String openVersions = "";
    private long openFrom;
    private long openTo;

    EqualRanges(MirrorTarget target) throws IOException {
        this.target = target;
        var log = target.staging.equalRanges();
        if (Files.exists(log)) {
            try (var in = new BufferedInputStream(Files.newInputStream(log))) {
                for (var record = new byte[RECORD_BYTES]; in.readNBytes(record, 0, RECORD_BYTES) == RECORD_BYTES; ) {
                    savedBytes += RECORD_BYTES;
                    earlier.put(HexFormat.of().formatHex(record, 0, KEY_BYTES), Long.toString(ByteBuffer.wrap(record).getLong(KEY_BYTES)));
                }
            } catch (IOException e) {
                earlier.close();
                throw new IOException("cannot load %s (%s): without that file the comparison begins again".formatted(log, Reason.of(e)), e);
            }
        }
    }

    /// Names the contents of the source's file and of the target's.
    static String versions(MirrorEntry entry, StatMoreReply basis) {
        return entry.getIno() + " " + entry.getVersion() + " " + basis.getIno() + " " + ContentsStamp.of(basis);
    }

    private static byte[] key(String versions, long from) {
        return ContentDigest.sha256(UTF_8.encode(versions + " " + from)).toByteArray();
    }

    /// Returns the end of the equal range that begins at this offset, or the offset itself.
    long endOf(String versions, long from) {
        var end = earlier.isEmpty() ? null : earlier.get(HexFormat.of().formatHex(key(versions, from)));
        return end == null ? from : Long.parseLong(end);
    }

    void add(String versions, long from, long to) throws IOException {
        if (from != openTo || !versions.equals(openVersions)) {
            endRange();
            openVersions = versions;
            openFrom = from;
        }
        openTo = to;
        if (System.nanoTime() - savedNanos > SAVE_EVERY.toNanos()) {
            save();
        }
    }

    private void endRange() {
        if (openFrom < openTo) {
            unsaved.writeBytes(ByteBuffer.allocate(RECORD_BYTES).put(key(openVersions, openFrom)).putLong(openTo).array());
        }
        openFrom = openTo;
    }

    /// A full mirror does without the log, rather than fail for it.
    private void save() throws IOException {
        endRange();
        if (unsaved.size() > 0 && target.volume.freeBytes() > StagingArea.RESERVE_BYTES) {
            try (var log = new RandomAccessFile(target.staging.equalRanges().toFile(), "rw")) {
                log.seek(savedBytes);
                log.write(unsaved.toByteArray());
                savedBytes += unsaved.size();
            }
        }
        unsaved.reset();
        savedNanos = System.nanoTime();
    }

    @Override
    public void close() throws IOException {
        earlier.close();
        save();
    }
}
