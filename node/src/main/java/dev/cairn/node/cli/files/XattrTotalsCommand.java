package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.Total;
import picocli.CommandLine.Command;

@Command(name = "read-xattr-totals",
        description = {"Prints the sums of extended attributes with the tag 'totl.', as A.B.C = total, count.", "",
            "The attribute's name ends with the three numbers, and its value is added to the total. Needs root."})
final class XattrTotalsCommand extends VolumeCommand.AtPath {
    @Override
    public void run() {
        for (var total : totals(mount(null), new Total(Kind.XATTR, 0), new Total(Kind.XATTR, -1, -1, -1), false)) {
            if (json) jsonLine(total);
            else print("%s.%s.%s = %s, %d", Long.toUnsignedString(total.getId()), Long.toUnsignedString(total.getSecond()), Long.toUnsignedString(total.getThird()),
                    Long.toUnsignedString(total.getCounts(1)), total.getCounts(0));
        }
    }
}
