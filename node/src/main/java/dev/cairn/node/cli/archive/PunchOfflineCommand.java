package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.Size;
import dev.cairn.proto.PunchOffline;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "punch-offline",
        description = {"Turns offline blocks of a file into holes, which read as zeros.", "",
            "Use it for files that were restored offline and are sparse in the archive. Online blocks stay as they are.",
            "The file gets a new data_version if the volume knows its SHA-256 or a tier has a copy."})
final class PunchOfflineCommand extends RangeCommand {
    @Option(names = {"-V", "--data-version"}, required = true, paramLabel = "VERSION", description = "The data_version of the offline contents.")
    long version;

    @Option(names = {"-o", "--offset"}, required = true, paramLabel = "SIZE", description = "Where to begin; whole blocks of 4K.")
    Size offset;

    @Option(names = {"-l", "--length"}, required = true, paramLabel = "SIZE", description = "Whole blocks of 4K.")
    Size length;

    @Parameters(paramLabel = "FILE", description = "A regular file on a mounted volume.")
    Path file;

    @Override
    public void run() {
        var punch = PunchOffline.newBuilder().setOffset(offset.bytes()).setLength(length.bytes()).setDataVersion(version);
        carryOut(environment().absolute(file), "turning %d bytes from byte %d on into zeros".formatted(punch.getLength(), punch.getOffset()),
                request -> request.setTryPunchOffline(punch), request -> request.setPunchOffline(punch));
    }
}
