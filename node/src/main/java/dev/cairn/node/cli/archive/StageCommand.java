package dev.cairn.node.cli.archive;

import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.fuse.admin.StagingFile;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Size;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.MapExtents;
import dev.cairn.trees.tree.FileHandle;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "stage",
        customSynopsis = {"cairn stage [-r] PATH...", "       cairn stage -V VERSION [-o SIZE] [-l SIZE] ARCHIVE FILE"},
        description = {"Brings offline contents back to the volume.", "",
            "Tier agents fetch the files, after those that readers wait for. You can interrupt the command: the next",
            "run fetches only the rest. Exits with 1 and names the file when one could not be fetched.", "",
            "With -V the contents come from ARCHIVE, a file or pipe of your own archive. Online blocks stay as they are, and so do the file's times and its",
            "data_version. Exits with 1 when contents were dropped because those blocks are not offline. Needs root.", "",
            "If the volume knows the file's SHA-256 and the range has all its offline blocks, nothing is staged unless the sum matches."})
final class StageCommand extends ArchiveCommand {
    static final int PART_BYTES = 1 << 20;

    @Option(names = {"-r", "--recursive"}, description = "Everything below the directories as well.")
    boolean recursive;

    @Option(names = {"-V", "--data-version"}, paramLabel = "VERSION",
            description = "The data_version of the contents, as 'cairn fiemap --json' and 'cairn data-waiting' show it.")
    Long version;

    @Option(names = {"-o", "--offset"}, paramLabel = "SIZE", description = "Where in FILE to begin; whole blocks of 4K. Default: 0.")
    Size offset = Size.ZERO;

    @Option(names = {"-l", "--length"}, paramLabel = "SIZE", description = "Whole blocks of 4K. Default: all that follows in FILE.")
    Size length;

    @Parameters(arity = "1..*", paramLabel = "PATH", description = "Files and directories on a mounted volume; with -V, the ARCHIVE to read from its beginning and the FILE to fill.")
    List<Path> paths;

    @Override
    public void run() throws IOException {
        if (version == null) fromTiers();
        else if (version == 0) throw usage("no contents have data_version 0: 'cairn fiemap --json FILE' shows that of the offline blocks");
        else if (paths.size() != 2) throw usage("-V needs two arguments: ARCHIVE and FILE");
        else fromFile(environment().absolute(paths.get(0)), environment().absolute(paths.get(1)));
    }

    private void fromTiers() {
        var starts = paths.stream().map(environment()::absolute).toList();
        for (var start : starts) if (!recursive && stat(start).isDirectory()) throw new CommandFailure(start + " is a directory: -r brings everything below it");
        failIf(!new WantedFiles(this, starts).bring(progress()));
    }

