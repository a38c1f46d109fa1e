package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.VolumeCommand;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "get-attr-x", description = {"Prints the archive attributes of a file: the selected ones, or all.", "", "A single attribute is printed without its name."})
final class GetAttrXCommand extends VolumeCommand.Printing {
    @Option(names = {"-m", "--meta-seq", "--meta_seq"}, description = "Its position in the index of changes.")
    boolean metaSeq;

    @Option(names = {"-d", "--data-seq", "--data_seq"}, description = "Its position in the index of changed contents.")
    boolean dataSeq;

    @Option(names = {"-v", "--data-version", "--data_version"}, description = "Counts changes of the contents.")
    boolean dataVersion;

    @Option(names = {"-n", "--online-blocks", "--online_blocks"}, description = "Blocks of 4 KiB on the volume.")
    boolean onlineBlocks;

    @Option(names = {"-f", "--offline-blocks", "--offline_blocks"}, description = "Blocks that are only in the archive.")
    boolean offlineBlocks;

    @Option(names = {"-c", "--ctime"}, description = "When it was last changed.")
    boolean ctime;

    @Option(names = {"-r", "--crtime"}, description = "When it was created.")
    boolean crtime;

    @Option(names = {"-s", "--size"}, description = "Its size in bytes.")
    boolean size;

    @Option(names = {"-p", "--project", "--project_id"}, description = "Its project id.")
    boolean project;

    @Option(names = {"-t", "--retention"}, description = "1 while it is retained and cannot be changed.")
    boolean retention;

    @Parameters(paramLabel = "FILE", description = "A file or directory on a mounted volume.")
    Path file;

    @Override
    public void run() {
        var stat = statMore(environment().absolute(file));
        if (json) {
            json(stat);
            return;
        }
        boolean all = !(metaSeq || dataSeq || dataVersion || onlineBlocks || offlineBlocks || ctime || crtime || size || project || retention);
        var values = new LinkedHashMap<String, String>();
        if (all || metaSeq) values.put("meta_seq", Long.toUnsignedString(stat.getMetaSeq()));
        if (all || dataSeq) values.put("data_seq", Long.toUnsignedString(stat.getDataSeq()));
        if (all || dataVersion) values.put("data_version", Long.toUnsignedString(stat.getDataVersion()));
        if (all || onlineBlocks) values.put("online_blocks", Long.toString(stat.getOnlineBlocks()));
        if (all || offlineBlocks) values.put("offline_blocks", Long.toString(stat.getOfflineBlocks()));
        if (all || ctime) values.put("ctime", "%d.%09d".formatted(stat.getCtimeSec(), stat.getCtimeNsec()));
        if (all || crtime) values.put("crtime", "%d.%09d".formatted(stat.getCrtimeSec(), stat.getCrtimeNsec()));
        if (all || size) values.put("size", Long.toString(stat.getSize()));
        if (all || project) values.put("project", Long.toUnsignedString(stat.getProject()));
        if (all || retention) values.put("retention", Integer.toString(stat.getRetained()));
        if (values.size() == 1) print("%s", values.firstEntry().getValue());
        else values.forEach((name, value) -> print("%s: %s", name, value));
    }
}
