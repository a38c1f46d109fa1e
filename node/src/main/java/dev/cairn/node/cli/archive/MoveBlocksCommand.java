package dev.cairn.node.cli.archive;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Size;
import dev.cairn.proto.MoveBlocks;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "move-blocks",
        description = {"Moves blocks from one file to a hole of another, without copying them.", "",
            "FROM gets a hole in their place, and TO grows if needed. Offsets are whole blocks of 4K, and so is the length unless it",
            "goes up to the end of FROM."})
final class MoveBlocksCommand extends RangeCommand {
    @Option(names = {"-f", "--from-offset"}, required = true, paramLabel = "SIZE", description = "Where the blocks are in FROM.")
    Size fromOffset;

    @Option(names = {"-l", "--length"}, required = true, paramLabel = "SIZE", description = "How much to move.")
    Size length;

    @Option(names = {"-t", "--to-offset"}, required = true, paramLabel = "SIZE", description = "Where they go in TO.")
    Size toOffset;

    @Parameters(index = "0", paramLabel = "FROM", description = "A regular file on a mounted volume.")
    Path from;

    @Parameters(index = "1", paramLabel = "TO", description = "Another file on the same volume.")
    Path to;

    @Override
    public void run() {
        var path = environment().absolute(to);
        var source = Libc.stat(environment().absolute(from).toString());
        if (source.errno() != 0) throw new CommandFailure(from + ": " + Libc.reason(source.errno()));
        var target = Libc.stat(FileNames.text(path));
        if (target.errno() == 0 && target.stat().device() != source.stat().device()) throw new CommandFailure(from + " and " + to + " are on two file systems");
        var move = MoveBlocks.newBuilder().setFromIno(source.stat().inode()).setFromOffset(fromOffset.bytes())
                .setOffset(toOffset.bytes()).setLength(length.bytes());
        carryOut(path, "taking %d bytes of %s, which gets a hole from byte %d on".formatted(move.getLength(), from, move.getFromOffset()),
                request -> request.setTryMoveBlocks(move), request -> request.setMoveBlocks(move));
    }
}
