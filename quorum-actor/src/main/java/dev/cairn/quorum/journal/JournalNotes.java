package dev.cairn.quorum.journal;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.LabelNote;
import java.nio.ByteBuffer;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What the label area says about the journal.
///
/// The **anchor** names the two [BlockPair]s at which generations of the [DeviceLog] begin, as four u64. It never changes, so the data
/// device can keep a second copy at no cost.
///
/// The **mark** is one u64: the number of an event that the journal has held durably. It may lag, but never runs ahead. A journal that
/// ends before its mark is old or has lost its end.
///
/// The **writer** is one u64: a random number that a term of the server writes before it reads the journal of a shared device.
public final class JournalNotes {
    private static final Logger LOG = LoggerFactory.getLogger(JournalNotes.class);

    private JournalNotes() {}

    /// Empty if the device has no anchor, or cannot read it.
    public static List<BlockPair> readAnchor(BlockDevice device, long fsid) {
        try {
            return LabelNote.JOURNAL_ANCHOR.read(device, fsid).map(content -> List.of(BlockPair.get(content), BlockPair.get(content)))
                    .filter(heads -> heads.getFirst().first() != 0).orElse(List.of());
        } catch (DeviceException e) {
            LOG.warn("the journal's anchor cannot be read: {}", e.getMessage());
            return List.of();
        }
    }

    /// Makes the anchor durable on the device, unless it is there already.
    ///
    /// @param heads empty to remove the anchor
    public static void ensureAnchor(BlockDevice device, long fsid, List<BlockPair> heads) throws DeviceException {
        if (!readAnchor(device, fsid).equals(heads)) {
            var content = LabelNote.content();
            heads.forEach(head -> head.put(content));
            LabelNote.JOURNAL_ANCHOR.write(device, fsid, content);
            device.flush();
        }
    }

    /// 0 if the device has no mark.
    ///
    /// @throws DeviceException if the device cannot read the anchor either, so that more is wrong than one sector
    static long readMark(BlockDevice metadata, long fsid) throws DeviceException {
        try {
            return LabelNote.JOURNAL_MARK.read(metadata, fsid).map(ByteBuffer::getLong).orElse(0L);
        } catch (DeviceException e) {
            LabelNote.JOURNAL_ANCHOR.read(metadata, fsid);
            LOG.warn("the journal's mark cannot be read: {}", e.getMessage());
            return 0;
        }
    }

    /// Does not flush the device: other nodes read what its cache has.
    public static void writeWriter(BlockDevice metadata, long fsid, long writer) throws DeviceException {
        LabelNote.JOURNAL_WRITER.write(metadata, fsid, LabelNote.content().putLong(writer));
    }

    /// False also if the note is damaged or cannot be read.
    public static boolean isWriter(BlockDevice metadata, long fsid, long writer) {
        try {
            return LabelNote.JOURNAL_WRITER.read(metadata, fsid).filter(content -> content.getLong() == writer).isPresent();
        } catch (DeviceException e) {
            LOG.warn("the note of the journal's writer cannot be read: {}", e.getMessage());
            return false;
        }
    }

    /// Does not flush the device.
    public static void writeMark(BlockDevice metadata, long fsid, long eventNr) throws DeviceException {
        LabelNote.JOURNAL_MARK.write(metadata, fsid, LabelNote.content().putLong(eventNr));
    }
}
