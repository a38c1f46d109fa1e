package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.Size;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.FailWaits;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "data-wait-err",
        description = {"Fails the calls that wait for offline contents, on any mount of the volume.", "",
            "Use it when the contents will not come. The file stays as it is, and the next reader waits again. Needs root, or the user who runs",
            "the node."})
final class DataWaitErrCommand extends VolumeCommand.AtDir {
    private enum Use { read, write, change_size }

    @Option(names = {"-I", "--inode"}, required = true, paramLabel = "INO", description = "The inode, as 'cairn data-waiting' prints it.")
    long ino;

    @Option(names = {"-V", "--version"}, paramLabel = "VERSION", description = "Only calls that wait for this data_version.")
    long version;

    @Option(names = {"-F", "--offset"}, paramLabel = "SIZE", description = "The first byte that will not come. Default: 0.")
    Size offset = Size.ZERO;

    @Option(names = {"-C", "--count"}, paramLabel = "SIZE", description = "How many bytes. Default: all that follow.")
    Size count;

    @Option(names = {"-O", "--op"}, split = ",", paramLabel = "OP", description = "Only calls of this kind: read, write, change_size.")
    List<Use> uses = List.of();

    @Option(names = {"-E", "--err"}, required = true, paramLabel = "ERRNO", description = "The error number: 5 or -5 is EIO.")
    int errno;

    @Override
    public void run() {
        if (errno == 0) throw usage("the error number must not be 0");
        long first = offset.bytes();
        long end = count == null ? Long.MAX_VALUE - BLOCK : first + count.bytes();
        var fail = FailWaits.newBuilder().setDataVersion(version).setErrno(Math.abs(errno)).setRange(BlockRange.newBuilder().setIno(ino)
                .setFirst(first / BLOCK).setCount(Math.ceilDiv(end, BLOCK) - first / BLOCK));
        boolean reads = uses.contains(Use.read), writes = uses.contains(Use.write) || uses.contains(Use.change_size);
        if (reads != writes) fail.setWrite(writes);
        var failed = ask(mount(), request -> request.setFailWaits(fail)).getWaitsFailed();
        if (json) json(failed);
        else print("data_wait_err found %d waiters.", failed.getCount());
    }
}
