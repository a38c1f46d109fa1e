package dev.cairn.node.cli.files;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.Find;
import dev.cairn.proto.FindReply;
import dev.cairn.proto.FoundFile;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "find",
        description = {"Finds files as find(1) does, but inside the volume, without a kernel request for each file.", "",
            "It supports these expressions of find(1):", "",
            "  -name -iname -path GLOB      -type bcdpfls         -size N[cwbkMG]",
            "  -user NAME  -group NAME      -links N              -empty",
            "  -newer FILE -mmin N          -mtime N              -cmin N",
            "  -newermt TIME                -newerct TIME",
            "  -maxdepth N                  -print0               -a -o ! ( )", "",
            "and three more:", "",
            "  -offline                     a part of it is offline",
            "  -retained                    it is under retention now",
            "  -changed-since SEQ           it changed after a SEQ from 'cairn changes'", "",
            "-print0 applies to its own branch of -o, and prints only files that match the whole expression.",
            "For an action such as -ls or -printf, end with: -print0 | find -files0-from - -maxdepth 0 ACTION", "",
            "Like find -H, it follows a symbolic link only if that is DIR itself.",
            "The order differs from find's. It sees the volume as it was when the search began. Needs root."})
final class FindCommand extends VolumeCommand.Printing {
    /// A request has room for this much of DIR.
    private static final int START_BYTES_MAX = 4096;

    @Parameters(paramLabel = "[DIR] TEST", arity = "0..*", description = "The directory (default: the current one) and the expression.")
    List<String> words = new ArrayList<>();

    @Override
    public void configure(CommandLine line) {
        // The tests begin with a dash, and their order counts.
        line.setUnmatchedOptionsArePositionalParams(true);
    }

    @Override
    public void run() throws IOException {
        // As find has it: what comes before the first word of an expression is where to look.
        boolean named = !words.isEmpty() && !words.getFirst().startsWith("-") && !List.of("!", "(").contains(words.getFirst());
        var start = named ? words.getFirst() : ".";
        var expression = parsed(() -> new FindWords(words.subList(named ? 1 : 0, words.size()), this::absolutePath));
        var whole = ByteString.copyFrom(FileNames.bytes(start));
        var unsent = whole.substring(0, Math.max(0, whole.size() - START_BYTES_MAX));
        if (!unsent.isEmpty() && words.contains("-path")) throw usage("DIR is too long for -path: start at a directory further up");
        var question = Find.newBuilder().setStart(whole.substring(unsent.size())).setTest(expression.test());
        expression.depthMax().ifPresent(question::setDepthMax);
        var incomplete = new AtomicBoolean();
        printPages(absolutePath(start), request -> request.setFind(question), page -> {
            for (var row : page.getFind().getRowsList()) print(row.toBuilder().setPath(unsent.concat(row.getPath())).build(), expression.endsWithZero());
            if (page.getFind().getIncomplete()) incomplete.set(true);
        });
        if (incomplete.get()) throw new CommandFailure("damaged metadata has kept some files out of the search; 'cairn check DIR' names them");
    }

    // Names are bytes: what is not UTF-8 is printed as it is, and in JSON as base64.
    private void print(FindReply.Row row, boolean endsWithZero) {
        var path = FileNames.text(row.getPath().toByteArray());
        if (json) jsonLine(FoundFile.newBuilder().setPath(path).setIno(row.getIno()).setType(row.getType()).setSize(row.getSize()));
        else if (endsWithZero) printWithZero(path);
        else print("%s", path);
    }
}
