package dev.cairn.node.cli.archive;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.node.cli.Size;
import dev.cairn.proto.Release;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "release",
        description = {"Frees the blocks of a file whose contents are in an archive.", "",
            "The file keeps its size, times and names, and is offline: a reader waits until it has been staged.",
            "A file that no longer has the given data_version is refused. Cairn cannot check that",
            "your archive has the contents: if it does not, they are lost."})
final class ReleaseCommand extends RangeCommand {
    @Option(names = {"-V", "--data-version"}, required = true, paramLabel = "VERSION", description = "The data_version of the archived contents, as 'cairn stat' shows it.")
    long version;

    @Option(names = {"-o", "--offset"}, paramLabel = "SIZE", description = "Where to begin; whole blocks of 4K. Default: 0.")
    Size offset = Size.ZERO;

    @Option(names = {"-l", "--length"}, paramLabel = "SIZE", description = "Whole blocks of 4K. Default: all that follows.")
    Size length;

    @Parameters(paramLabel = "FILE", description = "A regular file on a mounted volume.")
    Path file;

    @Override
    public void run() {
        var path = environment().absolute(file);
        long from = offset.bytes();
        long bytes = length != null ? length.bytes() : Math.max(0, Math.ceilDiv(bytesOf(path), BLOCK) * BLOCK - from);
        var release = Release.newBuilder().setOffset(from).setLength(bytes).setDataVersion(version);
        carryOut(path, "releasing %d bytes from byte %d on, which only the archive has afterwards".formatted(bytes, from),
                request -> request.setTryRelease(release), request -> request.setRelease(release));
    }

    private static long bytesOf(Path path) {
        var answer = Libc.stat(FileNames.text(path));
        return answer.errno() == 0 ? answer.stat().bytes() : 0;
    }
}
