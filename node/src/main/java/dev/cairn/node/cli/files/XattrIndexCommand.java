package dev.cairn.node.cli.files;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.WalkXattrIndex;
import dev.cairn.proto.XattrPosition;
import dev.cairn.text.Numbers;
import java.util.Arrays;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "read-xattr-index",
        description = {"Prints inodes in the order of their extended attributes with the tag 'indx.', as major.minor = ino.", "",
            "Two numbers end the attribute's name. Positions are major[.minor[.ino]], both ends included. Needs root."})
final class XattrIndexCommand extends VolumeCommand.AtPath {
    @Parameters(index = "0", paramLabel = "FIRST", description = "First position. Omitted parts are 0.")
    String first;

    @Parameters(index = "1", paramLabel = "LAST", description = "Last position. Omitted parts and -1 are the greatest number.")
    String last;

    private XattrPosition position(String text, long otherwise) {
        var parts = text.split("\\.", -1);
        var numbers = new long[] {otherwise, otherwise, otherwise};
        try {
            if (parts.length > 3) throw new NumberFormatException();
            for (int i = 0; i < parts.length; i++) numbers[i] = parts[i].equals("max") || parts[i].equals("-1") ? -1 : Numbers.unsigned(parts[i]);
        } catch (NumberFormatException e) {
            throw usage("'" + text + "' is not a position: want major[.minor[.ino]] in numbers, or -1 for the greatest");
        }
        return XattrPosition.newBuilder().setMajor(numbers[0]).setMinor(numbers[1]).setIno(numbers[2]).build();
    }

    @Override
    public void run() {
        var mount = mount(null);
        XattrPosition from = position(first, 0), to = position(last, -1);
        if (Arrays.compareUnsigned(new long[] {from.getMajor(), from.getMinor(), from.getIno()}, new long[] {to.getMajor(), to.getMinor(), to.getIno()}) > 0)
            throw new CommandFailure("the first position, " + first + ", comes after the last, " + last + ": swap them");
        printPages(mount, request -> request.setWalkXattrIndex(WalkXattrIndex.newBuilder().setFirst(from).setLast(to)), page -> {
            for (var row : page.getWalkXattrIndex().getRowsList())
                if (json) jsonLine(row);
                else print("%s.%s = %s", Long.toUnsignedString(row.getMajor()), Long.toUnsignedString(row.getMinor()), Long.toUnsignedString(row.getIno()));
        });
    }
}
