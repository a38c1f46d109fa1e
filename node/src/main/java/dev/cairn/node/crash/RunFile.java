package dev.cairn.node.crash;

import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.RunRecord;
import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Optional;
import java.util.Set;
import java.util.zip.CRC32C;
import org.jspecify.annotations.NullMarked;

/// The file `run.state`, which exists from a node's start to its clean stop. Big-endian:
///
///     0  u32  checksum  CRC32C of the record
///     4  u32  length    of the record; an earlier, longer one may have left bytes behind it
///     8       a `RunRecord` of node.proto
///
/// The file is overwritten in place. A rename would make ext4 write the data at once, on the disk that the journal needs.
@NullMarked
record RunFile(Path path) {
    private static final int HEADER_BYTES = 2 * Integer.BYTES;

    RunFile(StateDirectory state) {
        this(state.dir().resolve("run.state"));
    }

    /// The copy that an idle node writes instead, so that the disk of its state directory can rest. A reboot deletes it.
    static Optional<RunFile> inMemory(StateDirectory state, RunningNodes nodes) {
        return nodes.runFile(state).map(RunFile::new);
    }

    void write(RunRecord run, boolean durably) throws IOException {
        byte[] bytes = run.toByteArray();
        var contents = ByteBuffer.allocate(HEADER_BYTES + bytes.length).putInt(checksum(ByteBuffer.wrap(bytes))).putInt(bytes.length)
                .put(bytes).flip();
        try (var file = FileChannel.open(path, Set.of(StandardOpenOption.CREATE, StandardOpenOption.WRITE),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
            while (contents.hasRemaining()) {
                file.write(contents);
            }
            if (durably) {
                file.force(true);
                AtomicFile.sync(path.getParent());
            }
        }
    }

    /// Empty when the file is missing or damaged.
    Optional<RunRecord> read() {
        try {
            var contents = ByteBuffer.wrap(Files.readAllBytes(path));
            int length = contents.limit() < HEADER_BYTES ? 0 : contents.getInt(Integer.BYTES);
            return length <= 0 || length > contents.limit() - HEADER_BYTES
                    || checksum(contents.slice(HEADER_BYTES, length)) != contents.getInt(0) ? Optional.empty()
                    : Optional.of(RunRecord.parseFrom(contents.slice(HEADER_BYTES, length)));
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    /// Durable, because a power loss just after a clean stop is no crash.
    void delete() throws IOException {
        if (Files.deleteIfExists(path)) {
            AtomicFile.sync(path.getParent());
        }
    }

    private static int checksum(ByteBuffer bytes) {
        var checksum = new CRC32C();
        checksum.update(bytes);
        return (int) checksum.getValue();
    }
}
