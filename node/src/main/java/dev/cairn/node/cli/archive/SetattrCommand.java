package dev.cairn.node.cli.archive;

import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "setattr", description = {"Restores the archive attributes of a file: set-attr-x with scoutfs' option names.", "", AttributesCommand.RULES})
final class SetattrCommand extends AttributesCommand {
    @Option(names = {"-V", "--data-version"}, paramLabel = "VERSION", description = "The data_version.")
    Long version;

    @Option(names = {"-t", "--ctime"}, paramLabel = "TIME", description = "When it was last changed: SECONDS.NANOSECONDS since 1970.")
    String ctime;

    @Override
    public void run() {
        restore(version, ctime, null, null);
    }
}