    private void fromFile(Path archive, Path path) throws IOException {
        var target = Libc.stat(FileNames.text(path));
        if (target.errno() != 0) throw new CommandFailure(path + ": " + Libc.reason(target.errno()));
        long from = offset.bytes(), bytes = length != null ? length.bytes() : Math.max(0, target.stat().bytes() - from);
        long rest = target.stat().bytes() - from, ino = target.stat().inode();
        if (from % BLOCK != 0 || bytes % BLOCK != 0 && bytes < rest) throw new CommandFailure(path + ": the range does not consist of whole blocks of 4 KiB");
        if (rest < 0 || bytes > Math.ceilDiv(rest, BLOCK) * BLOCK)
            throw new CommandFailure("%s has %d bytes, and staging does not make a file longer: use a smaller -o or -l".formatted(path, target.stat().bytes()));
        bytes = Math.min(bytes, rest);
        long differsAt = -1;
        var before = statMore(path);
        try (var source = FileChannel.open(archive); var staging = StagingFile.in(path.toRealPath().getParent()); var arena = Arena.ofConfined();
                var seekable = Files.isRegularFile(archive) ? new FileHandle(archive, Libc.O_RDONLY) : null) {
            var part = arena.allocate(PART_BYTES, BLOCK);
            var verified = VerifiedStage.of(this, path, version, from, bytes, staging);
            var extents = extents(this, path, target.stat().bytes());
            var seeker = seekable == null ? null : seekable.seeker(source.size());
            for (long done = 0; done < bytes; ) {
                var span = extents.at(from + done);
                long holeEnd = span.isHole() ? span.end() - from : done;
                // Nothing is staged into a hole, so an archive that reports its own holes wrongly could only lose a warning.
                long skipsTo = seeker == null || holeEnd == done ? done : Math.min(holeEnd, seeker.skipHole(done));
                if (skipsTo > done) {
                    source.position(skipsTo);
                    done = skipsTo;
                    continue;
                }
                var into = part.asSlice(0, Math.min(PART_BYTES, bytes - done));
                for (var buffer = into.asByteBuffer(); buffer.hasRemaining(); )
                    if (source.read(buffer) < 0)
                        throw new CommandFailure("%s ends after %d bytes, but %d are to be staged".formatted(archive, done + buffer.position(), bytes));
                long at = done + into.byteSize() <= holeEnd ? firstNonZero(from + done, into)
                        : verified != null ? verified.add(from + done, into) : stage(staging, path, ino, from + done, into);
                if (differsAt < 0) differsAt = at;
                done += into.byteSize();
            }
            if (verified != null) verified.handOver(archive);
        }
        if (differsAt < 0) return;
        var after = statMore(path);
        if (after.getDataVersion() == version || after.getOfflineBlocks() >= before.getOfflineBlocks())
            throw new CommandFailure(("%s: byte %d is not offline and differs from the archive, so it was not staged. Holes and unwritten blocks never"
                    + " become offline: 'cairn setattr -V VERSION -o -s SIZE FILE' makes an empty file offline").formatted(path, differsAt));
        environment().err().println("%s: blocks that were written after data_version %d keep their newer contents, first at byte %d".formatted(path, version, differsAt));
    }

    static ExtentMap extents(VolumeCommand command, Path path, long size) {
        return new ExtentMap(request -> command.ask(path, into -> into.mergeFrom(request.build())), 0, size);
    }

    private static long firstNonZero(long from, MemorySegment part) {
        long at = part.mismatch(MemorySegment.ofArray(new byte[(int) part.byteSize()]));
        return at < 0 ? -1 : from + at;
    }

    /// Returns the first byte that was not offline and differs, or -1.
    private long stage(StagingFile staging, Path path, long ino, long from, MemorySegment part) throws IOException {
        boolean offline = isOffline(path, from, part.byteSize());
        checked(path, staging.stage(ino, version, from, part));
        if (offline) return -1;
        try (var arena = Arena.ofConfined()) {
            long at = part.mismatch(read(path, from, arena.allocate(part.byteSize(), BLOCK)));
            return at < 0 ? -1 : from + at;
        }
    }

    private boolean isOffline(Path path, long from, long bytes) {
        return ask(path, request -> request.setMapExtents(MapExtents.newBuilder().setFirstBlock(from / BLOCK))).getMapExtents().getRowsList().stream()
                .anyMatch(row -> row.getOffline() && row.getLogical() * BLOCK <= from && (row.getLogical() + row.getCount()) * BLOCK >= from + bytes);
    }

    /// Returns the part of `into` that the file has. The read is direct, because read-ahead would wait for the blocks that follow.
    static MemorySegment read(Path path, long from, MemorySegment into) {
        int fd = Libc.open(FileNames.text(path), Libc.O_RDONLY | Libc.O_DIRECT | Libc.O_NOATIME | Libc.O_CLOEXEC);
        if (fd < 0) throw new CommandFailure("cannot open " + path + ": " + Libc.reason(-fd));
        try {
            long count = Libc.pread(fd, into, into.byteSize(), from);
            if (count < 0) throw new CommandFailure("cannot read " + path + ": " + Libc.reason((int) -count));
            return into.asSlice(0, count);
        } finally {
            Libc.close(fd);
        }
    }
}
