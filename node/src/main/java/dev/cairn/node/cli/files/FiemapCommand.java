package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.MapExtentsReply;
import dev.cairn.text.Json;
import java.nio.file.Path;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "fiemap",
        description = {"Prints where a file's blocks are: a line for each extent, in blocks of 4 KiB.", "",
            "logical is the position in the file, physical the position on the data device. Flags: U for unwritten (allocated, reads",
            "as zeros), O for offline (the contents are in the archive), L for the file's last extent. A gap between lines is",
            "a hole.", "",
            "In a cluster, physical is an address of the volume, and each copy follows as DEVICE:BYTE_OFFSET. A question mark means that",
            "its device is out or has yet to get the blocks. With parity, #N is the number of the fragment."})
final class FiemapCommand extends VolumeCommand.Printing {
    private static final String ROW = "%-6s %16s %16s %12s  %s";

    @Parameters(paramLabel = "FILE", description = "A regular file on a mounted volume.")
    Path file;

    private long rows;

    @Override
    public void run() {
        var path = environment().absolute(file);
        if (!json) print(ROW, "#", "logical", "physical", "count", "flags");
        printPages(path, request -> request.setMapExtents(MapExtents.newBuilder().setCopies(true)), page -> {
            var reply = page.getMapExtents();
            for (int i = 0; i < reply.getRowsCount(); i++) row(reply.getRows(i), !reply.getMore() && i == reply.getRowsCount() - 1);
        });
    }

    // JSON is one object in each line: a file may have very many.
    private void row(MapExtentsReply.Row row, boolean last) {
        if (json) environment().out().println(Json.line(row, more -> {
            more.addProperty("index", rows++);
            more.addProperty("flags", flags(row, last).replace("-", ""));
        }));
        else print(ROW, rows++, row.getLogical(), row.getPhysical(), row.getCount(), flags(row, last) + copies(row));
    }

    private static String copies(MapExtentsReply.Row row) {
        return row.getPlaces().getCopiesList().stream()
                .map(copy -> "  %d:%d%s%s".formatted(copy.getDevice(), copy.getByteOffset(),
                        copy.hasFragment() ? "#" + copy.getFragment().getIndex() : "", copy.getCurrent() ? "" : "?"))
                .collect(Collectors.joining());
    }

    private static String flags(MapExtentsReply.Row row, boolean last) {
        var flags = (row.getUnwritten() ? "U" : "") + (row.getOffline() ? "O" : "") + (last ? "L" : "");
        return flags.isEmpty() ? "-" : flags;
    }
}
