package dev.cairn.block;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.JournalPoint;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Says how far the volume had come when it last wrote to a device. Both [#NOTES] have this content:
///
///      0  u64  generation  rises while a [Disk] is written. The journal follows it, and so knows an old image. 0 on a pair
///      8  u16  length      of the message; 0: there is none
///     10       message     cairn.JournalPoint
///
/// Version 0.4 reads only the generation, and writes zeros behind it. So a point is never older than the generation beside it.
@NullMarked
public record DiskStamp(long generation, Optional<JournalPoint> point) {
    static final List<LabelNote> NOTES = List.of(LabelNote.GENERATION, LabelNote.GENERATION_COPY);
    static final DiskStamp NONE = new DiskStamp(0, Optional.empty());
    private static final Logger LOG = LoggerFactory.getLogger(DiskStamp.class);

    /// Whether this range of a device is one of the stamp's notes, and nothing else.
    public static boolean isNote(long firstByte, long bytes) {
        return NOTES.stream().anyMatch(note -> note.isExactly(firstByte, bytes));
    }

    /// The newer of the notes that are sound, past the page cache.
    public static DiskStamp read(BlockDevice device, long fsid) {
        return NOTES.stream().flatMap(note -> readAt(note.byteOffset(), device, fsid).stream())
                .max(Comparator.comparingLong(DiskStamp::generation)
                        .thenComparingLong(stamp -> stamp.point.map(JournalPoint::getEventNr).orElse(0L)))
                .orElse(NONE);
    }

    /// As [#read] for a [Disk], whose [FarLabel] stands in for lost notes.
    public static DiskStamp ofDisk(BlockDevice disk, long fsid) {
        var near = read(disk, fsid);
        return near.equals(NONE) ? FarLabel.of(disk).readStamp(fsid).orElse(near) : near;
    }

    static Optional<DiskStamp> readAt(long firstByte, BlockDevice device, long fsid) {
        try {
            var content = LabelNote.GENERATION.readAt(firstByte, device, fsid).orElse(null);
            if (content == null) {
                return Optional.empty();
            }
            long generation = content.getLong();
            int length = Math.min(content.getChar(), content.remaining());
            return Optional.of(new DiskStamp(generation,
                    length == 0 ? Optional.empty() : Optional.of(JournalPoint.parseFrom(content.slice(content.position(), length)))));
        } catch (DeviceException | InvalidProtocolBufferException e) {
            LOG.warn("{}: a copy of its stamp cannot be read: {}", device.name(), e.getMessage());
            return Optional.empty();
        }
    }

    public DiskStamp with(JournalPoint next) {
        return new DiskStamp(generation, Optional.of(next));
    }

    /// Does not flush the device.
    public void write(BlockDevice device, long fsid) throws DeviceException {
        for (var note : NOTES) {
            writeAt(note.byteOffset(), device, fsid);
        }
    }

    void writeAt(long firstByte, BlockDevice device, long fsid) throws DeviceException {
        var message = point.map(JournalPoint::toByteArray).orElse(new byte[0]);
        var content = LabelNote.content().putLong(generation).putChar((char) message.length);
        if (message.length > content.remaining()) {
            throw new DeviceException("%s: has no room for a stamp of %d bytes".formatted(device.name(), message.length));
        }
        LabelNote.GENERATION.writeAt(firstByte, device, fsid, content.put(message));
    }
}
