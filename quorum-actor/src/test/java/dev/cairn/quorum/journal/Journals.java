package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.block.TestPorts;
import dev.cairn.proto.JournalAppend;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalEvent;
import dev.cairn.proto.JournalReply;
import dev.cairn.proto.JournalSaveSnapshot;
import dev.cairn.proto.PersistedObject;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/// What the tests of this package do with journals.
public final class Journals {
    static final String ID = "server|1";
    static final long FSID = 0x5eed;

    private Journals() {}

    /// Of the only slot.
    static Journal open(Path directory) {
        return Journal.openAlone(new Journal.Settings(directory, FSID, 0, SlotTable.of(List.of(new QuorumSlot(0, "127.0.0.1", 1))), Duration.ofSeconds(5), null));
    }

    public static List<QuorumSlot> slots(int count) {
        return IntStream.range(0, count).mapToObj(slot -> new QuorumSlot(slot, "127.0.0.1", TestPorts.reserve())).toList();
    }

    static JournalEntry append(long epoch, long first, int count, int bytes) {
        var append = JournalAppend.newBuilder().setEpoch(epoch);
        for (int i = 0; i < count; i++) append.addEvents(JournalEvent.newBuilder().setSequenceNr(first + i)
                .setObject(PersistedObject.newBuilder().setSerializerId(1).setBytes(filled(bytes, (int) (first + i)))));
        return JournalEntry.newBuilder().setPersistenceId(ID).setAppend(append).build();
    }

    static JournalEntry snapshot(long sequenceNr, int part, int parts, int bytes) {
        return JournalEntry.newBuilder().setPersistenceId(ID).setSaveSnapshot(JournalSaveSnapshot.newBuilder()
                .setSequenceNr(sequenceNr).setTimestamp(1).setPart(part).setParts(parts).setBytes(filled(bytes, part)))
                .build();
    }

    private static ByteString filled(int bytes, int with) {
        var array = new byte[bytes];
        Arrays.fill(array, (byte) (with | 1));
        return ByteString.copyFrom(array);
    }

    static JournalReply submit(Journal journal, JournalEntry entry) throws Exception {
        return journal.submit(entry).get(10, TimeUnit.SECONDS);
    }

    static JournalReply claim(Journal journal) throws Exception {
        return journal.claim(ID).get(20, TimeUnit.SECONDS);
    }

    static void flip(Path path, long at) throws IOException {
        try (var file = FileChannel.open(path, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            var one = ByteBuffer.allocate(1);
            file.read(one, at);
            file.write(one.put(0, (byte) (one.get(0) ^ 0x55)).rewind(), at);
        }
    }

    static Path find(Path directory, String prefix) throws IOException {
        try (var files = Files.walk(directory)) {
            return files.filter(file -> file.getFileName().toString().startsWith(prefix)).sorted().findFirst().orElseThrow();
        }
    }

    static long bytesIn(Path directory) throws IOException {
        try (var files = Files.walk(directory)) {
            return files.filter(Files::isRegularFile).mapToLong(file -> file.toFile().length()).sum();
        }
    }

    /// The files as a killed process leaves them.
    static Path copy(Path directory, Path to) throws IOException {
        try (var all = Files.walk(directory)) {
            for (var path : all.sorted().toList()) {
                var target = to.resolve(directory.relativize(path).toString());
                if (Files.isDirectory(path)) Files.createDirectories(target);
                else Files.copy(path, target);
            }
        }
        return to;
    }
}
