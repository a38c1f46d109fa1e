package dev.cairn.node.cli;

import dev.cairn.fuse.calls.StagingFile;
import dev.cairn.linux.Libc;
import java.io.IOException;
import java.lang.foreign.Arena;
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
            "The agents of the tiers are asked for them as if somebody read the files, but with the lowest priority. It can be interrupted: what is",
            "there stays, and the next time goes on with the rest. Ends with 1 when a file could not be brought, and names it.", "",
            "With -V they come from a file, which an archive of your own has. What is not offline stays as it is, and so do the file's times and its",
            "data_version. Needs root."})
final class StageCommand extends ArchiveCommand {
    private static final int PART_BYTES = 1 << 20;

    @Option(names = {"-r", "--recursive"}, description = "Everything below the directories as well.")
    boolean recursive;

    @Option(names = {"-V", "--data-version"}, paramLabel = "VERSION",
            description = "The data_version of the contents, as 'cairn fiemap --json' and 'cairn data-waiting' show it.")
    Long version;

    @Option(names = {"-o", "--offset"}, paramLabel = "SIZE", description = "Where in FILE to begin; whole blocks of 4K. Default: 0.")
    String offset = "0";

    @Option(names = {"-l", "--length"}, paramLabel = "SIZE", description = "Whole blocks of 4K. Default: all that follows in FILE.")
    String length;

    @Parameters(arity = "1..*", paramLabel = "PATH", description = "Files and directories on a mounted volume; or a file with the contents, from its beginning on, and the file that they are for.")
    List<Path> paths;

    @Override
    public Integer call() throws IOException {
        if (version == null) return fromTiers();
        if (paths.size() != 2) throw usage("-V needs two arguments: ARCHIVE and FILE");
        fromFile(environment().absolute(paths.get(0)), environment().absolute(paths.get(1)));
        return Cairn.OK;
    }

    private int fromTiers() {
        var starts = paths.stream().map(environment()::absolute).toList();
        for (var start : starts) if (!recursive && Files.isDirectory(start)) throw new CommandFailure(start + " is a directory: -r brings everything below it");
        return new WantedFiles(this, starts).bring(progress()) ? Cairn.OK : Cairn.FAILED;
    }

    private void fromFile(Path archive, Path path) throws IOException {
        var target = Libc.stat(path.toString());
        if (target.errno() != 0) throw new CommandFailure(path + ": " + Libc.reason(target.errno()));
        long from = size("-o", offset), bytes = length != null ? size("-l", length) : Math.max(0, target.stat().bytes() - from);
        try (var source = FileChannel.open(archive); var staging = StagingFile.in(path.getParent()); var arena = Arena.ofConfined()) {
            var part = arena.allocate(PART_BYTES, 4096);
            for (long done = 0; done < bytes; ) {
                var into = part.asSlice(0, Math.min(PART_BYTES, bytes - done));
                for (var buffer = into.asByteBuffer(); buffer.hasRemaining(); )
                    if (source.read(buffer, done + buffer.position()) < 0)
                        throw new CommandFailure("%s ends after %d bytes, and %d are to be staged".formatted(archive, done + buffer.position(), bytes));
                checked(path, staging.stage(target.stat().inode(), version, from + done, into));
                done += into.byteSize();
            }
        }
    }
}
