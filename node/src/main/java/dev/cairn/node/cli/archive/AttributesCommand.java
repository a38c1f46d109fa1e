package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.Size;
import dev.cairn.proto.Restore;
import dev.cairn.transaction.Errno;
import java.nio.file.Path;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Gives a file attributes that an archive's catalogue has.
abstract class AttributesCommand extends ArchiveCommand {
    static final String RULES = "Size and data_version can be given to a regular file that has never been written.";
    private static final int NANOSECOND_DIGITS = 9;

    @Option(names = {"-s", "--size"}, paramLabel = "SIZE", description = "The size, with a data_version.")
    Size size;

    @Option(names = {"-o", "--offline"}, description = "Mark the whole file offline. Without this option it is a hole.")
    boolean offline;

    @Option(names = {"-r", "--crtime"}, paramLabel = "TIME", description = "When it was created: SECONDS.NANOSECONDS since 1970.")
    String crtime;

    @Parameters(paramLabel = "FILE", description = "A file or directory on a mounted volume.")
    Path file;

    @Override
    public String reason(Errno errno) {
        return errno != Errno.EINVAL ? super.reason(errno)
                : "refused: a size needs a data_version above 0, --offline needs a size, and these need a regular file that was never written; retention needs a regular file";
    }

    final void restore(Long version, String ctime, Long project, String retention) {
        var restore = Restore.newBuilder().setOffline(offline);
        if (version != null) restore.setDataVersion(version);
        if (size != null) restore.setSize(size.bytes());
        if (ctime != null) restore.setCtimeSec(seconds(ctime)).setCtimeNsec(nanoseconds(ctime));
        if (crtime != null) restore.setCrtimeSec(seconds(crtime)).setCrtimeNsec(nanoseconds(crtime));
        if (project != null) restore.setProject(project);
        if (retention != null && !retention.matches("[01]")) throw usage("-t takes 0 or 1, not '" + retention + "'");
        if (retention != null) restore.setRetained(retention.equals("1"));
        ask(environment().absolute(file), request -> request.setRestore(restore));
    }

    private long seconds(String time) {
        if (!time.matches("-?[0-9]{1,18}(\\.[0-9]{1,9})?")) throw usage("'" + time + "' is not a time: want SECONDS.NANOSECONDS");
        return Long.parseLong(time.split("\\.")[0]);
    }

    private static int nanoseconds(String time) {
        var parts = time.split("\\.");
        return parts.length < 2 ? 0 : Integer.parseInt(parts[1] + "0".repeat(NANOSECOND_DIGITS - parts[1].length()));
    }
}
