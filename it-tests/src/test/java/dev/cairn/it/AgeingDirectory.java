package dev.cairn.it;

import dev.cairn.it.posix.Linux;
import dev.cairn.it.posix.Posix;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;

/// Runs [Ageing] on a mount, for the production site and the benchmarks. A later run goes on with the files of an earlier one.
public final class AgeingDirectory implements Ageing.Volume {
    private static final int FILES_PER_DIRECTORY = 1000;

    private final String launcher;
    private final Path top;
    /// Preallocated files take their blocks without I/O, so sparse disks stay sparse.
    private final boolean preallocates;
    private long roomBytes = Long.MAX_VALUE / 2;
    private boolean hasSnapshot;

    private AgeingDirectory(String launcher, Path top, boolean preallocates) {
        this.launcher = launcher;
        this.top = top;
        this.preallocates = preallocates;
    }

    /// @param args LAUNCHER DIR write|preallocate MEDIAN_BYTES STEP..., with the steps `age:ROUNDS`, `delete:PART`, `verify`, and
    ///             `room:BYTES`, by which the files may grow from then on
    public static void main(String[] args) throws IOException {
        var volume = new AgeingDirectory(args[0], Files.createDirectories(Path.of(args[1])), args[2].equals("preallocate"));
        var files = volume.files();
        var ageing = new Ageing(volume, new SplittableRandom(files.hashCode()), Long.parseLong(args[3]), files);
        for (var step : List.of(args).subList(4, args.length)) {
            var words = step.split(":", -1);
            switch (words[0]) {
                case "room" -> volume.roomBytes = Long.parseLong(words[1]);
                case "age" -> ageing.age(Integer.parseInt(words[1]));
                case "delete" -> ageing.delete(Double.parseDouble(words[1]));
                case "verify" -> volume.verify();
                default -> throw new IllegalArgumentException("there is no step " + step);
            }
        }
    }

    /// Fills and ages the volume with preallocated files, of which so many bytes stay. Returns the numbers of those files.
    public static List<Long> age(Path top, long medianBytes, long finalBytes) throws IOException {
        var volume = new AgeingDirectory(ResidentCommands.script().toString(), Files.createDirectories(top), true);
        var ageing = new Ageing(volume, new SplittableRandom(1), medianBytes, List.of());
        long unlimitedBytes = volume.roomBytes;
        ageing.age(1);
        volume.roomBytes += finalBytes - unlimitedBytes;
        while (volume.roomBytes < 0) {
            ageing.delete(0.1);
        }
        ageing.fill();
        return volume.files();
    }

    /// Writes files with so many bytes in all, and returns their numbers.
    public static List<Long> populate(Path top, long medianBytes, long totalBytes) throws IOException {
        var volume = new AgeingDirectory(TestVolume.launcher(), Files.createDirectories(top), false);
        volume.roomBytes = totalBytes;
        new Ageing(volume, new SplittableRandom(1), medianBytes, List.of()).fill();
        return volume.files();
    }

    /// Returns the numbers of the files, and checks the contents of those that were written.
    public static List<Long> check(Path top, boolean preallocated) throws IOException {
        var volume = new AgeingDirectory(TestVolume.launcher(), top, preallocated);
        if (!preallocated) {
            volume.verify();
        }
        return volume.files();
    }

    private List<Long> files() throws IOException {
        try (var paths = Files.find(top, 2, (_, attributes) -> attributes.isRegularFile())) {
            return paths.map(path -> Long.valueOf(path.getFileName().toString())).sorted().toList();
        }
    }

    private Path path(long nr) {
        return top.resolve(nr / FILES_PER_DIRECTORY + "/" + nr);
    }

    /// They depend on the size too, so a file that was cut short does not pass.
    private static byte[] contents(long nr, long bytes) {
        var contents = new byte[Math.toIntExact(bytes)];
        new SplittableRandom((nr << Integer.SIZE) + bytes).nextBytes(contents);
        return contents;
    }

    private void verify() throws IOException {
        for (long nr : files()) {
            var found = Files.readAllBytes(path(nr));
            if (found.length == 0 || !Arrays.equals(found, contents(nr, found.length))) {
                throw new IOException(path(nr) + " has changed");
            }
        }
    }

    @Override
    public boolean create(long nr, long bytes) throws IOException {
        if (bytes > roomBytes) {
            return false;
        }
        Files.createDirectories(path(nr).getParent());
        if (!(preallocates ? preallocate(path(nr), bytes) : write(path(nr), contents(nr, bytes)))) {
            Files.deleteIfExists(path(nr));
            return false;
        }
        roomBytes -= bytes;
        return true;
    }

    private static boolean write(Path file, byte[] contents) throws IOException {
        try (var out = new FileOutputStream(file.toFile())) {
            out.write(contents);
            return true;
        } catch (IOException e) {
            if (!String.valueOf(e.getMessage()).contains("No space left")) {
                throw e;
            }
            return false;
        }
    }

    private static boolean preallocate(Path file, long bytes) throws IOException {
        long fd = Posix.SELF.open(file.toString(), Linux.O_WRONLY | Linux.O_CREAT, 0644);
        long result = fd;
        if (fd >= 0) {
            result = Posix.SELF.fallocate((int) fd, 0, 0, bytes);
            Posix.SELF.close((int) fd);
        }
        if (result < 0 && result != -Linux.ENOSPC) {
            throw new IOException("cannot preallocate %s: errno %d".formatted(file, -result));
        }
        return result >= 0;
    }

    @Override
    public void delete(long nr) throws IOException {
        roomBytes += Files.size(path(nr));
        Files.delete(path(nr));
    }

    @Override
    public void toggleSnapshot() throws IOException {
        var command = new ProcessBuilder(launcher, "snapshot", hasSnapshot ? "delete" : "create", "ageing", top.getParent().toString());
        if (command.inheritIO().start().onExit().join().exitValue() != 0) {
            throw new IOException(command.command() + " has failed");
        }
        hasSnapshot = !hasSnapshot;
    }
}
