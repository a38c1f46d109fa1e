package dev.cairn.node.cli.files;

import com.google.gson.JsonObject;
import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.cli.VolumePath;
import dev.cairn.proto.DiffSnapshots;
import dev.cairn.proto.DiffSnapshotsReply.Row;
import dev.cairn.proto.DiffSnapshotsReply.What;
import dev.cairn.proto.SnapshotDifference;
import dev.cairn.text.Json;
import dev.cairn.text.Printable;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "diff",
        description = {"Lists what differs at and below PATH between snapshot A and snapshot B, or the present.", "",
            "Lines begin with + (added), - (removed), M (changed) or R (renamed). A removed file has its path in A, and the others",
            "their paths in B. A renamed tree is one line. Users see only the directories that they may list on both sides."})
@NullMarked
final class SnapshotDiffCommand extends VolumeCommand.Printing {
    private static final Map<What, String> SIGNS = Map.of(What.ADDED, "+", What.REMOVED, "-", What.CHANGED, "M", What.RENAMED, "R");

    @Parameters(arity = "2..3", paramLabel = "A [B] PATH", hideParamSyntax = true,
            description = "One or two snapshots, and a file or directory of the mount, which may be gone.")
    List<String> words = new ArrayList<>();

    @Option(names = {"-0", "--null"}, description = "End the sign and each path with a NUL byte, and escape nothing.")
    boolean endsWithZero;

    @Option(names = "--summary", description = "Print only the counts.")
    boolean summary;

    private final Map<What, Long> counts = new EnumMap<>(What.class);

    @Override
    public void run() throws IOException {
        if (words.size() > 3 || (endsWithZero && (json || summary))) {
            throw usage(words.size() > 3 ? "give one or two snapshots, and one path" : "-0 goes with neither --json nor --summary");
        }
        var path = VolumePath.of(absolutePath(words.getLast()));
        var dir = path.snapshots();
        var question = DiffSnapshots.newBuilder().setFromNr(SnapshotCommand.named(this, dir, words.getFirst()).getNr())
                .setToNr(words.size() == 2 ? 0 : SnapshotCommand.named(this, dir, words.get(1)).getNr());
        path.names().forEach(name -> question.addPath(ByteString.copyFrom(FileNames.bytes(name))));
        EnumSet.range(What.ADDED, What.UNREADABLE).forEach(what -> counts.put(what, 0L));
        printPages(dir, request -> request.setDiffSnapshots(question),
                page -> page.getDiffSnapshots().getRowsList().forEach(row -> show(path.root(), row)));
        if (!outputFailed()) {
            summarise();
        }
    }

    private void show(Path root, Row row) {
        counts.merge(row.getWhat(), 1L, Long::sum);
        var path = absolute(root, row.getPath());
        if (row.getWhat() == What.UNREADABLE) {
            var subject = row.hasPath() ? escaped(path) : row.getIno() != 0 ? "inode " + row.getIno() : "an unknown number of files";
            environment().err().println(spec.qualifiedName() + ": " + subject
                    + advice().complete(" cannot be compared, because metadata is damaged: see 'cairn check DIR'"));
            failIf(true);
        }
        var paths = row.getWhat() == What.RENAMED ? List.of(absolute(root, row.getOldPath()), path) : List.of(path);
        var sign = SIGNS.get(row.getWhat());
        if (summary) {
            return;
        }
        if (json) {
            jsonLine(line(row));
        } else if (sign != null && endsWithZero) {
            printWithZero(sign);
            paths.forEach(this::printWithZero);
        } else if (sign != null) {
            print("%s\t%s", sign, paths.stream().map(one -> escaped(one) + (row.getDirectory() ? "/" : ""))
                    .collect(Collectors.joining(" -> ")));
        }
    }

    private static String absolute(Path root, ByteString path) {
        return FileNames.text(root) + (path.isEmpty() ? "" : "/" + FileNames.text(path.toByteArray()));
    }

    /// Each difference stays one line of text, also in a pipe.
    static String escaped(String path) {
        return Printable.of(path.replace("\\", "\\\\")).replace(" -> ", " -\\x3e ");
    }

    private static SnapshotDifference.Builder line(Row row) {
        var line = SnapshotDifference.newBuilder().setWhat(word(row.getWhat())).setIno(row.getIno()).setDirectory(row.getDirectory())
                .addAllChanges(row.getChangesList());
        if (row.hasPath()) {
            line.setPath(FileNames.text(row.getPath().toByteArray()));
        }
        if (row.getWhat() == What.RENAMED) {
            line.setOldPath(FileNames.text(row.getOldPath().toByteArray()));
        }
        return line;
    }

    private void summarise() {
        var text = counts.entrySet().stream().filter(count -> count.getKey() != What.UNREADABLE || count.getValue() > 0)
                .map(count -> count.getValue() + " " + word(count.getKey())).collect(Collectors.joining(", "));
        if (summary && json) {
            var object = new JsonObject();
            counts.forEach((what, count) -> object.addProperty(word(what), count));
            printLines(Json.pretty(object));
        } else if (summary) {
            print("%s", text);
        } else if (!json && !endsWithZero) {
            environment().err().println(text);
        }
    }

    private static String word(What what) {
        return what.name().toLowerCase(Locale.ROOT);
    }

    @Override
    public String reason(Errno errno) {
        return switch (errno) {
            case ENOENT -> "neither side has " + words.getLast() + ": check the path, or name a directory above it";
            case EACCES -> "you may not enter a directory above " + words.getLast() + ", on one side or both";
            case ESTALE -> "a snapshot has just been deleted: 'cairn snapshot list DIR' shows the others";
            case ENOSYS, EINVAL -> "this machine's node is older than the command: run 'cairn restart DIR'";
            default -> super.reason(errno);
        };
    }
}
