package dev.cairn.it;

import static dev.cairn.filesystem.values.Sizes.BLOCK_BYTES;

import dev.cairn.filesystem.Mapping;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.zip.CRC32C;

/// A rule that a [WriteHistory] goes without. The product has no switches: the history alters what the source tells its mirror.
enum Omission {
    NONE,
    /// The source takes a block for unchanged if it has kept its address, unless it is the file's last one. Version 0.7 did that.
    APPEND_IN_PLACE_IS_A_CHANGE;

    InputStream alter(InputStream fromSource, TwoSites sites) {
        return this == NONE ? fromSource : new WithoutBlocksInPlace(new DataInputStream(fromSource), sites);
    }

    private static final class WithoutBlocksInPlace extends InputStream {
        private final DataInputStream in;
        private final TwoSites sites;
        private ByteArrayInputStream altered = new ByteArrayInputStream(new byte[0]);
        private MirrorEntry entry = MirrorEntry.getDefaultInstance();

        WithoutBlocksInPlace(DataInputStream in, TwoSites sites) {
            this.in = in;
            this.sites = sites;
        }

        @Override
        public int read() throws IOException {
            var one = new byte[1];
            read(one, 0, 1);
            return Byte.toUnsignedInt(one[0]);
        }

        /// The end of the stream is an EOFException, as it is for the mirror.
        @Override
        public int read(byte[] into, int offset, int length) throws IOException {
            while (altered.available() == 0) {
                var message = new byte[in.readInt()];
                in.readInt();
                in.readFully(message);
                var frames = new ByteArrayOutputStream();
                alter(MirrorFrame.parseFrom(message), new DataOutputStream(frames));
                altered = new ByteArrayInputStream(frames.toByteArray());
            }
            return altered.read(into, offset, length);
        }

        private void alter(MirrorFrame frame, DataOutputStream out) throws IOException {
            entry = frame.hasEntry() ? frame.getEntry() : entry;
            var range = frame.getRange();
            if (!frame.hasRange() || range.getHole() || entry.getBasis().isEmpty()) {
                write(frame, out);
                return;
            }
            List<Path> snapshots = TwoSites.snapshots(sites.source, "mirror-");
            var before = places(snapshots.getFirst());
            var after = places(snapshots.getLast());
            for (long at = range.getFrom(); at < range.getTo(); at += BLOCK_BYTES) {
                long block = at / BLOCK_BYTES;
                if (!before.containsKey(block) || !before.get(block).equals(after.get(block))
                        || block == before.lastKey() || block == after.lastKey()) {
                    write(frame.toBuilder().setRange(range.toBuilder().setFrom(at).setTo(Math.min(range.getTo(), at + BLOCK_BYTES)))
                            .build(), out);
                }
            }
        }

        private NavigableMap<Long, Long> places(Path snapshot) throws IOException {
            var places = new TreeMap<Long, Long>();
            var file = snapshot.resolve(sites.source.relativize(sites.served)).resolve(entry.getPath().toStringUtf8());
            for (Mapping extent : WriteHistory.extents(file)) {
                for (long block = extent.first(); extent.online() && block < extent.end(); block++) {
                    places.put(block, extent.physicalAt(block));
                }
            }
            return places;
        }

        private static void write(MirrorFrame frame, DataOutputStream out) throws IOException {
            byte[] message = frame.toByteArray();
            var crc = new CRC32C();
            crc.update(message);
            out.writeInt(message.length);
            out.writeInt((int) crc.getValue());
            out.write(message);
        }
    }
}
