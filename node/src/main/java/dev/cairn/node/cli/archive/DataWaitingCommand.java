package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.ListWaits;
import dev.cairn.text.Printable;
import java.util.ArrayList;
import java.util.Comparator;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "data-waiting",
        description = {"Lists the calls that wait for offline contents, on all mounts of the volume.", "",
            "Each line shows one call: the inode and its first missing block of 4 KiB, whether it reads or writes, how many blocks it",
            "needs, their data_version, how many seconds it has waited, its nice value, and its process and",
            "node. The most urgent come first. 'cairn ino-path' prints the file's name. Needs root, or the user who runs the node."})
final class DataWaitingCommand extends VolumeCommand.AtDir {
    @Option(names = "--follow", description = "Keep running and print each call that begins to wait.")
    boolean follow;

    @Option(names = {"-I", "--inode"}, paramLabel = "INO", description = "Leave out inodes with lower numbers.")
    long fromIno;

    @Option(names = {"-B", "--block"}, paramLabel = "BLOCK", description = "Skip lower blocks of the inode given by -I.")
    long fromBlock;

    @Override
    public void run() {
        var mount = mount();
        var all = new ArrayList<ContentsWait>();
        eachPage(mount, request -> request.setListWaits(ListWaits.getDefaultInstance()), page -> all.addAll(page.getWaitsListed().getWaitsList()));
        long after = all.isEmpty() ? 0 : all.getLast().getNr();
        all.sort(Comparator.comparingInt(ContentsWait::getNice));
        all.forEach(this::row);
        while (follow && !environment().out().checkError()) {
            var asked = ListWaits.newBuilder().setAfter(after).setFollow(true);
            var part = ask(mount, request -> request.setListWaits(asked)).getWaitsListed().getWaitsList();
            if (!part.isEmpty()) after = part.getLast().getNr();
            part.forEach(this::row);
            environment().out().flush();
        }
    }

    private void row(ContentsWait wait) {
        var range = wait.getRange();
        if (range.getIno() < fromIno || range.getIno() == fromIno && range.getFirst() < fromBlock) return;
        if (json) jsonLine(wait);
        else print("ino %d iblock %d ops %s blocks %d version %d seconds %d nice %d pid %d program %s node %s", range.getIno(), range.getFirst(),
                wait.getWrite() ? "write" : "read", range.getCount(), wait.getDataVersion(), wait.getWaitedMillis() / 1000, wait.getNice(),
                wait.getPid(), Printable.of(wait.getProgram()), wait.getNode());
    }
}
