package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.JournalImage;
import dev.cairn.util.AtomicFile;
import dev.cairn.util.Crc;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Pattern;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import java.util.zip.CheckedOutputStream;

/// The image of a [JournalState] in a file, named after the last log entry it includes. Big-endian:
///
///      0  u32  magic     "CJIM"
///      4  u32  version   1; a greater one is refused, not guessed at
///      8  u64  length    of the image in bytes; the file ends with it
///     16  u32  checksum  CRC32C of the image
///     20  u32  checksum  CRC32C of bytes 0 to 19, since the length decides what is read
///     24       image     a JournalImage message
///
/// A file under this name is whole: it was fsynced under another name first. Damage is therefore damage and no torn write.
record SnapshotFile(Path path, long term, long index) {
    private static final int MAGIC = 0x434a494d, VERSION = 1;
    private static final int HEADER_CHECKSUM_AT = 20, IMAGE_AT = 24;
    private static final Pattern NAME = Pattern.compile("snapshot\\.(\\d{1,18})_(\\d{1,18})");

    /// All images in a directory, newest last.
    static List<SnapshotFile> list(Path directory) throws IOException {
        return FileTree.names(directory, NAME).stream()
                .map(name -> new SnapshotFile(directory.resolve(name.group()), Long.parseLong(name.group(1)), Long.parseLong(name.group(2))))
                .sorted(Comparator.comparingLong(SnapshotFile::index).thenComparingLong(SnapshotFile::term)).toList();
    }

    /// At every moment either the old image or the new one is there.
    static void write(Path directory, long term, long index, JournalImage image) throws IOException {
        AtomicFile.replace(in(directory, term, index).path, directory.resolve("writing." + term + "_" + index), temporary -> write(temporary, image));
        FileTree.sync(directory);
    }

    static SnapshotFile in(Path directory, long term, long index) {
        return new SnapshotFile(directory.resolve("snapshot." + term + "_" + index), term, index);
    }

    /// Streams the image into a file that has a temporary name, and fsyncs it.
    static void write(Path temporary, JournalImage image) throws IOException {
        try (var file = FileChannel.open(temporary, StandardOpenOption.CREATE, StandardOpenOption.TRUNCATE_EXISTING, StandardOpenOption.WRITE)) {
            var checked = new CheckedOutputStream(Channels.newOutputStream(file.position(IMAGE_AT)), new CRC32C());
            var out = CodedOutputStream.newInstance(checked, Ropes.PIECE_BYTES);
            image.writeTo(out);
            out.flush();
            var header = ByteBuffer.allocate(IMAGE_AT).putInt(MAGIC).putInt(VERSION).putLong(file.position() - IMAGE_AT)
                    .putInt((int) checked.getChecksum().getValue());
            header.putInt(Crc.of(header.array(), 0, HEADER_CHECKSUM_AT)).flip();
            while (header.hasRemaining()) file.write(header, header.position());
            file.force(true);
        }
    }

    /// @throws JournalException naming the file, when it is damaged
    JournalImage read() throws IOException {
        byte[] bytes;
        ByteString image;
        var checksum = new CRC32C();
        try (var in = Files.newInputStream(path)) {
            bytes = in.readNBytes(IMAGE_AT);
            image = ByteString.readFrom(new CheckedInputStream(in, checksum), Ropes.PIECE_BYTES);
        }
        if (bytes.length < IMAGE_AT) throw damaged("it has " + bytes.length + " bytes, fewer than its header");
        var header = ByteBuffer.wrap(bytes);
        if (header.getInt(0) != MAGIC) throw damaged("it does not begin as an image does");
        if (header.getInt(HEADER_CHECKSUM_AT) != Crc.of(bytes, 0, HEADER_CHECKSUM_AT))
            throw damaged("its header has a wrong checksum");
        if (header.getInt(4) != VERSION)
            throw new JournalException("journal image %s has format %d, this version knows %d: use a newer Cairn"
                    .formatted(path, header.getInt(4), VERSION));
        if (header.getLong(8) != image.size())
            throw damaged("it holds %d bytes, its header says %d".formatted(image.size(), header.getLong(8)));
        if (header.getInt(16) != (int) checksum.getValue())
            throw damaged("its content has a wrong checksum");
        try {
            return Ropes.parse(JournalImage.newBuilder(), image).build();
        } catch (InvalidProtocolBufferException e) {
            throw damaged("its content cannot be parsed: " + e.getMessage());
        }
    }

    private JournalException damaged(String how) {
        return new JournalException.Damaged("journal image %s is damaged: %s".formatted(path, how));
    }
}
