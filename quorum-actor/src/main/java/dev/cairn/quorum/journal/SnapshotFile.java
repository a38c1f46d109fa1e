package dev.cairn.quorum.journal;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.Crc;
import dev.cairn.proto.JournalImage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Pattern;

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
        var bytes = image.toByteArray();
        var header = ByteBuffer.allocate(IMAGE_AT).putInt(MAGIC).putInt(VERSION).putLong(bytes.length)
                .putInt(Crc.of(bytes, 0, bytes.length));
        header.putInt(Crc.of(header.array(), 0, HEADER_CHECKSUM_AT));
        FileTree.replace(directory.resolve("snapshot." + term + "_" + index), "writing." + term + "_" + index, header.array(), bytes);
    }

    /// @throws JournalException naming the file, when it is damaged
    JournalImage read() throws IOException {
        var bytes = Files.readAllBytes(path);
        if (bytes.length < IMAGE_AT) throw damaged("it has " + bytes.length + " bytes, fewer than its header");
        var header = ByteBuffer.wrap(bytes);
        if (header.getInt(0) != MAGIC) throw damaged("it does not begin as an image does");
        if (header.getInt(HEADER_CHECKSUM_AT) != Crc.of(bytes, 0, HEADER_CHECKSUM_AT))
            throw damaged("its header has a wrong checksum");
        if (header.getInt(4) != VERSION)
            throw new JournalException("journal image %s has format %d, this version knows %d: use a newer Cairn"
                    .formatted(path, header.getInt(4), VERSION));
        if (header.getLong(8) != bytes.length - IMAGE_AT)
            throw damaged("it holds %d bytes, its header says %d".formatted(bytes.length - IMAGE_AT, header.getLong(8)));
        if (header.getInt(16) != Crc.of(bytes, IMAGE_AT, bytes.length - IMAGE_AT))
            throw damaged("its content has a wrong checksum");
        try {
            return JournalImage.parser().parseFrom(bytes, IMAGE_AT, bytes.length - IMAGE_AT);
        } catch (InvalidProtocolBufferException e) {
            throw damaged("its content cannot be parsed: " + e.getMessage());
        }
    }

    private JournalException damaged(String how) {
        return new JournalException.Damaged("journal image %s is damaged: %s".formatted(path, how));
    }
}
