package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.InodeIndex;
import dev.cairn.proto.WalkInodes;
import dev.cairn.proto.WalkInodesReply;
import dev.cairn.text.Json;
import dev.cairn.text.Numbers;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "walk-inodes",
        description = {"Lists inodes in the order in which they changed.", "",
            "Each inode appears once, at the sequence number (major) of its last change. meta_seq lists every change, data_seq only changes to the",
            "contents of regular files. A change appears when it has been committed: within seconds, or after",
            "'cairn sync'. To follow a volume, walk from the last major seen plus one."})
final class WalkInodesCommand extends VolumeCommand.AtDir {
    private static final int HEADER_EVERY = 25;
    private static final String ROW = "%-20s %-20s %-10s %-20s";

    enum Index { meta_seq, data_seq }

    @Parameters(index = "0", paramLabel = "INDEX", description = "meta_seq or data_seq.")
    Index index;

    @Parameters(index = "1", paramLabel = "FIRST",
            description = "First position: major[.minor[.ino]], where -1 is the greatest number. Omitted parts are 0.")
    String first;

    @Parameters(index = "2", paramLabel = "LAST", description = "Last position, included. Omitted parts are the greatest number.")
    String last;

    private long rows;

    /// A place in an index. Numbers are unsigned 64-bit; the minor one is always 0 in these two indexes.
    record Position(long major, int minor, long ino) {
        static Position parse(String text, boolean isLast) {
            var parts = text.split("\\.", -1);
            if (parts.length > 3) throw new IllegalArgumentException("'" + text + "' has too many parts: want major[.minor[.ino]]");
            try {
                return new Position(part(parts, 0, 0), (int) minor(parts, isLast), part(parts, 2, isLast ? -1 : 0));
            } catch (NumberFormatException e) {
                throw new IllegalArgumentException("'" + text + "' is not a position: want major[.minor[.ino]] in numbers, or -1 for the greatest");
            }
        }

        private static long part(String[] parts, int at, long otherwise) {
            if (at >= parts.length) return otherwise;
            if (parts[at].equals("max") || parts[at].equals("-1")) return -1;
            if (parts[at].startsWith("+") || parts[at].startsWith("-")) throw new NumberFormatException();
            return Numbers.unsigned(parts[at]);
        }

        private static long minor(String[] parts, boolean isLast) {
            long minor = part(parts, 1, isLast ? -1 : 0);
            if (minor != -1 && (minor < 0 || minor > 0xffff_ffffL)) throw new NumberFormatException();
            return minor;
        }
    }

    @Override
    public void run() {
        var from = parsed(() -> Position.parse(first, false));
        var to = parsed(() -> Position.parse(last, true));
        // Every row has minor 0. Behind it the first position begins with the next major; a last one covers all of its own.
        if (from.minor() != 0) {
            if (from.major() == -1) return;
            from = new Position(from.major() + 1, 0, 0);
        }
        if (to.minor() != 0) to = new Position(to.major(), 0, -1);
        var walk = WalkInodes.newBuilder().setIndex(index == Index.meta_seq ? InodeIndex.META_SEQ : InodeIndex.DATA_SEQ)
                .setFirstMajor(from.major()).setFirstIno(from.ino()).setLastMajor(to.major()).setLastIno(to.ino());
        printPages(mount(), request -> request.setWalkInodes(walk), page -> page.getWalkInodes().getRowsList().forEach(row -> row(rows++, row)));
    }

    // JSON is one object in each line here: a walk may have a billion of them.
    private void row(long nr, WalkInodesReply.Row row) {
        if (json) {
            environment().out().println(Json.line(row, more -> {
                more.addProperty("index", nr);
                more.addProperty("minor", 0);
            }));
            return;
        }
        if (nr % HEADER_EVERY == 0) print(ROW, "#", "major", "minor", "ino");
        print(ROW, nr, Long.toUnsignedString(row.getMajor()), 0, Long.toUnsignedString(row.getIno()));
    }
}
