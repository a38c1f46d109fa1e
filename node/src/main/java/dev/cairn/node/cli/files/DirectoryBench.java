package dev.cairn.node.cli.files;

import com.sun.nio.file.ExtendedOpenOption;
import dev.cairn.quorum.journal.FileTree;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Random;

/// How fast a directory's file system is at what people do with files, by one client that does one thing after the other. Works in a
/// directory of its own, which [#close] deletes.
final class DirectoryBench implements AutoCloseable {
    /// In the order in which they are run: each finds what those before it have left.
    enum Phase {
        CREATE("create", "files/s"), STAT("stat", "files/s"), LIST("list", "files/s"), RENAME("rename", "files/s"),
        SMALL_WRITE("write 4 KiB", "files/s"), SMALL_READ("read 4 KiB", "files/s"), DELETE("delete", "files/s"),
        FSYNC("write and fsync", "files/s"), LARGE_WRITE("write large", "MiB/s"), LARGE_READ("read large", "MiB/s"),
        RANDOM_READ("random reads", "reads/s"), RANDOM_WRITE("random writes", "writes/s");

        final String text, unit;

        Phase(String text, String unit) {
            this.text = text;
            this.unit = unit;
        }
    }

    private interface Call {
        void run(int nr) throws IOException;
    }

    private static final int BLOCK = 4096, CHUNK = 1 << 20;

    private final Path dir;
    private final int files, largeMib;
    private final ByteBuffer block = ByteBuffer.allocateDirect(2 * BLOCK).alignedSlice(BLOCK).limit(BLOCK);
    private final ByteBuffer chunk = ByteBuffer.allocateDirect(CHUNK);

    DirectoryBench(Path parent, int files, int largeMib) throws IOException {
        dir = Files.createTempDirectory(parent, ".cairn-bench-");
        this.files = files;
        this.largeMib = largeMib;
        var random = new Random(1);     // not all the same: some disks would notice
        while (chunk.hasRemaining()) chunk.putLong(random.nextLong());
    }

    private Path file(int nr) {
        return dir.resolve("file" + nr);
    }

    private Path renamed(int nr) {
        return dir.resolve("renamed" + nr);
    }

    /// @return a rate in the phase's unit
    double run(Phase phase) throws IOException {
        return switch (phase) {
            case CREATE -> rate(files, nr -> FileChannel.open(file(nr), StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE).close());
            case STAT -> rate(files, nr -> Files.readAttributes(file(nr), BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS));
            case LIST -> list();
            case RENAME -> rate(files, nr -> Files.move(file(nr), renamed(nr)));
            case SMALL_WRITE -> rate(files, nr -> write(file(nr), false));
            case SMALL_READ -> rate(files, this::read);
            case DELETE -> rate(2 * files, nr -> Files.delete(nr < files ? file(nr) : renamed(nr - files)));
            case FSYNC -> rate(Math.max(1, files / 10), nr -> write(dir.resolve("synced" + nr), true));
            case LARGE_WRITE -> largeWrite();
            case LARGE_READ -> largeRead();
            case RANDOM_READ -> randomReads();
            case RANDOM_WRITE -> randomWrites();
        };
    }

    private static double rate(int count, Call call) throws IOException {
        long start = System.nanoTime();
        for (int nr = 0; nr < count; nr++) call.run(nr);
        return perSecond(count, start);
    }

    private static double perSecond(double count, long startNanos) {
        return count * 1e9 / Math.max(1, System.nanoTime() - startNanos);
    }

    private double list() throws IOException {
        long start = System.nanoTime(), seen = 0;
        do {
            try (var names = Files.newDirectoryStream(dir)) {
                for (var _ : names) seen++;
            }
        } while (System.nanoTime() - start < 100_000_000L);
        return perSecond(seen, start);
    }

    private void write(Path file, boolean sync) throws IOException {
        try (var channel = FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            channel.write(chunk.slice(0, BLOCK));
            if (sync) channel.force(true);
        }
    }

    private void read(int nr) throws IOException {
        try (var channel = FileChannel.open(file(nr), StandardOpenOption.READ)) {
            if (channel.read(block.clear().limit(BLOCK)) != BLOCK) throw new IOException(file(nr) + " is shorter than what was written");
        }
    }

    private Path large() {
        return dir.resolve("large");
    }

    private double largeWrite() throws IOException {
        long start = System.nanoTime();
        try (var channel = FileChannel.open(large(), StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            for (int nr = 0; nr < largeMib; nr++) channel.write(chunk.clear());
            channel.force(true);
        }
        return perSecond(largeMib, start);
    }

    private double largeRead() throws IOException {
        long start = System.nanoTime();
        try (var channel = FileChannel.open(large(), StandardOpenOption.READ)) {
            while (channel.read(chunk.clear()) > 0) {}
        }
        return perSecond(largeMib, start);
    }

    // Past the kernel's page cache, where the file system can: what is in there says nothing about it.
    private double randomReads() throws IOException {
        try (var channel = openPastCache()) {
            var random = new Random(2);
            int blocks = largeMib * (CHUNK / BLOCK);
            return rate(files, _ -> channel.read(block.clear().limit(BLOCK), (long) random.nextInt(blocks) * BLOCK));
        }
    }

    private double randomWrites() throws IOException {
        long start = System.nanoTime();
        try (var channel = FileChannel.open(large(), StandardOpenOption.WRITE)) {
            var random = new Random(3);
            int blocks = largeMib * (CHUNK / BLOCK);
            for (int nr = 0; nr < files; nr++) channel.write(block.clear().limit(BLOCK), (long) random.nextInt(blocks) * BLOCK);
            channel.force(true);
        }
        return perSecond(files, start);
    }

    private FileChannel openPastCache() throws IOException {
        var read = new OpenOption[] {StandardOpenOption.READ, ExtendedOpenOption.DIRECT};
        try {
            return FileChannel.open(large(), read);
        } catch (IOException | UnsupportedOperationException noDirectReads) {
            return FileChannel.open(large(), StandardOpenOption.READ);
        }
    }

    @Override
    public void close() throws IOException {
        FileTree.delete(dir);
    }
}
