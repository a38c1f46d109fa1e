package dev.cairn.node.cli.archive;

import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.DeletedFile;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply.Row;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "undelete",
        description = {"Brings back deleted files that have a copy in a tier.", "",
            "A file gets its name, owner, times and attributes again. Its contents come when somebody reads them. If several files of one name",
            "were deleted, the last one comes back. Directories, links and empty files come back, too. A directory that no agent had seen",
            "is made with mode 700. Needs root."})
final class UndeleteCommand extends VolumeCommand.Printing {
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm").withZone(ZoneId.systemDefault());

    @Option(names = {"-r", "--recursive"}, description = "Everything that was below PATH as well.")
    boolean recursive;

    @Option(names = {"-l", "--list"}, description = "Print what can be brought back below PATH, by default below the current directory: when it was deleted, until when its tier keeps it, its size and its path.")
    boolean list;

    @Parameters(paramLabel = "PATH", arity = "0..*", description = "The path that the file or directory had.")
    List<Path> paths = List.of();

    private final Map<String, Long> kept = new HashMap<>();

    @Override
    public void run() {
        if (list) {
            for (var path : paths.isEmpty() ? List.of(environment().cwd()) : paths) {
                var tree = new DeletedTree(this, environment().absolute(path));
                tree.list(ListDeleted.newBuilder(), (file, row) -> print(tree.above, file, row));
            }
            return;
        }
        if (paths.isEmpty()) throw usage("which file? 'cairn undelete --list .' shows what can be brought back below this directory");
        for (var path : paths) failIf(new DeletedTree(this, environment().absolute(path)).bringBack(recursive) > 0);
    }

    private void print(Path above, Path path, Row row) {
        if (DeletedTree.isDirectory(row)) return;
        long kept = row.getNotesList().stream().map(note -> note.getName().toStringUtf8())
                .filter(name -> name.startsWith(TierCopy.attribute("")) || name.startsWith(Tier.KEPT))
                .mapToLong(name -> kept(above, name.substring(name.lastIndexOf('.') + 1))).max().orElse(0);
        long until = kept == 0 || kept == Policy.FOREVER.toSeconds() ? 0 : row.getDeletedSec() + kept;
        var file = DeletedFile.newBuilder().setPath(FileNames.text(path)).setIno(row.getIno()).setSize(row.getSize()).setDeletedSec(row.getDeletedSec()).setUntilSec(until);
        if (json) jsonLine(file);
        else print("%s  until %-16s %12d %s", TIME.format(Instant.ofEpochSecond(row.getDeletedSec())), until == 0 ? "-" : TIME.format(Instant.ofEpochSecond(until)), row.getSize(), path);
    }

    /// For how many seconds a tier keeps what has been deleted; 0 when there is no such tier (any more), so that nobody deletes its copies.
    private long kept(Path dir, String tier) {
        return kept.computeIfAbsent(tier, name -> {
            try {
                return TierDirectory.of(dir, name).keepDeletedSeconds();
            } catch (IOException e) {
                return 0L;
            }
        });
    }

    @Override
    public String reason(Errno errno) {
        return switch (errno) {
            case EEXIST -> "there is a file of this name again; rename it first";
            case ENODATA, ESTALE -> "its copy is gone";
            case EDQUOT -> "its owner has reached a limit";
            default -> super.reason(errno);
        };
    }
}
