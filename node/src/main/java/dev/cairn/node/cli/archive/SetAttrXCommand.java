package dev.cairn.node.cli.archive;

import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "set-attr-x", description = {"Gives a file attributes that it had in an archive and that no other call can set.", "", AttributesCommand.RULES})
final class SetAttrXCommand extends AttributesCommand {
    @Option(names = {"-v", "--data-version", "--data_version"}, paramLabel = "VERSION", description = "The data_version.")
    Long version;

    @Option(names = {"-c", "--ctime"}, paramLabel = "TIME", description = "When it was last changed: SECONDS.NANOSECONDS since 1970.")
    String ctime;

    @Option(names = {"-p", "--project", "--project_id"}, paramLabel = "ID", description = "The project id. New files inherit it from their directory.")
    Long project;

    @Option(names = {"-t", "--retention"}, paramLabel = "0|1", description = "1 retains the file until root sets 0. For a date, use 'cairn retain'.")
    String retention;

    @Override
    public void run() {
        restore(version, ctime, project, retention);
    }
}
